//! The primary: serves a host's clients and writes its store, for the length of one epoch.
//!
//! A request passes through these stages, and skips those that it need not wait in:
//!
//! 1. `waiting`, until the high watermark (the entries that readers may see) covers its session token. This gives the
//!    session guarantees of Terry et al. (1994) on any host. A connection's requests start in order.
//! 2. `reads` or `at_store`, while the store evaluates the read or commits the write.
//! 3. `pending`, until enough hosts hold the write. After `ACK_WAIT`, it is acknowledged with the copies that it has.
//! 4. `rendering`, while the result of a command is read.
//!
//! The primary also receives replication and runs repairs. [`Maintenance`] schedules the removal of old data, and
//! [`FreeSpace`] decides which writes a filling disk still takes.
//!
//! # A write in flight during a failover
//!
//! Ann's post has no response when the primary dies or is deposed, so her client sends it again under the same request
//! id. If the first attempt was never committed, the retry is the write. If it was, the next primary of this host
//! shares the store, finds the request there, and acknowledges the existing entry once that has its copies. A host that
//! has not received the entry creates a second one, and the [merge](crate::replica::merge) gives both one effect.
//!
//! The primary itself remembers no request ids. Admission (`dispatch::admission`) looks each one up in the store, within
//! the commit that would create its entry.
//!
//! # Invariants
//!
//! - No write is acknowledged or visible before the store has persisted it (guarantee P1).
//! - The store's vector never decreases, and always covers the high watermark.
//! - Every request of a connected client gets exactly one response, which is `NotServing` if the primary steps down.
//! - A new primary starts from the store alone, so a failover transfers no state between processes.

mod feeds;
mod free_space;
mod maintenance;
mod repairs;
mod requests;
mod results;
mod settings;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use self::free_space::FreeSpace;
use self::maintenance::Maintenance;
use crate::mesh::io::{Output, Outputs, WriteSequencer};
use crate::mesh::replication::compaction::Pass;
use crate::mesh::replication::repair::Repairs;
use crate::mesh::replication::repair::fork_check::ForkChecks;
use crate::mesh::replication::replica_progress::{Availability, ReplicaProgress};
use crate::mesh::replication::replication_receiver::ReplicationReceiver;
use crate::mesh::replication::retention::Agreement;
use crate::mesh::replication::stability::Stability;
use crate::mesh::requests::account_quota::AccountQuota;
use crate::mesh::requests::account_reads::AccountReads;
use crate::mesh::requests::feeds::Feeds;
use crate::mesh::requests::pending_acks::PendingAcks;
use crate::mesh::requests::waiting_requests::{ClientRequest, WaitingRequests};
use crate::mesh::share::Share;
use crate::replica::meta::StoreState;
use crate::service::{Committed, Write, WriteId};
use crate::wire::client::{Outcome, Response, ServerFrame, Written};
use crate::wire::heartbeat::HostView;
use crate::wire::peer::SenderMessage;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{ClientId, EntryId, Epoch, HostId, Origin, ProcessId, PublicKey, SessionToken, VersionVector};
use gaggle_base::limits;
use gaggle_base::rate_limit::Counts;
use gaggle_base::time::{Instant, Now, Wall};
use gaggle_base::topology::AckLevel;

pub(crate) use settings::PrimarySettings;

/// A client's write that the store has not finished.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
struct AtStore {
    client: ClientId,
    number: u64,
    level: AckLevel,
    key: PublicKey,
    share: Share,
    /// Its size, if it counts against its account's quota.
    bytes: Option<u64>,
    is_act: bool,
    with_accounts: bool,
}

/// The time by which some entries should have enough copies.
#[derive(Debug)]
struct CopyDeadline {
    at: Instant,
    entries: VersionVector,
}

/// A command that has taken effect, and whose result is being read.
#[derive(Debug)]
struct Rendering {
    /// `None` if the command needed no entry.
    written: Option<Written>,
    outcome: Box<Outcome>,
}

