//! The driver: the task that owns the node, gives it every input, and performs its outputs in order.
//!
//! It waits for nothing but inputs. Messages leave through bounded queues; if one is full, its connection is closed.
//! Writes go to the writer thread, and most queries to the [`ReaderThreads`] (see [`InlineReads`]). While the store
//! is on disk, all reads do. Otherwise small ones run in this task, and their results come before all waiting inputs.

mod identity;
mod replication;

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;

use super::event::Event;
use super::multiplex::FeedSink;
use super::network::links::Links;
use super::outcome::Outcome;
use super::reads::inline_reads::InlineReads;
use super::reads::query_cache::QueryCache;
use super::reads::reader::{self, ReaderThreads};
use super::repair::last_replica::LastReplica;
use super::siblings::Command;
use super::system::clock::Clock;
use super::writer::{WriteCommand, WriterClock};
use crate::store::Store;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{ClientId, Epoch, FeedId, Origin, PublicKey, Seq, SessionToken, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Instant, Now, micros};
use gaggle_engine::dispatch::query::QueryRequest;
use gaggle_engine::mesh::io::{CommitError, Input, Length, Output, Outputs, Rank, ReadId};
use gaggle_engine::mesh::node::Node;
use gaggle_engine::mesh::share::Share;
use gaggle_engine::replica::rows::Rows;
use gaggle_engine::replica::{log, log_digest, meta};
use gaggle_engine::service;
use gaggle_engine::social::timelines::streams;
use gaggle_engine::social::timelines::streams::{LiveRead, StreamSubscription};
use gaggle_engine::wire::client::{FeedFrame, ServerFrame};
use gaggle_engine::wire::heartbeat::Life;
use gaggle_engine::wire::previous::{self, Translator};
use gaggle_net::tasks::Tracker;
use gaggle_net::{FrameSender, LocalStatus, Usage};
use gaggle_protocol::model::requests::query::Query;

/// Events taken from the queue at once. Timeouts are checked in between.
const EVENTS_AT_ONCE: usize = 128;

/// The most client events per batch. The batch is smaller, because all other events wait for it.
const CLIENT_EVENTS_AT_ONCE: usize = 16;

/// The bytes of unsent responses above which a client may be reading too slowly. Most pages have a tenth of this.
const LARGE_BACKLOG: usize = 64 << 10;

/// If the driver wakes up this much too late, the process was stopped, or the machine was too busy to run it.
const LATE: Duration = Duration::from_millis(200);

/// What the driver reads from and writes to.
pub(super) struct DriverChannels {
    /// The host's store, for reads.
    pub(super) store: Arc<dyn Store>,
    /// All events except those of clients.
    pub(super) events: mpsc::Receiver<Event>,
    /// The events of clients. They have a lower priority, so that many clients cannot delay a heartbeat.
    pub(super) client_events: mpsc::Receiver<Event>,
    /// The threads that evaluate users' queries.
    pub(super) readers: ReaderThreads,
    /// To the writer thread.
    pub(super) writer: mpsc::Sender<WriteCommand>,
    /// The clock of that thread.
    pub(super) writer_clock: WriterClock,
    /// To the watcher of siblings.
    pub(super) watcher: mpsc::Sender<Command>,
    /// Our connections to peers.
    pub(super) links: Links,
    /// Owns small tasks.
    pub(super) tasks: Tracker,
}

/// A client's connection.
#[derive(Debug)]
struct Client {
    frames: FrameSender,
    usage: Arc<Usage>,
    /// The number of pending requests.
    unanswered: usize,
    key: Option<PublicKey>,
    rank: Rank,
    addr: IpAddr,
    /// Set if the client is of the previous release.
    translator: Option<Translator>,
    /// The account that its key belongs to, and when that cached result expires.
    person: Option<(UserId, Instant)>,
}

impl Client {
    fn share(&self) -> Share {
        self.person.map_or(Share::Address(self.addr), |(person, _)| Share::Account(person))
    }
}

/// The node, and everything that connects it to the world.
pub(super) struct Driver {
    node: Node,
    clock: Clock,
    /// How long this process did not run although it should have. The node's clock leaves that time out. Otherwise a
    /// process that wakes up from SIGSTOP would take the others for silent, and depose its successor.
    suspended: Duration,
    channels: DriverChannels,
    clients: BTreeMap<ClientId, Client>,
    /// The events of each client whose key is being looked up.
    identifying: BTreeMap<ClientId, Vec<Event>>,
    feeds: BTreeMap<FeedId, (ClientId, FeedSink)>,
    /// Results of reads, and consequences of full queues. They come before all waiting events.
    next: VecDeque<Input>,
    inline: InlineReads,
    cache: QueryCache,
    /// `None` for a store that has no files.
    pub(super) last_replica: Option<Arc<LastReplica>>,
    outcome: Option<Outcome>,
    /// The polling interval that was last sent to the sibling watcher.
    look_interval: Duration,
}

