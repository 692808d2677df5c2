//! The digest of the merged tables, by which hosts check that the same entries have led to the same state.
//!
//! The digest is a wrapping sum of row hashes. It is therefore independent of the order of changes, and one change
//! costs two hashes whatever the size of the tables. [`Digested`] tracks it during a transaction, and it is written
//! once at the end.
//!
//! From cluster version 10, the digest that hosts compare omits the [`LOCAL_LISTS`]. A store keeps their sum in a row
//! of its own and subtracts it, so a check of its rows against its digest still covers them.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::replica::keys;
use crate::replica::memory_tables::Changes;
use crate::replica::rows::{self, Rows, RowsMut, Table, Walk};
use gaggle_base::id::Digest;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Hlc;

/// The first bytes of the keys in Topics that depend on a build's Unicode tables, and so may differ between hosts.
pub(crate) const LOCAL_LISTS: Range<u8> = 4..6;
/// The key in Meta of the [`LocalSum`].
const LOCAL_SUM: &[u8] = b"local digest";
/// The bits that are zero in a digest without the local lists. Hosts change to it at different moments, and heartbeats
/// have no other field in which to say so.
const SCOPE_BITS: u128 = (1 << 40) - 1;

/// The sum of the rows in the local lists.
#[derive(Debug, Serialize, Deserialize)]
struct LocalSum {
    sum: u128,
    /// The first key that the sum does not include yet, or `None` once it is complete.
    next: Option<Vec<u8>>,
}

impl LocalSum {
    fn load(rows: &dyn Rows) -> Option<Self> {
        rows::decode(&rows.get(Table::Meta, LOCAL_SUM)?)
    }

    fn subtracted_from(&self, total: Digest) -> Digest {
        if self.next.is_some() { total } else { Digest(total.0.wrapping_sub(self.sum) & !SCOPE_BITS) }
    }
}

/// The digest that hosts compare, given the sum of all merged rows.
pub(crate) fn shared(rows: &dyn Rows, total: Digest) -> Digest {
    LocalSum::load(rows).map_or(total, |local| local.subtracted_from(total))
}

/// Whether two digests cover the same tables. They do not for a moment after an upgrade to cluster version 10.
pub fn digests_are_comparable(one: Digest, other: Digest) -> bool {
    (one.0 & SCOPE_BITS == 0) == (other.0 & SCOPE_BITS == 0)
}

/// The hash of one row: the first 16 bytes of BLAKE3 over table, length of the key, key and value.
pub(crate) fn row_hash(table: Table, key: &[u8], value: &[u8]) -> u128 {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&[table as u8]);
    hasher.update(&u32::try_from(key.len()).unwrap_or(u32::MAX).to_be_bytes());
    hasher.update(key);
    hasher.update(value);
    let mut short = [0; 16];
    short.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
    u128::from_be_bytes(short)
}

/// Computes the digest from all rows: what the running sum must equal.
pub fn digest_of(rows: &dyn Rows) -> Digest {
    let mut sum = DigestSum::default();
    for table in Table::ALL.into_iter().filter(|table| table.merged()) {
        rows.ascend(table, &[], &[], &mut |key, value| {
            sum.add(table, key, value);
            Walk::On
        });
    }
    shared(rows, sum.digest())
}

/// The digest of rows that come one by one, in any order.
#[derive(Debug, Default)]
pub struct DigestSum {
    total: u128,
    local: Option<LocalSum>,
}

impl DigestSum {
    /// Adds a row; one that the digest does not cover changes nothing.
    pub fn add(&mut self, table: Table, key: &[u8], value: &[u8]) {
        if table.merged() {
            self.total = self.total.wrapping_add(row_hash(table, key, value));
        } else if (table, key) == (Table::Meta, LOCAL_SUM) {
            self.local = rows::decode(value);
        }
    }

    /// The digest of all rows so far.
    pub fn digest(&self) -> Digest {
        self.local.as_ref().map_or(Digest(self.total), |local| local.subtracted_from(Digest(self.total)))
    }
}

/// Wraps a write transaction, and tracks how its writes change the digest. It can also undo them to a savepoint.
pub struct Digested<'a> {
    rows: &'a mut dyn RowsMut,
    delta: u128,
    /// A table whose keys start with a timestamp.
    watched: Table,
    /// The timestamps of its rows that were written or removed.
    touched: Vec<Hlc>,
    /// The permanent requests that were [erased](super::erasure), each with its encoded row and payload.
    pub(super) erased: Vec<(UserId, RequestId, Vec<u8>)>,
    undo: Option<UndoLog>,
}

/// The state of a [`Digested`] at a savepoint.
struct UndoLog {
    delta: u128,
    touched: usize,
    /// The former value of each row that has changed since.
    rows: Changes,
}

