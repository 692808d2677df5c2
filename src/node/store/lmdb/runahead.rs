//! Overlaps the page faults of one thread, for work that looks up thousands of scattered rows: merging or reading a part of
//! a snapshot, applying a backlog of entries, or a step of an index build.
//!
//! Only the work itself knows its keys, so it runs ahead, as a processor does after a cache miss. A *pass* skips the blocks
//! that may be on disk, as if they had no rows, and notes their pages. Its result is then discarded, the disk reads those pages
//! in parallel, and the work is repeated. The engine is pure and tolerates missing rows, so a discarded pass has no effect.
//!
//! A pass that has skipped nothing is the real one. It waits for the disk while misses are rare, so small transactions and
//! those on cached rows run once.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeSet;

use super::pages::{self, Page};

/// The passes that may skip blocks. The second finds the keys that come from the rows which the first has missed.
pub(super) const PASSES_MAX: usize = 2;
/// A pass waits for so many blocks in any case.
const WAITS_MIN: usize = 16;
/// It also waits for one of so many lookups. Repeating them would take about as long as one read from a fast disk.
const LOOKUPS_PER_WAIT: usize = 16;

/// The state of one pass.
#[derive(Default)]
pub(super) struct Runahead {
    lookups: Cell<usize>,
    /// The thread's major faults at the first unmapped block. Such a block may be cached, and then costs no wait.
    faults_before: OnceCell<usize>,
    skipped: RefCell<BTreeSet<Page>>,
}

impl Runahead {
    /// Whether a lookup must do without the block with these bytes.
    pub(super) fn skips(&self, block: &[u8]) -> bool {
        self.decide(block, Page::is_unmapped, || {
            let faults = pages::major_faults();
            faults.saturating_sub(*self.faults_before.get_or_init(|| faults))
        })
    }

    fn decide(&self, block: &[u8], is_unmapped: impl FnOnce(Page) -> bool, waits: impl FnOnce() -> usize) -> bool {
        self.lookups.update(|lookups| lookups + 1);
        // Another thread may have read it meanwhile, but rows must not appear within a pass.
        if self.has_skipped(block) {
            return true;
        }
        if !is_unmapped(Page::of(block)) {
            return false;
        }
        if self.is_complete() && waits() < WAITS_MIN + self.lookups.get() / LOOKUPS_PER_WAIT {
            return false;
        }
        self.skipped.borrow_mut().extend(Page::all_of(block));
        true
    }

    /// Whether an earlier lookup has skipped this block.
    pub(super) fn has_skipped(&self, block: &[u8]) -> bool {
        self.skipped.borrow().contains(&Page::of(block))
    }

    /// Whether the pass has seen all rows that it has asked for.
    pub(super) fn is_complete(&self) -> bool {
        self.skipped.borrow().is_empty()
    }

    /// The pages that the next pass needs, in order.
    pub(super) fn into_skipped(self) -> Vec<Page> {
        Vec::from_iter(self.skipped.into_inner())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lookups that a pass skips among 1,000, of which one in `period` misses.
    fn skipped(period: usize) -> usize {
        let (pass, size) = (Runahead::default(), rustix::param::page_size());
        let memory = vec![0; 1_000 * size];
        memory
            .chunks(size)
            .enumerate()
            .filter(|(at, page)| pass.decide(&page[..1], |_| at % period == 0, || at / period))
            .count()
    }

    #[test]
    fn a_pass_waits_for_rare_misses_and_skips_frequent_ones() {
        assert_eq!(skipped(LOOKUPS_PER_WAIT), 0);
        assert!(skipped(LOOKUPS_PER_WAIT / 2) > 0);
        assert_eq!(skipped(1), 1_000 - WAITS_MIN - 1);
    }

    #[test]
    fn a_skipped_block_stays_hidden_when_it_arrives() {
        let (pass, block) = (Runahead::default(), [0]);
        let skips = |is_unmapped| pass.decide(&block, |_| is_unmapped, || WAITS_MIN);
        assert!(!skips(false) && pass.is_complete());
        assert!(skips(true) && skips(false));
        assert_eq!(pass.into_skipped(), [Page::of(&block)]);
    }
}
