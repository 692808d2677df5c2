//! The interface between a replica and its store: ordered tables of byte strings.
//!
//! A store implements [`Rows`] for a read transaction and [`RowsMut`] for a write transaction, without knowing what the
//! rows mean. Values exclude the store's own checksum.
//!
//! No method returns an error. On an I/O error or a bad checksum, the store remembers the failure, acts as if the row
//! were absent, and fails the whole transaction at its end. Nothing that was computed from it is committed or returned.

use std::cell::Cell;
use std::ops::Bound;

use serde::Deserialize;

use gaggle_base::convert;
pub use gaggle_base::convert::encode;

/// The tables, each with its own key space. The number is part of the disk format.
///
/// The engine uses `Meta`, `Log` and `Requests`. The payload decides what the others hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Table {
    /// The host's own metadata: its epoch, writer, origin, vector, newest timestamp and digests.
    Meta = 0,
    /// origin, seq -> entry: what relays read.
    Log = 1,
    /// user, timestamp -> registration; the first counts.
    Users = 2,
    /// folded name, timestamp, user -> the claim as LIST shows it; the first owns the name.
    Names = 3,
    /// request id, user -> the entries that carry it. The first has the effect, a row of another table.
    Requests = 4,
    /// timestamp, author -> post.
    Posts = 5,
    /// topic, timestamp, user -> an effect that appears under that topic.
    Topics = 6,
    /// user, collection, subject, timestamp -> a record's value; the latest wins.
    Settings = 7,
    /// collection, subject, user -> (): the toggles that are on.
    SettingsBySubject = 8,
}

impl Table {
    /// Every table, in the order of their numbers.
    pub const ALL: [Self; 9] = [
        Self::Meta,
        Self::Log,
        Self::Users,
        Self::Names,
        Self::Requests,
        Self::Posts,
        Self::Topics,
        Self::Settings,
        Self::SettingsBySubject,
    ];

    /// Whether the rows are part of the merged state, which the digest covers.
    pub const fn merged(self) -> bool {
        match self {
            Self::Meta | Self::Log => false,
            Self::Users
            | Self::Names
            | Self::Requests
            | Self::Posts
            | Self::Topics
            | Self::Settings
            | Self::SettingsBySubject => true,
        }
    }
}

/// Whether a scan of rows continues.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Walk {
    /// Visit the next row.
    On,
    /// End the walk.
    Stop,
}

/// Identifies a store's contents at one moment. It rises with each commit, and is meaningful only to that store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RowsVersion(pub u64, pub u64);

/// Whether a store could list the rows that have changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Changed {
    /// Every changed row was visited.
    Told,
    /// The store does not know, so any row may have changed.
    Unknown,
}

/// One consistent view of all tables. A range that ends before it begins is empty.
pub trait Rows {
    /// How many rows a table has. Stores that know it need not count.
    fn count(&self, table: Table) -> u64 {
        let mut count = 0;
        self.ascend(table, &[], &[], &mut |_, _| {
            count += 1;
            Walk::On
        });
        count
    }

    /// The value at a key.
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>>;

    /// Visits the rows with `from <= key < to` in ascending order (`to` empty: to the end of the table).
    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk);

    /// Whether there is a row with `from <= key < to` (`to` empty: up to the end of the table).
    fn has_any(&self, table: Table, from: &[u8], to: &[u8]) -> bool {
        let mut found = false;
        self.ascend(table, from, to, &mut |_, _| {
            found = true;
            Walk::Stop
        });
        found
    }

    /// Visits the rows with `from <= key < to` in descending order (`to` empty: from the end of the table).
    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk);

    /// The version of these rows. It is `None` if the store has no versions, or once a read has omitted a row.
    fn version(&self) -> Option<RowsVersion> {
        None
    }

    /// Visits the key of each row that was added, removed or changed since an earlier version.
    fn changed(&self, _since: RowsVersion, _visit: &mut dyn FnMut(Table, &[u8])) -> Changed {
        Changed::Unknown
    }

    /// The same rows without a limit on lookups, if these have one. Debug checks use them, so that they cost no
    /// lookups.
    fn unlimited(&self) -> Option<&dyn Rows> {
        None
    }
}

