//! The [blocks](block) of disk format 2, which are read and unpacked, but no longer written.
//!
//! A block's key is the table's number followed by the key of its last row, and the blocks' ranges do not overlap. So one
//! seek finds the only block that can have a key.

mod block;

use std::cmp::Ordering;
use std::ops::Range;

use heed::types::Bytes;
use heed::{Database, RoTxn, RwTxn};

use super::packed::{KEY_BYTES_MAX, damaged};
use super::seal::{load_state, save_state};
pub(super) use block::{Block, Row};
use gaggle_engine::replica::rows::Table;

/// The tables that may have such blocks.
pub(super) const TABLES: [Table; 3] = [Table::Requests, Table::Posts, Table::Topics];

/// The number of a table's rows in blocks, and the key at which an older process continues to pack.
type Progress = (u64, Vec<u8>);

/// A block and its key.
type Found<'t> = (&'t [u8], Block<'t>);

/// The blocks of a table.
#[derive(Clone, Copy)]
pub(super) struct OldBlocks {
    pub(super) db: Database<'static, Bytes, Bytes>,
    pub(super) table: Table,
}

impl OldBlocks {
    /// The stored value at a key.
    pub(super) fn get<'t>(self, txn: &'t RoTxn<'_>, key: &[u8]) -> heed::Result<Option<&'t [u8]>> {
        self.at_or_after(txn, &self.block_key(key))?.map_or(Ok(None), |(_, block)| block.get(key))
    }

    /// The rows with `from <= key < to` (`to` empty: to the end), such that each has this order to the next.
    pub(super) fn range<'t>(
        self,
        txn: &'t RoTxn<'t>,
        from: &'t [u8],
        to: &'t [u8],
        order: Ordering,
    ) -> heed::Result<impl Iterator<Item = heed::Result<Row<'t>>>> {
        let start = if order.is_lt() { from } else { to };
        let mut first = None;
        if order.is_lt() || !to.is_empty() {
            first = self.at_or_after(txn, &self.block_key(start))?;
        }
        if order.is_gt() && first.is_none() {
            first = self.before(txn, &self.end())?;
        }
        let mut cursor = Cursor { blocks: self, txn, from, to, order, found: None, indexes: 0..0, is_last: true };
        cursor.enter(first)?;
        Ok(std::iter::from_fn(move || cursor.next().transpose()))
    }

    /// The number of its rows.
    pub(super) fn count(self, txn: &RoTxn<'_>) -> heed::Result<u64> {
        Ok(load_state::<Progress>(self.db, txn, self.table)?.map_or(0, |(count, _)| count))
    }

    /// Turns the first block that ends at a key or after it into plain rows. Returns their bytes, or 0 if there is none.
    pub(super) fn unpack(
        self,
        txn: &mut RwTxn<'_>,
        plain: Database<'_, Bytes, Bytes>,
        key: &[u8],
    ) -> heed::Result<usize> {
        let Some((key, block)) = self.at_or_after(txn, &self.block_key(key))? else { return Ok(0) };
        let rows = (0..block.len()).map(|index| block.row(index).map(|(key, stored)| (key.to_vec(), stored.to_vec())));
        let key = key.to_vec();
        let rows = rows.collect::<Result<Vec<_>, _>>()?;
        // A damaged key could replace another row.
        let is_sorted = rows.is_sorted_by(|one, next| one.0 < next.0) && rows[rows.len() - 1].0 == key[1..];
        if !is_sorted || rows.iter().any(|(key, _)| !(1..=KEY_BYTES_MAX).contains(&key.len())) {
            return Err(damaged());
        }
        let progress: Progress = (self.count(txn)?.saturating_sub(rows.len() as u64), vec![0]);
        rows.iter().try_for_each(|(key, stored)| plain.put(txn, key, stored))?;
        self.db.delete(txn, &key)?;
        save_state(self.db, txn, self.table, &progress)?;
        Ok(rows.iter().map(|(key, stored)| key.len() + stored.len()).sum())
    }

    /// The key of a block that ends with this row. A key that is too long is truncated: no row lies between the two.
    fn block_key(self, key: &[u8]) -> Vec<u8> {
        [&[self.table as u8], &key[..key.len().min(KEY_BYTES_MAX)]].concat()
    }

    /// A key after those of all blocks.
    fn end(self) -> [u8; 1] {
        [self.table as u8 + 1]
    }

    fn at_or_after<'t>(self, txn: &'t RoTxn<'_>, key: &[u8]) -> heed::Result<Option<Found<'t>>> {
        self.parse(self.db.get_greater_than_or_equal_to(txn, key)?)
    }

    fn before<'t>(self, txn: &'t RoTxn<'_>, key: &[u8]) -> heed::Result<Option<Found<'t>>> {
        self.parse(self.db.get_lower_than(txn, key)?)
    }

    /// The block in a row of the database, if it belongs to this table.
    fn parse<'t>(self, row: Option<(&'t [u8], &'t [u8])>) -> heed::Result<Option<Found<'t>>> {
        let row = row.filter(|(key, _)| key.starts_with(&[self.table as u8]));
        row.map(|(key, bytes)| Ok((key, Block::parse(bytes)?))).transpose()
    }
}

/// A walk through a range of packed rows.
struct Cursor<'t> {
    blocks: OldBlocks,
    txn: &'t RoTxn<'t>,
    from: &'t [u8],
    to: &'t [u8],
    order: Ordering,
    found: Option<Found<'t>>,
    /// The rows of the block that are in the range, and not yet visited.
    indexes: Range<usize>,
    /// Whether the range ends in this block.
    is_last: bool,
}

impl<'t> Cursor<'t> {
    fn enter(&mut self, found: Option<Found<'t>>) -> heed::Result<()> {
        self.found = found;
        let Some((key, block)) = found else { return Ok(()) };
        let start = block.rows_before(self.from)?;
        let end = if self.to.is_empty() || key[1..] < *self.to { block.len() } else { block.rows_before(self.to)? };
        self.is_last = if self.order.is_lt() { end < block.len() } else { start > 0 };
        self.indexes = start..end;
        Ok(())
    }

    fn next(&mut self) -> heed::Result<Option<Row<'t>>> {
        while let Some((key, block)) = self.found {
            let index = if self.order.is_lt() { self.indexes.next() } else { self.indexes.next_back() };
            let next = match index {
                Some(index) => return block.row(index).map(Some),
                None if self.is_last => None,
                None if self.order.is_lt() => self.blocks.parse(self.blocks.db.get_greater_than(self.txn, key)?)?,
                None => self.blocks.before(self.txn, key)?,
            };
            self.enter(next)?;
        }
        Ok(None)
    }
}
