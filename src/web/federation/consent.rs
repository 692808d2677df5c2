//! Responds to requests to quote a local post (FEP-044f), and applies other authors' responses to our interactions.
//!
//! The stamp of a quote of a local post is not stored: it is served for as long as the quote shows the post. The stamps
//! of remote authors are stored once their servers have confirmed them.

use url::Url;

use super::accounts::{self, Remote};
use super::drafts::Via;
use super::fetch::Fetcher;
use super::posts;
use super::site::{Site, unless_permanent};
use crate::error::{ApiError, ApiResult};
use gaggle_base::id::UserId;
use gaggle_client::v2::consent::{Decision, Interaction, Stamps};
use gaggle_client::v2::federation_model::{self, Object, Outgoing, Received};
use gaggle_client::v2::{Collection, Operation, PostId, RecordKey, Value, reads};
use gaggle_federation::{Activity, Document, Kind, Reference};

/// What follows the URI of a quote in the id of its request.
pub(super) const REQUEST_SUFFIX: &str = "/quote-request";

/// The URIs of a quote and of the post that it shows, with that post's id. Admission has applied the author's policy, so
/// this is all that a stamp stands for.
pub(super) async fn approved_quote(site: &Site, quote: &PostId) -> ApiResult<Option<([String; 2], PostId)>> {
    Ok(site.client.federated_post(quote.author, quote.clone()).await?.and_then(|post| {
        let quoted = post.quoted().filter(|quoted| quoted.details.remote().is_none())?;
        Some((
            [post.details.federated.as_ref()?.uri.clone(), quoted.details.federated.as_ref()?.uri.clone()],
            quoted.post_id(),
        ))
    }))
}

/// Stores the quote that a request names, and queues the response.
pub(super) async fn decide(
    fetcher: &mut Fetcher<'_>,
    sender: &Remote,
    request: &Activity,
    object: &Url,
    instrument: &Reference,
) -> ApiResult<()> {
    let site = fetcher.site;
    let Some((id, quoting)) = request.id.as_ref().zip(instrument.id()).filter(|_| site.is_local(object)) else {
        return Ok(());
    };
    let quoted = posts::stored(site, object).await?.ok_or_else(ApiError::not_found)?;
    // A response would reveal that a private post exists.
    site.client.federated_post(sender.user, quoted.clone()).await?.ok_or_else(ApiError::not_found)?;
    let note = match request.trusted(instrument) {
        Some(Document::Object(note)) => Some(*note.clone()),
        _ => unless_permanent(posts::fetch(fetcher, quoting).await)?,
    };
    if let Some(mut note) = note.filter(|note| note.author == request.actor) {
        note.quote.get_or_insert_with(|| object.clone());
        let known = posts::references(site, &note).await?;
        unless_permanent(posts::store(fetcher, sender, &note, known, Via::QuoteRequest).await)?;
    }
    let stamp = match posts::stored(site, quoting).await?.filter(|quote| quote.author == sender.user) {
        Some(quote) if approved_quote(site, &quote).await?.is_some_and(|(_, shown)| shown == quoted) => {
            Some(site.stamp_uri(quoted.author, &quote).await?)
        }
        Some(_) | None => None,
    };
    let decision = Decision {
        request: id.to_string(),
        post: quoting.to_string(),
        target: object.to_string(),
        stamp,
        is_reply: None,
    };
    respond(site, quoted.author, sender, decision).await
}

/// Queues a local author's response to a quote or a reply.
pub(super) async fn respond(site: &Site, author: UserId, to: &Remote, decision: Decision) -> ApiResult<()> {
    let activity = federation_model::Activity::Decision(Box::new(decision));
    let outgoing = Outgoing::new(author, activity, vec![to.user], site.now());
    let write =
        outgoing.own_key().map(|key| Operation::set(Collection::Outbox, RecordKey::Id(key), Value::of(&outgoing)));
    Ok(site.client.write_all(Vec::from_iter(write)).await?)
}

/// The URI of the quote or the reply that a response is about, from the URI that the response names.
pub(super) fn subject(uri: &str) -> (&str, Interaction) {
    let reply = (uri.trim_end_matches("/activity"), Interaction::Reply);
    uri.strip_suffix(REQUEST_SUFFIX).map_or(reply, |quote| (quote, Interaction::Quote))
}

/// Applies an `Accept` or a `Reject` of a local quote, reply, like or boost. A rejected reply stays, as its author's text.
pub(super) async fn apply_response(
    site: &Site,
    sender: &Remote,
    response: &Activity,
    object: &Reference,
) -> ApiResult<()> {
    let Some(uri) = object.id().map(Url::as_str) else { return Ok(()) };
    let local = |uri| Object::of_local_uri(site.base(), uri);
    let is_accept = matches!(response.kind, Kind::Accept(_));
    if let Some((actor, id)) = uri.split_once("/announces/").or_else(|| uri.split_once("/likes/")) {
        let (Some(Object::Account(user)), Ok(id), false) = (local(actor), id.parse(), is_accept) else { return Ok(()) };
        let op = site.client.read(reads::federation::retraction(user, sender.user, id)).await?;
        return Ok(site.client.as_account(user).write_all(vec![op.ok_or_else(ApiError::not_found)?]).await?);
    }
    let (uri, interaction) = subject(uri);
    if local(uri).is_none() {
        return Ok(());
    }
    let post = site.client.lookup_uri(uri).await?.and_then(Object::into_post).ok_or_else(ApiError::not_found)?;
    let stamp = response.result.as_ref().filter(|stamp| gaggle_federation::same_origin(stamp, &response.actor));
    let received = match (is_accept, stamp) {
        (true, Some(stamp)) => Received::Approve(post, interaction, stamp.to_string()),
        (false, _) if interaction == Interaction::Quote => Received::RejectQuote(post),
        (_, _) => return Ok(()),
    };
    Ok(sender.client.receive(received).await?)
}

/// Revokes the stamp whose deletion another server has passed on, if its origin confirms that.
pub(super) async fn apply_forwarded_revocation(fetcher: &mut Fetcher<'_>, author: &Url, stamp: &Url) -> ApiResult<()> {
    let Some(author) = accounts::stored(fetcher.site, author.as_str()).await? else {
        return Ok(());
    };
    let quote = fetcher.site.client.read(reads::federation::stamped(author.user, stamp.to_string())).await?;
    if let Some(quote) = quote
        && fetcher.document(stamp).await.is_err_and(|error| error.is_not_found())
    {
        author.client.receive(Received::RejectQuote(quote)).await?;
    }
    Ok(())
}

/// The stamps that the author of `target` has given a local post.
pub(super) async fn stamps(site: &Site, target: &PostId, post: &PostId) -> ApiResult<Stamps> {
    let author = site.client.account_state(target.author).await?;
    if author.is_none_or(|author| author.actor.is_none()) {
        return Ok(Stamps::default());
    }
    Ok(site
        .client
        .account_record(target.author, Collection::Stamps, RecordKey::Post(post.clone()))
        .await?
        .get()
        .unwrap_or_default())
}