/// A host's primary under one epoch.
#[derive(Debug)]
pub(crate) struct Primary {
    settings: PrimarySettings,

    // The store.
    writer: WriteSequencer,
    store_state: StoreState,
    space: FreeSpace,
    /// A new origin that is not committed yet. Requests wait for it, because the old origin's next sequence numbers may
    /// already be in use.
    pending_origin: Option<Origin>,
    maintenance: Maintenance,

    // The other hosts.
    progress: ReplicaProgress,
    stability: Stability,
    receiver: ReplicationReceiver,
    repairs: Repairs,
    forks: ForkChecks,
    /// The earliest comes first.
    copy_deadlines: VecDeque<CopyDeadline>,

    // The clients' requests, in the order of their stages.
    budget: AccountQuota,
    waiting: WaitingRequests,
    /// Whether new writes wait for the next primary, because this process stops.
    is_holding_writes: bool,
    /// What the host held when this epoch began. Reads wait until all of it is visible, and then it is cleared.
    inherited: VersionVector,
    reads: AccountReads,
    at_store: BTreeMap<WriteId, AtStore>,
    /// The number of writes in `at_store` for each user.
    writers: Counts<Share>,
    pending: PendingAcks,
    /// By client and request number.
    rendering: BTreeMap<(ClientId, u64), Rendering>,
    feeds: Feeds,
}

impl Primary {
    /// Creates the primary for the epoch in `store_state`.
    pub(crate) fn new(now: Now, settings: PrimarySettings, store_state: StoreState) -> Self {
        let epoch = store_state.epoch;
        let held = &store_state.vector;
        let mut primary = Self {
            writer: WriteSequencer::new(epoch),
            space: FreeSpace::new(store_state.disk.free),
            pending_origin: None,
            maintenance: Maintenance::new(now, &settings, &store_state),
            progress: ReplicaProgress::new(settings.host, settings.hosts.clone(), settings.level, held.clone()),
            stability: Stability::default(),
            receiver: ReplicationReceiver::new(&store_state),
            repairs: Repairs::new(now.mono, epoch, settings.host, &settings.hosts),
            forks: ForkChecks::new(epoch),
            copy_deadlines: VecDeque::new(),
            budget: AccountQuota::new(settings.bytes_per_day),
            waiting: WaitingRequests::default(),
            is_holding_writes: false,
            inherited: held.clone(),
            reads: AccountReads::default(),
            at_store: BTreeMap::new(),
            writers: Counts::default(),
            pending: PendingAcks::default(),
            rendering: BTreeMap::new(),
            feeds: Feeds::new(epoch, settings.readers),
            settings,
            store_state,
        };

        // The previous primary may have died before its last entries had their copies.
        primary.expect_copies(now);
        primary
    }

    pub(crate) fn epoch(&self) -> Epoch {
        self.writer.epoch()
    }

    pub(crate) fn on_settings(&mut self, settings: gaggle_base::topology::EngineSettings) {
        self.settings.site.settings = settings;
    }

    pub(crate) fn store_state(&self) -> &StoreState {
        &self.store_state
    }

    pub(crate) fn is_writable(&self) -> bool {
        self.space.is_enough()
    }

    /// Handles a measurement of the disk. If space is short, an empty commit makes the store report how much it can
    /// use.
    pub(crate) fn on_disk(&mut self, free: u64, out: &mut Outputs) {
        let is_short = self.space.is_in_reserve() || free < limits::DISK_RESERVE || !self.space.takes_remote_writes();
        if is_short && self.accepts_maintenance() {
            self.commit_barrier(out);
        }
    }

    /// Begins a new incarnation.
    pub(crate) fn set_origin(&mut self, origin: Origin, out: &mut Outputs) {
        self.pending_origin = Some(origin);
        self.writer.persist(Write::SetOrigin(origin), out);
    }

    /// Commits an empty write as a barrier: when it returns, the results of all earlier writes are known.
    pub(crate) fn commit_barrier(&mut self, out: &mut Outputs) -> WriteId {
        self.writer.persist(Write::Barrier, out)
    }

