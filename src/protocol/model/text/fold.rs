//! Which texts are equal, for search, hashtags and filters.
//!
//! Case and width make no difference. Neither do the marks that writers usually omit, as in `مُحَمَّد` and `محمد`, nor the
//! letters that keyboards interchange. Marks that make another word, as in Thai and Japanese, do.
//!
//! Hosts need not agree on this, but a change needs a new format of the search index.

use std::ops::RangeInclusive;

use icu_casemap::CaseMapper;
use icu_normalizer::{ComposingNormalizer, DecomposingNormalizer};

use gaggle_base::id::spelling;

/// The zero-width non-joiner, which separates the parts of a Persian word. Many writers omit it.
pub const NON_JOINER: char = '\u{200c}';

/// In ascending order, the characters that [`tag_key`] may change by more than their case and composition.
pub const VARIANTS: [RangeInclusive<char>; 21] = [
    // Latin, its accents, and Greek.
    '\u{aa}'..='\u{3ff}',
    'ё'..='ё',
    // An Armenian ligature, and the points of Hebrew.
    '\u{587}'..='\u{5c7}',
    // The marks, interchangeable letters and digits of Arabic, and the points of Syriac.
    '\u{610}'..='\u{629}',
    '\u{640}'..='\u{640}',
    '\u{649}'..='\u{671}',
    '\u{6a9}'..='\u{6a9}',
    '\u{6cc}'..='\u{6f9}',
    '\u{730}'..='\u{74a}',
    // The nukta of Devanagari.
    '\u{93c}'..='\u{93c}',
    '\u{958}'..='\u{95f}',
    // Rarer forms of Cyrillic, Latin and Greek letters.
    '\u{1c80}'..='\u{1c88}',
    '\u{1e00}'..='\u{1fff}',
    // Punctuation, joiners and unit signs.
    NON_JOINER..='\u{2011}',
    '‘'..='’',
    '\u{2060}'..='\u{2060}',
    '\u{212a}'..='\u{212b}',
    // Ligatures, presentation forms, variation selectors, and full-width and half-width forms.
    '\u{fb00}'..='\u{fe0f}',
    '\u{fe70}'..='\u{fefc}',
    '\u{ff01}'..='\u{ffee}',
    // The bold and italic letters of mathematics.
    '\u{1d400}'..='\u{1d7ff}',
];

/// Whether a character is in [`VARIANTS`].
pub fn is_variant(char: char) -> bool {
    VARIANTS.iter().find(|range| char <= *range.end()).is_some_and(|range| char >= *range.start())
}

/// What happens to differences that careless writers drop, but that can make another word: `año` and `ano`, `علي` and `على`.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Accents {
    /// A search should find too much rather than too little.
    Ignored,
    /// A filter hides posts, so it must not match too much.
    Kept,
}

/// The form in which search compares texts.
pub fn fold(text: &str) -> String {
    fold_with(text, Accents::Ignored)
}

/// The form in which hashtags are compared, with or without their sign.
pub fn tag_key(tag: &str) -> String {
    fold(&spelling::normalize(tag)).replace(NON_JOINER, "")
}

pub(super) fn fold_with(text: &str, accents: Accents) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let nfc = ComposingNormalizer::new_nfc();
    let nfkd = DecomposingNormalizer::new_nfkd();
    let mut decomposed = String::with_capacity(text.len());
    for char in nfc.normalize(text).chars() {
        match is_variant(char) && (char.is_alphabetic() || char > '\u{ff00}') {
            true => decomposed.extend(nfkd.normalize_iter(std::iter::once(char))),
            false => decomposed.push(char),
        }
    }
    let mut folded = String::with_capacity(text.len());
    // Cherokee folds to capitals, but hashtags are stored in lowercase.
    for char in CaseMapper::new().fold_string(&decomposed).chars().flat_map(char::to_lowercase) {
        match unaccented(char).filter(|_| accents == Accents::Ignored) {
            Some(plain) => folded.push_str(plain),
            None if is_omitted(folded.chars().next_back(), char, accents) => {}
            None => folded.push(usual_form(char, accents)),
        }
    }
    nfc.normalize(&folded).into_owned()
}

/// Whether a character makes no difference after another one.
fn is_omitted(base: Option<char>, char: char, accents: Accents) -> bool {
    match (base.unwrap_or(' '), char) {
        // The soft hyphen, the word joiner and variation selectors are invisible.
        (_, '\u{ad}' | '\u{2060}' | '\u{fe00}'..='\u{fe0f}')
        // The dot of `İ`, the accents that Greek capitals lose, and the dots of `ё` and the stress marks of Russian.
        | ('i', '\u{307}')
        | ('α'..='ω', '\u{300}'..='\u{36f}')
        | ('а'..='ї', '\u{301}')
        | ('е', '\u{308}') => true,
        (..'\u{300}', '\u{300}'..='\u{36f}') | (_, '\u{93c}') => base.is_some() && accents == Accents::Ignored,
        // A hamza is optional only on an alef.
        (base, '\u{654}' | '\u{655}') => base == 'ا',
        // The vowel marks of Hebrew, Arabic and Syriac, and the tatweel, which only stretches a word.
        ('\u{5d0}'..='\u{77f}', '\u{591}'..='\u{74a}') => {
            is_variant(char) && (char == '\u{640}' || unicode_normalization::char::is_combining_mark(char))
        }
        (_, _) => false,
    }
}

/// One of the characters that writers use in place of each other.
fn usual_form(char: char, accents: Accents) -> char {
    match char {
        '‘' | '’' | 'ʼ' => '\'',
        '\u{2010}' | '\u{2011}' => '-',
        'ё' => 'е',
        // The alef wasla, and the Persian kaf and yeh.
        '\u{671}' => '\u{627}',
        '\u{6a9}' => '\u{643}',
        '\u{6cc}' => '\u{64a}',
        // The alef maksura and the teh marbuta.
        '\u{649}' if accents == Accents::Ignored => '\u{64a}',
        '\u{629}' if accents == Accents::Ignored => '\u{647}',
        // Arabic and Persian digits.
        '\u{660}'..='\u{669}' | '\u{6f0}'..='\u{6f9}' => char::from_digit(u32::from(char) % 16, 10).unwrap_or(char),
        _ => char,
    }
}

/// The plain spelling of a Latin letter that Unicode does not decompose. Stored keys depend on this list.
pub(super) fn unaccented(letter: char) -> Option<&'static str> {
    Some(match letter {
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
        _ => return None,
    })
}