impl<'a> Digested<'a> {
    pub(crate) fn new(rows: &'a mut dyn RowsMut, watched: Table) -> Self {
        Self { rows, delta: 0, watched, touched: Vec::new(), erased: Vec::new(), undo: None }
    }

    /// Records changes from now on, until they are kept or undone.
    pub(super) fn record_changes(&mut self) {
        self.undo = Some(UndoLog { delta: self.delta, touched: self.touched.len(), rows: Changes::new() });
    }

    /// Stops recording changes.
    pub(crate) fn keep_changes(&mut self) {
        self.undo = None;
    }

    /// Undoes the recorded changes, and returns their number.
    pub(super) fn undo_changes(&mut self) -> usize {
        let Some(UndoLog { delta, touched, rows }) = self.undo.take() else { return 0 };
        for (table, key, value) in rows.iter().rev() {
            match value {
                Some(value) => self.rows.put(*table, key, value),
                None => self.rows.delete(*table, key),
            }
        }
        self.delta = delta;
        self.touched.truncate(touched);
        rows.len()
    }

    /// The digest after the changes made through this view.
    pub fn after(&self, before: Digest) -> Digest {
        Digest(before.0.wrapping_add(self.delta))
    }

    /// Takes the timestamps of the watched table's rows that changed through this view.
    pub(crate) fn take_touched(&mut self) -> Vec<Hlc> {
        std::mem::take(&mut self.touched)
    }

    /// Takes the permanent requests that were erased through this view.
    pub(crate) fn take_erased(&mut self) -> Vec<(UserId, RequestId, Vec<u8>)> {
        std::mem::take(&mut self.erased)
    }

    /// Records a row that is about to change in the undo log and, if its table is watched, in `touched`.
    fn note(&mut self, table: Table, key: &[u8]) {
        if let Some(undo) = &mut self.undo {
            undo.rows.push((table, key.to_vec(), self.rows.get(table, key)));
        }
        if table == self.watched {
            self.touched.extend(keys::clock(key));
        }
    }

    /// Writes a row where there is none, as the caller has just checked. This saves the lookup of an old one.
    pub(crate) fn put_new(&mut self, table: Table, key: &[u8], value: &[u8]) {
        debug_assert!(self.rows.get(table, key).is_none(), "a row that is there is replaced");
        if table.merged() {
            self.add_hash(table, key, row_hash(table, key, value));
        }
        self.note(table, key);
        self.rows.put(table, key, value);
    }

    /// Sums up to `max` more rows of the local lists. Returns whether that is complete, so that the digest omits them.
    pub(crate) fn exclude_local_lists(&mut self, max: usize) -> bool {
        let mut local = LocalSum::load(self).unwrap_or(LocalSum { sum: 0, next: Some(vec![LOCAL_LISTS.start]) });
        let Some(from) = local.next.take() else { return true };

        let mut count = 0;
        self.rows.ascend(Table::Topics, &from, &[LOCAL_LISTS.end], &mut |key, value| {
            if count == max {
                local.next = Some(key.to_vec());
                return Walk::Stop;
            }
            count += 1;
            local.sum = local.sum.wrapping_add(row_hash(Table::Topics, key, value));
            Walk::On
        });

        self.put(Table::Meta, LOCAL_SUM, &rows::encode(&local));
        local.next.is_none()
    }

    fn add_hash(&mut self, table: Table, key: &[u8], hash: u128) {
        self.delta = self.delta.wrapping_add(hash);
        if table == Table::Topics
            && key.first().is_some_and(|list| LOCAL_LISTS.contains(list))
            && let Some(mut local) = LocalSum::load(self)
            && local.next.as_deref().is_none_or(|next| key < next)
        {
            local.sum = local.sum.wrapping_add(hash);
            self.put(Table::Meta, LOCAL_SUM, &rows::encode(&local));
        }
    }

    fn subtract_old(&mut self, table: Table, key: &[u8]) {
        if let Some(old) = self.rows.get(table, key) {
            self.add_hash(table, key, row_hash(table, key, &old).wrapping_neg());
        }
    }
}

impl Rows for Digested<'_> {
    fn count(&self, table: Table) -> u64 {
        self.rows.count(table)
    }

    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.rows.get(table, key)
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.rows.ascend(table, from, to, visit);
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        self.rows.descend(table, from, to, visit);
    }
}

impl RowsMut for Digested<'_> {
    fn put(&mut self, table: Table, key: &[u8], value: &[u8]) {
        if table.merged() {
            self.subtract_old(table, key);
            self.add_hash(table, key, row_hash(table, key, value));
        }
        self.note(table, key);
        self.rows.put(table, key, value);
    }

    fn delete(&mut self, table: Table, key: &[u8]) {
        if table.merged() {
            self.subtract_old(table, key);
        }
        self.note(table, key);
        self.rows.delete(table, key);
    }
}