    /// Commits writes that were salvaged from a damaged store, unless they would interrupt a snapshot.
    pub(crate) fn commit_salvage(&mut self, writes: Vec<Write>, out: &mut Outputs) {
        if self.accepts_maintenance() && self.space.takes_entries() && self.receiver.has_no_snapshot() {
            for write in writes {
                self.writer.persist(write, out);
            }
        }
    }

    /// Whether the store has committed the origin under which this primary writes.
    pub(crate) fn is_origin_committed(&self) -> bool {
        self.pending_origin.is_none()
    }

    /// Removes a finished or failed write from `at_store`. Returns `None` if it was not a client's.
    fn take_client_write(&mut self, id: WriteId) -> Option<AtStore> {
        self.at_store.remove(&id).inspect(|request| self.writers.remove(&request.share))
    }

    /// Handles a commit: responds to the writes that have enough copies, acknowledges replicated entries, and schedules
    /// maintenance.
    pub(crate) fn on_persisted(&mut self, now: Now, committed: Committed, out: &mut Outputs) {
        let Committed { outcomes, store_state, mut proved, made: _ } = committed;
        let held_before = self.adopt_store_state(store_state, out);

        // Count the copies first, because the responses depend on them.
        proved.retain(|&origin, held| self.receiver.is_from_creator(EntryId { origin, seq: held.get(origin) }));
        self.progress.on_proved(&proved);
        self.progress.on_committed(&self.store_state.vector);

        for (id, outcome) in &outcomes {
            self.repairs.on_outcome(now.mono, *id, Some(outcome), out);
            if let Some(request) = self.take_client_write(*id) {
                self.on_admission(now.mono, request, outcome, &held_before, out);
            }
        }
        self.expect_copies(now);

        // Other hosts and waiting clients may now go on.
        self.receiver.on_persisted(now.mono, &outcomes, &self.store_state, &mut self.writer, out);
        self.on_progress(out);

        if let Some(purge_age) = self.maintenance.on_persisted(now, &outcomes, &self.store_state) {
            self.repairs.follow_purge(now.mono, purge_age);
        }
        self.maintenance.cut_log(now.mono, &self.progress, &mut self.writer, out);
        self.sweep_or_index(out);
    }

    /// Replaces the store's state with that after a commit. Returns the vector from before it.
    fn adopt_store_state(&mut self, state: StoreState, out: &mut Outputs) -> VersionVector {
        assert!(state.vector.covers(&self.store_state.vector), "the store went back");
        let before = std::mem::replace(&mut self.store_state, state);

        // If the disk was full until now, a new origin was lost with its commit.
        self.pending_origin.take_if(|origin| self.store_state.origin == Some(*origin));
        if let Some(origin) = self.pending_origin
            && self.space.is_full()
        {
            self.writer.persist(Write::SetOrigin(origin), out);
        }

        self.space.on_committed(self.store_state.disk.free);
        before.vector
    }

    /// Whether the store can accept maintenance writes, which may use the reserve.
    fn accepts_maintenance(&self) -> bool {
        self.is_origin_committed() && !self.space.is_full()
    }

    /// Continues a sweep or the indexing, unless that would interrupt a snapshot.
    fn sweep_or_index(&mut self, out: &mut Outputs) {
        if self.accepts_maintenance() && self.receiver.has_no_snapshot() {
            self.maintenance.sweep_or_index(&self.store_state, &self.progress, &self.space, &mut self.writer, out);
        }
    }

    /// Raises the store's cluster version, which enables newer kinds of entries. Every process must support it.
    pub(crate) fn raise_version(&mut self, version: u16, out: &mut Outputs) {
        if version > self.store_state.version {
            tracing::info!(version, "cluster version raised");
            self.writer.persist(Write::RaiseVersion(version), out);
        }
    }

