//! Detects a fork as soon as two hosts connect.
//!
//! A log forks when its host is rolled back and reuses sequence numbers for different entries. Digests reveal that too,
//! but busy hosts may not have comparable digests for a long time. So when a replication stream opens, the receiver
//! requests fingerprints of the last entries that both should hold (`Fingerprint`), and looks them up in its own tables
//! (`Verify`). If one is missing, it starts a repair. Replication waits for neither the check nor the repair.

use std::collections::BTreeMap;

use crate::mesh::io::{Output, Outputs};
use crate::replica::repair::{Finding, RepairQuery, RepairRequest};
use crate::wire::peer::{PeerMessage, SenderMessage};
use crate::wire::repair::RepairMessage;
use gaggle_base::id::{Epoch, HostId, ProcessId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Instant;

/// A comparison of the last common entries.
#[derive(Debug)]
struct Check {
    request: RepairRequest,
    relay: ProcessId,
    sent_at: Instant,
}

/// The unfinished checks of one primary.
#[derive(Debug)]
pub(crate) struct ForkChecks {
    checks: BTreeMap<HostId, Check>,
    last_id: u64,
}

impl ForkChecks {
    /// Starts with no checks. Their requests use the upper half of the epoch's ids, and repairs use the lower half.
    pub(crate) fn new(epoch: Epoch) -> Self {
        Self { checks: BTreeMap::new(), last_id: epoch.0 << 32 | 1 << 31 }
    }

    /// Starts a check if a stream opens, or repeats a request that may be lost. `held` is this host's vector.
    pub(crate) fn on_message(
        &mut self,
        now: Instant,
        relay: ProcessId,
        host: HostId,
        message: &SenderMessage,
        held: &VersionVector,
        out: &mut Outputs,
    ) {
        if *message == SenderMessage::Open {
            self.last_id += 1;
            // An unfinished check keeps its request. Entries that arrived since then are from the sender's branch, so
            // they would match and hide the fork.
            let query = RepairQuery::Fingerprint(limits::FORK_CHECK_ENTRIES);
            let request = RepairRequest { id: self.last_id, common: held.clone(), query };
            self.checks.entry(host).or_insert(Check { request, relay, sent_at: now }).send(now, relay, out);
        } else if let Some(check) =
            self.checks.get_mut(&host).filter(|one| now >= one.sent_at + limits::REPAIR_WAIT / 2)
        {
            check.send(now, relay, out);
        }
    }

    /// Repeats the requests to a peer that has reconnected, since they may have been lost.
    pub(crate) fn on_link_up(&self, peer: ProcessId, out: &mut Outputs) {
        let checks = self.checks.values().filter(|check| check.relay == peer);
        checks.for_each(|check| send(peer, check.request.clone(), out));
    }

    /// Handles the result of either step of a check. Returns the other host if it is on a different branch.
    pub(crate) fn on_response(
        &mut self,
        me: ProcessId,
        id: u64,
        finding: &Finding,
        out: &mut Outputs,
    ) -> Option<HostId> {
        let host = *self.checks.iter().find(|(_, check)| check.request.id == id)?.0;
        if let Finding::Summary(theirs, _) = finding {
            let query = RepairQuery::Verify(theirs.clone());
            send(me, RepairRequest { id, common: VersionVector::new(), query }, out);
            return None;
        }

        self.checks.remove(&host);
        matches!(finding, Finding::Differing(missing) if !missing.is_empty()).then_some(host)
    }
}

impl Check {
    fn send(&mut self, now: Instant, relay: ProcessId, out: &mut Outputs) {
        self.relay = relay;
        self.sent_at = now;
        send(relay, self.request.clone(), out);
    }
}

fn send(to: ProcessId, request: RepairRequest, out: &mut Outputs) {
    out.push(Output::Send { to, message: PeerMessage::Repair(RepairMessage::Request(request)) });
}