impl Driver {
    pub(super) fn new(node: Node, clock: Clock, channels: DriverChannels) -> Self {
        Self {
            node,
            clock,
            suspended: Duration::ZERO,
            channels,
            clients: BTreeMap::new(),
            identifying: BTreeMap::new(),
            feeds: BTreeMap::new(),
            next: VecDeque::new(),
            last_replica: None,
            inline: InlineReads::default(),
            cache: QueryCache::for_this_machine(),
            outcome: None,
            look_interval: limits::PROC_POLL_INTERVAL,
        }
    }

    /// Runs until the node ends. `first` are its first inputs.
    pub(super) async fn run(mut self, first: Vec<Input>) -> Outcome {
        self.next.extend(first);
        let mut out = Outputs::new();
        let mut events = Vec::with_capacity(EVENTS_AT_ONCE);
        let mut client_events = Vec::with_capacity(CLIENT_EVENTS_AT_ONCE);
        self.handle_next(&mut out);
        let sleep = tokio::time::sleep(limits::PROC_POLL_INTERVAL);
        tokio::pin!(sleep);
        let mut has_backlog = false;
        loop {
            if let Some(outcome) = self.outcome.take() {
                return outcome;
            }
            let asleep_since = self.now().mono;
            let due = self.node.poll_timeout();
            if let Some(at) = due {
                let at = self.clock.tokio(at + self.suspended);
                if sleep.deadline() != at {
                    sleep.as_mut().reset(at);
                }
            }
            if has_backlog {
                // Sends the responses so far. Otherwise a gateway and its primary would each wait for the other's whole batch.
                tokio::task::yield_now().await;
            }
            tokio::select! {
                biased;
                () = &mut sleep, if due.is_some() => {}
                _ = self.channels.events.recv_many(&mut events, EVENTS_AT_ONCE) => {}
                _ = self.channels.client_events.recv_many(&mut client_events, CLIENT_EVENTS_AT_ONCE) => {}
            }
            // Always take some: under steady traffic from other hosts, clients would wait forever.
            while client_events.len() < CLIENT_EVENTS_AT_ONCE
                && let Ok(event) = self.channels.client_events.try_recv()
            {
                client_events.push(event);
            }
            has_backlog = client_events.len() >= CLIENT_EVENTS_AT_ONCE;
            self.inline.on_batch(client_events.len());
            self.skip_suspension(asleep_since, due);
            for event in events.drain(..).chain(client_events.drain(..)) {
                self.on_event(event);
                self.handle_next(&mut out);
            }
            let now = self.now();
            if self.node.poll_timeout().is_some_and(|at| at <= now.mono) {
                self.node.handle_timeout(now, &mut out);
                self.perform_all(&mut out);
                self.handle_next(&mut out);
            }
            self.pace_watcher();
        }
    }

    /// Slows the sibling watcher's polling while the node is idle.
    fn pace_watcher(&mut self) {
        let is_quiet = self.node.is_quiet();
        let interval = if is_quiet { limits::QUIET_PROC_POLL_INTERVAL } else { limits::PROC_POLL_INTERVAL };
        if interval != self.look_interval && self.channels.watcher.try_send(Command::LookEvery(interval)).is_ok() {
            self.look_interval = interval;
        }
    }

    /// If the driver woke up much too late, excludes the delay from the node's monotonic clock.
    fn skip_suspension(&mut self, asleep_since: Instant, due: Option<Instant>) {
        let late = lateness(asleep_since, due, self.now().mono);
        if late > LATE {
            tracing::debug!(?late, "woke up late");
            self.suspended += late;
        }
    }

    /// The node's clocks.
    fn now(&self) -> Now {
        let now = self.clock.now();
        Now { mono: Instant::from_micros(now.mono.as_micros().saturating_sub(micros(self.suspended))), ..now }
    }

    /// Handles the inputs that come before all waiting events.
    fn handle_next(&mut self, out: &mut Outputs) {
        while let Some(input) = self.next.pop_front() {
            if self.outcome.is_some() {
                return;
            }
            let dead = if let Input::Sibling { process, life: Life::Dead | Life::Left, .. } = &input {
                Some(*process)
            } else {
                None
            };
            self.node.handle_input(self.now(), input, out);
            self.perform_all(out);
            if let Some(process) = dead {
                self.clear_dead_readers();
                // Close the link now, instead of waiting for its idle timeout.
                self.next.extend(self.channels.links.close_dead(process));
            }
        }
    }

