//! Keeps a sanction's toggle equal to its [causes](crate::social::moderation::causes).
//!
//! Suppose that Bob is suspended for two causes: a moderator's decision, and the block of his server. During a partition, one
//! side lifts the decision and the other ends the block. Each side leaves him suspended for the cause that it still knows.
//! After the merge no cause remains, but the toggle is on, so it is corrected. The reverse happens if a moderator lifts his
//! suspension while the server stays blocked.
//!
//! The correction is in the transaction that stores or merges such a write, so no
//! reader sees the wrong value. It is no cause itself, so corrections end once hosts hold the same writes.

use std::collections::BTreeSet;

use crate::replica::commit::Commit;
use crate::replica::entry::EntryError;
use crate::replica::fork::Conflict;
use crate::replica::{keys, rows};
use crate::social::federation::outgoing::{corrections, outbox};
use crate::social::moderation::causes::{History, SANCTIONS};
use gaggle_base::id::{UserId, VersionVector};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::requests::credentials::derived_id;
use gaggle_protocol::model::users::sanction::Step;

/// The prefix in Meta of the sanctions that wait for the end of a snapshot.
const WAITING: &[u8] = b"unsettled";

/// Corrects the sanction that a request has written, if it has written one.
pub(crate) fn after_request(commit: &mut Commit<'_, Payload>, payload: &Payload) -> Result<(), EntryError> {
    let Payload::Record(Record { collection, key: RecordKey::Account(user), .. }) = payload else { return Ok(()) };
    if SANCTIONS.contains(collection) { correct(commit, *collection, *user) } else { Ok(()) }
}

/// Corrects the sanctions that another host has sent. `held` is the vector before the merge.
pub(crate) fn after_merge(commit: &mut Commit<'_, Payload>, held: &VersionVector, conflicts: &[Conflict]) {
    let parse = |subject: &[u8]| {
        Collection::of_key(subject).filter(|one| SANCTIONS.contains(one)).zip(keys::parse_user(subject.get(1..)?))
    };
    // An empty host has nothing that could conflict.
    let sanctions = conflicts.iter().filter(|one| !held.is_empty() && parse(&one.subject).is_some());
    let mut written = BTreeSet::from_iter(sanctions.map(|one| (operator_id(), one.subject.clone())));
    if !commit.is_whole() {
        return corrections::defer(commit, WAITING, &written);
    }
    written.extend(corrections::take_deferred(commit, WAITING));
    for (collection, user) in written.iter().filter_map(|(_, subject)| parse(subject)) {
        if let Err(error) = correct(commit, collection, user) {
            tracing::warn!(%error, "cannot correct a sanction after a merge");
        }
    }
}

fn correct(commit: &mut Commit<'_, Payload>, collection: Collection, user: UserId) -> Result<(), EntryError> {
    let history = History::load(&commit.rows, collection, user);
    let value = history.value();
    let wrong = history.writes.last().filter(|last| last.is_on != (value == Value::On));
    let Some(last) = wrong else { return Ok(()) };
    // Hosts that make the same correction make one request.
    let id = Step::Derive.request_id(&derived_id("after", key_of(rows::encode(&(last.at, last.key)))));
    let record = Record { collection, key: RecordKey::Account(user), value };
    commit.create_own(operator_id(), id, Payload::Record(record))?;
    if collection == Collection::Suspend { outbox::queue_profile(commit, user) } else { Ok(()) }
}
