//! Relationships between the user and other accounts: follows, mutes and blocks. Following a locked account
//! creates a follow request, and unfollowing withdraws it.

use axum::extract::Path;
use axum::http::Uri;
use axum::routing::{get, post};
use serde::Deserialize;

use crate::client::v2::{Collection, Operation, Related, Value};
use crate::web::api::common::paging::PageParams;
use crate::web::api::common::users::{related_response, relationship_with, user_ref, user_refs};
use crate::web::api::common::writes::toggle;
use crate::web::entities::relationship::relationship;
use crate::web::error::ApiResult;
use crate::web::params::Params;
use crate::web::response::json;
use crate::web::server::caller::User;
use crate::web::server::state::Routes;

pub(super) fn routes() -> Routes {
    let set = |collection: Collection, value: Value| {
        post(move |user, id, options| {
            change(user, id, options, move |name| [Operation::set_account(collection, name, value)])
        })
    };
    Routes::new()
        .route("/api/v1/accounts/relationships", get(read))
        .route("/api/v1/accounts/{id}/follow", set(Collection::Follow, Value::On))
        .route("/api/v1/accounts/{id}/unfollow", set(Collection::Follow, Value::Off))
        .route("/api/v1/accounts/{id}/mute", set(Collection::Mute, Value::On))
        .route("/api/v1/accounts/{id}/unmute", set(Collection::Mute, Value::Off))
        .route("/api/v1/accounts/{id}/block", post(|user, id, options| change(user, id, options, Operation::block)))
        .route("/api/v1/accounts/{id}/unblock", set(Collection::Block, Value::Off))
        .route(
            "/api/v1/accounts/{id}/remove_from_followers",
            post(|user, id, options| change(user, id, options, |name| [Operation::RemoveFollower(name)])),
        )
        .route("/api/v1/mutes", get(|user, uri, page| list(user, uri, page, Collection::Mute)))
        .route("/api/v1/blocks", get(|user, uri, page| list(user, uri, page, Collection::Block)))
}

#[derive(Deserialize)]
struct Ids {
    #[serde(default)]
    id: Vec<String>,
    with_suspended: Option<bool>,
}

async fn read(User(caller): User, Params(Ids { id, with_suspended }): Params<Ids>) -> ApiResult {
    let mut found = Vec::new();
    for names in user_refs(&caller, &id)? {
        found.extend(caller.client.relationships(names).await?);
    }
    found.retain(|one| with_suspended == Some(true) || one.suspended != Some(true));
    json(&found.iter().map(relationship).collect::<Vec<_>>())
}

/// The accounts that the user has muted or blocked.
async fn list(User(caller): User, uri: Uri, Params(page): Params<PageParams>, collection: Collection) -> ApiResult {
    related_response(&caller, &uri, &page, Related::Of(None, collection)).await
}

/// The options of a follow or a mute have only their defaults. Reading them applies the rules of the route table.
#[derive(Deserialize)]
struct Options {}

/// Applies the writes for an account in order, and responds with the new relationship.
async fn change<const N: usize>(
    User(caller): User,
    Path(id): Path<String>,
    _: Params<Options>,
    writes: impl FnOnce(String) -> [Operation; N],
) -> ApiResult {
    let name = user_ref(&id)?;
    for write in writes(name.clone()) {
        toggle(&caller.client, write).await?;
    }
    caller.gateway.forget(&caller.me()?.name);
    json(&relationship(&relationship_with(&caller, &name).await?))
}
