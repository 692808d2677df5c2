//! Decides which activity goes to which server when, and what progress must be stored (P14).
//!
//! Each server has a queue in the order of the outbox, and gets one activity at a time. So a slow or dead server delays
//! only itself. If it rejects an activity, only those of the same sender wait.
//!
//! An activity leaves the store only after every server has taken it or it is given up. A gateway that takes
//! over therefore repeats some activities, and misses none.
//!
//! If some servers lack an activity after five seconds, its record names them. So a successor repeats at most the last
//! minute, under the same ids.
//!
//! | response | then |
//! |---|---|
//! | 2xx | the next activity |
//! | no response, 408, 429, most 5xx | retry after 2 seconds, doubling up to an hour, or as `Retry-After` says |
//! | 401, 500 | the same for this sender alone; after eight in a row, its later activities may pass |
//! | 404; 403 unless the activity is news | the same, but they pass at once: a proxy may be repaired, or a block end |
//! | any other | this activity is dropped |
//!
//! The queue of a server that this site blocks waits until the block ends, however long that takes.
//!
//! The gateway keeps a million queue entries in memory, and each server's first 100 beyond that. The rest waits in the
//! store.

#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::turns::Backoff;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Outgoing, ServerId, ServerStatus};
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::tagged;

/// Requests at a time to servers whose last attempt succeeded, and to the others.
const SENDING_MAX: [usize; 2] = [512, 128];
/// The pause after a failure. It is about as long as the outage so far.
const BACKOFF: Backoff = Backoff { first: 2, max: 3_600 };
/// After so many errors in a row from a server that responds, an activity lets the later ones pass.
const REJECTIONS_MAX: u32 = 8;
/// An activity that some server still lacks after this time moves out of the outbox, which is read several times a second.
const DELAY_AFTER: Duration = Duration::from_secs(5);
/// The shortest time between two writes of a delayed activity's servers.
const REWRITE_AFTER: Duration = Duration::from_secs(60);
/// The shortest time between two writes of a server's status: while it fails, and while it works.
const STATUS_AFTER: [Duration; 2] = [Duration::from_secs(60), Duration::from_secs(3_600)];
/// The entries of all queues in memory. Further delayed activities wait in the store.
const LOAD_MAX: usize = 1_000_000;
/// The number of queue entries that take as much memory as an activity.
const ITEM_LOAD: usize = 3;
/// The first activities of each queue stay in memory in any case, so that the backlog of a dead server displaces no other.
const QUEUE_KEPT: usize = 100;
/// No pause between two attempts is as long as this.
const PAUSE_LIMIT: Duration = limits::DAY.saturating_mul(2);
/// Characters of a stored error.
const ERROR_CHARS_MAX: usize = 300;

/// How an attempt has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Attempt {
    /// The server has taken the activity.
    Delivered,
    /// Nothing was sent, because the activity is obsolete or the server may no longer get it.
    Skipped,
    /// The server will never take this activity.
    Refused(String),
    /// The server has responded with an error that may be due to this activity.
    Rejected(String),
    /// The server is unreachable or overloaded. It may have asked for a pause of so many seconds.
    Failed(String, Option<u64>),
    /// The cluster could not be read, or is not ready. That says nothing about the server.
    Postponed,
    /// The server does not want this activity at present, but may take the sender's others.
    Declined(String),
    /// Nothing was sent, because this site blocks the server. Call [`Deliveries::retry`] when that ends.
    Withheld,
}

/// A write that records progress.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Progress {
    /// No server waits for this activity any more.
    Finished(UserId),
    /// The servers in the value still do.
    Delayed(UserId, Box<Outgoing>),
    Status(ServerId, ServerStatus),
}

impl Progress {
    /// The bytes of its operations in a request.
    pub fn bytes(&self) -> usize {
        tagged::encode(&self.operations()).len()
    }

    /// Its operations. Any prefix of them leaves the activity in the store, unless it is finished.
    pub fn operations(&self) -> Vec<Operation> {
        let set = |collection, key: UserId, value| Operation::set(collection, RecordKey::Id(key), value);
        match self {
            Self::Finished(key) => {
                vec![set(Collection::Outbox, *key, Value::Off), set(Collection::Delayed, *key, Value::Off)]
            }
            Self::Delayed(key, outgoing) => {
                vec![set(Collection::Delayed, *key, Value::of(outgoing)), set(Collection::Outbox, *key, Value::Off)]
            }
            Self::Status(server, status) => vec![set(Collection::ServerStatus, server.key(), Value::of(status))],
        }
    }
}

