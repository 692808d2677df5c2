//! The judge: what was called, answered, told and committed in a run, in order, and whether it may be so.
//!
//! Pure: it is told of each happening ([`sessions`], [`feeds`], [`hosts`], [`privacy`]) and of the state at the end ([`end`]), and
//! knows no node, no network and no chance, so each promise is tested on histories made by hand, a bad one and its good
//! neighbour (`tests`). A breach names the promise that it breaks.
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
use gaggle_engine::service::entry::{Entry, Timestamp};
use gaggle_engine::service::query::{Answer, ShownPost};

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

/// What was broken: a guarantee of `docs/design/guarantees.md`, or what goes without saying.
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
    /// A rule of the service or of the node's dealings with the world, whatever is promised.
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

/// Whether an answer holds all, or was cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Extent {
    All,
    Part,
}

impl Extent {
    fn of(answer: &Answer) -> Self {
        if matches!(answer, Answer::Posts { more: true, .. }) { Self::Part } else { Self::All }
    }
}

/// A promise that was not kept, and how.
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

/// Whether a happening may be.
pub(crate) type Verdict = Result<(), Violation>;

/// Fails if something is so that must not be.
#[expect(clippy::fn_params_excessive_bools, reason = "an assertion: what must not be comes first")]
fn never(so: bool, promise: Guarantee, what: impl FnOnce() -> String) -> Verdict {
    if so { Err(Violation { promise, what: what() }) } else { Ok(()) }
}

/// What a person wants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum UserOp {
    Register,
    Post {
        text: String,
    },
    Join(usize),
    Leave(usize),
    /// Somebody's post.
    Like(RequestId),
    Unlike(RequestId),
    /// What a post of one's own says from now on.
    Edit {
        post: RequestId,
        text: String,
    },
    /// A post of one's own.
    Delete(RequestId),
    Timeline,
    /// The next posts of a person, from this cursor.
    Page {
        of: usize,
        since: VersionVector,
    },
    Users,
    /// What a member has drawn ([`super::members`]).
    Member,
}

/// What a call was asked with.
#[derive(Debug, Clone)]
pub(crate) struct CallFacts {
    pub(crate) want: UserOp,
    pub(crate) id: RequestId,
    /// Stamps of what the person had written, and had seen, when it began: each is below the timestamp of what it writes.
    pub(crate) wrote: Hlc,
    pub(crate) saw: Hlc,
    pub(crate) attempts: u32,
    /// What the last attempt named as seen.
    pub(crate) token: SessionToken,
    /// After `Missing`: the part that can be had.
    pub(crate) reduced: Option<SessionToken>,
}

/// What a feed has told, across connections.
#[derive(Debug, Default)]
pub(crate) struct StreamFacts {
    pub(crate) cursor: VersionVector,
    /// Shown before the feed began.
    pub(crate) before: BTreeSet<RequestId>,
    pub(crate) told: BTreeSet<RequestId>,
    /// A host told it that lacked what was told elsewhere: entries of a post, a join or a leave. It cannot know what
    /// those were worth, then or later; the client library sorts posts out by their ids.
    pub(crate) lacking: bool,
}

/// What one person has done and seen.
#[expect(clippy::struct_excessive_bools, reason = "independent facts of one person, each read by its name")]
#[derive(Debug)]
pub(crate) struct Memory {
    pub(crate) key: PublicKey,
    /// The name that it goes by; during a partition another may have claimed it, too.
    pub(crate) name: String,
    /// The name that it asked for first: it may have got it somewhere, whatever it was told.
    pub(crate) wanted: String,
    pub(crate) token: SessionToken,
    pub(crate) registered: bool,
    /// Since when: the timestamp of the acknowledged JOIN.
    pub(crate) joined: BTreeMap<usize, Hlc>,
    /// Posts that every later timeline must hold, unless their author was left.
    pub(crate) seen: BTreeMap<RequestId, (usize, EntryId)>,
    pub(crate) acknowledged: BTreeMap<RequestId, EntryId>,
    /// Posts that it likes, as far as it was told.
    pub(crate) liked: BTreeSet<RequestId>,
    /// Own posts whose delete was acknowledged.
    removed: BTreeSet<RequestId>,
    /// The newest post that was acknowledged: no host holds the next and not this one.
    newest_post: Option<RequestId>,
    /// The highest timestamps that were acknowledged, and seen.
    wrote: Hlc,
    saw: Hlc,
    pub(crate) feed: Option<StreamFacts>,
    /// Pages that are being read.
    pub(crate) walk: Option<Walk>,
    /// Once something seen could not be had, joins, leaves and likes may have gone elsewhere.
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
    /// What it was ever asked to say, oldest first.
    pub(crate) texts: Vec<String>,
    pub(crate) parent: Option<RequestId>,
    /// The author's post before it.
    previous: Option<RequestId>,
    /// Its author was told that something seen could not be had, and went on without: perhaps without the parent.
    pub(crate) orphaned: bool,
    /// The entries that carry it, as they were seen on disks.
    pub(crate) entries: BTreeMap<EntryId, Timestamp>,
}

