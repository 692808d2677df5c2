//! Decides at admission whether a post leaves the site, and whom it mentions on other servers.
//!
//! The decision is stored in the post. So turning federation on publishes nothing that was written before.

use std::collections::BTreeSet;

use crate::replica::rows::Rows;
use crate::social::context::{Context, bad_request};
use crate::social::tables::{names, remote};
use gaggle_base::error::Refusal;
use gaggle_base::id::{PostText, UserId};
use gaggle_base::limits;
use gaggle_protocol::model::posts::post::{NewPost, Post, PostId};
use gaggle_protocol::model::remote::Federated;
use gaggle_protocol::model::text;

/// What a new post stores, if other servers know it.
pub(super) fn of_new(cx: Context<'_>, request: &NewPost) -> Result<Option<Box<Federated>>, Refusal> {
    if cx.is_remote() || request.federated.is_some() {
        return of_remote(cx, request.federated.as_deref());
    }
    // A reply would reveal what its parent says.
    let has_local_parent =
        || request.reply_to.as_ref().is_some_and(|parent| remote::federated(cx.rows, parent).is_none());
    let stays = request.local_only == Some(true) || request.created.is_some() || cx.is_import();
    Ok((!stays && remote::is_federating(cx.rows) && !has_local_parent()).then(|| of_local(cx.rows, &request.text)))
}

/// What an edit stores. With any value in `requested`, the author of a local post chooses to let it leave the site.
pub(super) fn of_edit(
    cx: Context<'_>,
    after: &Post,
    requested: Option<&Federated>,
) -> Result<Option<Box<Federated>>, Refusal> {
    if cx.is_remote() {
        return of_remote(cx, requested);
    }
    if requested.is_some() && !remote::is_federating(cx.rows) {
        return Err(bad_request("this site does not federate"));
    }
    Ok(after.extension.federated.as_ref().map(|_| of_local(cx.rows, &after.text)))
}

/// What an earlier attempt of this request may have stored.
pub(super) fn earlier(cx: Context<'_>, request: &NewPost) -> Vec<Option<Box<Federated>>> {
    let stored = remote::federated(cx.rows, &PostId { author: cx.user, request: cx.id.clone() });
    let mut candidates = vec![None, stored, of_new(cx, request).ok().flatten()];
    candidates.dedup();
    candidates
}

fn of_remote(cx: Context<'_>, requested: Option<&Federated>) -> Result<Option<Box<Federated>>, Refusal> {
    let requested = requested.filter(|requested| cx.is_remote() && requested.remote.is_some());
    requested
        .map(|one| Some(Box::new(one.clone())))
        .ok_or_else(|| bad_request("only another server writes remote posts"))
}

fn of_local(rows: &dyn Rows, text: &PostText) -> Box<Federated> {
    Box::new(Federated { mentions: mentioned(rows, text).into_iter().collect(), ..Federated::default() })
}

/// The known remote accounts that a text mentions.
pub(crate) fn mentioned(rows: &dyn Rows, text: &PostText) -> BTreeSet<UserId> {
    let handles = text::remote_mentions(text.as_str()).into_iter().take(limits::POST_TOPICS_MAX);
    handles.filter_map(|range| names::resolve_name(rows, &text.as_str()[range])).collect()
}
