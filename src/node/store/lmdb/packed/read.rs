//! Finds and visits packed rows.

use std::cmp::Ordering;
use std::ops::Bound;
use std::sync::Arc;

use heed::types::Bytes;
use heed::{Database, MdbError, RoTxn};

use super::block::{self, Slot};
use super::group::Group;
use super::lookups::Lookups;
use super::recent::{Point, Span};
use crate::store::lmdb::read_ahead::ReadAhead;
use gaggle_engine::replica::rows;
use gaggle_engine::replica::rows::{Table, Walk};

/// The longest key of a packed row.
pub(crate) const KEY_BYTES_MAX: usize = rows::KEY_BYTES_MAX - 1;

/// The error for bytes that cannot be decoded. It is handled like a damaged page.
pub(crate) fn damaged() -> heed::Error {
    MdbError::Corrupted.into()
}

/// Visits the intact rows in bytes that may be a block of a table.
pub(crate) fn carve(table: Table, bytes: &[u8], mut visit: impl FnMut(&[u8], &[u8])) {
    for group in block::parse(table, bytes).iter().flatten().filter_map(|slot| Group::decode(table, slot.group)) {
        group.range(&[], &[]).for_each(|(key, value)| visit(key, value));
    }
}

/// The key and the bytes of a block.
pub(super) type Stored<'t> = (&'t [u8], &'t [u8]);

/// The blocks of a table.
#[derive(Clone, Copy)]
pub(crate) struct Packed {
    pub(crate) db: Database<'static, Bytes, Bytes>,
    pub(crate) table: Table,
}

impl Packed {
    pub(in crate::store::lmdb) fn get(
        self,
        txn: &RoTxn<'_>,
        lookups: &Lookups<'_>,
        key: &[u8],
    ) -> heed::Result<Option<Vec<u8>>> {
        let span = self.span(txn, lookups, Point::At(key), &mut Vec::new())?;
        Ok(span.group.range(key, &[]).next().filter(|row| row.0 == key).map(|row| row.1.to_vec()))
    }

    /// Whether the first block is there. LMDB can take a page of garbage for one without the key.
    pub(crate) fn has_blocks(self, txn: &RoTxn<'_>) -> heed::Result<bool> {
        Ok(self.own(self.db.get_greater_than_or_equal_to(txn, &self.key(&[]))?).is_some())
    }

    /// Visits the rows with `from <= key < to` (`to` empty: to the end), such that each has this order to the next.
    pub(in crate::store::lmdb) fn walk(
        self,
        txn: &RoTxn<'_>,
        lookups: &Lookups<'_>,
        (from, to): (&[u8], &[u8]),
        order: Ordering,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk,
    ) -> heed::Result<Walk> {
        let first = Point::At(from);
        let last = if to.is_empty() { Point::End } else { Point::Below(to) };
        let mut slots = Vec::new();
        let mut ahead = ReadAhead::new(lookups.pager, to, order);
        let start = if order.is_lt() { first } else { last };
        let mut span = self.span(txn, lookups, start, &mut slots)?;
        while !in_order(span.group.range(from, to), order).any(|(key, value)| visit(key, value) == Walk::Stop) {
            let next = match order.is_lt() {
                true => span.end.as_deref().filter(|end| last.reaches(end)).map(Point::At),
                false => (!first.reaches(&span.start)).then_some(Point::Below(&span.start)),
            };
            let Some(next) = next else { return Ok(Walk::On) };
            let next = self.span(txn, lookups, next, &mut slots)?;
            let (lower, upper) = if order.is_lt() { (&span, &next) } else { (&next, &span) };
            if !lower.is_end_verified || lower.end.as_ref() != Some(&upper.start) {
                return Err(damaged());
            }
            span = next;
            if let Some(Slot { bound, group }) = slots.first() {
                ahead.at_block(group, || self.following(txn, bound, from, to, order))?;
            }
        }
        Ok(Walk::Stop)
    }

