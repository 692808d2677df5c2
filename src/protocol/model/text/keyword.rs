//! Whether a filter's keyword occurs in a text.
//!
//! Case, width, spacing, the shape of apostrophes and the style of emoji make no difference. Unlike in search, accents do:
//! a filter hides posts, so it must not take `año` for `ano`.

use std::iter::successors;
use std::ops::Range;

use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::{decompose_compatible, is_combining_mark};

use super::fold::is_variant;
use super::link;
use super::part::is_unspaced;

/// The most letters after the apostrophe of a contraction, as in `we'll` and `j'ai`. More are a word, as in `l'avion`.
const CONTRACTION_CHARS_MAX: usize = 2;

/// A keyword, in the form in which it is compared.
#[derive(Debug)]
pub struct Keyword(String);

impl Keyword {
    pub fn new(text: &str) -> Self {
        Self(lowercase(&normalize(text)))
    }
}

/// A text, prepared for many keywords.
#[derive(Debug)]
pub struct FilteredText {
    cased: String,
    lower: String,
    /// The links in `lower`.
    links: Vec<Range<usize>>,
}

impl FilteredText {
    /// Joins the parts of a post. No keyword matches across two of them.
    pub fn new<'a>(parts: impl Iterator<Item = &'a str>) -> Self {
        let cased = parts.map(normalize).collect::<Vec<_>>().join("\n");
        let lower = lowercase(&cased);
        Self { links: link::find(&lower), cased, lower }
    }

    /// Whether the keyword occurs anywhere.
    pub fn contains(&self, Keyword(keyword): &Keyword) -> bool {
        !keyword.is_empty() && self.lower.contains(keyword)
    }

    /// Whether the keyword occurs as a whole word. In scripts without spaces, a word may start and end anywhere.
    pub fn has_word(&self, Keyword(keyword): &Keyword) -> bool {
        let Some(first) = keyword.chars().next() else { return false };
        let find = |from: usize| self.lower[from..].find(keyword).map(|at| from + at);
        // An occurrence inside a word may overlap a whole one, which then starts after the keyword's first word.
        let step = keyword.find(|char| !is_word_char(char)).unwrap_or(keyword.len()).max(first.len_utf8());
        successors(find(0), |at| find(at + step))
            .any(|at| ends_word(keyword, &self.lower[at + keyword.len()..]) && self.starts_word(keyword, at))
    }

    fn starts_word(&self, keyword: &str, at: usize) -> bool {
        let before = &self.lower[..at];
        if keyword.starts_with(['#', '@']) {
            let is_in_path = before.strip_suffix('/').is_some_and(|path| {
                path.trim_end_matches(|char| is_word_char(char) || matches!(char, '/' | '-')).ends_with('.')
            });
            return !is_in_path && !self.links.iter().any(|link| link.contains(&at));
        }
        // An abbreviation in capitals, as in `l'IA`, is a word.
        let is_contraction = || {
            keyword.chars().count() <= CONTRACTION_CHARS_MAX
                && before.strip_suffix('\'').is_some_and(|rest| rest.ends_with(is_word_char))
                && !self.cased.contains(&format!("'{}", keyword.to_uppercase()))
        };
        !keyword.starts_with(is_word_char) || !(before.ends_with(is_word_char) || is_contraction())
    }
}

fn ends_word(keyword: &str, after: &str) -> bool {
    // Korean particles follow a word without a space.
    let is_hangul = |char| matches!(char, '\u{ac00}'..='\u{d7a3}');
    // `won't` is no form of `won`, while `mayor's` is one of `mayor`.
    let is_negation = after.strip_prefix("'t").is_some_and(|rest| !rest.starts_with(is_word_char));
    !keyword.ends_with(is_word_char)
        || after.starts_with(is_hangul)
        || !(after.starts_with(is_word_char) || is_negation)
}

fn is_word_char(char: char) -> bool {
    (char.is_alphanumeric() || char == '_' || is_combining_mark(char)) && !is_unspaced(char)
}

fn normalize(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    for char in text.chars() {
        match char {
            // Variation selectors, the soft hyphen and the word joiner.
            '\u{fe00}'..='\u{fe0f}' | '\u{ad}' | '\u{2060}' => {}
            '‘' | '’' | 'ʼ' => plain.push('\''),
            '“' | '”' => plain.push('"'),
            '\u{2010}' | '\u{2011}' => plain.push('-'),
            // Its lowercase would gain a combining dot.
            'İ' => plain.push('I'),
            _ if char.is_whitespace() && plain.ends_with(' ') => {}
            _ if char.is_whitespace() => plain.push(' '),
            _ if is_variant(char) && char >= '\u{fb00}' => decompose_compatible(char, |part| plain.push(part)),
            _ => plain.push(char),
        }
    }
    if plain.is_ascii() { plain } else { plain.nfc().collect() }
}

fn lowercase(text: &str) -> String {
    text.to_lowercase().replace('ς', "σ")
}
