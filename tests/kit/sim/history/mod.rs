//! The checker: it records the calls, responses and commits of a run, and verifies the guarantees against them.
//!
//! The simulator calls an `on_*` method of [`History`] for each observation. A check returns a [`Verdict`], whose error
//! names the broken guarantee.
//!
//! - [`sessions`] checks responses, mainly for the session guarantees (P3) and causal order (P4).
//! - [`feeds`] and [`pages`] check streams and pagination (P8).
//! - [`hosts`] checks commits and acknowledgements: durability (P1), equal digests (P5) and one writer per epoch (P6).
//! - [`apps`] and [`privacy`] check P11 and P12.
//! - [`end`] checks recovery (P7), and compares the final state with a model.
//!
//! The checker uses no node, network or randomness. So its own tests can give it scripted histories: one that breaks a
//! guarantee, and a nearly identical one that does not.
//!
//! The checker does not bound waits during random faults. It relaxes timeline checks after an ambiguous request or a
//! report of missing data, and order checks after a snapshot.

pub(crate) mod apps;
pub(crate) mod end;
mod feeds;
mod hosts;
mod pages;
pub(crate) mod privacy;
mod sessions;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use gaggle_base::id::{EntryId, PublicKey, RequestId, SessionToken, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_engine::social::tables::schema::Entry;
use gaggle_protocol::model::requests::response::{PostView, QueryResponse};
use gaggle_protocol::order::Timestamp;

pub(crate) use hosts::{Facts, Losses, SnapshotRows};
pub(crate) use pages::{PAGE_POSTS, Walk};

/// The four guarantees of a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Session {
    ReadYourWrites,
    MonotonicReads,
    MonotonicWrites,
    WritesFollowReads,
}

/// What a violation breaks: a guarantee of `docs/design/guarantees.md`, or a general rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Guarantee {
    P1,
    P2,
    P3(Session),
    P4,
    P5,
    P6,
    P7,
    P8,
    P11,
    P12,
    P13,
    /// A rule of the service or of the node's interface that no numbered guarantee covers.
    Rules,
}

impl fmt::Display for Guarantee {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::P3(Session::ReadYourWrites) => f.write_str("P3 (read your writes)"),
            Self::P3(Session::MonotonicReads) => f.write_str("P3 (monotonic reads)"),
            Self::P3(Session::MonotonicWrites) => f.write_str("P3 (monotonic writes)"),
            Self::P3(Session::WritesFollowReads) => f.write_str("P3 (writes follow reads)"),
            Self::Rules => f.write_str("rules"),
            Self::P1
            | Self::P2
            | Self::P4
            | Self::P5
            | Self::P6
            | Self::P7
            | Self::P8
            | Self::P11
            | Self::P12
            | Self::P13 => {
                write!(f, "{self:?}")
            }
        }
    }
}

/// Whether a response contains all matching posts, or was truncated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Extent {
    All,
    Part,
}

impl Extent {
    fn of(answer: &QueryResponse) -> Self {
        if matches!(answer, QueryResponse::Posts { more: true, .. }) { Self::Part } else { Self::All }
    }
}

/// A broken guarantee, with a description of the evidence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub promise: Guarantee,
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.promise, self.what)
    }
}

/// The result of a check.
pub(crate) type Verdict = Result<(), Violation>;

/// Returns a violation if `is_violated` is true. The description is built only then.
#[expect(clippy::fn_params_excessive_bools, reason = "an assertion: what must not be comes first")]
fn never(is_violated: bool, promise: Guarantee, what: impl FnOnce() -> String) -> Verdict {
    if is_violated { Err(Violation { promise, what: what() }) } else { Ok(()) }
}

/// An operation of a user. Other users are identified by their index, and posts by their request id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum UserOp {
    Register,
    Post {
        text: String,
    },
    Join(usize),
    Leave(usize),
    /// Likes another user's post.
    Like(RequestId),
    Unlike(RequestId),
    /// Replaces the text of one of the user's posts.
    Edit {
        post: RequestId,
        text: String,
    },
    /// Deletes one of the user's posts.
    Delete(RequestId),
    Timeline,
    /// Reads the next posts of the user `of`, from a cursor.
    Page {
        of: usize,
        since: VersionVector,
    },
    Users,
    /// An operation of a member, whose details are kept by [`super::members`].
    Member,
}

