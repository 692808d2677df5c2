//! Decides which activity goes to which server when, and what progress must be stored (P14).
//!
//! Each server has a queue in the order of the outbox, and gets one activity at a time. So a slow or dead server delays
//! only itself. If it rejects an activity, only those of the same sender wait.
//!
//! Forwarded activities have a second queue at each server, because strangers decide how many there are. They wait for the
//! site's own activities, but never the other way round, and their errors do not count against the server.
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

mod queue;
#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use self::queue::{Place, Queue};
use super::turns::Backoff;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Activity, Outgoing, ServerId, ServerStatus};
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::tagged;

/// Requests at a time: to servers whose last attempt succeeded, to the others, and with forwarded activities.
const SENDING_MAX: [usize; 3] = [512, 128, 128];
/// The pause after a failure. It is about as long as the outage so far.
const BACKOFF: Backoff = Backoff { first: 2, max: 3_600 };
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

impl Item {
    fn is_forwarded(&self) -> bool {
        matches!(self.outgoing.activity, Activity::Forward(..))
    }

    fn lane(&self) -> Lane {
        if self.is_forwarded() { Lane::Forwarded } else { Lane::Own }
    }
}

/// Which of a server's two queues is meant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lane {
    Own,
    Forwarded,
}

const LANES: [Lane; 2] = [Lane::Own, Lane::Forwarded];
/// The lane of each class in [`SENDING_MAX`].
const CLASS_LANES: [Lane; 3] = [Lane::Own, Lane::Own, Lane::Forwarded];

#[derive(Debug, Default)]
struct Server {
    own: Queue,
    forwarded: Queue,
    /// Its origin and its last results. [`Self::current_status`] adds the rest.
    status: ServerStatus,
    /// What the store has, and since when.
    stored: Option<(Wall, ServerStatus)>,
}

impl Server {
    fn queue(&self, lane: Lane) -> &Queue {
        match lane {
            Lane::Own => &self.own,
            Lane::Forwarded => &self.forwarded,
        }
    }

    fn queue_mut(&mut self, lane: Lane) -> &mut Queue {
        match lane {
            Lane::Own => &mut self.own,
            Lane::Forwarded => &mut self.forwarded,
        }
    }

    /// The next activity of a lane. Forwards that wait for a rejected signer let those of other signers pass.
    fn next(&self, lane: Lane, by: Wall) -> Option<(Wall, Place)> {
        let waits = |key, signer| self.own.has_rejected(signer) && self.own.has_earlier(key, signer);
        self.queue(lane).next(by, |key, signer| lane == Lane::Own || !waits(key, signer))
    }

    /// The index of a lane in [`SENDING_MAX`].
    fn class(&self, lane: Lane) -> usize {
        match lane {
            Lane::Own => usize::from(self.own.has_failed()),
            Lane::Forwarded => 2,
        }
    }

    /// Notes the result of an attempt for the admins, and for the other lane.
    fn note(&mut self, now: Wall, lane: Lane, attempt: &Attempt) {
        match attempt {
            Attempt::Delivered => {
                self.status.last_success = self.status.last_success.max(Some(now));
                self.own.failing_since = None;
            }
            Attempt::Refused(error)
            | Attempt::Rejected(error)
            | Attempt::Declined(error)
            | Attempt::Failed(error, _)
                if lane == Lane::Own =>
            {
                self.status.last_error = Some((now, error.chars().take(ERROR_CHARS_MAX).collect()));
            }
            Attempt::Refused(_) | Attempt::Rejected(_) | Attempt::Declined(_) | Attempt::Failed(..) => {}
            Attempt::Skipped | Attempt::Postponed | Attempt::Withheld => {}
        }
        if lane == Lane::Own {
            self.forwarded.not_before = self.forwarded.not_before.max(self.own.not_before);
        }
    }

    fn current_status(&self) -> ServerStatus {
        let queued = if self.own.is_held_up() {
            self.own.places.len() + self.forwarded.places.len()
        } else if self.forwarded.is_held_up() {
            self.forwarded.places.len()
        } else {
            0
        };
        let queued = u32::try_from(queued).unwrap_or(u32::MAX);
        ServerStatus { queued, failing_since: self.own.failing_since, ..self.status.clone() }
    }

