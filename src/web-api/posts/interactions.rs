//! Interactions with a status: favourites, boosts, bookmarks and pins.

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;

use crate::common::commands::{perform, post_ref, read_scope, returned_post};
use crate::common::paging::PageParams;
use crate::common::posts::{at, find, status_response};
use crate::common::users::related_response;
use crate::common::writes::toggle;
use gaggle_client::v2::{Action, Collection, Operation, PostView, RecordKey, Related, Value, Visibility, reads};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

pub(crate) fn routes() -> ApiRoutes {
    let set = |collection: Collection, value: Value| move |user, id| mark(user, id, collection, value);
    let users = |collection: Collection| move |caller, id, uri, page| marked_by(caller, id, uri, page, collection);
    ApiRoutes::new()
        .post("/api/v1/statuses/{id}/favourite", Scope("write:favourites"), set(Collection::Like, Value::On))
        .in_one_call()
        .post("/api/v1/statuses/{id}/unfavourite", Scope("write:favourites"), set(Collection::Like, Value::Off))
        .in_one_call()
        .post("/api/v1/statuses/{id}/reblog", Scope("write:statuses"), boost)
        .post("/api/v1/statuses/{id}/unreblog", Scope("write:statuses"), set(Collection::Boost, Value::Off))
        .post("/api/v1/statuses/{id}/bookmark", Scope("write:bookmarks"), set(Collection::Bookmark, Value::On))
        .in_one_call()
        .post("/api/v1/statuses/{id}/unbookmark", Scope("write:bookmarks"), set(Collection::Bookmark, Value::Off))
        .post("/api/v1/statuses/{id}/mute", Scope("write:mutes"), |user, id| mute_thread(user, id, Value::On))
        .post("/api/v1/statuses/{id}/unmute", Scope("write:mutes"), |user, id| mute_thread(user, id, Value::Off))
        .post("/api/v1/statuses/{id}/pin", Scope("write:accounts"), set(Collection::Pin, Value::On))
        .post("/api/v1/statuses/{id}/unpin", Scope("write:accounts"), set(Collection::Pin, Value::Off))
        .get("/api/v1/statuses/{id}/favourited_by", Scope("read:statuses read:accounts"), users(Collection::Like))
        .get("/api/v1/statuses/{id}/reblogged_by", Scope("read:statuses read:accounts"), users(Collection::Boost))
}

/// Sets or clears a mark on a post, and responds with the updated post.
async fn mark(User(caller): User, Path(id): Path<String>, collection: Collection, value: Value) -> ApiResult {
    let outcome = perform(&caller, Action::Mark(post_ref(&id)?, read_scope(&caller), collection, value)).await?;
    status_response(&caller, &returned_post(&caller, outcome).await?).await
}

/// Mutes the topmost existing ancestor of a post, or unmutes all of its ancestors.
async fn mute_thread(User(caller): User, Path(id): Path<String>, value: Value) -> ApiResult {
    let post = find(&caller.client, &id).await?;
    caller.check_read_scope(&post)?;
    let mut chain = caller.client.read(reads::posts::ancestors(post.post_id())).await?;
    let set = |id| Operation::set_post(Collection::MutedThread, id, value.clone());
    if value == Value::Off {
        let muted = caller.client.own_records(Collection::MutedThread).await?;
        // Another host may hold a mute of the topmost post.
        let top = chain.last().cloned();
        chain.retain(|id| {
            Some(id) == top.as_ref()
                || muted.iter().any(|(key, ..)| matches!(key, RecordKey::Post(known) if known == id))
        });
        chain.reverse();
        caller.client.write_in_batches(chain.into_iter().map(set).collect()).await?;
        return updated(&caller, &post).await;
    }
    while let Some(id) = chain.pop() {
        match toggle(&caller.client, set(id)).await {
            Ok(_) => break,
            Err(error) if chain.is_empty() || !error.is_client_error() => return Err(error),
            Err(_) => {}
        }
    }
    updated(&caller, &post).await
}

async fn updated(caller: &Caller, post: &PostView) -> ApiResult {
    status_response(caller, &at(&caller.client, post.details.created).await?.ok_or_else(ApiError::not_found)?).await
}

#[derive(Deserialize)]
struct BoostParams {
    visibility: Option<Visibility>,
}

/// Boosts a post, and responds with the boost.
async fn boost(User(caller): User, Path(id): Path<String>, Params(params): Params<BoostParams>) -> ApiResult {
    let outcome = perform(&caller, Action::Boost(post_ref(&id)?, read_scope(&caller), params.visibility)).await?;
    let returned = match returned_post(&caller, outcome).await {
        // An undo has followed the first attempt.
        Err(error) if error.is_not_found() => find(&caller.client, &id).await?,
        returned => returned?,
    };
    status_response(&caller, &returned).await
}

/// The accounts that have favourited or boosted a post.
async fn marked_by(
    caller: Caller,
    Path(id): Path<String>,
    uri: Uri,
    Params(page): Params<PageParams>,
    collection: Collection,
) -> ApiResult {
    let post = find(&caller.client, &id).await?.post_id();
    related_response(&caller, &uri, &page, Related::ToPost(post, collection)).await
}