#[derive(Debug)]
struct Item {
    outgoing: Outgoing,
    /// The servers that lack it.
    waiting: BTreeSet<ServerId>,
    /// When its servers are stored next, if the store has others.
    write_at: Option<Wall>,
}

/// A place in a queue: how often the activity has let the others pass, and its key.
type Place = (u32, UserId);

/// A sender whose last activity a server has rejected.
#[derive(Debug)]
struct Rejected {
    since: Wall,
    rejections: u32,
    not_before: Wall,
    /// Whether the pause is due to an activity that lets the sender's others pass, and so does not apply to them.
    may_be_passed: bool,
}

#[derive(Debug, Default)]
struct Server {
    /// Each activity with its sender.
    queue: BTreeMap<Place, UserId>,
    sending: Option<Place>,
    failures: u32,
    rejected: BTreeMap<UserId, Rejected>,
    not_before: Wall,

    /// Its time in [`Deliveries::ready`].
    ready_at: Option<Wall>,
    status: ServerStatus,
    /// What the store has, and since when.
    stored: Option<(Wall, ServerStatus)>,
}

impl Server {
    /// Its index in [`SENDING_MAX`].
    fn class(&self) -> usize {
        usize::from(self.failures > 0)
    }

    /// When an activity of a sender may be sent, if it has let the others pass so often.
    fn due(&self, passes: u32, sender: UserId) -> Wall {
        let pause = self.rejected.get(&sender).filter(|rejected| !rejected.may_be_passed || passes > 0);
        pause.map_or(self.not_before, |pause| pause.not_before.max(self.not_before))
    }

    /// The first activity that is due by a time, or else the one that is due next, with its time.
    fn next(&self, by: Wall) -> Option<(Wall, Place)> {
        let all = || self.queue.iter().map(|(place, sender)| (self.due(place.0, *sender), *place));
        all().find(|(at, _)| *at <= by.max(self.not_before)).or_else(|| all().min())
    }

    /// Pauses a sender whose activity was rejected. Returns since when all its activities have been.
    fn reject(&mut self, now: Wall, sent: Place, sender: UserId, attempt: &Attempt) -> Wall {
        let new = || Rejected { since: now, rejections: 0, not_before: now, may_be_passed: false };
        let rejected = self.rejected.entry(sender).or_insert_with(new);
        if now > after(rejected.not_before, PAUSE_LIMIT) {
            *rejected = new();
        }
        rejected.not_before = after(now, Duration::from_secs(BACKOFF.pause(rejected.rejections)));
        rejected.rejections = rejected.rejections.saturating_add(1);
        let gives_way = rejected.rejections.is_multiple_of(REJECTIONS_MAX)
            || (sent.0 == 0 && matches!(attempt, Attempt::Declined(_)));
        rejected.may_be_passed = gives_way || sent.0 > 0;
        if gives_way {
            self.queue.remove(&sent);
            self.queue.insert((sent.0 + 1, sent.1), sender);
        }
        rejected.since
    }

    /// The activities that are queued again later, such as all but the last edit of a post.
    fn repeats(&self, items: &BTreeMap<UserId, Item>) -> Vec<Place> {
        let mut seen = BTreeSet::new();
        let mut is_repeat = |Item { outgoing, .. }: &Item| {
            !seen.insert((
                outgoing.actor,
                tagged::encode(&outgoing.activity),
                outgoing.to.clone(),
                outgoing.to_followers,
            ))
        };
        self.queue.keys().rev().filter(|(_, key)| items.get(key).is_some_and(&mut is_repeat)).copied().collect()
    }

    /// Whether an activity is among the first of its queue.
    fn needs_soon(&self, key: UserId) -> bool {
        self.sending.iter().chain(self.queue.keys().take(QUEUE_KEPT)).any(|(_, queued)| *queued == key)
    }

