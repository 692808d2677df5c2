//! How hashtags are spelled. Index keys depend on these functions, so their results for existing tags must never change.

use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

use crate::limits;

/// The characters that start a hashtag.
pub const SIGNS: [char; 2] = ['#', '＃'];

/// Whether a character belongs to a word: letters, digits, `_`, combining marks and the zero-width non-joiner of Persian.
pub fn is_word_char(char: char) -> bool {
    char.is_alphanumeric() || char == '_' || char == '\u{200c}' || is_combining_mark(char)
}

/// Whether a character joins two parts of a word, and so belongs to a hashtag unless it comes first or last: the middle dots
/// of Catalan and Japanese, the zero-width joiners, Hebrew's maqaf, geresh and gershayim, and the Tibetan tsheg.
pub fn is_joiner(char: char) -> bool {
    matches!(char, '·' | '・' | '･' | '゠' | '\u{200c}' | '\u{200d}' | '\u{5be}' | '\u{5f3}' | '\u{5f4}' | '\u{f0b}')
}

fn lowercase(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    // `İ` lowercases to `i` and a combining dot.
    text.to_lowercase().replace("i\u{307}", "i")
}

/// The stored form of a hashtag: without its sign, in lowercase and composed.
pub fn normalize(text: &str) -> String {
    let lower = lowercase(text.trim_start_matches(SIGNS));
    if lower.is_ascii() { lower } else { lower.nfc().collect() }
}

/// Whether a text is a hashtag in its stored form.
pub fn is_valid(text: &str) -> bool {
    (1..=limits::HASHTAG_CHARS_MAX).contains(&text.chars().count())
        && text.chars().all(|char| is_word_char(char) || is_joiner(char))
        && text.starts_with(is_word_char)
        && text.ends_with(is_word_char)
        && text.chars().any(char::is_alphabetic)
        && lowercase(text) == text
}
