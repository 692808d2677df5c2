//! Reads posts and timelines, and responds with statuses.

use std::cmp::Reverse;
use std::time::Duration;

use axum::http::Uri;

use crate::common::paging::{Links, Page, PageParams, PageSize, with_links};
use gaggle_base::convert::to_usize;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, micros};
use gaggle_client::PageOf;
use gaggle_client::v2::{Client, PostRef, PostView, Timeline, Visibility};
use gaggle_web::entities::status;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::response::{json, json_sized};
use gaggle_web::server::caller::Caller;

/// A post older than this is assumed to have reached every host.
const REPLICATING: Duration = Duration::from_secs(5);
/// The first pause before a recent post is looked up again.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(10);
/// After this many queries, a page that has any posts is returned incomplete. An empty page is not, because apps would take
/// it for the end of the list. Each query asks for twice as many posts as the one before.
const QUERIES_MAX: u32 = 10;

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

/// Whether a post replies to another user. Continuing one's own thread does not count.
pub(crate) fn is_reply(post: &PostView) -> bool {
    post.details.has_unknown_parent()
        || post.details.reply_to.as_ref().is_some_and(|to| to.author != post.post_id().author)
}

/// Whether a post is unlisted, and so stays out of public lists.
pub(crate) fn is_unlisted(post: &PostView) -> bool {
    post.visibility() == Visibility::Unlisted
}

/// Whether a list with this `only_media` parameter includes a post. A boost has no attachments of its own.
pub(crate) fn passes_media_filter(only_media: Option<bool>, post: &PostView) -> bool {
    only_media != Some(true) || (!post.attachments().is_empty() && post.details.boosted_by.is_none())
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

/// Responds with one page of these lists merged, keeping the posts that the request's filter accepts.
pub(crate) async fn timeline_response(
    caller: &Caller,
    uri: &Uri,
    params: &PageParams,
    lists: &[Timeline],
    is_wanted: impl Fn(&PostView) -> bool,
) -> ApiResult {
    let found = scan(caller, &params.dated_page(&caller.client, PageSize::POSTS).await?, lists, is_wanted).await?;
    Ok(with_links(statuses_response(caller, &found.posts).await?, caller, uri, found.links()))
}

/// One page of posts.
pub(crate) struct Scan {
    /// The wanted posts, newest first.
    pub(crate) posts: Vec<PostView>,
    /// The newest and the oldest timestamp examined, from which the neighbouring pages continue.
    ends: Option<(Hlc, Hlc)>,
}

impl Scan {
    pub(crate) fn links(&self) -> Links {
        let (newest, oldest) = self.ends.unzip();
        Links::of_timestamps(newest, oldest)
    }
}

/// Reads one page of these lists merged, keeping the wanted posts.
pub(crate) async fn scan(
    caller: &Caller,
    page: &Page,
    lists: &[Timeline],
    is_wanted: impl Fn(&PostView) -> bool,
) -> ApiResult<Scan> {
    let found = scan_once(caller, page, lists, &is_wanted).await?;
    match page.wait_for_late_items(&caller.client, found.ends.map(|(newest, _)| newest)).await {
        Some(page) => scan_once(caller, &page, lists, &is_wanted).await,
        None => Ok(found),
    }
}

async fn scan_once(
    caller: &Caller,
    page: &Page,
    lists: &[Timeline],
    is_wanted: &impl Fn(&PostView) -> bool,
) -> ApiResult<Scan> {
    let limit = to_usize(page.limit);
    let mut found = Vec::new();
    let mut ends = None;
    let is_marked_list = matches!(lists, [Timeline::Marked(_)]);
    let mut part = page.after().map_or(PageOf::Newest { before: page.before() }, PageOf::After);
    for count in 0.. {
        if count > 0 {
            // Each further query counts as a request, because a selective filter makes a page expensive.
            lists.iter().try_for_each(|_| caller.gateway.rate_limits.request(caller.principal))?;
        }
        let mut posts =
            next_batch(caller, page, lists, part, page.limit.saturating_mul(1 << count.min(QUERIES_MAX))).await?;
        let Some(last) = posts.last().map(|post| post.timestamp.hlc) else { break };
        part = if page.is_upwards() { PageOf::After(last) } else { PageOf::Newest { before: Some(last) } };
        // A batch of long posts may have ended at the size of a response, and apps take a short page for the last one.
        let bytes: usize = posts.iter().map(PostView::content_bytes).sum();
        let mut is_whole = lists.len() == 1 && bytes < gaggle_base::limits::ANSWER_BYTES_MAX / 2;
        let mut missing = limit - found.len();
        posts.retain(|post| {
            let timestamp = post.timestamp.hlc;
            if missing == 0 || !page.contains(timestamp) {
                return false;
            }
            ends = Some(
                ends.map_or((timestamp, timestamp), |(newest, oldest)| (timestamp.max(newest), timestamp.min(oldest))),
            );
            // A post that two hosts accepted may be listed below its own id.
            let is_kept = is_wanted(post)
                && (post.details.boosted_by.is_some() || Some(post.details.created) != page.before() || is_marked_list);
            is_whole &= is_kept;
            missing -= usize::from(is_kept);
            is_kept
        });
        append(&mut found, posts);
        let is_enough = found.len() == limit || count + 1 >= QUERIES_MAX && !found.is_empty();
        if is_whole || is_enough || !page.contains(last) {
            break;
        }
    }
    found.sort_by_cached_key(|post| Reverse(post.timestamp.hlc));
    Ok(Scan { posts: found, ends })
}

/// Posts are large, and most pages are one batch, which this does not copy.
fn append(posts: &mut Vec<PostView>, batch: Vec<PostView>) {
    if posts.is_empty() { *posts = batch } else { posts.extend(batch) }
}

/// The next posts of these lists merged, in the order in which the page is read.
async fn next_batch(
    caller: &Caller,
    page: &Page,
    lists: &[Timeline],
    part: PageOf,
    count: u32,
) -> ApiResult<Vec<PostView>> {
    let position = |post: &PostView| {
        let timestamp = post.timestamp.hlc.0;
        if page.is_upwards() { timestamp } else { u64::MAX - timestamp }
    };
    let mut posts = Vec::new();
    let mut end = u64::MAX;
    // The link to newer posts has the cursor of the newest, which a further query of a poll may find.
    let floor = (page.before().is_some() || part == PageOf::Newest { before: None }).then(|| page.floor());
    for list in lists {
        let batch = caller.client.page_above(floor, list.clone(), part, count).await?;
        // Beyond the end of this batch, the merge would miss posts of this list.
        end = batch.iter().map(position).max().map_or(end, |last| end.min(last));
        append(&mut posts, batch);
    }
    posts.retain(|post| position(post) <= end);
    // A post is large, and this moves each one only once.
    posts.sort_by_cached_key(position);
    posts.dedup_by_key(|post| post.timestamp.hlc);
    Ok(posts)
}
