//! A user's e-mail address, for logins, password resets and notices. Like the password, it is managed by browser sessions.
//! Only the app that has signed the user up may correct it, until it is confirmed.

use serde::Deserialize;

use crate::auth::access::{Passwords, check_current, session_token};
use gaggle_base::id::UserId;
use gaggle_client::v2::access::EmailAddress;
use gaggle_client::v2::{Action, Collection, Operation, Value, reads};
use gaggle_client::{AckLevel, token_key};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::oauth::{mail, sign_up_guards};
use gaggle_web::params::Params;
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::Caller;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .put("/api/gaggle/email", Scope("write"), set)
        .delete("/api/gaggle/email", Scope("write"), remove)
        .post("/api/gaggle/email/confirm", Scope("write"), confirm)
        .post("/api/v1/emails/confirmations", Scope("write:accounts"), resend)
        .get("/api/v1/emails/check_confirmation", Scope("read:accounts"), check_confirmation)
}

#[derive(Deserialize)]
struct SetParams {
    email: String,
}

/// The address that is to replace the caller's confirmed one.
async fn new_address(caller: &Caller) -> ApiResult<Option<EmailAddress>> {
    Ok(caller.gateway.client().read(reads::sign_up_guards::new_address(caller.me()?.user)).await?)
}

async fn current_address(caller: &Caller) -> ApiResult<Option<EmailAddress>> {
    Ok(caller.client.read(reads::auth::security()).await?.email)
}

/// The write that discards an unconfirmed change, if there is one.
async fn discard_change(caller: &Caller) -> ApiResult<Vec<Operation>> {
    Ok(Vec::from_iter(new_address(caller).await?.map(|_| Operation::set_own(Collection::NewEmailAddress, Value::Off))))
}

/// Entering the confirmed address again cancels a change.
async fn set(caller: Caller, Params((params, passwords)): Params<(SetParams, Passwords)>) -> ApiResult {
    check_current(&caller, session_token(&caller)?, &passwords).await?;
    caller.gateway.settings.email.as_ref().ok_or_else(|| ApiError::unsupported("e-mail"))?;
    let address = mail::read_address(&params.email)?;
    let discard = discard_change(&caller).await?;
    let confirmed = EmailAddress { address, confirmation: None };
    if !discard.is_empty() && current_address(&caller).await?.as_ref() == Some(&confirmed) {
        caller.client.write_all(discard).await?;
        return Ok(empty_object());
    }
    send_confirmation(&caller, confirmed.address).await
}

async fn send_confirmation(caller: &Caller, address: String) -> ApiResult {
    let gateway = &caller.gateway;
    let user = caller.me()?.user;
    gateway.settings.email.as_ref().ok_or_else(|| ApiError::unsupported("e-mail"))?;
    // Each change sends an e-mail to any address, so it counts for the account: a new login would reset the token's limit.
    gateway.rate_limits.new_password(token_key(&format!("addresses of {user}")))?;
    sign_up_guards::check_address(gateway, user, &address).await?;
    mail::set_address(gateway, &caller.base, &caller.client, address, Vec::new()).await?;
    Ok(empty_object())
}

async fn remove(caller: Caller, Params(passwords): Params<Passwords>) -> ApiResult {
    check_current(&caller, session_token(&caller)?, &passwords).await?;
    let mut ops = discard_change(&caller).await?;
    ops.push(Operation::set_own(Collection::EmailAddress, Value::Off));
    caller.client.write_all(ops).await?;
    Ok(empty_object())
}

#[derive(Deserialize)]
struct ResendParams {
    email: Option<String>,
}

/// Sends another link for an account's first address.
async fn resend(caller: Caller, Params(ResendParams { email }): Params<ResendParams>) -> ApiResult {
    let user = caller.me()?.user;
    let unconfirmed = current_address(&caller).await?.filter(|current| current.confirmation.is_some());
    let unconfirmed = unconfirmed.ok_or_else(|| ApiError::unprocessable("No e-mail address awaits confirmation"))?;
    let address = email.as_deref().map_or_else(|| Ok(unconfirmed.address.clone()), mail::read_address)?;
    // A browser could confirm the address too, and so reset the password without knowing it.
    let may_correct =
        caller.token.as_ref().is_some_and(|token| !token.is_session() && UserId::of(&token.key()) == user);
    if address != unconfirmed.address && !may_correct {
        return Err(ApiError::unprocessable("Change your e-mail address in the settings of the web UI"));
    }
    send_confirmation(&caller, address).await
}

/// Responds with `false` while the user must confirm an address before posting.
async fn check_confirmation(caller: Caller) -> ApiResult {
    json(&!caller.gateway.client().read(reads::sign_up_guards::must_confirm(caller.me()?.user)).await?)
}

#[derive(Deserialize)]
struct ConfirmParams {
    code: String,
}

async fn confirm(caller: Caller, Params(ConfirmParams { code }): Params<ConfirmParams>) -> ApiResult {
    caller.gateway.rate_limits.new_password(session_token(&caller)?.key())?;
    let current = current_address(&caller).await?;
    let first = current.clone().filter(|current| current.confirmation.is_some());
    match first.or(new_address(&caller).await?).or(current) {
        Some(EmailAddress { confirmation: None, .. }) => {}
        Some(EmailAddress { address, confirmation }) if confirmation.as_ref() == Some(&code) => {
            sign_up_guards::check_address(&caller.gateway, caller.me()?.user, &address).await?;
            let client = &caller.client;
            let value = Value::of(&EmailAddress { address, confirmation: None });
            let mut ops = vec![Operation::set_own(Collection::EmailAddress, value)];
            ops.extend(discard_change(&caller).await?);
            client.perform_as(client.new_request_id(), Action::Operations(ops), Some(AckLevel::All)).await?;
        }
        Some(_) | None => {
            return Err(ApiError::unprocessable("This link is for another account or an earlier address"));
        }
    }
    Ok(empty_object())
}
