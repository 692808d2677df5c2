//! Runs a user's requests on one thing in the order of their arrival.
//!
//! An app sends an unboost on a second connection while the boost still waits for a disk. If both ran at once, a failover or a
//! second attempt could swap them. Requests on different things still run together, and share a commit.
//!
//! The rate limits on requests in flight bound the queues.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use super::act_subject::Subject;
use super::connections::connection::Connection;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::record::key_of;
use gaggle_protocol::model::requests::accepted::Accepted;
use gaggle_protocol::model::requests::act::Predecessors;

/// The acknowledged writes that a gateway remembers. A request needs one only while its timestamp is ahead of the clock.
const RECENT_WRITES_MAX: usize = 4_096;

/// A waiting request that an earlier one may save along with its own.
#[derive(Debug)]
pub(super) struct Mergeable {
    pub(super) subject: Arc<Subject>,
    pub(super) connection: Arc<Connection>,
    pub(super) is_saved: AtomicBool,
}

/// A write whose request has had its acknowledgement.
#[derive(Debug)]
struct RecentWrite {
    /// A hash of its user and its thing.
    key: UserId,
    acknowledged: Instant,
    timestamp: Hlc,
}

/// A request in a queue.
#[derive(Debug)]
struct Queued {
    subject: Arc<Subject>,
    token: PublicKey,
    /// Known once the request is authenticated.
    user: Option<UserId>,
    /// What the same user's earlier requests have written.
    follows: Option<Predecessors>,
    mergeable: Option<Arc<Mergeable>>,
    left: CancellationToken,
}

impl Queued {
    fn new(subject: Arc<Subject>, token: PublicKey) -> Self {
        Self { subject, token, user: None, follows: None, mergeable: None, left: CancellationToken::new() }
    }

    /// Whether it and the request with this ticket must run in order.
    fn conflicts(&self, ticket: &Ticket, user: Option<UserId>) -> bool {
        (self.token == ticket.token || (user.is_some() && self.user == user)) && self.subject.overlaps(&ticket.subject)
    }
}

/// The key of a request in the queues.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    thing: String,
    /// Abandoned requests come last, so that no app waits for one.
    is_abandoned: bool,
    arrived: Instant,
    /// Breaks ties.
    number: u64,
}

#[derive(Debug, Default)]
struct State {
    requests: BTreeMap<Place, Queued>,
    joined: u64,
    recent: VecDeque<RecentWrite>,
}

impl State {
    /// The request with this ticket, and those that wait for it. An abandoned request does not follow a waiting one, because
    /// it may have been sent long before it arrived.
    fn queue_from<'a>(&'a mut self, ticket: &'a Ticket) -> impl Iterator<Item = &'a mut Queued> {
        let own = ticket.place();
        let user = self.requests.get(&own).and_then(|queued| queued.user);
        self.requests
            .range_mut(own.clone()..)
            .take_while(move |(place, _)| place.thing == own.thing && place.is_abandoned == own.is_abandoned)
            .map(|(_, queued)| queued)
            .filter(move |queued| queued.conflicts(ticket, user))
    }
}

/// The writing requests that a gateway has in progress. The mutex is never held across an await.
#[derive(Debug, Clone, Default)]
pub(crate) struct ActQueues(Arc<Mutex<State>>);

impl ActQueues {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a request with the key of this access token.
    pub(super) fn join(&self, subject: Arc<Subject>, token: PublicKey, arrived: Instant) -> Ticket {
        let mut state = self.state();
        state.joined += 1;
        let first_place = Place { thing: subject.thing.clone(), is_abandoned: false, arrived, number: state.joined };
        state.requests.insert(first_place.clone(), Queued::new(Arc::clone(&subject), token));
        Ticket { queues: self.clone(), first_place, is_abandoned: AtomicBool::new(false), subject, token }
    }
}

/// Holds a request's place until it leaves or is dropped.
#[derive(Debug)]
pub(super) struct Ticket {
    queues: ActQueues,
    first_place: Place,
    is_abandoned: AtomicBool,
    subject: Arc<Subject>,
    token: PublicKey,
}

impl Ticket {
    /// Waits until the user's earlier requests have left. Returns what they have written.
    pub(super) async fn await_turn(&self, user: UserId, mergeable: Option<Arc<Mergeable>>) -> Option<Predecessors> {
        if let Some(own) = self.queues.state().requests.get_mut(&self.place()) {
            own.user = Some(user);
            own.mergeable = mergeable;
        }
        let deadline = Instant::now() + limits::ACT_QUEUE_WAIT;
        while let Some(left) = self.predecessor(user)
            && timeout_at(deadline, left.cancelled()).await.is_ok()
        {}
        self.queues.state().requests.get(&self.place())?.follows
    }

