//! The tables in LMDB, and the checksum of every row.
//!
//! Each value is followed by the CRC-32 of the table's number, the key and the value (four bytes, little-endian).
//!
//! A row is either *plain*, in its table's database, or [packed], and never both. New rows are plain. The
//! tables that grow with every post keep only a few pages of plain rows: each transaction packs the excess, starting at
//! the key where the previous one stopped. New items of many lists therefore share a few pages, and a list's block is
//! written once for all items that have gathered, whatever the size of the table.
//!
//! A store of format 1 has only plain rows, and the same steps migrate it while it serves. A step is part of a
//! transaction, so a crash leaves no intermediate state. The first step raises the format, which older binaries refuse.

use std::cmp::Ordering;
use std::ops::Bound;

use heed::types::Bytes;
use heed::{Database, RoTxn, RwTxn};

use super::block::{Row, damaged};
use super::packed::{self, Change, Packed};
use gaggle_base::convert;
use gaggle_engine::service::rows::{KEY_BYTES_MAX, KeyRange, Table, key_range};

/// An LMDB database from bytes to bytes.
pub(super) type Db<'t> = Database<'t, Bytes, Bytes>;

/// The key of the disk format in the `identity` database.
pub(super) const KEY_FORMAT: &[u8] = b"format";
/// The disk format of a store with packed rows, and the newest that this version reads.
pub(super) const FORMAT_PACKED: u32 = 2;
/// The prefix of the key of a table's [`Progress`]; its number follows.
pub(super) const KEY_PROGRESS: &[u8] = b"packed";
/// The tables that have packed rows.
const PACKED: [Table; 3] = [Table::Requests, Table::Posts, Table::Topics];
/// By how many bytes a step may pack more than its transaction added, in each table. This is the pace of a migration.
const CATCH_UP_BYTES: usize = 64 << 10;
/// Bytes of the checksum after each value.
const CHECKSUM_BYTES: usize = 4;

/// The number of a table's packed rows, and the key at which the next step starts.
type Progress = (u64, Vec<u8>);

fn checksum(table: Table, key: &[u8], value: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&[table as u8]);
    hasher.update(key);
    hasher.update(value);
    hasher.finalize().to_le_bytes()
}

/// A value as it is stored.
pub(super) fn seal_value(table: Table, key: &[u8], value: &[u8]) -> Vec<u8> {
    [value, &checksum(table, key, value)].concat()
}

/// The value of a stored row, if its checksum matches.
pub(super) fn open_value<'a>(table: Table, key: &[u8], stored: &'a [u8]) -> Option<&'a [u8]> {
    let (value, sum) = stored.split_last_chunk::<CHECKSUM_BYTES>()?;
    (*sum == checksum(table, key, value)).then_some(value)
}