    /// Persists the steps of compaction and of the purge that are due. Transient records expire by `measured`.
    pub(crate) fn compact(&mut self, now: Now, agreement: Agreement, measured: Wall, out: &mut Outputs) {
        if !self.accepts_maintenance() {
            return;
        }

        let purge = Pass::Purge(measured, agreement == Agreement::All);
        self.maintenance.purge(now, purge, &self.progress, &mut self.writer, out);
        if agreement == Agreement::All {
            self.maintenance.compact(now, measured, &self.progress, &mut self.writer, out);
        }
    }

    /// Removes the posts that exceed the retention limits, if a check is due.
    pub(crate) fn trim_posts(&mut self, now: Now, agreement: Agreement, steady: Duration, out: &mut Outputs) {
        if let Some(keep) = self.maintenance.take_due_trim(now, agreement, steady, &self.progress, &self.space)
            && self.accepts_maintenance()
        {
            self.writer.persist(Write::Trim(keep), out);
        }
    }

    /// Asks the store to correct dates that are ahead of `time`.
    pub(crate) fn correct_clock(&mut self, time: Wall, out: &mut Outputs) {
        if self.accepts_maintenance() {
            self.writer.persist(Write::CorrectClock(time), out);
        }
    }

    /// Sets a deadline for the copies of all entries held. That includes entries of other hosts, which may be down by
    /// now.
    fn expect_copies(&mut self, now: Now) {
        let held = &self.store_state.vector;
        let waits = !self.progress.high_watermark().covers(held) || !self.pending.is_empty();
        if waits && self.copy_deadlines.back().is_none_or(|last| last.entries != *held) {
            self.copy_deadlines.push_back(CopyDeadline { at: now.mono + limits::ACK_WAIT, entries: held.clone() });
        }
    }

    /// The session token for a response: everything that readers can see now.
    pub(crate) fn token(&self) -> SessionToken {
        SessionToken { vector: self.progress.high_watermark().clone(), hlc: self.store_state.hlc }
    }

    fn refuse(&self, client: ClientId, number: u64, refusal: Refusal, out: &mut Outputs) {
        let frame = ServerFrame::Response { number, token: self.token(), result: Err(refusal) };
        out.push(Output::Reply { client, frame });
    }

    /// Ends a read. Returns a token that covers at least what the read has seen.
    pub(crate) fn on_query_done(&mut self, client: ClientId, number: u64) -> SessionToken {
        self.reads.remove((client, number));
        self.token()
    }

