//! Helpers for writes and reads, and the "club": a host with four accounts.

use crate::dispatch::admission::OperationRequest;
use crate::dispatch::query::QueryRequest;
use crate::replica::rows::Table;
use crate::service::AdmissionResult;
use crate::service::testing::host::{Host, key, user};
use crate::service::{Write, WriteOutcome};
use crate::social::timelines::streams::{StreamSubscription, advance_streams};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{FeedId, PostText, UserId, VersionVector};
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::{NewPost, PostId, Visibility};
use gaggle_protocol::model::record::{RecordKey, Value, operator_key};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{PostsQuery, Query, StreamKind, Timeline};
use gaggle_protocol::model::requests::response::{NotificationKind, PostView, QueryResponse, StreamEvent};
use gaggle_protocol::model::text::compose;

pub(crate) const ANN: u8 = 1;
/// Follows Ann.
pub(crate) const BOB: u8 = 2;
/// Follows nobody.
pub(crate) const CAT: u8 = 3;
/// Follows Bob.
pub(crate) const DAN: u8 = 4;
/// A key without an account.
pub(crate) const ANONYMOUS: u8 = 9;

pub(crate) fn text(text: &str) -> PostText {
    text.parse().unwrap()
}

pub(crate) fn new_post(visibility: Visibility, words: &str) -> NewPost {
    NewPost { visibility: Some(visibility), ..NewPost::new(text(words)) }
}

pub(crate) fn reply(to: &PostId, visibility: Visibility, words: &str) -> NewPost {
    NewPost { reply_to: Some(to.clone()), ..new_post(visibility, words) }
}

pub(crate) fn mark(collection: Collection, post: &PostId) -> Operation {
    Operation::set_post(collection, post.clone(), Value::On)
}

pub(crate) fn lock(value: Value) -> Operation {
    Operation::set_own(Collection::Locked, value)
}

pub(crate) fn page(of: Timeline) -> Query {
    Query::Posts(PostsQuery::newest(of, 40))
}

/// A host with the four accounts.
pub(crate) fn club() -> Host {
    let mut host = Host::new("a", 1_000);
    for (who, name) in [(ANN, "ann"), (BOB, "bob"), (CAT, "cat"), (DAN, "dan")] {
        host.register(who, name);
    }
    host.run(BOB, Operation::follow("ann"));
    host.run(DAN, Operation::follow("bob"));
    host
}

/// A second host with all that the first holds, and a later clock.
pub(crate) fn replica_of(first: &Host) -> Host {
    let mut host = Host::new("b", first.wall.0 + 1_000);
    host.pull(first);
    host
}

/// Heals a partition between two hosts, and checks that they converge.
pub(crate) fn merge(one: &mut Host, other: &mut Host) {
    one.pull(other);
    other.pull(one);
    // What a host receives can make it write an entry of its own, such as a notice.
    one.pull(other);
    assert_eq!(one.store_state().digest, other.store_state().digest);
    assert_eq!(one.rows.table(Table::Topics), other.rows.table(Table::Topics));
}

/// A post whose text is prepared as a client would prepare it.
pub(crate) fn composed(words: &str) -> NewPost {
    NewPost::new(compose(words, "", 0).unwrap().0)
}

pub(crate) fn follow_tag(tag: &str, value: Value) -> Operation {
    Operation::set(Collection::FollowTag, RecordKey::Tag(tag.parse().unwrap()), value)
}

impl Host {
    /// Sends an operation with this request id.
    pub(crate) fn request(&mut self, who: u8, id: &str, op: Operation) -> AdmissionResult {
        let mut request = OperationRequest::from_parts(key(who), id.parse().unwrap(), op, self.rules.clone());
        request.site = self.site;
        let WriteOutcome::Request(result) = self.write(Write::Operation(request)) else { panic!("not a result") };
        result
    }

    pub(crate) fn fresh_id(&mut self) -> String {
        self.requests += 1;
        format!("{}-{}", self.origin, self.requests)
    }

