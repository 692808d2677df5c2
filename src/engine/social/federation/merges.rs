//! Corrects other servers after two hosts have acted concurrently (P14).
//!
//! During a partition, Ann blocks the remote Bob at host A. Then Bob's `Follow` reaches host B, which sends an `Accept`. After
//! the merge the follow has no effect, but Bob's server still believes the `Accept`. So B sends a `Reject`.
//!
//! The invariant is that, once the hosts have merged, the last thing that another server is told is the merged state. A record
//! is *contested* if a merge brings a write that is older than one which this host holds. The host with the latest write
//! always notices that, and queues the outcome. Writes that replicate in order cause nothing.
//!
//! A follow depends on several records: itself, its activity, the followee's approval, block and lock. If those are contested:
//!
//! | the follow | is now | so |
//! |---|---|---|
//! | by a remote account | in effect | its server gets an `Accept` |
//! | | ended | its server gets a `Reject` |
//! | | a request, but was in effect here | it ends with a `Reject`, because no activity turns a follow into a request |
//! | by a local account | older than a block by the followee | it ends with an `Undo`, as if the block had found it |
//! | | on another Gaggle, approved by what may have been meant for an earlier one | it is requested again |

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use super::outgoing::corrections::{Written, defer, take_deferred, write};
use super::outgoing::outbox;
use super::outgoing::present::History;
use super::{is_at_gaggle, settle};
use crate::replica::commit::Commit;
use crate::replica::entry::EntryError;
use crate::replica::fork::Conflict;
use crate::replica::keys::Timestamp;
use crate::replica::rows::Rows;
use crate::social::tables::follows::Follows;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{names, records};
use crate::social::viewer::Viewer;
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Activity, Outgoing, Toggle};
use gaggle_protocol::model::numbered::member_key;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of};
use gaggle_protocol::model::users::personal::ListMember;

/// The prefix in Meta of the contested records that wait for the end of a snapshot.
const WAITING: &[u8] = b"unreconciled";

