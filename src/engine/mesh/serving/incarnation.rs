//! Decides whether a primary continues its host's log, or starts a new one.
//!
//! While a whole host is down, its disk may be rolled back, and its next entries would then reuse sequence numbers. So
//! its first primary begins `Leading` by asking the other hosts what they hold of its log. It continues that log only
//! if all of them respond in time and none holds more. Otherwise it starts a new *incarnation*: a log under another
//! origin (see [`super::origins`]). So does a host with an empty disk or a restored backup, and one that finds another host in
//! its timestamp lane (`Origin::lane`). Later primaries learn from their siblings that the incarnation is settled, so
//! an ordinary failover waits for no other host.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Incarnation, Leadership, Serving, State};
use crate::mesh::cluster::membership::Membership;
use crate::mesh::io::{Output, Outputs};
use crate::mesh::primary::Primary;
use crate::service::{Committed, WriteId};
use crate::wire::heartbeat::HostView;
use crate::wire::peer::PeerMessage;
use crate::wire::repair::RepairMessage;
use gaggle_base::id::{HostId, ProcessId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Instant, Now};

/// Other hosts report more of this host's log than the primary knows of. The result of a commit may merely be late. But
/// if they still hold more when a barrier returns, this machine was rolled back.
#[derive(Debug)]
pub(super) struct RollbackCheck {
    barrier: WriteId,
    reported: BTreeMap<HostId, VersionVector>,
}

/// The progress of asking the other hosts what they hold of this host's log.
#[derive(Debug)]
pub(super) struct Comparison {
    pub(super) since: Instant,
    pub(super) ask_again: Instant,
    pub(super) answered: BTreeSet<HostId>,
}

/// The interval at which `VectorRequest` is repeated, since connections may not be up yet.
pub(super) const ASK_AGAIN: Duration = Duration::from_millis(50);

impl Serving {
    /// Requests the vectors of the hosts that have not responded yet.
    pub(super) fn request_vectors(&self, members: &Membership, out: &mut Outputs) {
        let Some(comparison) = self.leadership().and_then(|leadership| leadership.comparison.as_ref()) else { return };
        for (host, processes) in self.others.iter().filter(|(host, _)| !comparison.answered.contains(host)) {
            let serving = members.view(*host).and_then(HostView::serving);
            let asked = processes.iter().filter(|id| serving.is_none_or(|serving| serving == **id));
            out.extend(asked.map(|to| Output::Send { to: *to, message: PeerMessage::VectorRequest }));
        }
    }

    /// Passes another host's vector to the primary, unless it suggests that this host was rolled back.
    pub(crate) fn on_held(&mut self, host: HostId, vector: &VersionVector, out: &mut Outputs) {
        let Some(leadership) = self.leadership_mut() else { return };
        if let Some(confirmation) = &mut leadership.confirmation {
            confirmation.on_held(host, vector);
        }

        let is_settled = leadership.comparison.is_none() && leadership.primary.is_origin_committed();
        if is_settled && leadership.holds_more(vector) {
            // They do not count as copies yet: they may be other entries with the same ids.
            let check = leadership.rollback_check.get_or_insert_with(|| RollbackCheck {
                barrier: leadership.primary.commit_barrier(out),
                reported: BTreeMap::new(),
            });
            check.reported.insert(host, vector.clone());
            return;
        }

        if leadership.comparison.is_some() {
            // Vectors from the relay count too, since the direct responses may not arrive in time.
            leadership.catch_up.wanted.merge(vector);
        }
        leadership.primary.on_held(host, vector, out);
        self.resume_retired_origin(out);
    }

