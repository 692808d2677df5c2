//! The folding that is part of stored keys, and therefore frozen: case, width and Latin accents make no difference.
//!
//! It names trends, the terms of accounts, the sketches of waves, and the search index before cluster version 15. Reads
//! compare by [`fold`](super::fold::fold), which equates at least the same words.

use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::decompose_compatible;

use super::fold::unaccented;
use gaggle_base::id::spelling;

/// The form of a text in stored keys.
pub fn stored_fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut folded = String::with_capacity(text.len());
    for char in text.chars() {
        let mut push = |part: char| part.to_lowercase().for_each(|lower| push(&mut folded, lower));
        match char {
            '\u{aa}'..='\u{36f}' if !char.is_alphabetic() => push(char),
            '\u{aa}'..='\u{36f}'
            | '\u{1e00}'..='\u{1eff}'
            | '\u{212a}'..='\u{212b}'
            | '\u{fb00}'..='\u{fb06}'
            | '\u{ff01}'..='\u{ffee}'
            | '\u{1d400}'..='\u{1d7ff}' => decompose_compatible(char, push),
            _ => push(char),
        }
    }
    folded.nfc().collect()
}

fn push(folded: &mut String, char: char) {
    match (char, unaccented(char)) {
        ('\u{300}'..='\u{36f}', _) if folded.ends_with(|base: char| base < '\u{300}') => {}
        ('ς', _) => folded.push('σ'),
        ('’', _) => folded.push('\''),
        (_, Some(plain)) => folded.push_str(plain),
        (_, None) => folded.push(char),
    }
}

/// The form of a hashtag in the key of its trend.
pub fn trend_name(tag: &str) -> String {
    stored_fold(&spelling::normalize(tag))
}
