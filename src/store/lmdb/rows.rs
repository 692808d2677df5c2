//! What a transaction shows to the service, and the checksum of every row.
//!
//! On disk each value is followed by the CRC-32 of the table's number, the key and the value (four bytes,
//! little-endian). [`Rows`] returns no errors, so [`FirstError`] keeps the first one of a transaction. From then on all
//! tables look empty, and the transaction fails at its end: nothing that was read after an error is committed or
//! answered.

use std::cell::RefCell;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use data_encoding::HEXLOWER;
use heed::types::Bytes;
use heed::{AnyTls, Database, MdbError, RoTxn, RwTxn};

use super::history::History;
use crate::convert;
use crate::error::REPLACE_DATA;
use crate::service::rows::{Changed, KEY_BYTES_MAX, KeyRange, Rows, RowsMut, RowsVersion, Table, Walk, key_range};

/// An LMDB database from bytes to bytes.
pub(super) type Db<'t> = Database<'t, Bytes, Bytes>;

/// The database of each table, at the table's number.
pub(super) type Dbs = [Db<'static>; Table::ALL.len()];

/// Bytes of the checksum after each value.
const CHECKSUM_BYTES: usize = 4;

/// Whether a row can have this key. LMDB returns an error if it is asked for any other.
fn is_valid_key(key: &[u8]) -> bool {
    (1..=KEY_BYTES_MAX).contains(&key.len())
}

/// The same range with bounds that are no longer than LMDB accepts. The only valid key between a bound and its
/// shortened form is the shortened form itself, which is smaller than the bound.
fn shorten<'a>((from, to): KeyRange<'a>) -> KeyRange<'a> {
    let from = match from {
        Bound::Included(key) | Bound::Excluded(key) if key.len() > KEY_BYTES_MAX => {
            Bound::Excluded(&key[..KEY_BYTES_MAX])
        }
        Bound::Included(_) | Bound::Excluded(_) | Bound::Unbounded => from,
    };
    let to = match to {
        Bound::Included(key) | Bound::Excluded(key) if key.len() > KEY_BYTES_MAX => {
            Bound::Included(&key[..KEY_BYTES_MAX])
        }
        Bound::Included(_) | Bound::Excluded(_) | Bound::Unbounded => to,
    };
    (from, to)
}

/// Why a row cannot be read or written.
#[derive(Debug)]
pub(super) enum RowError {
    /// LMDB or the operating system failed.
    Lmdb(heed::Error),
    /// A row's checksum does not match.
    Damaged(String),
}

/// The first error of a transaction.
#[derive(Debug, Default)]
pub(super) struct FirstError(RefCell<Option<RowError>>);

impl FirstError {
    /// The error, if there was one.
    pub(super) fn take(self) -> Option<RowError> {
        self.0.into_inner()
    }

    fn is_none(&self) -> bool {
        self.0.borrow().is_none()
    }

    fn set(&self, error: RowError) {
        self.0.borrow_mut().get_or_insert(error);
    }

    fn check<T>(&self, result: heed::Result<T>) -> Option<T> {
        result.map_err(|error| self.set(RowError::Lmdb(error))).ok()
    }
}

fn checksum(table: Table, key: &[u8], value: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&[table as u8]);
    hasher.update(key);
    hasher.update(value);
    hasher.finalize().to_le_bytes()
}

/// The value of a stored row, if its checksum matches.
fn open_value<'a>(table: Table, key: &[u8], stored: &'a [u8]) -> Option<&'a [u8]> {
    let (value, sum) = stored.split_last_chunk::<CHECKSUM_BYTES>()?;
    (*sum == checksum(table, key, value)).then_some(value)
}

fn damaged(table: Table, key: &[u8]) -> RowError {
    RowError::Damaged(format!("damaged row in {table:?} at {}: {REPLACE_DATA}", HEXLOWER.encode(key)))
}

/// Rows that are newer than those of the tables. A copy costs nothing until one of the two changes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Newer([Arc<NewerRows>; Table::ALL.len()]);

/// The newer rows of one table. None: there is no such row any more.
type NewerRows = BTreeMap<Arc<[u8]>, Option<Arc<[u8]>>>;

