//! Removes the records that have ended, as their collections [declare](Kept), and the text of overwritten values.
//!
//! This waits for no other host. Nothing that such a host may hold can bring a value back into use, and what it still has
//! is void when it returns. Tombstones stay, because they decide against that host's writes.

use std::collections::BTreeSet;

use uuid::Uuid;

use crate::replica::commit::Commit;
use crate::replica::cutoff::{self, Scope};
use crate::replica::keys::{self, Timestamp};
use crate::replica::payload::Payload as _;
use crate::replica::request_age;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::dates;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::policy::{Declared, Flag, Kept};
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{names, posts, remote};
use crate::social::{former, moderation};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_base::{capability, limits};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::posts::post::{Change, PostId};
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of};
use gaggle_protocol::model::remote::{Body, RemoteActor};

/// The times by which a step decides.
#[derive(Clone, Copy)]
pub(super) struct Clocks {
    /// For what users have ended, which a wrong clock can only remove early.
    pub(super) now: Wall,
    /// For what expires.
    pub(super) measured: Wall,
    /// Whether all hosts are up, and agree on the time.
    pub(super) is_agreed: bool,
}

impl Clocks {
    /// For what an undo can restore. It stays for a week, which one host's wrong clock must not shorten.
    fn for_restorable(self) -> Wall {
        let now = if self.is_agreed { self.now } else { self.measured };
        Wall(now.0.saturating_sub(micros(limits::REQUEST_MEMORY.saturating_sub(limits::DELETED_TEXT_KEPT))))
    }
}

fn is_due(ended: Wall, now: Wall) -> bool {
    ended.0.saturating_add(micros(limits::DELETED_TEXT_KEPT)) <= now.0
}

/// Handles some records from a key on. Returns where to continue.
pub(super) fn step(commit: &mut Commit<'_, Payload>, from: &[u8], clocks: Clocks) -> Option<Vec<u8>> {
    // During a snapshot, a post that is missing may be on its way.
    if commit.meta().version < capability::ENDED_RECORDS || !commit.is_whole() {
        return None;
    }
    // A later pass of a takeover may bring a deleted account back.
    if former::is_unfinished(&commit.rows) {
        return None;
    }

    let mut from = from.to_vec();
    let mut removed = 0;
    for _ in 0..limits::PURGE_SCAN_RECORDS {
        let prefix = next_record(&commit.rows, &from)?;
        let owner = keys::parse_user(prefix.get(..keys::USER)?)?;
        let Some(collection) = Collection::of_key(&prefix[keys::USER..]) else {
            from = keys::end(&prefix);
            continue;
        };

        let count = remove_of_deleted(commit, owner, collection, clocks.now)
            + if collection.holds_text() { remove_text(commit, owner, &prefix, clocks) } else { 0 };
        removed += count;
        // More may be left of the same record.
        if count == 0 {
            from = keys::end(if collection.holds_text() { &prefix } else { &prefix[..=keys::USER] });
        } else if removed >= limits::COMPACTION_WRITES_MAX {
            break;
        }
    }
    Some(from)
}

/// The prefix of all writes of the first record from a key on.
fn next_record(rows: &dyn Rows, from: &[u8]) -> Option<Vec<u8>> {
    let mut found = None;
    rows.ascend(Table::Settings, from, &[], &mut |key, _| {
        found = key.len().checked_sub(keys::TIMESTAMP).filter(|end| *end > keys::USER).map(|end| key[..end].to_vec());
        if found.is_some() { Walk::Stop } else { Walk::On }
    });
    found
}

