//! The packed blocks of the store, with their groups and compression.

#[path = "../../src/node/store/lmdb/packed/block.rs"]
mod block;
#[path = "../../src/node/store/lmdb/packed/codec.rs"]
mod codec;
#[path = "../../src/node/store/lmdb/packed/group.rs"]
mod group;

use std::collections::BTreeMap;

use gaggle_engine::replica::rows::Table;

use block::Slot;
use group::{Group, Row};

const TABLE: Table = Table::Posts;
/// With more rows, the directory could outgrow its 16-bit length. The store never builds such a block.
const ROWS_MAX: usize = 200;

/// Treats the input as a damaged block, as a damaged group, and as rows to store.
pub(crate) fn run(bytes: &[u8]) {
    read_block(bytes);
    read_group(bytes);
    round_trip(bytes);
}

/// Reads a block that lacks its checksum. The correct one is added, because a fuzzer would never find it.
fn read_block(bytes: &[u8]) {
    let Some((length, rest)) = bytes.split_first_chunk() else { return };
    let directory = rest.get(..u16::from_le_bytes(*length).into()).unwrap_or(rest);
    let sealed = [&group::checksum(TABLE, directory), bytes].concat();
    let Some(slots) = block::parse(TABLE, &sealed) else { return };
    assert!(!slots.is_empty());
    slots.iter().for_each(|slot| read_group(slot.group));
}

/// Reads every row of a group that lacks its checksum.
fn read_group(bytes: &[u8]) {
    let Some(group) = Group::decode(TABLE, &[&group::checksum(TABLE, bytes), bytes].concat()) else { return };
    let size: usize = group.range(&[], &[]).map(|(key, value)| key.len() + value.len()).sum();
    assert!(size <= bytes.len() * codec::RUN);
}

/// Stores each line as a row, whose first byte gives the length of its key, and reads the rows back.
fn round_trip(bytes: &[u8]) {
    let lines = bytes.split(|byte| *byte == b'\n').filter_map(<[u8]>::split_first).take(ROWS_MAX);
    let sorted: BTreeMap<_, _> =
        lines.filter_map(|(length, row)| row.split_at_checked(usize::from(*length) % 64 + 1)).collect();
    let rows: Vec<Row<'_>> = sorted.into_iter().collect();
    let groups: Vec<_> = rows.chunks(10).map(|rows| (rows, group::encode(TABLE, rows))).collect();
    let slots: Vec<_> = groups.iter().map(|(rows, group)| Slot { bound: rows[0].0, group }).collect();
    let block = block::encode(TABLE, &slots);
    let parsed = block::parse(TABLE, &block).unwrap_or_default();
    assert_eq!(parsed.len(), groups.len());
    for (slot, (rows, _)) in parsed.iter().zip(&groups) {
        let (group, middle) = (Group::decode(TABLE, slot.group).expect("an intact group"), rows.len() / 2);
        assert_eq!(slot.bound, rows[0].0);
        assert_eq!(Vec::from_iter(group.range(&[], rows[middle].0)), rows[..middle]);
        assert_eq!(Vec::from_iter(group.range(rows[middle].0, &[])), rows[middle..]);
    }
}
