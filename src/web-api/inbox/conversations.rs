//! Conversations: the user's direct messages, grouped by their participants.

use axum::extract::Path;
use axum::http::Uri;
use serde_json::json;

use crate::common::inbox::Window;
use crate::common::paging::{Links, Page, PageParams, PageSize, with_links};
use crate::common::posts::timeline_response;
use crate::common::writes::toggle;
use gaggle_base::capability;
use gaggle_base::convert::to_usize;
use gaggle_base::time::Hlc;
use gaggle_client::v2::{Conversation, Operation, PostSelection, Timeline};
use gaggle_web::entities::conversation::conversation;
use gaggle_web::entities::status::names;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

/// An unread count covers so many pages of the most recent conversations.
const COUNTED_PAGES_MAX: usize = 25;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/conversations/unread_count", Scope("read:statuses"), unread_count)
        .get("/api/gaggle/conversations/{id}", Scope("read:statuses"), read)
        .get("/api/gaggle/conversations/{id}/statuses", Scope("read:statuses"), messages)
        .get("/api/v1/conversations", Scope("read:statuses"), list)
        .delete("/api/v1/conversations/{id}", Scope("write:conversations"), remove)
        .post("/api/v1/conversations/{id}/read", Scope("write:conversations"), mark_read)
        .post("/api/v1/conversations/{id}/unread", Scope("write:conversations"), mark_unread)
}

/// Lists conversations, the most recently active first. Pages are bounded by the ids of the last messages, or by
/// the later position to which a late message has moved its conversation.
async fn list(User(caller): User, uri: Uri, Params(params): Params<PageParams>) -> ApiResult {
    let page = params.page(PageSize::POSTS).upto(Window::open(&caller.client).await?.newest);
    let me = caller.me()?.user;
    let found = read_page(&caller, &page).await?;
    let accounts = caller.accounts(names(found.iter().map(|one| &one.last))).await?;
    let entities: Vec<_> = found.iter().filter_map(|one| conversation(one, me, &accounts, &caller.base)).collect();
    let links =
        Links::of_timestamps(found.first().map(Conversation::position), found.last().map(Conversation::position));
    Ok(with_links(json(&entities)?, &caller, &uri, links))
}

/// The conversations in a range, newest first.
async fn read_page(caller: &Caller, page: &Page) -> ApiResult<Vec<Conversation>> {
    let mut found = Vec::new();
    let mut before = page.before();
    if let Some(after) = page.range().after.filter(|_| page.is_upwards())
        && caller.client.supports(capability::SELECTIONS).await?
    {
        found = caller.client.conversations_after(after, before, page.limit).await?;
        found.retain(|one| page.contains(one.position()));
        return Ok(found);
    }
    loop {
        let batch = caller.client.conversations(before, page.limit).await?;
        let is_last = batch.len() < to_usize(page.limit);
        before = batch.last().map(Conversation::position);
        found.extend(batch.into_iter().filter(|one| page.contains(one.position())));
        // These are the newest. During an upgrade, a page that is read upwards keeps going, and keeps the oldest.
        found.drain(..found.len().saturating_sub(to_usize(page.limit)));
        if is_last || !page.is_upwards() || before.is_none_or(|before| page.is_past(before)) {
            return Ok(found);
        }
        caller.gateway.rate_limits.request(caller.principal)?;
    }
}

/// The caller's conversation with this id. Anyone else's is a 404.
async fn find(caller: &Caller, id: &str) -> ApiResult<Conversation> {
    let id = id.parse().map_err(|_| ApiError::not_found())?;
    caller.client.conversation(id).await?.ok_or_else(ApiError::not_found)
}

async fn read(User(caller): User, Path(id): Path<String>) -> ApiResult {
    respond(&caller, &find(&caller, &id).await?).await
}

/// One page of a conversation's messages, also after it was removed from the list. Anyone else's has none.
async fn messages(User(caller): User, Path(id): Path<String>, uri: Uri, Params(page): Params<PageParams>) -> ApiResult {
    let list = Timeline::Conversation(id.parse().map_err(|_| ApiError::not_found())?);
    timeline_response(&caller, &uri, &page, &[list], &PostSelection::ALL).await
}

async fn unread_count(User(caller): User) -> ApiResult {
    Window::open(&caller.client).await?;
    let mut count = 0;
    let mut before = None;
    for _ in 0..COUNTED_PAGES_MAX {
        let batch = caller.client.conversations(before, PageSize::POSTS.max).await?;
        count += batch.iter().filter(|one| one.unread).count();
        if batch.len() < to_usize(PageSize::POSTS.max) {
            break;
        }
        before = batch.last().map(Conversation::position);
        caller.gateway.rate_limits.request(caller.principal)?;
    }
    json(&json!({"count": count}))
}

async fn mark_read(User(caller): User, Path(id): Path<String>) -> ApiResult {
    let mut found = find(&caller, &id).await?;
    caller.check_read_scope(&found.last)?;
    toggle(&caller.client, Operation::read_conversation(found.id, found.position())).await?;
    found.unread = false;
    respond(&caller, &found).await
}

async fn mark_unread(User(caller): User, Path(id): Path<String>) -> ApiResult {
    let mut found = find(&caller, &id).await?;
    caller.check_read_scope(&found.last)?;
    toggle(&caller.client, Operation::read_conversation(found.id, Hlc::ZERO)).await?;
    found.unread = true;
    respond(&caller, &found).await
}

async fn respond(caller: &Caller, found: &Conversation) -> ApiResult {
    let accounts = caller.accounts(names([&found.last])).await?;
    json(&conversation(found, caller.me()?.user, &accounts, &caller.base).ok_or_else(ApiError::not_found)?)
}

/// Removes a conversation from the caller's list until its next message. No message is deleted.
async fn remove(User(caller): User, Path(id): Path<String>) -> ApiResult {
    let found = find(&caller, &id).await?;
    toggle(&caller.client, Operation::remove_conversation(found.id, found.position())).await?;
    Ok(empty_object())
}