impl Newer {
    fn set(&mut self, table: Table, key: &[u8], value: Option<&[u8]>) {
        Arc::make_mut(&mut self.0[table as usize]).insert(key.into(), value.map(Into::into));
    }

    /// Adds the rows of a record.
    pub(super) fn add(&mut self, record: &[u8]) -> Result<(), String> {
        each_row(record, |table, key, value| self.set(table, key, value))
    }

    /// Writes the rows into the tables.
    pub(super) fn write(&self, dbs: &Dbs, txn: &mut RwTxn<'_>) -> heed::Result<()> {
        let mut stored = Vec::new();
        for (table, db) in Table::ALL.into_iter().zip(dbs) {
            for (key, value) in &*self.0[table as usize] {
                let Some(value) = value else {
                    db.delete(txn, key)?;
                    continue;
                };
                stored.clear();
                stored.extend_from_slice(value);
                stored.extend_from_slice(&checksum(table, key, value));
                db.put(txn, key, &stored)?;
            }
        }
        Ok(())
    }
}

/// A row of a record: the table's number, the key, the value.
type RecordRow<'a> = (u8, &'a serde_bytes::Bytes, Option<&'a serde_bytes::Bytes>);

/// Visits the rows of a record.
fn each_row(mut record: &[u8], mut visit: impl FnMut(Table, &[u8], Option<&[u8]>)) -> Result<(), String> {
    while !record.is_empty() {
        let (row, rest) = postcard::take_from_bytes(record).map_err(|error| error.to_string())?;
        let (number, key, value): RecordRow<'_> = row;
        let table = Table::ALL.get(usize::from(number)).ok_or_else(|| format!("there is no table {number}"))?;
        visit(*table, key, value.map(|value| &**value));
        record = rest;
    }
    Ok(())
}

/// What a transaction sees: the tables, and over them the newer rows.
pub(super) struct View<'a> {
    pub(super) dbs: &'a Dbs,
    pub(super) txn: &'a RoTxn<'a, AnyTls>,
    pub(super) newer: Newer,
    pub(super) version: RowsVersion,
    pub(super) history: &'a History,
    pub(super) error: &'a FirstError,
}

impl View<'_> {
    /// Shows a row to a visitor.
    fn show(&self, key: &[u8], value: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) -> Walk {
        // The visitor may itself have met an error in this transaction.
        match visit(key, value) {
            Walk::On if self.error.is_none() => Walk::On,
            Walk::On | Walk::Stop => Walk::Stop,
        }
    }

    /// Shows a row of a table to a visitor.
    fn show_stored(
        &self,
        table: Table,
        row: heed::Result<(&[u8], &[u8])>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk,
    ) -> Walk {
        let Some((key, stored)) = self.error.check(row) else { return Walk::Stop };
        match open_value(table, key, stored) {
            Some(value) => self.show(key, value, visit),
            None => {
                self.error.set(damaged(table, key));
                Walk::Stop
            }
        }
    }

    /// Shows the rows of a table and the newer ones in one order.
    fn walk<'r>(
        &self,
        table: Table,
        stored: impl Iterator<Item = heed::Result<(&'r [u8], &'r [u8])>>,
        newer: impl Iterator<Item = (&'r Arc<[u8]>, &'r Option<Arc<[u8]>>)>,
        order: Ordering,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk,
    ) {
        let mut stored = stored.peekable();
        for (key, value) in newer {
            let is_due =
                |row: &heed::Result<(&[u8], &[u8])>| row.as_ref().map_or(true, |(old, _)| old.cmp(&&**key) == order);
            while let Some(row) = stored.next_if(is_due) {
                if self.show_stored(table, row, visit) == Walk::Stop {
                    return;
                }
            }
            stored.next_if(|row| row.as_ref().is_ok_and(|(old, _)| *old == &**key));
            if let Some(value) = value
                && self.show(key, value, visit) == Walk::Stop
            {
                return;
            }
        }
        for row in stored {
            if self.show_stored(table, row, visit) == Walk::Stop {
                return;
            }
        }
    }
}

