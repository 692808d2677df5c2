//! Readers of different versions share a cache.

use proptest::collection::vec;

use super::*;
use crate::replica::keys;
use crate::replica::memory_tables::Tables;
use crate::replica::rows::{Changed, RowsMut};
use crate::replica::rows::{Table, Walk};

/// The rows after some commits.
#[derive(Clone, Default)]
struct Snapshot {
    rows: Tables,
    /// The key that each commit changed, unless another process made it.
    commits: Vec<Option<Vec<u8>>>,
    reads: Cell<usize>,
}

fn list(number: u8) -> ListKey {
    [number; size_of::<ListKey>()]
}

impl Snapshot {
    /// Adds an item to a list, or removes it.
    fn toggle(&mut self, number: u8, at: u64) {
        let key = [&list(number)[..], &at.to_be_bytes()].concat();
        match self.rows.get(Table::Topics, &key) {
            Some(_) => self.rows.delete(Table::Topics, &key),
            None => self.rows.put(Table::Topics, &key, &[]),
        }
        self.commits.push(Some(key));
    }

    fn is_hit(&self, cache: &dyn SharedCache, key: u32) -> bool {
        self.reads.set(0);
        let found = Memo::open(cache, self).unwrap().get(self, key, |rows| items(rows, &list(0)));
        assert_eq!(found, items(&self.rows, &list(0)));
        self.reads.get() == 0
    }
}

impl Rows for Snapshot {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.rows.get(table, key)
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.reads.set(self.reads.get() + 1);
        self.rows.ascend(table, from, to, visit);
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.rows.descend(table, from, to, visit);
    }

    fn version(&self) -> Option<RowsVersion> {
        Some(RowsVersion(0, self.commits.len() as u64))
    }

    fn changed(&self, since: RowsVersion, visit: &mut dyn FnMut(Table, &[u8])) -> Changed {
        let commits = &self.commits[usize::try_from(since.1).unwrap()..];
        commits.iter().flatten().for_each(|key| visit(Table::Topics, key));
        if commits.contains(&None) { Changed::Unknown } else { Changed::Told }
    }

    fn unlimited(&self) -> Option<&dyn Rows> {
        Some(&self.rows)
    }
}

impl Cached for Vec<Hlc> {
    fn heap_bytes(&self) -> usize {
        0
    }
}

impl Cached for bool {
    fn heap_bytes(&self) -> usize {
        0
    }
}

fn items(rows: &dyn Rows, prefix: &[u8]) -> Vec<Hlc> {
    let mut found = Vec::new();
    rows.ascend(Table::Topics, prefix, &keys::end(prefix), &mut |key, _| {
        found.extend(keys::clock(&key[size_of::<ListKey>()..]));
        Walk::On
    });
    found
}

proptest::proptest! {
    #[test]
    fn each_reader_gets_the_values_of_its_own_version(
        steps in vec((0..16_u8, 0..4_u8, 1..4_u8, 0..3_usize), 0..200),
        // The table of changes then has 1 to 8 buckets, and the smallest forgets prefixes.
        bytes in 0..8_000_usize,
    ) {
        let mut cache = Cache::with_bytes(bytes);
        let mut store = Snapshot::default();
        let shared = RefCell::new(&mut cache);
        let mut readers = <[Snapshot; 3]>::default();
        for (action, number, size, reader) in steps {
            match action {
                0 => {
                    store.toggle(number, size.into());
                    store.commits.last_mut().unwrap().take();
                }
                1..4 => store.toggle(number, size.into()),
                4..8 => readers[reader] = store.clone(),
                _ => {
                    let rows = &readers[reader];
                    let prefix = &list(number)[..usize::from(size)];
                    let memo = Memo::open(&shared, rows).unwrap();
                    let expected = items(rows, prefix);
                    assert_eq!(memo.get(rows, (number, size), |rows| items(rows, prefix)), expected);
                    let has_any = |rows: &dyn Rows| rows.has_any(Table::Topics, prefix, &keys::end(prefix));
                    assert_eq!(memo.get(rows, (number, size), has_any), !expected.is_empty());
                    assert!(Some(&memo.bound(rows, list(number), || expected.last().copied().unwrap_or_default())) >= expected.last());
                }
            }
            assert!(shared.borrow().bytes() <= bytes as u64);
        }
    }
}

#[test]
fn an_overtaken_reader_still_uses_and_fills_the_cache() {
    let mut cache = Cache::default();
    let old = Snapshot::default();
    let mut new = Snapshot::default();
    let shared = RefCell::new(&mut cache);
    new.toggle(1, 1);
    let reads = [(&old, 1), (&new, 1), (&old, 1), (&old, 2), (&new, 2)];
    assert_eq!(reads.map(|(rows, key)| rows.is_hit(&shared, key)), [false, true, true, false, true]);
}

#[test]
fn values_that_are_read_once_do_not_evict_one_in_use() {
    let mut cache = Cache::with_bytes(50_000);
    let rows = Snapshot::default();
    let shared = RefCell::new(&mut cache);
    for round in 0..4 {
        assert_eq!(rows.is_hit(&shared, 0), round > 0);
        assert!((1..1_000).all(|key| !rows.is_hit(&shared, round * 1_000 + key)));
    }
}

#[test]
fn one_row_can_invalidate_thousands_of_values() {
    let mut cache = Cache::default();
    let mut rows = Snapshot::default();
    let shared = RefCell::new(&mut cache);
    for at in 1..3 {
        rows.toggle(0, at);
        assert!((0..5_000).all(|key| !rows.is_hit(&shared, key) && rows.is_hit(&shared, key)));
    }
}

#[test]
fn a_value_in_use_outlasts_more_changes_than_the_cache_remembers() {
    let mut cache = Cache::with_bytes(8_000);
    let mut rows = Snapshot::default();
    let shared = RefCell::new(&mut cache);
    assert!(!rows.is_hit(&shared, 1) && !rows.is_hit(&shared, 2));
    for number in 1..=u8::MAX {
        rows.toggle(number, 1);
        assert!(rows.is_hit(&shared, 1));
    }
    assert!(!rows.is_hit(&shared, 2), "its list may have changed");
}

#[test]
fn a_change_that_the_cache_has_forgotten_still_invalidates_a_value() {
    let mut cache = Cache::with_bytes(8_000);
    let mut rows = Snapshot::default();
    let shared = RefCell::new(&mut cache);
    assert!(!rows.is_hit(&shared, 1) && rows.is_hit(&shared, 1));
    (0..=u8::MAX).for_each(|number| rows.toggle(number, 1));
    assert!(!rows.is_hit(&shared, 1));
}
