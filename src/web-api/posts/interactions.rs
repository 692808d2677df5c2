//! Interactions with a status: favourites, boosts, bookmarks and pins.

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;

use crate::common::commands::{perform, post_ref, read_scope, returned_post};
use crate::common::paging::{Page, PageParams};
use crate::common::posts::{at, find, scan, status_response};
use crate::common::users::related_response;
use crate::common::writes::toggle;
use gaggle_base::time::Hlc;
use gaggle_client::v2::{
    Action, Collection, Operation, PostView, RecordKey, Related, Timeline, Value, Visibility, reads,
};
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
    if chain.is_empty() {
        // The cluster is too old, and rejects the write.
        chain.push(post.post_id());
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
    let post = find(&caller.client, &id).await?;
    caller.check_read_scope(&post)?;
    match params.visibility.filter(|wanted| wanted.is_restricted() && *wanted > post.visibility()) {
        Some(Visibility::Private) => caller.client.require(gaggle_base::capability::NARROW_AUDIENCES).await?,
        Some(_) => return Err(ApiError::unsupported("direct boosts")),
        None => {}
    }
    let on = Operation::set_post(Collection::Boost, post.post_id(), Value::On);
    // The visibility comes first, so that no host shows another boost as public. A repeat keeps that of the first boost.
    let is_repeat = post.details.marks.contains(&Collection::Boost);
    let mut ops = vec![on];
    if !post.visibility().is_restricted() {
        // A repeat has the same steps as a first boost, so that a retry finds both of them.
        ops.insert(
            0,
            if is_repeat {
                kept_visibility(&caller, &post).await?
            } else {
                boost_visibility(&post, params.visibility)?
            },
        );
    }
    caller.client.write_all(ops).await?;
    let boost = match boosted_at(&caller, &post).await.filter(|_| !is_repeat) {
        Some(timestamp) => at(&caller.client, timestamp).await,
        None => earlier_boost(&caller, &post).await,
    };
    match boost {
        Ok(Some(boost)) => status_response(&caller, &boost).await,
        // The boost has another timestamp if a host that crashed had accepted it too.
        Ok(None) | Err(_) => updated(&caller, &post).await,
    }
}

/// The write that gives a boost of a post its visibility, if that differs from the post.
fn boost_visibility(post: &PostView, wanted: Option<Visibility>) -> ApiResult<Operation> {
    let value = match wanted.filter(|wanted| *wanted != post.visibility()) {
        Some(wanted) => Value::Text(wanted.name().parse().map_err(ApiError::internal)?),
        // An earlier boost may have left a value.
        None => Value::Off,
    };
    Ok(Operation::set_post(Collection::BoostVisibility, post.post_id(), value))
}

/// The write that leaves the visibility of the user's boost as it is.
async fn kept_visibility(caller: &Caller, post: &PostView) -> ApiResult<Operation> {
    boost_visibility(post, earlier_boost(caller, post).await?.and_then(|boost| boost.details.boost_visibility))
}

/// The timestamp of the user's boost of a post, if the cluster can look it up.
async fn boosted_at(caller: &Caller, post: &PostView) -> Option<Hlc> {
    let user = caller.me().ok()?.user;
    let key = RecordKey::Post(post.post_id());
    Some(caller.gateway.client().dated_account_record(user, Collection::Boost, key).await.ok()??.0)
}

/// The user's existing boost of a post.
async fn earlier_boost(caller: &Caller, post: &PostView) -> ApiResult<Option<PostView>> {
    let me = &caller.me()?.name;
    let is_it = |one: &PostView| one.details.boosted_by.as_ref() == Some(me) && one.post_id() == post.post_id();
    let page = Page::between(post.details.created, Hlc(u64::MAX), 1);
    Ok(scan(caller, &page, &[Timeline::Profile(me.clone())], is_it).await?.posts.pop())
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
