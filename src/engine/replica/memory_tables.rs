//! An implementation of [`Rows`] in memory, with a sorted map for each table.

use std::collections::BTreeMap;
use std::ops::Bound;

use crate::replica::memory_key::Key;
use crate::replica::rows::{KEY_BYTES_MAX, Rows, RowsMut, Table, Walk, key_range};

/// A list of row changes, oldest first. A value of `None` means that the row is absent.
pub type Changes = Vec<(Table, Vec<u8>, Option<Vec<u8>>)>;

/// All tables of a replica, in memory.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Tables {
    maps: [BTreeMap<Key, Vec<u8>>; Table::ALL.len()],
    /// The total length of all keys and values.
    bytes: u64,
}

impl Tables {
    /// The total length of all keys and values.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Applies the changes that [`Transaction::undo`] has returned.
    pub fn redo(&mut self, changes: Changes) {
        self.redo_with_keys(changes);
    }

    /// Like [`Self::redo`], and returns the changed keys.
    pub fn redo_with_keys(&mut self, changes: Changes) -> Vec<(Table, Vec<u8>)> {
        let apply = |(table, key, value): (Table, Vec<u8>, _)| {
            self.replace(table, &key, value);
            (table, key)
        };
        changes.into_iter().map(apply).collect()
    }

    /// Writes a row, or removes it, and returns its former value.
    pub fn replace(&mut self, table: Table, key: &[u8], value: Option<Vec<u8>>) -> Option<Vec<u8>> {
        let size = |value: &Vec<u8>| (key.len() + value.len()) as u64;
        let map = &mut self.maps[table as usize];
        let new_bytes = value.as_ref().map_or(0, size);
        let old = match value {
            Some(value) => map.insert(Key::new(key), value),
            None => map.remove(&Key::new(key)),
        };
        self.bytes = self.bytes + new_bytes - old.as_ref().map_or(0, size);
        old
    }

    /// The rows with `from <= key < to`, as [`Rows`] reads them.
    pub fn range<'a>(
        &'a self,
        table: Table,
        from: &'a [u8],
        to: &'a [u8],
    ) -> impl DoubleEndedIterator<Item = (&'a [u8], &'a [u8])> {
        let range = key_range(from, to).map(|(from, to)| (from.map(Key::new), to.map(Key::new)));
        let rows = range.into_iter().flat_map(move |range| self.maps[table as usize].range(range));
        rows.map(|(key, value)| (key.bytes(), value.as_slice()))
    }
}

impl Rows for Tables {
    fn count(&self, table: Table) -> u64 {
        self.maps[table as usize].len() as u64
    }

    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.maps[table as usize].get(&Key::new(key)).cloned()
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        // Most walks visit one row or none, so searching for their end would double their cost.
        let rows = self.maps[table as usize].range(Key::new(from)..);
        let mut rows = rows.take_while(|(key, _)| to.is_empty() || key.bytes() < to);
        let _ = rows.find(|(key, value)| visit(key.bytes(), value) == Walk::Stop);
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        let end = if to.is_empty() { Bound::Unbounded } else { Bound::Excluded(Key::new(to)) };
        let rows = self.maps[table as usize].range((Bound::Unbounded, end)).rev();
        let _ = rows
            .take_while(|(key, _)| key.bytes() >= from)
            .find(|(key, value)| visit(key.bytes(), value) == Walk::Stop);
    }
}

impl RowsMut for Tables {
    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) {
        self.replace(table, key, Some(value.to_vec()));
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        self.replace(table, key, None);
    }
}

/// A write transaction. Its changes take effect at once, and undoing them touches only the changed rows.
#[derive(Debug)]
pub struct Transaction<'a> {
    tables: &'a mut Tables,
    /// What each changed row was before.
    before: Changes,
}

impl<'a> Transaction<'a> {
    /// Begins a transaction.
    pub fn new(tables: &'a mut Tables) -> Self {
        Self { tables, before: Changes::new() }
    }

    /// Reverts all changes, and returns them for [`Tables::redo`].
    pub fn undo(mut self) -> Changes {
        for (table, key, value) in self.before.iter_mut().rev() {
            *value = self.tables.replace(*table, key, value.take());
        }
        self.before
    }
}

impl Rows for Transaction<'_> {
    fn count(&self, table: Table) -> u64 {
        self.tables.count(table)
    }

    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.tables.get(table, key)
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.tables.ascend(table, from, to, visit);
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.tables.descend(table, from, to, visit);
    }
}

impl RowsMut for Transaction<'_> {
    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) {
        assert!((1..=KEY_BYTES_MAX).contains(&key.len()), "no store on a disk takes a key of {} bytes", key.len());
        let before = self.tables.replace(table, key, Some(value.to_vec()));
        self.before.push((table, key.to_vec(), before));
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        let before = self.tables.replace(table, key, None);
        self.before.push((table, key.to_vec(), before));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_is_undone_and_redone() {
        let mut tables = Tables::default();
        tables.put(Table::Meta, b"old", b"1");
        let before = tables.clone();
        let mut rows = Transaction::new(&mut tables);
        rows.delete(Table::Meta, b"old");
        rows.put(Table::Meta, b"new", b"2");
        rows.put(Table::Meta, b"new", b"3");
        let changes = rows.undo();
        assert_eq!(tables, before);
        tables.redo(changes);
        assert_eq!(Vec::from_iter(tables.range(Table::Meta, &[], &[])), [(&b"new"[..], &b"3"[..])]);
    }
}
