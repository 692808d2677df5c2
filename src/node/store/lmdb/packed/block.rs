//! A block: the consecutive [groups](super::group) that share a page.
//!
//! It is a checksum of the directory like that of a group (4 bytes), the length of the directory (2), the directory, and the
//! groups. For each group, the directory has its length and its lower bound, as postcard encodes a number and bytes.

use super::group::checksum;
use gaggle_base::convert;
use gaggle_engine::replica::rows::Table;

/// The space for groups and their part of the directory. LMDB gives a value of over 2 KiB a page of its own, with a header of
/// 16 bytes. A larger group has a block to itself.
pub(super) const SPACE: usize = 4_096 - 16 - 6;

/// An encoded group in its block.
#[derive(Clone, Copy)]
pub(super) struct Slot<'a> {
    /// The group has the keys from here up to the next group's bound.
    pub(super) bound: &'a [u8],
    pub(super) group: &'a [u8],
}

impl Slot<'_> {
    /// The most that it takes of a block's [`SPACE`].
    pub(super) fn bytes(&self) -> usize {
        4 + self.bound.len() + self.group.len()
    }
}

pub(super) fn encode(table: Table, slots: &[Slot<'_>]) -> Vec<u8> {
    let add = |bytes, slot: &Slot<'_>| convert::append(bytes, &(slot.group.len(), serde_bytes::Bytes::new(slot.bound)));
    let directory = slots.iter().fold(Vec::with_capacity(256), add);
    let sum = checksum(table, &directory);
    let length = directory.len().to_le_bytes();
    Vec::from_iter([&sum, &length[..2], &directory].into_iter().chain(slots.iter().map(|slot| slot.group))).concat()
}

/// The groups of a block, of which it has at least one. `None` if its directory is damaged.
pub(super) fn parse(table: Table, bytes: &[u8]) -> Option<Vec<Slot<'_>>> {
    let (&[sum @ .., low, high], rest) = bytes.split_first_chunk::<6>()?;
    let (mut directory, mut groups) = rest.split_at_checked(u16::from_le_bytes([low, high]).into())?;
    let mut slots = (!directory.is_empty() && sum == checksum(table, directory)).then(|| Vec::with_capacity(12))?;
    while !directory.is_empty() {
        let (length, bound, group);
        ((length, bound), directory) = postcard::take_from_bytes(directory).ok()?;
        (group, groups) = groups.split_at_checked(length)?;
        slots.push(Slot { bound, group });
    }
    Some(slots)
}
