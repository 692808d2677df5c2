//! Applies the activities that an account other than their actor passes on, such as a reply for a thread's readers.
//!
//! The copy is not trusted, so its object is fetched from the origin. As in [`activities`], 404 means that further
//! writes could change the result.

use url::Url;

use super::accounts::{self, Remote};
use super::activities::{self, Knowledge};
use super::fetch::Fetcher;
use super::{consent, posts};
use crate::error::{ApiError, ApiResult};
use gaggle_base::id::UserId;
use gaggle_client::v2::PostId;
use gaggle_client::v2::federation_model::Received;
use gaggle_federation::{Activity, Document, Kind};

/// Applies an activity that its actor has not signed.
pub(super) async fn apply(fetcher: &mut Fetcher<'_>, activity: &Activity, knowledge: Knowledge) -> ApiResult<()> {
    let site = fetcher.site;
    if changed(activity) == Some(&activity.actor) {
        let is_known = accounts::stored(site, activity.actor.as_str()).await?.is_some_and(|one| !one.state.is_deleted);
        return if is_known { accounts::refresh(fetcher, &activity.actor).await.map(drop) } else { Ok(()) };
    }
    if let Kind::Create(object) | Kind::Update(object) = &activity.kind
        && let Some(id) = object.id()
    {
        let note = posts::fetch(fetcher, id).await?;
        let author = accounts::find(fetcher, &note.author).await?;
        return activities::post(fetcher, &author, (&note, activities::via(activity)), knowledge).await;
    }
    if let Kind::Delete(object) = &activity.kind { delete(fetcher, &activity.actor, object).await } else { Ok(()) }
}

/// The edit or the delete that a relay or a group has wrapped in an `Announce`.
pub(super) fn announced_change(activity: &Activity) -> Option<&Activity> {
    let Kind::Announce(object) = &activity.kind else { return None };
    let Document::Activity(inner) = object.embedded()? else { return None };
    changed(inner).is_some().then_some(inner)
}

/// Applies an [`announced_change`] of a stored object.
pub(super) async fn apply_announced(
    fetcher: &mut Fetcher<'_>,
    inner: &Activity,
    knowledge: Knowledge,
) -> ApiResult<()> {
    let Some(uri) = changed(inner) else { return Ok(()) };
    fetcher.site.client.lookup_uri(uri.as_str()).await?.ok_or_else(ApiError::not_found)?;
    // An error would make the sender back off, although only the origin is at fault.
    if let Err(error) = apply(fetcher, inner, knowledge).await {
        tracing::debug!(error = error.message(), "an announced change is not confirmed");
    }
    Ok(())
}

/// What an activity edits or deletes.
fn changed(activity: &Activity) -> Option<&Url> {
    if let Kind::Update(object) = &activity.kind {
        return object.id();
    }
    if let Kind::Delete(object) = &activity.kind { Some(object) } else { None }
}

/// Deletes a post or a stamp.
async fn delete(fetcher: &mut Fetcher<'_>, actor: &Url, uri: &Url) -> ApiResult<()> {
    let site = fetcher.site;
    consent::apply_forwarded_revocation(fetcher, actor, uri).await?;
    let post = posts::stored(site, uri).await?.ok_or_else(ApiError::not_found)?;
    let author = accounts::stored(site, actor.as_str()).await?.filter(|author| author.user == post.author);
    let Some(author) = author else { return Ok(()) };
    delete_stored(fetcher, &author, uri, post).await
}

async fn delete_stored(fetcher: &mut Fetcher<'_>, author: &Remote, uri: &Url, post: PostId) -> ApiResult<()> {
    let site = fetcher.site;
    // Fetching a private post also gives "not found", so only a public post's deletion can be confirmed.
    if !posts::is_missing(site, &post).await? && site.client.federated_post(UserId::NOBODY, post).await?.is_none() {
        return Ok(());
    }
    let received = match posts::fetch(fetcher, uri).await {
        // Anybody can claim to forward a delete, and a 404 may come from a proxy.
        Err(error) if error.is_not_found() && !error.is_gone() && author.has_recovery() => Received::Missing,
        Err(error) if error.is_not_found() => Received::Delete,
        result => return result.map(drop),
    };
    Ok(author.client.receive(received(uri.to_string())).await?)
}
