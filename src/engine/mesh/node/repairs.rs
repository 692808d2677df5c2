//! The node's part in repairs: any process reads for them, and the primary runs them.

use super::Node;
use crate::mesh::io::{Output, Outputs};
use crate::mesh::replication::repair::Pairing;
use crate::replica::repair::Finding;
use crate::wire::heartbeat::{Duty, HostRecord};
use crate::wire::peer::PeerMessage;
use crate::wire::repair::{Handover, RepairMessage};
use gaggle_base::id::ProcessId;
use gaggle_base::time::Instant;

impl Node {
    /// Returns the result of a read to the primary that asked for it.
    pub(super) fn on_repair_read(asker: ProcessId, id: u64, finding: Finding, out: &mut Outputs) {
        out.push(Output::Send { to: asker, message: PeerMessage::Repair(RepairMessage::Response(id, finding)) });
    }

    pub(super) fn on_repair(&mut self, now: Instant, from: ProcessId, message: RepairMessage, out: &mut Outputs) {
        match (message, self.serving.primary_mut()) {
            (RepairMessage::Request(request), _) => out.push(Output::ReadRepair { asker: from, request }),
            (RepairMessage::Response(id, finding), Some(primary)) => {
                primary.on_repair_response(now, self.config.me, id, finding, out)
            }
            (RepairMessage::Response(..), None) => {}
            (RepairMessage::Handover(handover), _) => {
                if let Some(primary) = self.serving.open_primary() {
                    primary.on_handover(handover, out);
                }
            }
            (RepairMessage::Hint(host), Some(primary)) => primary.on_repair_hint(now, host),
            (hint @ RepairMessage::Hint(_), None) => {
                // A hint from a sibling has been forwarded once, and a second hop could lead in a circle.
                if self.host_of(from) != Some(self.host)
                    && let Some(to) = self.duties.leader(Duty::Serve)
                {
                    out.push(Output::Send { to, message: PeerMessage::Repair(hint) });
                }
            }
        }
    }

    /// Passes a handover (writes of a machine that replication does not reach) to the primary. It may be dropped here,
    /// because its sender retries.
    pub(super) fn forward_handover(&self, handover: Handover, out: &mut Outputs) {
        let message = PeerMessage::Repair(RepairMessage::Handover(handover));
        out.extend(self.duties.leader(Duty::Serve).map(|to| Output::Send { to, message }));
    }

    /// As the primary: compares digests with the reachable hosts. A long vector does not fit into a heartbeat, so
    /// replication supplies it, if both agree on the number of entries.
    pub(super) fn compare_states(&mut self, now: Instant, own: &HostRecord) {
        let mut others: Vec<_> = self.members.views().filter(|view| view.up).map(|view| view.record.clone()).collect();
        for other in others.iter_mut().filter(|other| other.vector.is_empty() && other.entries == own.entries) {
            if self.serving.primary().and_then(|primary| primary.held_by(other.host)) == Some(&own.vector) {
                other.vector.clone_from(&own.vector);
            }
        }
        self.reports.compare_states(now, own, others.iter());
    }

    /// As the primary: forgets the mismatches that repairs have dealt with. One that remains is found again.
    pub(super) fn conclude_repairs(&mut self, out: &mut Outputs) {
        let Some(primary) = self.serving.primary_mut() else { return };
        for finished in primary.take_finished_repairs(out) {
            self.reports.on_repaired(finished.with, &finished.mismatches);
            if finished.gained > 0 {
                let hint = PeerMessage::Repair(RepairMessage::Hint(self.host));
                out.extend(self.members.remote_relays().map(|to| Output::Send { to, message: hint.clone() }));
            }
        }
    }

    /// As the primary: starts the repairs that are due. They ask relays, because replication keeps those links open.
    pub(super) fn start_repairs(&mut self, now: Instant, out: &mut Outputs) {
        let Some(primary) = self.serving.open_primary() else { return };
        for record in self.members.views().filter(|view| view.up).map(|view| &view.record) {
            let Some((relay, held)) = record.relaying.zip(primary.held_by(record.host)) else { continue };
            let common = held.common(&primary.store_state().vector);
            let mismatches = self.reports.mismatches(record.host);
            primary.repair_from(now, record.host, Pairing { me: self.config.me, relay, common, mismatches }, out);
        }
    }
}
