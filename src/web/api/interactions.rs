//! Interactions with a status: favourites, boosts, bookmarks and pins.

use axum::extract::Path;
use axum::http::Uri;
use axum::routing::{get, post};
use serde::Deserialize;

use crate::client::{PostList, Related, Setting, ShownPost, Value, WriteOp};
use crate::time::Hlc;
use crate::web::api::common::paging::{Page, PageParams};
use crate::web::api::common::posts::{at, find, is_unlisted, scan, status_response};
use crate::web::api::common::users::related_response;
use crate::web::api::common::writes::toggle;
use crate::web::error::{ApiError, ApiResult};
use crate::web::params::Params;
use crate::web::server::caller::{Caller, User};
use crate::web::server::state::Routes;

pub(super) fn routes() -> Routes {
    let set = |setting: Setting, value: Value| post(move |user, id| mark(user, id, setting, value));
    let users = |setting: Setting| get(move |caller, id, uri, page| marked_by(caller, id, uri, page, setting));
    Routes::new()
        .route("/api/v1/statuses/{id}/favourite", set(Setting::Like, Value::On))
        .route("/api/v1/statuses/{id}/unfavourite", set(Setting::Like, Value::Off))
        .route("/api/v1/statuses/{id}/reblog", post(boost))
        .route("/api/v1/statuses/{id}/unreblog", set(Setting::Boost, Value::Off))
        .route("/api/v1/statuses/{id}/bookmark", set(Setting::Bookmark, Value::On))
        .route("/api/v1/statuses/{id}/unbookmark", set(Setting::Bookmark, Value::Off))
        .route("/api/v1/statuses/{id}/pin", set(Setting::Pin, Value::On))
        .route("/api/v1/statuses/{id}/unpin", set(Setting::Pin, Value::Off))
        .route("/api/v1/statuses/{id}/favourited_by", users(Setting::Like))
        .route("/api/v1/statuses/{id}/reblogged_by", users(Setting::Boost))
}

/// Sets or clears a mark on a post, and responds with the updated post.
async fn mark(User(caller): User, Path(id): Path<String>, setting: Setting, value: Value) -> ApiResult {
    let post = find(&caller.client, &id).await?;
    toggle(&caller.client, WriteOp::set_post(setting, post.post_id(), value)).await?;
    updated(&caller, &post).await
}

async fn updated(caller: &Caller, post: &ShownPost) -> ApiResult {
    status_response(caller, &at(&caller.client, post.details.made).await?.ok_or_else(ApiError::not_found)?).await
}

#[derive(Deserialize)]
struct BoostParams {
    visibility: Option<String>,
}

/// Boosts a post, and responds with the boost.
async fn boost(User(caller): User, Path(id): Path<String>, Params(params): Params<BoostParams>) -> ApiResult {
    params.visibility.as_deref().map(is_unlisted).transpose()?;
    let post = find(&caller.client, &id).await?;
    let boost = match toggle(&caller.client, WriteOp::set_post(Setting::Boost, post.post_id(), Value::On)).await? {
        Some(timestamp) => at(&caller.client, timestamp).await,
        None => earlier_boost(&caller, &post).await,
    };
    match boost {
        Ok(Some(boost)) => status_response(&caller, &boost).await,
        // The boost has another timestamp if a host that crashed had accepted it too.
        Ok(None) | Err(_) => updated(&caller, &post).await,
    }
}

/// The user's existing boost of a post.
async fn earlier_boost(caller: &Caller, post: &ShownPost) -> ApiResult<Option<ShownPost>> {
    let me = &caller.me()?.name;
    let is_it = |one: &ShownPost| one.details.boosted_by.as_ref() == Some(me) && one.post_id() == post.post_id();
    let page = Page::between(post.details.made, Hlc(u64::MAX), 1);
    Ok(scan(caller, &page, &[PostList::Profile(me.clone())], is_it).await?.posts.pop())
}

/// The accounts that have favourited or boosted a post.
async fn marked_by(
    caller: Caller,
    Path(id): Path<String>,
    uri: Uri,
    Params(page): Params<PageParams>,
    setting: Setting,
) -> ApiResult {
    let post = find(&caller.client, &id).await?.post_id();
    related_response(&caller, &uri, &page, Related::ToPost(post, setting)).await
}
