//! Restricted posts, locked accounts and conversations, through the version 2 operations and queries.

mod admittance;
mod clocks;
mod conversations;
pub(crate) mod federation;
mod follows;
mod hiding;
mod imported;
mod late_items;
mod leaks;
mod live;
mod moving;
mod namesakes;
mod publishing;
mod revising;
mod salvage;
mod sanctions;
mod searching;
mod texts;

use super::{Host, key, refused, user};
use crate::dispatch::admission::OperationRequest;
use crate::dispatch::query::QueryRequest;
use crate::replica::rows::Table;
use crate::service::write::{AdmissionResult, Write, WriteOutcome};
use crate::social::streams::{StreamSubscription, advance_streams};
use gaggle_base::build;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{FeedId, PostText, UserId, VersionVector};
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::{AUDIENCES_SINCE, NewPost, PostId, Visibility};
use gaggle_protocol::model::record::{Value, operator_id, operator_key};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{PostsQuery, Query, Related, Scope, StreamKind, Timeline};
use gaggle_protocol::model::requests::response::{NotificationKind, PostView, QueryResponse, StreamEvent};

pub(crate) const ANN: u8 = 1;
/// Follows Ann.
pub(crate) const BOB: u8 = 2;
/// Follows nobody.
const CAT: u8 = 3;
/// Follows Bob.
const DAN: u8 = 4;
/// A key without an account.
const ANONYMOUS: u8 = 9;

fn text(text: &str) -> PostText {
    text.parse().unwrap()
}

pub(crate) fn new_post(visibility: Visibility, words: &str) -> NewPost {
    build!(NewPost { visibility: Some(visibility), ..NewPost::new(text(words)) })
}

fn reply(to: &PostId, visibility: Visibility, words: &str) -> NewPost {
    build!(NewPost { reply_to: Some(to.clone()), ..new_post(visibility, words) })
}

fn mark(collection: Collection, post: &PostId) -> Operation {
    Operation::set_post(collection, post.clone(), Value::On)
}

fn lock(value: Value) -> Operation {
    Operation::set_own(Collection::Locked, value)
}

fn page(of: Timeline) -> Query {
    Query::Posts(PostsQuery::newest(of, 40))
}

/// An empty host that accepts restricted posts.
fn upgraded(name: &str, wall: u64) -> Host {
    let mut host = Host::new(name, wall);
    host.write(Write::RaiseVersion(AUDIENCES_SINCE));
    host
}

/// A host with the four accounts.
fn club() -> Host {
    let mut host = upgraded("a", 1_000);
    for (who, name) in [(ANN, "ann"), (BOB, "bob"), (CAT, "cat"), (DAN, "dan")] {
        host.register(who, name);
    }
    host.run(BOB, Operation::follow("ann"));
    host.run(DAN, Operation::follow("bob"));
    host
}

/// [`club`] at cluster version 10.
fn current_club() -> Host {
    let mut host = club();
    host.write(Write::RaiseVersion(gaggle_base::limits::VERSION_10));
    host
}

/// A second host with all that the first holds, and a later clock.
fn replica_of(first: &Host) -> Host {
    let mut host = upgraded("b", first.wall.0 + 1_000);
    host.pull(first);
    host
}

/// Heals a partition.
fn merge(one: &mut Host, other: &mut Host) {
    one.pull(other);
    other.pull(one);
    assert_eq!(one.store_state().digest, other.store_state().digest);
    assert_eq!(one.rows.table(Table::Topics), other.rows.table(Table::Topics));
}

impl Host {
    fn request(&mut self, who: u8, id: &str, op: Operation) -> AdmissionResult {
        let request = OperationRequest::from_parts(key(who), id.parse().unwrap(), op, self.rules.clone(), Scope::All);
        let WriteOutcome::Request(result) = self.write(Write::Operation(request)) else { panic!("not a result") };
        result
    }

    fn fresh_id(&mut self) -> String {
        self.requests += 1;
        format!("{}-{}", self.origin, self.requests)
    }

    pub(crate) fn try_run(&mut self, who: u8, op: Operation) -> AdmissionResult {
        let id = self.fresh_id();
        self.request(who, &id, op)
    }

    #[track_caller]
    pub(crate) fn run(&mut self, who: u8, op: Operation) {
        self.try_run(who, op).unwrap();
    }

    /// Writes as the operators.
    #[track_caller]
    fn run_as_operator(&mut self, op: Operation) {
        let id = self.fresh_id().parse().unwrap();
        let request = OperationRequest::from_parts(operator_key(), id, op, self.rules.clone(), Scope::All);
        let outcome = self.write(Write::Operation(request));
        assert!(matches!(outcome, WriteOutcome::Request(Ok(_))), "{outcome:?}");
    }

    #[track_caller]
    pub(crate) fn publish(&mut self, who: u8, post: NewPost) -> PostId {
        let id = self.fresh_id();
        self.request(who, &id, Operation::Post(post)).unwrap();
        PostId { author: user(who), request: id.parse().unwrap() }
    }

    pub(crate) fn evaluate(&self, key: UserId, scope: Scope, query: Query) -> Result<QueryResponse, Refusal> {
        let high_watermark = self.store_state().vector;
        QueryRequest { scope, ..QueryRequest::new(key, query, Readers::Everybody, high_watermark) }.evaluate(&self.rows)
    }

    #[track_caller]
    fn response(&self, who: u8, query: Query) -> QueryResponse {
        self.evaluate(user(who), Scope::All, query).unwrap()
    }

    /// A timeline, which is empty if its post is unknown.
    #[track_caller]
    pub(crate) fn views(&self, who: u8, of: Timeline) -> Vec<PostView> {
        match self.evaluate(user(who), Scope::All, page(of)) {
            Ok(QueryResponse::Posts { posts, .. }) => posts,
            Err(refusal) if refusal.code == ErrorCode::UnknownPost => Vec::new(),
            other => panic!("{other:?}"),
        }
    }

    #[track_caller]
    fn sees(&self, who: u8, of: Timeline) -> Vec<String> {
        self.views(who, of).into_iter().map(|post| post.text).collect()
    }

    fn view(&self, who: u8, post: &PostId) -> Option<PostView> {
        self.views(who, Timeline::One(post.clone())).pop()
    }

    /// Who of the five readers can read a post.
    fn readers(&self, post: &PostId) -> Vec<u8> {
        [ANN, BOB, CAT, DAN, ANONYMOUS].into_iter().filter(|who| self.view(*who, post).is_some()).collect()
    }

    pub(crate) fn notifiers(&self, who: u8) -> Vec<(NotificationKind, String)> {
        let QueryResponse::Notifications { found, .. } = self.response(who, Query::notifications(40)) else { panic!() };
        found.into_iter().map(|notification| (notification.kind, notification.by)).collect()
    }

    /// The events of a stream after a cursor.
    pub(crate) fn events(&self, who: u8, scope: Scope, kind: StreamKind, since: &VersionVector) -> Vec<StreamEvent> {
        let stream = StreamSubscription {
            is_for_app: false,
            feed: FeedId(1),
            user: user(who),
            account: None,
            kind,
            readers: Readers::Everybody,
            scope,
        };
        let upto = self.store_state().vector;
        let (steps, cursor) = advance_streams(&self.rows, since, &upto, &[stream]);
        assert!(cursor == upto || steps.iter().any(|step| step.events.is_err()), "{cursor:?}");
        steps.into_iter().flat_map(|step| step.events.unwrap_or_default()).collect()
    }
}