    /// Passes a commit to the primary, and concludes a pending rollback check.
    ///
    /// If another host still holds more of this host's log, the running machine was reverted, for example to a VM
    /// snapshot. It then starts a new incarnation, so that new entries do not reuse the ids of the forgotten ones.
    pub(crate) fn on_persisted(&mut self, now: Now, committed: Committed, out: &mut Outputs) {
        let State::Leading(leadership) = &mut self.state else { return };
        // If the barrier failed on a full disk, any later write serves as one.
        let check =
            leadership.rollback_check.take_if(|check| committed.outcomes.iter().any(|(id, _)| *id >= check.barrier));

        leadership.primary.on_persisted(now, committed, out);
        leadership.notice_rollback(self.settings.host, out);

        let is_rolled_back = check.is_some_and(|check| self.conclude_rollback_check(&check, out));
        if is_rolled_back || self.has_wrong_lane() {
            let refusal = self.not_serving();
            if let Some(primary) = self.primary_mut() {
                primary.reject_open_requests(&refusal, out);
            }
            self.begin_incarnation(out);
        }

        self.resume_retired_origin(out);
        self.note_incarnation();
    }

    /// Returns whether this machine was rolled back. If not, the reported vectors count as copies after all.
    fn conclude_rollback_check(&mut self, check: &RollbackCheck, out: &mut Outputs) -> bool {
        let State::Leading(leadership) = &mut self.state else { return false };
        if !check.reported.values().any(|vector| leadership.holds_more(vector)) {
            for (host, vector) in &check.reported {
                leadership.primary.on_held(*host, vector, out);
            }
            return false;
        }

        Leadership::record_rollback(self.settings.host, out);
        leadership.confirmation = None;
        for (host, vector) in &check.reported {
            // This host may have reused sequence numbers already, which only a repair can mend.
            out.push(Output::Send { to: self.me, message: PeerMessage::Repair(RepairMessage::Hint(*host)) });
            leadership.catch_up.wanted.merge(vector);
        }
        true
    }

    /// Handles a host's response to `VectorRequest`.
    pub(crate) fn on_vector(&mut self, now: Instant, host: HostId, vector: VersionVector, out: &mut Outputs) {
        self.on_held(host, &vector, out);
        let Some(leadership) = self.leadership_mut() else { return };
        if let Some(comparison) = &mut leadership.comparison {
            comparison.answered.insert(host);
            leadership.catch_up.on_seen(now, host);
            self.settle_incarnation(now, out);
        }
    }

    /// Whether some host has not responded and still has time to do so.
    fn is_answer_awaited(&self, now: Instant, comparison: &Comparison) -> bool {
        let wait = |processes: &Vec<ProcessId>| {
            let is_linked = processes.iter().any(|process| self.linked.contains(process));
            if is_linked { limits::RECOVERY_WAIT } else { limits::RECOVERY_CONNECT_WAIT }
        };
        let mut silent = self.others.iter().filter(|(host, _)| !comparison.answered.contains(host));
        silent.any(|(_, processes)| now < comparison.since + wait(processes))
    }

    /// Ends the comparison once no response is awaited, and starts a new incarnation unless the old one is safe to
    /// continue.
    pub(super) fn settle_incarnation(&mut self, now: Instant, out: &mut Outputs) {
        let comparison = self.leadership().and_then(|leadership| leadership.comparison.as_ref());
        if comparison.is_some_and(|comparison| self.is_answer_awaited(now, comparison)) {
            return;
        }

        let State::Leading(leadership) = &mut self.state else { return };
        let is_new = leadership.primary.store_state().origin.is_none();
        let is_unconfirmed = leadership.comparison.take().is_some_and(|asked| asked.answered.len() < self.others.len());
        if is_new || is_unconfirmed || leadership.holds_more(&leadership.catch_up.wanted) {
            self.begin_incarnation(out);
        }
        self.note_incarnation();
    }

    /// Notes that the incarnation is settled, once the store has begun it.
    pub(crate) fn note_incarnation(&mut self) {
        // If a sibling learned of this before the commit and took over, it would continue the old origin. The model in
        // tests/models finds that bug.
        if self.open_epoch().is_some() && self.primary().is_some_and(Primary::is_origin_committed) {
            self.incarnation = Incarnation::Settled;
        }
    }

    /// Records a sibling's report that the host has been running ever since its incarnation was settled.
    pub(crate) fn on_incarnation_settled(&mut self) {
        self.incarnation = Incarnation::Settled;
    }

    /// Whether this host's next primaries need not ask other hosts.
    pub(crate) fn is_incarnation_settled(&self) -> bool {
        self.incarnation == Incarnation::Settled
    }
}
