//! The packed rows of one table: a sorted map that is stored as [blocks](super::block).
//!
//! A block's key is the table's number followed by the key of its last row, and the blocks' ranges do not overlap. So one
//! seek finds the only block that can have a key.

use std::cmp::Ordering;
use std::ops::Range;

use heed::types::Bytes;
use heed::{Database, RoTxn, RwTxn};

use super::block::{self, Block, Row, damaged};
use gaggle_engine::service::rows::{self, Table};

/// The longest key of a packed row.
pub(super) const KEY_BYTES_MAX: usize = rows::KEY_BYTES_MAX - 1;

/// A key, and its new stored value or `None` to delete the row.
pub(super) type Change = (Vec<u8>, Option<Vec<u8>>);

/// A block and its key.
type Found<'t> = (&'t [u8], Block<'t>);

/// The blocks of a table.
#[derive(Clone, Copy)]
pub(super) struct Packed {
    pub(super) db: Database<'static, Bytes, Bytes>,
    pub(super) table: Table,
}

impl Packed {
    /// The stored value at a key.
    pub(super) fn get<'t>(self, txn: &'t RoTxn<'_>, key: &[u8]) -> heed::Result<Option<&'t [u8]>> {
        self.at_or_after(txn, &self.block_key(key))?.map_or(Ok(None), |(_, block)| block.get(key))
    }

    /// Which of these keys, in ascending order, have a row. Keys that lead to the same block share one seek.
    pub(super) fn contains_each<'k>(
        self,
        txn: &RoTxn<'_>,
        keys: impl Iterator<Item = &'k [u8]>,
    ) -> heed::Result<Vec<bool>> {
        let (mut results, mut current) = (Vec::new(), None::<Found<'_>>);
        for key in keys {
            if results.is_empty() || current.is_some_and(|(last, _)| last[1..] < *key) {
                current = self.at_or_after(txn, &self.block_key(key))?;
            }
            results.push(current.map_or(Ok(None), |(_, block)| block.get(key))?.is_some());
        }
        Ok(results)
    }

    /// The rows with `from <= key < to` (`to` empty: to the end), such that each has this order to the next.
    pub(super) fn range<'t>(
        self,
        txn: &'t RoTxn<'t>,
        (from, to): (&'t [u8], &'t [u8]),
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
        let mut cursor = Cursor { packed: self, txn, from, to, order, found: None, indexes: 0..0, is_last: true };
        cursor.enter(first)?;
        Ok(std::iter::from_fn(move || cursor.next().transpose()))
    }

    /// Applies changes that are sorted by key, and writes only the blocks that they concern.
    pub(super) fn apply(self, txn: &mut RwTxn<'_>, mut changes: &[Change]) -> heed::Result<()> {
        while let Some((first, _)) = changes.first() {
            let (old, count) = self.target(txn, first, changes)?;
            let (now, later) = changes.split_at(count);
            let (old_key, blocks) = (old.map(|(key, _)| key.to_vec()), self.rewrite(old, now)?);
            if let Some(key) = old_key {
                self.db.delete(txn, &key)?;
            }
            blocks.iter().try_for_each(|(key, block)| self.db.put(txn, key, block))?;
            changes = later;
        }
        Ok(())
    }

    /// The block that gets the first change, and how many changes it gets. A key between two blocks extends the earlier
    /// one, because lists grow at their ends.
    fn target<'t>(
        self,
        txn: &'t RoTxn<'_>,
        first: &[u8],
        changes: &[Change],
    ) -> heed::Result<(Option<Found<'t>>, usize)> {
        let key = self.block_key(first);
        let Some(next @ (last, block)) = self.at_or_after(txn, &key)? else {
            return Ok((self.before(txn, &key)?, changes.len()));
        };
        let (start, _) = block.row(0)?;
        if first < &start[..] {
            return Ok((self.before(txn, &key)?, changes.partition_point(|(key, _)| key[..] < start[..])));
        }
        Ok((Some(next), changes.partition_point(|(key, _)| key[..] <= last[1..]).max(1)))
    }

    /// The keys and bytes of the blocks that replace one. If they do not fit into one, a block ends after the last
    /// change: that is where a list will grow, and the blocks that it leaves behind are full.
    fn rewrite(self, old: Option<Found<'_>>, changes: &[Change]) -> heed::Result<Vec<(Vec<u8>, Vec<u8>)>> {
        let mut old_rows = Vec::new();
        if let Some((key, block)) = old {
            old_rows = (0..block.len()).map(|index| block.row(index)).collect::<Result<_, _>>()?;
            // A damaged key could make a new block replace another.
            if !old_rows.is_sorted_by(|one, next| one.0 < next.0) || old_rows[block.len() - 1].0[..] != key[1..] {
                return Err(damaged());
            }
        }
        let mut rows: Vec<Row<'_>> = Vec::with_capacity(old_rows.len() + changes.len());
        let mut old_rows = old_rows.into_iter().peekable();
        for (key, stored) in changes {
            rows.extend(std::iter::from_fn(|| old_rows.next_if(|(old, _)| old[..] < key[..])));
            old_rows.next_if(|(old, _)| old[..] == key[..]);
            rows.extend(stored.as_deref().map(|stored| (key[..].into(), stored)));
        }
        let cut = rows.len();
        rows.extend(old_rows);
        let blocks = self.encode(&rows);
        if blocks.len() <= 1 || cut == rows.len() {
            return Ok(blocks);
        }
        Ok([self.encode(&rows[..cut]), self.encode(&rows[cut..])].into_iter().flatten().collect())
    }

    fn encode(self, mut rows: &[Row<'_>]) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut blocks = Vec::new();
        while !rows.is_empty() {
            let (block, count) = block::encode(rows);
            blocks.push((self.block_key(&rows[count - 1].0), block));
            rows = &rows[count..];
        }
        blocks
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
    packed: Packed,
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
                None if self.order.is_lt() => self.packed.parse(self.packed.db.get_greater_than(self.txn, key)?)?,
                None => self.packed.before(self.txn, key)?,
            };
            self.enter(next)?;
        }
        Ok(None)
    }
}
