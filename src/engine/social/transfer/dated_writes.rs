//! The admission of imported registrations, records and revisions that keep their original time.
//!
//! As with [imported posts](crate::social::posts::backdate), the entry has the timestamp of the import, and its effect the original
//! one. A write is never placed before an undated one that it depends on. That may be an earlier line, which an older
//! release imported: an unfollow would then lose to its follow, and a follow request would precede the lock.

#[cfg(test)]
mod tests;

use crate::replica::keys::Timestamp;
use crate::replica::log;
use crate::replica::rows::Rows;
use crate::social::context::Context;
use crate::social::posts::backdate::{NextEntry, free_timestamp};
use crate::social::tables::{backdated, names, posts, records};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Change, Restriction, Revision};
use gaggle_protocol::model::record::{Record, RecordKey};
use gaggle_protocol::model::requests::dated::{Dated, DatedWrite};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::personal::ListMember;

/// The payload of a delete whose post is unknown here, if the request says who may know of that post. `op` is the write with
/// its local ids.
pub(crate) fn tombstone(cx: Context<'_>, dated: &Dated, op: &Operation) -> Option<Payload> {
    let Operation::Revision(Revision { post, change, .. }) = op else { return None };
    let restriction = dated.post_restriction.clone().filter(|_| change.is_delete());
    let restriction =
        restriction.map(|(visibility, recipients)| Box::new(Restriction::from_parts(visibility, recipients)));
    if !restriction
        .as_ref()
        .map_or(matches!(dated.write, DatedWrite::Tombstone(_)), |given| given.check(cx.user).is_ok())
    {
        return None;
    }
    let change = Change { parent: change.parent.clone(), restriction, ..Change::default() };
    (post.author == cx.user && posts::request(cx.rows, post).is_none())
        .then(|| Payload::Revision(Revision { post: post.clone(), change }))
}

/// The timestamp of the write's effect, or `None` if it must get that of the import.
pub(crate) fn place(cx: Context<'_>, dated: &Dated, entry: NextEntry, payload: &Payload) -> Option<Hlc> {
    // Retention removes only posts by their time.
    let hlc = free_timestamp(cx.rows, NextEntry { trim: Hlc::ZERO, ..entry }, dated.at.wall()).ok()?;
    let may_follow = |other: Timestamp| other.hlc < hlc || backdated::contains(cx.rows, other);
    let is_in_order = predecessors(cx.rows, cx.user, payload).into_iter().all(may_follow);
    (is_in_order && log::find::<Payload>(cx.rows, cx.held, hlc).is_none()).then_some(hlc)
}

/// The timestamps of the stored writes whose order with this one decides its effect.
pub(crate) fn predecessors(rows: &dyn Rows, user: UserId, payload: &Payload) -> Vec<Timestamp> {
    match payload {
        Payload::Register(account) => {
            let owner = names::owner(rows, &account.name.folded());
            owner.and_then(|owner| names::registration(rows, owner)).map(|(at, _)| at).into_iter().collect()
        }
        Payload::Record(record) => {
            let all = [(user, record.collection, record.key.clone())].into_iter().chain(prerequisite(user, record));
            all.filter_map(|(owner, collection, key)| Some(records::last(rows, owner, collection, &key)?.0)).collect()
        }
        Payload::Revision(revision) => {
            let Some(row) = posts::request(rows, &revision.post) else { return Vec::new() };
            let revisions = row.revisions.iter().map(|known| &known.entry);
            row.entries.iter().take(1).chain(revisions).map(|entry| entry.timestamp()).collect()
        }
        Payload::Post(_) | Payload::Trim(_) => Vec::new(),
    }
}

/// The other record whose earlier value gives this one its meaning.
fn prerequisite(user: UserId, record: &Record) -> Option<(UserId, Collection, RecordKey)> {
    Some(match (record.collection, &record.key) {
        (Collection::Follow, RecordKey::Account(followee)) => (*followee, Collection::Locked, RecordKey::Own),
        (Collection::FollowApproval, RecordKey::Account(follower)) => {
            (*follower, Collection::Follow, RecordKey::Account(user))
        }
        (Collection::ListMember, _) => {
            (user, Collection::Follow, RecordKey::Account(record.value.get::<ListMember>()?.account))
        }
        (Collection::MuteOptions, key) => (user, Collection::Mute, key.clone()),
        (_, _) => return None,
    })
}
