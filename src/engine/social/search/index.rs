//! The search index: the words of older posts, by which a search skips most of them.
//!
//! All but the newest posts are divided into blocks by time, and each block into slices of about 16 posts. A block has a row
//! with their ranges, and a [`Dictionary`] of its posts' terms. A search walks through the blocks, and reads only the slices
//! that have all of its terms.
//!
//! When a post of a block is added, edited or deleted, the block's rows are deleted in the same transaction, so the index never
//! keeps deleted text. The block is then a *hole*, which searches scan until it is indexed again.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use super::dictionary::Dictionary;
use super::words::{self, Words};
use crate::replica::keys;
use crate::replica::rows::{Rows, RowsMut, Table, Walk};
use crate::social::tables::derived;
use crate::social::tables::posts::PostRow;
use crate::social::tables::scan::{Direction, keys_in};
use crate::social::tables::search_state::SearchState;
use gaggle_base::convert::to_usize;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::text::terms;

/// Posts in a block, in blocks of the log: one step keeps the writer for some 5 ms.
const BLOCK: u64 = 4;
/// The entries between two rounds of indexing, in blocks of the log.
const NEWEST: u64 = 2;
/// So many holes are filled without waiting for that. Filling each at once would make a series of deletes delay other writes.
const HOLES_MAX: usize = 4;
/// The slices of a block. Their number fits in a byte.
const SLICES_MAX: u64 = 254;
/// Precedes the starts of the slices in a block's row. No text has this byte.
const SLICED: u8 = 0xff;
/// Bytes of text in a block, but for its last post.
const TEXT_BYTES: usize = 1 << 19;
/// Rows of an older format that one step deletes.
const OUTDATED_ROWS: usize = 64;
/// The prefix of the blocks' rows; the clock of the first post follows. The value is the clock after the last post, and
/// then [`SLICED`], or before version 8 the block's words. No other key of Meta starts with this prefix or the next.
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
    Dictionary { name: [DICTIONARY, from].concat(), has_slices: false }
}

/// The start and the end of the last block that starts before a timestamp.
fn block_before(rows: &dyn Rows, at: Hlc) -> Option<(Hlc, Hlc)> {
    let mut found = None;
    rows.descend(Table::Meta, ROW, &row_key(&keys::timestamp_of(at)), &mut |key, value| {
        found = keys::clock(&key[ROW.len()..]).zip(keys::clock(value));
        Walk::Stop
    });
    found
}

impl SearchState {
    /// Turns the blocks of these posts into holes, because the posts were written or removed.
    pub(crate) fn on_changed(&mut self, rows: &mut dyn RowsMut, posts: &[Hlc]) {
        let upto = self.upto;
        for clock in posts.iter().filter(|clock| **clock < upto) {
            if let Some(block) = block_before(rows, Hlc(clock.0 + 1)).filter(|(_, to)| clock < to) {
                self.make_hole(rows, block);
            }
        }
        if self.holes.len() >= HOLES_MAX {
            self.due = 0;
        }
    }

    fn make_hole(&mut self, rows: &mut dyn RowsMut, (from, to): (Hlc, Hlc)) {
        rows.delete(Table::Meta, &row_key(&keys::timestamp_of(from)));
        dictionary(&keys::timestamp_of(from)).delete(rows);
        self.holes.insert(from, to);
    }

    /// Indexes some posts: those of a hole, or the next ones. `entries` are held, and the log has blocks of `block`.
    pub(crate) fn extend(&mut self, rows: &mut dyn RowsMut, entries: u64, block: u64) {
        if !Self::is_current(rows) {
            if !delete_outdated(rows) {
                return;
            }
            self.restart(rows);
        }
        // Blocks without slices are replaced one by one, so searches never lack an index.
        if let Some(end) = Self::unsliced_before(rows).filter(|_| self.holes.is_empty()) {
            let old = block_before(rows, end);
            Self::set_unsliced_before(rows, old.map_or(Hlc::ZERO, |(from, _)| from));
            old.into_iter().for_each(|old| self.make_hole(rows, old));
            self.due = 0;
        }
        if let Some((from, end)) = self.holes.pop_first() {
            let to = write_block(rows, from, end, BLOCK * block);
            return self.holes.extend((to < end).then_some((to, end)));
        }
        let newest = (keys::timestamp_of(self.upto).to_vec(), Vec::new());
        let clocks = keys_in(rows, Table::Posts, newest, Direction::Ascending).filter_map(|key| keys::clock(&key));
        let end = clocks.skip(to_usize(BLOCK * block)).find(|clock| *clock > self.upto);
        match end {
            Some(end) => self.upto = write_block(rows, self.upto, end, BLOCK * block),
            None => self.due = entries + NEWEST * block,
        }
    }
}

