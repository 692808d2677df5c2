//! What the lookups of one transaction share.

use super::recent::Recent;
use crate::store::lmdb::read_ahead::Pager;
use crate::store::lmdb::runahead::{PASSES_MAX, Runahead};

/// A transaction's cache of groups, and its ways to avoid waiting for the disk.
#[derive(Default)]
pub(in crate::store::lmdb) struct Lookups<'a> {
    pub(in crate::store::lmdb) recent: Recent,
    /// Without it, nothing is read ahead.
    pub(in crate::store::lmdb) pager: Option<&'a Pager>,
    /// The current pass, if it may skip blocks.
    pub(in crate::store::lmdb) runahead: Option<Runahead>,
}

impl Lookups<'_> {
    /// Begins the pass with this number, counted from zero. Returns whether it may be incomplete.
    pub(in crate::store::lmdb) fn begin_pass(&mut self, number: usize) -> bool {
        self.runahead = (number < PASSES_MAX && self.pager.is_some_and(Pager::is_on_disk)).then(Runahead::default);
        self.runahead.is_some()
    }

    /// Ends a pass, and returns whether its result is valid. If not, it reads the blocks that the pass has skipped.
    pub(in crate::store::lmdb) fn end_pass(&mut self) -> bool {
        let Some((pass, pager)) = self.runahead.take().filter(|pass| !pass.is_complete()).zip(self.pager) else {
            return true;
        };
        pager.fetch_scattered(&pass.into_skipped());
        false
    }
}
