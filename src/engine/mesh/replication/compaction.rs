//! When a primary compacts overwritten records, and purges deleted text.
//!
//! Compaction begins while all hosts are up and agree on the time, so none of them accepts an old request id any more. Its
//! first step waits until every host holds what any of them held then. A host that is away therefore suspends compaction,
//! and its writes merge into whole histories when it returns. A purge is local, and waits for nobody.
//!
//! A [`Compaction`] goes from `Idle` to `Waiting` when its pause is over. It moves to `Persisting` once the step is due
//! and, except in a purge, all hosts hold the step's entries. If they still do not after `COMPACTION_DELAY`, it returns
//! to `Idle`. A commit leads to `Waiting` if there is a further step, and to `Idle` if the pass has finished or failed.
//! So a pass never has more than one step at the store. The store remembers the last pass, so the first step of a new
//! primary may continue that, or only report when it began.

use std::time::Duration;

use crate::mesh::replication::replica_progress::ReplicaProgress;
use crate::service::{WriteId, WriteOutcome};
use crate::social::compaction::CompactionStep;
use gaggle_base::limits;
use gaggle_base::time::{Instant, Now, Wall, micros};

/// The wait before the first step of a purge. If a clock jump has made it due, commits keep the old time until the
/// other hosts confirm the new one, and the purge would find nothing old enough.
const CLOCK_WAIT: Duration = Duration::from_secs(5);

/// What a pass removes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pass {
    /// Overwritten records, at every host, and those that have expired by this time. It may advance only while all hosts
    /// agree.
    Records(Wall),
    /// Text that no reader can get, also if it has expired by this time. The flag says whether all hosts agree.
    Purge(Wall, bool),
}

/// The state of a primary's passes of one kind.
#[derive(Debug)]
pub(crate) enum Compaction {
    /// No pass is running. The pause is measured by the wall clock, because request ids expire by that clock.
    Idle { since: Wall, pause: Duration },
    /// The next step waits until it is due and, except in a purge, until all hosts hold the entries that it covers.
    Waiting { due: Instant, step: CompactionStep },
    /// The store is committing a step.
    Persisting(WriteId),
}

impl Compaction {
    /// The state of a new primary. `place` is the host's index, which staggers the first passes of the hosts.
    pub(crate) fn new(now: Now, place: u32) -> Self {
        Self::Idle { since: now.wall, pause: limits::COMPACTION_DELAY * (place + 1) }
    }

    /// Persists the next step if it is due.
    pub(crate) fn on_tick(
        &mut self,
        now: Now,
        pass: Pass,
        progress: &ReplicaProgress,
        persist: impl FnOnce(CompactionStep) -> WriteId,
    ) {
        match self {
            Self::Idle { since, pause } if now.wall.0.abs_diff(since.0) >= micros(*pause) => {
                let step = match pass {
                    Pass::Records(time) => CompactionStep::first(now.wall, progress.held_by_any()).expiring_by(time),
                    Pass::Purge(time, is_agreed) => {
                        let step = CompactionStep::first_of_purge(now.wall, progress.own().clone()).expiring_by(time);
                        if is_agreed { step } else { step.without_agreement() }
                    }
                };
                let due = if matches!(pass, Pass::Purge(..)) { now.mono + CLOCK_WAIT } else { now.mono };
                *self = Self::Waiting { due, step: step.daily() };
            }
            Self::Waiting { due, step } if now.mono >= *due => {
                let is_everywhere = progress.own().covers(&step.stable) && progress.is_held_by_all(&step.stable);
                if matches!(pass, Pass::Purge(..)) || is_everywhere {
                    *self = Self::Persisting(persist(step.clone()));
                } else if now.mono.since(*due) >= limits::COMPACTION_DELAY {
                    // Some of the entries may have been lost with a disk.
                    *self = Self::new(now, 0);
                }
            }
            Self::Idle { .. } | Self::Waiting { .. } | Self::Persisting(_) => {}
        }
    }

    /// How long ago today's pass began, if this is the outcome with which it ends.
    pub(crate) fn age_at_end(&self, now: Now, id: WriteId, outcome: &WriteOutcome) -> Option<Duration> {
        let (Self::Persisting(own), WriteOutcome::Compacting(next)) = (self, outcome) else { return None };
        if *own != id {
            return None;
        }
        next.ended_pass().map(|began| Duration::from_micros(now.wall.0.saturating_sub(began.0)))
    }

    /// Continues or ends the pass if `id` is its step. `outcome` is `None` if the commit failed.
    pub(crate) fn on_persisted(&mut self, now: Now, id: WriteId, outcome: Option<&WriteOutcome>) {
        if !matches!(self, Self::Persisting(own) if *own == id) {
            return;
        }
        *self = match outcome {
            Some(WriteOutcome::Compacting(next)) => match next.ended_pass() {
                Some(since) => Self::Idle { since, pause: limits::COMPACTION_INTERVAL },
                None => Self::Waiting { due: now.mono + limits::COMPACTION_PAUSE, step: next.clone() },
            },
            Some(_) | None => Self::Idle { since: now.wall, pause: limits::COMPACTION_INTERVAL },
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::id::{HostId, Origin, Seq, VersionVector};
    use gaggle_base::topology::AckLevel;

    #[test]
    fn a_pass_waits_until_every_host_holds_what_any_of_them_held() {
        let [a, b, c]: [HostId; 3] = ["a", "b", "c"].map(|name| name.parse().unwrap());
        let entries: VersionVector = [(Origin { host: b, incarnation: 1 }, Seq(5))].into_iter().collect();
        let mut progress = ReplicaProgress::new(a, vec![a, b, c], AckLevel::Peer, VersionVector::new());
        let now = crate::mesh::testing::at(0);
        let mut compaction = Compaction::Idle { since: now.wall, pause: Duration::ZERO };
        let mut begins = |progress: &ReplicaProgress| {
            compaction.on_tick(now, Pass::Records(now.wall), progress, |_| WriteId(1));
            matches!(compaction, Compaction::Persisting(_))
        };
        progress.on_held(b, &entries);
        assert!(!begins(&progress) && !begins(&progress));
        progress.on_committed(&entries);
        assert!(!begins(&progress));
        progress.on_held(c, &entries);
        assert!(begins(&progress));
    }
}