impl Rows for View<'_> {
    fn count(&self, table: Table) -> u64 {
        let db = &self.dbs[table as usize];
        let mut count = self.error.check(db.len(self.txn)).unwrap_or(0);
        for (key, value) in &*self.newer.0[table as usize] {
            let is_stored = self.error.check(db.get(self.txn, key)).flatten().is_some();
            count = count + u64::from(value.is_some()) - u64::from(is_stored);
        }
        count
    }

    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        if !is_valid_key(key) || !self.error.is_none() {
            return None;
        }
        if let Some(value) = self.newer.0[table as usize].get(key) {
            return value.as_deref().map(<[u8]>::to_vec);
        }
        let stored = self.error.check(self.dbs[table as usize].get(self.txn, key))??;
        let value = open_value(table, key, stored);
        if value.is_none() {
            self.error.set(damaged(table, key));
        }
        value.map(<[u8]>::to_vec)
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        let Some(range) = key_range(from, to).filter(|_| self.error.is_none()) else { return };
        let stored = self.error.check(self.dbs[table as usize].range(self.txn, &shorten(range)));
        let newer = self.newer.0[table as usize].range::<[u8], _>(range);
        self.walk(table, stored.into_iter().flatten(), newer, Ordering::Less, visit);
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        let Some(range) = key_range(from, to).filter(|_| self.error.is_none()) else { return };
        let stored = self.error.check(self.dbs[table as usize].rev_range(self.txn, &shorten(range)));
        let newer = self.newer.0[table as usize].range::<[u8], _>(range).rev();
        self.walk(table, stored.into_iter().flatten(), newer, Ordering::Greater, visit);
    }

    fn version(&self) -> Option<RowsVersion> {
        self.error.is_none().then_some(self.version)
    }

    fn changed(&self, since: RowsVersion, visit: &mut dyn FnMut(Table, &[u8])) -> Changed {
        let Some(records) = self.history.between(since, self.version) else { return Changed::Unknown };
        let told = records.iter().try_for_each(|record| each_row(record, |table, key, _| visit(table, key)));
        told.map_or(Changed::Unknown, |()| Changed::Told)
    }
}

/// A view whose changes become a record.
pub(super) struct WriteView<'a> {
    pub(super) view: View<'a>,
    pub(super) record: Vec<u8>,
}

impl WriteView<'_> {
    fn set(&mut self, table: Table, key: &[u8], value: Option<&[u8]>) {
        let row: RecordRow<'_> = (table as u8, key.into(), value.map(Into::into));
        self.record = convert::append(std::mem::take(&mut self.record), &row);
        self.view.newer.set(table, key, value);
    }
}

impl Rows for WriteView<'_> {
    fn count(&self, table: Table) -> u64 {
        self.view.count(table)
    }

    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.view.get(table, key)
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.view.ascend(table, from, to, visit);
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.view.descend(table, from, to, visit);
    }
}

impl RowsMut for WriteView<'_> {
    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) {
        match is_valid_key(key) {
            true => self.set(table, key, Some(value)),
            false => self.view.error.set(RowError::Lmdb(MdbError::BadValSize.into())),
        }
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        if is_valid_key(key) {
            self.set(table, key, None);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_covers_table_key_and_value() {
        let mut stored = b"value".to_vec();
        stored.extend_from_slice(&checksum(Table::Posts, b"key", b"value"));
        assert_eq!(open_value(Table::Posts, b"key", &stored), Some(b"value".as_slice()));
        assert_eq!(open_value(Table::Settings, b"key", &stored), None);
        assert_eq!(open_value(Table::Posts, b"kez", &stored), None);
        stored[0] ^= 1;
        assert_eq!(open_value(Table::Posts, b"key", &stored), None);
        assert_eq!(open_value(Table::Posts, b"key", b"val"), None);
    }

    #[test]
    fn the_checksum_does_not_change() {
        // CRC-32 (IEEE) of 01 6b 76, little-endian: a change needs a new disk format.
        assert_eq!(checksum(Table::Log, b"k", b"v"), crc32fast::hash(&[1, b'k', b'v']).to_le_bytes());
    }
}
