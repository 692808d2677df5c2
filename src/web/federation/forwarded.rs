//! Applies the activities that an account other than their actor passes on, such as a reply for a thread's readers.
//!
//! The copy is not trusted, so its object is fetched from the origin. While a host is down or lags, this includes objects
//! that are unknown here, because that host may have or want them.

use url::Url;

use super::accounts::{self, Remote};
use super::activities::{self, Knowledge};
use super::fetch::Fetcher;
use super::site::Site;
use super::{consent, posts};
use crate::error::ApiResult;
use gaggle_base::id::UserId;
use gaggle_client::v2::PostId;
use gaggle_client::v2::federation_model::Received;
use gaggle_federation::{Activity, Document, Kind, same_origin};

/// Applies an activity that its actor has not signed.
pub(super) async fn apply(fetcher: &mut Fetcher<'_>, activity: &Activity) -> ApiResult<()> {
    let site = fetcher.site;
    if changed(activity) == Some(&activity.actor) {
        let is_known = accounts::stored(site, activity.actor.as_str()).await?.is_some_and(|one| !one.state.is_deleted);
        return if is_known { accounts::refresh(fetcher, &activity.actor).await.map(drop) } else { Ok(()) };
    }
    if let Kind::Create(object) | Kind::Update(object) = &activity.kind
        && let Some(id) = object.id()
    {
        return store(fetcher, activity, id).await;
    }
    if let Kind::Delete(object) = &activity.kind { delete(fetcher, &activity.actor, object).await } else { Ok(()) }
}

/// The edit or the delete that a relay or a group has wrapped in an `Announce`.
pub(super) fn announced_change(activity: &Activity) -> Option<&Activity> {
    let Kind::Announce(object) = &activity.kind else { return None };
    let Document::Activity(inner) = object.embedded()? else { return None };
    changed(inner).is_some().then_some(inner)
}

/// Applies an [`announced_change`], if any host may have its object.
pub(super) async fn apply_announced(fetcher: &mut Fetcher<'_>, inner: &Activity) -> ApiResult<()> {
    if let Some(uri) = changed(inner)
        && may_be_stored(fetcher.site, uri).await?
        // An error would make the sender back off, although only the origin is at fault.
        && let Err(error) = apply(fetcher, inner).await
    {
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

/// Whether an object is stored here, or may be at a host that is down or lags.
async fn may_be_stored(site: &Site, uri: &Url) -> ApiResult<bool> {
    Ok(site.client.lookup_uri(uri.as_str()).await?.is_some()
        || !site.hosts_catch_up().await?
        || site.client.lookup_uri(uri.as_str()).await?.is_some())
}

async fn store(fetcher: &mut Fetcher<'_>, activity: &Activity, uri: &Url) -> ApiResult<()> {
    let note = posts::fetch(fetcher, uri).await?;
    let author = accounts::find(fetcher, &note.author).await?;
    let version = (&note, activities::via(activity));
    match activities::post(fetcher, &author, version, Knowledge::Complete).await {
        Err(error) if error.is_not_found() => {
            let knowledge = if fetcher.site.hosts_catch_up().await? { Knowledge::Complete } else { Knowledge::Partial };
            activities::post(fetcher, &author, version, knowledge).await
        }
        result => result,
    }
}

/// Deletes a post or a stamp.
async fn delete(fetcher: &mut Fetcher<'_>, actor: &Url, uri: &Url) -> ApiResult<()> {
    let site = fetcher.site;
    consent::apply_forwarded_revocation(fetcher, actor, uri).await?;
    if !may_be_stored(site, uri).await? {
        return Ok(());
    }
    if let Some(post) = posts::stored(site, uri).await? {
        let author = accounts::stored(site, actor.as_str()).await?.filter(|author| author.user == post.author);
        let Some(author) = author else { return Ok(()) };
        return delete_stored(fetcher, &author, uri, post).await;
    }
    // An unknown post may be private, so a 404 proves nothing.
    if same_origin(uri, actor) && posts::fetch(fetcher, uri).await.is_err_and(|error| error.is_gone()) {
        accounts::find(fetcher, actor).await?.client.receive(Received::Delete(uri.to_string())).await?;
    }
    Ok(())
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
