//! What a transaction shows to the service.
//!
//! [`Rows`] returns no errors, so [`FirstError`] keeps the first one of a transaction. From then on all tables look empty,
//! and the transaction fails at its end: nothing that was read after an error is committed or answered.

use std::borrow::Cow;
use std::cell::RefCell;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use data_encoding::HEXLOWER;
use heed::{AnyTls, MdbError, RoTxn, RwTxn};

use super::history::History;
use super::packed::Lookups;
use super::seal::open_value;
use super::tables::{Dbs, Layout, Places, Stored, overlay};
use crate::store::damage::Damage;
use gaggle_base::convert;
use gaggle_engine::replica::rows::{Changed, KEY_BYTES_MAX, Rows, RowsMut, RowsVersion, Table, Walk, key_range};

/// Whether a row can have this key. LMDB returns an error if it is asked for any other.
fn is_valid_key(key: &[u8]) -> bool {
    (1..=KEY_BYTES_MAX).contains(&key.len())
}

/// Why a row cannot be read or written.
#[derive(Debug)]
pub(super) enum RowError {
    /// LMDB or the operating system failed.
    Lmdb(heed::Error),
    /// A row's checksum does not match.
    Damaged(Damage),
}

/// Why the rows of a journal record cannot be decoded.
#[derive(Debug, thiserror::Error)]
pub(super) enum RecordError {
    #[error("{0}")]
    Encoding(postcard::Error),
    #[error("there is no table {0}")]
    UnknownTable(u8),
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

fn damaged(table: Table, key: &[u8]) -> RowError {
    RowError::Damaged(Damage(format!("damaged row in {table:?} at {}", HEXLOWER.encode(key))))
}

/// Rows that are newer than those of the tables. A copy costs nothing until one of the two changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Newer([Arc<NewerRows>; Table::ALL.len()]);

impl Default for Newer {
    fn default() -> Self {
        let empty = Arc::default();
        Self(std::array::from_fn(|_| Arc::clone(&empty)))
    }
}

/// The newer rows of one table. None: there is no such row any more.
type NewerRows = BTreeMap<Arc<[u8]>, Option<Arc<[u8]>>>;

impl Newer {
    fn set(&mut self, table: Table, key: &[u8], value: Option<&[u8]>) {
        Arc::make_mut(&mut self.0[table as usize]).insert(key.into(), value.map(Into::into));
    }

    /// The keys and values of a table's rows.
    pub(super) fn of(&self, table: Table) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.0[table as usize].iter().filter_map(|(key, value)| Some((&**key, value.as_deref()?)))
    }

    /// The keys of all rows, also of removed ones.
    pub(super) fn keys(&self) -> impl Iterator<Item = (Table, &[u8])> {
        Table::ALL.into_iter().flat_map(|table| self.0[table as usize].keys().map(move |key| (table, &**key)))
    }

    /// Adds the rows of a record.
    pub(super) fn add(&mut self, record: &[u8]) -> Result<(), RecordError> {
        each_row(record, |table, key, value| self.set(table, key, value))
    }

    /// All rows as one record.
    pub(super) fn record(&self) -> Vec<u8> {
        let mut record = Vec::new();
        for (table, rows) in (0..).zip(&self.0) {
            for (key, value) in rows.iter() {
                let row: RecordRow<'_> =
                    (table, serde_bytes::Bytes::new(key), value.as_deref().map(serde_bytes::Bytes::new));
                record.extend(convert::encode(&row));
            }
        }
        record
    }

    /// Writes the rows into the tables. See [`Dbs::write`].
    pub(super) fn write(&self, dbs: &Dbs, txn: &mut RwTxn<'_>, plain_rows: Option<u64>) -> heed::Result<()> {
        let changes =
            |table: Table| self.0[table as usize].iter().map(|(key, value)| (&**key, value.as_deref())).collect();
        dbs.write(txn, changes, plain_rows)
    }
}

/// A row of a record: the table's number, the key, the value.
type RecordRow<'a> = (u8, &'a serde_bytes::Bytes, Option<&'a serde_bytes::Bytes>);

