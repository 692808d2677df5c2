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
//! The primary also receives replication, runs repairs and schedules the removal of old data.
//!
//! # Invariants
//!
//! - No write is acknowledged or visible before the store has persisted it (guarantee P1).
//! - The store's vector never decreases, and always covers the high watermark.
//! - Every request of a connected client gets exactly one response, which is `NotServing` if the primary steps down.
//! - A new primary starts from the store alone, so a failover transfers no state between processes.

mod feeds;
mod repairs;
mod requests;
mod results;
mod settings;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::core::io::{Output, Outputs, WriteSequencer};
use crate::core::replication::compaction::{Compaction, Pass};
use crate::core::replication::repair::Repairs;
use crate::core::replication::repair::fork_check::ForkChecks;
use crate::core::replication::replica_progress::{Availability, ReplicaProgress};
use crate::core::replication::replication_receiver::ReplicationReceiver;
use crate::core::replication::retention::{Agreement, Trimming};
use crate::core::replication::stability::Stability;
use crate::core::requests::feeds::Feeds;
use crate::core::requests::pending_acks::PendingAcks;
use crate::core::requests::person_budget::PersonBudget;
use crate::core::requests::person_reads::PersonReads;
use crate::core::requests::waiting_requests::{ClientRequest, WaitingRequests};
use crate::core::share::Share;
use crate::service::commit::{Committed, StoreState, Write, WriteId, WriteOutcome};
use crate::wire::client::{Outcome, Response, ServerFrame, Written};
use crate::wire::peer::SenderMessage;
use gaggle_base::budget::Counts;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{ClientId, EntryId, Epoch, HostId, Origin, ProcessId, PublicKey, SessionToken, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Instant, Now, Wall};
use gaggle_base::topology::AckLevel;

use crate::wire::heartbeat::HostView;
use gaggle_base::capability;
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

/// Which writes the free disk space allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Room {
    /// All writes are accepted.
    Enough,
    /// Only the reserve is left, so clients may only make writes that free space.
    Reserve,
    /// A commit has failed for lack of space. The store is tried again at this time.
    None(Instant),
}

/// A host's primary under one epoch.
#[derive(Debug)]
pub(crate) struct Primary {
    settings: PrimarySettings,
    writer: WriteSequencer,
    store_state: StoreState,
    progress: ReplicaProgress,
    stability: Stability,
    receiver: ReplicationReceiver,
    repairs: Repairs,
    forks: ForkChecks,
    elected_at: Instant,
    feeds: Feeds,
    at_store: BTreeMap<WriteId, AtStore>,
    /// The number of writes in `at_store` for each user.
    writers: Counts<Share>,
    pending: PendingAcks,
    budget: PersonBudget,
    /// Deadlines, each with the entries that should have enough copies by then.
    copies_due: VecDeque<(Instant, VersionVector)>,
    waiting: WaitingRequests,
    /// Whether new writes wait for the next primary, because this process stops.
    is_holding_writes: bool,
    /// What the host held when this epoch began. Reads wait until all of it is visible, and then it is cleared.
    unshown: VersionVector,
    reads: PersonReads,
    /// The commands whose results are being read.
    rendering: BTreeMap<(ClientId, u64), (Option<Written>, Box<Outcome>)>,
    room: Room,
    /// A new origin that is not committed yet. Requests wait for it, because the old origin's next sequence numbers may
    /// already be in use.
    beginning: Option<Origin>,
    /// How far the store was asked to cut the log. It may not have done so yet.
    cut: VersionVector,
    compaction: Compaction,
    purge: Compaction,
    trimming: Trimming,
    /// This host's vector after the last trim. The next trim waits until all hosts hold it.
    trimmed: VersionVector,
    /// The last step of [`Self::tidy_up`], and once it is done or refused, when the next one may follow.
    tidying: Option<(WriteId, Option<Instant>)>,
}

impl Primary {
    /// Creates the primary for the epoch in `store_state`.
    pub(crate) fn new(now: Now, settings: PrimarySettings, store_state: StoreState) -> Self {
        let place = settings.place();
        let epoch = store_state.epoch;
        let vector = store_state.vector.clone();
        let mut primary = Self {
            writer: WriteSequencer::new(epoch),
            progress: ReplicaProgress::new(settings.host, settings.hosts.clone(), settings.level, vector),
            stability: Stability::default(),
            receiver: ReplicationReceiver::new(&store_state),
            repairs: Repairs::new(now.mono, epoch, settings.host, &settings.hosts),
            forks: ForkChecks::new(epoch),
            elected_at: now.mono,
            feeds: Feeds::new(epoch, settings.readers),
            at_store: BTreeMap::new(),
            writers: Counts::default(),
            pending: PendingAcks::default(),
            budget: PersonBudget::new(settings.bytes_per_day),
            copies_due: VecDeque::new(),
            waiting: WaitingRequests::default(),
            is_holding_writes: false,
            unshown: store_state.vector.clone(),
            reads: PersonReads::default(),
            rendering: BTreeMap::new(),
            room: Room::Enough,
            beginning: None,
            cut: VersionVector::new(),
            compaction: Compaction::new(now, place),
            purge: Compaction::new(now, 0),
            trimming: Trimming::new(now.mono, settings.posts, place, store_state.trim),
            trimmed: VersionVector::new(),
            tidying: None,
            settings,
            store_state,
        };
        primary.look_for_room();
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
        self.room == Room::Enough
    }