    /// Frees a dead process's reader slots. That runs on another thread, because it may wait for a lock.
    fn clear_dead_readers(&self) {
        let store = Arc::clone(&self.channels.store);
        self.channels.tasks.spawn_blocking(move || store.clear_dead_readers());
    }

    /// Turns an event into inputs.
    fn dispatch(&mut self, event: Event) {
        match event {
            Event::Input(Input::ClientIdentified { client, share }) => self.on_identified(client, share),
            Event::Input(input) => self.on_input(input),
            Event::SiblingEnded => self.clear_dead_readers(),
            Event::LinkUp { peer, hello, lanes } => self.next.extend(self.channels.links.on_up(peer, hello, lanes)),
            Event::LinkDown { peer, serial } => self.next.extend(self.channels.links.on_down(peer, serial)),
            Event::PeerArrived { peer, boot_id } => {
                self.next.extend(self.channels.links.on_arrived(peer, boot_id));
                // It may be a process of this host that has just started. If the queue is full, the watcher will look
                // anyway.
                let _ = self.channels.watcher.try_send(Command::Look);
            }
            Event::ClientOpened { client, key, rank, addr, version, frames, usage } => {
                let translator = (version == previous::VERSION).then(Translator::default);
                self.clients
                    .insert(client, Client { frames, usage, unanswered: 0, key, rank, addr, translator, person: None });
                self.next.push_back(Input::ClientOpened { client, key, rank, addr });
            }
            Event::Request { client, mut request, terms, permit } => {
                drop(permit);
                if let Some(translator) = self.translator_of(client) {
                    translator.upgrade(&mut request);
                }
                self.on_input(match terms {
                    Some(terms) => Input::Act { client, request, terms },
                    None => Input::Client { client, request },
                });
            }
            Event::FeedOpened { client, feed, opened, frames } => {
                if self.clients.contains_key(&client) {
                    self.feeds.insert(feed, (client, frames));
                    self.next.push_back(opened);
                }
            }
            Event::FeedsWritten(feeds) => feeds.into_iter().for_each(|feed| self.on_input(Input::FeedWritten { feed })),
            // The requester may have stopped waiting.
            Event::Status(answer) => drop(answer.send(self.node.cluster_health(self.now(), Rank::Operator))),
            Event::Failed(reason) => self.fail(&reason),
            Event::Damaged(reason) => _ = self.outcome.get_or_insert(Outcome::Damaged(reason)),
            Event::Abort => self.outcome = Some(Outcome::Aborted),
        }
    }

    /// Queues an input for the node, unless its client or feed is gone. The node learns of each closure once, and gets
    /// no input from that client or feed afterwards.
    fn on_input(&mut self, input: Input) {
        let known = if let Input::Client { client, request } = &input {
            self.admit(*client, request.number)
        } else if let Input::ClientClosed { client } = &input {
            self.forget_client(*client)
        } else if let Input::FeedWritten { feed } = &input {
            self.feeds.contains_key(feed)
        } else if let Input::FeedClosed { feed } = &input {
            self.forget_waiting_feed(*feed);
            self.feeds.remove(feed).is_some()
        } else {
            true
        };
        if known {
            self.next.push_back(input);
        }
    }

    /// Counts a client's request, and returns whether it may go to the node. One over the limit is rejected here.
    fn admit(&mut self, id: ClientId, number: u64) -> bool {
        let Some(client) = self.clients.get_mut(&id) else { return false };
        client.unanswered += 1;
        if client.unanswered <= limits::CLIENT_REQUESTS_MAX {
            return true;
        }
        let refusal = Refusal::new(ErrorCode::Busy, "too many pending requests on one connection: retry in a moment");
        self.reply(id, ServerFrame::Response { number, token: SessionToken::default(), result: Err(refusal) });
        false
    }

    fn forget_client(&mut self, client: ClientId) -> bool {
        self.feeds.retain(|_, (of, _)| *of != client);
        self.clients.remove(&client).is_some()
    }

    fn perform_all(&mut self, out: &mut Outputs) {
        for output in out.drain(..) {
            self.perform(output);
        }
    }

