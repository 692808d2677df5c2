//! The relay duty: sends this host's log to the other hosts, and reports what they hold to this host's primary.
//!
//! Every process has a [`Relay`]. It is active from [`Relay::begin`], when the process wins the election, until
//! [`Relay::end`], and ignores all events otherwise. [`ReplicationSender`] implements the protocol. A new relay needs
//! nothing from its predecessor, because each receiver reports what it holds.

use crate::mesh::cluster::membership::{self, Membership};
use crate::mesh::io::{Output, Outputs, ReadId};
use crate::mesh::replication::replication_sender::{Ids, ReplicationSender};
use crate::replica::log::{EntryBatch, LogRead};
use crate::replica::log_digest::LogDigest;
use crate::replica::meta::StoreState;
use crate::replica::snapshot::Chunk;
use crate::wire::heartbeat::{HostRecord, HostView};
use crate::wire::peer::{PeerMessage, ReceiverMessage};
use gaggle_base::id::{HostId, ProcessId, VersionVector};
use gaggle_base::time::{Hlc, Instant};

/// One process's part in relaying.
#[derive(Debug)]
pub(crate) struct Relay {
    host: HostId,
    others: Vec<HostId>,
    /// The number of log entries that one digest covers.
    block: u64,
    ids: Ids,
    /// `None` unless this process is the relay.
    sender: Option<ReplicationSender>,
    /// This host's record as it was last announced to the other relays.
    announced: Option<HostRecord>,
}

impl Relay {
    pub(crate) fn new(host: HostId, others: Vec<HostId>, boot_id: u64, block: u64) -> Self {
        Self { host, others, block, ids: Ids::new(boot_id), sender: None, announced: None }
    }

    pub(crate) fn is_active(&self) -> bool {
        self.sender.is_some()
    }

    /// Starts relaying after the election is won. The previous relay may still be sending, which only causes
    /// duplicates.
    pub(crate) fn begin(&mut self, now: Instant, me: ProcessId, members: &Membership, out: &mut Outputs) {
        let others = self.others.iter().copied();
        self.sender = Some(ReplicationSender::new(self.host, others, self.ids, self.block, now));
        self.announced = None;
        self.follow_views(now, members, out);
        // The store may hold entries that the primary will not report.
        out.push(Output::ReadStoreState { asker: me });
    }

    /// Stops relaying. The id counter is kept, so that a later sender reuses no id.
    pub(crate) fn end(&mut self) {
        if let Some(sender) = self.sender.take() {
            self.ids = sender.ids();
        }
    }

    /// Points each stream at the current primary of its host.
    pub(crate) fn follow_views(&mut self, now: Instant, members: &Membership, out: &mut Outputs) {
        let Some(sender) = &mut self.sender else { return };
        for view in members.views() {
            sender.on_serving(now, view.record.host, view.serving(), out);
        }
        sender.pump_all(now, out);
    }

    /// Reopens the stream to a peer that has reconnected.
    pub(crate) fn on_link_up(&mut self, now: Instant, peer: ProcessId, out: &mut Outputs) {
        if let Some(sender) = &mut self.sender {
            sender.on_link_up(now, peer, out);
        }
    }

    /// Records that this host's store holds `vector`, and sends what other hosts lack.
    pub(crate) fn on_committed(&mut self, now: Instant, vector: &VersionVector, out: &mut Outputs) {
        if let Some(sender) = &mut self.sender {
            sender.on_committed(now, vector, out);
        }
    }

    /// Sends entries that this host has just created and committed. Call this before `on_committed`, which would read
    /// them from the log.
    pub(crate) fn on_made(&mut self, now: Instant, hlc: Hlc, made: &EntryBatch, out: &mut Outputs) {
        if let Some(sender) = &mut self.sender {
            sender.on_made(now, hlc, made, out);
        }
    }

    /// Handles a message from another host's primary, and passes any progress on to this host's `primary`.
    pub(crate) fn handle_receiver(
        &mut self,
        now: Instant,
        from: ProcessId,
        stream: u64,
        message: ReceiverMessage,
        primary: Option<ProcessId>,
        out: &mut Outputs,
    ) {
        let Some(sender) = &mut self.sender else { return };
        let held = sender.handle_message(now, from, stream, message, out);
        if let (Some((host, vector)), Some(to)) = (held, primary) {
            out.push(Output::Send { to, message: PeerMessage::ReplicaProgress { host, vector: vector.clone() } });
        }
    }

    /// Reports to a new primary what the other hosts hold.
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

    /// Sends this host's record to the other relays at once if a change affects routing. Other changes wait for the
    /// next heartbeat.
    pub(crate) fn announce(&mut self, record: &HostRecord, members: &Membership, out: &mut Outputs) {
        let is_old = self.announced.as_ref().is_some_and(|announced| membership::has_same_routing(announced, record));
        if !self.is_active() || is_old {
            return;
        }
        let message = PeerMessage::HostChanged(HostView { record: record.clone(), up: true });
        let relays = members.views().filter_map(|view| view.record.relaying);
        out.extend(relays.map(|to| Output::Send { to, message: message.clone() }));
        self.announced = Some(record.clone());
    }

    /// Keeps idle connections to the other hosts alive.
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