/// Acts on what another host has sent. `held` is the vector before the merge.
pub(crate) fn after(commit: &mut Commit<'_, Payload>, held: &VersionVector, conflicts: &[Conflict]) {
    settle::after(commit, conflicts);
    if !records::is_in_use(&commit.rows, Collection::RemoteHandle) {
        return;
    }
    let mut written = BTreeSet::from_iter(conflicts.iter().map(|one| (one.user, one.subject.clone())));
    // During a snapshot, a follow may lack some of its records. A new host has told nobody anything.
    if !commit.is_whole() {
        let merge = Merge { rows: &commit.rows, held };
        let is_new = held.iter().next().is_none();
        written.retain(|record| !is_new && merge.must_wait(record));
        return defer(commit, WAITING, &written);
    }
    written.extend(take_deferred(commit, WAITING));
    outbox::after_merge(commit, held, &written);
    let merge = Merge { rows: &commit.rows, held };
    for pair in BTreeSet::from_iter(written.iter().flat_map(|record| merge.contested_follows(record))) {
        let result = match names::is_remote(&commit.rows, pair.follower) {
            true => decide_again(commit, held, pair),
            false => end_if_blocked(commit, pair).and_then(|()| ask_again(commit, held, pair)),
        };
        if let Err(error) = result {
            tracing::warn!(%error, "cannot correct a follow after a merge");
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Pair {
    follower: UserId,
    followee: UserId,
}

impl Pair {
    /// The records on which the follow depends.
    fn records(self) -> [Written; 5] {
        let own = RecordKey::Account(self.followee);
        let theirs = RecordKey::Account(self.follower);
        [
            (self.follower, own.subject(Collection::Follow)),
            (self.follower, own.subject(Collection::FollowActivity)),
            (self.followee, theirs.subject(Collection::FollowApproval)),
            (self.followee, theirs.subject(Collection::Block)),
            (self.followee, RecordKey::Own.subject(Collection::Locked)),
        ]
    }
}

/// The rows after a merge, and the vector before it.
#[derive(Clone, Copy)]
struct Merge<'a> {
    rows: &'a dyn Rows,
    held: &'a VersionVector,
}

impl Merge<'_> {
    /// The timestamps of the oldest new write of these records, and of the latest one that was held.
    fn span(self, records: &[Written]) -> (Option<Timestamp>, Option<Timestamp>) {
        let mut new = Vec::new();
        let mut held = Vec::new();
        for (user, subject) in records {
            for (at, row) in records::newest_writes(self.rows, *user, subject, limits::REMOTE_WRITES_SETTLED) {
                if self.held.get(at.origin) < row.cause.entries.seq { new.push(at) } else { held.push(at) }
            }
        }
        (new.into_iter().min(), held.into_iter().max())
    }

    fn is_contested(self, records: &[Written]) -> bool {
        matches!(self.span(records), (Some(new), Some(held)) if new < held)
    }

    fn must_wait(self, record: &Written) -> bool {
        let is_contested = || self.is_contested(std::slice::from_ref(record));
        match Collection::of_key(&record.1) {
            Some(Collection::Fetched) => true,
            Some(_) if !names::is_remote(self.rows, record.0) && is_contested() => true,
            Some(_) | None => !self.contested_follows(record).is_empty(),
        }
    }

    /// The contested follows between a local and a remote account that depend on a record.
    fn contested_follows(self, record @ (user, subject): &Written) -> Vec<Pair> {
        let other = subject.get(1..).and_then(|id| id.try_into().ok()).map(UserId);
        let mut pairs = match (Collection::of_key(subject), other) {
            (Some(Collection::Follow | Collection::FollowActivity), Some(followee)) => {
                vec![Pair { follower: *user, followee }]
            }
            (Some(Collection::FollowApproval | Collection::Block), Some(follower)) => {
                vec![Pair { follower, followee: *user }]
            }
            (Some(Collection::Locked), _) if !names::is_remote(self.rows, *user) => self.follows_since(record),
            (_, _) => Vec::new(),
        };
        let is_remote = |user| names::is_remote(self.rows, user);
        pairs.retain(|pair| is_remote(pair.follower) != is_remote(pair.followee) && self.is_contested(&pair.records()));
        pairs
    }

    /// The follows of an account that began after the new writes of its lock.
    fn follows_since(self, lock @ (followee, _): &Written) -> Vec<Pair> {
        let (Some(since), _) = self.span(std::slice::from_ref(lock)) else { return Vec::new() };
        let subject = RecordKey::Account(*followee).subject(Collection::Follow);
        let received = Merged::rising(View::of_all(self.rows), &[Source::all(Topic::Inbox(*followee))], since.hlc);
        let follows = received.filter(|item| item.subject == subject);
        follows.map(|item| Pair { follower: item.user, followee: *followee }).collect()
    }
}

/// Tells a remote follower's server what holds now.
fn decide_again(commit: &mut Commit<'_, Payload>, held: &VersionVector, pair: Pair) -> Result<(), EntryError> {
    let Pair { follower, followee } = pair;
    let follows = Follows::new(View::of_all(&commit.rows));
    if follows.is_pending(follower, followee) {
        return settle::reject_if_accepted(commit, held, follower, followee);
    }
    let activity = if follows.is_following(follower, followee) { Activity::Accept } else { Activity::Reject };
    if records::last(&commit.rows, follower, Collection::Follow, &RecordKey::Account(followee)).is_none() {
        return Ok(());
    }
    outbox::queue(commit, &Outgoing::new(followee, activity, vec![follower], commit.wall))
}

/// Ends a follow that a later block has missed, because it arrived at a host that lagged.
fn end_if_blocked(commit: &mut Commit<'_, Payload>, Pair { follower, followee }: Pair) -> Result<(), EntryError> {
    let view = View::of_all(&commit.rows);
    let key = RecordKey::Account(followee);
    let toggle = Toggle::Follow(followee);
    let block = Record { collection: Collection::Block, key: RecordKey::Account(follower), value: Value::On };
    let follow = view.record(follower, Collection::Follow, &key).filter(|(_, last)| last.is_on());
    if follow.and_then(|(at, _)| view.first_write_after(followee, &block, at)).is_none() {
        return Ok(());
    }
    let undos = History::load(&commit.rows, follower, &toggle).undo_all();
    write(commit, follower, Record { collection: Collection::Follow, key, value: Value::Off })?;
    undos
        .into_iter()
        .try_for_each(|undo| outbox::queue(commit, &Outgoing::new(follower, undo, vec![followee], commit.wall)))
}

/// Requests a follow again if this host stored its approval while it knew only an earlier follow. An approval counts for
/// any older request. Only another Gaggle is sure to respond to the repeat.
fn ask_again(commit: &mut Commit<'_, Payload>, held: &VersionVector, pair: Pair) -> Result<(), EntryError> {
    let Pair { follower, followee } = pair;
    let before = View::new(&commit.rows, held);
    let now = Follows::new(before.unbounded());
    let approval = RecordKey::Account(follower);
    let requested = now.requested_at(follower, followee);
    let is_doubtful = now.is_following(follower, followee)
        && Follows::new(before).requested_at(follower, followee) < requested
        && before.record(followee, Collection::FollowApproval, &approval).map(|(at, _)| at) > requested;
    if !is_doubtful || !is_at_gaggle(&commit.rows, followee) {
        return Ok(());
    }
    // A list keeps an account only during one follow.
    let viewer = Viewer::new(before.unbounded(), follower);
    let lists =
        viewer.preferences.lists().into_iter().filter(|(list, _)| viewer.preferences.is_member(*list, followee));
    let member = Value::of(&ListMember { account: followee });
    let members = Vec::from_iter(lists.map(|(list, _)| Record {
        collection: Collection::ListMember,
        key: member_key(list, followee),
        value: member.clone(),
    }));
    drop(viewer);
    let follow = |value| Record { collection: Collection::Follow, key: RecordKey::Account(followee), value };
    write(commit, follower, follow(Value::Off))?;
    let id = key_of(write(commit, follower, follow(Value::On))?.as_str());
    members.into_iter().try_for_each(|member| write(commit, follower, member).map(drop))?;
    let activity = Activity::Toggle(id, Toggle::Follow(followee));
    outbox::queue(commit, &Outgoing::new(follower, activity, vec![followee], commit.wall))
}