    /// Whether other servers' posts and activities are stored. They must not take the last space of the site's own users.
    fn takes_remote_writes(&self) -> bool {
        self.store_state.disk.free >= limits::DISK_RESERVE * 2
    }

    /// Whether replicated entries are stored. Other hosts have already accepted them, so they may use half of the
    /// reserve.
    fn takes_entries(&self) -> bool {
        self.is_writable() || self.store_state.disk.free >= limits::DISK_RESERVE / 2
    }

    /// Updates `room` from the store's free space. Recovery needs twice the reserve, so that the state does not flap.
    fn look_for_room(&mut self) {
        let needed = if self.is_writable() { limits::DISK_RESERVE } else { limits::DISK_RESERVE * 2 };
        let is_short = self.store_state.disk.free < needed;
        self.room = if is_short { Room::Reserve } else { Room::Enough };
    }

    /// Handles a measurement of the disk. If space is short, an empty commit makes the store report how much it can
    /// use.
    pub(crate) fn on_disk(&mut self, free: u64, out: &mut Outputs) {
        if self.can_make_room()
            && (self.room == Room::Reserve || free < limits::DISK_RESERVE || !self.takes_remote_writes())
        {
            self.ask_store(out);
        }
    }

    /// Begins a new incarnation.
    pub(crate) fn begin(&mut self, origin: Origin, out: &mut Outputs) {
        self.beginning = Some(origin);
        self.writer.persist(Write::SetOrigin(origin), out);
    }

    /// Commits an empty write as a barrier: when it returns, the results of all earlier writes are known.
    pub(crate) fn ask_store(&mut self, out: &mut Outputs) -> WriteId {
        self.writer.persist(Write::Truncate(VersionVector::new()), out)
    }

    /// Commits writes that were salvaged from a damaged store, unless they would interrupt a snapshot.
    pub(crate) fn commit_salvage(&mut self, writes: Vec<Write>, out: &mut Outputs) {
        if self.can_make_room() && self.takes_entries() && self.receiver.has_no_snapshot() {
            for write in writes {
                self.writer.persist(write, out);
            }
        }
    }

    /// Whether the store has committed the origin under which this primary writes.
    pub(crate) fn has_begun(&self) -> bool {
        self.beginning.is_none()
    }

    /// Removes a finished or failed write from `at_store`. Returns `None` if it was not a client's.
    fn back_from_store(&mut self, id: WriteId) -> Option<AtStore> {
        self.at_store.remove(&id).inspect(|request| self.writers.remove(&request.share))
    }

    /// Handles a commit: responds to the writes that have enough copies, acknowledges replicated entries, and schedules
    /// maintenance.
    pub(crate) fn on_persisted(&mut self, now: Now, committed: Committed, out: &mut Outputs) {
        let Committed { outcomes, store_state, mut proved, made: _ } = committed;
        assert!(store_state.vector.covers(&self.store_state.vector), "the store went back");
        let before = std::mem::replace(&mut self.store_state, store_state).vector;
        self.beginning.take_if(|origin| self.store_state.origin == Some(*origin));
        let was_refused = matches!(self.room, Room::None(_));
        self.look_for_room();
        if let Some(origin) = self.beginning.filter(|_| was_refused) {
            self.writer.persist(Write::SetOrigin(origin), out);
        }
        proved.retain(|&origin, held| self.receiver.is_from_maker(EntryId { origin, seq: held.get(origin) }));
        self.progress.on_proved(&proved);
        self.progress.on_committed(&self.store_state.vector);
        for (id, outcome) in &outcomes {
            self.repairs.on_outcome(now.mono, *id, Some(outcome), out);
            self.compaction.on_persisted(now, *id, Some(outcome));
            if let Some(age) = self.purge.age_at_end(now, *id, outcome) {
                self.repairs.follow_purge(now.mono, age);
            }
            self.purge.on_persisted(now, *id, Some(outcome));
            if let Some(request) = self.back_from_store(*id) {
                self.on_admission(now.mono, request, outcome, &before, out);
            }
        }
        self.expect_copies(now);
        self.receiver.on_persisted(now.mono, &outcomes, &self.store_state, &mut self.writer, out);
        self.on_progress(out);
        self.cut_log(now.mono, out);
        if let Some((step, until)) = &mut self.tidying
            && let Some((_, outcome)) = outcomes.iter().find(|(id, _)| id == step)
        {
            // A rejected step has met a damaged row, and an immediate retry would probably meet it again.
            let pause = if *outcome == WriteOutcome::Done { Duration::ZERO } else { limits::TIDY_PAUSE };
            *until = Some(now.mono + pause);
        }
        self.tidying.take_if(|(_, until)| until.is_some_and(|until| now.mono >= until));
        self.tidy_up(out);
        if self.trimming.on_committed(now.mono, self.store_state.trim) {
            self.trimmed.clone_from(&self.store_state.vector);
        }
    }

