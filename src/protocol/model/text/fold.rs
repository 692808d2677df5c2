//! Which texts are equal: case, width and Latin accents make no difference. Marks of other scripts do.
//!
//! Only reads and the local search index depend on this, so hosts need not agree on it.

use std::ops::RangeInclusive;

use unicode_normalization::char::{decompose_compatible, is_combining_mark};
use unicode_normalization::{IsNormalized, UnicodeNormalization, is_nfc_quick};

use super::part::{is_unspaced, run};
use gaggle_base::id::spelling;

/// The characters that [`fold`] may change by more than their case and composition, in ascending order: Latin letters and their
/// accents, the final sigma, the curly apostrophe, unit signs, ligatures, full-width and half-width forms, and the bold and
/// italic letters of mathematics.
pub const VARIANTS: [RangeInclusive<char>; 8] = [
    '\u{aa}'..='\u{36f}',
    'ς'..='ς',
    '\u{1e00}'..='\u{1eff}',
    '’'..='’',
    '\u{212a}'..='\u{212b}',
    '\u{fb00}'..='\u{fb06}',
    '\u{ff01}'..='\u{ffee}',
    '\u{1d400}'..='\u{1d7ff}',
];

/// Whether a character is in [`VARIANTS`].
pub fn is_variant(char: char) -> bool {
    !char.is_ascii() && VARIANTS.iter().any(|range| range.contains(&char))
}

/// The form in which texts are compared.
pub fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut folded = String::with_capacity(text.len());
    for char in text.chars() {
        if char.is_ascii() {
            folded.push(char.to_ascii_lowercase());
        } else if is_variant(char) && (char.is_alphabetic() || char > '\u{ff00}') {
            decompose_compatible(char, |part| push_folded(&mut folded, part));
        } else {
            push_folded(&mut folded, char);
        }
    }
    if is_nfc_quick(folded.chars()) == IsNormalized::Yes { folded } else { folded.nfc().collect() }
}

fn push_folded(folded: &mut String, char: char) {
    for char in char.to_lowercase() {
        let plain = match char {
            '\u{300}'..='\u{36f}' if folded.ends_with(|base: char| base < '\u{300}') => "",
            // Unicode does not decompose these.
            'æ' => "ae",
            'œ' => "oe",
            'ß' => "ss",
            'þ' => "th",
            'ð' | 'đ' => "d",
            'ħ' => "h",
            'ı' => "i",
            'ł' => "l",
            'ø' => "o",
            'ŧ' => "t",
            'ς' => "σ",
            '’' => "'",
            _ => {
                folded.push(char);
                continue;
            }
        };
        folded.push_str(plain);
    }
}

/// The form in which hashtags are compared, with or without their sign.
pub fn tag_key(tag: &str) -> String {
    fold(&spelling::normalize(tag))
}

/// Whether a folded text has a word that starts with `start`. In scripts without spaces, a word may start anywhere.
pub fn has_word(text: &str, start: &str) -> bool {
    let Some(first) = start.chars().next().filter(|first| is_spaced_letter(*first)) else {
        return text.contains(start);
    };
    let mut from = 0;
    while let Some(at) = text[from..].find(start).map(|at| from + at) {
        if !text[..at].trim_end_matches(is_combining_mark).ends_with(is_spaced_letter) {
            return true;
        }
        from = at + first.len_utf8();
    }
    false
}

fn is_spaced_letter(char: char) -> bool {
    char.is_alphanumeric() && !is_unspaced(char)
}

/// What the search index keeps of a text: its words and, in scripts without spaces, the three letters from each position.
///
/// Whenever [`has_word`] finds something in a text, each of its terms is a prefix of a term of the text.
pub fn terms(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        text = &text[text.find(|char: char| char.is_alphanumeric() && !is_combining_mark(char))?..];
        let first = text.chars().next()?;
        let (term, step) = if is_unspaced(first) {
            let three = &text[..text.char_indices().nth(3).map_or(text.len(), |(at, _)| at)];
            (run(three, |char| char.is_alphanumeric() && is_unspaced(char)), first.len_utf8())
        } else {
            let word = run(text, is_spaced_letter);
            (word, word.len())
        };
        text = &text[step..];
        Some(term)
    })
}
