//! A user's password and devices, and account deletion. Mastodon has no API for these, so the web UI has its own routes.
//! Only a browser session may use them: an app with write access must not be able to take over the account.

use std::time::Duration;

use axum::extract::Path;
use axum::http::StatusCode;
use serde::Deserialize;
use serde_json::json;

use crate::common::deletion;
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_client::v2::access::Security;
use gaggle_client::v2::{Collection, Operation, Value, reads};
use gaggle_client::{AckLevel, password_spellings};
use gaggle_web::entities::dates::time;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::oauth::mail;
use gaggle_web::params::{Params, required};
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, Member};
use gaggle_web::server::passwords::check_length;
use gaggle_web::server::staff::Event;
use gaggle_web::sso;
use gaggle_web::token::{Token, code_of};

/// How long a login code is valid.
const CODE_LIFETIME: Duration = Duration::from_mins(10);

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/access", Scope("read"), read)
        .delete("/api/gaggle/access/{id}", Scope("write"), revoke)
        .delete("/api/gaggle/account", Scope("write"), delete_account)
        .post("/api/gaggle/password", Scope("write"), set_password)
        .post("/api/gaggle/access/code", Scope("write"), offer_code)
        .post("/api/gaggle/sso/link", Scope("write"), link_identity)
}

#[derive(Deserialize)]
pub(crate) struct Passwords {
    current_password: Option<String>,
    password: Option<String>,
}

/// The caller's token, which must be that of a browser session.
pub(crate) fn session_token(caller: &Caller) -> ApiResult<&Token> {
    let error = || ApiError::new(StatusCode::FORBIDDEN, "Log in to the web UI again to do this");
    caller.token.as_ref().filter(|token| token.is_session()).ok_or_else(error)
}

/// Lists the user's devices, and says what protects the account.
async fn read(caller: Caller) -> ApiResult {
    let mine = UserId::of(&session_token(&caller)?.key());
    let has_password = !caller.client.own_text(Collection::Password).await?.is_empty();
    let devices = caller.client.devices().await?.into_iter().map(|device| {
        let id = device.key.to_string();
        let added = time(device.added);
        json!({"id": id, "name": device.name, "added": added, "this": device.key == mine})
    });
    let Security { recovery_codes, email } = caller.client.read(reads::auth::security()).await?;
    let new_email = caller.gateway.client().read(reads::sign_up_guards::new_address(caller.me()?.user)).await?;
    // The cluster has checked the token only for the current address.
    let new_email = new_email.filter(|_| email.is_some());
    let unconfirmed = new_email.as_ref().or(email.as_ref()).filter(|email| email.confirmation.is_some());
    let is_unsent = match unconfirmed {
        Some(email) => mail::is_unsent(&caller.gateway.client(), caller.me()?.user, &email.address).await?,
        None => false,
    };
    let mut access = json!({
        "email_failed": is_unsent,
        "password": has_password,
        "devices": devices.collect::<Vec<_>>(),
        "totp": recovery_codes.map(|left| json!({"recovery_codes": left})),
        "email": email.map(|email| json!({"address": email.address, "confirmed": email.confirmation.is_none()})),
        "new_email": new_email.map(|email| email.address),
        "can_send_email": caller.gateway.settings.email.is_some(),
    });
    if caller.gateway.settings.sso.is_some() {
        let is_confirmed = sso::is_confirmed(&caller).await?;
        access["sso"] = json!({"linked": is_confirmed.is_some(), "confirmed": is_confirmed == Some(true)});
    }
    json(&access)
}

/// Creates a code for `gaggle login --code`, as `gaggle device add` does.
async fn offer_code(caller: Caller, Params(params): Params<Passwords>) -> ApiResult {
    check_current(&caller, session_token(&caller)?, &params).await?;
    let code = code_of(caller.random()?)?;
    let op = Operation::offer_code(&code, caller.client.time_in(CODE_LIFETIME)).map_err(ApiError::internal)?;
    caller.client.write(op).await?;
    json(&json!({"code": code}))
}

/// Begins to link the account to an identity at the provider for single sign-on.
async fn link_identity(caller: Caller, Params(params): Params<Passwords>) -> ApiResult {
    check_current(&caller, session_token(&caller)?, &params).await?;
    Box::pin(sso::begin_link(&caller)).await
}

