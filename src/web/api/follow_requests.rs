//! Follow requests to a locked account.

use axum::extract::Path;
use axum::http::Uri;
use axum::routing::{get, post};

use crate::api::common::paging::PageParams;
use crate::api::common::users::{related_response, relationship_response, relationship_with, user_ref};
use crate::api::common::writes::toggle;
use crate::error::{ApiError, ApiResult};
use crate::params::Params;
use crate::server::caller::User;
use crate::server::state::Routes;
use gaggle_client::v2::{FollowState, Operation, Related};

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/api/v1/follow_requests", get(list))
        .route("/api/v1/follow_requests/{id}/authorize", post(|user, id| decide(user, id, Operation::approve_follower)))
        .route("/api/v1/follow_requests/{id}/reject", post(|user, id| decide(user, id, Operation::RemoveFollower)))
}

async fn list(User(caller): User, uri: Uri, Params(page): Params<PageParams>) -> ApiResult {
    related_response(&caller, &uri, &page, Related::FollowRequests).await
}

/// Writes the decision on a pending request, and responds with the new relationship.
async fn decide(User(caller): User, Path(id): Path<String>, decision: fn(String) -> Operation) -> ApiResult {
    let name = user_ref(&id)?;
    // Otherwise rejecting from a stale list would remove a follower who has been accepted since.
    if relationship_with(&caller, &name).await?.incoming != FollowState::Requested {
        return Err(ApiError::not_found());
    }
    toggle(&caller.client, decision(name.clone())).await?;
    caller.gateway.forget(&caller.me()?.name);
    relationship_response(&caller, &name).await
}
