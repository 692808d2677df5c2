//! Memoization of functions of the rows.
//!
//! A memo notes which keys were read to compute each value. Its owner asks the store which keys have changed, and the
//! memo drops what was computed from them. So a result is the same with the memo and without it. Debug builds check that
//! at every hit, and `store/suite/cache.rs` checks it for random commits.
//!
//! A full memo keeps the values that were used last. It evicts in batches, because it must then rebuild its index of keys.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use gaggle_base::limits;

/// The estimated overhead of a cached value: its keys and its small allocations.
const VALUE_BYTES: usize = 256;
/// The most values that one query takes from a memo. Further ones are computed from the rows, so that the query's limit
/// on lookups still bounds its work.
const HITS_MAX: usize = 200;

/// A value that can be kept.
pub(crate) trait Cached {
    /// The size at which a memo of such values evicts some. It limits the pause that this takes.
    const MEMO_BYTES_MAX: usize = limits::CACHE_BYTES_MAX / 8 * 3;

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

    /// The memory that it takes, approximately.
    pub(crate) fn bytes(&self) -> usize {
        self.0.borrow().bytes
    }

    /// Drops the quarter of the values that were not used for longest, and what invalidated ones have left in the index.
    pub(crate) fn evict(&mut self) {
        self.0.get_mut().evict();
    }

    /// Starts a new query, which may again take `HITS_MAX` values.
    pub(crate) fn reset_hits(&mut self) {
        self.0.get_mut().hits = 0;
    }

    /// Returns the cached value, or computes it with `make`, which must depend only on the rows and the key.
    pub(crate) fn get(&self, rows: &dyn Rows, key: K, make: impl Fn(&dyn Rows) -> V) -> V
    where
        V: Clone + PartialEq + Debug,
    {
        self.get_with((rows, key), |kept| Some(kept.clone()), make, |value| Some(value.clone()))
    }

    /// [`Self::get`] for a result that `keep` may decline to keep, and `reuse` to reuse.
    pub(crate) fn get_with<T: PartialEq + Debug>(
        &self,
        (rows, key): (&dyn Rows, K),
        reuse: impl FnOnce(&V) -> Option<T>,
        make: impl Fn(&dyn Rows) -> T,
        keep: impl FnOnce(&T) -> Option<V>,
    ) -> T {
        let kept = &mut *self.0.borrow_mut();
        if let Some(found) = kept.values.get_mut(&key) {
            kept.uses += 1;
            found.used = kept.uses;
            kept.hits += 1;
            let Some(value) = (kept.hits <= HITS_MAX).then(|| reuse(&found.value)).flatten() else { return make(rows) };
            debug_assert!(
                value == make(rows.unlimited().unwrap_or(rows)) || rows.version().is_none(),
                "the cache has an old {value:?}"
            );
            return value;
        }
        let watched = Watched { rows, prefixes: RefCell::new(Vec::with_capacity(32)) };
        let value = make(&watched);
        // Rows without a version may be incomplete, so the value is not cached.
        if let Some(copy) = rows.version().and_then(|_| keep(&value)) {
            kept.keep(key, copy, watched.prefixes.into_inner());
        }
        value
    }
}

/// The values, and a chained hash table from each prefix to the values that have read it. A value has a dozen prefixes, so
/// these are flat vectors that only grow, until the next eviction.
#[derive(Debug)]
struct Kept<K, V> {
    /// Boxed, so that a node of the map is small.
    values: BTreeMap<K, Box<Slot<V>>>,
    /// The key of each value, also of those that were invalidated.
    keys: Vec<K>,
    /// The first prefix of each bucket.
    buckets: Vec<Link>,
    /// Each prefix, the next one in its bucket, and its last reader.
    prefixes: Vec<(Prefix, Link, Link)>,
    /// Each reader of a prefix as an index into `keys`, and the reader before it.
    readers: Vec<(Link, Link)>,
    /// The lengths of the prefixes, in each table.
    lengths: [BTreeSet<usize>; Table::ALL.len()],
    /// The size of the values and of the index.
    bytes: usize,
    /// How often a value was kept or found.
    uses: u64,
    /// Values that the present query has found.
    hits: usize,
}

/// A value in a memo.
#[derive(Debug)]
struct Slot<V> {
    value: V,
    /// Its index in [`Kept::keys`]. Earlier values of the same key have other ones.
    reader: Link,
    /// Its size without its part of the index.
    bytes: usize,
    /// [`Kept::uses`] at its last use.
    used: u64,
}

/// An index into a vector of [`Kept`].
type Link = u32;
const NO_LINK: Link = Link::MAX;

fn push<T>(items: &mut Vec<T>, item: T) -> Link {
    items.push(item);
    Link::try_from(items.len() - 1).unwrap_or(NO_LINK)
}

impl<K, V> Kept<K, V> {
    fn new() -> Self {
        let (values, keys, prefixes, readers, lengths) = Default::default();
        Self { values, keys, buckets: vec![NO_LINK], prefixes, readers, lengths, bytes: 0, uses: 0, hits: 0 }
    }

    fn find(&self, prefix: Prefix) -> Option<usize> {
        let mut at = self.buckets[prefix.hash as usize & (self.buckets.len() - 1)] as usize;
        while self.prefixes.get(at)?.0 != prefix {
            at = self.prefixes[at].1 as usize;
        }
        Some(at)
    }