    fn perform(&mut self, output: Output) {
        match output {
            Output::Send { to, message } => self.next.extend(self.channels.links.send(to, &message)),
            Output::Heartbeat { to, heartbeat } => self.channels.links.send_heartbeat(to, heartbeat),
            Output::Reply { client, frame } => self.reply(client, frame),
            Output::Pulse { to, pulse } => self.channels.links.send_pulse(to, pulse),
            Output::Record(event) => LocalStatus::get().record(event),
            Output::Feed { feed, frame } => self.feed(feed, frame),
            Output::TakeEpoch => self.write(WriteCommand::TakeEpoch),
            Output::Persist { id, epoch, write } => self.write(WriteCommand::Persist(id, epoch, write)),
            Output::BoundClock(bounds) => self.channels.writer_clock.set_bounds(bounds),
            Output::ReadLog { read, after, bytes_max } => self.read_log(read, after, bytes_max),
            Output::ReadStoreState { asker } => {
                self.read_for_peer(move |rows| Input::StoreStateRead { asker, store_state: service::store_state(rows) })
            }
            Output::ReadSnapshot { read, at, bytes_max } => self.read_snapshot(read, at, bytes_max, None),
            Output::ReadMissed { read, at, bytes_max, held } => self.read_snapshot(read, at, bytes_max, Some(held)),
            Output::ReadDigests { read, after } => {
                self.read_for_peer(move |rows| Input::DigestsRead { read, digests: log_digest::digests(rows, &after) })
            }
            Output::CompareDigests { with, told } => self
                .read_for_peer(move |rows| Input::DigestsCompared { with, compared: log_digest::compare(rows, &told) }),
            Output::Evaluate { client, number, request, length } => self.evaluate(client, number, request, length),
            Output::ReadStreams { read, from, high_watermark, streams } => {
                self.read_streams(read, from, high_watermark, streams);
            }
            Output::ReadRepair { asker, request } => {
                let readers = self.channels.readers.of(Length::Long);
                readers.try_push(move |rows, _| Input::RepairRead {
                    asker,
                    id: request.id,
                    finding: request.evaluate(rows),
                });
            }
            Output::ReadLiveStreams { read, step } => self.read_live_streams(read, step),
            Output::Kill { process } => {
                if self.channels.watcher.try_send(Command::Kill(process)).is_err() {
                    tracing::warn!(%process, "cannot kill the process: the watcher's queue is full");
                }
            }
            Output::Exit { failure } => {
                self.outcome.get_or_insert(failure.map_or(Outcome::ShutDown, Outcome::Failed));
            }
        }
    }

    /// Hands a command to the writer thread.
    fn write(&mut self, command: WriteCommand) {
        match self.channels.writer.try_send(command) {
            Ok(()) => {}
            // Nothing was stored, as on a full disk.
            Err(TrySendError::Full(command)) => self.next.push_back(match command {
                WriteCommand::TakeEpoch => Input::EpochTaken(Err(CommitError::Full)),
                WriteCommand::Persist(id, ..) => Input::Persisted { writes: vec![id], result: Err(CommitError::Full) },
            }),
            Err(TrySendError::Closed(_)) => self.fail("the writer thread has exited"),
        }
    }

    fn translator_of(&mut self, id: ClientId) -> Option<&mut Translator> {
        self.clients.get_mut(&id)?.translator.as_mut()
    }

    fn reply(&mut self, id: ClientId, mut frame: ServerFrame) {
        let Some(client) = self.clients.get_mut(&id) else { return };
        if matches!(frame, ServerFrame::Response { .. }) {
            client.unanswered = client.unanswered.saturating_sub(1);
        }
        if let Some(translator) = &mut client.translator {
            translator.downgrade(&mut frame);
        }

        match client.frames.try_send(&frame) {
            Ok(()) if client.frames.waiting() > LARGE_BACKLOG => self.limit_backlogs(),
            Ok(()) => {}
            Err(error) => self.give_up(id, &error.to_string()),
        }
    }

    /// If unsent responses exceed their total limit, closes the largest connection of the user or address with the
    /// largest backlog. Gateways are exempt, because they serve many users.
    fn limit_backlogs(&mut self) {
        let people = || self.clients.iter().filter(|(_, client)| client.rank == Rank::User);
        if people().map(|(_, client)| client.frames.waiting()).sum::<usize>() <= limits::ANSWERS_WAITING_BYTES_MAX {
            return;
        }
        let mut of_shares = BTreeMap::<Share, usize>::new();
        for (_, client) in people() {
            *of_shares.entry(client.share()).or_default() += client.frames.waiting();
        }
        if let Some((id, _)) = people().max_by_key(|(_, client)| (of_shares[&client.share()], client.frames.waiting()))
        {
            self.give_up(*id, "the send buffers are full, and this client has the largest backlog");
        }
    }

