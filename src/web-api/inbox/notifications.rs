//! Notifications, one by one (version 1 of the API).

use axum::extract::Path;
use axum::http::Uri;
use serde_json::json;

use crate::common::inbox::{self, Filter, Grouping, Window};
use crate::common::paging::{PageParams, with_links};
use crate::common::writes::set_text;
use gaggle_base::time::Hlc;
use gaggle_client::ReadOnes;
use gaggle_client::v2::{Collection, Notification, first_of};
use gaggle_web::entities::notification::{listed_post, names, notification, parties, with_status};
use gaggle_web::entities::site_notice::with_applicants;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::params::Params;
use gaggle_web::response::{empty_object, json, json_sized};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::User;

/// The usual size of a notification with a status.
const ENTITY_BYTES: usize = 3_500;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/notifications", Scope("read:notifications"), list)
        .in_one_call()
        .post("/api/v1/notifications/clear", Scope("write:notifications"), clear)
        .get("/api/v1/notifications/unread_count", Scope("read:notifications"), unread_count)
        .get("/api/v1/notifications/{id}", Scope("read:notifications"), read)
        .post("/api/v1/notifications/{id}/dismiss", Scope("write:notifications"), dismiss)
}

async fn list(User(caller): User, uri: Uri, Params((page, filter)): Params<(PageParams, Filter)>) -> ApiResult {
    let (found, links) = inbox::page(&caller, &page, &filter, &Grouping::NONE).await?;
    let posts = Vec::from_iter(found.iter().filter_map(listed_post));
    let names = found.iter().flat_map(parties).collect();
    let (statuses, accounts) = caller.statuses_with(&posts, names).await?;
    let accounts = with_applicants(accounts, &found, &caller.base)?;
    let mut statuses = statuses.iter().map(Option::as_deref);
    let entity = |one: &Notification| with_status(one, &accounts, one.post.as_ref().and_then(|_| statuses.next()?));
    let entities = Vec::from_iter(found.iter().filter_map(entity));
    Ok(with_links(json_sized(&entities, entities.len() * ENTITY_BYTES)?, &caller, &uri, links))
}

async fn read(User(caller): User, Path(id): Path<String>) -> ApiResult {
    let timestamp = ids::timestamp(&id).ok_or_else(ApiError::not_found)?;
    let one = inbox::find(&caller, timestamp).await?.ok_or_else(ApiError::not_found)?;
    let accounts = with_applicants(caller.accounts(names([&one])).await?, [&one], &caller.base)?;
    json(&notification(&one, &accounts, &caller.base))
}

async fn unread_count(User(caller): User, Params((page, filter)): Params<(PageParams, Filter)>) -> ApiResult {
    json(&json!({"count": inbox::unread_count(&caller, &page, &filter, &Grouping::NONE).await?}))
}

async fn dismiss(User(caller): User, Path(id): Path<String>) -> ApiResult {
    let timestamp = ids::timestamp(&id).ok_or_else(ApiError::not_found)?;
    let one = inbox::find(&caller, timestamp).await?.ok_or_else(ApiError::not_found)?;
    inbox::dismiss(&caller, &[one]).await.map(|()| empty_object())
}

/// Hides all current notifications.
async fn clear(User(caller): User) -> ApiResult {
    let before = first_of(Hlc(Window::open(&caller.client).await?.newest.0.saturating_add(1)));
    if let Some(newest) = caller.client.notifications(ReadOnes::Included, before).await?.0.first() {
        set_text(&caller.client, Collection::NotificationsCleared, &ids::of_timestamp(newest.timestamp.hlc)).await?;
    }
    Ok(empty_object())
}