/// Everything that happened, as far as a promise speaks of it.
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
    /// Posts whose delete was ever asked for: each may be missing anywhere.
    pub(crate) deleted: BTreeSet<RequestId>,
    /// The largest trim that was ever committed: posts of an earlier time may be missing anywhere.
    pub(crate) trim: Hlc,
    /// Since when all is well, if it is: no fault is left, and every host holds what any did.
    pub(crate) sound_since: Option<u64>,
    /// The version in which the cluster began.
    pub(crate) first_version: u16,
    /// Who writes more than one person may.
    pub(crate) spammer: Option<usize>,
}

impl History {
    /// A person begins a call.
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
        let (wrote, saw) = (me.wrote, me.saw);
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

    /// A person asks, for the first time or again, with what it has seen or with the part that can be had.
    pub(crate) fn on_attempt(&mut self, asked: &mut CallFacts, token: &SessionToken) {
        asked.attempts += 1;
        asked.token.clone_from(token);
        if asked.reduced.is_some()
            && let Some(facts) = self.posts.get_mut(&asked.id)
        {
            facts.orphaned = true;
        }
    }

    /// A person forgets a call: it may have been taken, or will be.
    pub(crate) fn on_forgotten(&mut self, person: usize, asked: &CallFacts) {
        if matches!(asked.want, UserOp::Join(_) | UserOp::Leave(_) | UserOp::Like(_) | UserOp::Unlike(_)) {
            self.people[person].edges_certain = false;
        }
    }

    /// Whether a name, as it is shown, is this person's: perhaps with the suffix of a contested name.
    fn goes_by(&self, shown: &str, person: usize) -> bool {
        let name = shown.split('~').next();
        let person = &self.people[person];
        name == Some(person.name.as_str()) || name == Some(person.wanted.as_str())
    }

    /// Whether a post may be missing because it is not kept, or deleted.
    fn trimmed(&self, post: &RequestId) -> bool {
        let first = self.posts.get(post).and_then(|facts| facts.entries.values().min());
        self.deleted.contains(post) || first.is_some_and(|first| first.hlc < self.trim)
    }

    /// Whether another person goes by the same name, or may.
    pub(crate) fn shares_name(&self, person: usize) -> bool {
        let Memory { name, wanted, .. } = &self.people[person];
        name != wanted || self.people.iter().filter(|other| other.name == *name || other.wanted == *name).count() > 1
    }

    /// Whether a person's token holds any entry that carries this post.
    fn token_knows(&self, person: usize, post: &ShownPost) -> bool {
        let vector = &self.people[person].token.vector;
        let facts = self.posts.get(&post.id);
        facts.is_some_and(|facts| facts.entries.keys().any(|entry| vector.holds(*entry)))
    }

    /// What holds for posts wherever they are shown.
    fn check_posts(&self, person: usize, posts: &[ShownPost]) -> Verdict {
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

/// Which post this one answers, as its text says.
pub(crate) fn parent_of(text: &str) -> Option<RequestId> {
    text.split_once("re:").and_then(|(_, parent)| parent.parse().ok())
}

/// The entry that a shown post was read from.
fn entry_of(post: &ShownPost) -> EntryId {
    EntryId { origin: post.timestamp.origin, seq: post.seq }
}