    /// The blocks that start in a range and that a walk reaches after the one with this bound. Their pages are not read.
    fn following<'t>(
        self,
        txn: &'t RoTxn<'_>,
        bound: &[u8],
        from: &[u8],
        to: &[u8],
        order: Ordering,
    ) -> heed::Result<Box<dyn Iterator<Item = heed::Result<Stored<'t>>> + 't>> {
        let own = self.key(bound);
        let start = self.key(from);
        let end = if to.is_empty() { vec![self.prefix() + 1] } else { self.key(to) };
        Ok(match order.is_lt() {
            true => Box::new(self.db.range(txn, &(Bound::Excluded(&own[..]), Bound::Excluded(&end[..])))?),
            false => Box::new(self.db.rev_range(txn, &(Bound::Included(&start[..]), Bound::Excluded(&own[..])))?),
        })
    }

    /// The span that contains a point. `slots` keeps the block that a walk is in.
    fn span<'t>(
        self,
        txn: &'t RoTxn<'_>,
        Lookups { recent, .. }: &Lookups<'_>,
        point: Point<'_>,
        slots: &mut Vec<Slot<'t>>,
    ) -> heed::Result<Arc<Span>> {
        if let Some(span) = recent.find(self.table, point) {
            return Ok(span);
        }
        let reached = |slots: &[Slot<'_>]| slots.partition_point(|slot| point.reaches(slot.bound));
        if !(1..slots.len()).contains(&reached(slots)) {
            let block = match point {
                Point::Below(key) if key.len() <= KEY_BYTES_MAX => self.before(txn, &self.key(key))?,
                Point::At(key) | Point::Below(key) => self.block_of(txn, key)?,
                Point::End => self.last(txn)?,
            };
            *slots = block.map_or(Ok(Vec::new()), |block| self.slots(block))?;
        }
        let (below, above) = slots.split_at(reached(slots));
        // The keys before the first block form a span without rows.
        let start = below.last().map_or(Vec::new(), |slot| slot.bound.to_vec());
        let group = below.last().map_or(Ok(Group::default()), |slot| self.group(*slot))?;
        // So do those after a block's last row. Only they need the next block, which is another page.
        let after_rows = || group.range(&[], &[]).next_back().map(|(last, _)| [last, &[0]].concat());
        let span = match above.first().map(|next| next.bound.to_vec()).or_else(after_rows) {
            Some(end) if !point.reaches(&end) => Span { start, end: Some(end), is_end_verified: true, group },
            gap => {
                let (end, is_end_verified) = self.end_of(txn, slots)?;
                Span { start: gap.unwrap_or(start), end, is_end_verified, group: Group::default() }
            }
        };
        // A damaged page can lead to the wrong block.
        if !span.contains(point) || (below.is_empty() && !above.is_empty()) {
            return Err(damaged());
        }
        // In the cache, a wrong end would hide the rows of intact blocks.
        Ok(if span.is_end_verified { recent.keep(self.table, span) } else { Arc::new(span) })
    }

    /// The bound of the block after the one with these groups, and whether a checksum confirms it. LMDB's keys have none.
    fn end_of(self, txn: &RoTxn<'_>, slots: &[Slot<'_>]) -> heed::Result<(Option<Vec<u8>>, bool)> {
        let own = slots.first().map(|slot| slot.bound);
        match self.after(txn, &self.key(own.unwrap_or_default()))? {
            Some(next @ (key, _)) => Ok((Some(key[1..].to_vec()), self.slots(next).is_ok())),
            None if self.last(txn)?.map(|(key, _)| &key[1..]) == own => Ok((None, true)),
            None => Err(damaged()),
        }
    }

    fn last<'t>(self, txn: &'t RoTxn<'_>) -> heed::Result<Option<Stored<'t>>> {
        self.before(txn, &[self.prefix() + 1])
    }

    pub(super) fn slots(self, (key, bytes): Stored<'_>) -> heed::Result<Vec<Slot<'_>>> {
        block::parse(self.table, bytes).filter(|slots| *slots[0].bound == key[1..]).ok_or_else(damaged)
    }

    pub(super) fn group(self, slot: Slot<'_>) -> heed::Result<Group> {
        Group::decode(self.table, slot.group).ok_or_else(damaged)
    }

    fn prefix(self) -> u8 {
        128 + self.table as u8
    }

    /// The key of a block with this bound. One that is too long is truncated: no row lies between the two.
    pub(super) fn key(self, bound: &[u8]) -> Vec<u8> {
        [&[self.prefix()], &bound[..bound.len().min(KEY_BYTES_MAX)]].concat()
    }

    /// The only block that can have a row.
    pub(crate) fn block_of<'t>(self, txn: &'t RoTxn<'_>, row: &[u8]) -> heed::Result<Option<Stored<'t>>> {
        Ok(self.own(self.db.get_lower_than_or_equal_to(txn, &self.key(row))?))
    }

    pub(super) fn before<'t>(self, txn: &'t RoTxn<'_>, key: &[u8]) -> heed::Result<Option<Stored<'t>>> {
        let found = self.own(self.db.get_lower_than(txn, key)?);
        // With a damaged key, a walk could go in circles.
        if found.is_some_and(|(found, _)| found >= key) { Err(damaged()) } else { Ok(found) }
    }

    pub(super) fn after<'t>(self, txn: &'t RoTxn<'_>, key: &[u8]) -> heed::Result<Option<Stored<'t>>> {
        let found = self.own(self.db.get_greater_than(txn, key)?);
        if found.is_some_and(|(found, _)| found <= key) { Err(damaged()) } else { Ok(found) }
    }

    fn own(self, row: Option<Stored<'_>>) -> Option<Stored<'_>> {
        row.filter(|(key, _)| key.first() == Some(&self.prefix()))
    }
}

fn in_order<T>(mut items: impl DoubleEndedIterator<Item = T>, order: Ordering) -> impl Iterator<Item = T> {
    std::iter::from_fn(move || if order.is_lt() { items.next() } else { items.next_back() })
}
