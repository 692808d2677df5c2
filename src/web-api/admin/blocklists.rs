//! Subscriptions to lists of blocked domains.

use axum::extract::Path;
use serde::Deserialize;

use super::domains::reload;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::federation::blocklists::{Blocklists, entity};
use gaggle_web::params::Params;
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Admin, Staff};

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/admin/blocklists", Scope("admin:read:domain_blocks"), list)
        .post("/api/gaggle/admin/blocklists", Scope("admin:write:domain_blocks"), subscribe)
        .post("/api/gaggle/admin/blocklists/refresh", Scope("admin:write:domain_blocks"), refresh)
        .delete("/api/gaggle/admin/blocklists/{id}", Scope("admin:write:domain_blocks"), unsubscribe)
}

fn lists(staff: &Staff) -> Blocklists<'_> {
    let gateway = &staff.caller.gateway;
    Blocklists { operator: staff.operator(), topology: &gateway.topology, settings: &gateway.settings }
}

async fn list(Admin(staff): Admin) -> ApiResult {
    let rules = staff.operator().domain_rules(None).await?;
    json(&Vec::from_iter(rules.lists.iter().map(|list| entity(&rules, &list.value))))
}

#[derive(Deserialize)]
struct ListParams {
    url: String,
}

async fn subscribe(Admin(staff): Admin, Params(ListParams { url }): Params<ListParams>) -> ApiResult {
    let (key, _) = Box::pin(lists(&staff).subscribe(&url, Some(staff.user))).await?;
    reload(&staff).await?;
    let rules = staff.operator().domain_rules(None).await?;
    json(&entity(&rules, &rules.list(key).ok_or_else(ApiError::not_found)?.value))
}

async fn refresh(Admin(staff): Admin) -> ApiResult {
    for known in staff.operator().blocklists().await? {
        Box::pin(lists(&staff).refresh(known.value)).await?;
    }
    reload(&staff).await?;
    list(Admin(staff)).await
}

async fn unsubscribe(Admin(staff): Admin, Path(id): Path<String>) -> ApiResult {
    let known = staff.operator().blocklists().await?.into_iter().find(|list| list.key.to_string() == id);
    lists(&staff).unsubscribe(&known.ok_or_else(ApiError::not_found)?.value, Some(staff.user)).await?;
    reload(&staff).await?;
    Ok(empty_object())
}
