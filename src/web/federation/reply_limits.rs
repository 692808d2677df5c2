//! Limits on replies towards other servers, in GoToSocial's way: a local post states its limit, and a reply to it gets an
//! `Accept` with a stamp, or a `Reject`.
//!
//! A stamp is not stored. Admission has applied the limit, so it is served for as long as its reply is here.

use url::Url;

use super::accounts::Remote;
use super::drafts::Via;
use super::fetch::Fetcher;
use super::site::{Site, unless_permanent};
use super::{consent, posts};
use crate::error::{ApiError, ApiResult};
use gaggle_base::capability;
use gaggle_base::error::Reason;
use gaggle_base::id::UserId;
use gaggle_client::v2::consent::Decision;
use gaggle_client::v2::{PostId, PostView};
use gaggle_federation::outgoing::LocalNote;
use gaggle_federation::{Activity, Document, Note, PUBLIC, Reference};

/// The actors and collections that may reply to a local post.
pub(super) fn published(site: &Site, post: &PostView, note: &LocalNote) -> Vec<String> {
    let Some(policy) = post.details.reply_policy else {
        return Vec::from_iter((!post.visibility().is_restricted()).then(|| PUBLIC.to_owned()));
    };
    let collections = policy.collections().map(|name| site.collection(post.details.user, name));
    collections.chain([note.author.clone()]).chain(note.mentions.iter().map(|mention| mention.href.clone())).collect()
}

pub(super) fn stamp_uri(site: &Site, parent_author: UserId, reply: &PostId) -> String {
    site.collection(parent_author, &format!("approvals/{}", reply.slug()))
}

/// A federated local post, as its author sees it.
async fn local(site: &Site, post: &PostId) -> ApiResult<Option<PostView>> {
    Ok(site.client.federated_post(post.author, post.clone()).await?.filter(|post| post.details.remote().is_none()))
}

/// Whether a post is local, and limits its replies. Other servers show a reply to it only with a stamp.
pub(super) async fn is_limited(site: &Site, post: &PostId) -> ApiResult<bool> {
    Ok(local(site, post).await?.is_some_and(|post| post.details.reply_policy.is_some()))
}

/// The URIs of a stored reply and of its local parent, with that parent's id.
pub(super) async fn approved(site: &Site, reply: &PostId) -> ApiResult<Option<([String; 2], PostId)>> {
    let details = site.client.federated_post(reply.author, reply.clone()).await?.map(|reply| reply.details);
    let Some((own, parent)) = details.and_then(|details| details.federated.zip(details.reply_to)) else {
        return Ok(None);
    };
    let uri = local(site, &parent).await?.and_then(|parent| parent.details.federated).map(|federated| federated.uri);
    Ok(uri.map(|uri| ([own.uri, uri], parent)))
}

/// Responds to a reply that came without a request, given the result of storing it.
pub(super) async fn respond_to_create(
    site: &Site,
    author: &Remote,
    note: &Note,
    parent: &PostId,
    stored: &ApiResult<()>,
) -> ApiResult<()> {
    match note.in_reply_to.as_ref().filter(|uri| site.is_local(uri)) {
        Some(target) if is_limited(site, parent).await? => {
            let reply = Reply { author, request: &note.id, uri: &note.id, target, parent };
            reply.respond(site, stored).await
        }
        Some(_) | None => Ok(()),
    }
}

/// Stores the reply that a request names, and queues the response.
pub(super) async fn decide(
    fetcher: &mut Fetcher<'_>,
    sender: &Remote,
    request: &Activity,
    object: &Url,
    instrument: &Reference,
) -> ApiResult<()> {
    let site = fetcher.site;
    let Some((id, uri)) = request.id.as_ref().zip(instrument.id()).filter(|_| site.is_local(object)) else {
        return Ok(());
    };
    let parent = posts::stored(site, object).await?.ok_or_else(ApiError::not_found)?;
    // A response would reveal that a private post exists.
    site.client.federated_post(sender.user, parent.clone()).await?.ok_or_else(ApiError::not_found)?;
    let note = match request.trusted(instrument) {
        Some(Document::Object(note)) => Some(*note.clone()),
        _ => unless_permanent(posts::fetch(fetcher, uri).await)?,
    };
    let Some(note) = note.filter(|note| note.author == request.actor && note.in_reply_to.as_ref() == Some(object))
    else {
        return Ok(());
    };

    let known = posts::references(site, &note).await?;
    let stored = posts::store(fetcher, sender, &note, known, Via::Create).await;
    Reply { author: sender, request: id, uri, target: object, parent: &parent }.respond(site, &stored).await?;
    stored
}

/// A remote reply to a local post.
struct Reply<'a> {
    author: &'a Remote,
    request: &'a Url,
    uri: &'a Url,
    /// The parent's URI, and its id.
    target: &'a Url,
    parent: &'a PostId,
}

impl Reply<'_> {
    /// Any other error than the limit gets no response, so that a block stays as quiet as it is otherwise.
    async fn respond(&self, site: &Site, stored: &ApiResult<()>) -> ApiResult<()> {
        let stamp = match (stored, posts::stored(site, self.uri).await?) {
            (Ok(()), Some(reply)) if reply.author == self.author.user => {
                Some(stamp_uri(site, self.parent.author, &reply))
            }
            (Err(error), _) if error.reason() == Some(Reason::RepliesLimited) => None,
            (_, _) => return Ok(()),
        };
        if !site.client.supports(capability::REPLY_LIMITS).await? {
            return Ok(());
        }
        let [request, post, target] = [self.request, self.uri, self.target].map(Url::to_string);
        let decision = Decision { request, post, target, stamp, is_reply: Some(true) };
        consent::respond(site, self.parent.author, self.author, decision).await
    }
}
