//! Writes and reads through the version 1 protocol, and a host with three users.

use crate::replica::rows::Rows;
use crate::service::admission::{Accepted, AdmissionResult, AdmissionRules, WriteOp};
use crate::service::feed::Subscription;
use crate::service::post::{Post, PostId};
use crate::service::query::{
    Answer, FeedItem, ListPart, LiveList, Notification, PostList, Query, QueryResult, Question, ReadOnes, ShownPost,
};
use crate::service::set::{Set, Setting, Subject, Value};
use crate::service::tables::Tables;
use crate::service::testing::host::{Host, user};
use gaggle_base::id::{FeedId, VersionVector};
use gaggle_base::topology::{Readers, Registration};
use gaggle_protocol::model::record::operator_key;

pub(crate) const MINUTE: u64 = 60_000_000;

/// A subscription to a user's home timeline.
pub(crate) fn home(feed: u64, who: u8) -> Subscription {
    Subscription {
        feed: FeedId(feed),
        user: user(who),
        person: None,
        list: LiveList::Home,
        readers: Readers::Everybody,
    }
}

/// The new posts among the events of a stream.
pub(crate) fn new_posts(items: Vec<FeedItem>) -> Vec<ShownPost> {
    items.into_iter().filter_map(FeedItem::into_post).collect()
}

/// The query for the newest posts of a timeline.
pub(crate) fn newest_posts(of: PostList, limit: u32) -> Question {
    Question::Timeline { of, limit, since: None, before: None, after: None }
}

/// Advances version 1 streams by at most so many entries and lookups.
pub(crate) fn advance_by(
    entries: usize,
    lookups: usize,
    rows: &dyn Rows,
    from: &VersionVector,
    upto: &VersionVector,
    feeds: &[Subscription],
) -> (Vec<crate::service::feed::FeedStep>, VersionVector) {
    use crate::social::timelines::streams::{StepLimits, step};
    let feeds: Vec<_> = feeds.iter().cloned().map(Into::into).collect();
    crate::service::read::step_into_v1(step(StepLimits { entries, lookups }, rows, from, upto, &feeds))
}

/// Evaluates a query on a site that anonymous clients may read.
pub(crate) fn answer(rows: &dyn Rows, shown: &VersionVector, query: &Query) -> QueryResult {
    crate::service::answer::answer(rows, shown, Readers::Everybody, query)
}

pub(crate) fn names(rows: &Tables, shown: &VersionVector, who: u8, part: ListPart) -> Vec<String> {
    let query = Query { user: user(who), question: Question::List { part, after: String::new() } };
    let Answer::Names { names, next: None } = answer(rows, shown, &query).unwrap() else { panic!("not one page") };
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
        let op = WriteOp::add_device(name, code.parse().unwrap());
        let id = op.fixed_id().unwrap();
        self.try_ask(key, id.as_str(), op)
    }

    /// Follows or unfollows `#news`.
    pub(crate) fn follow_tag(&mut self, who: u8, value: Value) {
        let tag = Subject::Tag("news".parse().unwrap());
        self.ask(who, WriteOp::Set(Set { setting: Setting::FollowTag, subject: tag, value }));
    }

    /// Registers a name as a client does: with an invite, the request id derives from that invite.
    pub(crate) fn login(&mut self, who: u8, name: &str, invite: Option<&str>) -> AdmissionResult {
        let op = WriteOp::register_with(name.parse().unwrap(), invite.map(|text| text.parse().unwrap()));
        let id = op.fixed_id().map_or_else(|| format!("login-{who}"), |id| id.to_string());
        self.try_ask(who, &id, op)
    }

    pub(crate) fn with_rule(mut self, registration: Registration) -> Self {
        self.rules = AdmissionRules { registration, cluster: "Lenss".into(), ..Default::default() };
        self
    }

    /// Sends a write as an operator, with a new request id, and expects it to be accepted.
    pub(crate) fn operate(&mut self, op: WriteOp) -> Accepted {
        self.requests += 1;
        let id = format!("operator-{}-{}", self.origin, self.requests);
        self.try_ask_by(operator_key(), &id, op).unwrap()
    }

    pub(crate) fn suspend(&mut self, name: &str, value: Value) {
        self.operate(WriteOp::set_person(Setting::Suspend, name, value));
    }

    pub(crate) fn names(&self, who: u8, part: ListPart) -> Vec<String> {
        names(&self.rows, &self.store_state().vector, who, part)
    }

    /// Publishes a post or a reply, and returns its id.
    pub(crate) fn say(&mut self, who: u8, text: &str, reply_to: Option<&PostId>) -> PostId {
        self.requests += 1;
        let id = format!("say-{}", self.requests);
        let post = Post { text: text.parse().unwrap(), reply_to: reply_to.cloned(), presentation: None };
        self.try_ask(who, &id, WriteOp::Post(post)).unwrap();
        PostId { author: user(who), request: id.parse().unwrap() }
    }

    /// Writes a record about a post, such as a like.
    pub(crate) fn set(&mut self, who: u8, setting: Setting, post: &PostId, value: Value) {
        self.ask(who, WriteOp::set_post(setting, post.clone(), value));
    }

    pub(crate) fn read(&self, query: &Query) -> QueryResult {
        answer(&self.rows, &self.store_state().vector, query)
    }

    pub(crate) fn posts(&self, who: u8, of: PostList) -> Vec<ShownPost> {
        let query = Query { user: user(who), question: newest_posts(of, 100) };
        let Answer::Posts { posts, .. } = self.read(&query).unwrap() else { panic!("not posts") };
        posts
    }

    /// The texts of the newest posts in a timeline, the oldest first.
    pub(crate) fn texts(&self, who: u8, of: PostList) -> Vec<String> {
        self.posts(who, of).into_iter().map(|post| post.text).collect()
    }

    pub(crate) fn notified(&self, who: u8, read: ReadOnes) -> Vec<Notification> {
        let question = Question::Notifications { read, before: None, limit: 100 };
        let Answer::Notifications { found, .. } = self.read(&Query { user: user(who), question }).unwrap() else {
            panic!("not notifications")
        };
        found
    }

    /// The posts in a user's notifications.
    pub(crate) fn notified_posts(&self, who: u8) -> Vec<ShownPost> {
        self.notified(who, ReadOnes::Included).into_iter().filter_map(|notification| notification.post).collect()
    }
}
