//! Writes rows into the [tables](super::tables), and packs a table once it is large.
//!
//! From then on its new rows are packed at once, and each transaction moves some of the older ones. The same steps migrate a
//! store of format 1 or 2 while it serves. A step is part of a transaction, so a crash leaves no intermediate state. The first
//! step raises the format, which older binaries refuse.
//!
//! Damage does not stop writes: a row stays plain if it is damaged, or if its group is.

use std::ops::Bound;

use heed::{RoTxn, RwTxn};

use super::packed::{self, Change};
use super::seal::{open_value, save_state, seal_value};
use super::tables::{Dbs, FORMAT_PACKED, KEY_FORMAT, Places, Stage, packed_prefix};
use gaggle_engine::replica::rows::Table;

/// The bytes of older rows that a transaction moves in each table.
const STEP_BYTES: usize = 128 << 10;

/// Records and derived rows stay plain up to so many times the usual number, which is some tens of megabytes. Their writes
/// are scattered, so once they are packed, nearly each one compresses a group again.
const SCATTERED_FACTOR: u64 = 64;

/// The free space that packing needs. A long read, such as a backup, keeps the pages that a step frees, so the file can grow.
pub(super) const PACKING_FREE_BYTES: u64 = 4 * gaggle_base::limits::DISK_RESERVE;

/// The result of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Packing {
    Advanced,
    /// The rest waits until the disk has so many free bytes.
    LacksSpace(u64),
    /// The rest cannot be packed.
    Stalled,
    Done,
}

impl Dbs {
    /// Applies the sorted changes of each table. If `plain_rows` is given, it also moves older rows of the tables with more.
    pub(super) fn write<'c>(
        &self,
        txn: &mut RwTxn<'_>,
        changes: impl Fn(Table) -> Vec<Change<'c>>,
        plain_rows: Option<u64>,
    ) -> heed::Result<()> {
        let before = self.layout(txn)?;
        let mut layout = before;
        for table in Table::ALL {
            let mut places = self.places(&before, table);
            let changes = changes(table);
            if places.should_begin(txn, plain_rows, changes.len())? {
                places.stage = Stage::Mixed;
                self.identity.put(txn, KEY_FORMAT, &FORMAT_PACKED.to_be_bytes())?;
            }
            places.write(txn, changes)?;
            if places.stage == Stage::Mixed && plain_rows.is_some() {
                places.step(txn)?;
            }
            layout[table as usize] = (places.stage, places.packed_rows);
        }
        if layout == before { Ok(()) } else { save_state(self.identity, txn, Table::Meta, &layout) }
    }

    /// Whether [`Self::write`] has older rows to move, if it may.
    pub(super) fn is_packing_due(&self, txn: &RoTxn<'_>, plain_rows: Option<u64>) -> heed::Result<bool> {
        let layout = self.layout(txn)?;
        Table::ALL.into_iter().map(|table| self.places(&layout, table)).try_fold(false, |is_due, places| {
            Ok(is_due || places.stage == Stage::Mixed || places.should_begin(txn, plain_rows, 0)?)
        })
    }
}

impl Places {
    fn should_begin(self, txn: &RoTxn<'_>, plain_rows: Option<u64>, changes: usize) -> heed::Result<bool> {
        let max = plain_rows.filter(|_| self.stage == Stage::Unpacked && packed_prefix(self.table).is_some());
        let is_scattered = matches!(self.table, Table::Meta | Table::Settings | Table::SettingsBySubject);
        let max = max.map(|max| if is_scattered { max.saturating_mul(SCATTERED_FACTOR) } else { max });
        max.map_or(Ok(false), |max| Ok(self.count(txn)?.max(changes as u64) > max))
    }

    fn write(&mut self, txn: &mut RwTxn<'_>, changes: Vec<Change<'_>>) -> heed::Result<()> {
        if let Some(old) = self.old {
            for (key, _) in &changes {
                if old.get(txn, key)?.is_some() {
                    old.unpack(txn, self.plain, key)?;
                }
            }
        }
        self.put(txn, changes)
    }

    /// Changes rows that are in no block of format 2.
    fn put(&mut self, txn: &mut RwTxn<'_>, changes: Vec<Change<'_>>) -> heed::Result<()> {
        let (packed, plain): (Vec<_>, Vec<_>) = changes.into_iter().partition(|(key, _)| self.packs(key));
        if self.stage == Stage::Mixed {
            packed.iter().try_for_each(|(key, _)| self.plain.delete(txn, key).map(drop))?;
        }
        let applied = self.packed.apply(txn, &packed)?;
        self.packed_rows = self.packed_rows.saturating_add_signed(applied.added);
        for (key, value) in plain.into_iter().chain(applied.rejected) {
            match value {
                Some(value) => self.plain.put(txn, key, &seal_value(self.table, key, value))?,
                None => _ = self.plain.delete(txn, key)?,
            }
            if self.stage_of(key) == Stage::Packed {
                self.stage = Stage::Mixed;
            }
        }
        Ok(())
    }

    fn packs(self, key: &[u8]) -> bool {
        self.stage_of(key) != Stage::Unpacked && key.len() <= packed::KEY_BYTES_MAX
    }

    /// Packs the first of the older rows.
    fn step(&mut self, txn: &mut RwTxn<'_>) -> heed::Result<()> {
        let mut bytes = 0;
        let mut is_done = true;
        while let Some(old) = self.old.filter(|_| bytes < STEP_BYTES) {
            bytes += match old.unpack(txn, self.plain, &[]) {
                Ok(0) => break,
                Err(heed::Error::Mdb(heed::MdbError::Corrupted)) => STEP_BYTES,
                unpacked => unpacked?,
            };
            is_done = bytes < STEP_BYTES;
        }
        let prefix = packed_prefix(self.table).unwrap_or_default();
        let mut moved = Vec::new();
        let mut bytes = 0;
        let start = if prefix.is_empty() { Bound::Unbounded } else { Bound::Included(prefix) };
        for row in self.plain.range(txn, &(start, Bound::Unbounded))? {
            let (key, stored) = row?;
            if !key.starts_with(prefix) {
                break;
            }
            let value = open_value(self.table, key, stored).filter(|_| self.packs(key));
            moved.extend(value.map(|value| (key.to_vec(), value.to_vec())));
            bytes += value.map_or(0, |value| key.len() + value.len());
            is_done &= value.is_some() && bytes < STEP_BYTES;
            if bytes >= STEP_BYTES {
                break;
            }
        }
        let before = self.packed_rows;
        self.put(txn, moved.iter().map(|(key, value)| (&key[..], Some(&value[..]))).collect())?;
        if is_done && self.packed_rows == before + moved.len() as u64 {
            self.stage = Stage::Packed;
        }
        Ok(())
    }
}
