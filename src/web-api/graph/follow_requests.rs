//! Follow requests to a locked account.

use axum::extract::Path;
use axum::http::Uri;

use crate::common::paging::PageParams;
use crate::common::users::{related_response, relationship_response, relationship_with, user_ref};
use crate::common::writes::toggle;
use gaggle_client::v2::{FollowState, Operation, Related};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::User;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/follow_requests", Scope("read:follows"), list)
        .post("/api/v1/follow_requests/{id}/authorize", Scope("write:follows"), |user, id| {
            decide(user, id, Operation::approve_follower)
        })
        .post("/api/v1/follow_requests/{id}/reject", Scope("write:follows"), |user, id| {
            decide(user, id, Operation::RemoveFollower)
        })
}

async fn list(User(caller): User, uri: Uri, Params(page): Params<PageParams>) -> ApiResult {
    related_response(&caller, &uri, &page, Related::FollowRequests).await
}

/// Writes the decision on a pending request, and responds with the new relationship.
async fn decide(User(caller): User, Path(id): Path<String>, decision: fn(String) -> Operation) -> ApiResult {
    let name = user_ref(&id)?;
    // Otherwise rejecting from a stale list would remove a follower who has been accepted since.
    let is_pending = relationship_with(&caller, &name).await?.incoming == FollowState::Requested;
    if !is_pending && !caller.client.is_retry().await? {
        return Err(ApiError::not_found());
    }
    toggle(&caller.client, decision(name.clone())).await?;
    caller.gateway.forget(&caller.me()?.name);
    relationship_response(&caller, &name).await
}
