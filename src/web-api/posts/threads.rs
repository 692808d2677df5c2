//! The context of a status: its ancestors and its replies.
//!
//! Apps open a conversation as the context of its last message. So the ancestors of a direct message also hold the earlier
//! messages of its conversation, which it need not reply to.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Path;

use crate::common::posts::find;
use gaggle_base::limits;
use gaggle_client::v2::{PostView, Timeline};
use gaggle_client::{PageOf, PostId};
use gaggle_web::error::ApiResult;
use gaggle_web::federation::backfill;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::Caller;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new().get("/api/v1/statuses/{id}/context", Scope("read:statuses"), context)
}

async fn context(caller: Caller, Path(id): Path<String>) -> ApiResult {
    let post = find(&caller.client, &id).await?;
    let preview = gaggle_web::jobs::preview::of_opened(std::sync::Arc::clone(&caller.gateway), &post);
    Box::pin(backfill::thread(&caller, &post, preview)).await;
    let thread = Timeline::Thread(post.post_id());
    let posts = caller.client.page(thread, PageOf::Newest { before: None }, limits::ANSWER_POSTS_MAX).await?;
    let (mut ancestors, descendants) = (ancestors(&post, &posts), descendants(&post, &posts));
    if let Some(id) = post.conversation() {
        let page = PageOf::Newest { before: Some(post.details.created) };
        let earlier = caller.client.page(Timeline::Conversation(id), page, limits::ANSWER_POSTS_MAX).await?;
        let listed: BTreeSet<PostId> = ancestors.iter().chain(&descendants).map(PostView::post_id).collect();
        ancestors.extend(earlier.into_iter().filter(|message| !listed.contains(&message.post_id())));
        ancestors.sort_by_key(|message| message.details.created);
    }
    let count = ancestors.len();
    ancestors.extend(descendants);
    let (statuses, _) = caller.statuses_with(&ancestors, BTreeSet::new()).await?;
    let parts = [("ancestors", &statuses[..count]), ("descendants", &statuses[count..])];
    json(&BTreeMap::from(parts.map(|(name, part)| (name, Vec::from_iter(part.iter().filter_map(Option::as_deref))))))
}

/// The parent of a post in its thread, or the nearest ancestor if the parent is deleted or hidden.
fn parent(post: &PostView) -> Option<&PostId> {
    post.details.nearest_ancestor.as_ref().or(post.details.reply_to.as_ref())
}

/// The posts of the thread above `post`, from the root down.
fn ancestors(post: &PostView, posts: &[PostView]) -> Vec<PostView> {
    let by_id: BTreeMap<PostId, &PostView> = posts.iter().map(|post| (post.post_id(), post)).collect();
    let chain = std::iter::successors(by_id.get(&post.post_id()), |post| by_id.get(parent(post)?));
    let mut ancestors: Vec<PostView> = chain.skip(1).take(posts.len()).map(|post| (*post).clone()).collect();
    ancestors.reverse();
    ancestors
}

/// The posts of the thread below `post`, depth first, as apps draw them.
fn descendants(post: &PostView, posts: &[PostView]) -> Vec<PostView> {
    // The path from `post` to each reply. A reply comes after its parent in `posts`.
    let mut paths = BTreeMap::from([(post.post_id(), Vec::new())]);
    let mut descendants = Vec::new();
    for post in posts {
        if let Some(mut path) = parent(post).and_then(|parent| paths.get(parent)).cloned() {
            path.push(post.timestamp);
            paths.insert(post.post_id(), path);
            descendants.push(post.clone());
        }
    }
    descendants.sort_by_cached_key(|post| paths.remove(&post.post_id()));
    descendants
}
