//! Which remote accounts the site still needs.
//!
//! Boosts and threads bring accounts that never return. Such an account [expires](super::expiry) once it has nothing but
//! its profile, and nothing here names it. Its id derives from its URI, so it is the same account if it is fetched again.
//!
//! No index finds all records that name an account. So the first local write that does leaves a *hold*, which is permanent.
//!
//! If one host uses an account just as another erases it, the first writes the profile again.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::replica::commit::Commit;
use crate::replica::keys;
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, Table, Walk};
use crate::social::former;
use crate::social::posts::federated;
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::topic::Topic;
use crate::social::tables::{names, remote};
use gaggle_base::id::{RequestId, UserId};
use gaggle_protocol::model::activity_id;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::ScheduledPost;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of};
use gaggle_protocol::model::requests::credentials::derived_id;
use gaggle_protocol::model::users::admin::Report;

/// The collections in which a remote account describes itself.
pub(super) fn is_profile(collection: Collection) -> bool {
    use Collection::{About, DisplayName, Locked, RemoteActor, RemoteHandle, RemotePart, SearchOptOut, WebVisibility};
    matches!(
        collection,
        About | DisplayName | Locked | RemoteActor | RemoteHandle | RemotePart | SearchOptOut | WebVisibility
    )
}

fn is_stored(rows: &dyn Rows, user: UserId, id: &RequestId) -> bool {
    rows.get(Table::Requests, &keys::request(user, id)).is_some()
}

/// The request id of the hold on an account, or on one of its posts.
fn hold_id(post: Option<&PostId>) -> RequestId {
    derived_id("held", post.map_or(UserId::NOBODY, |post| key_of(post.key())))
}

/// Whether a scheduled post replies to this one, or quotes it.
pub(super) fn is_post_held(rows: &dyn Rows, post: &PostId) -> bool {
    is_stored(rows, post.author, &hold_id(Some(post)))
}

/// The holds that a local write needs, each with its account. `addressed` are the accounts that its activities go to.
pub(crate) fn holds(
    rows: &dyn Rows,
    payload: &Payload,
    addressed: impl Iterator<Item = UserId>,
) -> Vec<(UserId, RequestId, Payload)> {
    let mut accounts = BTreeSet::from_iter(addressed);
    let mut posts = BTreeSet::new();
    if let Payload::Record(Record { collection, key, value, .. }) = payload {
        match (collection, key) {
            // Nobody has asked for it, and it expires with its post.
            (Collection::LinkPreview | Collection::Loops, _) => {}
            (_, RecordKey::Account(user) | RecordKey::Post(PostId { author: user, .. })) => _ = accounts.insert(*user),
            (Collection::Report, _) => accounts.extend(value.get::<Report>().map(|report| report.account)),
            (Collection::ScheduledPost, _) if let Some(ScheduledPost { post, .. }) = value.get() => {
                accounts.extend(federated::mentioned_by(rows, &post));
                posts.extend(post.reply_to.into_iter().chain(post.quote));
            }
            (_, _) => {}
        }
    }
    let accounts = accounts.into_iter().filter(|user| is_stored(rows, *user, &activity_id::registration()));
    let posts = posts.iter().filter(|post| names::is_remote(rows, post.author));
    let all = accounts.map(|user| (user, hold_id(None))).chain(posts.map(|post| (post.author, hold_id(Some(post)))));
    let marker =
        |user| Record { collection: Collection::FollowActivity, key: RecordKey::Account(user), value: Value::Off };
    let missing = all.filter(|(user, id)| !is_stored(rows, *user, id));
    missing.map(|(user, id)| (user, id, Payload::Record(marker(user)))).collect()
}

/// The request ids of the writes of an account's profile; `None` if the account is needed.
pub(super) fn unneeded_profile(rows: &dyn Rows, user: UserId) -> Option<Vec<RequestId>> {
    let has_any = |topic: Topic| rows.has_any(Table::Topics, &topic.key(), &keys::end(&topic.key()));
    if has_any(Topic::By(user)) || has_any(Topic::Inbox(user)) {
        return None;
    }
    // A hold is a record too.
    let mut ids = Vec::new();
    let mut is_needed = false;
    rows.ascend(Table::Settings, &user.0, &keys::end(&user.0), &mut |_, row| {
        match rows::decode::<RecordRow>(row).filter(|row| is_profile(row.record.collection)) {
            Some(row) => ids.push(row.cause.request),
            None => is_needed = true,
        }
        if is_needed { Walk::Stop } else { Walk::On }
    });
    (!is_needed).then_some(ids)
}

/// Writes the profiles again that another host has erased just as this one began to need them.
pub(crate) fn restore(commit: &mut Commit<'_, Payload>) {
    let decode = |(user, id, row): (UserId, RequestId, Vec<u8>)| {
        let RequestRow::<Payload> { entries, payload, .. } = rows::decode(&row)?;
        Some((user, id, entries.first()?.timestamp(), payload?))
    };
    let mut erased = Vec::from_iter(commit.rows.take_erased().into_iter().filter_map(decode));
    // The profiles of a takeover never expire, so only a later pass erases one, and on purpose.
    if let Some(era) = erased.first().and_then(|_| former::Era::load(&commit.rows)) {
        erased.retain(|(_, id, at, _)| !era.has(&commit.rows, id, *at));
    }
    // Only the last write of a record counts, and an actor names its parts.
    erased.sort_by_key(|(.., at, payload)| (part_key(payload).is_some(), Reverse(*at)));
    for (user, id, at, payload) in erased {
        let rows = &commit.rows;
        let is_lacking = match &payload {
            Payload::Register(_) => names::registration(rows, user).is_none(),
            Payload::Record(Record { collection, key, .. }) if is_profile(*collection) => {
                let is_named = |part| remote::actor(rows, user).is_some_and(|one| one.profile.parts.contains(&part));
                records::last(rows, user, *collection, key).is_none_or(|(last, _)| last < at)
                    && part_key(&payload).is_none_or(is_named)
            }
            Payload::Record(_) | Payload::Post(_) | Payload::Trim(_) | Payload::Revision(_) => false,
        };
        // With its original timestamp, the account's lock still precedes a new follow.
        if is_lacking
            && unneeded_profile(rows, user).is_none()
            && let Err(error) = commit.create_dated(user, id, payload, Some(at.hlc))
        {
            tracing::warn!(%error, "cannot restore a remote account");
        }
    }
}

fn part_key(payload: &Payload) -> Option<UserId> {
    let Payload::Record(Record { collection: Collection::RemotePart, key: RecordKey::Id(key), .. }) = payload else {
        return None;
    };
    Some(*key)
}