/// The databases of a store. Values go in and come out with their checksums.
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

    fn packed(&self, table: Table) -> Option<Packed> {
        PACKED.contains(&table).then_some(Packed { db: self.identity, table })
    }

    pub(super) fn count(&self, txn: &RoTxn<'_>, table: Table) -> heed::Result<u64> {
        Ok(self.plain[table as usize].len(txn)? + self.progress(txn, table)?.0)
    }

    pub(super) fn get<'t>(&self, txn: &'t RoTxn<'_>, table: Table, key: &[u8]) -> heed::Result<Option<&'t [u8]>> {
        match (self.plain[table as usize].get(txn, key)?, self.packed(table)) {
            (None, Some(packed)) => packed.get(txn, key),
            (found, _) => Ok(found),
        }
    }

    /// The rows with `from <= key < to` (`to` empty: to the end), such that each has this order to the next.
    pub(super) fn range<'t>(
        &self,
        txn: &'t RoTxn<'t>,
        table: Table,
        (from, to): (&'t [u8], &'t [u8]),
        order: Ordering,
    ) -> heed::Result<impl Iterator<Item = heed::Result<Row<'t>>> + use<'t>> {
        let (db, range) = (self.plain[table as usize], key_range(from, to).map(shorten));
        let up = range.filter(|_| order.is_lt()).map(|range| db.range(txn, &range)).transpose()?;
        let down = range.filter(|_| order.is_gt()).map(|range| db.rev_range(txn, &range)).transpose()?;
        let packed = range.and(self.packed(table)).map(|packed| packed.range(txn, (from, to), order)).transpose()?;
        let mut plain = up.into_iter().flatten().chain(down.into_iter().flatten()).peekable();
        let mut packed = packed.into_iter().flatten().peekable();
        Ok(std::iter::from_fn(move || {
            let is_plain_next = match (plain.peek(), packed.peek()) {
                (Some(Ok((plain, _))), Some(Ok((packed, _)))) => plain[..].cmp(&packed[..]) == order,
                (None, _) | (_, Some(Err(_))) => false,
                (Some(_), _) => true,
            };
            if is_plain_next { Some(plain.next()?.map(|(key, stored)| (key.into(), stored))) } else { packed.next() }
        }))
    }

    /// Writes or deletes rows, given in the order of their keys. A packed row is changed in its block. Returns the bytes
    /// of the plain rows that it wrote.
    pub(super) fn write<'a>(
        &self,
        txn: &mut RwTxn<'_>,
        table: Table,
        rows: impl Iterator<Item = (&'a [u8], Option<Vec<u8>>)>,
    ) -> heed::Result<usize> {
        let (db, packed) = (self.plain[table as usize], self.packed(table));
        let (mut changes, mut bytes) = (Vec::<Change>::new(), 0);
        let rows: Vec<_> = rows.collect();
        let keys = rows.iter().map(|(key, _)| *key);
        let are_packed =
            packed.map_or_else(|| Ok(vec![false; rows.len()]), |packed| packed.contains_each(txn, keys))?;
        for ((key, stored), is_packed) in rows.into_iter().zip(are_packed) {
            if is_packed {
                changes.push((key.to_vec(), stored));
            } else if let Some(stored) = stored {
                bytes += key.len() + stored.len();
                db.put(txn, key, &stored)?;
            } else {
                db.delete(txn, key)?;
            }
        }
        if let Some(packed) = packed.filter(|_| !changes.is_empty()) {
            packed.apply(txn, &changes)?;
            let deleted = changes.iter().filter(|(_, stored)| stored.is_none()).count() as u64;
            let (count, next) = self.progress(txn, table)?;
            self.set_progress(txn, table, &(count.saturating_sub(deleted), next))?;
        }
        Ok(bytes)
    }

    /// Packs a table's plain rows in excess of `kept`, after `added` bytes were written. A damaged row stays plain.
    pub(super) fn pack(&self, txn: &mut RwTxn<'_>, table: Table, kept: u64, added: usize) -> heed::Result<()> {
        let db = self.plain[table as usize];
        let excess = convert::to_usize(db.len(txn)?.saturating_sub(kept));
        let Some(packed) = self.packed(table).filter(|_| excess > 0) else { return Ok(()) };
        let (count, start) = self.progress(txn, table)?;
        let after = db.range(txn, &(Bound::Included(&start[..]), Bound::Unbounded))?;
        let before = db.range(txn, &(Bound::Unbounded, Bound::Excluded(&start[..])))?;
        let (mut moved, mut bytes, mut next) = (Vec::<Change>::new(), 0, start.clone());
        for (index, row) in after.chain(before).enumerate() {
            let (key, stored) = row?;
            if index == excess || bytes > added + CATCH_UP_BYTES {
                next = key.to_vec();
                break;
            }
            bytes += key.len() + stored.len();
            if key.len() <= packed::KEY_BYTES_MAX && open_value(table, key, stored).is_some() {
                moved.push((key.to_vec(), Some(stored.to_vec())));
            }
        }
        moved.sort_unstable();
        packed.apply(txn, &moved)?;
        for (key, _) in &moved {
            db.delete(txn, key)?;
        }
        if count == 0 {
            self.identity.put(txn, KEY_FORMAT, &FORMAT_PACKED.to_be_bytes())?;
        }
        self.set_progress(txn, table, &(count + moved.len() as u64, next))
    }

    fn progress(&self, txn: &RoTxn<'_>, table: Table) -> heed::Result<Progress> {
        let key = [KEY_PROGRESS, &[table as u8]].concat();
        let Some(stored) = self.identity.get(txn, &key)? else { return Ok((0, vec![0])) };
        open_value(table, &key, stored).and_then(|value| convert::decode(value).ok()).ok_or_else(damaged)
    }

    fn set_progress(&self, txn: &mut RwTxn<'_>, table: Table, progress: &Progress) -> heed::Result<()> {
        let key = [KEY_PROGRESS, &[table as u8]].concat();
        self.identity.put(txn, &key, &seal_value(table, &key, &convert::encode(progress)))
    }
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
