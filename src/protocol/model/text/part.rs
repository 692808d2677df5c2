//! The parts of a text, and helpers that all parsing rules share.

/// A part of a text. Concatenating all parts gives the original text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part<'a> {
    /// Text that is not a mention, a hashtag or a link.
    Plain(&'a str),
    /// `@name`, possibly with the suffix of a contested name (`@ann~3f2a`).
    Mention(&'a str),
    /// `#tag`, in any letter case: see [`Hashtag`](gaggle_base::id::Hashtag).
    Hashtag(&'a str),
    /// A URL that begins with `http://` or `https://`.
    Link(&'a str),
}

/// Whether a character is of a script that has no spaces between words: Thai, Lao, Burmese, Khmer, Chinese or Japanese.
pub(super) fn is_unspaced(letter: char) -> bool {
    matches!(letter, '\u{e00}'..='\u{eff}' | '\u{1000}'..='\u{109f}' | '\u{1780}'..='\u{17ff}' | '\u{3005}'..='\u{9fff}' | '\u{f900}'..='\u{faff}' | '\u{ff66}'..='\u{ff9f}' | '\u{20000}'..='\u{3ffff}')
}

/// The longest prefix of a text whose characters all pass a test.
pub(super) fn run(text: &str, belongs: impl Fn(char) -> bool) -> &str {
    &text[..text.find(|char| !belongs(char)).unwrap_or(text.len())]
}