/// Removes some records of an account that was deleted long enough ago. Returns how many.
fn remove_of_deleted(commit: &mut Commit<'_, Payload>, owner: UserId, collection: Collection, now: Wall) -> usize {
    let rows = &commit.rows;
    // This does not wait, because the log keeps the text for some days after the delete.
    if collection == Collection::Suspend
        && moderation::deleted_at(rows, owner).is_some()
        && !names::is_remote(rows, owner)
    {
        return delete_posts(commit, owner);
    }

    let deleted = collection.ends_with_owner().then(|| moderation::deleted_at(rows, owner)).flatten();
    let Some(deleted) = deleted.map(|at| dates::of(rows, at)).filter(|at| is_due(*at, now)) else { return 0 };
    if names::is_remote(rows, owner) {
        return if collection == Collection::RemoteActor { blank_profile(commit, owner) } else { 0 };
    }

    let all = cutoff::ending_with::<Payload>(rows, owner);
    let mut timed = Vec::from_iter(all.iter().filter_map(RequestId::uuid));
    timed.sort_unstable();
    match timed.get(limits::COMPACTION_WRITES_MAX) {
        Some(last) => cut(commit, &Scope::User(owner), *last, limits::COMPACTION_WRITES_MAX),
        None => cut(commit, &Scope::User(owner), cutoff::final_id(deleted), all.len()),
    }
}

/// Deletes some posts that another host has accepted while their account was deleted. Returns how many.
fn delete_posts(commit: &mut Commit<'_, Payload>, author: UserId) -> usize {
    let rows = &commit.rows;
    let items = Merged::new(View::of_all(rows), &[Source::all(Topic::By(author))], None);
    let causes = items.filter(|item| item.kind == Kind::Post).filter_map(|item| item.cause(rows));
    let left =
        Vec::from_iter(causes.take(limits::DELETED_AT_ONCE).map(|cause| PostId { author, request: cause.request }));

    for post in &left {
        let delete = Payload::revision(author, post.request.clone(), Change::default());
        if let Err(error) = commit.create_own(author, request_age::timed(commit.wall, key_of(post.key())), delete) {
            tracing::warn!(%error, "cannot delete a post of a deleted account");
        }
    }
    left.iter().filter(|post| posts::find(&commit.rows, post).is_none()).count()
}

/// A deleted remote account may return, and so keeps all but its profile. Returns how many writes that removes.
fn blank_profile(commit: &mut Commit<'_, Payload>, owner: UserId) -> usize {
    let Some(actor) = remote::actor(&commit.rows, owner).filter(|actor| actor.profile != Body::default()) else {
        return 0;
    };
    let mut ids = Vec::new();
    for collection in [Collection::RemoteActor, Collection::RemotePart] {
        records::each_write(&commit.rows, owner, collection, &mut |_, row| ids.push(row.cause.request));
    }

    let blank = Value::of(&RemoteActor { profile: Body::default(), ..actor });
    let record = Payload::Record(Record { collection: Collection::RemoteActor, key: RecordKey::Own, value: blank });
    if let Err(error) = commit.create_own(owner, request_age::timed(commit.wall, key_of(owner.0)), record) {
        tracing::warn!(%error, "cannot remove the profile of a deleted account");
        return 0;
    }
    remove_each(commit, owner, Collection::RemoteActor, ids)
}

/// Removes some values of a record that no reader can get. Returns how many.
fn remove_text(commit: &mut Commit<'_, Payload>, owner: UserId, prefix: &[u8], clocks: Clocks) -> usize {
    let rows = &commit.rows;
    let Some((written, last)) = records::last_with_prefix(rows, prefix) else { return 0 };
    let collection = last.record.collection;
    let writes = oldest_writes(rows, prefix);
    let has_value = |(_, row): &&(Timestamp, RecordRow)| row.record.value != Value::Off;
    let id = |(_, row): &(Timestamp, RecordRow)| row.cause.request.clone();

    if has_ended(rows, owner, &last.record, written.hlc, clocks) {
        return remove_each(commit, owner, collection, writes.iter().filter(has_value).map(id).collect());
    }
    if collection.has(Flag::KeepsHistory) {
        return 0;
    }

    // The last write that is old enough has overwritten all before it.
    let now = if collection.has(Flag::Restorable) { clocks.for_restorable() } else { clocks.now };
    let current = writes.iter().rposition(|(at, _)| is_due(dates::of(rows, at.hlc), now)).unwrap_or(0);
    let overwritten = Vec::from_iter(writes[..current].iter().filter(has_value).map(id));
    if overwritten.is_empty() {
        return 0;
    }

    // One cutoff takes all ids below those that stay.
    let lowest_needed = lowest_id(rows, &[prefix, &keys::timestamp(writes[current].0)].concat(), &keys::end(prefix));
    let is_below =
        |id: &Uuid| *id < lowest_needed && request_age::made_at(&(*id).into()).is_some_and(|at| at <= clocks.now);
    let below = Vec::from_iter(overwritten.iter().filter_map(RequestId::uuid).filter(is_below));
    match below.iter().max() {
        Some(highest) => cut(commit, &records::scope(&last.record, owner), *highest, below.len()),
        None => remove_each(commit, owner, collection, overwritten),
    }
}

