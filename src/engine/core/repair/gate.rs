//! Holds restricted posts back while their sender may be on another branch of a fork (P12).
//!
//! Causal order relies on vectors, which cannot tell two branches apart: a post would pass although the block before it
//! is missing. So when a stream opens, the receiver looks up the sender's last common entries in its own tables. If one is
//! missing, or the sender has gained rows in a repair, the stream stops at its first restricted post or snapshot until this
//! host has repaired from the sender. Other entries do not wait for the check, so failovers take no longer.

use std::collections::BTreeMap;

use crate::core::io::{Output, Outputs};
use crate::service::repair::{Finding, RepairQuery, RepairRequest};
use crate::social::model::payload::may_be_restricted;
use crate::wire::peer::{PeerMessage, SenderMessage};
use crate::wire::repair::RepairMessage;
use gaggle_base::id::{Epoch, HostId, ProcessId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Instant;

/// A message of a replication stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Incoming {
    pub(crate) relay: ProcessId,
    pub(crate) host: HostId,
    pub(crate) stream: u64,
    pub(crate) message: SenderMessage,
}

/// A comparison of the last common entries.
#[derive(Debug)]
struct Check {
    request: RepairRequest,
    relay: ProcessId,
    sent_at: Instant,
}

/// What is known of one other host.
#[derive(Debug, Default)]
struct Sender {
    check: Option<Check>,
    /// It has rows that this host may lack. A repair that keeps failing stops replication only until then.
    suspected_until: Option<Instant>,
    waiting: Vec<Incoming>,
}

/// The gate in front of one primary's receiver.
#[derive(Debug)]
pub(crate) struct ForkGate {
    senders: BTreeMap<HostId, Sender>,
    last_id: u64,
}

impl ForkGate {
    /// Its requests take the upper half of the epoch's ids, and those of repairs the lower.
    pub(crate) fn new(epoch: Epoch) -> Self {
        Self { senders: BTreeMap::new(), last_id: epoch.0 << 32 | 1 << 31 }
    }

    /// Returns the message, unless it must wait. `held` is this host's vector.
    pub(crate) fn admit(
        &mut self,
        now: Instant,
        incoming: Incoming,
        held: &VersionVector,
        out: &mut Outputs,
    ) -> Option<Incoming> {
        let (sender, relay) = (self.senders.entry(incoming.host).or_default(), incoming.relay);
        if incoming.message == SenderMessage::Open {
            sender.waiting.retain(|old| old.relay != relay);
            self.last_id += 1;
            // What has arrived since an unfinished check is of the sender's branch, and would match.
            let query = RepairQuery::Fingerprint(limits::FORK_CHECK_ENTRIES);
            let request = RepairRequest { id: self.last_id, common: held.clone(), query };
            sender.check.get_or_insert(Check { request, relay, sent_at: now }).send(now, relay, out);
        } else if let Some(check) = sender.check.as_mut().filter(|one| now >= one.sent_at + limits::REPAIR_WAIT / 2) {
            check.send(now, relay, out);
        }
        let (is_stopped, is_in_doubt) = (!sender.waiting.is_empty(), sender.is_in_doubt(now));
        let must_wait = match &incoming.message {
            SenderMessage::Batch { batches, .. } => {
                let mut entries = batches.iter().flat_map(|batch| &batch.entries);
                is_stopped || (is_in_doubt && entries.any(|bytes| may_be_restricted(bytes)))
            }
            SenderMessage::SnapshotOffer { cut } => {
                // A second offer would make the receiver start again.
                sender.waiting.retain(|old| *old != incoming);
                is_in_doubt && !held.covers(cut)
            }
            SenderMessage::Open | SenderMessage::SnapshotPart(_) | SenderMessage::Digests(_) => false,
        };
        if !must_wait {
            return Some(incoming);
        }
        // Two relays' windows. A sender repeats what is never acknowledged.
        if sender.waiting.len() < 4 * limits::BATCHES_IN_FLIGHT_MAX {
            sender.waiting.push(incoming);
        }
        None
    }

    /// The link to a process is new, so a request to it may be lost.
    pub(crate) fn on_link_up(&self, peer: ProcessId, out: &mut Outputs) {
        let checks = self.senders.values().filter_map(|sender| sender.check.as_ref());
        checks.filter(|check| check.relay == peer).for_each(|check| send(peer, check.request.clone(), out));
    }

    /// A store has evaluated a request. Returns the host that this shows to be on another branch.
    pub(crate) fn on_response(
        &mut self,
        me: ProcessId,
        id: u64,
        finding: &Finding,
        out: &mut Outputs,
    ) -> Option<HostId> {
        let awaits = |sender: &Sender| sender.check.as_ref().is_some_and(|check| check.request.id == id);
        let (host, sender) = self.senders.iter_mut().find(|(_, sender)| awaits(sender))?;
        if let Finding::Summary(theirs, _) = finding {
            send(
                me,
                RepairRequest { id, common: VersionVector::new(), query: RepairQuery::Verify(theirs.clone()) },
                out,
            );
            return None;
        }
        sender.check = None;
        matches!(finding, Finding::Differing(missing) if !missing.is_empty()).then_some(*host)
    }

    /// A host has rows that this one may lack.
    pub(crate) fn suspect(&mut self, now: Instant, host: HostId) {
        self.senders.entry(host).or_default().suspected_until.get_or_insert(now + limits::REPAIR_WAIT_MAX);
    }

    /// A repair that began after the last suspicion of a host has finished.
    pub(crate) fn on_repaired(&mut self, host: HostId) {
        self.senders.entry(host).or_default().suspected_until = None;
    }

    /// Takes the messages that need not wait any longer, in order.
    pub(crate) fn take_released(&mut self, now: Instant) -> Vec<Incoming> {
        let trusted = self.senders.values_mut().filter(|sender| !sender.is_in_doubt(now));
        trusted.flat_map(|sender| std::mem::take(&mut sender.waiting)).collect()
    }

    /// Takes all waiting messages, in order.
    pub(crate) fn take_all(&mut self) -> Vec<Incoming> {
        self.senders.values_mut().flat_map(|sender| std::mem::take(&mut sender.waiting)).collect()
    }
}

impl Sender {
    fn is_in_doubt(&self, now: Instant) -> bool {
        self.check.is_some() || self.suspected_until.is_some_and(|until| now < until)
    }
}

impl Check {
    fn send(&mut self, now: Instant, relay: ProcessId, out: &mut Outputs) {
        (self.relay, self.sent_at) = (relay, now);
        send(relay, self.request.clone(), out);
    }
}

fn send(to: ProcessId, request: RepairRequest, out: &mut Outputs) {
    out.push(Output::Send { to, message: PeerMessage::Repair(RepairMessage::Request(request)) });
}