    /// Truncates the log as far as retention allows.
    fn cut_log(&mut self, now: Instant, out: &mut Outputs) {
        self.cut.merge(&self.store_state.cut);
        if let Some(cut) = self.progress.next_cut(self.settings.retention, &self.cut, now.since(self.elected_at)) {
            self.cut.merge(&cut);
            self.writer.persist(Write::Truncate(cut), out);
        }
    }

    /// Whether the store can accept maintenance writes, which may use the reserve.
    fn can_make_room(&self) -> bool {
        self.has_begun() && !matches!(self.room, Room::None(_))
    }

    /// Starts one step of maintenance. A sweep removes rows that a snapshot brought for entries which no host holds any
    /// more. If none is needed, posts are indexed.
    fn tidy_up(&mut self, out: &mut Outputs) {
        if self.tidying.is_some() || !self.can_make_room() || !self.receiver.has_no_snapshot() {
            return;
        }
        let ahead = &self.store_state.unheld;
        // A sweep needs an origin, because it recreates lost deletes as entries of this host.
        let is_lost = !ahead.is_empty() && self.store_state.origin.is_some() && self.progress.is_lost(ahead);
        // Indexing must not use the reserve.
        let is_index_due = self.store_state.is_index_due && self.is_writable();
        let step = if is_lost { Some(Write::Sweep) } else { is_index_due.then_some(Write::Index) };
        self.tidying = step.map(|step| (self.writer.persist(step, out), None));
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
        if !self.can_make_room() {
            return;
        }
        let mut persist = |step| self.writer.persist(Write::Compact(step), out);
        self.purge.on_tick(now, Pass::Purge, &self.progress, &mut persist);
        if agreement == Agreement::All && self.store_state.version >= capability::COMPACTION {
            self.compaction.on_tick(now, Pass::Records(measured), &self.progress, persist);
        }
    }

    /// Removes the posts that exceed the retention limits, if a check is due.
    pub(crate) fn trim_posts(&mut self, now: Now, agreement: Agreement, steady: Duration, out: &mut Outputs) {
        if !self.trimming.is_due(now.mono) {
            return;
        }
        // A full host does not wait for the others. Full hosts reject each other's entries, so they would deadlock.
        let is_behind =
            agreement == Agreement::All && self.is_writable() && !self.progress.is_held_by_all(&self.trimmed);
        let keep = self.trimming.on_timeout(now, if is_behind { Agreement::NotYet } else { agreement }, steady);
        if let Some(mut keep) = keep.filter(|_| self.can_make_room()) {
            // Each entry that is on its way may delete a post that is counted here.
            let coming = if self.takes_entries() { self.progress.lacking() } else { 0 };
            keep.posts = keep.posts.map(|count| count.saturating_add(coming));
            self.writer.persist(Write::Trim(keep), out);
        }
    }

    /// Asks the store to correct dates that are ahead of `time`.
    pub(crate) fn correct_clock(&mut self, time: Wall, out: &mut Outputs) {
        if self.can_make_room() {
            self.writer.persist(Write::CorrectClock(time), out);
        }
    }

