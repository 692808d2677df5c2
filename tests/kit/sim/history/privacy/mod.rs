//! The checker for P12: a restricted post, and the fact that it exists, reach only its audience.
//!
//! It reads no table and calls nothing of the product's viewer. The audience of a post is the one that its author asked for.
//! Who follows or blocks whom is replayed from the entries ([`graph`]) that the answering host held during the read.
//! [`reads`] applies that to every response and stream event.

mod graph;
mod narrow;
mod reads;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::AddAssign;

use gaggle_base::id::{EntryId, HostId, UserId, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_client::v2::{Collection, Payload, Post, PostId, Record, RecordKey, Value, Visibility};
use gaggle_engine::replica::entry::Entry as LogEntry;
use gaggle_engine::replica::meta::StoreState;

use super::{Guarantee, Verdict, never};
use graph::Graph;
pub(crate) use graph::{Change, Edge, Follow};
pub(crate) use reads::Reader;
use reads::{Check, Need};

/// An entry of any version.
pub(crate) type AnyEntry = LogEntry<Payload>;

/// Only restricted posts have this hashtag.
pub(crate) const SECRET_TAG: &str = "secret";

/// What a host had during a read or a commit.
#[derive(Debug, Clone, Default)]
pub(crate) struct HostState {
    /// The entries that it held.
    pub(crate) sure: VersionVector,
    /// The entries of `sure`, and those whose rows an unfinished snapshot may have brought.
    pub(crate) possible: VersionVector,
    /// The held entries that readers saw.
    pub(crate) visible: VersionVector,
    /// Earlier posts were trimmed.
    pub(crate) trim: Hlc,
}

impl HostState {
    /// The state during a read up to a high watermark.
    pub(crate) fn at_read(state: &StoreState, high_watermark: &VersionVector) -> Self {
        let mut possible = state.vector.clone();
        possible.merge(&state.unheld);
        Self { sure: state.vector.clone(), possible, visible: high_watermark.common(&state.vector), trim: state.trim }
    }

    /// Bounds on the state at any moment of a commit.
    pub(crate) fn at_commit(before: Option<&StoreState>, after: &StoreState) -> Self {
        let mut holding = before.map(|before| Self::at_read(before, &before.vector)).unwrap_or_default();
        holding.possible.merge(&after.vector);
        holding.possible.merge(&after.unheld);
        holding
    }
}

/// The part of version vectors that an accident has made meaningless.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Falsified {
    OriginsOf(HostId),
    All,
}

/// A post as its author asked for it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Intent {
    pub(crate) visibility: Visibility,
    /// Whether it is not restricted, but only for the accounts of the site.
    pub(crate) is_for_members: bool,
    pub(crate) recipients: BTreeSet<UserId>,
    pub(crate) parent: Option<PostId>,
    /// The first text, and that of each edit.
    pub(crate) texts: Vec<String>,
}

/// An entry that carries a post.
#[derive(Debug)]
struct Carrier {
    entry: EntryId,
    hlc: Hlc,
    /// A mention adds no recipient at a host that does not know the name yet.
    recipients: Vec<UserId>,
}

/// All that is known about one post.
#[derive(Debug, Default)]
pub(crate) struct KnownPost {
    pub(crate) intent: Intent,
    carriers: Vec<Carrier>,
    deletes: Vec<EntryId>,
    edits: Vec<EntryId>,
    pub(crate) replies: BTreeSet<PostId>,
}

impl KnownPost {
    /// Whether any host has committed it, and none has deleted it.
    pub(crate) fn is_live(&self) -> bool {
        !self.carriers.is_empty() && self.deletes.is_empty()
    }

    fn may_be_at(&self, host: &HostState) -> bool {
        self.carriers.iter().any(|carrier| host.possible.holds(carrier.entry) && carrier.hlc >= host.trim)
            && !self.deletes.iter().any(|delete| host.sure.holds(*delete))
    }

    /// An unfinished snapshot can bring a restricted text before its exclusions, and then the post must be hidden.
    fn may_be_in_doubt(&self, host: &HostState) -> bool {
        let mut texts = self.carriers.iter().map(|carrier| &carrier.entry).chain(&self.edits);
        self.intent.visibility.is_restricted()
            && texts.any(|text| host.possible.holds(*text) && !host.sure.holds(*text))
    }

    fn must_be_at(&self, host: &HostState) -> bool {
        !self.may_be_in_doubt(host)
            && self.carriers.iter().any(|carrier| host.visible.holds(carrier.entry))
            && self.carriers.iter().all(|carrier| carrier.hlc >= host.trim)
            && !self.deletes.iter().any(|delete| host.possible.holds(*delete))
    }
}

