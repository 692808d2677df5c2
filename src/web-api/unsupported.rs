//! Endpoints of features that Gaggle does not have. Lists that apps load on their own return `[]`, so that the apps keep
//! working. Anything that a user asks for explicitly gets an error that names the feature.

use axum::extract::Path;

use crate::common::users;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::response::{empty_list, empty_object};
use gaggle_web::server::caller::{Caller, User};
use gaggle_web::server::routing::{get, post};
use gaggle_web::server::state::Routes;

/// Lists that anyone may read. All paths here are relative to `/api/`.
const PUBLIC_LISTS: &[&str] = &["v1/instance/domain_blocks", "v1/instance/languages"];

/// Lists that need a user, each with the feature to name if an app tries to add to it.
const USER_LISTS: &[(&str, Option<&str>)] = &[("v1/domain_blocks", Some("domain blocks"))];

/// Lists that belong to an account.
const ACCOUNT_LISTS: &[&str] = &["identity_proofs"];

/// Actions that a user can POST.
const ACTIONS: &[(&str, &str)] = &[("v1/statuses/{id}/translate", "translations")];

pub(super) fn routes() -> Routes {
    let mut routes = Routes::new().route("/api/v1/instance/translation_languages", get(async || empty_object()));
    for path in PUBLIC_LISTS {
        routes = routes.route(&format!("/api/{path}"), get(async || empty_list()));
    }
    for (path, feature) in USER_LISTS {
        let list = get(async |_: User| empty_list());
        let methods = match feature {
            Some(feature) => list.merge(post(async move || ApiError::unsupported(feature))),
            None => list,
        };
        routes = routes.route(&format!("/api/{path}"), methods);
    }
    for list in ACCOUNT_LISTS {
        routes = routes.route(&format!("/api/v1/accounts/{{id}}/{list}"), get(account_list));
    }
    for (path, feature) in ACTIONS {
        routes =
            routes.route(&format!("/api/{path}"), post(move |_: User| async move { ApiError::unsupported(feature) }));
    }
    routes
}

async fn account_list(caller: Caller, Path(id): Path<String>) -> ApiResult {
    users::find(&caller, &id).await.map(|_| empty_list())
}
