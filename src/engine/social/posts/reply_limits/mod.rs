//! Limits on who may reply. A limit applies when a reply is written; changing it leaves earlier replies.
//!
//! A post's limit is a record that precedes the post in its transaction, so no host has the post without it.

use crate::social::declaration::prelude::*;
use crate::social::tables::posts;
use crate::social::viewer::{consent, unknown_post};
use gaggle_base::capability;
use gaggle_base::error::Reason;
use gaggle_protocol::model::consent::Interaction;
use gaggle_protocol::model::posts::post::{NewPost, PostId, Visibility};
use gaggle_protocol::model::posts::reply_policy::{ReplyDefaults, ReplyPolicy};
use gaggle_protocol::rejection::needs_upgrade;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::ReplyPolicy, OwnPost, typed::<ReplyPolicy>(), Owner(ANY), Private, WithOwner)
        .verb("limit the replies to", "limited the replies to")
        .admission(check_policy)
        .flags(&[NoText]),
    declare(Collection::ReplyDefaults, Own, typed::<ReplyDefaults>(), Owner(ANY), Private, WithOwner)
        .verb("limit the replies to", "limited the replies to")
        .flags(&[NoText]),
];

/// An export has a limit before its post.
fn check_policy(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let RecordKey::Post(post) = &record.key else { return Ok(()) };
    if cx.is_import() || posts::find(cx.rows, post).is_some() { Ok(()) } else { Err(unknown_post(post)) }
}

/// Rejects a reply that its parent's author does not allow, and a limit that older hosts would not enforce.
pub(super) fn check(cx: Context<'_>, request: &NewPost, parent: Option<&PostId>) -> Result<(), Refusal> {
    if request.reply_policy.and_then(ReplyPolicy::limit).is_some() && cx.version < capability::REPLY_LIMITS {
        return Err(needs_upgrade());
    }
    match parent {
        Some(parent) if !consent::allows(cx.rows, parent, Interaction::Reply, cx.user) => {
            Err(Reason::RepliesLimited.into())
        }
        Some(_) | None => Ok(()),
    }
}

/// The record of a new post's limit, if it has one.
pub(crate) fn of_new(cx: Context<'_>, request: &NewPost, id: PostId, visibility: Visibility) -> Option<Record> {
    let default = || {
        let stored = (!cx.is_import()).then(|| cx.view().value(cx.user, Collection::ReplyDefaults, &RecordKey::Own));
        stored?.get().map(|defaults: ReplyDefaults| defaults.of(visibility))
    };
    let policy = request.reply_policy.or_else(default)?.limit().filter(|_| visibility != Visibility::Direct)?;
    Some(Record { collection: Collection::ReplyPolicy, key: RecordKey::Post(id), value: Value::of(&policy) })
}