    fn place(&self) -> Place {
        Place { is_abandoned: self.is_abandoned.load(Ordering::Relaxed), ..self.first_place.clone() }
    }

    /// Moves the request behind those whose apps still wait.
    pub(super) fn abandon(&self) {
        self.leave();
        self.is_abandoned.store(true, Ordering::Relaxed);
        self.queues.state().requests.insert(self.place(), Queued::new(Arc::clone(&self.subject), self.token));
    }

    fn predecessor(&self, user: UserId) -> Option<CancellationToken> {
        let state = self.queues.state();
        let own = self.place();
        let mut earlier = state.requests.range(..&own).rev().take_while(|(place, _)| place.thing == own.thing);
        earlier.find(|(_, other)| other.conflicts(self, Some(user))).map(|(_, other)| other.left.clone())
    }

    /// Passes an entry of this request to those that follow it, now or soon.
    pub(super) fn on_written(&self, write: &Accepted) {
        let mut state = self.queues.state();
        state.queue_from(self).for_each(|queued| queued.follows = Some(Predecessors::extended(queued.follows, write)));
        let Some(user) = state.requests.get(&self.place()).and_then(|own| own.user) else { return };
        if state.recent.len() == RECENT_WRITES_MAX {
            state.recent.pop_front();
        }
        state.recent.push_back(RecentWrite {
            key: self.recent_key(user),
            acknowledged: Instant::now(),
            timestamp: write.hlc,
        });
    }

    /// The timestamp of the user's last write on this thing that was acknowledged by a time.
    pub(super) fn acknowledged_by(&self, user: UserId, time: Instant) -> Option<Hlc> {
        let key = self.recent_key(user);
        let is_earlier = |write: &&RecentWrite| write.key == key && write.acknowledged <= time;
        self.queues.state().recent.iter().rfind(is_earlier).map(|write| write.timestamp)
    }

    fn recent_key(&self, user: UserId) -> UserId {
        key_of([&user.0, self.subject.thing.as_bytes()].concat())
    }

    /// The requests that directly follow this one, as far as all of them are mergeable.
    pub(super) fn mergeable_successors(&self) -> Vec<Arc<Mergeable>> {
        self.queues.state().queue_from(self).map_while(|queued| queued.mergeable.clone()).skip(1).collect()
    }

    /// Gives up the place.
    pub(super) fn leave(&self) {
        self.queues.state().requests.remove(&self.place()).into_iter().for_each(|own| own.left.cancel());
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.leave();
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::FutureExt;
    use gaggle_base::id::{EntryId, Origin, Seq};

    use super::*;
    use crate::server::act_subject::tests::of;

    #[tokio::test(start_paused = true)]
    async fn a_request_waits_only_for_earlier_ones_of_its_user_on_its_subject() {
        let queues = ActQueues::default();
        let start = Instant::now();
        let join = |subject, token, second| {
            let arrived = start + Duration::from_secs(second);
            queues.join(Arc::new(of(&format!("v1/{subject}")).unwrap()), PublicKey([token; 32]), arrived)
        };
        let turn = |ticket: &Ticket, user| ticket.await_turn(UserId([user; 16]), None).now_or_never();
        let abandoned = join("a", 1, 0);
        let second = join("a", 2, 2);
        let first = join("a", 1, 1);
        abandoned.abandon();
        assert_eq!([turn(&first, 1), turn(&second, 1), turn(&abandoned, 1)], [Some(None), None, None]);
        assert_eq!([turn(&join("b", 1, 3), 1), turn(&join("a", 3, 3), 2)], [Some(None); 2]);
        let entry = EntryId { origin: Origin { host: "a".parse().unwrap(), incarnation: 1 }, seq: Seq(1) };
        first.on_written(&Accepted { entry, hlc: Hlc(5), user: UserId::NOBODY, name: String::new() });
        drop(first);
        let known = |user, seconds| second.acknowledged_by(UserId([user; 16]), start - Duration::from_secs(seconds));
        assert_eq!([known(1, 0), known(1, 1), known(2, 0)], [Some(Hlc(5)), None, None]);
        assert_eq!(turn(&second, 1), Some(Some(Predecessors { from: Hlc(5), upto: entry })));
        assert_eq!(abandoned.await_turn(UserId([1; 16]), None).await, None);
        assert_eq!(start.elapsed(), limits::ACT_QUEUE_WAIT, "the second request has never left");
    }
}
