//! The context of a status: its ancestors and its replies.
//!
//! Apps open a conversation as the context of its last message. So the ancestors of a direct message also hold the earlier
//! messages of its conversation, which it need not reply to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::extract::Path;
use serde_json::value::RawValue;

use crate::common::posts::find;
use gaggle_base::limits;
use gaggle_client::v2::{Client, PostRef, PostView, Timeline};
use gaggle_client::{ClientError, PageOf, PostId};
use gaggle_web::error::ApiResult;
use gaggle_web::federation::backfill;
use gaggle_web::ids;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::Caller;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new().get("/api/v1/statuses/{id}/context", Scope("read:statuses"), context).in_one_call()
}

/// A status, and at least the posts above and below it; `None` if it has neither, and no other server can add any.
async fn read(client: &Client, id: &str) -> ApiResult<Option<(PostView, Vec<PostView>)>> {
    if let Some(PostRef::Timestamp(at)) = ids::post(id) {
        let posts = match client.context(at).await {
            Err(ClientError::Refused(_)) => Vec::new(),
            Ok(posts) if posts.is_empty() => return Ok(None),
            result => result?,
        };
        if let Some(post) = posts.iter().find(|post| post.details.created == at) {
            return Ok(Some((post.clone(), posts)));
        }
    }
    // The post is still on its way to this host, or the id is that of a boost or a retry.
    let post = find(client, id).await?;
    let whole = PageOf::Newest { before: None };
    let posts = client.page(Timeline::Thread(post.post_id()), whole, limits::ANSWER_POSTS_MAX).await?;
    Ok(Some((post, posts)))
}

async fn context(caller: Caller, Path(id): Path<String>) -> ApiResult {
    let Some((post, mut posts)) = read(&caller.client, &id).await? else { return respond(&[], &[]) };
    let preview = gaggle_web::jobs::preview::of_opened(Arc::clone(&caller.gateway), &post);
    if backfill::thread(&caller, &post, Box::pin(preview)).await {
        posts = read(&caller.client, &id).await?.map_or(posts, |(_, newer)| newer);
    }
    let top = ancestors(&post, &posts).into_iter().next();
    if backfill::ancestors(&caller, top.as_ref().unwrap_or(&post)).await {
        posts = read(&caller.client, &id).await?.map_or(posts, |(_, newer)| newer);
    }
    let mut ancestors = ancestors(&post, &posts);
    let descendants = descendants(&post, &posts);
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
    respond(&statuses[..count], &statuses[count..])
}

fn respond(ancestors: &[Option<Arc<RawValue>>], descendants: &[Option<Arc<RawValue>>]) -> ApiResult {
    let parts = [("ancestors", ancestors), ("descendants", descendants)];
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

/// The posts of the thread below `post`: those with which its author continues it, and then the others depth first.
fn descendants(post: &PostView, posts: &[PostView]) -> Vec<PostView> {
    // A remote reply may have arrived before its parent.
    let mut replies = BTreeMap::<PostId, Vec<&PostView>>::new();
    for (parent, reply) in posts.iter().rev().filter_map(|reply| Some((parent(reply)?, reply))) {
        replies.entry(parent.clone()).or_default().push(reply);
    }
    let mut stack = replies.remove(&post.post_id()).unwrap_or_default();
    let mut chain = BTreeSet::from([post.post_id()]);
    let mut own = Vec::new();
    let mut others = Vec::new();
    while let Some(reply) = stack.pop() {
        stack.extend(replies.remove(&reply.post_id()).unwrap_or_default());
        if reply.details.user == post.details.user && parent(reply).is_some_and(|parent| chain.contains(parent)) {
            chain.insert(reply.post_id());
            own.push(reply.clone());
        } else {
            others.push(reply.clone());
        }
    }
    own.append(&mut others);
    own
}