/// Whether the text of a record has ended long enough ago, although no write may say so.
fn has_ended(rows: &dyn Rows, owner: UserId, last: &Record, written: Hlc, clocks: Clocks) -> bool {
    match (last.collection.policy().kept, &last.key) {
        _ if last.collection.has(Flag::AwaitsAllHosts) && !clocks.is_agreed => false,
        (Kept::Until(end), _) => {
            let expires = last.collection.has(Flag::Expires) && last.value != Value::Off;
            end(rows, owner, last, written)
                .is_some_and(|at| is_due(at, if expires { clocks.measured } else { clocks.now }))
        }
        (Kept::WithKey, RecordKey::Account(user)) if !names::is_remote(rows, *user) => {
            moderation::deleted_at(rows, *user).is_some_and(|at| is_due(dates::of(rows, at), clocks.now))
        }
        (Kept::WithKey | Kept::WithSite | Kept::WithOwner | Kept::Always(_), _) => false,
    }
}

fn oldest_writes(rows: &dyn Rows, prefix: &[u8]) -> Vec<(Timestamp, RecordRow)> {
    let mut writes = Vec::new();
    rows.ascend(Table::Settings, prefix, &keys::end(prefix), &mut |key, row| {
        writes.extend(RecordRow::parse(key, row));
        if writes.len() > limits::COMPACTION_WRITES_MAX { Walk::Stop } else { Walk::On }
    });
    writes
}

/// The lowest id with a time among the writes in a range of keys.
fn lowest_id(rows: &dyn Rows, from: &[u8], to: &[u8]) -> Uuid {
    let mut lowest = Uuid::max();
    rows.ascend(Table::Settings, from, to, &mut |key, row| {
        lowest = RecordRow::parse(key, row)
            .and_then(|(_, row)| row.cause.request.uuid())
            .map_or(lowest, |id| id.min(lowest));
        Walk::On
    });
    lowest
}

/// Removes writes one by one, the oldest first. Returns how many are gone.
fn remove_each(commit: &mut Commit<'_, Payload>, owner: UserId, collection: Collection, ids: Vec<RequestId>) -> usize {
    let is_stored = |rows: &dyn Rows, id: &RequestId| rows.get(Table::Requests, &keys::request(owner, id)).is_some();
    // What only passes through must not leave a row for each write.
    let erasable = ids.iter().filter(|id| Payload::is_erasable(id, Kind::Record, &[collection as u8]));
    if let Err(error) = commit.erase(&BTreeSet::from_iter(erasable.map(|id| (owner, id.clone())))) {
        tracing::warn!(%error, "cannot erase a record");
    }

    for id in &ids {
        if is_stored(&commit.rows, id) {
            cut(commit, &Scope::Request(owner, id.clone()), cutoff::final_id(commit.wall), 1);
        }
    }
    ids.iter().filter(|id| !is_stored(&commit.rows, id)).count()
}

/// Creates a cutoff, and returns the number of writes that it is to remove, or 0 if it cannot.
fn cut(commit: &mut Commit<'_, Payload>, scope: &Scope, id: Uuid, count: usize) -> usize {
    // A row below its cutoff is damage, and the same cutoff again would not remove it.
    if scope.cutoff::<Payload>(&commit.rows) >= Some(id) {
        return 0;
    }
    commit
        .create_cutoff(scope, id)
        .inspect_err(|error| tracing::warn!(%error, "cannot remove a record"))
        .map_or(0, |()| count)
}
