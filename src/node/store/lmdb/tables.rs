//! Reads the tables in LMDB.
//!
//! A row is in one of three places: *plain*, in its table's database; [packed](super::packed); or in a block of
//! [format 2](super::format2). The [`Layout`] says which of them a table uses, so that most lookups try only one.
//! [`super::packing`] writes rows, and moves them.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::ops::Bound;

use heed::types::Bytes;
use heed::{Database, RoTxn};
use serde::{Deserialize, Serialize};

use super::format2::{self, OldBlocks, Row};
use super::packed::{Lookups, Packed, damaged};
use super::pages::Page;
use super::read_ahead::{self, ReadAhead};
use super::seal::load_state;
use gaggle_engine::replica::rows::{KEY_BYTES_MAX, KeyRange, Table, Walk, key_range};

/// An LMDB database from bytes to bytes.
pub(super) type Db<'t> = Database<'t, Bytes, Bytes>;

/// The key of the disk format in the `identity` database.
pub(super) const KEY_FORMAT: &[u8] = b"format";
/// The disk format of a store with packed rows, and the newest that this version reads.
pub(super) const FORMAT_PACKED: u32 = 3;

/// How far a table is packed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Stage {
    #[default]
    Unpacked,
    /// New rows are packed, and older ones may be anywhere.
    Mixed,
    /// All rows with the [`packed_prefix`] are packed.
    Packed,
}

/// The stage of each table, and the number of its packed rows.
pub(super) type Layout = [(Stage, u64); Table::ALL.len()];

/// How the keys of the rows begin that a large table packs. The log is short-lived, and accounts are few and often read. Of
/// Meta, only the derived rows are many and small.
pub(super) fn packed_prefix(table: Table) -> Option<&'static [u8]> {
    match table {
        Table::Log | Table::Users | Table::Names => None,
        Table::Meta => Some(b"x"),
        Table::Requests | Table::Posts | Table::Topics | Table::Settings | Table::SettingsBySubject => Some(b""),
    }
}

/// A stored value.
pub(super) enum Stored<'a> {
    /// It ends with a [checksum](super::seal), which has not been verified.
    Sealed(&'a [u8]),
    Verified(Cow<'a, [u8]>),
}

pub(super) type Visit<'v> = dyn FnMut(&[u8], Stored<'_>) -> Walk + 'v;

/// The databases of a store.
pub(super) struct Dbs {
    /// The plain rows of each table, at the table's number.
    pub(super) plain: [Db<'static>; Table::ALL.len()],
    /// This also holds the blocks. Every store has it, whereas a new database would have to be created under the write lock
    /// and then opened by processes that are already reading.
    pub(super) identity: Db<'static>,
}

impl Dbs {
    /// Those of the tables, then `identity`.
    pub(super) fn all(&self) -> impl Iterator<Item = &Db<'static>> {
        self.plain.iter().chain([&self.identity])
    }

    /// It is stored as the state of Meta, which format 2 did not pack.
    pub(super) fn layout(&self, txn: &RoTxn<'_>) -> heed::Result<Layout> {
        match load_state(self.identity, txn, Table::Meta)? {
            Some(layout) => Ok(layout),
            // Without it, the packed tables would look empty.
            None if self.identity.get(txn, KEY_FORMAT)? == Some(&FORMAT_PACKED.to_be_bytes()) => Err(damaged()),
            None => Ok(Layout::default()),
        }
    }

    /// Requests the blocks of these keys all at once. [`Self::write`] would wait for each in turn, with the write lock held.
    pub(super) fn fetch_blocks<'k>(
        &self,
        txn: &RoTxn<'_>,
        keys: impl Iterator<Item = (Table, &'k [u8])>,
    ) -> heed::Result<()> {
        let layout = self.layout(txn)?;
        let mut wanted = Vec::new();
        for (table, key) in keys {
            let places = self.places(&layout, table);
            if places.stage_of(key) != Stage::Unpacked
                && let Some((_, block)) = places.packed.block_of(txn, key)?
            {
                wanted.extend(Page::all_of(block));
            }
        }
        read_ahead::fetch(wanted);
        Ok(())
    }

    pub(super) fn places(&self, layout: &Layout, table: Table) -> Places {
        let (stage, packed_rows) = layout[table as usize];
        let db = self.identity;
        let old = (stage != Stage::Packed && format2::TABLES.contains(&table)).then_some(OldBlocks { db, table });
        Places { table, stage, packed_rows, plain: self.plain[table as usize], old, packed: Packed { db, table } }
    }
}

/// Where the rows of one table are.
#[derive(Clone, Copy)]
pub(super) struct Places {
    pub(super) table: Table,
    pub(super) stage: Stage,
    pub(super) packed_rows: u64,
    pub(super) plain: Db<'static>,
    pub(super) old: Option<OldBlocks>,
    pub(super) packed: Packed,
}

impl Places {
    pub(super) fn count(self, txn: &RoTxn<'_>) -> heed::Result<u64> {
        Ok(self.plain.len(txn)? + self.packed_rows + self.old.map_or(Ok(0), |old| old.count(txn))?)
    }