/// How many cases of each kind the checker has examined. A run in which these are 0 proves nothing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tally {
    /// Restricted posts that were committed.
    pub restricted: u64,
    /// Times that a response gave a restricted post to another account than its author.
    pub permitted: u64,
    /// The same for streams.
    pub streamed: u64,
    /// Times that a reader asked for a restricted post, or for its author's posts, and rightly did not get it.
    pub withheld: u64,
    /// Times that a reader had to get another account's restricted post, and did.
    pub required: u64,
    /// Times that a follow could not be checked, because too many of its writes were in an unfinished snapshot.
    pub unjudged: u64,
    /// Compound requests that were acknowledged.
    pub commands: u64,
    /// Times that a visitor or an old client rightly did not get a post for members only.
    pub kept_for_members: u64,
    /// Times that a visitor rightly did not get a post that its author hides.
    pub kept_from_visitors: u64,
    /// Times that a follower got a followers-only boost.
    pub private_boosts: u64,
}

impl AddAssign for Tally {
    fn add_assign(&mut self, other: Self) {
        self.restricted += other.restricted;
        self.permitted += other.permitted;
        self.streamed += other.streamed;
        self.withheld += other.withheld;
        self.required += other.required;
        self.unjudged += other.unjudged;
        self.commands += other.commands;
        self.kept_for_members += other.kept_for_members;
        self.kept_from_visitors += other.kept_from_visitors;
        self.private_boosts += other.private_boosts;
    }
}

/// The history of writes, as far as it decides who may read what.
#[derive(Debug, Default)]
pub(crate) struct Privacy {
    /// The accounts that write restricted posts, by name. Without any, nothing is checked.
    pub(crate) members: BTreeMap<String, UserId>,
    pub(crate) posts: BTreeMap<PostId, KnownPost>,
    pub(crate) graph: Graph,
    pub(crate) choices: narrow::Choices,
    pub(crate) tally: Tally,
    pub(crate) falsified: Option<Falsified>,
    archive: BTreeMap<EntryId, AnyEntry>,
    /// The entries whose id is that of another one in the archive.
    forked: Vec<AnyEntry>,
    /// All entries so far.
    made: VersionVector,
    /// The posts that a timestamp belongs to: as that of the post, or of a like or boost of it.
    timestamps: BTreeMap<Hlc, Vec<PostId>>,
    /// The entries of the members' acknowledged writes.
    pub(super) acknowledged: Vec<EntryId>,
}

impl Privacy {
    pub(crate) fn is_member(&self, user: UserId) -> bool {
        self.members.values().any(|member| *member == user)
    }