/// Visits the rows of a record.
fn each_row(mut record: &[u8], mut visit: impl FnMut(Table, &[u8], Option<&[u8]>)) -> Result<(), RecordError> {
    while !record.is_empty() {
        let (row, rest) = postcard::take_from_bytes(record).map_err(RecordError::Encoding)?;
        let (number, key, value): RecordRow<'_> = row;
        let table = Table::ALL.get(usize::from(number)).ok_or(RecordError::UnknownTable(number))?;
        visit(*table, key, value.map(|value| &**value));
        record = rest;
    }
    Ok(())
}

/// What a transaction sees: the tables, and over them the newer rows.
pub(super) struct View<'a> {
    dbs: &'a Dbs,
    txn: &'a RoTxn<'a, AnyTls>,
    layout: Layout,
    pub(super) lookups: Lookups<'a>,
    pub(super) newer: Newer,
    /// The version of these rows, and the commits that have led to it.
    pub(super) history: Option<(RowsVersion, &'a History)>,
    error: &'a FirstError,
}

impl<'a> View<'a> {
    /// The tables alone.
    pub(super) fn new(dbs: &'a Dbs, txn: &'a RoTxn<'a, AnyTls>, error: &'a FirstError) -> Self {
        let layout = error.check(dbs.layout(txn)).unwrap_or_default();
        Self { dbs, txn, layout, lookups: Lookups::default(), newer: Newer::default(), history: None, error }
    }

    pub(super) fn under(self, newer: Newer) -> Self {
        Self { newer, ..self }
    }

    fn places(&self, table: Table) -> Places {
        self.dbs.places(&self.layout, table)
    }

    fn verify<'v>(&self, table: Table, key: &[u8], stored: Stored<'v>) -> Option<Cow<'v, [u8]>> {
        let value = match stored {
            Stored::Sealed(sealed) => open_value(table, key, sealed).map(Cow::from),
            Stored::Verified(value) => Some(value),
        };
        if value.is_none() {
            self.error.set(damaged(table, key));
        }
        value
    }

    /// Shows the rows of a table and the newer ones in one order.
    fn walk<'r>(
        &self,
        table: Table,
        range: (&[u8], &[u8]),
        newer: impl Iterator<Item = (&'r Arc<[u8]>, &'r Option<Arc<[u8]>>)>,
        order: Ordering,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk,
    ) {
        let newer =
            newer.map(|(key, value)| Ok((key[..].into(), value.as_deref().map(|one| Stored::Verified(one.into())))));
        let show = &mut |key: &[u8], stored: Stored<'_>| {
            let walk = self.verify(table, key, stored).map(|value| visit(key, &value));
            // The visitor may itself have met an error in this transaction.
            walk.filter(|_| self.error.is_none()).unwrap_or(Walk::Stop)
        };
        self.error.check(overlay(
            newer,
            |visit| self.places(table).walk(self.txn, &self.lookups, range, order, visit),
            order,
            show,
        ));
    }
}

impl Rows for View<'_> {
    fn count(&self, table: Table) -> u64 {
        let mut count = self.error.check(self.places(table).count(self.txn)).unwrap_or(0);
        for (key, value) in &*self.newer.0[table as usize] {
            let is_stored = self.error.check(self.places(table).get(self.txn, &self.lookups, key)).flatten().is_some();
            count = (count + u64::from(value.is_some())).saturating_sub(u64::from(is_stored));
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
        let stored = self.error.check(self.places(table).get(self.txn, &self.lookups, key))??;
        self.verify(table, key, stored).map(Cow::into_owned)
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        let Some(range) = key_range(from, to).filter(|_| self.error.is_none()) else { return };
        let newer = self.newer.0[table as usize].range::<[u8], _>(range);
        self.walk(table, (from, to), newer, Ordering::Less, visit);
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        let Some(range) = key_range(from, to).filter(|_| self.error.is_none()) else { return };
        let newer = self.newer.0[table as usize].range::<[u8], _>(range).rev();
        self.walk(table, (from, to), newer, Ordering::Greater, visit);
    }

    fn version(&self) -> Option<RowsVersion> {
        self.history.filter(|_| self.error.is_none()).map(|(version, _)| version)
    }

    fn changed(&self, since: RowsVersion, visit: &mut dyn FnMut(Table, &[u8])) -> Changed {
        let Some(records) = self.history.and_then(|(version, history)| history.between(since, version)) else {
            return Changed::Unknown;
        };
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
