//! Routes messages from other processes to the node's state machines, and restores shared state after a reconnection.

use super::Node;
use crate::mesh::cluster::membership::{Changed, Ended, ViewSource};
use crate::mesh::io::{Output, Outputs};
use crate::mesh::replication::replication_receiver;
use crate::wire::heartbeat::{Duty, HostView};
use crate::wire::peer::{PeerHello, PeerMessage, SenderMessage};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::time::Now;

impl Node {
    pub(super) fn on_message(&mut self, now: Now, from: ProcessId, message: PeerMessage, out: &mut Outputs) {
        let decides = affects_duties(&message);
        if decides && self.is_remote_master(from) {
            self.members.on_remote_master(now.mono, from);
        }

        match message {
            PeerMessage::Election { duty } => self.duties.on_election(now.mono, from, duty, &self.members, out),
            PeerMessage::Alive { duty } => self.duties.on_alive(now.mono, from, duty),
            PeerMessage::Coordinator { duty, epoch } => {
                let verdict = self.duties.on_coordinator(now.mono, from, duty, epoch, &self.members, out);
                self.on_verdict(now, duty, verdict, out);
            }
            PeerMessage::Goodbye => {
                self.members.leave(from);
                self.duties.on_gone(from);
            }
            PeerMessage::Drained => {
                self.members.drain(from);
                self.duties.on_gone(from);
            }
            PeerMessage::Drain => self.on_drain(out),
            PeerMessage::HostChanged(view) => self.on_view(now, from, view, out),
            PeerMessage::Committed { vector, made } => {
                if let Some(made) = made {
                    self.relay.on_made(now.mono, self.hlc, &made, out);
                }
                self.relay.on_committed(now.mono, &vector, out);
            }
            PeerMessage::ReplicaProgress { host, vector } => {
                self.serving.on_held(host, &vector, out);
            }
            PeerMessage::FromSender { stream, message } => self.on_sender(now, from, stream, message, out),
            PeerMessage::FromReceiver { stream, message } => {
                let primary = self.duties.leader(Duty::Serve);
                self.relay.handle_receiver(now.mono, from, stream, message, primary, out);
            }
            PeerMessage::VectorRequest => out.push(Output::ReadStoreState { asker: from }),
            PeerMessage::VectorResponse { vector } => {
                if let Some(host) = self.host_of(from) {
                    self.serving.on_vector(now.mono, host, vector, out);
                }
            }
            PeerMessage::Report(report) => {
                if self.may_describe(from, report.host) {
                    self.hlc = self.hlc.max(report.at);
                    self.reports.on_report(now.mono, report);
                    self.spread_versions(now, out);
                }
            }
            PeerMessage::ProcessReports(reports) => self.on_process_reports(now, from, reports, out),
            PeerMessage::Repair(message) => self.on_repair(now.mono, from, message, out),
            PeerMessage::Heard(heard) => {
                if self.duties.leader(Duty::Relay) == Some(from) {
                    self.monitor.on_heard(now.mono, heard);
                }
            }
        }

        if decides {
            self.decide(now, out);
        }
    }

    pub(super) fn host_of(&self, process: ProcessId) -> Option<HostId> {
        self.config.topology.process(process).map(|process| process.host)
    }

    /// Whether this process and the other are masters of different hosts.
    pub(super) fn is_remote_master(&self, other: ProcessId) -> bool {
        self.remote_masters.contains(&other)
    }

    /// Whether to accept information about `host` from `from`. A remote process may describe only its own host. Among
    /// siblings, the primary describes this host, and the relay describes all others.
    pub(super) fn may_describe(&self, from: ProcessId, host: HostId) -> bool {
        let authority = if host == self.host { Duty::Serve } else { Duty::Relay };
        let is_known = self.config.topology.host(host).is_some();
        match self.host_of(from) {
            Some(of) if of == self.host => {
                is_known && from != self.config.me && self.duties.leader(authority) == Some(from)
            }
            Some(of) => of == host,
            None => false,
        }
    }

