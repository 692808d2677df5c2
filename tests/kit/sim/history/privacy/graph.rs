//! Follows, locks and blocks, replayed in the order of their timestamps.
//!
//! The product derives a follow's state from lookups around its timestamp. This model runs a state machine over the whole
//! history instead, so that the two do not share a mistake.

use std::collections::{BTreeMap, BTreeSet};

use gaggle_base::id::{EntryId, RequestId, UserId, VersionVector};
use gaggle_client::v2::Timestamp;

/// The most uncertain writes whose subsets are enumerated. A write is uncertain if a host may or may not have it.
const UNCERTAIN_MAX: usize = 10;

/// A write that changes who may read an author's posts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Change {
    Follow,
    /// Also the removal of a follower, and the rejection of a request.
    Unfollow,
    Approve,
    Block,
    Unblock,
    Lock,
    Unlock,
}

/// A change, and whom it concerns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Edge {
    pub(crate) author: UserId,
    /// `None` for a lock or an unlock, which concern every reader.
    pub(crate) reader: Option<UserId>,
    pub(crate) change: Change,
}

/// The state of a follow, whatever blocks there are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) enum Follow {
    #[default]
    None,
    Requested,
    InEffect,
}

/// The relation of a reader to an author.
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct Relation {
    pub(crate) follow: Follow,
    pub(crate) is_blocked: bool,
    pub(crate) is_locked: bool,
}

impl Relation {
    fn after(mut self, change: Change) -> Self {
        self.follow = match (change, self.follow) {
            (Change::Follow, Follow::None) if self.is_locked => Follow::Requested,
            (Change::Follow, Follow::None) | (Change::Approve | Change::Unlock, Follow::Requested) => Follow::InEffect,
            (Change::Unfollow, _) => Follow::None,
            (_, follow) => follow,
        };
        match change {
            Change::Block | Change::Unblock => self.is_blocked = change == Change::Block,
            Change::Lock | Change::Unlock => self.is_locked = change == Change::Lock,
            Change::Follow | Change::Unfollow | Change::Approve => {}
        }
        self
    }
}

#[derive(Debug)]
struct Write {
    entry: EntryId,
    timestamp: Timestamp,
    request: RequestId,
    change: Change,
}

/// Every change that any host has committed, by author and reader.
#[derive(Debug, Default)]
pub(crate) struct Graph(BTreeMap<(UserId, Option<UserId>), Vec<Write>>);

impl Graph {
    pub(super) fn add(&mut self, edge: Edge, entry: EntryId, timestamp: Timestamp, request: RequestId) {
        let write = Write { entry, timestamp, request, change: edge.change };
        self.0.entry((edge.author, edge.reader)).or_default().push(write);
    }

    /// Whether an entry makes this change.
    pub(super) fn has(&self, edge: Edge, entry: EntryId) -> bool {
        let mut writes = self.0.get(&(edge.author, edge.reader)).into_iter().flatten();
        writes.any(|write| write.entry == entry && write.change == edge.change)
    }

    /// The relation after all writes.
    pub(crate) fn latest(&self, reader: UserId, author: UserId) -> Relation {
        replay(self.writes(reader, author).into_iter())
    }

    /// Every relation at a host that has all entries of `sure`, and any of `possible`. `None` if there are too many cases.
    pub(super) fn between(
        &self,
        reader: UserId,
        author: UserId,
        sure: &VersionVector,
        possible: &VersionVector,
    ) -> Option<BTreeSet<Relation>> {
        let writes = self.writes(reader, author);
        let is_uncertain = |write: &&Write| !sure.holds(write.entry) && possible.holds(write.entry);
        let uncertain: Vec<&Write> = writes.iter().copied().filter(is_uncertain).collect();
        let with = |subset: u32| {
            // After a fork, two writes may have one id.
            let place = |write: &Write| uncertain.iter().position(|other| std::ptr::eq(*other, write));
            let is_chosen = |write: &Write| place(write).is_some_and(|at| subset >> at & 1 == 1);
            replay(writes.iter().copied().filter(|write| sure.holds(write.entry) || is_chosen(write)))
        };
        (uncertain.len() <= UNCERTAIN_MAX).then(|| (0..1 << uncertain.len()).map(with).collect())
    }

    fn writes(&self, reader: UserId, author: UserId) -> Vec<&Write> {
        let lists = [Some(reader), None].into_iter().filter_map(|reader| self.0.get(&(author, reader)));
        let mut writes: Vec<&Write> = lists.flatten().collect();
        writes.sort_by_key(|write| write.timestamp);
        writes
    }
}

/// A request that two hosts accepted counts once, at its first timestamp.
fn replay<'a>(writes: impl Iterator<Item = &'a Write>) -> Relation {
    let mut seen = BTreeSet::new();
    let first = writes.filter(|write| seen.insert(&write.request));
    first.fold(Relation::default(), |relation, write| relation.after(write.change))
}
