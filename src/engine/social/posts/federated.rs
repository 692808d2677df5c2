//! What a post stores if other servers know it: whom it mentions there, or what its own server has sent.
//!
//! A post without that never leaves the site. So turning federation on publishes nothing that was written before.

use std::collections::BTreeSet;

use super::audience;
use crate::replica::rows::Rows;
use crate::social::context::{Context, bad_request};
use crate::social::tables::{names, remote};
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::posts::post::{Extent, NewPost, Post, PostId};
use gaggle_protocol::model::remote::Federated;
use gaggle_protocol::model::text::{Format, Syntax, Written};

/// What a new post with this extent stores.
pub(super) fn of_new(
    cx: Context<'_>,
    request: &NewPost,
    post: &Post,
    extent: Extent,
) -> Result<Option<Box<Federated>>, Refusal> {
    if cx.is_remote() || request.federated.is_some() {
        return of_remote(cx, request.federated.as_deref());
    }
    Ok((extent == Extent::Everywhere).then(|| of_local(cx.rows, post)))
}

/// What an edit stores. With any value in `requested`, the author of a local post shares it.
pub(super) fn of_edit(
    cx: Context<'_>,
    before: &Post,
    after: &Post,
    requested: Option<&Federated>,
) -> Result<Option<Box<Federated>>, Refusal> {
    if cx.is_remote() {
        return of_remote(cx, requested);
    }
    if before.audience().extent != Extent::Everywhere {
        if requested.is_none() {
            return Ok(None);
        }
        audience::check_share(cx, before)?;
    }
    Ok(Some(of_local(cx.rows, after)))
}

/// What an earlier attempt of this request may have stored.
pub(super) fn earlier(cx: Context<'_>, request: &NewPost, post: &Post) -> Vec<Option<Box<Federated>>> {
    let stored = remote::federated(cx.rows, &PostId { author: cx.user, request: cx.id.clone() });
    let mut candidates = vec![None, stored, of_new(cx, request, post, Extent::Everywhere).ok().flatten()];
    candidates.dedup();
    candidates
}

fn of_remote(cx: Context<'_>, requested: Option<&Federated>) -> Result<Option<Box<Federated>>, Refusal> {
    let requested = requested.filter(|requested| cx.is_remote() && requested.remote.is_some());
    requested
        .map(|one| Some(Box::new(one.clone())))
        .ok_or_else(|| bad_request("only another server writes remote posts"))
}

fn of_local(rows: &dyn Rows, post: &Post) -> Box<Federated> {
    Box::new(Federated { mentions: mentioned(rows, post.written()).into_iter().collect(), ..Federated::default() })
}

/// [`mentioned`] for a post that is not published yet.
pub(crate) fn mentioned_by(rows: &dyn Rows, request: &NewPost) -> BTreeSet<UserId> {
    let (text, markup) = Format::of(request.is_markdown).render(&request.text);
    mentioned(rows, Written { text: text.as_str(), syntax: Syntax::Second, markup: markup.as_deref() })
}

/// The known remote accounts that a text mentions.
pub(super) fn mentioned(rows: &dyn Rows, text: Written<'_>) -> BTreeSet<UserId> {
    text.handles().take(limits::POST_TOPICS_MAX).filter_map(|handle| names::resolve_name(rows, handle)).collect()
}
