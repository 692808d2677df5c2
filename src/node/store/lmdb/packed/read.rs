//! Finds and visits packed rows.

use std::cell::RefCell;
use std::cmp::Ordering;
use std::rc::Rc;

use heed::types::Bytes;
use heed::{Database, MdbError, RoTxn};

use super::block::{self, Slot};
use super::group::Group;
use gaggle_engine::service::rows::{self, Table, Walk};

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

/// The groups that a transaction has read last. Its next lookup is often in one of them, and then needs no seek.
#[derive(Default)]
pub(crate) struct Recent(RefCell<[Option<Rc<Group>>; 16]>);

impl Recent {
    fn find(&self, table: Table, from: &[u8], to: &[u8]) -> Option<Rc<Group>> {
        let mut groups = self.0.borrow_mut();
        let at = groups.iter().position(|group| group.as_ref().is_some_and(|group| group.spans(table, from, to)))?;
        groups[..=at].rotate_right(1);
        groups[0].clone()
    }

    fn keep(&self, group: Rc<Group>) -> Rc<Group> {
        let mut groups = self.0.borrow_mut();
        groups.rotate_right(1);
        Rc::clone(groups[0].insert(group))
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
    pub(crate) fn get(self, txn: &RoTxn<'_>, recent: &Recent, key: &[u8]) -> heed::Result<Option<Vec<u8>>> {
        let value =
            |group: Rc<Group>| group.range(key, &[]).next().filter(|row| row.0 == key).map(|row| row.1.to_vec());
        if let Some(group) = recent.find(self.table, key, key) {
            return Ok(value(group));
        }
        let Some(block) = self.block_of(txn, key)? else { return Ok(None) };
        let slot = self.slots(block)?.into_iter().rfind(|slot| slot.bound <= key).ok_or_else(damaged)?;
        Ok(value(recent.keep(self.group(slot)?)))
    }

    /// Whether the first block is there. LMDB can take a page of garbage for one without the key.
    pub(crate) fn has_blocks(self, txn: &RoTxn<'_>) -> heed::Result<bool> {
        Ok(self.own(self.db.get_greater_than_or_equal_to(txn, &self.key(&[]))?).is_some())
    }

    /// Visits the rows with `from <= key < to` (`to` empty: to the end), such that each has this order to the next.
    pub(crate) fn walk(
        self,
        txn: &RoTxn<'_>,
        recent: &Recent,
        (from, to): (&[u8], &[u8]),
        order: Ordering,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk,
    ) -> heed::Result<Walk> {
        let mut stops_in =
            |group: &Group| in_order(group.range(from, to), order).any(|(key, value)| visit(key, value) == Walk::Stop);
        if let Some(group) = recent.find(self.table, from, to) {
            return Ok(if stops_in(&group) { Walk::Stop } else { Walk::On });
        }
        let is_below_end = |key: &[u8]| to.is_empty() || key < to;
        let mut next = match order.is_lt() {
            true => self.block_of(txn, from)?.map_or_else(|| self.after(txn, &self.key(from)), |one| Ok(Some(one)))?,
            false if to.is_empty() => self.before(txn, &[self.prefix() + 1])?,
            false => self.block_of(txn, to)?,
        };
        while let Some(block @ (key, _)) = next {
            let slots = self.slots(block)?;
            let (start, end) = (
                slots.partition_point(|slot| slot.bound <= from),
                slots.partition_point(|slot| is_below_end(slot.bound)),
            );
            let mut is_last = if order.is_lt() { end < slots.len() } else { start > 0 };
            for slot in in_order(slots[start.saturating_sub(1).min(end)..end].iter(), order) {
                let group = recent.keep(self.group(*slot)?);
                if stops_in(&group) {
                    return Ok(Walk::Stop);
                }
                is_last |= order.is_lt() && !is_below_end(group.last_key());
            }
            next = match order.is_lt() {
                _ if is_last => None,
                true => self.after(txn, key)?.filter(|(key, _)| is_below_end(&key[1..])),
                false => self.before(txn, key)?,
            };
        }
        Ok(Walk::On)
    }

    pub(super) fn slots(self, (key, bytes): Stored<'_>) -> heed::Result<Vec<Slot<'_>>> {
        block::parse(self.table, bytes).filter(|slots| *slots[0].bound == key[1..]).ok_or_else(damaged)
    }

    pub(super) fn group(self, slot: Slot<'_>) -> heed::Result<Rc<Group>> {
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
    pub(super) fn block_of<'t>(self, txn: &'t RoTxn<'_>, row: &[u8]) -> heed::Result<Option<Stored<'t>>> {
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
