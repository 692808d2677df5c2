//! The search index: the words of older posts, by which a search skips most of them.
//!
//! A search scans a million posts in a fifth of a second, so the newest need no index. The older ones are divided into
//! blocks by time. A block has a row with its range, and a [`Dictionary`] of its posts' terms. A search walks through the
//! blocks, and scans only the posts of those whose dictionary has all of its terms.
//!
//! When a post of a block comes, goes or changes, its rows go in the same transaction: so deleted text is stored nowhere any
//! more. The block is a hole then, whose posts are looked at one by one, until there are several, and they are indexed again.

#[cfg(test)]
mod tests;

use super::dictionary::Dictionary;
use super::words::{self, Words};
use crate::replica::keys;
use crate::replica::rows::{Rows, RowsMut, Table, Walk};
use crate::social::tables::derived;
use crate::social::tables::posts::PostRow;
use crate::social::tables::search_state::SearchState;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::text::terms;

/// Posts in a block, in blocks of the log: one step keeps the writer for some 5 ms.
const BLOCK: u64 = 4;
/// Once all posts are indexed, so many entries come before the next ones are, in blocks of the log: most edits, deletes and late
/// posts concern posts that are new.
const NEWEST: u64 = 64;
/// With so many holes, they are filled without waiting for that: people who edit or delete many older posts do not make all others wait each time.
const HOLES_MAX: usize = 16;
/// Bytes of text in a block, but for its last post.
const TEXT_BYTES: usize = 1 << 19;
/// Rows of an older format that one step deletes.
const OUTDATED_ROWS: usize = 64;
/// The prefix of the blocks' rows; the clock of the first post follows. The value is the clock after the last post. Before
/// version 8, the block's words followed it. No other key of Meta starts with this prefix or the next.
const ROW: &[u8] = b"i";
/// The prefix of the dictionaries; the clock of the block's first post follows.
const DICTIONARY: &[u8] = b"j";
/// Bytes of a clock.
const CLOCK: usize = 8;

/// Whether a row belongs to this index or to the other derived rows. Backups omit them.
pub fn has_row(table: Table, key: &[u8]) -> bool {
    table == Table::Meta && [ROW, DICTIONARY, derived::PREFIX].iter().any(|prefix| key.starts_with(prefix))
}

fn row_key(from: &[u8]) -> Vec<u8> {
    [ROW, from].concat()
}

fn dictionary(from: &[u8]) -> Dictionary {
    Dictionary([DICTIONARY, from].concat())
}

impl SearchState {
    /// Turns the blocks of these posts into holes, because the posts were written or removed.
    pub(crate) fn on_changed(&mut self, rows: &mut dyn RowsMut, posts: &[Hlc]) {
        let upto = self.upto;
        for clock in posts.iter().filter(|clock| **clock < upto) {
            let mut found = None;
            rows.descend(Table::Meta, ROW, &row_key(&keys::timestamp_of(Hlc(clock.0 + 1))), &mut |key, value| {
                found = keys::clock(&key[ROW.len()..]).zip(keys::clock(value)).filter(|(_, to)| clock < to);
                Walk::Stop
            });
            if let Some((from, to)) = found {
                rows.delete(Table::Meta, &row_key(&keys::timestamp_of(from)));
                dictionary(&keys::timestamp_of(from)).delete(rows);
                self.holes.insert(from, to);
            }
        }
        if self.holes.len() >= HOLES_MAX {
            self.due = 0;
        }
    }

    /// Indexes some posts: those of a hole, or the next ones. `entries` are held, and the log has blocks of `block`.
    pub(crate) fn extend(&mut self, rows: &mut dyn RowsMut, entries: u64, block: u64) {
        if !Self::is_current(rows) {
            if !delete_outdated(rows) {
                return;
            }
            self.restart(rows);
        }
        let hole = self.holes.pop_first();
        let (from, end) = hole.unwrap_or((self.upto, Hlc(u64::MAX)));
        let (mut count, mut last, mut next) = (0, from, None);
        let mut text = String::new();
        rows.ascend(Table::Posts, &keys::timestamp_of(from), &keys::timestamp_of(end), &mut |key, value| {
            let Some(clock) = keys::clock(key) else { return Walk::On };
            if (count >= BLOCK * block || text.len() >= TEXT_BYTES) && clock > last {
                next = Some(clock);
                return Walk::Stop;
            }
            (count, last) = (count + 1, clock);
            if let Some(post) = PostRow::decode(value) {
                text.push_str(&words::searched(&*rows, key, &post));
                text.push('\n');
            }
            Walk::On
        });
        let Some(to) = next.or(hole.map(|(_, end)| end)) else {
            self.due = entries + NEWEST * block;
            return;
        };
        if count > 0 {
            rows.put(Table::Meta, &row_key(&keys::timestamp_of(from)), &keys::timestamp_of(to));
            dictionary(&keys::timestamp_of(from)).write(rows, terms(&text));
        }
        match hole {
            Some((_, end)) if to < end => _ = self.holes.insert(to, end),
            Some(_) => {}
            None => self.upto = to,
        }
    }
}

/// Deletes some rows of an index in an older format. Returns whether none is left.
fn delete_outdated(rows: &mut dyn RowsMut) -> bool {
    let mut outdated = Vec::new();
    // The blocks sort first, so none is left without its dictionary.
    rows.ascend(Table::Meta, ROW, &keys::end(DICTIONARY), &mut |key, _| {
        outdated.push(key.to_vec());
        if outdated.len() < OUTDATED_ROWS { Walk::On } else { Walk::Stop }
    });
    outdated.iter().for_each(|key| rows.delete(Table::Meta, key));
    outdated.len() < OUTDATED_ROWS
}

/// Where posts may be that hold these words: ranges of the keys of Posts, the newest first.
pub(super) struct Candidates<'a> {
    rows: &'a dyn Rows,
    words: &'a Words,
    /// What is left ends here.
    to: Option<Vec<u8>>,
    has_index: bool,
}

impl<'a> Candidates<'a> {
    /// Among the posts before this key.
    pub(super) fn new(rows: &'a dyn Rows, words: &'a Words, before: Vec<u8>) -> Self {
        Self { rows, words, to: Some(before), has_index: SearchState::is_readable(rows) }
    }

    /// Whether the block that starts at `from` has all terms. `listed` is the list of words in a row from before version 8.
    fn has_terms(&self, from: &[u8], listed: &[u8]) -> bool {
        self.words.terms.iter().all(|term| match listed {
            [] => dictionary(from).has_prefix(self.rows, term),
            _ => memchr::memmem::find(listed, term.as_bytes()).is_some(),
        })
    }
}

impl Iterator for Candidates<'_> {
    type Item = (Vec<u8>, Vec<u8>);

    fn next(&mut self) -> Option<Self::Item> {
        let mut to = self.to.take()?;
        if !self.has_index {
            return Some((Vec::new(), to));
        }
        self.rows.descend(Table::Meta, ROW, &row_key(&to), &mut |key, value| {
            let from = &key[ROW.len()..];
            let Some((end, listed)) = value.split_at_checked(CLOCK) else { return Walk::On };
            if end < &to[..] {
                self.to = Some(end.to_vec());
            } else if self.has_terms(from, listed) {
                self.to = Some(from.to_vec());
            } else {
                to = from.to_vec();
                return Walk::On;
            }
            Walk::Stop
        });
        Some((self.to.clone().unwrap_or_default(), to))
    }
}