    fn current_status(&self) -> ServerStatus {
        let queued = if self.failures > 0 || !self.rejected.is_empty() { self.queue.len() } else { 0 };
        ServerStatus { queued: u32::try_from(queued).unwrap_or(u32::MAX), ..self.status.clone() }
    }

    fn is_status_due(&self, now: Wall) -> bool {
        let status = self.current_status();
        let Some((at, stored)) = &self.stored else {
            return status.last_success.is_some() || status.last_error.is_some();
        };
        let pause = STATUS_AFTER[usize::from(status.failing_since.is_none() && stored.last_error == status.last_error)];
        stored.failing_since != status.failing_since || (*stored != status && now >= after(*at, pause))
    }
}

fn after(time: Wall, pause: Duration) -> Wall {
    Wall(time.0.saturating_add(micros(pause)))
}

/// The state of the gateway that delivers.
#[derive(Debug)]
pub struct Deliveries {
    items: BTreeMap<UserId, Item>,
    servers: BTreeMap<ServerId, Server>,
    /// For each class, the servers that have work and no request under way, by the time of their next attempt.
    ready: [BTreeSet<(Wall, ServerId)>; 2],
    sending: [usize; 2],
    /// The activities with a `write_at`.
    unstored: BTreeSet<(Wall, UserId)>,
    /// The entries of all queues.
    queued: usize,
    load_max: usize,
    /// The time of the steady clock. If it is behind the wall clock, activities age by it.
    pub measured: Wall,
}

impl Deliveries {
    /// Continues from the stored status of the servers.
    pub fn new(now: Wall, statuses: impl IntoIterator<Item = ServerStatus>) -> Self {
        let server = |status: ServerStatus| {
            let id = ServerId::of(&status.origin);
            let failures = u32::from(status.failing_since.is_some());
            (id, Server { failures, stored: Some((now, status.clone())), status, ..Server::default() })
        };
        let (items, ready, sending, unstored) = Default::default();
        let servers = statuses.into_iter().map(server).collect();
        Self { items, servers, ready, sending, unstored, queued: 0, load_max: LOAD_MAX, measured: Wall(u64::MAX) }
    }

    fn is_full(&self) -> bool {
        self.queued + ITEM_LOAD * self.items.len() >= self.load_max
    }

    /// Updates a server's place in `ready`.
    fn schedule(&mut self, id: ServerId, next: Option<Wall>) {
        let Some(server) = self.servers.get_mut(&id) else { return };
        let ready = &mut self.ready[server.class()];
        let next = next.filter(|_| server.sending.is_none());
        if let Some(at) = std::mem::replace(&mut server.ready_at, next) {
            ready.remove(&(at, id));
        }
        ready.extend(next.map(|at| (at, id)));
    }

    /// An activity that has been added, and is not finished in the store.
    pub fn get(&self, key: UserId) -> Option<&Outgoing> {
        self.items.get(&key).map(|item| &item.outgoing)
    }

    /// Adds an activity of the outbox, for these servers. If it is known as a delayed one, only its removal is repeated.
    pub fn add_new(&mut self, now: Wall, key: UserId, outgoing: Outgoing, servers: BTreeSet<ServerId>) {
        self.add(key, outgoing, servers);
        let is_finished = self.items.get(&key).is_some_and(|item| item.waiting.is_empty());
        self.write_by(key, if is_finished { now } else { after(now, DELAY_AFTER) });
    }

    /// Adds a delayed activity. After a takeover these come first, to keep the order.
    pub fn add_delayed(&mut self, key: UserId, mut outgoing: Outgoing) {
        let servers = outgoing.servers.take().unwrap_or_default();
        let has_few = |id: &ServerId| self.servers.get(id).is_none_or(|server| server.queue.len() < QUEUE_KEPT);
        if !self.is_full() || servers.iter().any(has_few) {
            self.add(key, outgoing, servers.into_iter().collect());
        }
    }

    fn add(&mut self, key: UserId, outgoing: Outgoing, waiting: BTreeSet<ServerId>) {
        if self.items.contains_key(&key) {
            return;
        }
        for id in &waiting {
            let server = self.servers.entry(*id).or_default();
            server.queue.insert((0, key), outgoing.actor);
            let next = server.ready_at.into_iter().chain([server.due(0, outgoing.actor)]).min();
            self.schedule(*id, next);
        }
        self.queued += waiting.len();
        self.items.insert(key, Item { outgoing, waiting, write_at: None });
    }

