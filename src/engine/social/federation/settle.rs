//! Makes a remote account's likes, boosts, follows, blocks and votes agree with its activities (P14).
//!
//! A record's latest write wins, but activities arrive in any order, and on different sides of a partition. So the inbox
//! only stores what has arrived. Whenever a host gains such a request, from a gateway or from another host, it computes the
//! record's value from all that it knows, and writes a correction if that differs. Corrections are no input to this, so
//! they end once hosts hold the same activities.
//!
//! - A like, boost or block holds while any of its activities is not undone.
//! - A follow holds while its latest activity is not undone, because servers repeat a follow under a new id and undo only
//!   that. An undo that overtakes its follow stands in for it. If an earlier follow is left, it may be a newer one that
//!   arrived first. It ends too, and its server gets a `Reject`.
//! - An undo of an unknown activity ends all earlier ones, because some servers name another id there. If that activity
//!   then arrives, the first two rules apply again.
//! - A vote in a poll with several choices has all the choices that were sent.
//!
//! A repeat of what is in effect neither notifies nor needs a new approval. A follow of a locked account that a correction
//! restores does need one.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use super::arrivals::{Arrivals, is_marker};
use super::outgoing::{corrections, outbox, reach};
use crate::replica::commit::Commit;
use crate::replica::entry::EntryError;
use crate::replica::fork::Conflict;
use crate::replica::keys::Timestamp;
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows};
use crate::social::posts::polls;
use crate::social::tables::follows::Follows;
use crate::social::tables::names;
use crate::social::tables::policy::{Declared, Flag};
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::view::View;
use gaggle_base::id::{RequestId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_protocol::model::activity_id::{self, Purpose};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Activity, Outgoing};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::poll::Vote;
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of, operator_id};

/// The prefix in Meta of the records that wait for the end of a snapshot; the owner and the subject follow.
const WAITING: &[u8] = b"q";

/// The writes of a record, the newest first.
pub(super) type Writes = [(Timestamp, RecordRow)];

/// What a record needs.
enum Correction {
    Value(Value),
    /// The end of a follow, although this activity is not undone.
    Rejection(Turned),
}

/// Corrects the records that these requests affect.
pub(crate) fn after(commit: &mut Commit<'_, Payload>, conflicts: &[Conflict]) {
    let mut records = BTreeSet::new();
    for Conflict { user, request, subject } in conflicts
        .iter()
        .filter(|one| activity_id::parse(&one.request).is_some() && names::is_remote(&commit.rows, one.user))
    {
        let arrivals = activity_id::parse(request).map(|(_, key)| Arrivals::load(&commit.rows, *user, key));
        let related = arrivals.iter().flat_map(Arrivals::subjects);
        records.extend(related.chain([&subject[..]]).map(|subject| (*user, settled_subject(subject))));
    }
    // During a snapshot, a record may lack some of its activities.
    if !commit.is_whole() {
        records.retain(|(user, subject)| correction(&commit.rows, *user, subject).is_some());
        return corrections::defer(commit, WAITING, &records);
    }
    for (user, subject) in records.into_iter().chain(corrections::take_deferred(commit, WAITING)) {
        if let Some((last, correction)) = correction(&commit.rows, user, &subject)
            && let Err(error) = correct(commit, user, last, correction)
        {
            tracing::warn!(%error, "cannot correct a record of a remote account");
        }
    }
}

/// Ends a pending request with a `Reject` if it was in effect before a merge. `held` is the vector of that time.
pub(super) fn reject_if_accepted(
    commit: &mut Commit<'_, Payload>,
    held: &VersionVector,
    follower: UserId,
    followee: UserId,
) -> Result<(), EntryError> {
    let subject = RecordKey::Account(followee).subject(Collection::Follow);
    let accepted = wrongly_accepted(View::new(&commit.rows, held), follower, &subject);
    accepted.map_or(Ok(()), |(last, follow)| correct(commit, follower, last, Correction::Rejection(follow)))
}

