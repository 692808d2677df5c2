//! Applies the activities that an account other than their actor passes on, such as a reply for a thread's readers.
//!
//! The copy is not trusted, so its object is fetched from the origin. As in [`activities`], 404 means that further
//! writes could change the result. If the origin still serves an older version, a job fetches it again.

use std::sync::Arc;

use url::Url;

use super::activities::{self, Applied, Knowledge};
use crate::error::{ApiError, ApiResult};
use crate::federation::accounts::{self, Remote};
use crate::federation::drafts::Via;
use crate::federation::fetch::{Bounds, Fetcher};
use crate::federation::site::{Site, unless_permanent};
use crate::federation::{consent, posts};
use crate::retry::Retry;
use crate::server::federation::Work;
use crate::server::state::Gateway;
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_client::v2::PostId;
use gaggle_client::v2::federation_model::{Object, Received};
use gaggle_federation::{Activity, Document, Kind, authority};
use gaggle_protocol::model::job::{Job, Task};

/// Applies an activity that its actor has not signed.
pub(crate) async fn apply(fetcher: &mut Fetcher<'_>, activity: &Activity, knowledge: Knowledge) -> ApiResult<Applied> {
    let site = fetcher.site;
    if changed(activity) == Some(&activity.actor) {
        let is_known = accounts::stored(site, activity.actor.as_str()).await?.is_some_and(|one| !one.state.is_deleted);
        if is_known {
            accounts::refresh(fetcher, &activity.actor).await?;
        }
        return Ok(Applied::Done);
    }
    if let Kind::Create(object) | Kind::Update(object) = &activity.kind
        && let Some(id) = object.id()
    {
        let note = posts::fetch(fetcher, id).await?;
        let author = accounts::find(fetcher, &note.author).await?;
        // Only as a fetch are the votes of a poll compared with the stored ones.
        let via = if note.poll.is_some() { Via::Fetch } else { activities::via(activity) };
        let applied = activities::post(fetcher, &author, &note, via, knowledge).await?;
        if let Some(Document::Object(claimed)) = object.embedded()
            && applied == Applied::Done
            && claimed.updated > note.updated
        {
            fetch_later(site, &note.id, claimed.updated.map(Wall)).await?;
        }
        return Ok(applied);
    }
    if let Kind::Delete(object) = &activity.kind {
        delete(fetcher, &activity.actor, object).await?;
    }
    Ok(Applied::Done)
}

/// The edit or the delete that a relay or a group has wrapped in an `Announce`.
pub(crate) fn announced_change(activity: &Activity) -> Option<&Activity> {
    let Kind::Announce(object) = &activity.kind else { return None };
    let Document::Activity(inner) = object.embedded()? else { return None };
    changed(inner).is_some().then_some(inner)
}

/// Applies an [`announced_change`] of a stored object.
pub(crate) async fn apply_announced(
    fetcher: &mut Fetcher<'_>,
    inner: &Activity,
    knowledge: Knowledge,
) -> ApiResult<Applied> {
    let Some(uri) = changed(inner) else { return Ok(Applied::Done) };
    if fetcher.site.client.lookup_uri(uri.as_str()).await?.is_none() {
        return Ok(Applied::Unknown);
    }
    // An error would make the sender back off, although only the origin is at fault.
    if let Err(error) = apply(fetcher, inner, knowledge).await {
        tracing::debug!(error = error.message(), "an announced change is not confirmed");
    }
    Ok(Applied::Done)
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
        Err(error) if error.is_not_found() && !error.is_gone() => Received::Missing,
        Err(error) if error.is_not_found() => Received::Delete,
        Err(error) => return Err(error),
        Ok(_) => return fetch_later(site, uri, None).await,
    };
    Ok(author.client.receive(received(uri.to_string())).await?)
}

/// Stores the job that confirms an edit with this date, or else a delete, once the cache of the post's server has expired.
async fn fetch_later(site: &Site, uri: &Url, updated: Option<Wall>) -> ApiResult<()> {
    let Some(post) = posts::stored(site, uri).await? else { return Ok(()) };
    let has_budget = site.federation.take(Work::ForwardOfServer, &format!("fetches from {}", authority(uri))).is_ok();
    if !has_budget {
        return Ok(());
    }
    let deadline = site.caches_expire();
    let due = if updated.is_some() { site.now() } else { deadline };
    Ok(site.client.enqueue_job(&Job::new(Task::Refetch(post, updated, deadline), due)).await?)
}

/// One attempt of that job.
pub(crate) async fn refetch(
    gateway: &Arc<Gateway>,
    post: &PostId,
    updated: Option<Wall>,
    deadline: Wall,
) -> Result<(), Retry> {
    let Some(site) = &Site::when_ready(gateway).await else { return Ok(()) };
    let uri = site.client.uri_of(Object::Post(post.clone())).await?;
    let Some(uri) = uri.and_then(|uri| uri.parse().ok()) else { return Ok(()) };
    let may_be_cached = site.now() < deadline;
    match unless_permanent(posts::refresh(&mut Fetcher::within(site, Bounds::SINGLE), &uri, post).await)? {
        Some(note) if may_be_cached && note.updated.map(Wall) < updated => {
            Err(Retry::of("its server still serves an older version"))
        }
        Some(_) | None => Ok(()),
    }
}