    /// The stage that applies to a key.
    pub(super) fn stage_of(self, key: &[u8]) -> Stage {
        if packed_prefix(self.table).is_some_and(|prefix| key.starts_with(prefix)) {
            self.stage
        } else {
            Stage::Unpacked
        }
    }

    pub(super) fn get<'t>(
        self,
        txn: &'t RoTxn<'_>,
        lookups: &Lookups<'_>,
        key: &[u8],
    ) -> heed::Result<Option<Stored<'t>>> {
        let stage = self.stage_of(key);
        if stage != Stage::Packed {
            let sealed = match (self.plain.get(txn, key)?, self.old) {
                (None, Some(old)) => old.get(txn, key)?,
                (found, _) => found,
            };
            if sealed.is_some() || stage == Stage::Unpacked {
                return Ok(sealed.map(Stored::Sealed));
            }
        }
        Ok(self.packed.get(txn, lookups, key)?.map(|value| Stored::Verified(value.into())))
    }

    /// Visits the rows with `from <= key < to` (`to` empty: to the end), such that each has this order to the next.
    pub(super) fn walk(
        self,
        txn: &RoTxn<'_>,
        lookups: &Lookups<'_>,
        range @ (from, to): (&[u8], &[u8]),
        order: Ordering,
        visit: &mut Visit<'_>,
    ) -> heed::Result<Walk> {
        let prefix = packed_prefix(self.table).unwrap_or_default();
        let is_outside = (!to.is_empty() && to <= prefix) || (from > prefix && !from.starts_with(prefix));
        let packed = |visit: &mut Visit<'_>| match self.stage {
            _ if is_outside => Ok(Walk::On),
            Stage::Unpacked => Ok(Walk::On),
            Stage::Mixed | Stage::Packed => self
                .packed
                .walk(txn, lookups, range, order, &mut |key, value| visit(key, Stored::Verified(value.into()))),
        };
        if self.stage_of(from) == Stage::Packed && self.stage_of(to) == Stage::Packed {
            return packed(visit);
        }
        let mut ahead = ReadAhead::new(lookups.pager, to, order);
        let sealed = self.sealed(txn, range, order)?.inspect(|row| match row {
            Ok((Cow::Borrowed(key), _)) => ahead.at_row(key),
            // Of a row of format 2, only the value is in the map.
            Ok((Cow::Owned(_), stored)) => ahead.at_row(stored),
            Err(_) => {}
        });
        overlay(sealed.map(|row| row.map(|(key, stored)| (key, Some(Stored::Sealed(stored))))), packed, order, visit)
    }

    /// The plain rows of a range, and those of format 2.
    fn sealed<'t>(
        self,
        txn: &'t RoTxn<'t>,
        (from, to): (&'t [u8], &'t [u8]),
        order: Ordering,
    ) -> heed::Result<impl Iterator<Item = heed::Result<Row<'t>>> + use<'t>> {
        let range = key_range(from, to).map(shorten);
        let up = range.filter(|_| order.is_lt()).map(|range| self.plain.range(txn, &range)).transpose()?;
        let down = range.filter(|_| order.is_gt()).map(|range| self.plain.rev_range(txn, &range)).transpose()?;
        let old = range.and(self.old).map(|old| old.range(txn, from, to, order)).transpose()?;
        let mut plain = up.into_iter().flatten().chain(down.into_iter().flatten()).peekable();
        let mut old = old.into_iter().flatten().peekable();
        Ok(std::iter::from_fn(move || {
            let is_plain_next = match (plain.peek(), old.peek()) {
                (Some(Ok((plain, _))), Some(Ok((old, _)))) => plain[..].cmp(&old[..]) == order,
                (None, _) | (_, Some(Err(_))) => false,
                (Some(_), _) => true,
            };
            if is_plain_next { Some(plain.next()?.map(|(key, stored)| (key.into(), stored))) } else { old.next() }
        }))
    }
}

/// Visits two sorted sequences of rows as one. An upper row replaces the lower one with its key, or without a value hides it.
pub(super) fn overlay<'u>(
    upper: impl Iterator<Item = heed::Result<(Cow<'u, [u8]>, Option<Stored<'u>>)>>,
    lower: impl FnOnce(&mut Visit<'_>) -> heed::Result<Walk>,
    order: Ordering,
    visit: &mut Visit<'_>,
) -> heed::Result<Walk> {
    let mut upper = upper.peekable();
    let mut failure = Ok(());
    let walk = lower(&mut |key, value| {
        while let Some(row) = upper.next_if(|row| !row.as_ref().is_ok_and(|(own, _)| key.cmp(own) == order)) {
            let Ok((own, value)) = row.map_err(|error| failure = Err(error)) else { return Walk::Stop };
            let walk = value.map_or(Walk::On, |value| visit(&own, value));
            if walk == Walk::Stop || *own == *key {
                return walk;
            }
        }
        visit(key, value)
    });
    if failure.and(walk)? == Walk::Stop {
        return Ok(Walk::Stop);
    }
    for row in upper {
        if let (key, Some(value)) = row?
            && visit(&key, value) == Walk::Stop
        {
            return Ok(Walk::Stop);
        }
    }
    Ok(Walk::On)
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
