//! The whole texts of long tweets. `tweets.js` has only their starts, and `note-tweet.js` has them under other ids, so they are
//! matched by their time and their words.

use std::collections::BTreeMap;

use serde_json::Value;

use super::items::{list, text};
use super::report::Error;
use super::tweet_fields::{micros, unescaped, with_full_links};
use gaggle_base::limits;

/// How far apart the times of a tweet and of its whole text may be, and how many texts in that time are compared.
const APART_MICROS_MAX: u64 = 5_000_000;
const CANDIDATES_MAX: usize = 100;
/// The characters at the start of a text that are compared. A tweet has fewer.
const START_CHARS: usize = 600;
/// A shorter tweet was not cut. Twitter cuts at a word before 280 characters.
const CUT_BYTES_MIN: usize = 240;

/// The texts that no tweet has taken yet, by time and position, each with the [`letters`] of its start.
#[derive(Default)]
pub(super) struct LongTweets {
    texts: BTreeMap<(u64, usize), (String, String)>,
    bytes: usize,
}

impl LongTweets {
    pub(super) fn add(&mut self, note: &Value) -> Result<(), Error> {
        let written = text(&note["core"]["text"]);
        let entry = (letters(&unescaped(written)), with_full_links(written, list(&note["core"]["urls"]), &[]));
        self.bytes += entry.0.len() + entry.1.len() + 2 * size_of_val(&entry);
        if self.bytes > limits::ARCHIVE_LONG_TWEETS_BYTES_MAX {
            let max = limits::ARCHIVE_LONG_TWEETS_BYTES_MAX >> 20;
            return Err(Error::Invalid(format!("the archive has more than the limit of {max} MiB of long tweets")));
        }
        self.texts.insert((micros(&note["createdAt"]).unwrap_or(0), self.bytes), entry);
        Ok(())
    }

    /// Takes the whole text of the tweet with this time and start, if it has one.
    pub(super) fn complete(&mut self, at: u64, start: &str) -> Option<String> {
        if !start.contains('…') && start.len() < CUT_BYTES_MIN {
            return None;
        }
        let (mentions, rest) = split_mentions(start);
        let wanted = letters(rest);
        let near = self.texts.range((at.saturating_sub(APART_MICROS_MAX), 0)..(at + APART_MICROS_MAX, 0));
        let matches = near.take(CANDIDATES_MAX).filter(|(_, (known, _))| known.starts_with(&wanted));
        let matches = matches.filter(|(_, (known, _))| !wanted.is_empty() || known.is_empty());
        let key = matches.map(|(key, _)| *key).min_by_key(|(time, _)| time.abs_diff(at))?;
        let (_, whole) = self.texts.remove(&key)?;
        // Only the tweet has the mentions that a reply starts with.
        Some(format!("{}{whole}", mentions.strip_suffix(split_mentions(&whole).0).unwrap_or(mentions)))
    }

    /// The texts whose tweets are not in the archive.
    pub(super) fn unused(&self) -> impl Iterator<Item = &str> {
        self.texts.values().map(|(_, whole)| whole.as_str())
    }
}

/// Whether a text looks like the start of a long tweet.
pub(super) fn is_cut(text: &str) -> bool {
    let last = text.split_whitespace().rfind(|word| !word.starts_with("http"));
    text.len() >= CUT_BYTES_MIN && last.is_some_and(|word| word.ends_with('…'))
}

/// The mentions that a text starts with, and the rest.
fn split_mentions(text: &str) -> (&str, &str) {
    let mentions = text.split_inclusive(char::is_whitespace).take_while(|word| word.starts_with('@'));
    text.split_at(mentions.map(str::len).sum())
}

/// The letters and digits at the start of a text, without its links and leading mentions, in which the two files differ.
fn letters(text: &str) -> String {
    let words = split_mentions(text).1.split_whitespace().filter_map(|word| word.split("http").next());
    words.flat_map(str::chars).filter(|char| char.is_alphanumeric()).take(START_CHARS).collect()
}
