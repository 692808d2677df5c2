//! Public posts and their readers, and a host with three users.

use crate::dispatch::query::QueryRequest;
use crate::replica::memory_tables::Tables;
use crate::replica::rows::Rows;
use crate::service::AdmissionResult;
use crate::service::testing::host::{Host, user};
use crate::social::context::AdmissionRules;
use crate::social::timelines::streams::StreamSubscription;
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_base::id::{FeedId, VersionVector};
use gaggle_base::topology::{Readers, Registration};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::NewPost;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::operator_key;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::accepted::Accepted;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::PostsQuery;
use gaggle_protocol::model::requests::query::{ListPart, Query, ReadOnes, StreamKind, Timeline};
use gaggle_protocol::model::requests::response::{Notification, PostView, QueryResponse, StreamEvent};

pub(crate) type QueryResult = Result<QueryResponse, Refusal>;

pub(crate) const MINUTE: u64 = 60_000_000;

/// A subscription to a user's home timeline.
pub(crate) fn home(feed: u64, who: u8) -> StreamSubscription {
    StreamSubscription {
        feed: FeedId(feed),
        user: user(who),
        account: None,
        is_for_app: false,
        kind: StreamKind::Home,
        readers: Readers::Everybody,
    }
}

/// The new posts among the events of a stream.
pub(crate) fn new_posts(items: Vec<StreamEvent>) -> Vec<PostView> {
    items.into_iter().filter_map(|event| if let StreamEvent::Post(post) = event { Some(post) } else { None }).collect()
}

/// The query for the newest posts of a timeline.
pub(crate) fn newest_posts(of: Timeline, limit: u32) -> Query {
    Query::Posts(PostsQuery::newest(of, limit))
}

/// Advances streams by at most so many entries and lookups.
pub(crate) fn advance_by(
    entries: usize,
    lookups: usize,
    rows: &dyn Rows,
    from: &VersionVector,
    upto: &VersionVector,
    feeds: &[StreamSubscription],
) -> (Vec<crate::social::timelines::streams::StreamStep>, VersionVector) {
    use crate::social::timelines::streams::{StepLimits, step};
    step(StepLimits { entries, lookups }, rows, from, upto, feeds)
}

/// Evaluates a query on a site that anonymous clients may read.
pub(crate) fn answer(rows: &dyn Rows, shown: &VersionVector, (reader, query): &(UserId, Query)) -> QueryResult {
    QueryRequest::new(*reader, query.clone(), Readers::Everybody, shown.clone()).evaluate(rows)
}

pub(crate) fn names(rows: &Tables, shown: &VersionVector, who: u8, part: ListPart) -> Vec<String> {
    let query = (user(who), Query::Names { part, after: String::new() });
    let QueryResponse::Names { names, next: None } = answer(rows, shown, &query).unwrap() else {
        panic!("not one page")
    };
    names
}

/// A host with Ann (user 1), Bob (2) and Carl (3). Ann follows Bob.
pub(crate) fn three_users() -> Host {
    let mut host = Host::new("a", 1_000);
    for (who, name) in [(1, "ann"), (2, "bob"), (3, "carl")] {
        host.register(who, name);
    }
    host.join(1, "bob");
    host
}

impl Host {
    /// Presents a code in order to add `key` to the account `name`.
    pub(crate) fn add_device(&mut self, key: u8, name: &str, code: &str) -> AdmissionResult {
        let op = Operation::add_device(name, code.parse().unwrap());
        let id = op.fixed_id().unwrap();
        self.try_ask(key, id.as_str(), op)
    }

    /// Follows or unfollows `#news`.
    pub(crate) fn follow_tag(&mut self, who: u8, value: Value) {
        let tag = RecordKey::Tag("news".parse().unwrap());
        self.ask(who, Operation::Record(Record { collection: Collection::FollowTag, key: tag, value }));
    }

    /// Registers a name as a client does: with an invite, the request id derives from that invite.
    pub(crate) fn login(&mut self, who: u8, name: &str, invite: Option<&str>) -> AdmissionResult {
        let op = Operation::register_with(name.parse().unwrap(), invite.map(|text| text.parse().unwrap()));
        let id = op.fixed_id().map_or_else(|| format!("login-{who}"), |id| id.to_string());
        self.try_ask(who, &id, op)
    }

    pub(crate) fn with_rule(mut self, registration: Registration) -> Self {
        self.rules = AdmissionRules { registration, cluster: "Lenss".into(), ..Default::default() };
        self
    }

    /// Sends a write as an operator, with a new request id, and expects it to be accepted.
    pub(crate) fn operate(&mut self, op: Operation) -> Accepted {
        self.requests += 1;
        let id = format!("operator-{}-{}", self.origin, self.requests);
        self.try_ask_by(operator_key(), &id, op).unwrap()
    }

    pub(crate) fn suspend(&mut self, name: &str, value: Value) {
        self.operate(Operation::set_account(Collection::Suspend, name, value));
    }

    pub(crate) fn names(&self, who: u8, part: ListPart) -> Vec<String> {
        names(&self.rows, &self.store_state().vector, who, part)
    }

    /// Publishes a post or a reply, and returns its id.
    pub(crate) fn say(&mut self, who: u8, text: &str, reply_to: Option<&PostId>) -> PostId {
        self.requests += 1;
        let id = format!("say-{}", self.requests);
        let post = NewPost { reply_to: reply_to.cloned(), ..NewPost::new(text.parse().unwrap()) };
        self.try_ask(who, &id, Operation::Post(post)).unwrap();
        PostId { author: user(who), request: id.parse().unwrap() }
    }

    /// Writes a record about a post, such as a like.
    pub(crate) fn set(&mut self, who: u8, setting: Collection, post: &PostId, value: Value) {
        self.ask(who, Operation::set_post(setting, post.clone(), value));
    }

    pub(crate) fn read(&self, query: &(UserId, Query)) -> QueryResult {
        answer(&self.rows, &self.store_state().vector, query)
    }

    pub(crate) fn posts(&self, who: u8, of: Timeline) -> Vec<PostView> {
        let query = (user(who), newest_posts(of, 100));
        let QueryResponse::Posts { posts, .. } = self.read(&query).unwrap() else { panic!("not posts") };
        posts
    }

    /// The texts of the newest posts in a timeline, the oldest first.
    pub(crate) fn texts(&self, who: u8, of: Timeline) -> Vec<String> {
        self.posts(who, of).into_iter().map(|post| post.text).collect()
    }

    pub(crate) fn notified(&self, who: u8, read: ReadOnes) -> Vec<Notification> {
        let question = Query::Notifications { read, before: None, limit: 100 };
        let QueryResponse::Notifications { found, .. } = self.read(&(user(who), question)).unwrap() else {
            panic!("not notifications")
        };
        found
    }

    /// The posts in a user's notifications.
    pub(crate) fn notified_posts(&self, who: u8) -> Vec<PostView> {
        self.notified(who, ReadOnes::Included).into_iter().filter_map(|notification| notification.post).collect()
    }
}
