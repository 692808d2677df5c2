//! Changes packed rows. A group that grows too long splits. A block that overflows first passes groups to its neighbours,
//! which keeps pages fuller than splitting it would.

use std::borrow::Cow;

use heed::{RoTxn, RwTxn};

use super::block::{self, SPACE, Slot};
use super::group::{self, ROW_HEAD_BYTES, Row};
use super::read::{Packed, Stored};

/// The most bytes of rows in a group. Twice as many save only 2% of the disk, and make each lookup slower.
const GROUP_BYTES: usize = 1_280;

/// A key, and its new value or `None` to delete the row.
pub(crate) type Change<'a> = (&'a [u8], Option<&'a [u8]>);

/// The bound and the bytes of a group, which may be new.
type Part<'a> = (Cow<'a, [u8]>, Cow<'a, [u8]>);

/// The key of a block, and its new bytes or `None` to delete it.
type BlockChange = (Vec<u8>, Option<Vec<u8>>);

/// The result of [`Packed::apply`].
#[derive(Default)]
pub(crate) struct Applied<'c> {
    /// By how many rows the table has grown.
    pub(crate) added: i64,
    /// The changes that were not made, because their group is damaged.
    pub(crate) rejected: Vec<Change<'c>>,
}

impl Packed {
    /// Applies changes that are sorted by key.
    pub(crate) fn apply<'c>(self, txn: &mut RwTxn<'_>, mut changes: &[Change<'c>]) -> heed::Result<Applied<'c>> {
        let mut applied = Applied::default();
        while let Some((first, _)) = changes.first() {
            let old = self.block_of(txn, first)?;
            let next = self.after(txn, &self.key(first))?;
            let own = take_below(&mut changes, next.map(|(key, _)| &key[1..]));
            let parts = match old.map(|old| self.slots(old)) {
                None => self.regroup(&[], std::iter::empty(), own, &mut applied),
                Some(Ok(slots)) => self.change_groups(&slots, own, &mut applied),
                Some(Err(_)) => {
                    applied.rejected.extend(own);
                    continue;
                }
            };
            for (key, bytes) in self.repack(txn, old, next, &parts)? {
                // Otherwise LMDB would keep a whole page for a block that has become small.
                self.db.delete(txn, &key)?;
                bytes.map_or(Ok(()), |bytes| self.db.put(txn, &key, &bytes))?;
            }
        }
        Ok(applied)
    }

    /// The groups of a block after its changes.
    fn change_groups<'t, 'c>(
        self,
        slots: &[Slot<'t>],
        mut changes: &[Change<'c>],
        applied: &mut Applied<'c>,
    ) -> Vec<Part<'t>> {
        let mut parts = Vec::with_capacity(slots.len() + 1);
        for (index, slot) in slots.iter().enumerate() {
            let own = take_below(&mut changes, slots.get(index + 1).map(|next| next.bound));
            if let Some(Ok(group)) = own.first().map(|_| self.group(*slot)) {
                parts.extend(self.regroup(slot.bound, group.range(&[], &[]), own, applied));
            } else {
                applied.rejected.extend(own);
                parts.push((slot.bound.into(), slot.group.into()));
            }
        }
        parts
    }

    /// The groups that replace one.
    fn regroup<'r>(
        self,
        mut bound: &'r [u8],
        old: impl Iterator<Item = Row<'r>>,
        changes: &[Change<'r>],
        applied: &mut Applied<'_>,
    ) -> Vec<Part<'static>> {
        let mut old = old.peekable();
        let mut rows = Vec::with_capacity(32);
        for &(key, value) in changes {
            rows.extend(std::iter::from_fn(|| old.next_if(|row| row.0 < key)));
            applied.added += i64::from(value.is_some()) - i64::from(old.next_if(|row| row.0 == key).is_some());
            rows.extend(value.map(|value| (key, value)));
        }
        let bytes = |(key, value): &Row<'_>| ROW_HEAD_BYTES + key.len() + value.len();
        // A list grows at its end, so the groups that it leaves behind should be full.
        let is_appended = old.peek().is_none();
        rows.extend(old);
        let runs = if is_appended { split(&rows, GROUP_BYTES, bytes) } else { split_evenly(&rows, GROUP_BYTES, bytes) };
        let mut parts = Vec::new();
        for (index, run) in runs.iter().enumerate() {
            parts.push((bound.to_vec().into(), group::encode(self.table, run).into()));
            bound = runs.get(index + 1).map_or(&[], |next| separator(run[run.len() - 1].0, next[0].0));
        }
        parts
    }

    /// What replaces a block, given the one after it and its new groups.
    fn repack(
        self,
        txn: &RoTxn<'_>,
        old: Option<Stored<'_>>,
        next: Option<Stored<'_>>,
        parts: &[Part<'_>],
    ) -> heed::Result<Vec<BlockChange>> {
        let mut slots = Vec::from_iter(parts.iter().map(|(bound, group)| Slot { bound, group }));
        let mut replaced = Vec::from_iter(old);
        if let Some((key, _)) = old.filter(|_| slots.iter().map(Slot::bytes).sum::<usize>() > SPACE) {
            for (neighbour, at) in [(next, slots.len()), (self.before(txn, key)?, 0)] {
                if let Some(Ok(more)) = neighbour.map(|block| self.slots(block)) {
                    slots.splice(at..at, more);
                    replaced.extend(neighbour);
                }
            }
        }
        let runs =
            if next.is_none() { split(&slots, SPACE, Slot::bytes) } else { split_evenly(&slots, SPACE, Slot::bytes) };
        let mut changes = Vec::new();
        for run in runs {
            let key = self.key(run[0].bound);
            let bytes = block::encode(self.table, run);
            if replaced.extract_if(.., |old| old.0 == key).next().is_none_or(|old| old.1 != bytes) {
                changes.push((key, Some(bytes)));
            }
        }
        changes.extend(replaced.into_iter().map(|(key, _)| (key.to_vec(), None)));
        Ok(changes)
    }
}

/// Removes the first changes, up to a key or all of them.
fn take_below<'a, 'c>(changes: &mut &'a [Change<'c>], end: Option<&[u8]>) -> &'a [Change<'c>] {
    let taken;
    (taken, *changes) = changes.split_at(changes.partition_point(|(key, _)| end.is_none_or(|end| *key < end)));
    taken
}

/// The shortest start of a key that is above the key before it.
fn separator<'k>(before: &[u8], key: &'k [u8]) -> &'k [u8] {
    &key[..key.len().min(before.iter().zip(key).take_while(|(one, other)| one == other).count() + 1)]
}

/// Splits items into runs of up to `max` bytes, each as long as possible. A larger item is a run of its own.
fn split<T>(mut items: &[T], max: usize, bytes: impl Fn(&T) -> usize) -> Vec<&[T]> {
    let mut runs = Vec::new();
    while !items.is_empty() {
        let mut sum = 0;
        let fitting = items.iter().take_while(|item| {
            sum += bytes(item);
            sum <= max
        });
        runs.extend(items.split_off(..fitting.count().max(1)));
    }
    runs
}

/// Splits items into as many runs as [`split`], and leaves space in each.
fn split_evenly<T>(items: &[T], max: usize, bytes: impl Fn(&T) -> usize) -> Vec<&[T]> {
    let full = split(items, max, &bytes);
    if full.len() <= 1 {
        return full;
    }
    let limits = (items.iter().map(&bytes).sum::<usize>() / full.len()..max).step_by(max / 32);
    limits.map(|limit| split(items, limit, &bytes)).find(|runs| runs.len() == full.len()).unwrap_or(full)
}
