//! The context of a status: its ancestors and its replies.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Path;
use axum::routing::get;

use crate::client::v2::{PostView, Timeline};
use crate::client::{PageOf, PostId};
use crate::limits;
use crate::web::api::common::posts::{at, find};
use crate::web::entities::status::{names, statuses};
use crate::web::error::ApiResult;
use crate::web::response::json;
use crate::web::server::caller::Caller;
use crate::web::server::state::Routes;

pub(super) fn routes() -> Routes {
    Routes::new().route("/api/v1/statuses/{id}/context", get(context))
}

async fn context(caller: Caller, Path(id): Path<String>) -> ApiResult {
    let post = find(&caller.client, &id).await?;
    let thread = Timeline::Thread(post.post_id());
    let posts = caller.client.page(thread, PageOf::Newest { before: None }, limits::ANSWER_POSTS_MAX).await?;
    let (ancestors, descendants) = (ancestors(&caller, &post, &posts).await, descendants(&post, &posts));
    let accounts = caller.accounts(names(ancestors.iter().chain(&descendants))).await?;
    let parts = [("ancestors", &ancestors), ("descendants", &descendants)];
    json(&BTreeMap::from(parts.map(|(name, posts)| (name, statuses(posts, &accounts, &caller.base)))))
}

/// The posts of the thread above `post`, from the root down.
async fn ancestors(caller: &Caller, post: &PostView, posts: &[PostView]) -> Vec<PostView> {
    let mut ancestors = Vec::new();
    let mut above = post.details.reply_to_created;
    for _ in 0..limits::THREAD_POSTS_MAX {
        let Some(created) = above else { break };
        above = if let Some(parent) = posts.iter().find(|post| post.timestamp.hlc == created) {
            ancestors.insert(0, parent.clone());
            parent.details.reply_to_created
        } else {
            // The reader has muted this post's author, but still sees the posts above it.
            at(&caller.client, created).await.ok().flatten().and_then(|hidden| hidden.details.reply_to_created)
        };
    }
    ancestors
}

/// The posts of the thread below `post`, depth first, as apps draw them.
fn descendants(post: &PostView, posts: &[PostView]) -> Vec<PostView> {
    // The path from `post` to each reply. A reply comes after its parent in `posts`.
    let mut paths = BTreeMap::from([(post.post_id(), Vec::new())]);
    let mut descendants = Vec::new();
    // Everything in a thread descends from its root, including the replies to a post that is missing from the list.
    let listed: BTreeSet<PostId> = posts.iter().map(PostView::post_id).collect();
    let is_root =
        post.details.reply_to.is_none() && posts.first().is_some_and(|first| first.post_id() == post.post_id());
    let path_to = |paths: &BTreeMap<_, Vec<_>>, parent: &PostId| {
        paths.get(parent).cloned().or_else(|| (is_root && !listed.contains(parent)).then(Vec::new))
    };
    for post in posts {
        let above = post.details.reply_to.as_ref().and_then(|parent| path_to(&paths, parent));
        if let Some(mut path) = above {
            path.push(post.timestamp);
            paths.insert(post.post_id(), path);
            descendants.push(post.clone());
        }
    }
    descendants.sort_by_cached_key(|post| paths.remove(&post.post_id()));
    descendants
}
