//! Schedules and runs repairs, in which a primary compares its replica with another host's and copies what it lacks.
//!
//! Replication trusts version vectors, so it misses a row that a disk has lost, and a *fork*, in which a rolled-back
//! host has reused sequence numbers. A repair is anti-entropy on the rows themselves. It only pulls, but both hosts see
//! a mismatch, so rows travel both ways and neither replica has to be declared correct.
//!
//! A repair starts when
//!
//! - two hosts hold the same entries and have different digests, or the digests of a block of their logs differ,
//! - a peer opens a replication stream, and one of its last common entries is missing here,
//! - a peer has just gained rows in a repair, or a running host notices its own rollback,
//! - an hour has passed since the start of the daily purge, whose schedule survives elections.
//!
//! Digests alone are not enough, because busy hosts rarely hold the same entries at the same moment. Repairs that gain
//! nothing are repeated after a pause that doubles up to ten minutes.
//!
//! At most one repair runs for each peer. It waits either for one response, repeating the request with backoff, or for
//! one commit of fetched rows, and then takes the next query from its [`Round`]. No state outlives an epoch, since a
//! new primary sees the mismatch again. See `docs/design/repair.md`.

pub(crate) mod fork_check;
mod round;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use self::round::{Next, Round};
use crate::mesh::io::{Output, Outputs, WriteSequencer};
use crate::replica::repair::{Finding, RepairQuery, RepairRequest};
use crate::service::{Write, WriteId, WriteOutcome};
use crate::wire::events::{Event, EventKind};
use crate::wire::peer::PeerMessage;
use crate::wire::repair::RepairMessage;
use gaggle_base::id::{EntryId, Epoch, HostId, ProcessId, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Instant;

/// What is needed to compare this replica with another host's.
#[derive(Debug, Clone)]
pub(crate) struct Pairing {
    /// The process that reads this host's store.
    pub(crate) me: ProcessId,
    /// The process that reads the other one.
    pub(crate) relay: ProcessId,
    /// The entries that both hold.
    pub(crate) common: VersionVector,
    /// The blocks of the log whose digests differ. Sequence number 0 means the digest of the state.
    pub(crate) mismatches: Vec<EntryId>,
}

/// A repair that has compared the whole table.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Finished {
    pub(crate) with: HostId,
    /// The mismatches that were known at its start.
    pub(crate) mismatches: Vec<EntryId>,
    /// The number of requests that this replica lacked, wholly or in part.
    pub(crate) gained: u64,
}

/// The repairs of one primary.
#[derive(Debug)]
pub(crate) struct Repairs {
    host: HostId,
    schedules: BTreeMap<HostId, Schedule>,
    running: BTreeMap<HostId, Running>,
    finished: Vec<Finished>,
    last_id: u64,
}

/// When the next repair from one host may start.
#[derive(Debug)]
struct Schedule {
    /// When a repair starts even without a mismatch.
    due: Instant,
    not_before: Instant,
    pause: Duration,
}

/// A repair in progress.
#[derive(Debug)]
struct Running {
    pairing: Pairing,
    round: Round,
    awaited: Awaited,
    gained: u64,
}

/// What a running repair is waiting for.
#[derive(Debug)]
enum Awaited {
    Nothing,
    Response { request: RepairRequest, sent_at: Instant, wait: Duration },
    Commit(WriteId),
}

impl Repairs {
    pub(crate) fn new(now: Instant, epoch: Epoch, host: HostId, hosts: &[HostId]) -> Self {
        let schedule = || Schedule { due: now + limits::REPAIR_ROUTINE_DELAY, not_before: now, pause: Duration::ZERO };
        let schedules = hosts.iter().filter(|other| **other != host).map(|other| (*other, schedule())).collect();
        Self { host, schedules, running: BTreeMap::new(), finished: Vec::new(), last_id: epoch.0 << 32 }
    }

    /// Moves the routine repairs to their time of day, given how long ago today's purge began.
    pub(crate) fn follow_purge(&mut self, now: Instant, age: Duration) {
        let delay = limits::REPAIR_ROUTINE_DELAY;
        let due = now + delay.checked_sub(age).unwrap_or((delay + limits::DAY).saturating_sub(age));
        self.schedules.values_mut().filter(|schedule| schedule.due > now).for_each(|schedule| schedule.due = due);
    }