    /// Ends the pauses of a server's queue. If it fails again, they start short.
    pub fn retry(&mut self, now: Wall, id: ServerId) {
        let Some(server) = self.servers.get_mut(&id) else { return };
        server.failures = server.failures.min(1);
        server.not_before = now;
        server.rejected.clear();
        let next = server.next(now).map(|(at, _)| at);
        self.schedule(id, next);
    }

    /// Starts an attempt, if one is due. Each must be ended with [`Self::finish`].
    pub fn poll_send(&mut self, now: Wall) -> Option<(ServerId, UserId)> {
        // A time beyond the longest pause was set while the clock was ahead.
        let is_due = |(at, _): &&(Wall, ServerId)| *at <= now || *at > after(now, PAUSE_LIMIT);
        let due = |class: usize| self.ready[class].first().filter(is_due).or(self.ready[class].last().filter(is_due));
        let has_slot = |class: &usize| self.sending[*class] < SENDING_MAX[*class];
        let (class, next) = (0..SENDING_MAX.len()).filter(has_slot).find_map(|class| Some((class, *due(class)?)))?;
        self.ready[class].remove(&next);
        let server = self.servers.get_mut(&next.1)?;
        let (_, first) = server.next(now)?;
        server.sending = Some(first);
        server.ready_at = None;
        self.sending[class] += 1;
        Some((next.1, first.1))
    }

    /// Ends the attempt at a server. `origin` names the server, if the attempt got that far.
    pub fn finish(&mut self, now: Wall, id: ServerId, origin: Option<String>, attempt: Attempt) {
        let Some(server) = self.servers.get_mut(&id) else { return };
        let Some(sent) = server.sending.take() else { return };
        self.sending[server.class()] -= 1;
        server.status.origin = origin.unwrap_or_else(|| std::mem::take(&mut server.status.origin));
        if let Attempt::Refused(error)
        | Attempt::Rejected(error)
        | Attempt::Declined(error)
        | Attempt::Failed(error, _) = &attempt
        {
            // Nothing is known of a time without attempts, so an earlier failure does not count towards giving up.
            if server.status.last_error.as_ref().is_some_and(|(at, _)| now > after(*at, PAUSE_LIMIT)) {
                server.failures = 0;
                server.status.failing_since = None;
            }
            server.status.last_error = Some((now, error.chars().take(ERROR_CHARS_MAX).collect()));
        }
        let sender = server.queue.get(&sent).copied().unwrap_or(UserId::NOBODY);
        let mut ended = vec![sent];
        match attempt {
            Attempt::Skipped => {}
            Attempt::Postponed => (ended, server.not_before) = (Vec::new(), after(now, Duration::from_secs(1))),
            Attempt::Delivered | Attempt::Refused(_) => {
                server.not_before = server.not_before.min(now);
                server.failures = 0;
                server.status.failing_since = None;
                server.rejected.remove(&sender);
                server.status.last_success =
                    server.status.last_success.max((attempt == Attempt::Delivered).then_some(now));
            }
            Attempt::Withheld => {
                server.failures = 0;
                server.status.failing_since = None;
                server.rejected.clear();
                ended = server.repeats(&self.items);
                server.not_before = after(now, Duration::from_secs(BACKOFF.max));
            }
            Attempt::Rejected(_) | Attempt::Declined(_) | Attempt::Failed(..) => {
                ended = Self::fail(now, self.measured, server, sent, sender, &attempt, &self.items)
            }
        }
        for queued in &ended {
            server.queue.remove(queued);
        }
        self.queued -= ended.len();
        if server.queue.is_empty() {
            server.rejected.clear();
        }
        let next = server.next(now).map(|(at, _)| at);
        self.schedule(id, next);
        for (_, key) in ended {
            let Some(item) = self.items.get_mut(&key) else { continue };
            item.waiting.remove(&id);
            let at = if item.waiting.is_empty() { now } else { after(now, REWRITE_AFTER) };
            self.write_by(key, at);
        }
    }