/// Indexes the first `posts_max` posts of a range, or fewer if they are long. Returns the end of the new block.
fn write_block(rows: &mut dyn RowsMut, from: Hlc, mut to: Hlc, posts_max: u64) -> Hlc {
    let from = keys::timestamp_of(from);
    let mut count = 0;
    let mut bytes = 0;
    let mut last = None;
    let mut slices = Vec::<(Hlc, String)>::new();
    rows.ascend(Table::Posts, &from, &keys::timestamp_of(to), &mut |key, value| {
        let Some(clock) = keys::clock(key) else { return Walk::On };
        // Posts with the same timestamp stay together.
        if last.replace(clock) != Some(clock) {
            if count >= posts_max || bytes >= TEXT_BYTES {
                to = clock;
                return Walk::Stop;
            }
            if count * SLICES_MAX >= slices.len() as u64 * posts_max {
                slices.push((clock, String::new()));
            }
        }
        let text = PostRow::decode(value).map(|post| words::searched(&*rows, key, &post)).unwrap_or_default();
        count += 1;
        bytes += text.len();
        slices.last_mut().into_iter().for_each(|(_, all)| all.extend([&text, "\n"]));
        Walk::On
    });
    if count > 0 {
        let mut row = keys::timestamp_of(to).to_vec();
        row.push(SLICED);
        row.extend(slices.iter().flat_map(|(start, _)| keys::timestamp_of(*start)));
        rows.put(Table::Meta, &row_key(&from), &row);
        let all = slices.iter().zip(0..).flat_map(|((_, text), slice)| terms(text).map(move |term| (term, slice)));
        Dictionary { has_slices: true, ..dictionary(&from) }.write(rows, all);
    }
    to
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

/// The start and the end of some keys of Posts.
type KeyRange = (Vec<u8>, Vec<u8>);

/// The ranges in which posts may have these words, the newest first.
pub(super) struct Candidates<'a> {
    rows: &'a dyn Rows,
    words: &'a Words,
    /// The ranges of the current block, the oldest first.
    ready: Vec<KeyRange>,
    /// What is left after those ends here.
    to: Option<Vec<u8>>,
    has_index: bool,
}

impl<'a> Candidates<'a> {
    /// Among the posts before this key.
    pub(super) fn new(rows: &'a dyn Rows, words: &'a Words, before: Vec<u8>) -> Self {
        Self { rows, words, ready: Vec::new(), to: Some(before), has_index: SearchState::is_readable(rows) }
    }

    /// The slices that have all terms, in the block that starts at `from`, up to `to`. `rest` follows the end in its row.
    fn slices(&self, from: &[u8], to: &[u8], rest: &[u8]) -> Vec<KeyRange> {
        let starts = rest.strip_prefix(&[SLICED]);
        let dictionary = Dictionary { has_slices: starts.is_some(), ..dictionary(from) };
        let mut common = None::<BTreeSet<u8>>;
        for term in if starts.is_some() { &self.words.terms } else { &self.words.earlier_terms } {
            let found = match starts.is_some() || rest.is_empty() {
                true => dictionary.slices_with(self.rows, term),
                false => BTreeSet::from_iter(memchr::memmem::find(rest, term.as_bytes()).map(|_| 0)),
            };
            let left = common.take().map_or_else(|| found.clone(), |earlier| &earlier & &found);
            if common.insert(left).is_empty() {
                return Vec::new();
            }
        }
        let Some((starts, common)) = starts.zip(common) else { return vec![(from.to_vec(), to.to_vec())] };
        let start = |slice: usize| starts.chunks(CLOCK).nth(slice).map_or(to, |start| start.min(to)).to_vec();
        common.into_iter().map(usize::from).map(|slice| (start(slice), start(slice + 1))).collect()
    }
}

impl Iterator for Candidates<'_> {
    type Item = KeyRange;

    fn next(&mut self) -> Option<KeyRange> {
        let Some(mut to) = self.to.take_if(|_| self.ready.is_empty()) else { return self.ready.pop() };
        if !self.has_index {
            return Some((Vec::new(), to));
        }
        self.rows.descend(Table::Meta, ROW, &row_key(&to), &mut |key, value| {
            let Some((end, rest)) = value.split_at_checked(CLOCK) else { return Walk::On };
            (self.ready, to) = match &key[ROW.len()..] {
                _ if end < &to[..] => (vec![(end.to_vec(), to.clone())], end.to_vec()),
                from => (self.slices(from, &to, rest), from.to_vec()),
            };
            if self.ready.is_empty() { Walk::On } else { Walk::Stop }
        });
        let Some(range) = self.ready.pop() else { return Some((Vec::new(), to)) };
        self.to = Some(to);
        Some(range)
    }
}