    fn insert(&mut self, prefix: Prefix) -> usize {
        self.lengths[prefix.table as usize].insert(prefix.length.into());
        self.bytes += size_of::<(Prefix, [Link; 5])>();
        let mut unlinked = push(&mut self.prefixes, (prefix, NO_LINK, NO_LINK));
        if self.prefixes.len() * 2 > self.buckets.len() {
            (self.buckets, unlinked) = (vec![NO_LINK; self.buckets.len() * 2], 0);
        }
        let mask = self.buckets.len() - 1;
        for (link, (prefix, next, _)) in (unlinked..).zip(&mut self.prefixes[unlinked as usize..]) {
            *next = std::mem::replace(&mut self.buckets[prefix.hash as usize & mask], link);
        }
        self.prefixes.len() - 1
    }
}

impl<K: Ord + Copy, V: Cached> Kept<K, V> {
    fn keep(&mut self, key: K, value: V, prefixes: Vec<Prefix>) {
        while self.bytes >= V::MEMO_BYTES_MAX {
            self.evict();
        }
        let (reader, bytes) = (push(&mut self.keys, key), VALUE_BYTES + size_of::<V>() + value.text_bytes());
        for prefix in prefixes {
            let at = self.find(prefix).unwrap_or_else(|| self.insert(prefix));
            self.link(at, reader);
        }
        self.bytes += bytes + size_of::<K>();
        self.uses += 1;
        self.values.insert(key, Box::new(Slot { value, reader, bytes, used: self.uses }));
    }

    /// Notes that a value has read the prefix with this index.
    fn link(&mut self, prefix: usize, reader: Link) {
        self.bytes += size_of::<[Link; 2]>();
        self.prefixes[prefix].2 = push(&mut self.readers, (reader, self.prefixes[prefix].2));
    }

    fn evict(&mut self) {
        let mut old = std::mem::replace(self, Self::new());
        (self.uses, self.hits) = (old.uses, old.hits);
        let mut uses = Vec::from_iter(old.values.values().map(|slot| slot.used));
        if uses.is_empty() {
            return;
        }
        let last_evicted = *uses.select_nth_unstable(old.values.len() / 4).1;
        old.values.retain(|_, slot| slot.used > last_evicted);
        let mut renumbered = vec![None; old.keys.len()];
        for (key, slot) in &mut old.values {
            let reader = push(&mut self.keys, *key);
            renumbered[std::mem::replace(&mut slot.reader, reader) as usize] = Some(reader);
            self.bytes += slot.bytes + size_of::<K>();
        }
        self.values = old.values;
        for (prefix, _, mut link) in old.prefixes {
            let mut at = None;
            while let Some(&(reader, earlier)) = old.readers.get(link as usize) {
                if let Some(reader) = renumbered[reader as usize] {
                    let at = *at.get_or_insert_with(|| self.insert(prefix));
                    self.link(at, reader);
                }
                link = earlier;
            }
        }
    }

    /// Drops the values that have read a prefix of this key.
    fn forget(&mut self, table: Table, key: &[u8]) {
        for length in self.lengths[table as usize].range(..=key.len()) {
            let Some(at) = self.find(Prefix::of(table, &key[..*length])) else { continue };
            let mut link = std::mem::replace(&mut self.prefixes[at].2, NO_LINK);
            while let Some(&(reader, earlier)) = self.readers.get(link as usize) {
                self.bytes -= self.values.remove(&self.keys[reader as usize]).map_or(0, |slot| slot.bytes);
                link = earlier;
            }
        }
    }
}

/// The hash of a key prefix in a table. A collision only invalidates a value needlessly.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Prefix {
    hash: u32,
    pub(super) table: Table,
    pub(super) length: u8,
}

impl Prefix {
    /// Hashes a prefix, of which at most 255 bytes are used.
    pub(super) fn of(table: Table, bytes: &[u8]) -> Self {
        let length = u8::try_from(bytes.len()).unwrap_or(u8::MAX);
        Self { hash: crc32fast::hash(&bytes[..length.into()]), table, length }
    }
}

/// Wraps rows, and records the key prefix of every read.
pub(super) struct Watched<'a> {
    pub(super) rows: &'a dyn Rows,
    pub(super) prefixes: RefCell<Vec<Prefix>>,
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
    fn a_value_is_invalidated_only_by_the_rows_that_it_read() {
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
    fn a_full_memo_keeps_what_was_used_last() {
        let (mut memo, count) = (Memo::default(), 2 * <()>::MEMO_BYTES_MAX / VALUE_BYTES);
        let rows = crate::replica::memory_tables::Tables::default();
        for number in 0..=count {
            memo.0.get_mut().keep(person(number), (), Vec::new());
            memo.get(&rows, person(0), |_| ());
            assert!(memo.bytes() < <()>::MEMO_BYTES_MAX + 2 * VALUE_BYTES);
        }
        let is_kept = |number| memo.0.borrow().values.contains_key(&person(number));
        assert_eq!([0, 1, count * 3 / 4, count].map(is_kept), [true, false, true, true]);
    }

    proptest::proptest! {
        #[test]
        fn no_value_outlives_its_rows_across_evictions(
            steps in proptest::collection::vec((0..8, 0..20_usize, [0..30_u8, 0..30, 0..30]), 0..200),
        ) {
            let (mut kept, mut valid) = (Kept::new(), BTreeMap::new());
            for (action, key, read) in steps {
                if action == 0 {
                    kept.evict();
                } else if action == 1 {
                    kept.forget(Table::Names, &read[..1]);
                    valid.retain(|_, own: &mut [u8; 3]| !own.contains(&read[0]));
                } else if !kept.values.contains_key(&key) {
                    kept.keep(key, (), read.map(|row| Prefix::of(Table::Names, &[row])).to_vec());
                    valid.insert(key, read);
                }
                assert!(kept.values.keys().all(|key| valid.contains_key(key)));
            }
            (0..20).for_each(|_| kept.evict());
            assert_eq!(kept.bytes, 0);
        }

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