    pub(crate) fn try_run(&mut self, who: u8, op: Operation) -> AdmissionResult {
        let id = self.fresh_id();
        self.request(who, &id, op)
    }

    /// Sends an operation with a new request id, and expects it to be accepted.
    #[track_caller]
    pub(crate) fn run(&mut self, who: u8, op: Operation) {
        self.try_run(who, op).unwrap();
    }

    /// Writes as the operators.
    #[track_caller]
    pub(crate) fn run_as_operator(&mut self, op: Operation) {
        let id = self.fresh_id().parse().unwrap();
        let request = OperationRequest::from_parts(operator_key(), id, op, self.rules.clone());
        let outcome = self.write(Write::Operation(request));
        assert!(matches!(outcome, WriteOutcome::Request(Ok(_))), "{outcome:?}");
    }

    #[track_caller]
    pub(crate) fn publish(&mut self, who: u8, post: NewPost) -> PostId {
        let id = self.fresh_id();
        self.request(who, &id, Operation::Post(post)).unwrap();
        PostId { author: user(who), request: id.parse().unwrap() }
    }

    pub(crate) fn evaluate(&self, key: UserId, query: Query) -> Result<QueryResponse, Refusal> {
        let high_watermark = self.store_state().vector;
        QueryRequest::new(key, query, Readers::Everybody, high_watermark).evaluate(&self.rows)
    }

    #[track_caller]
    pub(crate) fn response(&self, who: u8, query: Query) -> QueryResponse {
        self.evaluate(user(who), query).unwrap()
    }

    /// A timeline, which is empty if its post is unknown.
    #[track_caller]
    pub(crate) fn views(&self, who: u8, of: Timeline) -> Vec<PostView> {
        match self.evaluate(user(who), page(of)) {
            Ok(QueryResponse::Posts { posts, .. }) => posts,
            Err(refusal) if refusal.code == ErrorCode::UnknownPost => Vec::new(),
            other => panic!("{other:?}"),
        }
    }

    /// The texts of a timeline, as one user gets them.
    #[track_caller]
    pub(crate) fn sees(&self, who: u8, of: Timeline) -> Vec<String> {
        self.views(who, of).into_iter().map(|post| post.text).collect()
    }

    pub(crate) fn view(&self, who: u8, post: &PostId) -> Option<PostView> {
        self.views(who, Timeline::One(post.clone())).pop()
    }

    /// Returns those of the four accounts and the anonymous client that can read a post.
    pub(crate) fn readers(&self, post: &PostId) -> Vec<u8> {
        [ANN, BOB, CAT, DAN, ANONYMOUS].into_iter().filter(|who| self.view(*who, post).is_some()).collect()
    }

    /// The kind and the sender of each of a user's notifications.
    pub(crate) fn notifiers(&self, who: u8) -> Vec<(NotificationKind, String)> {
        let QueryResponse::Notifications { found, .. } = self.response(who, Query::notifications(40)) else { panic!() };
        found.into_iter().map(|notification| (notification.kind, notification.by)).collect()
    }

    /// The events of a stream after a cursor.
    pub(crate) fn events(&self, who: u8, kind: StreamKind, since: &VersionVector) -> Vec<StreamEvent> {
        let stream = StreamSubscription {
            is_for_app: false,
            feed: FeedId(1),
            user: user(who),
            account: None,
            kind,
            readers: Readers::Everybody,
        };
        let upto = self.store_state().vector;
        let (steps, cursor) = advance_streams(&self.rows, since, &upto, &[stream]);
        assert!(cursor == upto || steps.iter().any(|step| step.events.is_err()), "{cursor:?}");
        steps.into_iter().flat_map(|step| step.events.unwrap_or_default()).collect()
    }

    /// The texts of the public posts with a hashtag.
    pub(crate) fn tagged(&self, tag: &str) -> Vec<String> {
        self.sees(ANONYMOUS, Timeline::Hashtag(tag.into()))
    }
}
