//! Records which keys a computation reads, so that its result can be dropped when one of them changes.

use std::cell::RefCell;

use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};

/// The hash of a key prefix in a table. A collision only invalidates a value needlessly.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Prefix {
    pub(crate) hash: u32,
    pub(crate) table: Table,
    pub(crate) length: u8,
}

impl Prefix {
    /// Hashes a prefix, of which at most 255 bytes are used.
    pub(crate) fn of(table: Table, bytes: &[u8]) -> Self {
        let length = u8::try_from(bytes.len()).unwrap_or(u8::MAX);
        let hash = crc32fast::hash(&bytes[..length.into()]).wrapping_add(table as u32);
        Self { hash, table, length }
    }
}

/// Wraps rows, and records the key prefix of every read.
pub(crate) struct Watched<'a> {
    pub(crate) rows: &'a dyn Rows,
    pub(crate) prefixes: RefCell<Vec<Prefix>>,
}

impl Watched<'_> {
    fn note(&self, table: Table, prefix: &[u8]) {
        self.prefixes.borrow_mut().push(Prefix::of(table, prefix));
    }
}

/// A prefix that all keys of a range share.
fn prefix_of<'a>(from: &'a [u8], to: &[u8]) -> &'a [u8] {
    if keys::is_end_of(from, to) {
        return from;
    }
    &from[..from.iter().zip(to).take_while(|(one, other)| one == other).count()]
}

impl Rows for Watched<'_> {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.note(table, key);
        self.rows.get(table, key)
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.note(table, prefix_of(from, to));
        self.rows.ascend(table, from, to, visit);
    }

    /// One row proves that a range has any. Otherwise each suspension would invalidate every cached post.
    fn has_any(&self, table: Table, from: &[u8], to: &[u8]) -> bool {
        let mut first = None;
        self.rows.ascend(table, from, to, &mut |key, _| {
            first = Some(Prefix::of(table, key));
            Walk::Stop
        });
        self.prefixes.borrow_mut().push(first.unwrap_or_else(|| Prefix::of(table, prefix_of(from, to))));
        first.is_some()
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.note(table, prefix_of(from, to));
        self.rows.descend(table, from, to, visit);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn all_keys_of_a_range_have_its_prefix(
            [from, key, to] in [(); 3].map(|()| proptest::collection::vec(proptest::sample::select(&[0, 1, 255][..]), 0..4)),
        ) {
            for to in [to, keys::end(&from)] {
                let is_within = from <= key && (key < to || to.is_empty());
                assert!(!is_within || key.starts_with(prefix_of(&from, &to)));
            }
        }
    }
}