    /// See [`Stability::on_hosts`].
    pub(crate) fn on_hosts<'a>(&mut self, others: Option<impl Iterator<Item = &'a HostView>>) {
        self.stability.on_hosts(others, &self.progress);
    }

    /// Records what another host holds durably, and acknowledges the writes that now have enough copies.
    pub(crate) fn on_held(&mut self, host: HostId, vector: &VersionVector, out: &mut Outputs) {
        self.progress.on_held(host, vector);
        for ack in self.pending.take_acknowledged(vector, &self.progress) {
            self.acknowledge(ack, out);
        }
        self.on_progress(out);

        // The report may show that the entries of a snapshot are lost.
        self.sweep_or_index(out);
    }

    /// Resumes waiting requests and advances streams, after the high watermark has risen or a request has left the
    /// queue.
    fn on_progress(&mut self, out: &mut Outputs) {
        let visible = self.progress.high_watermark();
        if visible.covers(&self.inherited) {
            self.inherited = VersionVector::new();
        }

        // A deadline that is met would only wake the process.
        if self.pending.is_empty() {
            while self.copy_deadlines.pop_front_if(|deadline| visible.covers(&deadline.entries)).is_some() {}
        }

        if self.is_origin_committed() && !self.is_holding_writes {
            for request in self.waiting.take_ready(visible) {
                self.perform(request, out);
            }
        }
        self.feeds.advance(.., self.progress.high_watermark(), out);
    }

    /// Handles a commit that failed for lack of space: rejects its requests, and schedules another try of the store.
    pub(crate) fn on_full(&mut self, now: Now, writes: &[WriteId], out: &mut Outputs) {
        self.space.on_full(now.mono);
        self.maintenance.on_full(now, writes, &self.store_state);

        for id in writes {
            self.repairs.on_outcome(now.mono, *id, None, out);
            if let Some(request) = self.take_client_write(*id) {
                self.refuse(request.client, request.number, self.disk_full(), out);
            }
        }

        // The waiting requests need the new origin, which cannot be committed now.
        if !self.is_origin_committed() {
            for request in self.waiting.take_all() {
                self.refuse(request.client, request.request.number, self.disk_full(), out);
            }
        }

        self.receiver.close_all(out);
    }

    fn disk_full(&self) -> Refusal {
        let message = format!(
            "the disk of {} is full or damaged, and this attempt stored nothing: free some space",
            self.settings.host
        );
        Refusal::new(ErrorCode::DiskFull, message)
    }

    /// Handles overdue copies, retries a full store, and expires requests that wait for their tokens.
    pub(crate) fn handle_timeout(&mut self, now: Now, is_up: impl Fn(HostId) -> bool, out: &mut Outputs) {
        while let Some(missed) = self.copy_deadlines.pop_front_if(|deadline| now.mono >= deadline.at) {
            self.on_copies_missed(&missed.entries, out);
        }

        // Only a commit shows whether there is space again.
        if self.space.take_due_retry(now.mono) {
            match self.pending_origin {
                Some(origin) => self.writer.persist(Write::SetOrigin(origin), out),
                None => self.commit_barrier(out),
            };
        }

        let expired = self.waiting.take_expired(now.mono).into_iter();
        let still_waiting = expired.filter_map(|request| self.on_token_missed(request, &is_up, out)).collect();
        self.waiting.put_back(now.mono, still_waiting);
        self.on_progress(out);

        self.receiver.handle_timeout(now.mono, out);

        let behind = self.behind();
        let availability = |wanted: &VersionVector| self.progress.availability(wanted, &is_up);
        self.feeds.handle_timeout(now.mono, self.progress.high_watermark(), availability, &behind, out);
    }

    /// The error for a client that has seen more than this host holds.
    fn behind(&self) -> Refusal {
        let message = format!("{} is behind what you have seen: try another host", self.settings.host);
        Refusal::new(ErrorCode::Behind, message)
    }

    /// Stops waiting for copies of the entries in `held`: marks the hosts that lack them as late, and acknowledges the
    /// writes. So a lone host stays writable. Each acknowledgement says how many copies exist, which may be only one.
    fn on_copies_missed(&mut self, held: &VersionVector, out: &mut Outputs) {
        for (origin, seq) in held.iter() {
            let newest = EntryId { origin, seq };
            if !self.progress.high_watermark().holds(newest) {
                self.progress.on_missed(newest, self.settings.level);
            }
        }

        for ack in self.pending.take_upto(held) {
            self.progress.on_missed(ack.accepted.entry, ack.level);
            self.acknowledge(ack, out);
        }
        self.on_progress(out);
    }

    /// Handles a request whose token is still not covered. If this host holds the entries, the request is returned to
    /// wait longer. If other hosts do, the client is sent there. Otherwise the response lists what is missing.
    fn on_token_missed(
        &self,
        request: ClientRequest,
        is_up: impl Fn(HostId) -> bool,
        out: &mut Outputs,
    ) -> Option<ClientRequest> {
        let client = request.client;
        let number = request.request.number;
        let seen = &request.request.token;
        match self.progress.availability(&seen.vector, is_up) {
            Availability::Here => return Some(request),
            Availability::Elsewhere => {
                self.refuse(client, number, self.behind(), out);
                return None;
            }
            Availability::Nowhere => {}
        }

        // The entries are probably lost, so the client gets a token without them.
        let own = self.progress.own();
        let missing = seen.vector.iter().filter(|(origin, seq)| own.get(*origin) < *seq);
        let gap = |(origin, seq)| (EntryId { origin, seq: own.get(origin).next() }, EntryId { origin, seq });
        let gaps = missing.map(gap).collect();

        let token = SessionToken { vector: seen.vector.common(own), hlc: seen.hlc };
        let frame = ServerFrame::Response { number, token, result: Ok(Response::Missing { gaps }) };
        out.push(Output::Reply { client, frame });
        None
    }

    /// Handles a replication message from another host's relay.
    pub(crate) fn handle_sender(
        &mut self,
        now: Instant,
        relay: ProcessId,
        host: HostId,
        stream: u64,
        message: SenderMessage,
        out: &mut Outputs,
    ) {
        if !self.space.takes_entries() {
            // The relays keep reopening their streams until there is space.
            return self.receiver.close_all(out);
        }

        self.forks.on_message(now, relay, host, &message, &self.store_state.vector, out);
        self.receiver.handle_message(now, (relay, host), stream, message, &mut self.writer, out);
    }

    pub(crate) fn on_link_up(&mut self, peer: ProcessId, out: &mut Outputs) {
        self.forks.on_link_up(peer, out);
        self.receiver.on_link_up(peer, out);
    }

    pub(crate) fn on_link_down(&mut self, now: Instant, peer: ProcessId, out: &mut Outputs) {
        self.receiver.on_link_down(now, peer, out);
    }

    /// Drops the streams and waiting requests of a disconnected client. Its writes at the store still commit.
    pub(crate) fn on_client_closed(&mut self, client: ClientId) {
        self.waiting.on_client_closed(client);
        self.feeds.on_client_closed(client);
    }

    /// Queues all further writes until [`Self::reject_open_requests`] rejects them.
    pub(crate) fn hold_writes(&mut self) {
        self.is_holding_writes = true;
    }

    /// Whether a write has gone to the store, and has no response yet.
    pub(crate) fn has_writes_in_progress(&self) -> bool {
        !self.at_store.is_empty() || !self.pending.is_empty() || !self.rendering.is_empty()
    }

    /// Rejects all open requests, so that their clients go to another primary. Writes at the store may still be committed.
    pub(crate) fn reject_open_requests(&mut self, refusal: &Refusal, out: &mut Outputs) {
        self.receiver.close_all(out);
        self.feeds.end_all(refusal, out);

        // The client repeats each request under its id. So if one of these is committed after all, it has one effect.
        self.writers = Counts::default();
        for write in std::mem::take(&mut self.at_store).into_values() {
            reject(write.client, write.number, VersionVector::new(), refusal, out);
        }

        for ack in std::mem::take(&mut self.pending).iter() {
            // The token makes the next primary wait for an act's entry, so that it does not store the act again.
            let mut seen = VersionVector::new();
            if ack.is_act {
                seen.raise(ack.accepted.entry.origin, ack.accepted.entry.seq);
            }
            reject(ack.client, ack.number, seen, refusal, out);
        }

        for waiting in self.waiting.take_all() {
            reject(waiting.client, waiting.request.number, VersionVector::new(), refusal, out);
        }
    }

    /// When `handle_timeout` is due.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let timeouts = [
            self.copy_deadlines.front().map(|deadline| deadline.at),
            self.waiting.poll_timeout(),
            self.space.poll_timeout(),
            self.receiver.poll_timeout(),
            self.feeds.poll_timeout(),
            self.maintenance.poll_timeout(),
        ];
        timeouts.into_iter().flatten().min()
    }

    /// Panics if an invariant is violated.
    pub(crate) fn check_invariants(&self) {
        assert!(self.progress.own().covers(self.progress.high_watermark()), "shown before it is held");
        assert_eq!(self.writers.total(), self.at_store.len());
        self.pending.check_invariants();
        self.waiting.check_invariants();
    }
}

/// Rejects a request, with a token that names only the entries in `vector`.
fn reject(client: ClientId, number: u64, vector: VersionVector, refusal: &Refusal, out: &mut Outputs) {
    let token = SessionToken { vector, ..SessionToken::default() };
    out.push(Output::Reply { client, frame: ServerFrame::Response { number, token, result: Err(refusal.clone()) } });
}

#[cfg(test)]
mod fork_tests;
#[cfg(test)]
mod tests;
