//! Endpoints of features that Gaggle does not have. Lists that apps load on their own return `[]`, so that the apps keep
//! working.

use axum::extract::Path;

use crate::common::users;
use gaggle_web::error::ApiResult;
use gaggle_web::response::empty_list;
use gaggle_web::server::api_routes::{ApiRoutes, NO_USER, Public};
use gaggle_web::server::caller::Caller;

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new().get("/api/v1/accounts/{id}/identity_proofs", Public("read:accounts"), account_list).get(
        "/api/v1/instance/languages",
        NO_USER,
        async || empty_list(),
    )
}

async fn account_list(caller: Caller, Path(id): Path<String>) -> ApiResult {
    users::find(&caller, &id).await.map(|_| empty_list())
}
