//! The queue of appeals.

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;

use crate::admin::listing;
use crate::common::paging::PageParams;
use gaggle_base::time::Hlc;
use gaggle_client::v2::strike::{Decision, StrikeView};
use gaggle_client::v2::{Collection, Operation, RecordKey, TimeRange, Value, operator_id, reads};
use gaggle_web::entities::strike::strike;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::response::empty_object;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Event, Moderator, Staff};

pub(super) fn routes() -> ApiRoutes {
    let decide = |verdict: Verdict| move |staff, id| decide(staff, id, verdict);
    ApiRoutes::new()
        .get("/api/gaggle/admin/appeals", Scope("admin:read"), list)
        .post("/api/gaggle/admin/appeals/{id}/approve", Scope("admin:write"), decide(Verdict::Approve))
        .post("/api/gaggle/admin/appeals/{id}/reject", Scope("admin:write"), decide(Verdict::Reject))
}

#[derive(Clone, Copy, PartialEq)]
enum Verdict {
    Approve,
    Reject,
}

#[derive(Deserialize)]
struct Filter {
    resolved: Option<bool>,
}

async fn list(
    Moderator(staff): Moderator,
    uri: Uri,
    Params((params, filter)): Params<(PageParams, Filter)>,
) -> ApiResult {
    let range = listing::range(&params);
    let page = staff.read(reads::standing::appeals(Some(filter.resolved != Some(true)), range)).await?;
    let visible = page.found.iter().filter(|(_, view)| staff.may_decide_about(view.strike.account));
    listing::respond(&staff, &uri, range, &page, &Vec::from_iter(visible.map(|(_, view)| strike(view))))
}

/// The appeal against the strike with this id. Moderators do not decide their own.
async fn find(staff: &Staff, id: &str) -> ApiResult<StrikeView> {
    let key = id.parse().map_err(|_| ApiError::not_found())?;
    let filed = reads::records::of_account(operator_id(), Collection::Appeal, RecordKey::Id(key));
    let (Hlc(at), _) = staff.operator().read(filed).await?.ok_or_else(ApiError::not_found)?;
    let range =
        TimeRange { after: Some(Hlc(at.saturating_sub(1))), before: Some(Hlc(at.saturating_add(1))), ..TimeRange::ALL };
    let mut found = staff.read(reads::standing::appeals(None, range)).await?.found.into_iter().map(|(_, view)| view);
    found.find(|view| view.key == key && staff.may_decide_about(view.strike.account)).ok_or_else(ApiError::not_found)
}

/// An approval ends the cause of its strike in the same transaction. It may follow a rejection.
async fn decide(Moderator(staff): Moderator, Path(id): Path<String>, verdict: Verdict) -> ApiResult {
    let view = find(&staff, &id).await?;
    let is_approved = verdict == Verdict::Approve;
    match view.is_approved {
        Some(earlier) if earlier == is_approved => return Ok(empty_object()),
        Some(true) => return Err(ApiError::unprocessable("This appeal is already approved")),
        Some(false) | None => {}
    }
    let account = view.strike.account;
    let decision = Decision { is_approved, base: staff.caller.public_base().to_owned() };
    let locked = reads::standing::locked(vec![account]);
    if is_approved && view.suspends() && !staff.operator().read(locked).await?.is_empty() {
        return Err(ApiError::unprocessable("This account is locked, so a thief may have appealed. Unlock it first"));
    }
    let mut ops = vec![Operation::set(Collection::AppealDecision, RecordKey::Id(view.key), Value::of(&decision))];
    let lifted = view.strike.sanction(format!("~{account}")).filter(|_| is_approved && view.is_in_force);
    // The primary ends a cause itself, but a removed post has none.
    let lifted = lifted.filter(|(collection, _)| *collection == Collection::Remove);
    ops.extend(lifted.map(|(collection, key)| Operation::set(collection, key, Value::Off)));
    let event = Event::new(if is_approved { "approve_appeal" } else { "reject_appeal" }).account(account);
    staff.act_all(vec![event], ops).await?;
    staff.caller.gateway.forget(&view.name);
    Ok(empty_object())
}
