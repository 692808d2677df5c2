//! Reads posts and timelines, and responds with statuses.

use std::cmp::Reverse;
use std::time::Duration;

use axum::http::Uri;

use crate::common::paging::{Links, Page, PageParams, PageSize, with_links};
use gaggle_base::convert::to_usize;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, micros};
use gaggle_client::PageOf;
use gaggle_client::v2::{Client, PostRef, PostSelection, PostView, Timeline};
use gaggle_web::entities::status;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::response::{json, json_sized};
use gaggle_web::server::caller::Caller;

/// A post older than this is assumed to have reached every host.
const REPLICATING: Duration = Duration::from_secs(5);
/// The first pause before a recent post is looked up again.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// The post or boost with this id. A post that the caller may not read is a 404, exactly like a missing one.
///
/// Waits briefly for a recent timestamp, because another gateway may have returned it before this host has the post.
pub(crate) async fn find(client: &Client, id: &str) -> ApiResult<PostView> {
    let id = ids::post(id).ok_or_else(ApiError::not_found)?;
    let mut pause = RETRY_PAUSE;
    loop {
        match lookup(client, &id).await? {
            Some(post) => return Ok(post),
            None if pause < limits::TOKEN_WAIT && is_recent(client, &id).await => tokio::time::sleep(pause).await,
            None => return Err(ApiError::not_found()),
        }
        pause *= 2;
    }
}

/// Whether a post may not have reached this host yet.
pub(super) async fn is_recent(client: &Client, post: &PostRef) -> bool {
    let PostRef::Timestamp(at) = post else { return false };
    client.recent_date(*at).await.0.abs_diff(client.cluster_time().0) < micros(REPLICATING)
}

/// The post or boost with this id, if the caller may read it.
pub(crate) async fn lookup(client: &Client, id: &PostRef) -> ApiResult<Option<PostView>> {
    Ok(client.page(id.timeline(), PageOf::Newest { before: None }, 1).await?.pop())
}

/// The post or boost with this timestamp, if the caller may read it.
pub(crate) async fn at(client: &Client, timestamp: Hlc) -> ApiResult<Option<PostView>> {
    lookup(client, &PostRef::Timestamp(timestamp)).await
}

/// Responds with one status.
pub(crate) async fn status_response(caller: &Caller, post: &PostView) -> ApiResult {
    let accounts = caller.accounts(status::names([post])).await?;
    json(&status::status(post, &accounts, &caller.base).ok_or_else(ApiError::not_found)?)
}

/// Responds with a list of statuses.
pub(crate) async fn statuses_response(caller: &Caller, posts: &[PostView]) -> ApiResult {
    let statuses = caller.statuses(posts).await?;
    let bytes = statuses.iter().map(|status| status.get().len() + 1).sum::<usize>() + 1;
    json_sized(&Vec::from_iter(statuses.iter().map(|status| &**status)), bytes)
}

/// Responds with one page of the selected posts of these lists merged.
pub(crate) async fn timeline_response(
    caller: &Caller,
    uri: &Uri,
    params: &PageParams,
    lists: &[Timeline],
    selection: &PostSelection,
) -> ApiResult {
    let found = page(caller, &params.dated_page(&caller.client, PageSize::POSTS).await?, lists, selection).await?;
    Ok(with_links(statuses_response(caller, &found).await?, caller, uri, links(&found)))
}

/// The links of a page of posts, which has the newest first.
pub(crate) fn links(posts: &[PostView]) -> Links {
    let at = |post: &PostView| post.timestamp.hlc;
    Links::of_timestamps(posts.first().map(at), posts.last().map(at))
}

/// Reads one page of the selected posts of these lists merged, the newest first.
pub(crate) async fn page(
    caller: &Caller,
    page: &Page,
    lists: &[Timeline],
    selection: &PostSelection,
) -> ApiResult<Vec<PostView>> {
    let found = merged(caller, page, lists, selection).await?;
    match page.wait_for_late_items(&caller.client, found.first().map(|post| post.timestamp.hlc)).await {
        Some(page) => merged(caller, &page, lists, selection).await,
        None => Ok(found),
    }
}

async fn merged(
    caller: &Caller,
    page: &Page,
    lists: &[Timeline],
    selection: &PostSelection,
) -> ApiResult<Vec<PostView>> {
    // Each further query counts as a request. During an upgrade, a selective page takes many.
    let charge = || caller.gateway.rate_limits.request(caller.principal);
    let read = |list: &Timeline| caller.client.select_metered(list.clone(), selection, page.range(), charge);
    if let [list] = lists {
        return read(list).await;
    }
    let mut posts = Vec::new();
    for list in lists {
        posts.extend(read(list).await?);
    }
    // A post is large, and this moves each one only once.
    posts.sort_by_cached_key(|post| Reverse(post.timestamp.hlc));
    posts.dedup_by_key(|post| post.timestamp.hlc);
    if page.is_upwards() {
        posts.drain(..posts.len().saturating_sub(to_usize(page.limit)));
    }
    posts.truncate(to_usize(page.limit));
    Ok(posts)
}
