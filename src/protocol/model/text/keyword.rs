//! Whether a filter's keyword occurs in a text.
//!
//! Both are [folded](mod@super::fold), and spacing and the shape of quotes make no difference. An `I` is the capital of `ı`
//! in Turkish and of `i` elsewhere, so it matches both, although those two do not match each other.

use std::cell::OnceCell;
use std::iter::successors;
use std::ops::Range;

use unicode_normalization::char::is_combining_mark;

use super::fold::{Accents, fold_with};
use super::link;
use super::part::is_unspaced;

/// The most letters after the apostrophe of a contraction, as in `we'll` and `j'ai`. More are a word, as in `l'avion`.
const CONTRACTION_CHARS_MAX: usize = 2;

/// A keyword, in the forms in which it is compared.
#[derive(Debug)]
pub struct Keyword {
    usual: String,
    turkish: String,
}

impl Keyword {
    pub fn new(text: &str) -> Self {
        let text = normalize(text);
        Self { usual: fold_with(&text, Accents::Kept), turkish: fold_with(&dotless(&text), Accents::Kept) }
    }
}

/// A text, prepared for many keywords.
#[derive(Debug)]
pub struct FilteredText {
    usual: Reading,
    turkish: OnceCell<Reading>,
}

impl FilteredText {
    /// Joins the parts of a post. No keyword matches across two of them.
    pub fn new<'a>(parts: impl Iterator<Item = &'a str>) -> Self {
        Self { usual: Reading::new(parts.map(normalize).collect::<Vec<_>>().join("\n")), turkish: OnceCell::new() }
    }

    /// Whether the keyword occurs anywhere.
    pub fn contains(&self, keyword: &Keyword) -> bool {
        self.matches(keyword, |text, keyword| !keyword.is_empty() && text.lower.contains(keyword))
    }

    /// Whether the keyword occurs as a whole word. In scripts without spaces, a word may start and end anywhere.
    pub fn has_word(&self, keyword: &Keyword) -> bool {
        self.matches(keyword, Reading::has_word)
    }

    fn matches(&self, Keyword { usual, turkish }: &Keyword, test: fn(&Reading, &str) -> bool) -> bool {
        let in_turkish = || self.turkish.get_or_init(|| Reading::new(dotless(&self.usual.cased)));
        let has_dotless = || turkish.contains('ı') && (usual.contains('ı') || self.usual.lower.contains('ı'));
        test(&self.usual, usual) || (has_dotless() && test(in_turkish(), turkish))
    }
}

/// A text and its folded form.
#[derive(Debug)]
struct Reading {
    cased: String,
    lower: String,
    /// The links in `lower`.
    links: Vec<Range<usize>>,
}

impl Reading {
    fn new(cased: String) -> Self {
        let lower = fold_with(&cased, Accents::Kept);
        Self { links: link::find(&lower), cased, lower }
    }

    fn has_word(&self, keyword: &str) -> bool {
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
            '‘' | '’' | 'ʼ' => plain.push('\''),
            '“' | '”' => plain.push('"'),
            _ if char.is_whitespace() && plain.ends_with(' ') => {}
            _ if char.is_whitespace() => plain.push(' '),
            _ => plain.push(char),
        }
    }
    plain
}

fn dotless(text: &str) -> String {
    text.replace('I', "ı")
}
