//! Adapts the amount of other hosts' data in one commit to the speed of the store.
//!
//! Large commits share their syncs and rewrite fewer pages. But a store that is mostly on disk may need a hundred times as long
//! for the same bytes as one in memory. Its commit would then look like a hung disk, and keep its changed pages in memory.

use std::time::Duration;

use gaggle_base::limits;
use gaggle_base::time::micros;
use gaggle_engine::replica::snapshot::Part;
use gaggle_engine::service::Write;

/// How much longer than a small one a commit should take.
const TARGET: Duration = Duration::from_millis(700);
const _: () = assert!(2 * TARGET.as_millis() < limits::COMMIT_PATIENCE.as_millis());
const BYTES_MIN: usize = limits::BATCH_BYTES_MIN;

/// The bytes that writes have received from other hosts.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Received {
    all: usize,
    /// Those of entries, which also arrive while the host serves.
    entries: usize,
}

impl Received {
    /// These bytes and those of one more write.
    pub(super) fn with(self, write: &Write) -> Self {
        let (entries, rows) = if let Write::Batch(batch) = write {
            (batch.bytes(), 0)
        } else if let Write::Snapshot(Part { bytes, .. }) | Write::Repair(bytes) = write {
            (0, bytes.len())
        } else {
            (0, 0)
        };
        Self { all: self.all + entries + rows, entries: self.entries + entries }
    }
}

/// The limit of the next commit.
#[derive(Debug)]
pub(super) struct CommitSize {
    bytes: usize,
    /// The duration of the last small commit. It is subtracted, because smaller commits do not help against slow syncs.
    fixed_cost: Duration,
}

impl CommitSize {
    pub(super) fn new() -> Self {
        Self { bytes: limits::COMMIT_BYTES_MAX, fixed_cost: Duration::ZERO }
    }

    /// Whether a commit with the bytes `before` may grow to those `after`.
    pub(super) fn allows(&self, before: Received, after: Received) -> bool {
        let is_within = |before, after, max| after == before || after <= max;
        is_within(before.all, after.all, self.bytes)
            && is_within(before.entries, after.entries, limits::COMMIT_BYTES_MAX)
    }

    /// Learns from a commit that has changed the store. The limit falls at once, and rises to at most twice these bytes.
    pub(super) fn on_committed(&mut self, Received { all, .. }: Received, took: Duration) {
        // A message exceeds its size by up to one row.
        self.fixed_cost = if all < 2 * BYTES_MIN { took } else { took.min(self.fixed_cost) };
        let spent = micros(took.saturating_sub(self.fixed_cost));
        let fitting = (all as u64 * micros(TARGET)).checked_div(spent).and_then(|bytes| bytes.try_into().ok());
        self.bytes = self.bytes.max(2 * all).min(fitting.unwrap_or(usize::MAX)).max(BYTES_MIN);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of 16 kB parts in the last of 20 commits, and its duration.
    fn settle(size: &mut CommitSize, sync_ms: u64, part_ms: u64) -> (u64, Duration) {
        let part = Write::Repair(vec![0; BYTES_MIN + 100]);
        let mut commit = |_| {
            let mut received = Received::default().with(&part);
            let mut parts = 1;
            while size.allows(received, received.with(&part)) {
                received = received.with(&part);
                parts += 1;
            }
            let took = Duration::from_millis(sync_ms + parts * part_ms);
            size.on_committed(received, took);
            (parts, took)
        };
        (0..20).map(&mut commit).fold((0, Duration::ZERO), |_, last| last)
    }

    #[test]
    fn commits_are_as_large_as_the_store_can_finish_in_time() {
        let mut size = CommitSize::new();
        assert!(settle(&mut size, 1, 1).0 > 128, "in memory, a commit takes all that waits");
        for part_ms in [10, 100, 300, 1_000, 10] {
            let (parts, took) = settle(&mut size, 5, part_ms);
            assert!(took < limits::COMMIT_PATIENCE && took > TARGET / 2, "{part_ms} ms a part: {parts} in {took:?}");
        }
    }

    #[test]
    fn slow_syncs_do_not_shrink_commits() {
        assert!(settle(&mut CommitSize::new(), 1_500, 2).0 > 128);
    }

    #[test]
    fn other_writes_join_a_commit_that_is_over_the_limit() {
        let size = CommitSize::new();
        let large = Received::default().with(&Write::Repair(vec![0; 1 << 20]));
        assert!(size.allows(large, large.with(&Write::Sweep)));
        assert!(!size.allows(large, large.with(&Write::Repair(vec![0]))));
    }
}