    /// What is still certain about a host after the accidents so far.
    fn discounted<'a>(&self, host: &'a HostState) -> Cow<'a, HostState> {
        let Some(falsified) = self.falsified else { return Cow::Borrowed(host) };
        let is_true = |maker| matches!(falsified, Falsified::OriginsOf(forked) if forked != maker);
        let sure = host.sure.iter().filter(|(origin, _)| is_true(origin.host)).collect();
        Cow::Owned(HostState { sure, possible: self.made.clone(), visible: VersionVector::new(), trim: host.trim })
    }

    /// A member asks for a post.
    pub(crate) fn on_post(&mut self, id: PostId, intent: Intent) {
        self.posts.insert(id, KnownPost { intent, ..KnownPost::default() });
    }

    /// A member asks for an edit.
    pub(crate) fn on_edit(&mut self, id: &PostId, text: String) {
        if let Some(post) = self.posts.get_mut(id) {
            post.intent.texts.push(text);
        }
    }

    /// Records a member's acknowledged write, and checks that its entry makes the requested change of an edge, if any.
    pub(crate) fn on_written(&mut self, entry: EntryId, edge: Option<Edge>) -> Verdict {
        self.acknowledged.push(entry);
        never(edge.is_some_and(|edge| !self.graph.has(edge, entry)), Guarantee::P12, || {
            format!("{edge:?} is acknowledged with {:?}", self.archive.get(&entry))
        })
    }

    /// A member's command is acknowledged. Its post is stored, and the acknowledged entry is that of its last step.
    pub(crate) fn on_performed(&mut self, post: &PostId, entry: Option<EntryId>, last: Option<Value>) -> Verdict {
        self.tally.commands += 1;
        self.acknowledged.extend(entry);
        let entry = entry.and_then(|entry| self.archive.get(&entry));
        let is_last = entry.is_some_and(|entry| match &last {
            Some(last) => matches!(&entry.payload, Payload::Record(record) if record.value == *last),
            None => entry.request == post.request,
        });
        never(!is_last || self.posts[post].carriers.is_empty(), Guarantee::P1, || {
            format!("the command {post:?} is acknowledged with {entry:?}")
        })
    }

    /// A commit brought these entries to a host. Those that are new were admitted by that host.
    pub(crate) fn on_entries(&mut self, entries: &[AnyEntry], host: &HostState) -> Verdict {
        let mut admitted = Vec::new();
        for entry in entries {
            match self.archive.get(&entry.id) {
                Some(known) if known == entry || self.forked.contains(entry) => continue,
                Some(known) => {
                    never(self.falsified.is_none(), Guarantee::P5, || {
                        format!("two entries have one id: {known:?} and {entry:?}")
                    })?;
                    self.forked.push(entry.clone());
                }
                None => drop(self.archive.insert(entry.id, entry.clone())),
            }
            self.made.raise(entry.id.origin, entry.id.seq);
            admitted.push((entry, self.add(entry)?));
        }
        let host = &self.discounted(host);
        for (entry, target) in admitted {
            // Accepting a reply or a like says that the post exists.
            let mut check = Check::new(self, Reader { user: entry.user }, host);
            target.map_or(Ok(()), |post| check.require(post, Need::Content, "the target of an accepted write"))?;
        }
        Ok(())
    }

    /// Records a new entry. Returns the post that its account must be able to read.
    fn add<'a>(&mut self, entry: &'a AnyEntry) -> Result<Option<&'a PostId>, super::Violation> {
        if let Payload::Post(post) = &entry.payload {
            self.add_post(entry, post)?;
            return Ok(post.reply_to.as_ref());
        }
        if let Payload::Revision(revision) = &entry.payload
            && let Some(post) = self.posts.get_mut(&revision.post)
        {
            let list = if revision.change.is_delete() { &mut post.deletes } else { &mut post.edits };
            list.push(entry.id);
        }
        let Payload::Record(record) = &entry.payload else { return Ok(None) };
        never(record.collection == Collection::NotificationsCleared, Guarantee::Rules, || {
            format!("a rejected command has left {entry:?}")
        })?;
        self.choices.add(entry.id, entry.user, record);
        if let Some(edge) = edge_of(entry.user, record) {
            self.graph.add(edge, entry.id, entry.timestamp(), entry.request.clone());
        }
        let (RecordKey::Post(post), Value::On) = (&record.key, &record.value) else { return Ok(None) };
        self.timestamps.entry(entry.hlc).or_default().push(post.clone());
        Ok(Some(post))
    }

    fn add_post(&mut self, entry: &AnyEntry, post: &Post) -> Verdict {
        let id = PostId { author: entry.user, request: entry.request.clone() };
        let is_unasked = self.is_member(entry.user) && !self.posts.contains_key(&id);
        never(is_unasked, Guarantee::Rules, || format!("a post that nobody asked for: {entry:?}"))?;
        if let Some(parent) = post.reply_to.as_ref().and_then(|parent| self.posts.get_mut(parent)) {
            parent.replies.insert(id.clone());
        }
        self.timestamps.entry(entry.hlc).or_default().push(id.clone());
        // The other accounts write only public posts.
        let KnownPost { intent, carriers, .. } = self.posts.entry(id).or_default();
        let recipients =
            post.extension.restriction.iter().flat_map(|restriction| restriction.recipients.clone()).collect();
        self.tally.restricted += u64::from(carriers.is_empty() && intent.visibility.is_restricted());
        let carrier = Carrier { entry: entry.id, hlc: entry.hlc, recipients };
        // Before cluster version 18, a restricted post has no mark for members.
        if intent.visibility.is_restricted() && post.extension.members_only.is_none() {
            intent.is_for_members = false;
        }
        let differs = post.visibility() != intent.visibility
            || post.extension.members_only.is_some() != intent.is_for_members
            || !carrier.recipients.iter().all(|user| intent.recipients.contains(user));
        carriers.push(carrier);
        never(differs, Guarantee::P12, || format!("{intent:?} is stored with another audience: {entry:?}"))
    }
}

/// The edge that a record of this owner changes.
fn edge_of(owner: UserId, record: &Record) -> Option<Edge> {
    let either = |on, off| if record.value == Value::On { on } else { off };
    let (author, reader, change) = match (record.collection, &record.key) {
        (Collection::Follow, RecordKey::Account(author)) => {
            (*author, Some(owner), either(Change::Follow, Change::Unfollow))
        }
        (Collection::FollowApproval, RecordKey::Account(reader)) if record.value == Value::On => {
            (owner, Some(*reader), Change::Approve)
        }
        (Collection::Block, RecordKey::Account(reader)) => {
            (owner, Some(*reader), either(Change::Block, Change::Unblock))
        }
        (Collection::Locked, _) => (owner, None, either(Change::Lock, Change::Unlock)),
        (_, _) => return None,
    };
    Some(Edge { author, reader, change })
}
