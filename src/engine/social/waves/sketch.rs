//! MinHash over shingles of letters. The share of bytes in which two sketches agree estimates the Jaccard similarity of
//! their texts.
//!
//! Shingles of letters need no word boundaries, so they work in every script. Spam varies its mentions, links, hashtags,
//! numbers, punctuation and invisible characters, so those are left out. Sketches are stored: if this function changes,
//! existing waves no longer match their posts.

use gaggle_protocol::model::text::fold;
use gaggle_protocol::model::users::wave::{SKETCH_BYTES, Sketch};

/// The letters of a shingle.
const SHINGLE: usize = 4;
/// A text with fewer letters has no sketch: many users write the same greeting or thanks.
const LETTERS_MIN: usize = 24;
/// The same limit for a text with a link.
const LINKED_LETTERS_MIN: usize = 12;
/// Further letters are ignored, which bounds the work for a post.
const LETTERS_MAX: usize = 1_000;

/// The odd multiplier of each hash function.
const MULTIPLIERS: [u32; SKETCH_BYTES] = {
    let (mut all, mut index) = ([0; SKETCH_BYTES], 0);
    while index < SKETCH_BYTES {
        all[index] = mix(index as u64 + 1) | 1;
        index += 1;
    }
    all
};

const fn mix(value: u64) -> u32 {
    const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;
    let value = (value ^ (value >> 29)).wrapping_mul(GOLDEN_RATIO);
    ((value ^ (value >> 32)).wrapping_mul(GOLDEN_RATIO) >> 32) as u32
}

fn hash(letters: impl Iterator<Item = char>) -> u32 {
    mix(letters.fold(0, |sum: u64, letter| sum.wrapping_mul(1_000_003).wrapping_add(u64::from(letter))))
}

/// The sketch of a text, unless it is too short. A mention with little more than a link matches only that same link.
pub(crate) fn of(text: &str) -> Option<Sketch> {
    let text = fold(text);
    let Content { letters, link, has_mention } = Content::of(&text);
    if letters.len() >= if link.is_some() { LINKED_LETTERS_MIN } else { LETTERS_MIN } {
        return Some(min_hash(letters.windows(SHINGLE).map(|shingle| hash(shingle.iter().copied()))));
    }
    link.filter(|_| has_mention).map(|link| min_hash([hash(link.chars())].into_iter()))
}

fn min_hash(features: impl Iterator<Item = u32>) -> Sketch {
    let mut least = [u32::MAX; SKETCH_BYTES];
    for feature in features {
        for (least, multiplier) in least.iter_mut().zip(&MULTIPLIERS) {
            *least = feature.wrapping_mul(*multiplier).min(*least);
        }
    }
    Sketch(least.map(|least| mix(least.into()).to_be_bytes()[0]))
}

/// The number of bytes in which two sketches agree.
pub(crate) fn agreement(one: &Sketch, other: &Sketch) -> usize {
    one.0.iter().zip(&other.0).filter(|(one, other)| one == other).count()
}

/// The most frequent byte at each position. That approximates the sketch of the template from which texts were made.
pub(crate) fn consensus(all: &[Sketch]) -> Sketch {
    Sketch(std::array::from_fn(|at| {
        let bytes = || all.iter().map(|sketch| sketch.0[at]);
        bytes().max_by_key(|byte| bytes().filter(|other| other == byte).count()).unwrap_or(0)
    }))
}

/// What counts in a folded text.
#[derive(Default)]
struct Content<'a> {
    letters: Vec<char>,
    link: Option<&'a str>,
    has_mention: bool,
}

impl<'a> Content<'a> {
    fn of(mut text: &'a str) -> Self {
        let mut found = Self::default();
        while let Some(first) = text.chars().next().filter(|_| found.letters.len() < LETTERS_MAX) {
            let mut rest = &text[first.len_utf8()..];
            match first {
                '@' => {
                    rest = rest.trim_start_matches(|next: char| next.is_ascii_alphanumeric() || "_-.~@".contains(next));
                    found.has_mention = true;
                }
                '#' => rest = rest.trim_start_matches(|next: char| next.is_alphanumeric() || next == '_'),
                'h' if text.starts_with("http://") || text.starts_with("https://") => {
                    rest = rest.trim_start_matches(|next: char| next.is_ascii_graphic());
                    found.link = found.link.or(Some(&text[..text.len() - rest.len()]));
                }
                // A Han character or a Hangul syllable says at least as much as two letters.
                '\u{3400}'..='\u{9fff}' | '\u{ac00}'..='\u{d7a3}' => found.letters.extend([first; 2]),
                _ => found.letters.extend(first.is_alphabetic().then_some(first)),
            }
            text = rest;
        }
        found
    }
}
