//! The primary: takes writes, waits for their copies, and answers reads once their token is shown here.
//!
//! Order of events for a write: `Persist` -> `Persisted` -> copies -> `Reply` (P1). Nothing is answered or shown before the
//! store has persisted it. A write that has not got its copies after `ACK_WAIT` is answered with how many there are.
//! Requests of one connection are taken in order, also while one of them waits for its token.
//!
//! Invariants: `store_state.vector` never falls; every request of a client that stays is answered or handed back (`NotServing`)
//! exactly once. What a primary holds in memory it has learnt in its own epoch: promotion starts from the store.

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

/// A request whose write is at the store.
#[derive(Debug, Clone, Copy)]
struct AtStore {
    client: ClientId,
    number: u64,
    level: AckLevel,
    key: PublicKey,
    share: Share,
    /// Its size, if it counts against its account's quota.
    bytes: Option<u64>,
    is_act: bool,
}

/// What the disk has room for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Room {
    /// Everything.
    Enough,
    /// What the reserve is for.
    Reserve,
    /// The store has refused a write. It is asked again at this time.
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
    /// Whose those are.
    writers: Counts<Share>,
    pending: PendingAcks,
    budget: PersonBudget,
    /// When the entries up to this vector should have their copies.
    copies_due: VecDeque<(Instant, VersionVector)>,
    waiting: WaitingRequests,
    /// Whether new writes wait for the next primary, because this process stops.
    is_holding_writes: bool,
    /// What the host held when this epoch began, until readers are shown all of it.
    unshown: VersionVector,
    reads: PersonReads,
    /// The commands whose results are being read.
    rendering: BTreeMap<(ClientId, u64), (Option<Written>, Box<Outcome>)>,
    room: Room,
    /// The incarnation that the store has not begun yet. No request is taken before: the old one's seqs may be taken.
    beginning: Option<Origin>,
    /// How far the store was asked to cut the log. It may not have done so yet.
    cut: VersionVector,
    compaction: Compaction,
    purge: Compaction,
    trimming: Trimming,
    /// What was held when posts were removed last.
    trimmed: VersionVector,
    /// The last step of [`Self::tidy_up`], and once it is done or refused, when the next one may follow.
    tidying: Option<(WriteId, Option<Instant>)>,
}

