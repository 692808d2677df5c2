//! The words of a folded text, as search finds and indexes them.

use unicode_normalization::char::is_combining_mark;

use super::part::{is_unspaced, run};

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
