//! What folding drops, although it can tell two words apart.
//!
//! `إمام` (imam) and `أمام` (in front of) both fold to `امام`, and `Buße` and `Busse` to `busse`. A search may find both, but
//! a filter for one must not hide the other. So a folded match counts only if, at each letter, one side merely omits marks of
//! the other, and a `ß` meets another `ß` or its capitals `SS`. A stress is compared for the whole word, because its place
//! tells `πότε` (when) from `ποτέ` (never).

use std::collections::BTreeSet;
use std::ops::Range;

use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

use super::fold::{Accents, fold_with};

/// The marks of a text, by their byte positions in its folded form.
#[derive(Debug, Default)]
pub(super) struct Marks {
    combining: BTreeSet<(usize, char)>,
    /// Both halves of each `ß`.
    sharp_s: BTreeSet<usize>,
    /// Both halves of each `ß` and each `SS`.
    may_be_sharp_s: BTreeSet<usize>,
}

impl Marks {
    pub(super) fn of(text: &str) -> Self {
        let mut marks = Self::default();
        let mut at = 0;
        let mut previous = ' ';
        for cluster in Vec::from_iter(text.nfc()).chunk_by(|_, next| continues_letter(*next)) {
            match (previous, cluster[0]) {
                (_, 'ß' | 'ẞ') => marks.sharp_s.extend([at, at + 1]),
                ('S', 'S') => marks.may_be_sharp_s.extend([at - 1, at]),
                // `ё` is always stressed, so a stress mark in its place only omits the dots.
                (_, 'ё' | 'Ё') => marks.combining.extend([(at, '\u{301}')]),
                _ => {}
            }
            previous = cluster[0];
            let letter = String::from_iter(cluster);
            // The dot of `İ` is a matter of case, and a variation selector one of style.
            let counts = |mark: &char| is_combining_mark(*mark) && !matches!(mark, '\u{307}' | '\u{fe00}'..='\u{fe0f}');
            marks.combining.extend(letter.nfkd().filter(counts).map(|mark| (at, mark)));
            at += fold_with(&letter, Accents::Kept).len();
        }
        marks.may_be_sharp_s.extend(&marks.sharp_s);
        marks
    }

    /// Whether a keyword with these marks can be the word in a range of a text.
    pub(super) fn fit(&self, text: &Self, Range { start, end }: Range<usize>) -> bool {
        let found = text.combining.range((start, '\0')..(end, '\0'));
        let found = BTreeSet::from_iter(found.map(|(at, mark)| (at - start, *mark)));
        let only_in_text = Vec::from_iter(found.difference(&self.combining));
        let contradicts = |(at, mark): &(usize, char)| {
            only_in_text.iter().any(|(other_at, other)| at == other_at || (is_stress(*mark) && is_stress(*other)))
        };

        !self.combining.difference(&found).any(contradicts)
            && self.sharp_s.iter().all(|at| text.may_be_sharp_s.contains(&(start + at)))
            && text.sharp_s.range(start..end).all(|at| self.may_be_sharp_s.contains(&(at - start)))
    }
}

/// Whether a character folds together with the one before it: a mark, an invisible one, a tatweel, or a half-width voicing mark.
fn continues_letter(char: char) -> bool {
    is_combining_mark(char) || matches!(char, '\u{ad}' | '\u{640}' | '\u{2060}' | '\u{ff9e}' | '\u{ff9f}')
}

/// Whether a mark is an acute or a grave accent, or the Greek perispomeni.
fn is_stress(mark: char) -> bool {
    matches!(mark, '\u{300}' | '\u{301}' | '\u{342}')
}