    /// Sets a deadline for the copies of all entries held. That includes entries of other hosts, which may be down by
    /// now.
    fn expect_copies(&mut self, now: Now) {
        let held = &self.store_state.vector;
        let waits = !self.progress.high_watermark().covers(held) || !self.pending.is_empty();
        if waits && self.copies_due.back().is_none_or(|(_, vector)| vector != held) {
            self.copies_due.push_back((now.mono + limits::ACK_WAIT, held.clone()));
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
        self.tidy_up(out);
    }

    /// Resumes waiting requests and advances streams, after the high watermark has risen or a request has left the
    /// queue.
    fn on_progress(&mut self, out: &mut Outputs) {
        if self.progress.high_watermark().covers(&self.unshown) {
            self.unshown = VersionVector::new();
        }
        // A deadline that is met would only wake the process.
        let shown = self.progress.high_watermark();
        while self.pending.is_empty() && self.copies_due.pop_front_if(|(_, held)| shown.covers(held)).is_some() {}
        if self.has_begun() && !self.is_holding_writes {
            for request in self.waiting.take_ready(self.progress.high_watermark()) {
                self.perform(request, out);
            }
        }
        self.feeds.advance(.., self.progress.high_watermark(), out);
    }

    /// Handles a commit that failed for lack of space: rejects its requests, and schedules another try of the store.
    pub(crate) fn on_full(&mut self, now: Now, writes: &[WriteId], out: &mut Outputs) {
        self.room = Room::None(now.mono + limits::DISK_LOOK_INTERVAL);
        self.cut.clone_from(&self.store_state.cut);
        self.tidying.take_if(|(step, _)| writes.contains(step));
        for id in writes {
            self.repairs.on_outcome(now.mono, *id, None, out);
            self.compaction.on_persisted(now, *id, None);
            self.purge.on_persisted(now, *id, None);
            if let Some(request) = self.back_from_store(*id) {
                self.refuse(request.client, request.number, self.disk_full(), out);
            }
        }
        if !self.has_begun() {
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
        while let Some((_, held)) = self.copies_due.pop_front_if(|(at, _)| now.mono >= *at) {
            self.on_copies_missed(&held, out);
        }
        if let Room::None(at) = &mut self.room
            && now.mono >= *at
        {
            *at = now.mono + limits::DISK_LOOK_INTERVAL;
            match self.beginning {
                Some(origin) => self.writer.persist(Write::SetOrigin(origin), out),
                None => self.ask_store(out),
            };
        }
        let expired = self.waiting.take_expired(now.mono).into_iter();
        let patient = expired.filter_map(|request| self.on_token_missed(request, &is_up, out)).collect();
        self.waiting.put_back(now.mono, patient);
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
    /// writes.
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
        if !self.takes_entries() {
            // The relays keep reopening their streams until there is space.
            return self.receiver.close_all(out);
        }
        if self.store_state.version >= capability::REPAIR {
            self.forks.on_message(now, relay, host, &message, &self.store_state.vector, out);
        }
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

    /// Queues all further writes until [`Self::hand_back`] rejects them.
    pub(crate) fn hold_writes(&mut self) {
        self.is_holding_writes = true;
    }

    /// Whether a write has gone to the store, and has no response yet.
    pub(crate) fn has_writes_in_progress(&self) -> bool {
        !self.at_store.is_empty() || !self.pending.is_empty() || !self.rendering.is_empty()
    }

    /// Rejects all open requests, so that their clients go to another primary. Writes at the store may still be committed.
    pub(crate) fn hand_back(&mut self, refusal: &Refusal, out: &mut Outputs) {
        self.receiver.close_all(out);
        self.feeds.end_all(refusal, out);
        let at_store = std::mem::take(&mut self.at_store);
        let pending = std::mem::take(&mut self.pending);
        self.writers = Counts::default();
        let waiting = self.waiting.take_all();
        // The token makes the next primary wait for an act's entry, so that it does not store the act a second time.
        let stored = pending.iter().map(|ack| (ack.client, ack.number, ack.is_act.then_some(ack.accepted.entry)));
        let open = at_store.values().map(|request| (request.client, request.number, None)).chain(stored);
        for (client, number, entry) in open.chain(waiting.iter().map(|one| (one.client, one.request.number, None))) {
            let vector = entry.into_iter().map(|EntryId { origin, seq }| (origin, seq)).collect();
            let token = SessionToken { vector, ..SessionToken::default() };
            let frame = ServerFrame::Response { number, token, result: Err(refusal.clone()) };
            out.push(Output::Reply { client, frame });
        }
    }

    /// When `handle_timeout` is due.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let copies = self.copies_due.front().map(|(at, _)| *at);
        let room = if let Room::None(at) = self.room { Some(at) } else { None };
        let parts =
            [copies, self.waiting.poll_timeout(), room, self.receiver.poll_timeout(), self.feeds.poll_timeout()];
        parts.into_iter().flatten().chain(self.trimming.poll_timeout()).min()
    }

    /// Panics if an invariant is violated.
    pub(crate) fn check_invariants(&self) {
        assert!(self.progress.own().covers(self.progress.high_watermark()), "shown before it is held");
        assert_eq!(self.writers.total(), self.at_store.len());
        self.pending.check_invariants();
        self.waiting.check_invariants();
    }
}

#[cfg(test)]
mod fork_tests;
#[cfg(test)]
mod tests;