async fn set_password(caller: Caller, Params(params): Params<Passwords>) -> ApiResult {
    let token = session_token(&caller)?;
    let password = required(params.password.as_ref(), "password")?;
    check_length(password)?;
    // If the response to an earlier attempt was lost, the new password is already the current one.
    let is_retry = caller.client.is_retry().await?;
    let shown = if is_retry { &params.password } else { &params.current_password };
    check_current(&caller, token, &Passwords { current_password: shown.clone(), password: None }).await?;
    if !is_retry && params.current_password == params.password {
        return Err(ApiError::invalid("The new password is the same as the current one. Choose another"));
    }
    let proof = caller.gateway.passwords.proof(caller.principal, &caller.me()?.name, password).await?;
    // The write also logs the other browsers out.
    let op = Operation::set_password(proof.as_str()).map_err(ApiError::bad_request)?;
    caller.client.write(op).ack(AckLevel::All).await?;
    caller.gateway.forget(&caller.me()?.name);
    Ok(empty_object())
}

/// Requires the current password, if there is one, so that a stolen phone is not enough to take over the account. A member of
/// single sign-on can log in at the provider again instead, and must if there is no password.
pub(crate) async fn check_current(caller: &Caller, token: &Token, params: &Passwords) -> ApiResult<()> {
    let is_confirmed = sso::is_confirmed(caller).await?;
    if is_confirmed == Some(true) {
        return Ok(());
    }
    caller.gateway.rate_limits.new_password(token.key())?;
    if let Some(typed) = &params.current_password {
        Box::pin(gaggle_web::oauth::former::rehash(&caller.gateway, caller.principal, &caller.me()?.name, typed))
            .await?;
    }
    let current = caller.client.own_text(Collection::Password).await?;
    if is_confirmed.is_some() && (current.is_empty() || params.current_password.is_none()) {
        let message = "Confirm that it is you first: log in with single sign-on again, from the settings of the web UI";
        return Err(ApiError::unprocessable(message).with_reason("needs-confirmation"));
    }
    if current.is_empty() {
        return Ok(());
    }
    let current =
        Operation::set_own(Collection::Password, Value::Text(current.parse().map_err(ApiError::bad_request)?));
    let current_spellings = params.current_password.as_deref().map(password_spellings).unwrap_or_default();
    for shown in &current_spellings {
        let proof = caller.gateway.passwords.proof(caller.principal, &caller.me()?.name, shown).await?;
        if Operation::set_password(proof.as_str()).is_ok_and(|shown| shown == current) {
            return Ok(());
        }
    }
    let help = caller.gateway.topology.web.contact.as_deref().unwrap_or("an administrator");
    Err(ApiError::unprocessable(format!(
        "The current password is wrong. If you have forgotten it, run `gaggle password` on a machine where you are logged \
         in, or contact {help}."
    )))
}

/// [`check_current`] for a request that apps may send too. Without a password, the account needs a browser session.
pub(crate) async fn confirm_password(caller: &Caller, current_password: Option<String>) -> ApiResult<()> {
    let token = match &caller.token {
        Some(token) if !caller.client.own_text(Collection::Password).await?.is_empty() => token,
        Some(_) | None => session_token(caller)?,
    };
    check_current(caller, token, &Passwords { current_password, password: None }).await
}

/// Revokes a device: a machine, a browser or an app.
async fn revoke(caller: Caller, Path(id): Path<String>) -> ApiResult {
    session_token(&caller)?;
    let devices = caller.client.devices().await?;
    let device = devices.iter().find(|device| device.key.to_string() == id).ok_or_else(ApiError::not_found)?;
    let written = caller.client.write(Operation::revoke_device(device.key)).ack(AckLevel::All).await?;
    caller.gateway.forget(&caller.me()?.name);
    json(&json!({"is_everywhere": to_usize(written.copies) >= caller.gateway.topology.hosts.len()}))
}

/// Deletes the account with all its posts.
async fn delete_account(Member { caller, is_suspended }: Member, Params(params): Params<Passwords>) -> ApiResult {
    check_current(&caller, session_token(&caller)?, &params).await?;
    if is_suspended {
        let operator = caller.gateway.client();
        let user = caller.me()?.user;
        let event = Event::new("delete_account").account(user).detail("at its user's request");
        operator.moderate(vec![event], deletion::order(&operator, user)).await?;
        operator.as_account(user).finish_deletion().await?;
    } else {
        caller.client.delete_account().await?;
    }
    caller.gateway.forget(&caller.me()?.name);
    Ok(empty_object())
}
