//! Granting and revoking roles, and the offer to the first account of a new site.

use axum::extract::Path;
use serde::Deserialize;

use crate::admin::listing::find_account;
use crate::common::writes::toggle;
use gaggle_client::v2::{Collection, Operation, Profile, Role, Value};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::response::empty_object;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::User;
use gaggle_web::server::staff::{Admin, Staff};

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .post("/api/gaggle/admin/offer", Scope("admin:write"), accept)
        .delete("/api/gaggle/admin/offer", Scope("admin:write"), decline)
        .put("/api/gaggle/admin/roles/{id}", Scope("admin:write"), grant)
        .delete("/api/gaggle/admin/roles/{id}", Scope("admin:write"), revoke)
}

#[derive(Deserialize)]
struct GrantParams {
    role: Role,
}

async fn grant(Admin(staff): Admin, Path(id): Path<String>, Params(params): Params<GrantParams>) -> ApiResult {
    change(&staff, &id, Some(params.role)).await
}

async fn revoke(Admin(staff): Admin, Path(id): Path<String>) -> ApiResult {
    change(&staff, &id, None).await
}

async fn change(staff: &Staff, id: &str, role: Option<Role>) -> ApiResult {
    let profile = find_account(staff, id).await?.profile;
    // Otherwise the last admin could lock everybody out of the settings.
    if profile.user == staff.user {
        return Err(ApiError::unprocessable("You cannot change your own role. Ask another admin"));
    }
    set(staff, &profile, role).await
}

async fn set(staff: &Staff, profile: &Profile, role: Option<Role>) -> ApiResult {
    if profile.role != role {
        let (event, op) = Role::change(profile.user, role);
        staff.act(event, op).await?;
        staff.caller.gateway.forget(&profile.name);
    }
    Ok(empty_object())
}

async fn accept(User(caller): User) -> ApiResult {
    let me = caller.client.profile(None).await?;
    // An admin may be retrying.
    if me.admin_offer.is_none() && me.role != Some(Role::Admin) {
        return Err(ApiError::not_found());
    }
    set(&Staff { caller, user: me.user, role: Role::Admin }, &me, Some(Role::Admin)).await
}

async fn decline(User(caller): User) -> ApiResult {
    let me = caller.client.profile(None).await?;
    if me.admin_offer.is_some() {
        let op = Operation::set_account(Collection::AdminOffer, format!("~{}", me.user), Value::Off);
        toggle(&caller.gateway.client(), op).await?;
    }
    Ok(empty_object())
}
