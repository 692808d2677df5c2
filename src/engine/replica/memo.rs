//! Memoization of functions of the rows.
//!
//! A memo notes which keys were read to compute each value. Its owner asks the store which keys have changed, and the
//! memo drops what was computed from them. So a result is the same with the memo and without it. Debug builds check that
//! at every hit, and `store/suite/cache.rs` checks it for random commits.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use gaggle_base::limits;

/// What a value takes besides its texts, with the notes of where it comes from.
const VALUE_BYTES: usize = 1 << 10;
/// Values that one answer takes from a memo, as it looks at a limited number of rows. It makes any further ones from the rows.
const HITS_MAX: usize = 200;

/// A value that can be kept.
pub(crate) trait Cached: Clone + PartialEq + Debug {
    /// The bytes of user content in it.
    fn text_bytes(&self) -> usize;
}

/// The values of one function of the rows.
#[derive(Debug)]
pub(crate) struct Memo<K, V>(RefCell<Kept<K, V>>);

impl<K, V> Default for Memo<K, V> {
    fn default() -> Self {
        Self(RefCell::new(Kept::new()))
    }
}

impl<K: Ord + Copy, V: Cached> Memo<K, V> {
    /// Drops the values that depend on a row that was written or removed.
    pub(crate) fn invalidate(&mut self, table: Table, key: &[u8]) {
        self.0.get_mut().forget(table, key);
    }

    /// Starts a new query, which may again take `HITS_MAX` values.
    pub(crate) fn reset_hits(&mut self) {
        self.0.get_mut().hits = 0;
    }

    /// What `make` makes of the rows. It must depend on nothing else but the key.
    pub(crate) fn get(&self, rows: &dyn Rows, key: K, make: impl Fn(&dyn Rows) -> V) -> V {
        let kept = &mut *self.0.borrow_mut();
        if let Some(value) = kept.values.get(&key) {
            kept.hits += 1;
            if kept.hits > HITS_MAX {
                return make(rows);
            }
            debug_assert!(
                *value == make(rows.unlimited().unwrap_or(rows)) || rows.version().is_none(),
                "the cache has an old {value:?}"
            );
            return value.clone();
        }
        let watched = Watched { rows, prefixes: RefCell::default() };
        let value = make(&watched);
        // Otherwise rows were missing.
        if rows.version().is_some() {
            kept.keep(key, value.clone(), watched.prefixes.into_inner());
        }
        value
    }
}

#[derive(Debug)]
struct Kept<K, V> {
    values: BTreeMap<K, V>,
    /// The values that may change with a row whose key begins so.
    made_from: BTreeMap<Prefix, Vec<K>>,
    /// The lengths of those prefixes, in each table.
    lengths: [BTreeSet<usize>; Table::ALL.len()],
    /// Of all that was ever kept: a value that is forgotten stays in the lists of its other prefixes.
    bytes: usize,
    /// Values that the present answer has asked for and found.
    hits: usize,
}

impl<K, V> Kept<K, V> {
    fn new() -> Self {
        Self { values: BTreeMap::new(), made_from: BTreeMap::new(), lengths: Default::default(), bytes: 0, hits: 0 }
    }
}

impl<K: Ord + Copy, V: Cached> Kept<K, V> {
    fn keep(&mut self, key: K, value: V, prefixes: Vec<Prefix>) {
        if self.bytes >= limits::CACHE_BYTES_MAX {
            *self = Self::new();
        }
        self.bytes += VALUE_BYTES + value.text_bytes() + prefixes.len() * size_of::<K>();
        for prefix in prefixes {
            self.lengths[prefix.table as usize].insert(prefix.length.into());
            self.made_from.entry(prefix).and_modify(|keys| keys.push(key)).or_insert_with(|| vec![key]);
        }
        self.values.insert(key, value);
    }

    /// A row has come, gone or changed.
    fn forget(&mut self, table: Table, key: &[u8]) {
        for length in self.lengths[table as usize].range(..=key.len()) {
            for made in self.made_from.remove(&Prefix::of(table, &key[..*length])).into_iter().flatten() {
                self.values.remove(&made);
            }
        }
    }
}

/// The beginning of some keys of a table. If two have the same hash, a value is forgotten that could have stayed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Prefix {
    hash: u32,
    pub(super) table: Table,
    pub(super) length: u8,
}

impl Prefix {
    /// Of more bytes, the first 255 are taken.
    pub(super) fn of(table: Table, bytes: &[u8]) -> Self {
        let length = u8::try_from(bytes.len()).unwrap_or(u8::MAX);
        Self { hash: crc32fast::hash(&bytes[..length.into()]), table, length }
    }
}

/// Rows that note where they are looked at.
pub(super) struct Watched<'a> {
    pub(super) rows: &'a dyn Rows,
    pub(super) prefixes: RefCell<Vec<Prefix>>,
}

impl Watched<'_> {
    fn note(&self, table: Table, prefix: &[u8]) {
        self.prefixes.borrow_mut().push(Prefix::of(table, prefix));
    }
}

/// How all keys of a range begin.
fn prefix_of<'a>(from: &'a [u8], to: &[u8]) -> &'a [u8] {
    if to == keys::end(from) {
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

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.note(table, prefix_of(from, to));
        self.rows.descend(table, from, to, visit);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::id::UserId;

    impl Cached for () {
        fn text_bytes(&self) -> usize {
            0
        }
    }

    fn person(number: usize) -> UserId {
        UserId((number as u128).to_be_bytes())
    }

    #[test]
    fn a_value_goes_with_the_rows_that_it_was_made_from_and_no_others() {
        let mut kept = Kept::new();
        kept.keep(person(1), (), vec![Prefix::of(Table::Names, b"ann")]);
        for (table, key) in [(Table::Names, &b"an"[..]), (Table::Names, b"anb"), (Table::Users, b"ann")] {
            kept.forget(table, key);
        }
        assert_eq!(kept.values.len(), 1);
        kept.forget(Table::Names, b"anna");
        assert_eq!(kept.values.len(), 0);
    }

    #[test]
    fn a_full_cache_begins_anew() {
        let (mut kept, room) = (Kept::new(), limits::CACHE_BYTES_MAX / VALUE_BYTES);
        (0..=room).for_each(|number| kept.keep(person(number), (), Vec::new()));
        assert_eq!(kept.values.into_keys().collect::<Vec<_>>(), [person(room)]);
    }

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
