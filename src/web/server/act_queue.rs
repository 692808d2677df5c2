//! Runs a user's requests on one thing in the order of their arrival.
//!
//! An app sends an unboost on a second connection while the boost still waits for a disk. If both ran at once, a failover or a
//! second attempt could swap them. Requests on different things still run together, and share a commit.
//!
//! The rate limits on requests in flight bound the queues.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::limits;
use gaggle_protocol::model::requests::accepted::Accepted;
use gaggle_protocol::model::requests::act::Predecessors;

/// The thing that a write to this path changes, or `None` for a new post or upload. An act and its undoing have the same.
pub(super) fn subject(path: &str) -> Option<String> {
    // Versions of the API share their things.
    let segments = Vec::from_iter(path.split('/').skip(3));
    let is_id = |segment: &&str| segment.bytes().all(|byte| byte.is_ascii_hexdigit());
    Some(match segments[..] {
        ["statuses" | "media"] => return None,
        // A post's toggles are independent. Those of an account are not: a block also unfollows.
        ["statuses" | "tags", id, toggle] => format!("{id}/{}", toggle.trim_start_matches("un")),
        _ => segments.iter().copied().find(is_id).map_or_else(|| segments.join("/"), str::to_owned),
    })
}

/// A request in a queue.
#[derive(Debug)]
struct Queued {
    token: PublicKey,
    /// Known once the request is authenticated.
    user: Option<UserId>,
    /// What the same user's earlier requests have written.
    follows: Option<Predecessors>,
    left: CancellationToken,
}

impl Queued {
    fn new(token: PublicKey) -> Self {
        Self { token, user: None, follows: None, left: CancellationToken::new() }
    }

    fn is_from(&self, token: PublicKey, user: Option<UserId>) -> bool {
        self.token == token || (user.is_some() && self.user == user)
    }
}

/// The key of a request in the queues.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    subject: String,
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
}

/// The writing requests that a gateway has in progress. The mutex is never held across an await.
#[derive(Debug, Clone, Default)]
pub(crate) struct ActQueues(Arc<Mutex<State>>);

impl ActQueues {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a request with the key of this access token.
    pub(super) fn join(&self, subject: &str, token: PublicKey, arrived: Instant) -> Ticket {
        let mut state = self.state();
        state.joined += 1;
        let first_place = Place { subject: subject.to_owned(), is_abandoned: false, arrived, number: state.joined };
        state.requests.insert(first_place.clone(), Queued::new(token));
        Ticket { queues: self.clone(), first_place, is_abandoned: AtomicBool::new(false), token }
    }
}

/// Holds a request's place until it leaves or is dropped.
#[derive(Debug)]
pub(super) struct Ticket {
    queues: ActQueues,
    first_place: Place,
    is_abandoned: AtomicBool,
    token: PublicKey,
}

impl Ticket {
    /// Waits until the user's earlier requests have left. Returns what they have written.
    pub(super) async fn await_turn(&self, user: UserId) -> Option<Predecessors> {
        self.queues.state().requests.get_mut(&self.place())?.user = Some(user);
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
        self.queues.state().requests.insert(self.place(), Queued::new(self.token));
    }

    fn predecessor(&self, user: UserId) -> Option<CancellationToken> {
        let (state, own) = (self.queues.state(), self.place());
        let mut earlier = state.requests.range(..&own).rev().take_while(|(place, _)| place.subject == own.subject);
        earlier.find(|(_, other)| other.is_from(self.token, Some(user))).map(|(_, other)| other.left.clone())
    }

    /// Passes an entry of this request to those that follow it. An abandoned request does not follow a waiting one, because
    /// it may have been sent long before it arrived.
    pub(super) fn on_written(&self, write: &Accepted) {
        let (mut state, own) = (self.queues.state(), self.place());
        let user = state.requests.get(&own).and_then(|queued| queued.user);
        let later = state.requests.range_mut(&own..);
        later
            .take_while(|(place, _)| place.subject == own.subject && place.is_abandoned == own.is_abandoned)
            .filter(|(_, other)| other.is_from(self.token, user))
            .for_each(|(_, other)| other.follows = Some(Predecessors::extended(other.follows, write)));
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
    use gaggle_base::time::Hlc;

    use super::*;

    #[test]
    fn an_act_and_its_undoing_have_one_subject() {
        let of = |path| subject(&format!("/api/{path}"));
        assert_eq!([of("v1/statuses"), of("v2/media")], [None, None]);
        for (one, other, is_same) in [
            ("v1/statuses/7/reblog", "v1/statuses/7/unreblog", true),
            ("v1/tags/rust/follow", "v1/tags/rust/unfollow", true),
            ("v1/accounts/7/follow", "v1/accounts/7/block", true),
            ("v1/notifications/policy", "v2/notifications/policy", true),
            ("v1/statuses/7/reblog", "v1/statuses/7/favourite", false),
            ("v1/accounts/7/follow", "v1/accounts/8/follow", false),
        ] {
            assert_eq!(of(one).unwrap() == of(other).unwrap(), is_same, "{one} {other}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_waits_only_for_earlier_ones_of_its_user_on_its_subject() {
        let (queues, start) = (ActQueues::default(), Instant::now());
        let join = |subject, token, second| {
            let arrived = start + Duration::from_secs(second);
            queues.join(subject, PublicKey([token; 32]), arrived)
        };
        let turn = |ticket: &Ticket, user| ticket.await_turn(UserId([user; 16])).now_or_never();
        let (abandoned, second, first) = (join("a", 1, 0), join("a", 2, 2), join("a", 1, 1));
        abandoned.abandon();
        assert_eq!([turn(&first, 1), turn(&second, 1), turn(&abandoned, 1)], [Some(None), None, None]);
        assert_eq!([turn(&join("b", 1, 3), 1), turn(&join("a", 3, 3), 2)], [Some(None); 2]);
        let entry = EntryId { origin: Origin { host: "a".parse().unwrap(), incarnation: 1 }, seq: Seq(1) };
        first.on_written(&Accepted { entry, hlc: Hlc(5), user: UserId::NOBODY, name: String::new() });
        drop(first);
        assert_eq!(turn(&second, 1), Some(Some(Predecessors { from: Hlc(5), upto: entry })));
        assert_eq!(abandoned.await_turn(UserId([1; 16])).await, None);
        assert_eq!(start.elapsed(), limits::ACT_QUEUE_WAIT, "the second request has never left");
    }
}
