//! Fetches the posts of a remote profile, and the replies to a remote post, when a user opens them.
//!
//! Servers deliver only to followers, so both would otherwise look empty.

use std::time::Duration;

use url::Url;

use super::fetch::Fetcher;
use super::site::Site;
use super::{accounts, posts};
use crate::error::{ApiError, ApiResult};
use crate::server::federation::Work;
use gaggle_client::v2::federation_model::Received;
use gaggle_client::v2::{PostId, PostView, Profile};
use gaggle_federation::{Document, Kind, Reference};

/// How long the request waits. The rest arrives in the background, and shows at the next read.
const WAIT: Duration = Duration::from_secs(3);
/// The most posts and pages that are read from one collection.
const POSTS_MAX: usize = 20;
const PAGES_MAX: usize = 4;

/// Refreshes a remote account, its pinned posts and its newest posts.
pub async fn profile(site: Site, profile: &Profile) {
    let Some(uri) = profile.remote.as_ref().and_then(|remote| remote.uri.parse::<Url>().ok()) else { return };
    run(site, uri, async |site, uri| {
        let account = accounts::refresh(&mut Fetcher::new(&site), &uri).await?;
        let remote = account.state.profile.remote.unwrap_or_default();
        if let Some(outbox) = remote.outbox {
            collect(&site, &outbox).await?;
        }
        let Some(featured) = remote.featured else { return Ok(()) };
        Ok(account.client.receive(Received::Pins(collect(&site, &featured).await?)).await?)
    })
    .await;
}

/// Refreshes a remote post and its direct replies.
pub async fn thread(site: Site, post: &PostView) {
    let remote = post.details.remote().filter(|_| !post.visibility().is_restricted());
    let Some(uri) = remote.and_then(|remote| remote.uri.parse::<Url>().ok()) else { return };
    run(site, uri, async |site, uri| {
        let fetcher = &mut Fetcher::new(&site);
        let note = posts::fetch(fetcher, &uri).await?;
        posts::store_fetched(fetcher, &note).await?;
        let Some(replies) = note.replies else { return Ok(()) };
        store_all(&site, replies, &uri).await.map(drop)
    })
    .await;
}

/// Runs a backfill, unless the same one has run recently.
async fn run<F>(site: Site, uri: Url, work: impl FnOnce(Site, Url) -> F)
where
    F: Future<Output = ApiResult<()>> + Send + 'static,
{
    if site.federation.take(Work::Backfill, uri.as_str()).is_err() {
        return;
    }
    let task = site.gateway.tasks.clone().spawn(work(site, uri));
    if let Ok(Ok(Err(error))) = tokio::time::timeout(WAIT, task).await {
        tracing::debug!(error = error.message(), "cannot fetch a profile or a thread");
    }
}

async fn collect(site: &Site, collection: &str) -> ApiResult<Vec<PostId>> {
    let url: Url = collection.parse().map_err(ApiError::invalid)?;
    store_all(site, Reference::Link(url.clone()), &url).await
}

/// Stores the first posts of a collection that the server of `origin` has named.
async fn store_all(site: &Site, collection: Reference, origin: &Url) -> ApiResult<Vec<PostId>> {
    let (fetcher, mut next, mut items) = (&mut Fetcher::new(site), Some(collection), Vec::new());
    for _ in 0..PAGES_MAX {
        // A page from elsewhere could embed forged posts of this server.
        let is_own = |page: &Reference| page.id().is_none_or(|id| gaggle_federation::same_origin(id, origin));
        let Some(page) = next.take().filter(|page| is_own(page) && items.len() < POSTS_MAX) else { break };
        let Document::Collection(page) = fetcher.follow(&page, origin).await? else { break };
        next = page.first.or(page.next.map(Reference::Link));
        items.extend(page.items);
    }
    let mut stored = Vec::new();
    // An outbox has the newest first, and a thread must be stored from its start.
    for item in items.into_iter().take(POSTS_MAX).rev() {
        let post = match item.embedded() {
            Some(Document::Activity(activity)) => {
                if let Kind::Create(post) = &activity.kind {
                    post
                } else {
                    continue;
                }
            }
            _ => &item,
        };
        if let Some(known) = post.id()
            && let Some(known) = posts::stored(site, known).await?
        {
            stored.push(known);
        } else if let Ok(Document::Object(note)) = fetcher.follow(post, origin).await {
            stored.extend(posts::store_fetched(fetcher, &note).await);
        }
    }
    Ok(stored)
}
