//! A user's e-mail address, which receives password resets. Like the password, it is managed only by browser sessions.

use serde::Deserialize;

use crate::auth::access::{Passwords, check_current, session_token};
use gaggle_client::v2::access::EmailAddress;
use gaggle_client::v2::{Collection, Operation, Value, reads};
use gaggle_client::{AckLevel, ErrorCode, token_key};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::oauth::mail;
use gaggle_web::params::Params;
use gaggle_web::response::empty_object;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::Caller;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .put("/api/gaggle/email", Scope("write"), set)
        .delete("/api/gaggle/email", Scope("write"), remove)
        .post("/api/gaggle/email/confirm", Scope("write"), confirm)
}

#[derive(Deserialize)]
struct SetParams {
    email: String,
}

/// Several accounts may share an address, so the response says nothing about other users.
async fn set(caller: Caller, Params((params, passwords)): Params<(SetParams, Passwords)>) -> ApiResult {
    check_current(&caller, session_token(&caller)?, &passwords).await?;
    caller.gateway.settings.email.as_ref().ok_or_else(|| ApiError::unsupported("e-mail"))?;
    let address = mail::read_address(&params.email)?;
    // Each change sends an e-mail to any address, so it counts for the account: a new login would reset the token's limit.
    caller.gateway.rate_limits.new_password(token_key(&format!("addresses of {}", caller.me()?.user)))?;
    mail::set_address(&caller.gateway, &caller.base, &caller.client, address, Vec::new()).await?;
    Ok(empty_object())
}

async fn remove(caller: Caller, Params(passwords): Params<Passwords>) -> ApiResult {
    check_current(&caller, session_token(&caller)?, &passwords).await?;
    caller.client.write_unless(ErrorCode::NotJoined, Operation::set_own(Collection::EmailAddress, Value::Off)).await?;
    Ok(empty_object())
}

#[derive(Deserialize)]
struct ConfirmParams {
    code: String,
}

async fn confirm(caller: Caller, Params(ConfirmParams { code }): Params<ConfirmParams>) -> ApiResult {
    caller.gateway.rate_limits.new_password(session_token(&caller)?.key())?;
    match caller.client.read(reads::auth::security()).await?.email {
        Some(EmailAddress { confirmation: None, .. }) => {}
        Some(EmailAddress { address, confirmation }) if confirmation.as_ref() == Some(&code) => {
            let value = Value::of(&EmailAddress { address, confirmation: None });
            caller.client.write(Operation::set_own(Collection::EmailAddress, value)).ack(AckLevel::All).await?;
        }
        Some(_) | None => {
            return Err(ApiError::unprocessable("This link is for another account or an earlier address"));
        }
    }
    Ok(empty_object())
}