/// What the checker knows about one call, across its attempts.
#[derive(Debug, Clone)]
pub(crate) struct CallFacts {
    pub(crate) want: UserOp,
    pub(crate) id: RequestId,
    /// The highest timestamp that the user had written when the call began. A new write must get a higher one.
    pub(crate) wrote: Hlc,
    /// The highest timestamp that the user had read when the call began. A new write must exceed it too.
    pub(crate) saw: Hlc,
    pub(crate) attempts: u32,
    /// The session token of the last attempt.
    pub(crate) token: SessionToken,
    /// After a `Missing` response: the token without the unavailable entries.
    pub(crate) reduced: Option<SessionToken>,
}

/// What a user's stream has delivered, across connections.
#[derive(Debug, Default)]
pub(crate) struct StreamFacts {
    pub(crate) cursor: VersionVector,
    /// The posts of the timeline that the stream continues.
    pub(crate) before: BTreeSet<RequestId>,
    pub(crate) delivered: BTreeSet<RequestId>,
    /// Whether the stream was ever served by a host that lacked entries which the user had seen. Such a host cannot
    /// know which posts those entries caused to be delivered, so the checks for duplicates and order are relaxed. The
    /// real client library removes duplicates by id.
    pub(crate) had_lagging_host: bool,
}

/// What one user has written and seen.
#[expect(clippy::struct_excessive_bools, reason = "independent facts of one person, each read by its name")]
#[derive(Debug)]
pub(crate) struct Memory {
    pub(crate) key: PublicKey,
    /// The user's current name. During a partition, another user may have claimed it too.
    pub(crate) name: String,
    /// The name that the user requested first. One host may have granted it even if another rejected it.
    pub(crate) wanted: String,
    pub(crate) token: SessionToken,
    pub(crate) registered: bool,
    /// The followed users, each with the timestamp of the acknowledged follow.
    pub(crate) joined: BTreeMap<usize, Hlc>,
    /// The posts that every later timeline must contain unless their author is unfollowed, with author and entry.
    pub(crate) seen: BTreeMap<RequestId, (usize, EntryId)>,
    pub(crate) acknowledged: BTreeMap<RequestId, EntryId>,
    /// The posts that the user likes, according to acknowledged writes.
    pub(crate) liked: BTreeSet<RequestId>,
    /// Own posts whose delete was acknowledged.
    removed: BTreeSet<RequestId>,
    /// The user's last acknowledged post. A host that holds the next one must hold this one too.
    newest_post: Option<RequestId>,
    /// The highest timestamp of the user's acknowledged writes.
    wrote: Hlc,
    /// The highest timestamp of the posts that the user has read.
    saw: Hlc,
    pub(crate) feed: Option<StreamFacts>,
    /// The user's progress through an author's posts.
    pub(crate) walk: Option<Walk>,
    /// Whether `joined` and `liked` are reliable. Missing entries or a call with an unknown outcome end that.
    pub(crate) edges_certain: bool,
}

impl Memory {
    pub(crate) fn new(key: PublicKey, name: &str) -> Self {
        Self {
            key,
            name: name.to_owned(),
            wanted: name.to_owned(),
            token: SessionToken::default(),
            registered: false,
            joined: BTreeMap::new(),
            seen: BTreeMap::new(),
            acknowledged: BTreeMap::new(),
            liked: BTreeSet::new(),
            removed: BTreeSet::new(),
            newest_post: None,
            wrote: Hlc(0),
            saw: Hlc(0),
            feed: None,
            walk: None,
            edges_certain: true,
        }
    }
}

/// What is known of one post, by its request id.
#[derive(Debug, Clone)]
pub(crate) struct PostFacts {
    pub(crate) author: usize,
    /// The original text and that of every requested edit, oldest first.
    pub(crate) texts: Vec<String>,
    pub(crate) parent: Option<RequestId>,
    /// The author's previous acknowledged post.
    previous: Option<RequestId>,
    /// Whether it was sent with a reduced token, so that a host may have accepted it without its parent.
    pub(crate) orphaned: bool,
    /// The entries that carry it, as they were seen on disks.
    pub(crate) entries: BTreeMap<EntryId, Timestamp>,
}

