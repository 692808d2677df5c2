//! What lets a person in: a password, and the keys of machines, browsers and apps. Apps have no word for it, so the page has its own
//! addresses. Only a browser in which the person logged in may use them: an app that may write must not be able to keep the account.

use axum::extract::Path;
use axum::http::{HeaderMap, StatusCode, header};
use serde_json::json;

use crate::client::{AckLevel, PASSWORD_CHARS_MIN, Setting, Value, WriteOp};
use crate::convert::to_usize;
use crate::id::UserId;
use crate::web::caller::{self, Caller};
use crate::web::entities;
use crate::web::error::{ApiError, ApiResult};
use crate::web::oauth;
use crate::web::params::Params;
use crate::web::tokens::Token;

/// The token of a browser in which the person logged in.
fn browsers_token(caller: &Caller) -> ApiResult<&Token> {
    let refusal = || ApiError::new(StatusCode::FORBIDDEN, "log in again on the page of this service to do this");
    caller.token.as_ref().filter(|token| token.scopes.account).ok_or_else(refusal)
}

/// `GET /api/gaggle/access`
pub(super) async fn read(caller: Caller) -> ApiResult {
    let mine = UserId::of(&browsers_token(&caller)?.key());
    let has_password = !caller.client.own_text(Setting::Password).await?.is_empty();
    let devices = caller.client.devices().await?.into_iter().map(|device| {
        let (id, added) = (device.key.to_string(), entities::time(device.added));
        json!({"id": id, "name": device.name, "added": added, "this": device.key == mine})
    });
    caller::json(&json!({"password": has_password, "devices": devices.collect::<Vec<_>>()}))
}

/// `POST /api/gaggle/password`
pub(super) async fn set_password(caller: Caller, params: Params) -> ApiResult {
    let token = browsers_token(&caller)?;
    let password = params.required("password")?;
    check_length(password)?;
    check_current(&caller, token, &params).await?;
    let proof = oauth::stretch(&caller.door, caller.payer, &caller.me()?.name, password).await?;
    caller.client.write(WriteOp::set_password(proof.as_str()).map_err(ApiError::unreadable)?).await?;
    Ok(caller::empty())
}

/// Refuses whoever does not know the present password, if there is one: a phone that was stolen must not be enough to keep the account.
async fn check_current(caller: &Caller, token: &Token, params: &Params) -> ApiResult<()> {
    caller.door.budgets.new_password(token.key())?;
    let current = caller.client.own_text(Setting::Password).await?;
    if current.is_empty() {
        return Ok(());
    }
    let current = WriteOp::set_own(Setting::Password, Value::Text(current.parse().map_err(ApiError::unreadable)?));
    // The new one is the present one already if the answer to an earlier attempt was lost.
    for shown in ["current_password", "password"].into_iter().filter_map(|name| params.filled(name)) {
        let proof = oauth::stretch(&caller.door, caller.payer, &caller.me()?.name, shown).await?;
        if WriteOp::set_password(proof.as_str()).is_ok_and(|shown| shown == current) {
            return Ok(());
        }
    }
    let help = caller.door.topology.web.contact.as_deref().unwrap_or("whoever runs this service");
    Err(ApiError::unprocessable(format!(
        "The current password is wrong. If you have forgotten it, set a new one with `gaggle password` on a machine where you are \
         logged in, or ask {help}."
    )))
}

/// Refuses a new password that is too short.
pub(super) fn check_length(password: &str) -> ApiResult<()> {
    let message = format!("Validation failed: Password is too short (minimum is {PASSWORD_CHARS_MIN} characters)");
    let is_long = password.chars().count() >= PASSWORD_CHARS_MIN;
    is_long.then_some(()).ok_or_else(|| ApiError::unprocessable(message))
}

/// `DELETE /api/gaggle/access/:id`: shuts out a machine, a browser or an app.
pub(super) async fn revoke(caller: Caller, Path(id): Path<String>) -> ApiResult {
    browsers_token(&caller)?;
    let devices = caller.client.devices().await?;
    let device = devices.iter().find(|device| device.key.to_string() == id).ok_or_else(ApiError::not_found)?;
    let written = caller.client.write(WriteOp::revoke_device(device.key)).ack(AckLevel::All).await?;
    caller.door.forget(&caller.me()?.name);
    caller::json(&json!({"is_everywhere": to_usize(written.copies) >= caller.door.topology.hosts.len()}))
}

/// `DELETE /api/gaggle/account`: ends it, with all posts.
pub(super) async fn delete_account(caller: Caller, params: Params) -> ApiResult {
    check_current(&caller, browsers_token(&caller)?, &params).await?;
    caller.client.delete_account().await?;
    caller.door.forget(&caller.me()?.name);
    Ok(caller::empty())
}

/// What a browser is called in the list, by what it says of itself: `Firefox on Linux`.
pub(super) fn browser_name(headers: &HeaderMap) -> String {
    let agent = headers.get(header::USER_AGENT).and_then(|agent| agent.to_str().ok()).unwrap_or_default();
    let first =
        |names: &[(&str, &'static str)]| names.iter().find(|(mark, _)| agent.contains(mark)).map(|(_, name)| *name);
    // Most browsers name others, too, and the one they are first: the order counts.
    let browsers =
        [("Edg", "Edge"), ("OPR", "Opera"), ("Firefox", "Firefox"), ("Chrom", "Chrome"), ("Safari", "Safari")];
    let systems = [
        ("iPhone", "iPhone"),
        ("iPad", "iPad"),
        ("Android", "Android"),
        ("Windows", "Windows"),
        ("Mac", "Mac"),
        ("Linux", "Linux"),
    ];
    let browser = first(&browsers).unwrap_or("Browser");
    first(&systems).map_or_else(|| browser.to_owned(), |system| format!("{browser} on {system}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_browser_is_named_by_what_it_is() {
        for (agent, name) in [
            ("Mozilla/5.0 (X11; Linux x86_64; rv:133.0) Gecko/20100101 Firefox/133.0", "Firefox on Linux"),
            (
                "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0 Mobile Safari/537.36",
                "Chrome on Android",
            ),
            (
                "Mozilla/5.0 (iPhone; CPU iPhone OS 18_1 like Mac OS X) AppleWebKit/605.1.15 Version/18.1 Safari/604.1",
                "Safari on iPhone",
            ),
            ("curl/8", "Browser"),
        ] {
            let headers = HeaderMap::from_iter([(header::USER_AGENT, agent.parse().unwrap())]);
            assert_eq!(browser_name(&headers), name);
        }
    }
}
