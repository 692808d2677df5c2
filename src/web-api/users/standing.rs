//! What moderators have decided about the user, and the user's appeals. A suspended user's browser may use these routes.

use axum::extract::Path;
use serde::Deserialize;
use serde_json::json;

use gaggle_base::{convert, limits};
use gaggle_client::v2::strike::{Appeal, StrikeView};
use gaggle_client::v2::{Collection, Operation, RecordKey, Value, reads};
use gaggle_web::entities::account::handle;
use gaggle_web::entities::strike::strike;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::params::Params;
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::Member;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new().get("/api/gaggle/standing", Scope("read"), read).post(
        "/api/gaggle/strikes/{id}/appeal",
        Scope("write"),
        appeal,
    )
}

async fn read(Member { caller, .. }: Member) -> ApiResult {
    let me = caller.me()?;
    let strikes = caller.client.read(reads::standing::strikes()).await?;
    json(&json!({
        "account_id": ids::of_user(me.user),
        "acct": handle(&me.name),
        "suspended": strikes.iter().any(StrikeView::suspends),
        "strikes": Vec::from_iter(strikes.iter().map(strike)),
    }))
}

#[derive(Deserialize)]
struct AppealParams {
    text: Option<String>,
}

async fn appeal(
    Member { caller, .. }: Member,
    Path(id): Path<String>,
    Params(params): Params<AppealParams>,
) -> ApiResult {
    let account = caller.me()?.user;
    let strikes = caller.client.read(reads::standing::strikes()).await?;
    let found = strikes.into_iter().find(|found| found.key.to_string() == id).ok_or_else(ApiError::not_found)?;
    let text = convert::plain(&params.text.unwrap_or_default()).trim().to_owned();
    let max = limits::POST_CHARS_MAX;
    if !(1..=max).contains(&text.chars().count()) {
        return Err(ApiError::invalid(format!("An appeal needs a text of at most {max} characters")));
    }
    let is_retry = found.appeal.is_some_and(|(_, filed)| filed == text);
    if !is_retry {
        let appeal = Value::of(&Appeal { account, text });
        caller.gateway.client().write(Operation::set(Collection::Appeal, RecordKey::Id(found.key), appeal)).await?;
    }
    Ok(empty_object())
}