/// The last write and the activity of a pending request that counted as approved before a merge. Its server has got an
/// `Accept`, and no activity turns a follow back into a request.
fn wrongly_accepted(before: View<'_>, user: UserId, subject: &[u8]) -> Option<((Timestamp, RecordRow), Turned)> {
    let writes = records::newest_writes(before.rows, user, subject, limits::REMOTE_WRITES_SETTLED);
    let last = writes.first()?;
    let now = Follows::new(before.unbounded());
    let RecordKey::Account(followee) = last.1.record.key else { return None };
    if !now.is_pending(user, followee) || !Follows::new(before).is_following(user, followee) {
        return None;
    }
    let follow = activities(before.rows, user, Collection::Follow, &writes).into_iter().find(|one| !one.is_undone)?;
    // A request that is newer than all that this host had received is an ordinary one.
    let (received, _) = before.record(user, Collection::FollowActivity, &last.1.record.key)?;
    (received > follow.at.min(now.requested_at(user, followee)?)).then(|| (last.clone(), follow))
}

/// The subject of the record that a request with this subject bears on. For a follow's URI, that is the follow.
fn settled_subject(subject: &[u8]) -> Vec<u8> {
    match subject {
        [_, key @ ..] if is_marker(subject) => [&[Collection::Follow as u8], key].concat(),
        _ => subject.to_vec(),
    }
}

fn correct(
    commit: &mut Commit<'_, Payload>,
    user: UserId,
    (at, last): (Timestamp, RecordRow),
    correction: Correction,
) -> Result<(), EntryError> {
    let subject = &last.record.key.subject(last.record.collection)[..];
    // Hosts that make the same correction make one request.
    let key = |value: &Value| key_of(rows::encode(&(subject, at, &last.cause.request, value)));
    let (id, value) = match correction {
        Correction::Value(value) => (Purpose::Correction.id(key(&value)), value),
        Correction::Rejection(follow) => {
            reject(commit, user, &last.record.key, follow.key)?;
            (follow.rejection(), Value::Off)
        }
    };
    let record = Record { collection: last.record.collection, key: last.record.key, value };
    if let Some((followee, former)) = reach::former_follower(&commit.rows, user, &record, commit.wall) {
        corrections::write(commit, followee, former)?;
    }
    commit.create_own(user, id, Payload::Record(record))
}

/// Queues a `Reject`, so that the follower's server learns that the follow with this key has ended.
fn reject(
    commit: &mut Commit<'_, Payload>,
    follower: UserId,
    key: &RecordKey,
    follow: UserId,
) -> Result<(), EntryError> {
    let (RecordKey::Account(actor), Some(next)) = (key, commit.next_id()) else { return Ok(()) };
    let mut uris = records::history(&commit.rows, follower, Collection::FollowActivity, key).into_iter();
    if let Some((_, value)) = uris.find(|(_, uri)| uri.get::<String>().is_some_and(|uri| key_of(uri) == follow)) {
        let record = Record { collection: Collection::FollowActivity, key: key.clone(), value };
        commit.create_own(follower, Purpose::Activity.id(key_of(rows::encode(&next))), Payload::Record(record))?;
    }
    let outgoing = Outgoing::new(*actor, Activity::Reject, vec![follower], commit.wall);
    let (request, payload) = outbox::record(next, commit.meta().hlc, 0, &outgoing);
    commit.create_own(operator_id(), request, payload)
}

/// The last write of a record, and what must follow it.
fn correction(rows: &dyn Rows, user: UserId, subject: &[u8]) -> Option<((Timestamp, RecordRow), Correction)> {
    let collection = Collection::of_key(subject).filter(|one| one.has(Flag::SetByActivities))?;
    let writes = records::newest_writes(rows, user, subject, limits::REMOTE_WRITES_SETTLED);
    let last = writes.first()?.clone();
    let value = if collection == Collection::Vote {
        Value::of(&all_choices(rows, &writes)?)
    } else {
        match activities(rows, user, collection, &writes).into_iter().enumerate().find(|(_, one)| !one.is_undone) {
            None => Value::Off,
            // Servers repeat a follow under a new id, and undo only the last. That looks like an old follow that arrives
            // late and is then undone. Private posts must not go to a former follower, so the follow ends in both cases.
            Some((later, follow))
                if collection == Collection::Follow
                    && (later > 0 || is_repeat_undone(rows, user, &last.1.record.key, follow.at)) =>
            {
                return Some((last, Correction::Rejection(follow)));
            }
            Some(_) => Value::On,
        }
    };
    (value != last.1.record.value).then_some((last, Correction::Value(value)))
}