/// Everything about a run that the guarantees depend on.
#[derive(Debug, Default)]
pub(crate) struct History {
    pub(crate) people: Vec<Memory>,
    pub(crate) posts: BTreeMap<RequestId, PostFacts>,
    pub(crate) hosts: Vec<Facts>,
    /// Every entry that was ever committed.
    pub(crate) archive: BTreeMap<EntryId, Entry>,
    pub(crate) losses: Losses,
    pub(crate) privacy: privacy::Privacy,
    pub(crate) apps: apps::AppHistory,
    /// The posts whose deletion was requested. Any host may lack them.
    pub(crate) deleted: BTreeSet<RequestId>,
    /// The latest retention cutoff that any host has committed. Any host may lack older posts.
    pub(crate) trim: Hlc,
    /// Since when the cluster has been healthy, if it is: no fault remains, and all hosts have caught up.
    pub(crate) sound_since: Option<u64>,
    /// The user who is expected to exceed the quota.
    pub(crate) spammer: Option<usize>,
}

impl History {
    /// Records the start of a call.
    pub(crate) fn on_call(&mut self, person: usize, id: RequestId, want: UserOp) -> CallFacts {
        let me = &self.people[person];
        if let UserOp::Post { text } = &want {
            let facts = PostFacts {
                author: person,
                texts: vec![text.clone()],
                parent: parent_of(text),
                previous: me.newest_post.clone(),
                orphaned: false,
                entries: BTreeMap::new(),
            };
            self.posts.insert(id.clone(), facts);
        }
        let wrote = me.wrote;
        let saw = me.saw;
        if let UserOp::Delete(post) = &want {
            self.deleted.insert(post.clone());
        }
        if let UserOp::Edit { post, text } = &want
            && let Some(facts) = self.posts.get_mut(post)
        {
            facts.texts.push(text.clone());
        }
        CallFacts { want, id, wrote, saw, attempts: 0, token: SessionToken::default(), reduced: None }
    }

    /// Records an attempt of a call, with the full or reduced token that it carries.
    pub(crate) fn on_attempt(&mut self, asked: &mut CallFacts, token: &SessionToken) {
        asked.attempts += 1;
        asked.token.clone_from(token);
        if asked.reduced.is_some()
            && let Some(facts) = self.posts.get_mut(&asked.id)
        {
            facts.orphaned = true;
        }
    }

    /// Records that a user has abandoned a call, which may have taken effect or still may.
    pub(crate) fn on_forgotten(&mut self, person: usize, asked: &CallFacts) {
        if matches!(asked.want, UserOp::Join(_) | UserOp::Leave(_) | UserOp::Like(_) | UserOp::Unlike(_)) {
            self.people[person].edges_certain = false;
        }
    }

    /// Whether a displayed name can be this user's, ignoring the suffix of a contested name.
    fn goes_by(&self, shown: &str, person: usize) -> bool {
        let name = shown.split('~').next();
        let person = &self.people[person];
        name == Some(person.name.as_str()) || name == Some(person.wanted.as_str())
    }

    /// Whether a post may be absent because of retention or deletion.
    fn trimmed(&self, post: &RequestId) -> bool {
        let first = self.posts.get(post).and_then(|facts| facts.entries.values().min());
        self.deleted.contains(post) || first.is_some_and(|first| first.hlc < self.trim)
    }

    /// Whether another user has, or may have, the same name.
    pub(crate) fn shares_name(&self, person: usize) -> bool {
        let Memory { name, wanted, .. } = &self.people[person];
        name != wanted || self.people.iter().filter(|other| other.name == *name || other.wanted == *name).count() > 1
    }

    /// Whether a user's token covers any entry that carries this post.
    fn token_knows(&self, person: usize, post: &PostView) -> bool {
        let vector = &self.people[person].token.vector;
        let facts = self.posts.get(&post.id);
        facts.is_some_and(|facts| facts.entries.keys().any(|entry| vector.holds(*entry)))
    }

    /// Checks that each post's text, author and timestamp match what was written.
    fn check_posts(&self, person: usize, posts: &[PostView]) -> Verdict {
        for post in posts {
            let facts = self.posts.get(&post.id);
            let fine = facts.is_some_and(|facts| {
                facts.texts.contains(&post.text)
                    && self.goes_by(&post.author, facts.author)
                    && facts.entries.get(&entry_of(post)) == Some(&post.timestamp)
            });
            never(!fine, Guarantee::Rules, || format!("person{person} is shown {post:?}, where {facts:?} was posted"))?;
        }
        Ok(())
    }
}

/// The parent of a reply. Simulated users put its request id in the text, after `re:`.
pub(crate) fn parent_of(text: &str) -> Option<RequestId> {
    text.split_once("re:").and_then(|(_, parent)| parent.parse().ok())
}

/// The entry that a shown post was read from.
fn entry_of(post: &PostView) -> EntryId {
    EntryId { origin: post.timestamp.origin, seq: post.seq }
}
