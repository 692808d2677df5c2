//! MinHash over shingles of letters. The share of bytes in which two sketches agree estimates the Jaccard similarity of
//! their texts.
//!
//! Shingles of letters need no word boundaries, so they work in every script. Spam varies its mentions, links, hashtags,
//! numbers, punctuation and invisible characters, so those are left out. Sketches are stored: if this function changes,
//! existing waves no longer match their posts.

use gaggle_protocol::model::text::stored_fold;
use gaggle_protocol::model::users::wave::{SKETCH_BYTES, Sketch};

/// The letters of a shingle.
const SHINGLE: usize = 4;
/// A text with fewer letters has no sketch.
const LETTERS_MIN: usize = 12;
/// Further letters are ignored, which bounds the work for a post.
const LETTERS_MAX: usize = 1_000;

/// The odd multiplier of each hash function.
const MULTIPLIERS: [u32; SKETCH_BYTES] = {
    let mut all = [0; SKETCH_BYTES];
    let mut index = 0;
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

pub(super) fn hash(letters: impl Iterator<Item = char>) -> u32 {
    mix(letters.fold(0, |sum: u64, letter| sum.wrapping_mul(1_000_003).wrapping_add(u64::from(letter))))
}

/// The sketch of a text, unless it is too short.
pub(crate) fn of(text: &str) -> Option<Sketch> {
    let letters = letters(&stored_fold(text));
    (letters.len() >= LETTERS_MIN)
        .then(|| min_hash(letters.windows(SHINGLE).map(|shingle| hash(shingle.iter().copied()))))
}

/// A sketch that matches only the same hash.
pub(crate) fn exact(hash: u32) -> Sketch {
    min_hash([hash].into_iter())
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
fn letters(mut text: &str) -> Vec<char> {
    let mut letters = Vec::new();
    while let Some(first) = text.chars().next().filter(|_| letters.len() < LETTERS_MAX) {
        let mut rest = &text[first.len_utf8()..];
        match first {
            '@' => rest = rest.trim_start_matches(|next: char| next.is_ascii_alphanumeric() || "_-.~@".contains(next)),
            '#' => rest = rest.trim_start_matches(|next: char| next.is_alphanumeric() || next == '_'),
            'h' if text.starts_with("http://") || text.starts_with("https://") => {
                rest = rest.trim_start_matches(|next: char| next.is_ascii_graphic());
            }
            // A Han character or a Hangul syllable says at least as much as two letters.
            '\u{3400}'..='\u{9fff}' | '\u{ac00}'..='\u{d7a3}' => letters.extend([first; 2]),
            _ => letters.extend(first.is_alphabetic().then_some(first)),
        }
        text = rest;
    }
    letters
}