/// Whether the latest follow after `after` is undone. Past the limit of repeats, a follow stores only its URI.
fn is_repeat_undone(rows: &dyn Rows, user: UserId, followee: &RecordKey, after: Timestamp) -> bool {
    let subject = followee.subject(Collection::FollowActivity);
    let uris = records::newest_writes(rows, user, &subject, limits::REMOTE_WRITES_SETTLED);
    let is_arrival =
        |write: &RecordRow, key| activity_id::parse(&write.cause.request) == Some((Purpose::Activity, key));
    let latest = uris.iter().take_while(|(at, _)| *at > after).find_map(|(at, write)| {
        let key = key_of(write.record.value.get::<String>()?);
        is_arrival(write, key).then_some((at, key))
    });
    latest.is_some_and(|(at, key)| Arrivals::load(rows, user, key).is_undone(at.hlc.wall()))
}

/// A write that has turned a toggle on.
pub(super) struct Turned {
    pub(super) at: Timestamp,
    /// The key of its activity.
    key: UserId,
    pub(super) is_undone: bool,
}

impl Turned {
    /// The id of the write that rejects this follow.
    fn rejection(&self) -> RequestId {
        Purpose::Rejection.id(key_of(rows::encode(&(self.key, self.at))))
    }
}

/// The activities that have turned a toggle on, the newest first.
///
/// They are those after the last write that has ended all earlier ones: the removal of a follower, a rejected follow,
/// or the undo of an activity that never arrived. Some servers name another id in an undo than the activity had.
pub(super) fn activities(rows: &dyn Rows, user: UserId, collection: Collection, writes: &Writes) -> Vec<Turned> {
    let is_follow = collection == Collection::Follow;
    let mut found = Vec::new();
    for (at, write) in writes {
        let turned = |key, is_undone| Turned { at: *at, key, is_undone };
        match (activity_id::parse(&write.cause.request), write.is_on()) {
            (Some((Purpose::Correction | Purpose::Rejection, _)), _) => {}
            (Some((Purpose::Undo, key)), false) => {
                let arrivals = Arrivals::load(rows, user, key);
                let known = arrivals.of(Purpose::Activity);
                let subject = write.record.key.subject(collection);
                if known.is_empty() {
                    break;
                }
                // A follow that has only a marker takes the place of its undo.
                let is_marker = known.iter().all(|(_, row)| row.subject != subject);
                found.extend((is_follow && is_marker).then(|| turned(key, true)));
            }
            (Some((Purpose::Activity, key)), false) if is_follow => found.push(turned(key, true)),
            (Some((_, key)), true) => {
                let one = turned(key, Arrivals::load(rows, user, key).is_undone(at.hlc.wall()));
                if is_follow && RequestRow::<Payload>::get(rows, user, &one.rejection()).is_some() {
                    break;
                }
                found.push(one);
            }
            (None, true) => found.push(turned(UserId::NOBODY, false)),
            (_, false) => break,
        }
    }
    found
}

/// Every choice that an account has sent for a poll that allows several.
fn all_choices(rows: &dyn Rows, writes: &Writes) -> Option<Vote> {
    let Record { key: RecordKey::Post(post), value, .. } = &writes.first()?.1.record else { return None };
    let poll = value.get::<Vote>()?.poll;
    polls::find(rows, post).filter(|(current, _)| current.multiple && current.fingerprint() == poll)?;
    let votes =
        writes.iter().filter_map(|(_, write)| write.record.value.get::<Vote>()).filter(|vote| vote.poll == poll);
    Some(Vote { poll, choices: BTreeSet::from_iter(votes.flat_map(|vote| vote.choices)).into_iter().collect() })
}
