//! Fetches what a user opens: a remote post with its thread, or a remote profile with its posts.
//!
//! Servers deliver only to followers, so both would otherwise look empty. The request waits for the first page. The rest
//! arrives in the background, and shows at the next read.
//!
//! The public futures are boxed, so that the crate of their callers does not compile them again.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::Notify;
use url::Url;

use super::fetch::{Bounds, Fetcher};
use super::site::Site;
use super::{posts, profiles, threads};
use crate::error::ApiResult;
use crate::server::caller::Caller;
use crate::server::federation::Work;
use gaggle_base::time::Wall;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::{PostView, Profile};
use gaggle_federation::Note;

/// The longest time that a request waits.
const WAIT: Duration = Duration::from_secs(3);

/// Refreshes a remote account with its counts. Returns whether it may have changed.
pub fn account<'a>(caller: &'a Caller, profile: &'a Profile) -> BoxFuture<'a, bool> {
    Box::pin(async move {
        let Some(uri) = uri_of_account(profile) else { return false };
        let profile = profile.clone();
        run(caller, Work::Backfill, &format!("account {uri}"), async move |site, _| {
            profiles::refresh(&site, &uri, &profile).await
        })
        .await
    })
}

/// Fetches a remote account's pinned and newest posts, or those before a date.
pub fn profile<'a>(caller: &'a Caller, profile: &'a Profile, before: Option<Wall>) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let Some(uri) = uri_of_account(profile) else { return };
        let name = format!("{uri} {before:?}");
        let posts =
            run(caller, Work::Backfill, &name, async move |site, _| profiles::store_posts(&site, &uri, before).await);
        tokio::join!(posts, account(caller, profile));
    })
}

/// Refreshes a remote post with its counts and its poll. Returns whether it may have changed.
pub fn post<'a>(caller: &'a Caller, post: &'a PostView) -> BoxFuture<'a, bool> {
    Box::pin(async move {
        let Some(uri) = uri_of_post(post) else { return false };
        let post = post.clone();
        run(caller, Work::Refresh, uri.clone().as_str(), async move |site, _| {
            refresh(&site, &uri, &post).await.map(drop)
        })
        .await
    })
}

/// Refreshes a remote post, and fetches all replies below it. `preview` runs under the same limits. Returns whether
/// the thread may have changed.
pub fn thread<'a>(
    caller: &'a Caller,
    post: &'a PostView,
    preview: BoxFuture<'static, ApiResult<()>>,
) -> BoxFuture<'a, bool> {
    Box::pin(async move {
        let Some(uri) = uri_of_post(post) else { return false };
        let post = post.clone();
        run(caller, Work::Refresh, uri.clone().as_str(), async move |site, first_page| {
            let note = refresh(&site, &uri, &post).await?;
            if site.federation.take(Work::Backfill, uri.as_str()).is_err() {
                return Ok(());
            }
            let replies = async {
                threads::store_replies(&site, &note, &first_page).await;
                first_page.notify_one();
            };
            tokio::join!(replies, preview).1
        })
        .await
    })
}

/// Fetches what a thread lacks above a reply whose parent is not shown. Returns whether the thread may have changed.
pub fn ancestors<'a>(caller: &'a Caller, reply: &'a PostView) -> BoxFuture<'a, bool> {
    Box::pin(async move {
        let Some(site) = Site::of(&caller.gateway).filter(|_| caller.user().is_ok()) else { return false };
        let uri = match &reply.details.reply_to {
            None => reply.details.remote().and_then(|content| content.parent.clone()),
            Some(parent) if matches!(posts::is_missing(&site, parent).await, Ok(true)) => {
                site.client.uri_of(Object::Post(parent.clone())).await.ok().flatten()
            }
            Some(_) => None,
        };
        let Some(uri) = uri.and_then(|uri| uri.parse::<Url>().ok()) else { return false };
        run(caller, Work::Refresh, &format!("above {uri}"), async move |site, _| {
            posts::store_upwards(&mut Fetcher::within(&site, Bounds::THREAD), &uri).await
        })
        .await
    })
}

fn uri_of_account(profile: &Profile) -> Option<Url> {
    profile.remote.as_ref()?.uri.parse().ok()
}

/// The site's actor cannot fetch a restricted post.
fn uri_of_post(post: &PostView) -> Option<Url> {
    post.details.remote().filter(|_| !post.visibility().is_restricted())?.uri.parse().ok()
}

async fn refresh(site: &Site, uri: &Url, post: &PostView) -> ApiResult<Note> {
    posts::refresh(&mut Fetcher::within(site, Bounds::SINGLE), uri, &post.post_id()).await
}

/// Starts some work for a user, unless it has run recently, and waits until it ends or reports its first page. Returns
/// whether it has started.
async fn run<F>(caller: &Caller, kind: Work, name: &str, work: impl FnOnce(Site, Arc<Notify>) -> F) -> bool
where
    F: Future<Output = ApiResult<()>> + Send + 'static,
{
    let Some(site) = Site::of(&caller.gateway).filter(|_| caller.user().is_ok()) else { return false };
    let Ok(slot) = Arc::clone(&site.federation.backfills).try_acquire_owned() else { return false };
    if site.federation.take(kind, name).is_err() {
        return false;
    }
    let first_page = Arc::new(Notify::new());
    let work = Box::pin(work(site, Arc::clone(&first_page)));
    let ended = Arc::clone(&first_page);
    caller.gateway.tasks.spawn(async move {
        if let Err(error) = work.await {
            tracing::debug!(error = error.message(), "cannot fetch a profile or a thread");
        }
        drop(slot);
        ended.notify_one();
    });
    let _ = tokio::time::timeout(WAIT, first_page.notified()).await;
    true
}
