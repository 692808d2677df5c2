//! The admission of edits and deletes.
//!
//! A revision is stored in the row of the request that created its post. So it may arrive before the post, and a trim
//! removes both together. A delete wins over everything, permanently, and removes the text from all tables.

use std::collections::BTreeSet;

use super::publish;
use crate::error::{ErrorCode, Refusal};
use crate::id::UserId;
use crate::limits;
use crate::replica::payload::{Carrier, KnownRevision, Payload as _};
use crate::replica::requests::RequestRow;
use crate::social::context::{Context, bad_request};
use crate::social::model::payload::Payload;
use crate::social::model::post::{Change, Post, PostId, Revision};
use crate::social::tables::{names, posts};
use crate::social::uploads;
use crate::social::viewer::unknown_post;

/// The held entry that has already done what a revision asks for.
pub(crate) fn done_before(cx: Context<'_>, Revision { post, change }: &Revision) -> Option<Carrier> {
    let row = RequestRow::<Payload>::get(cx.rows, post.author, &post.request).filter(|_| post.author == cx.user)?;
    let is_done = |known: &&KnownRevision<Change>| {
        let is_retry = known.request == *cx.id && known.change == *change;
        cx.held.holds(known.entry.id()) && (is_retry || (known.change.is_delete() && change.is_delete()))
    };
    row.revisions.iter().find(is_done).map(|known| known.entry.clone()).or_else(|| unchanged_since(cx, row, change))
}

/// The entry since which the post says what an edit would make it say.
///
/// An import stores every edit. So does a host that is cut off, because the post may differ elsewhere; but only up to half
/// of the limit, so that a script that repeats one text leaves capacity for real edits.
fn unchanged_since(cx: Context<'_>, row: RequestRow<Payload>, change: &Change) -> Option<Carrier> {
    let may_differ = cx.rules.is_cut_off && row.revisions.len() < limits::POST_EDITS_MAX / 2;
    if may_differ || cx.is_import() || change.is_delete() {
        return None;
    }
    let row = row.with_payload(cx.rows, cx.user);
    let now = row.effect()?;
    let last = row.revisions.last().map(|known| &known.entry).or(row.entries.first())?;
    (now.clone().revised(change) == now && cx.held.holds(last.id())).then(|| last.clone())
}

/// Rejects a revision that the caller may not make.
pub(crate) fn check(cx: Context<'_>, Revision { post, change }: &Revision) -> Result<(), Refusal> {
    let PostId { author, request: id } = post;
    if *author != cx.user {
        return Err(Refusal::new(
            ErrorCode::NotAuthor,
            format!("the post {id} is not yours: only its author can change it"),
        ));
    }
    publish::check_exists(cx.rows, post)?;
    change.check().map_err(bad_request)?;
    let Some(text) = &change.text else { return Ok(()) };
    let row = posts::request(cx.rows, post).ok_or_else(|| unknown_post(post))?;
    // It would count as a retry, and change nothing.
    if row.revisions.iter().any(|known| known.request == *cx.id && known.change.text != change.text) {
        let message = format!("the id {} was used for another edit of this post: choose a new one", cx.id);
        return Err(Refusal::new(ErrorCode::IdReused, message));
    }
    publish::check_named(cx, text)?;
    let edits = row.revisions.len();
    if edits >= limits::POST_EDITS_MAX {
        return Err(bad_request(format!(
            "the post {id} was edited {edits} times, which is the limit: delete it and write a new one"
        )));
    }
    let Some(Payload::Post(before)) = row.with_payload(cx.rows, *author).effect() else { return Ok(()) };
    let after = before.clone().revised(change);
    after.check(*author).map_err(bad_request)?;
    let mut added = after.media_files().filter(|files| before.media_files().all(|held| held != *files));
    added.try_for_each(|files| uploads::check_attachable(cx, files))?;
    check_mentions(cx, &before, &after)
}

/// Rejects an edit of a restricted post that adds a mention of a non-recipient, who would get nothing.
fn check_mentions(cx: Context<'_>, before: &Post, after: &Post) -> Result<(), Refusal> {
    let Some(audience) = before.extension.audience.as_ref().filter(|_| !cx.is_import()) else { return Ok(()) };
    let known: BTreeSet<UserId> =
        publish::mentioned(cx.rows, &before.text).chain(audience.recipients.iter().copied()).collect();
    match publish::mentioned(cx.rows, &after.text).find(|user| *user != cx.user && !known.contains(user)) {
        Some(user) => {
            let name = names::shown_or_id(cx.rows, user);
            Err(bad_request(format!("an edit cannot add {name} to the recipients of a private post: write a new post")))
        }
        None => Ok(()),
    }
}