impl Primary {
    /// A primary of this state's epoch.
    pub(crate) fn new(now: Now, settings: PrimarySettings, store_state: StoreState) -> Self {
        let (place, epoch, vector) = (settings.place(), store_state.epoch, store_state.vector.clone());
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

    /// What other hosts have taken may use half of the reserve.
    fn takes_entries(&self) -> bool {
        self.is_writable() || self.store_state.disk.free >= limits::DISK_RESERVE / 2
    }

    /// Judges the free space that the store has told. Once short of room, it needs twice the reserve, so that it does not flap.
    fn look_for_room(&mut self) {
        let needed = if self.is_writable() { limits::DISK_RESERVE } else { limits::DISK_RESERVE * 2 };
        let is_short = self.store_state.disk.free < needed;
        self.room = if is_short { Room::Reserve } else { Room::Enough };
    }

    /// The disk has so much free space now. When that is little, the store says with each commit what its rows can use.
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

    /// Has the store do nothing: when it says that this is done, everything before it is known here.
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

    /// Whether the store knows the incarnation that goes on here.
    pub(crate) fn has_begun(&self) -> bool {
        self.beginning.is_none()
    }

    /// The store has done a write, or could not: the request, if it was one.
    fn back_from_store(&mut self, id: WriteId) -> Option<AtStore> {
        self.at_store.remove(&id).inspect(|request| self.writers.remove(&request.share))
    }

    /// The store has committed writes.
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
            // One that was refused has met a damaged row, and may again.
            let pause = if *outcome == WriteOutcome::Done { Duration::ZERO } else { limits::TIDY_PAUSE };
            *until = Some(now.mono + pause);
        }
        self.tidying.take_if(|(_, until)| until.is_some_and(|until| now.mono >= until));
        self.tidy_up(out);
        if self.trimming.on_committed(now.mono, self.store_state.trim) {
            self.trimmed.clone_from(&self.store_state.vector);
        }
    }

    /// Has the log cut below what it need not hold.
    fn cut_log(&mut self, now: Instant, out: &mut Outputs) {
        self.cut.merge(&self.store_state.cut);
        if let Some(cut) = self.progress.next_cut(self.settings.retention, &self.cut, now.since(self.elected_at)) {
            self.cut.merge(&cut);
            self.writer.persist(Write::Truncate(cut), out);
        }
    }

    /// Whether the store can take a write after which there is more room.
    fn can_make_room(&self) -> bool {
        self.has_begun() && !matches!(self.room, Room::None(_))
    }

    /// Has rows taken out that came with a snapshot, of entries that nobody holds any more; otherwise, has posts indexed.
    fn tidy_up(&mut self, out: &mut Outputs) {
        if self.tidying.is_some() || !self.can_make_room() || !self.receiver.has_no_snapshot() {
            return;
        }
        let ahead = &self.store_state.unheld;
        // A sweep makes lost deletes again, as entries of this host's log.
        let is_lost = !ahead.is_empty() && self.store_state.origin.is_some() && self.progress.is_lost(ahead);
        // The last room of a disk is for what makes more.
        let is_index_due = self.store_state.is_index_due && self.is_writable();
        let step = if is_lost { Some(Write::Sweep) } else { is_index_due.then_some(Write::Index) };
        self.tidying = step.map(|step| (self.writer.persist(step, out), None));
    }

    /// Every process of the cluster understands this version: entries of its kinds may be made from now on.
    pub(crate) fn raise_version(&mut self, version: u16, out: &mut Outputs) {
        if version > self.store_state.version {
            tracing::info!(version, "cluster version raised");
            self.writer.persist(Write::RaiseVersion(version), out);
        }
    }

    /// Persists the steps of compaction and of the purge that are due.
    pub(crate) fn compact(&mut self, now: Now, agreement: Agreement, out: &mut Outputs) {
        if !self.can_make_room() {
            return;
        }
        let mut persist = |step| self.writer.persist(Write::Compact(step), out);
        self.purge.on_tick(now, Pass::Purge, &self.progress, &mut persist);
        if agreement == Agreement::All && self.store_state.version >= capability::COMPACTION {
            self.compaction.on_tick(now, Pass::Records, &self.progress, persist);
        }
    }

    /// Has posts removed that need not be kept, if a look for them is due.
    pub(crate) fn trim_posts(&mut self, now: Now, agreement: Agreement, steady: Duration, out: &mut Outputs) {
        if !self.trimming.is_due(now.mono) {
            return;
        }
        // Full hosts take no entries of each other, and would wait for ever.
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

    /// Has dates corrected, if they are ahead of this time.
    pub(crate) fn correct_clock(&mut self, time: Wall, out: &mut Outputs) {
        if self.can_make_room() {
            self.writer.persist(Write::CorrectClock(time), out);
        }
    }

    /// Notes when everything held should have its copies. That includes entries of other hosts, which may be down by now.
    fn expect_copies(&mut self, now: Now) {
        let held = &self.store_state.vector;
        let waits = !self.progress.high_watermark().covers(held) || !self.pending.is_empty();
        if waits && self.copies_due.back().is_none_or(|(_, vector)| vector != held) {
            self.copies_due.push_back((now.mono + limits::ACK_WAIT, held.clone()));
        }
    }

    /// What the reader of an answer of now has seen.
    pub(crate) fn token(&self) -> SessionToken {
        SessionToken { vector: self.progress.high_watermark().clone(), hlc: self.store_state.hlc }
    }

    fn refuse(&self, client: ClientId, number: u64, refusal: Refusal, out: &mut Outputs) {
        let frame = ServerFrame::Response { number, token: self.token(), result: Err(refusal) };
        out.push(Output::Reply { client, frame });
    }

    /// A query was answered. Returns a token with all that its client has seen, and perhaps more.
    pub(crate) fn on_query_done(&mut self, client: ClientId, number: u64) -> SessionToken {
        self.reads.remove((client, number));
        self.token()
    }

    /// See [`Stability::on_hosts`].
    pub(crate) fn on_hosts<'a>(&mut self, others: Option<impl Iterator<Item = &'a HostView>>) {
        self.stability.on_hosts(others, &self.progress);
    }

    /// Another host says what it holds durably.
    pub(crate) fn on_held(&mut self, host: HostId, vector: &VersionVector, out: &mut Outputs) {
        self.progress.on_held(host, vector);
        for ack in self.pending.take_acknowledged(vector, &self.progress) {
            self.acknowledge(ack, out);
        }
        self.on_progress(out);
        self.tidy_up(out);
    }

    /// The high watermark may have risen, or a request has given up waiting for it: others go on, and feeds move.
    fn on_progress(&mut self, out: &mut Outputs) {
        if self.progress.high_watermark().covers(&self.unshown) {
            self.unshown = VersionVector::new();
        }
        if self.has_begun() && !self.is_holding_writes {
            for request in self.waiting.take_ready(self.progress.high_watermark()) {
                self.perform(request, out);
            }
        }
        self.feeds.advance(.., self.progress.high_watermark(), out);
    }

    /// The store has no room. The writes of this batch are handed back; room is asked for again later.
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

    /// Does what is due: copies that did not come, tokens that are not shown, room asked for again. `is_up` tells of other
    /// hosts.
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

    /// What a client is told that has seen more than this host holds.
    fn behind(&self) -> Refusal {
        let message = format!("{} is behind what you have seen: try another host", self.settings.host);
        Refusal::new(ErrorCode::Behind, message)
    }

    /// What waits for copies of entries up to this vector has waited long enough.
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

    /// A request has waited long enough for what its token names. Returns it if it should wait on.
    fn on_token_missed(
        &self,
        request: ClientRequest,
        is_up: impl Fn(HostId) -> bool,
        out: &mut Outputs,
    ) -> Option<ClientRequest> {
        let (client, number, seen) = (request.client, request.request.number, &request.request.token);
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

    /// The relay of another host says something on its replication stream.
    pub(crate) fn handle_sender(
        &mut self,
        now: Instant,
        (relay, host): (ProcessId, HostId),
        stream: u64,
        message: SenderMessage,
        out: &mut Outputs,
    ) {
        if !self.takes_entries() {
            // Their relays ask again.
            return self.receiver.close_all(out);
        }
        if self.store_state.version >= capability::REPAIR {
            self.forks.on_message(now, (relay, host), &message, &self.store_state.vector, out);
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

    /// A client is gone: its feeds and its waiting requests are dropped. What the store has already goes on.
    pub(crate) fn on_client_closed(&mut self, client: ClientId) {
        self.waiting.on_client_closed(client);
        self.feeds.on_client_closed(client);
    }

    /// Starts no further write. Those wait until they are handed back.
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
        let (at_store, pending) = (std::mem::take(&mut self.at_store), std::mem::take(&mut self.pending));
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

    /// What must always hold.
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