    /// Schedules a repair soon, because `host` may have rows that this one lacks.
    pub(crate) fn on_hint(&mut self, now: Instant, host: HostId) {
        if let Some(schedule) = self.schedules.get_mut(&host) {
            schedule.due = now;
            schedule.not_before = schedule.not_before.min(now + limits::REPAIR_WAIT);
        }
    }

    /// Starts a repair from a host if one is due, or repeats a request that may be lost. Called about once a second
    /// while that host is reachable.
    pub(crate) fn tick(&mut self, now: Instant, host: HostId, pairing: Pairing, out: &mut Outputs) {
        if let Some(running) = self.running.get_mut(&host) {
            return running.resend_if_due(now, pairing, out);
        }

        let Some(schedule) = self.schedules.get_mut(&host) else { return };
        if now < schedule.not_before {
            return;
        }

        if now >= schedule.due || !pairing.mismatches.is_empty() {
            schedule.due = now + limits::DAY;
            self.running.insert(host, Running { pairing, round: Round::new(), awaited: Awaited::Nothing, gained: 0 });
            self.continue_round(now, host, out);
        } else if now >= schedule.not_before + schedule.pause {
            // No repair was needed for a whole pause, so the backoff ends.
            schedule.pause = Duration::ZERO;
        }
    }

    /// Continues the repair that waits for this response from the local or the remote store.
    pub(crate) fn on_response(
        &mut self,
        now: Instant,
        id: u64,
        finding: Finding,
        writer: &mut WriteSequencer,
        out: &mut Outputs,
    ) {
        let awaited = self.running.iter_mut().find_map(|(host, running)| match &running.awaited {
            Awaited::Response { request, .. } if request.id == id => Some((*host, request.common.clone(), running)),
            Awaited::Response { .. } | Awaited::Nothing | Awaited::Commit(_) => None,
        });
        let Some((host, common, running)) = awaited else { return };

        match running.round.on_finding(finding) {
            // Both sides must leave out the same entries.
            Next::Compare(query) => self.request(now, host, common, query, out),
            Next::Merge(chunk) => running.awaited = Awaited::Commit(writer.persist(Write::Repair(chunk), out)),
            Next::Continue => self.continue_round(now, host, out),
            Next::Abandon => self.abandon(now, host, out),
        }
    }

    /// Continues the repair that waits for this write. `outcome` is `None` if the disk was full.
    pub(crate) fn on_outcome(&mut self, now: Instant, id: WriteId, outcome: Option<&WriteOutcome>, out: &mut Outputs) {
        let awaits = |running: &Running| matches!(running.awaited, Awaited::Commit(awaited) if awaited == id);
        let Some((&host, running)) = self.running.iter_mut().find(|(_, running)| awaits(running)) else {
            if let Some(&WriteOutcome::Repaired(gained @ 1..)) = outcome
                && self.finished.iter().all(|one| one.gained == 0)
            {
                // The rows came from outside a repair and reached only this host, so the others need a hint.
                self.finished.push(Finished { with: self.host, mismatches: Vec::new(), gained });
            }
            return;
        };

        if let Some(WriteOutcome::Repaired(gained)) = outcome {
            running.gained += gained;
            self.continue_round(now, host, out);
        } else {
            tracing::warn!(%host, ?outcome, "cannot store the rows of a repair");
            self.abandon(now, host, out);
        }
    }

    /// Takes the repairs that have finished, and truncates the logs whose digests differed.
    pub(crate) fn take_finished(&mut self, writer: &mut WriteSequencer, out: &mut Outputs) -> Vec<Finished> {
        let mut forked = VersionVector::new();
        self.finished.iter().flat_map(|one| &one.mismatches).for_each(|block| forked.raise(block.origin, block.seq));
        if !forked.is_empty() {
            writer.persist(Write::TruncateFork(forked), out);
        }
        std::mem::take(&mut self.finished)
    }

