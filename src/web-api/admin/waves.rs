//! Spam waves: listing them, and deciding on them.

use axum::extract::Path;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::admin::listing;
use gaggle_base::id::UserId;
use gaggle_client::v2::reads;
use gaggle_client::v2::wave::{Case, Selection};
use gaggle_web::entities::dates;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::jobs::bulk;
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Moderator, Staff};

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/admin/waves", Scope("admin:read"), list)
        .get("/api/gaggle/admin/waves/{id}", Scope("admin:read"), show)
        .post("/api/gaggle/admin/waves/{id}/suspend", Scope("admin:write"), suspend)
        .post("/api/gaggle/admin/waves/{id}/undo", Scope("admin:write"), undo)
        .post("/api/gaggle/admin/waves/{id}/dismiss", Scope("admin:write"), dismiss)
}

fn entity(case: &Case) -> Value {
    json!({
        "id": case.id.0.to_string(),
        "created_at": dates::wall_time(case.found),
        "state": case.state,
        "accounts": case.accounts,
        "posts": case.posts,
        "senders": case.names,
        "text": case.text,
        "held": case.is_held,
        "undoable": !case.suspensions.is_empty(),
        "remaining": case.remaining,
    })
}

#[derive(Deserialize)]
struct ListParams {
    state: Option<String>,
}

async fn list(Moderator(staff): Moderator, Params(params): Params<ListParams>) -> ApiResult {
    let selection = match params.state.as_deref() {
        None | Some("open") => Selection::Open,
        Some("all") => Selection::All,
        Some(_) => return Err(ApiError::invalid("state must be open or all")),
    };
    json(&Vec::from_iter(staff.read(reads::waves::cases(selection)).await?.iter().map(entity)))
}

async fn find(staff: &Staff, id: &str) -> ApiResult<Case> {
    staff
        .read(reads::waves::cases(Selection::One(listing::timestamp(id)?)))
        .await?
        .pop()
        .ok_or_else(ApiError::not_found)
}

async fn show(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    json(&entity(&find(&staff, &id).await?))
}

async fn suspend(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    let actions = staff.operator().suspend_wave(&find(&staff, &id).await?, Some(staff.user)).await?;
    advance(&staff, &id, actions).await
}

async fn undo(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    let actions = staff.operator().restore_wave(&find(&staff, &id).await?, Some(staff.user)).await?;
    advance(&staff, &id, actions).await
}

/// Begins the work of a decision, and responds with its case. A job does what remains.
async fn advance(staff: &Staff, id: &str, actions: Vec<UserId>) -> ApiResult {
    for action in actions {
        if !bulk::advance(&staff.caller.gateway, action).await?.is_finished {
            break;
        }
    }
    json(&entity(&find(staff, id).await?))
}

async fn dismiss(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    staff.caller.client.dismiss_wave(&find(&staff, &id).await?, Some(staff.user)).await?;
    json(&entity(&find(&staff, &id).await?))
}