/// A long row costs one extra lookup for each multiple of this size.
const LOOKUP_BYTES: usize = 1 << 10;

/// Rows that appear empty after a number of lookups, for a result that is only wanted if it is cheap.
pub struct Limited<'a> {
    rows: &'a dyn Rows,
    left: Cell<usize>,
}

impl<'a> Limited<'a> {
    /// Allows this many lookups.
    pub fn new(rows: &'a dyn Rows, lookups: usize) -> Self {
        Self { rows, left: Cell::new(lookups) }
    }

    /// Whether the limit was reached. A result that was computed from the rows is then invalid.
    pub fn is_spent(&self) -> bool {
        self.left.get() == 0
    }

    /// The number of lookups left.
    pub(crate) fn left(&self) -> usize {
        self.left.get()
    }

    fn count(&self, lookups: usize) -> bool {
        self.left.set(self.left.get().saturating_sub(lookups));
        !self.is_spent()
    }

    fn charge(&self) -> bool {
        self.count(1)
    }

    fn charge_row(&self, value: &[u8]) -> bool {
        self.count(1 + value.len() / LOOKUP_BYTES)
    }
}

impl Rows for Limited<'_> {
    fn count(&self, table: Table) -> u64 {
        if self.charge() { self.rows.count(table) } else { 0 }
    }

    fn unlimited(&self) -> Option<&dyn Rows> {
        Some(self.rows)
    }

    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        if self.charge() {
            self.rows.get(table, key).filter(|value| self.count(value.len() / LOOKUP_BYTES))
        } else {
            None
        }
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        if self.charge() {
            let visit =
                &mut |key: &[u8], value: &[u8]| if self.charge_row(value) { visit(key, value) } else { Walk::Stop };
            self.rows.ascend(table, from, to, visit);
        }
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        if self.charge() {
            let visit =
                &mut |key: &[u8], value: &[u8]| if self.charge_row(value) { visit(key, value) } else { Walk::Stop };
            self.rows.descend(table, from, to, visit);
        }
    }

    fn version(&self) -> Option<RowsVersion> {
        if self.is_spent() { None } else { self.rows.version() }
    }

    fn changed(&self, since: RowsVersion, visit: &mut dyn FnMut(Table, &[u8])) -> Changed {
        self.rows.changed(since, visit)
    }
}

/// A view that can be changed, and sees its own changes.
pub trait RowsMut: Rows {
    /// Inserts or replaces a row.
    fn put(&mut self, table: Table, key: &[u8], value: &[u8]);

    /// Removes a row if it exists.
    fn delete(&mut self, table: Table, key: &[u8]);
}

/// Removes the rows with `from <= key < to` (`to` empty: to the end of the table).
pub(crate) fn delete_range(rows: &mut dyn RowsMut, table: Table, from: &[u8], to: &[u8]) {
    let mut keys = Vec::new();
    rows.ascend(table, from, to, &mut |key, _| {
        keys.push(key.to_vec());
        Walk::On
    });
    keys.iter().for_each(|key| rows.delete(table, key));
}

/// Decodes a whole row. A damaged row counts as none: the store has noticed it, and fails the transaction at its end.
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Option<T> {
    convert::decode(bytes).ok()
}

/// Decodes the start of a row.
pub(crate) fn decode_first<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Option<T> {
    postcard::take_from_bytes(bytes).ok().map(|(value, _)| value)
}

/// The longest key that LMDB accepts. A request may ask for a longer one; there is no such row.
pub const KEY_BYTES_MAX: usize = 511;

/// A range of keys.
pub type KeyRange<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);

/// The range `from..to` of keys, where an empty `to` is the end of the table. `None` if it is empty: a map panics on
/// bounds in the wrong order.
pub fn key_range<'a>(from: &'a [u8], to: &'a [u8]) -> Option<KeyRange<'a>> {
    // LMDB refuses an empty key even as a bound.
    let start = if from.is_empty() { Bound::Unbounded } else { Bound::Included(from) };
    match to.is_empty() {
        true => Some((start, Bound::Unbounded)),
        false if from < to => Some((start, Bound::Excluded(to))),
        false => None,
    }
}
