//! Digests of blocks of the log. Unlike the digest of the tables, hosts can compare them while their vectors differ.
//!
//! Each origin's log is divided into blocks of 1,024 entries. The digest of a block is the sum of its entries' hashes.
//! It is updated in the transaction that appends an entry, and kept for the last `LOG_BLOCKS_KEPT` blocks.
//!
//! A host has a digest only if it appended every entry of the block, so a block that came partly in a snapshot is never
//! compared. To detect that, a running sum records its last entry, and is not continued across a gap.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::replica::digest::row_hash;
use crate::replica::keys;
use crate::replica::rows::{self, Rows, RowsMut, Table, Walk, decode, encode};
use gaggle_base::id::{Digest, EntryId, Origin, Seq};
use gaggle_base::limits;

/// Prefix of the digests of whole blocks; origin and last seq follow. No other key of Meta begins with it.
const BLOCK: &[u8] = b"b";
/// Prefix of the running sums; the origin follows. No other key of Meta begins with it.
const SUM: &[u8] = b"p";

/// The digest of one block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogDigest {
    /// The last entry of the block.
    pub upto: EntryId,
    /// The sum over its entries.
    pub digest: Digest,
}

/// The result of a comparison with another host's digests. Blocks of which this host has no digest are in neither list.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Compared {
    /// Blocks that are the same.
    pub same: Vec<EntryId>,
    /// Blocks that differ.
    pub differing: Vec<EntryId>,
}

/// The sum over a block's entries so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct RunningSum {
    upto: Seq,
    sum: Digest,
}

/// The running sums of the origins that a transaction appends to; none where the beginning of the block is missing.
#[derive(Debug, Clone)]
pub(crate) struct RunningSums {
    block: u64,
    by_origin: BTreeMap<Origin, Option<RunningSum>>,
}

impl RunningSums {
    /// Starts a transaction's sums, for blocks of `block` entries.
    pub(crate) fn new(block: u64) -> Self {
        Self { block, by_origin: BTreeMap::new() }
    }

    /// Adds an entry that was appended to its origin's log.
    pub(crate) fn add(&mut self, rows: &mut dyn RowsMut, id: EntryId, bytes: &[u8]) {
        let EntryId { origin, seq } = id;
        let running = self.by_origin.entry(origin).or_insert_with(|| decode(&rows.get(Table::Meta, &sum_key(origin))?));

        let begins_block = (seq.0 - 1).is_multiple_of(self.block);
        let before = match *running {
            _ if begins_block => Digest::default(),
            Some(RunningSum { upto, sum }) if upto.next() == seq => sum,
            // Earlier entries of this block came in a snapshot, so it gets no digest.
            Some(_) | None => {
                *running = None;
                return;
            }
        };
        let sum = Digest(before.0.wrapping_add(row_hash(Table::Log, &keys::log(id), bytes)));
        *running = Some(RunningSum { upto: seq, sum });

        if seq.0.is_multiple_of(self.block) {
            self.finish_block(rows, id, sum);
        }
    }

    /// Stores the digest of the block that ends at `last`, and drops those that are too old.
    fn finish_block(&self, rows: &mut dyn RowsMut, last: EntryId, digest: Digest) {
        rows.put(Table::Meta, &block_key(last), &encode(&digest));

        let kept = self.block.saturating_mul(limits::LOG_BLOCKS_KEPT);
        if let Some(dropped) = last.seq.0.checked_sub(kept) {
            let from = block_key(EntryId { seq: Seq::ZERO, ..last });
            rows::delete_range(rows, Table::Meta, &from, &block_key(EntryId { seq: Seq(dropped + 1), ..last }));
        }
    }

    /// Drops all digests of an origin. They resume with its next block.
    pub(crate) fn forget(&mut self, rows: &mut dyn RowsMut, origin: Origin) {
        self.by_origin.insert(origin, None);
        rows.delete(Table::Meta, &sum_key(origin));
        let blocks = [BLOCK, &keys::origin(origin)].concat();
        rows::delete_range(rows, Table::Meta, &blocks, &keys::end(&blocks));
    }

    /// Writes the sums, so that the next transaction can continue them.
    pub(crate) fn save(self, rows: &mut dyn RowsMut) {
        for (origin, sum) in self.by_origin {
            if let Some(sum) = sum {
                rows.put(Table::Meta, &sum_key(origin), &encode(&sum));
            }
        }
    }
}

fn sum_key(origin: Origin) -> Vec<u8> {
    [SUM, &keys::origin(origin)].concat()
}

fn block_key(upto: EntryId) -> Vec<u8> {
    [BLOCK, &keys::log(upto)].concat()
}

/// The digests of each origin's complete blocks that end after the given sequence number.
pub fn digests(rows: &dyn Rows, after: &[(Origin, Seq)]) -> Vec<LogDigest> {
    let mut found = Vec::new();
    for (origin, seq) in after {
        let from = keys::after(&block_key(EntryId { origin: *origin, seq: *seq }));
        let origin = *origin;
        let to = keys::end(&[BLOCK, &keys::origin(origin)].concat());
        rows.ascend(Table::Meta, &from, &to, &mut |key, value| {
            let seq = key[BLOCK.len() + keys::ORIGIN..].try_into().map(u64::from_be_bytes);
            if let (Ok(seq), Some(digest)) = (seq, decode(value)) {
                found.push(LogDigest { upto: EntryId { origin, seq: Seq(seq) }, digest });
            }
            Walk::On
        });
    }
    found
}

/// Compares another host's digests with this host's.
pub fn compare(rows: &dyn Rows, theirs: &[LogDigest]) -> Compared {
    let mut compared = Compared::default();
    for LogDigest { upto, digest } in theirs {
        match rows.get(Table::Meta, &block_key(*upto)).and_then(|value| decode::<Digest>(&value)) {
            Some(ours) if ours == *digest => compared.same.push(*upto),
            Some(_) => compared.differing.push(*upto),
            None => {}
        }
    }
    compared
}
