//! The relay: sends its host's log to the other hosts, and tells its primary what they hold.
//!
//! It exists in every process, and does nothing before its election is won.

use crate::core::cluster::membership::{self, Membership};
use crate::core::io::{Output, Outputs, ReadId};
use crate::core::replication::replication_sender::{Ids, ReplicationSender};
use crate::service::commit::{EntryBatch, LogRead, StoreState};
use crate::service::log_digest::LogDigest;
use crate::service::snapshot::Chunk;
use crate::wire::heartbeat::{HostRecord, HostView};
use crate::wire::peer::{PeerMessage, ReceiverMessage};
use gaggle_base::id::{HostId, ProcessId, VersionVector};
use gaggle_base::time::{Hlc, Instant};

/// One process's part in relaying.
#[derive(Debug)]
pub(crate) struct Relay {
    host: HostId,
    others: Vec<HostId>,
    /// Entries of a block of the log.
    block: u64,
    ids: Ids,
    /// None while another process relays.
    sender: Option<ReplicationSender>,
    /// What other hosts' relays were last told at once of this host.
    announced: Option<HostRecord>,
}

impl Relay {
    pub(crate) fn new(host: HostId, others: Vec<HostId>, boot_id: u64, block: u64) -> Self {
        Self { host, others, block, ids: Ids::new(boot_id), sender: None, announced: None }
    }

    pub(crate) fn is_active(&self) -> bool {
        self.sender.is_some()
    }

    /// The election is won. Another relay may still send: that does no harm.
    pub(crate) fn begin(&mut self, now: Instant, me: ProcessId, members: &Membership, out: &mut Outputs) {
        let others = self.others.iter().copied();
        self.sender = Some(ReplicationSender::new(self.host, others, self.ids, self.block, now));
        self.announced = None;
        self.follow_views(now, members, out);
        // The store may hold more than the primary will tell of.
        out.push(Output::ReadStoreState { asker: me });
    }

    /// Another process relays now, or this one leaves.
    pub(crate) fn end(&mut self) {
        if let Some(sender) = self.sender.take() {
            self.ids = sender.ids();
        }
    }

    /// Directs each stream to the process that serves its host.
    pub(crate) fn follow_views(&mut self, now: Instant, members: &Membership, out: &mut Outputs) {
        let Some(sender) = &mut self.sender else { return };
        for view in members.views() {
            sender.on_serving(now, view.record.host, view.serving(), out);
        }
        sender.pump_all(now, out);
    }

    /// The link to a process is new.
    pub(crate) fn on_link_up(&mut self, now: Instant, peer: ProcessId, out: &mut Outputs) {
        if let Some(sender) = &mut self.sender {
            sender.on_link_up(now, peer, out);
        }
    }

    /// The host's store holds this.
    pub(crate) fn on_committed(&mut self, now: Instant, vector: &VersionVector, out: &mut Outputs) {
        if let Some(sender) = &mut self.sender {
            sender.on_committed(now, vector, out);
        }
    }

    /// The host has just made and committed these entries. To be called before `on_committed`, which reads all others.
    pub(crate) fn on_made(&mut self, now: Instant, hlc: Hlc, made: &EntryBatch, out: &mut Outputs) {
        if let Some(sender) = &mut self.sender {
            sender.on_made(now, hlc, made, out);
        }
    }

    /// Another host's primary says something on its stream. What it holds is passed on to this host's primary.
    pub(crate) fn handle_receiver(
        &mut self,
        now: Instant,
        from: ProcessId,
        (stream, message): (u64, ReceiverMessage),
        primary: Option<ProcessId>,
        out: &mut Outputs,
    ) {
        let Some(sender) = &mut self.sender else { return };
        let held = sender.handle_message(now, from, stream, message, out);
        if let (Some((host, vector)), Some(to)) = (held, primary) {
            out.push(Output::Send { to, message: PeerMessage::ReplicaProgress { host, vector: vector.clone() } });
        }
    }

    /// Tells a new primary what other hosts hold.
    pub(crate) fn report_progress(&self, primary: Option<ProcessId>, out: &mut Outputs) {
        let (Some(sender), Some(to)) = (&self.sender, primary) else { return };
        for (host, vector) in sender.held() {
            out.push(Output::Send { to, message: PeerMessage::ReplicaProgress { host, vector: vector.clone() } });
        }
    }

    pub(crate) fn on_log_read(&mut self, now: Instant, read: ReadId, chunk: LogRead, hlc: Hlc, out: &mut Outputs) {
        if let Some(sender) = &mut self.sender {
            sender.on_log_read(now, read, chunk, hlc, out);
        }
    }

    pub(crate) fn on_read_failed(&mut self, now: Instant, read: ReadId, out: &mut Outputs) {
        if let Some(sender) = &mut self.sender {
            sender.on_read_failed(now, read, out);
        }
    }

    pub(crate) fn on_snapshot_read(
        &mut self,
        now: Instant,
        read: ReadId,
        chunk: Chunk,
        store_state: StoreState,
        out: &mut Outputs,
    ) {
        if let Some(sender) = &mut self.sender {
            sender.on_snapshot_read(now, read, chunk, store_state, out);
        }
    }

    pub(crate) fn on_digests_read(&mut self, read: ReadId, digests: &[LogDigest], out: &mut Outputs) {
        if let Some(sender) = &mut self.sender {
            sender.on_digests_read(read, digests, out);
        }
    }

    /// Tells the other hosts' relays at once when this host's record changes in what others steer by. The rest rides on
    /// heartbeats.
    pub(crate) fn announce(&mut self, record: &HostRecord, members: &Membership, out: &mut Outputs) {
        let is_old = self.announced.as_ref().is_some_and(|announced| membership::steers_alike(announced, record));
        if !self.is_active() || is_old {
            return;
        }
        let message = PeerMessage::HostChanged(HostView { record: record.clone(), up: true });
        let relays = members.views().filter_map(|view| view.record.relaying);
        out.extend(relays.map(|to| Output::Send { to, message: message.clone() }));
        self.announced = Some(record.clone());
    }

    /// Keeps the way to the other hosts open.
    pub(crate) fn keep_links(&mut self, now: Instant, out: &mut Outputs) {
        if let Some(sender) = &mut self.sender {
            sender.keep_links(now, out);
        }
    }

    pub(crate) fn handle_timeout(&mut self, now: Instant, out: &mut Outputs) {
        if let Some(sender) = &mut self.sender {
            sender.handle_timeout(now, out);
        }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.sender.as_ref().and_then(ReplicationSender::poll_timeout)
    }
}