    /// Sends a newly connected peer the current state that concerns it, because earlier messages may have been lost.
    pub(super) fn on_link_up(&mut self, now: Now, peer: ProcessId, hello: &PeerHello, out: &mut Outputs) {
        self.reports.on_hello(peer, hello.versions);
        if self.members.on_boot_id(peer, hello.boot_id) == Ended::Yes {
            self.duties.on_gone(peer);
        }

        // The peer learns this process's duties, and whether it still wants any.
        self.duties.greet(peer, out);
        if self.members.is_drained(self.config.me) {
            out.push(Output::Send { to: peer, message: PeerMessage::Drained });
        }

        // A relay describes the other hosts to a sibling, and its own host to anybody else.
        if self.relay.is_active() {
            self.relay.on_link_up(now.mono, peer, out);
            let views = if self.members.is_sibling(peer) {
                self.members.views().cloned().collect()
            } else {
                vec![HostView { record: self.own_record(now), up: true }]
            };
            out.extend(
                views.into_iter().map(|view| Output::Send { to: peer, message: PeerMessage::HostChanged(view) }),
            );
        }
        if self.members.is_sibling(peer) {
            self.introduce_primary(now, peer, out);
        }

        // Replication resumes. The primary and the relay of this host exchange what they know.
        self.serving.on_link_up(peer, out);
        if self.duties.leader(Duty::Relay) == Some(peer) {
            self.notify_relay(None, out);
        }
        if self.duties.leader(Duty::Serve) == Some(peer) {
            self.relay.report_progress(Some(peer), out);
        }

        self.decide(now, out);
    }

    /// Handles a broken link. The peer may have been a relay, whose successor will need a full heartbeat.
    pub(super) fn on_link_down(&mut self, now: Now, peer: ProcessId, out: &mut Outputs) {
        self.serving.on_link_down(now.mono, peer, out);
        if !self.members.is_sibling(peer) {
            self.heartbeats.expedite_relay_heartbeat(now.mono);
        }
    }

    /// Passes a replication message to the primary, or closes its stream if this process is not serving.
    fn on_sender(&mut self, now: Now, from: ProcessId, stream: u64, message: SenderMessage, out: &mut Outputs) {
        if let SenderMessage::Batch { hlc, .. } = &message {
            self.hlc = self.hlc.max(*hlc);
        }

        if !self.serving.is_cloning
            && let Some(host) = self.host_of(from)
            && let Some(primary) = self.serving.open_primary()
        {
            primary.handle_sender(now.mono, from, host, stream, message, out);
        } else {
            replication_receiver::refuse(from, stream, out);
        }
    }

    /// Handles a view of another host, sent by that host or forwarded by the local relay.
    pub(super) fn on_view(&mut self, now: Now, from: ProcessId, view: HostView, out: &mut Outputs) {
        let host = view.record.host;
        if host == self.host || !self.may_describe(from, host) {
            return;
        }
        self.hlc = self.hlc.max(view.record.version);
        self.clock_error.on_view(now, &view, out);

        // Only the relay decides whether a host is up, and acts on a change. The other processes just keep the view.
        if self.host_of(from) != Some(host) {
            self.members.on_view(view, ViewSource::OwnRelay);
            return;
        }
        if !self.relay.is_active() {
            self.members.on_view(view, ViewSource::Overheard);
            return;
        }

        let has_returned = self.members.on_remote_relay(now.mono, host) == Changed::Yes;
        if has_returned {
            tracing::info!(%host, "host is reachable");
        }
        let has_changed = self.members.on_view(view, ViewSource::Itself) == Changed::Yes;
        if has_returned || has_changed {
            self.on_host_changed(now, host, out);
        }
    }

    /// If this process is the relay, redirects replication after a change at another host, and notifies the siblings.
    pub(super) fn on_host_changed(&mut self, now: Now, host: HostId, out: &mut Outputs) {
        if !self.relay.is_active() {
            return;
        }

        // That host may have missed this one's record meanwhile.
        self.heartbeats.record = None;
        self.relay.follow_views(now.mono, &self.members, out);

        let Some(view) = self.members.view(host) else { return };
        if view.serving().is_none() {
            // Its last entries must be forwarded now, and the primary may not have reported them all.
            out.push(Output::ReadStoreState { asker: self.config.me });
        }
        let message = PeerMessage::HostChanged(view.clone());
        out.extend(self.members.living().map(|to| Output::Send { to, message: message.clone() }));
    }
}

/// Whether a message can affect elections or routing. Replication messages are too frequent to evaluate the elections
/// after each.
fn affects_duties(message: &PeerMessage) -> bool {
    match message {
        PeerMessage::Election { .. }
        | PeerMessage::Alive { .. }
        | PeerMessage::Coordinator { .. }
        | PeerMessage::Goodbye
        | PeerMessage::Drained
        | PeerMessage::Drain
        | PeerMessage::HostChanged(_)
        | PeerMessage::VectorResponse { .. } => true,
        PeerMessage::Committed { .. }
        | PeerMessage::ReplicaProgress { .. }
        | PeerMessage::FromSender { .. }
        | PeerMessage::FromReceiver { .. }
        | PeerMessage::VectorRequest
        | PeerMessage::Report(_)
        | PeerMessage::ProcessReports(_)
        | PeerMessage::Repair(_)
        | PeerMessage::Heard(_) => false,
    }
}