    /// Closes the connection of a client that reads too slowly, or is gone.
    fn give_up(&mut self, id: ClientId, reason: &str) {
        tracing::debug!(client = id.0, reason, "closing a client connection");
        if let Some(client) = self.clients.get(&id) {
            client.frames.give_up();
        }
        self.forget_client(id);
        self.next.push_back(Input::ClientClosed { client: id });
    }

    fn feed(&mut self, feed: FeedId, mut frame: FeedFrame) {
        let Some((client, frames)) = self.feeds.get(&feed) else { return };
        if self.clients.get(client).is_some_and(|client| client.translator.is_some()) {
            Translator::downgrade_feed(&mut frame);
        }

        if !frames.try_send(feed, frame) {
            self.feeds.remove(&feed);
            self.next.push_back(Input::FeedClosed { feed });
        }
    }

    fn evaluate(&mut self, client: ClientId, number: u64, mut request: QueryRequest, length: Length) {
        request.now = self.channels.writer_clock.wall();
        let done = move |epoch, result| Input::Evaluated { client, number, epoch, result };
        // This is the clients' liveness probe, so it must not queue behind other reads.
        let is_probe = request.query == Query::WhoAmI;
        if is_probe && !self.channels.store.is_on_disk() {
            return self.read(|rows| done(meta::epoch(rows), request.evaluate(rows)));
        }
        if let Some((epoch, result)) = self.inline.try_evaluate(&*self.channels.store, &self.cache, &request) {
            return self.next.push_back(done(epoch, result));
        }
        let cache = self.cache.clone();
        let readers = &mut self.channels.readers;
        let readers = if is_probe { &mut readers.keys } else { readers.of(length) };
        if !readers.try_push(move |rows, ()| done(meta::epoch(rows), request.evaluate_shared(rows, &cache))) {
            // It goes through the node, which counts the pending queries.
            self.next.push_back(done(Epoch::ZERO, Err(busy())));
        }
    }

    /// Advances detached streams from their cursor towards the high watermark.
    fn read_streams(
        &mut self,
        read: ReadId,
        from: VersionVector,
        high_watermark: VersionVector,
        streams: Vec<StreamSubscription>,
    ) {
        let lacks = |(origin, last): (Origin, Seq)| last.0.saturating_sub(from.get(origin).0);
        let mut is_short = high_watermark.iter().map(lacks).sum::<u64>() <= limits::FEED_ENTRIES_MAX as u64;
        // A store on disk has enough readers to risk a wrong guess.
        if is_short && !self.channels.store.is_on_disk() {
            // If the store fails here, it fails in the read too.
            let _ = self.channels.store.read(&mut |rows| is_short = log::is_whole(rows, &from, &high_watermark));
        }
        // A step from the tables reads whole lists, and a stream that is far behind takes many steps. Neither may delay the
        // short steps, for which the live streams wait.
        let readers =
            if is_short { &mut self.channels.readers.resuming } else { self.channels.readers.of(Length::Long) };
        let is_queued = readers.try_push(move |rows, _| {
            let result = Ok(streams::advance_streams(rows, &from, &high_watermark, &streams));
            Input::StreamsRead { read, epoch: meta::epoch(rows), result }
        });
        if !is_queued {
            // Their clients reopen them after a pause.
            self.next.push_back(Input::StreamsRead { read, epoch: Epoch::ZERO, result: Err(busy()) });
        }
    }

    fn read_live_streams(&mut self, read: ReadId, step: LiveRead) {
        let is_queued = self.channels.readers.live.try_push(move |rows, index| Input::StreamsRead {
            read,
            epoch: meta::epoch(rows),
            result: Ok(index.advance(rows, &step)),
        });
        // An epoch has one such read at a time, and the index must not miss any.
        if !is_queued {
            self.fail("the thread for streams does not respond");
        }
    }

    /// Performs a read in one short transaction. Its result is the next input.
    fn read(&mut self, reader: impl Fn(&dyn Rows) -> Input) {
        let event = reader::perform(&*self.channels.store, self.clock, &reader);
        self.on_event(event);
    }

    /// Ends the process. Its host will elect another one.
    fn fail(&mut self, reason: &str) {
        self.outcome.get_or_insert(Outcome::Failed(reason.to_owned()));
    }
}

fn busy() -> Refusal {
    Refusal::new(ErrorCode::Busy, "too many pending queries on this process: retry in a moment")
}

/// How much later than `due` the driver woke up. If something was already due when it went to sleep, only the sleep
/// counts: the clock must not run backwards.
fn lateness(asleep_since: Instant, due: Option<Instant>, now: Instant) -> Duration {
    due.map_or(Duration::ZERO, |due| now.since(due.max(asleep_since)))
}

#[cfg(test)]
mod tests;