    /// Backs off after a failure. Returns the activities that are given up.
    fn fail(
        now: Wall,
        measured: Wall,
        server: &mut Server,
        sent: Place,
        sender: UserId,
        attempt: &Attempt,
        items: &BTreeMap<UserId, Item>,
    ) -> Vec<Place> {
        let asked = if let Attempt::Failed(_, Some(seconds)) = attempt { *seconds } else { 0 };
        let pause = Duration::from_secs(BACKOFF.pause(server.failures).max(asked)).min(limits::DAY);
        server.failures = server.failures.saturating_add(1);
        let rejected_since =
            (!matches!(attempt, Attempt::Failed(..))).then(|| server.reject(now, sent, sender, attempt));
        // The age of an activity alone is no reason, because federation may have been off. A server that is gone gets
        // one attempt an hour, and collects no queue.
        let is_old = |time: Wall| now.min(measured) >= after(time, limits::DELIVERY_AGE_MAX);
        // A server that blocks this site may still take an undo, so each activity gets its attempt there.
        let is_broken = !matches!(attempt, Attempt::Declined(_));
        let has_failed_long = is_old(*server.status.failing_since.get_or_insert(now));
        let is_gone = has_failed_long && is_broken;
        if is_gone || rejected_since.is_none() {
            server.not_before = after(now, pause);
        }
        let is_hopeless = |((passes, key), by): &(&Place, &UserId)| {
            is_gone
                || (is_broken && **by == sender && rejected_since.is_some_and(is_old))
                || (*passes > 0 && has_failed_long)
                // A declined activity passes at its first attempt, and may be old because it was withheld.
                || (*passes > u32::from(!is_broken) && items.get(key).is_none_or(|item| is_old(item.outgoing.written)))
        };
        server.queue.iter().filter(is_hopeless).map(|(place, _)| *place).collect()
    }

    fn write_by(&mut self, key: UserId, at: Wall) {
        if let Some(item) = self.items.get_mut(&key).filter(|item| item.write_at.is_none_or(|planned| at < planned)) {
            if let Some(planned) = item.write_at.replace(at) {
                self.unstored.remove(&(planned, key));
            }
            self.unstored.insert((at, key));
        }
    }

    /// Up to `max` writes that are due. They are returned again until [`Self::stored`] confirms them.
    pub fn progress(&self, now: Wall, max: usize) -> Vec<Progress> {
        let of_item = |(_, key): &(Wall, UserId)| {
            let Item { outgoing, waiting, .. } = self.items.get(key)?;
            if waiting.is_empty() {
                return Some(Progress::Finished(*key));
            }
            let delayed =
                || Box::new(Outgoing { servers: Some(waiting.iter().copied().collect()), ..outgoing.clone() });
            (waiting.len() <= limits::DELAYED_SERVERS_MAX).then(|| Progress::Delayed(*key, delayed()))
        };
        let items = self.unstored.iter().take_while(|(at, _)| *at <= now).filter_map(of_item);
        let servers = self.servers.iter().filter(|(_, server)| server.is_status_due(now));
        items.chain(servers.map(|(id, server)| Progress::Status(*id, server.current_status()))).take(max).collect()
    }

    /// Notes that a write has succeeded.
    pub fn stored(&mut self, now: Wall, progress: Progress) {
        let (key, servers) = match progress {
            Progress::Finished(key) => (key, 0),
            Progress::Delayed(key, outgoing) => (key, outgoing.servers.map_or(0, |servers| servers.len())),
            Progress::Status(id, status) => {
                self.servers.entry(id).or_default().stored = Some((now, status));
                return;
            }
        };
        let is_full = self.is_full();
        // More servers may have taken it during the write.
        let Some(item) = self.items.get_mut(&key).filter(|item| item.waiting.len() == servers) else { return };
        if let Some(planned) = item.write_at.take() {
            self.unstored.remove(&(planned, key));
        }
        let is_busy = |id: &ServerId| self.servers.get(id).is_some_and(|server| server.needs_soon(key));
        if servers == 0 || (is_full && !item.waiting.iter().any(is_busy)) {
            for id in self.items.remove(&key).into_iter().flat_map(|item| item.waiting) {
                let queue = &mut self.servers.entry(id).or_default().queue;
                if queue.remove(&(0, key)).is_none() {
                    queue.retain(|(_, queued), _| *queued != key);
                }
                self.queued -= 1;
            }
        }
    }
}
