//! Endpoints of features that Gaggle does not have. Lists that apps load on their own return `[]`, so that the apps keep
//! working. Anything that a user asks for explicitly gets an error that names the feature.

use axum::extract::Path;

use crate::common::users;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::response::{empty_list, empty_object};
use gaggle_web::server::api_routes::{ApiRoutes, NO_USER, Public, Scope};
use gaggle_web::server::caller::{Caller, User};

pub(super) fn routes() -> ApiRoutes {
    let translate = async |_: User| ApiError::unsupported("translations");
    ApiRoutes::new()
        .get("/api/v1/accounts/{id}/identity_proofs", Public("read:accounts"), account_list)
        .get("/api/v1/instance/languages", NO_USER, async || empty_list())
        .get("/api/v1/instance/translation_languages", NO_USER, async || empty_object())
        .post("/api/v1/statuses/{id}/translate", Scope("read:statuses"), translate)
}

async fn account_list(caller: Caller, Path(id): Path<String>) -> ApiResult {
    users::find(&caller, &id).await.map(|_| empty_list())
}
