//! Spam waves: listing them, and deciding on them.

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::admin::listing;
use crate::common::paging::PageParams;
use gaggle_base::id::UserId;
use gaggle_client::v2::wave::{Case, Selection};
use gaggle_client::v2::{Value as Stored, reads};
use gaggle_web::entities::dates;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::jobs::bulk;
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Moderator, Staff};

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/admin/waves", Scope("admin:read"), list)
        .get("/api/gaggle/admin/waves/{id}", Scope("admin:read"), show)
        .get("/api/gaggle/admin/waves/{id}/senders", Scope("admin:read"), senders)
        .put("/api/gaggle/admin/waves/{id}/left_out/{account}", Scope("admin:write"), |staff, ids| {
            leave_out(staff, ids, Stored::On)
        })
        .delete("/api/gaggle/admin/waves/{id}/left_out/{account}", Scope("admin:write"), |staff, ids| {
            leave_out(staff, ids, Stored::Off)
        })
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
    let case = find(&staff, &id).await?;
    let mut entity = entity(&case);
    let targets = staff.read(reads::waves::senders(case.id)).await?;
    entity["follows"] = json!(staff.operator().count_follows(&targets).await?);
    json(&entity)
}

async fn senders(
    Moderator(staff): Moderator,
    Path(id): Path<String>,
    uri: Uri,
    Params(params): Params<PageParams>,
) -> ApiResult {
    let range = listing::range(&params);
    let page = staff.read(reads::waves::sender_page(find(&staff, &id).await?.id, range.before)).await?;
    let entities = page.found.iter().map(|(_, one)| {
        json!({
            "id": ids::of_user(one.user),
            "acct": one.name,
            "posts": one.posts,
            "text": one.text,
            "left_out": one.is_left_out,
            "suspended": one.is_suspended,
        })
    });
    listing::respond(&staff, &uri, range, &page, &Vec::from_iter(entities))
}

async fn leave_out(
    Moderator(staff): Moderator,
    Path((id, account)): Path<(String, String)>,
    value: Stored,
) -> ApiResult {
    let case = find(&staff, &id).await?;
    let sender = listing::find_account(&staff, &account).await?.profile.user;
    staff.caller.client.leave_out(&case, sender, value, Some(staff.user)).await?;
    show(Moderator(staff), Path(id)).await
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
