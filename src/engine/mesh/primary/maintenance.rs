//! Schedules the writes that no client asks for, and that keep a store small and complete.
//!
//! | job | what it does | when |
//! |---|---|---|
//! | cut | truncates the log | after a commit |
//! | sweep | removes the rows of entries that no host holds any more | after a commit or a report of another host |
//! | index | builds local indexes | likewise, if no sweep is needed |
//! | trim | removes expired posts, at every host | on the schedule of [`Trimming`] |
//! | compaction | removes overwritten records, at every host | daily, see [`Compaction`] |
//! | purge | removes deleted text from this host's log | daily |
//!
//! Each job works in small steps, so that clients' writes are committed in between. None of this state outlives an
//! epoch: a new primary finds the remaining work in the store.

use std::time::Duration;

use super::free_space::FreeSpace;
use super::settings::PrimarySettings;
use crate::mesh::io::{Outputs, WriteSequencer};
use crate::mesh::replication::compaction::{Compaction, Pass};
use crate::mesh::replication::replica_progress::ReplicaProgress;
use crate::mesh::replication::retention::{Agreement, Retention, Trimming};
use crate::replica::meta::StoreState;
use crate::replica::trim::RetentionLimits;
use crate::service::{Write, WriteId, WriteOutcome};
use gaggle_base::id::VersionVector;
use gaggle_base::limits;
use gaggle_base::time::{Instant, Now, Wall};

/// The state of sweeping and indexing, which have at most one step at the store between them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scan {
    Idle,
    /// The store has this step.
    Persisting(WriteId),
    /// The store has rejected a step. It has met a damaged row, which an immediate retry would probably meet again.
    Paused {
        until: Instant,
    },
}

/// The maintenance of one primary.
#[derive(Debug)]
pub(super) struct Maintenance {
    elected_at: Instant,
    retention: Retention,
    /// How far the store was asked to cut the log. It may not have done so yet.
    cut: VersionVector,
    scan: Scan,
    trimming: Trimming,
    /// This host's vector after the last trim. The next trim waits until all hosts hold it.
    trimmed: VersionVector,
    compaction: Compaction,
    purge: Compaction,
}

impl Maintenance {
    pub(super) fn new(now: Now, settings: &PrimarySettings, store: &StoreState) -> Self {
        let place = settings.place();
        Self {
            elected_at: now.mono,
            retention: settings.retention,
            cut: VersionVector::new(),
            scan: Scan::Idle,
            trimming: Trimming::new(now.mono, settings.posts, place, store.trim),
            trimmed: VersionVector::new(),
            compaction: Compaction::new(now, place),
            purge: Compaction::new(now, 0),
        }
    }

    /// Notes which steps a commit has finished. If today's purge ends with it, returns how long ago that began.
    pub(super) fn on_persisted(
        &mut self,
        now: Now,
        outcomes: &[(WriteId, WriteOutcome)],
        store: &StoreState,
    ) -> Option<Duration> {
        let mut purge_age = None;
        for (id, outcome) in outcomes {
            purge_age = purge_age.or(self.purge.age_at_end(now, *id, outcome));
            self.purge.on_persisted(now, *id, Some(outcome));
            self.compaction.on_persisted(now, *id, Some(outcome));
            if self.scan == Scan::Persisting(*id) {
                let is_done = *outcome == WriteOutcome::Done;
                self.scan = if is_done { Scan::Idle } else { Scan::Paused { until: now.mono + limits::TIDY_PAUSE } };
            }
        }

        // The pause needs no timer, because the next step is not urgent.
        if matches!(self.scan, Scan::Paused { until } if now.mono >= until) {
            self.scan = Scan::Idle;
        }

        self.cut.merge(&store.cut);
        if self.trimming.on_committed(now.mono, store.trim) {
            self.trimmed.clone_from(&store.vector);
        }
        purge_age
    }

    /// Forgets the steps in a commit that has failed for lack of space.
    pub(super) fn on_full(&mut self, now: Now, writes: &[WriteId], store: &StoreState) {
        self.cut.clone_from(&store.cut);
        for id in writes {
            self.purge.on_persisted(now, *id, None);
            self.compaction.on_persisted(now, *id, None);
            if self.scan == Scan::Persisting(*id) {
                self.scan = Scan::Idle;
            }
        }
    }

    /// Truncates the log as far as retention allows.
    pub(super) fn cut_log(
        &mut self,
        now: Instant,
        progress: &ReplicaProgress,
        writer: &mut WriteSequencer,
        out: &mut Outputs,
    ) {
        if let Some(cut) = progress.next_cut(self.retention, &self.cut, now.since(self.elected_at)) {
            self.cut.merge(&cut);
            writer.persist(Write::Truncate(cut), out);
        }
    }

    /// Starts the next step of a sweep, or else of indexing, if one is needed.
    pub(super) fn sweep_or_index(
        &mut self,
        store: &StoreState,
        progress: &ReplicaProgress,
        space: &FreeSpace,
        writer: &mut WriteSequencer,
        out: &mut Outputs,
    ) {
        if self.scan != Scan::Idle {
            return;
        }

        // A sweep needs an origin, because it recreates lost deletes as entries of this host.
        if !store.unheld.is_empty() && store.origin.is_some() && progress.is_lost(&store.unheld) {
            self.scan = Scan::Persisting(writer.persist(Write::Sweep, out));
        } else if store.is_index_due && space.is_enough() {
            self.scan = Scan::Persisting(writer.persist(Write::Index, out));
        }
    }

    /// Starts the next step of the purge, if it is due.
    pub(super) fn purge(
        &mut self,
        now: Now,
        pass: Pass,
        progress: &ReplicaProgress,
        writer: &mut WriteSequencer,
        out: &mut Outputs,
    ) {
        self.purge.on_tick(now, pass, progress, |step| writer.persist(Write::Compact(step), out));
    }

    /// Starts the next step of compaction, if it is due. Transient records expire by `measured`.
    pub(super) fn compact(
        &mut self,
        now: Now,
        measured: Wall,
        progress: &ReplicaProgress,
        writer: &mut WriteSequencer,
        out: &mut Outputs,
    ) {
        let pass = Pass::Records(measured);
        self.compaction.on_tick(now, pass, progress, |step| writer.persist(Write::Compact(step), out));
    }

    /// The limits for a trim, if one is due and allowed. `steady` is how long the clock has run without a jump.
    pub(super) fn take_due_trim(
        &mut self,
        now: Now,
        agreement: Agreement,
        steady: Duration,
        progress: &ReplicaProgress,
        space: &FreeSpace,
    ) -> Option<RetentionLimits> {
        if !self.trimming.is_due(now.mono) {
            return None;
        }

        // A full host does not wait for the others. Full hosts reject each other's entries, so they would deadlock.
        let must_wait = agreement == Agreement::All && space.is_enough() && !progress.is_held_by_all(&self.trimmed);
        let agreement = if must_wait { Agreement::NotYet } else { agreement };
        let mut keep = self.trimming.on_timeout(now, agreement, steady)?;

        // Each entry that is on its way may delete a post that is counted here.
        let coming = if space.takes_entries() { progress.lacking() } else { 0 };
        keep.posts = keep.posts.map(|count| count.saturating_add(coming));
        Some(keep)
    }

    /// When the next trim is due.
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.trimming.poll_timeout()
    }
}
