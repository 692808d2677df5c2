//! An account's warnings, and withdrawing one.

use axum::extract::Path;

use crate::admin::listing::find_account;
use gaggle_base::capability;
use gaggle_client::v2::strike::{Decision, StrikeView};
use gaggle_client::v2::{Collection, Operation, RecordKey, Value, reads};
use gaggle_web::entities::strike::strike;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Event, Moderator, Staff};

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new().get("/api/gaggle/admin/accounts/{id}/warnings", Scope("admin:read:accounts"), list).delete(
        "/api/gaggle/admin/accounts/{id}/warnings/{warning}",
        Scope("admin:write:accounts"),
        withdraw,
    )
}

/// Moderators do not decide about their own.
async fn of_account(staff: &Staff, id: &str) -> ApiResult<Vec<StrikeView>> {
    let account = find_account(staff, id).await?.profile.user;
    if !staff.may_decide_about(account) {
        return Ok(Vec::new());
    }
    staff.caller.require(capability::CASE_DETAILS).await?;
    Ok(staff.operator().read(reads::standing::warnings(account)).await?)
}

async fn list(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    json(&Vec::from_iter(of_account(&staff, &id).await?.iter().map(strike)))
}

/// Ends a warning as an approved appeal does, and takes its notification back.
async fn withdraw(Moderator(staff): Moderator, Path((id, warning)): Path<(String, String)>) -> ApiResult {
    let found = of_account(&staff, &id).await?.into_iter().find(|one| one.key.to_string() == warning);
    let found = found.ok_or_else(ApiError::not_found)?;
    if found.is_in_force {
        let decision = Decision { is_approved: true, base: staff.caller.public_base().to_owned() };
        let writes = [(Collection::AppealDecision, Value::of(&decision)), (Collection::Warning, Value::Off)];
        let ops = writes.map(|(collection, value)| Operation::set(collection, RecordKey::Id(found.key), value));
        staff.act_all(vec![Event::new("withdraw_warning").account(found.strike.account)], ops.into()).await?;
    }
    Ok(empty_object())
}