    fn is_status_due(&self, now: Wall) -> bool {
        let status = self.current_status();
        let Some((at, stored)) = &self.stored else {
            return status.last_success.is_some() || status.last_error.is_some() || status.queued > 0;
        };

        let has_begun_or_ended =
            stored.failing_since != status.failing_since || (stored.queued == 0) != (status.queued == 0);
        let works = status.failing_since.is_none() && stored.last_error == status.last_error && status.queued == 0;
        has_begun_or_ended || (*stored != status && now >= after(*at, STATUS_AFTER[usize::from(works)]))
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
    ready: [BTreeSet<(Wall, ServerId)>; 3],
    sending: [usize; 3],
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
            let own = Queue::resume(status.failing_since, status.last_error.as_ref().map(|(at, _)| *at));
            (id, Server { own, forwarded: Queue::default(), stored: Some((now, status.clone())), status })
        };
        Self {
            items: BTreeMap::new(),
            servers: statuses.into_iter().map(server).collect(),
            ready: Default::default(),
            sending: [0; 3],
            unstored: BTreeSet::new(),
            queued: 0,
            load_max: LOAD_MAX,
            measured: Wall(u64::MAX),
        }
    }

    fn is_full(&self) -> bool {
        self.queued + ITEM_LOAD * self.items.len() >= self.load_max
    }

    /// Updates a queue's place in `ready`.
    fn schedule(&mut self, id: ServerId, lane: Lane, next: Option<Wall>) {
        let Some(server) = self.servers.get_mut(&id) else { return };
        let ready = &mut self.ready[server.class(lane)];
        let queue = server.queue_mut(lane);
        if let Some(at) = queue.ready_at.take() {
            ready.remove(&(at, id));
        }
        if queue.sending.is_none() {
            queue.ready_at = next;
            ready.extend(next.map(|at| (at, id)));
        }
    }

    /// Finds out when a queue has its next attempt.
    fn reschedule(&mut self, now: Wall, id: ServerId, lane: Lane) {
        let next = self.servers.get(&id).and_then(|server| server.next(lane, now));
        self.schedule(id, lane, next.map(|(at, _)| at));
    }

    /// An activity that has been added, and is not finished in the store.
    pub fn get(&self, key: UserId) -> Option<&Outgoing> {
        self.items.get(&key).map(|item| &item.outgoing)
    }

    /// Adds an activity of the outbox, for these servers. If it is known as a delayed one, only its removal is repeated.
    pub fn add_new(&mut self, now: Wall, key: UserId, outgoing: Outgoing, servers: BTreeSet<ServerId>) {
        self.add(key, Item { outgoing, waiting: servers, write_at: None });
        let is_finished = self.items.get(&key).is_some_and(|item| item.waiting.is_empty());
        self.write_by(key, if is_finished { now } else { after(now, DELAY_AFTER) });
    }

    /// Adds a delayed activity. After a takeover these come first, to keep the order.
    pub fn add_delayed(&mut self, key: UserId, mut outgoing: Outgoing) {
        let waiting = BTreeSet::from_iter(outgoing.servers.take().unwrap_or_default());
        let item = Item { outgoing, waiting, write_at: None };
        let has_few = |server: &Server| server.queue(item.lane()).places.len() < QUEUE_KEPT;
        if !self.is_full() || item.waiting.iter().any(|id| self.servers.get(id).is_none_or(has_few)) {
            self.add(key, item);
        }
    }

    fn add(&mut self, key: UserId, item: Item) {
        if self.items.contains_key(&key) {
            return;
        }
        for id in &item.waiting {
            let queue = self.servers.entry(*id).or_default().queue_mut(item.lane());
            queue.places.insert((0, key), item.outgoing.actor);
            let next = queue.ready_at.into_iter().chain([queue.due(0, item.outgoing.actor)]).min();
            self.schedule(*id, item.lane(), next);
        }
        self.queued += item.waiting.len();
        self.items.insert(key, item);
    }

    /// Ends the pauses of a server's queues. If it fails again, they start short.
    pub fn retry(&mut self, now: Wall, id: ServerId) {
        for lane in LANES {
            let Some(server) = self.servers.get_mut(&id) else { return };
            server.queue_mut(lane).retry(now);
            self.reschedule(now, id, lane);
        }
    }

    /// Starts an attempt, if one is due. Each must be ended with [`Self::finish`].
    pub fn poll_send(&mut self, now: Wall) -> Option<(ServerId, UserId)> {
        loop {
            let (class, id) = self.next_due(now)?;
            let lane = CLASS_LANES[class];
            self.schedule(id, lane, None);
            let server = self.servers.get_mut(&id)?;
            let Some((_, place @ (_, key))) = server.next(lane, now) else { continue };

            // Mastodon drops a forwarded reply whose parent it lacks. The end of the own attempt schedules this lane again.
            let signer = server.queue(lane).places[&place];
            if lane == Lane::Forwarded && server.own.has_earlier(key, signer) {
                continue;
            }

            server.queue_mut(lane).sending = Some(place);
            self.sending[class] += 1;
            return Some((id, key));
        }
    }

    /// The first class with a free slot and a server that is due, and that server.
    fn next_due(&self, now: Wall) -> Option<(usize, ServerId)> {
        // A time beyond the longest pause was set while the clock was ahead.
        let is_due = |(at, _): &&(Wall, ServerId)| *at <= now || *at > after(now, PAUSE_LIMIT);
        let due = |class: usize| self.ready[class].first().filter(is_due).or(self.ready[class].last().filter(is_due));
        let has_slot = |class: &usize| self.sending[*class] < SENDING_MAX[*class];
        (0..SENDING_MAX.len()).filter(has_slot).find_map(|class| Some((class, due(class)?.1)))
    }

    /// Ends an attempt that [`Self::poll_send`] has started. `origin` names the server, if the attempt got that far.
    pub fn finish(&mut self, now: Wall, (id, key): (ServerId, UserId), origin: Option<String>, attempt: &Attempt) {
        let Some(lane) = self.items.get(&key).map(Item::lane) else { return };
        let Some(server) = self.servers.get_mut(&id) else { return };
        let Some(sent) = server.queue_mut(lane).sending.take() else { return };
        self.sending[server.class(lane)] -= 1;

        let ended = server.queue_mut(lane).finish([now, self.measured], sent, attempt, &self.items);
        server.note(now, lane, attempt);
        if let Some(origin) = origin {
            server.status.origin = origin;
        }
        self.reschedule(now, id, lane);
        if lane == Lane::Own {
            self.reschedule(now, id, Lane::Forwarded);
        }

        self.queued -= ended.len();
        for key in ended {
            let Some(item) = self.items.get_mut(&key) else { continue };
            item.waiting.remove(&id);
            let at = if item.waiting.is_empty() { now } else { after(now, REWRITE_AFTER) };
            self.write_by(key, at);
        }
    }

    /// The origins of the servers that have worked before, and at which an activity now waits because of an error.
    pub fn failing_origins(&self) -> impl Iterator<Item = &str> {
        let is_stuck = |queue: &Queue| queue.is_held_up() && !queue.places.is_empty();
        let failing =
            self.servers.values().filter(move |server| LANES.iter().any(|lane| is_stuck(server.queue(*lane))));
        failing.filter(|server| server.status.last_success.is_some()).map(|server| server.status.origin.as_str())
    }

    /// Whether a server has ever taken an activity.
    pub fn has_reached(&self, id: ServerId) -> bool {
        self.servers.get(&id).is_some_and(|server| server.status.last_success.is_some())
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
        let lane = item.lane();
        let is_busy = |id: &ServerId| self.servers.get(id).is_some_and(|server| server.queue(lane).needs_soon(key));
        if servers == 0 || (is_full && !item.waiting.iter().any(is_busy)) {
            for id in self.items.remove(&key).into_iter().flat_map(|item| item.waiting) {
                let queue = &mut self.servers.entry(id).or_default().queue_mut(lane).places;
                if queue.remove(&(0, key)).is_none() {
                    queue.retain(|(_, queued), _| *queued != key);
                }
                self.queued -= 1;
            }
        }
    }
}
