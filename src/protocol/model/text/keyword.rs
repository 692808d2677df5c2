//! Whether a filter's keyword occurs in a text.
//!
//! Both are [folded](mod@super::fold), and spacing and the shape of quotes make no difference. An `I` is the capital of `ı`
//! in Turkish and of `i` elsewhere, so it matches both, although those two do not match each other. A match of the folded
//! forms counts only if their [marks](super::marks) fit.

use std::cell::OnceCell;
use std::iter::successors;
use std::ops::Range;

use unicode_normalization::char::is_combining_mark;

use super::fold::{Accents, fold_with};
use super::link;
use super::marks::Marks;
use super::part::is_unspaced;

/// The most letters after the apostrophe of a contraction, as in `we'll` and `j'ai`. More are a word, as in `l'avion`.
const CONTRACTION_CHARS_MAX: usize = 2;

/// A keyword, in the forms in which it is compared.
#[derive(Debug)]
pub struct Keyword {
    usual: Folded,
    turkish: Folded,
}

impl Keyword {
    pub fn new(text: &str) -> Self {
        let text = normalize(text);
        Self { turkish: Folded::new(dotless(&text)), usual: Folded::new(text) }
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
        self.matches(keyword, |text, keyword| text.text.occurrences(keyword, 1).next().is_some())
    }

    /// Whether the keyword occurs as a whole word. In scripts without spaces, a word may start and end anywhere.
    pub fn has_word(&self, keyword: &Keyword) -> bool {
        self.matches(keyword, Reading::has_word)
    }

    fn matches(&self, Keyword { usual, turkish }: &Keyword, test: fn(&Reading, &Folded) -> bool) -> bool {
        let in_turkish = || self.turkish.get_or_init(|| Reading::new(dotless(&self.usual.text.cased)));
        let has_dotless =
            || turkish.lower.contains('ı') && (usual.lower.contains('ı') || self.usual.text.lower.contains('ı'));
        test(&self.usual, usual) || (has_dotless() && test(in_turkish(), turkish))
    }
}

/// A text and its folded form.
#[derive(Debug)]
struct Folded {
    cased: String,
    lower: String,
    marks: OnceCell<Marks>,
}

impl Folded {
    fn new(cased: String) -> Self {
        Self { lower: fold_with(&cased, Accents::Kept), cased, marks: OnceCell::new() }
    }

    fn marks(&self) -> &Marks {
        self.marks.get_or_init(|| Marks::of(&self.cased))
    }

    /// Where a keyword begins in `lower`. After each place, the search continues at least `step` bytes further.
    fn occurrences(&self, keyword: &Self, step: usize) -> impl Iterator<Item = usize> {
        let step = keyword.lower.ceil_char_boundary(step.max(1));
        let find = |from: usize| self.lower[from..].find(&keyword.lower).map(|at| from + at);
        let is_plain = || self.cased.is_ascii() && keyword.cased.is_ascii();
        successors(find(0).filter(|_| !keyword.lower.is_empty()), move |at| find(at + step))
            .filter(move |at| is_plain() || keyword.marks().fit(self.marks(), *at..at + keyword.lower.len()))
    }
}

/// A text in which words are looked for.
#[derive(Debug)]
struct Reading {
    text: Folded,
    /// The links in its folded form.
    links: Vec<Range<usize>>,
}

impl Reading {
    fn new(cased: String) -> Self {
        let text = Folded::new(cased);
        Self { links: link::find(&text.lower), text }
    }

    fn has_word(&self, keyword: &Folded) -> bool {
        let word = &keyword.lower;
        // An occurrence inside a word may overlap a whole one, which then starts after the keyword's first word.
        let step = word.find(|char| !is_word_char(char)).unwrap_or(word.len());
        let is_whole = |at: usize| ends_word(word, &self.text.lower[at + word.len()..]) && self.starts_word(word, at);
        self.text.occurrences(keyword, step).any(is_whole)
    }

    fn starts_word(&self, keyword: &str, at: usize) -> bool {
        let before = &self.text.lower[..at];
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
                && !self.text.cased.contains(&format!("'{}", keyword.to_uppercase()))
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