    /// Sends the next query, or finishes the repair if none is left.
    fn continue_round(&mut self, now: Instant, host: HostId, out: &mut Outputs) {
        let Some(running) = self.running.get_mut(&host) else { return };
        let common = running.pairing.common.clone();
        if let Some(query) = running.round.next_query() {
            return self.request(now, host, common, query, out);
        }

        let Some(Running { pairing, gained, .. }) = self.running.remove(&host) else { return };
        let finished = Finished { with: host, mismatches: pairing.mismatches, gained };
        // A mismatch lasts until the other host has pulled too. Do not record the fruitless repeats until then.
        let is_first = self.schedules.get(&host).is_some_and(|schedule| schedule.pause.is_zero());
        if gained > 0 || (is_first && !finished.mismatches.is_empty()) {
            self.record(&finished, out);
        }

        self.pause(now, host, gained);
        self.finished.push(finished);
    }

    fn request(&mut self, now: Instant, host: HostId, common: VersionVector, query: RepairQuery, out: &mut Outputs) {
        let Some(running) = self.running.get_mut(&host) else { return };
        self.last_id += 1;
        let request = RepairRequest { id: self.last_id, common, query };
        send(&running.pairing, &request, out);
        running.awaited = Awaited::Response { request, sent_at: now, wait: limits::REPAIR_WAIT };
    }

    /// Ends a repair that cannot continue. It starts again after a pause.
    fn abandon(&mut self, now: Instant, host: HostId, out: &mut Outputs) {
        let Some(Running { pairing, gained, .. }) = self.running.remove(&host) else { return };
        if gained > 0 {
            self.record(&Finished { with: host, mismatches: pairing.mismatches, gained }, out);
        }
        self.on_hint(now, host);
        self.pause(now, host, gained);
    }

    /// Delays the next repair from `host`, with exponential backoff if this one gained nothing.
    fn pause(&mut self, now: Instant, host: HostId, gained: u64) {
        if let Some(schedule) = self.schedules.get_mut(&host) {
            schedule.pause = if gained > 0 { limits::REPAIR_WAIT } else { doubled(schedule.pause) };
            schedule.not_before = now + schedule.pause;
        }
    }

    /// Adds the repair to the cluster's event history.
    fn record(&self, Finished { with, mismatches, gained }: &Finished, out: &mut Outputs) {
        let host = self.host;
        let found = match mismatches.iter().find(|block| block.seq > Seq::ZERO) {
            Some(EntryId { origin, seq }) => {
                format!("{host} and {with} held different entries of {origin} in the block that ends at {}", seq.0)
            }
            None => format!("the replicas of {host} and {with} differed"),
        };
        let done = match gained {
            0 => format!("compared them: {host} lacked no write"),
            1 => format!("copied 1 write from {with}"),
            _ => format!("copied {gained} writes from {with}"),
        };
        out.push(Output::Record(Event::new(EventKind::Repair, found, done)));
    }
}

impl Running {
    /// Adopts the current pairing, and repeats the request if its response is overdue or the other relay has changed.
    fn resend_if_due(&mut self, now: Instant, current: Pairing, out: &mut Outputs) {
        let has_moved = self.pairing.relay != current.relay;
        self.pairing.relay = current.relay;
        self.pairing.common = current.common;

        if let Awaited::Response { request, sent_at, wait } = &mut self.awaited
            && (has_moved || now >= *sent_at + *wait)
        {
            *sent_at = now;
            *wait = doubled(*wait);
            send(&self.pairing, request, out);
        }
    }
}

fn doubled(wait: Duration) -> Duration {
    (wait * 2).clamp(limits::REPAIR_WAIT, limits::REPAIR_WAIT_MAX)
}

/// Sends a request to the process that evaluates it: summaries are computed locally, and all else by the other host.
fn send(pairing: &Pairing, request: &RepairRequest, out: &mut Outputs) {
    let to = if matches!(request.query, RepairQuery::Summarize(..)) { pairing.me } else { pairing.relay };
    out.push(Output::Send { to, message: PeerMessage::Repair(RepairMessage::Request(request.clone())) });
}
