//! The social graph: the admission of follows, approvals and removals, and lists of related accounts.
//!
//! Which follows are in effect is defined in `tables::follows`.

pub(crate) mod collections;
pub(crate) mod lists;

#[cfg(test)]
mod tests;

use crate::social::blocks;
use crate::social::context::{Context, Intent, bad_request};
use crate::social::moderation;
use crate::social::records::repeated_writes;
use crate::social::tables::names;
use crate::social::viewer::Follows;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{PublicKey, RequestId, UserId};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::credentials::derived_id;
use gaggle_protocol::model::requests::dated::Dated;
use gaggle_protocol::model::users::account::FollowState;

/// Rejects a follow that would deliver no posts: one account blocks the other, or the followee is suspended.
pub(crate) fn check_follow(cx: Context<'_>, followee: UserId) -> Result<(), Refusal> {
    let blocks = |one, other| blocks::is_blocking(cx.view(), one, other);
    let name = || names::shown_or_id(cx.rows, followee);
    let (code, message) = if cx.is_import() {
        return Ok(());
    } else if blocks(followee, cx.user) {
        (ErrorCode::Blocked, format!("{} has blocked you", name()))
    } else if blocks(cx.user, followee) {
        (ErrorCode::Blocked, format!("you have blocked {0}: unblock {0} first", name()))
    } else if moderation::is_suspended(cx.rows, followee) {
        (ErrorCode::UnknownUser, format!("the account {} is deleted or suspended", name()))
    } else if Follows::new(cx.view()).is_pending(cx.user, followee) && !cx.is_remote() && cx.intent != Intent::Act {
        (ErrorCode::AlreadyJoined, format!("you have already requested to follow {}", name()))
    } else {
        return Ok(());
    };
    Err(Refusal::new(code, message))
}

/// The record that makes a new follow between local accounts a request if its follower is silenced, or that ends the
/// effect of an earlier such record. The inbox does the same for remote followers.
///
/// An imported follow is a request if its line says so. Older exports do not, and have the silence before the follow.
pub(crate) fn screening(cx: Context<'_>, follow: &Record, dated: Option<&Dated>) -> Option<Record> {
    let (&RecordKey::Account(followee), Collection::Follow, Value::On) =
        (&follow.key, follow.collection, &follow.value)
    else {
        return None;
    };
    if cx.is_remote() || cx.is_takeover() {
        return None;
    }

    let is_on = |collection| cx.view().is_on(cx.user, collection, &follow.key);
    let is_screened = match dated.filter(|dated| dated.is_pending.is_some()) {
        // If a lock makes it a request, then it must end with that lock.
        Some(dated) => {
            cx.view().on_since(followee, Collection::Locked, &RecordKey::Own).is_none_or(|since| since.hlc > dated.at)
        }
        None => moderation::is_silenced(cx.rows, cx.user) && !names::is_remote(cx.rows, followee),
    };
    let value = if is_screened { Value::On } else { Value::Off };
    (is_screened != is_on(Collection::ScreenedFollow) && !is_on(Collection::Follow)).then(|| Record {
        collection: Collection::ScreenedFollow,
        key: follow.key.clone(),
        value,
    })
}

/// Rejects an approval unless that account has a pending follow request.
pub(crate) fn check_approval(cx: Context<'_>, follower: UserId, value: &Value) -> Result<(), Refusal> {
    if *value != Value::On {
        return Err(bad_request("an approval cannot be undone: remove the follower instead"));
    }
    let name = names::shown_or_id(cx.rows, follower);
    match Follows::new(cx.view()).state(follower, cx.user) {
        _ if cx.is_import() => Ok(()),
        FollowState::Requested => Ok(()),
        FollowState::Following if may_answer_unknown_request(cx) => Ok(()),
        FollowState::Following => Err(Refusal::new(ErrorCode::AlreadyJoined, format!("{name} already follows you"))),
        FollowState::None => Err(Refusal::new(ErrorCode::NotJoined, format!("{name} has not requested to follow you"))),
    }
}

/// Whether a decision may be another server's response to a follow request that only an unreachable host has.
fn may_answer_unknown_request(cx: Context<'_>) -> bool {
    cx.is_remote() && cx.rules.is_cut_off
}

/// The record that removes a follower of `followee`. It is an unfollow in the follower's name, so a removal, an unfollow
/// and a new follow merge as writes of one record.
pub(crate) fn removal(followee: UserId) -> Record {
    Record { collection: Collection::Follow, key: RecordKey::Account(followee), value: Value::Off }
}

/// The account whose follow of the caller must end with this write of a block, so that no unblock brings it back.
pub(crate) fn blocked_follower(cx: Context<'_>, block: &Record) -> Option<UserId> {
    let (Collection::Block, &RecordKey::Account(blocked)) = (block.collection, &block.key) else { return None };
    let follows = || cx.view().is_on(blocked, Collection::Follow, &RecordKey::Account(cx.user));
    if names::is_remote(cx.rows, blocked) {
        return (block.value == Value::On && follows()).then_some(blocked);
    }
    // The inbox and an export have that end as a write of its own.
    if cx.is_remote() || cx.is_import() {
        return None;
    }

    // A follow may have arrived during the block, or an earlier release has only suspended it.
    let is_blocked = block.value == Value::On || cx.view().is_on(cx.user, Collection::Block, &block.key);
    let may_follow_elsewhere = cx.intent == Intent::Act || cx.rules.is_cut_off;
    (is_blocked && (may_follow_elsewhere || follows())).then_some(blocked)
}

/// The id of a removal among the follower's requests. It is a hash, so the caller can neither take nor probe those ids.
pub(crate) fn removal_id(followee: UserId, id: &RequestId) -> RequestId {
    let hash = blake3::derive_key("gaggle follower removal", &[&followee.0[..], id.as_str().as_bytes()].concat());
    derived_id("removal", UserId::of(&PublicKey(hash)))
}

/// Admits the removal of a follower, or the rejection of a follow request.
pub(crate) fn admit_removal(cx: Context<'_>, name: &str) -> Result<Record, Refusal> {
    let record = removal(cx.user);
    let follower = names::resolve(cx.rows, name)?;
    let follows = cx.view().is_on(follower, Collection::Follow, &record.key);
    if !follows
        && (follower == cx.user
            || !(repeated_writes::is_stored(cx, follower, &record) || may_answer_unknown_request(cx)))
    {
        return Err(Refusal::new(ErrorCode::NotJoined, format!("{name} neither follows you nor has requested to")));
    }
    Ok(record)
}
