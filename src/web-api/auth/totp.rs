//! Turning two-factor authentication on and off. Like the password, it is managed only by browser sessions.

use std::fmt::Write as _;

use data_encoding::BASE32_NOPAD;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use qrcode::{Color, QrCode};
use serde::Deserialize;
use serde_json::json;

use crate::auth::access::{Passwords, check_current, session_token};
use gaggle_base::capability;
use gaggle_client::v2::access::Totp;
use gaggle_client::v2::{Collection, Operation, RecordKey, Value, key_of, reads};
use gaggle_client::{AckLevel, ErrorCode, random_bytes, read_code};
use gaggle_web::entities::account::handle;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::Caller;

/// The length of a secret that RFC 4226 recommends.
const SECRET_BYTES: usize = 20;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .post("/api/gaggle/totp", Scope("write"), turn_on)
        .delete("/api/gaggle/totp", Scope("write"), turn_off)
        .post("/api/gaggle/totp/recovery_codes", Scope("write"), replace_codes)
        .post("/api/gaggle/totp/secret", Scope("write"), propose)
}

/// Proposes a secret. Nothing is stored until the user has shown that an app has it.
async fn propose(caller: Caller) -> ApiResult {
    session_token(&caller)?;
    let secret = BASE32_NOPAD.encode(&random_bytes::<SECRET_BYTES>().map_err(ApiError::internal)?);
    let host = caller.base.split_once("://").map_or("", |(_, host)| host.split(':').next().unwrap_or(host));
    let [issuer, name] =
        [host, &handle(&caller.me()?.name)].map(|text| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string());
    let uri = format!("otpauth://totp/{issuer}:{name}?secret={secret}&issuer={issuer}");
    let qr = QrCode::new(&uri).map_err(ApiError::internal)?;
    let width = qr.width();
    let mut path = String::new();
    for (at, _) in qr.to_colors().into_iter().enumerate().filter(|(_, color)| *color == Color::Dark) {
        write!(path, "M{} {}h1v1h-1z", at % width, at / width).map_err(ApiError::internal)?;
    }
    json(&json!({"secret": secret, "uri": uri, "qr": {"width": width, "path": path}}))
}

#[derive(Deserialize)]
struct TurnOnParams {
    secret: String,
    otp_attempt: String,
}

async fn turn_on(caller: Caller, Params((params, passwords)): Params<(TurnOnParams, Passwords)>) -> ApiResult {
    check_current(&caller, session_token(&caller)?, &passwords).await?;
    if caller.client.own_text(Collection::Password).await?.is_empty() {
        return Err(ApiError::unprocessable("Set a password first"));
    }
    let secret = BASE32_NOPAD.decode(params.secret.as_bytes()).ok().filter(|secret| secret.len() == SECRET_BYTES);
    let totp = Totp::new(secret.ok_or_else(|| ApiError::invalid("Secret must be 32 characters of Base32"))?);
    if !totp.is_current(&params.otp_attempt.replace(' ', ""), caller.client.cluster_time()) {
        return Err(ApiError::unprocessable("This code is wrong. Check the time on your phone, and try the next code"));
    }
    store(&caller, &totp).await
}

/// Ends all recovery codes, and returns new ones. The authenticator app keeps working.
async fn replace_codes(caller: Caller, Params(passwords): Params<Passwords>) -> ApiResult {
    check_current(&caller, session_token(&caller)?, &passwords).await?;
    caller.require(capability::NEW_RECOVERY_CODES).await?;
    let stored = caller.gateway.client().account_record(caller.user()?, Collection::Totp, RecordKey::Own).await?;
    let is_on = caller.client.read(reads::auth::security()).await?.recovery_codes.is_some();
    let current = stored.get::<Totp>().filter(|_| is_on);
    let current = current.ok_or_else(|| ApiError::unprocessable("Turn two-factor authentication on first"))?;
    store(&caller, &Totp { salt: Some(key_of(caller.random()?)), ..Totp::new(current.secret) }).await
}

/// Stores a second factor, and responds with its recovery codes.
async fn store(caller: &Caller, totp: &Totp) -> ApiResult {
    caller.client.write(Operation::set_own(Collection::Totp, Value::of(totp))).ack(AckLevel::All).await?;
    let codes = totp.recovery_codes().map(|code| read_code(&code)).collect::<Result<Vec<_>, _>>()?;
    json(&json!({"recovery_codes": codes}))
}

async fn turn_off(caller: Caller, Params(passwords): Params<Passwords>) -> ApiResult {
    check_current(&caller, session_token(&caller)?, &passwords).await?;
    caller.client.write_unless(ErrorCode::NotJoined, Operation::set_own(Collection::Totp, Value::Off)).await?;
    Ok(empty_object())
}
