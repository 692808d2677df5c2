//! Logging in, signing up and logging out, for apps and browsers alike. Each adds or removes a token as a device of the user.

use std::sync::Arc;

use serde::Deserialize;

use crate::client::v2::Operation;
use crate::client::{ClientError, ErrorCode, password_spellings, read_code};
use crate::convert::is_unseen;
use crate::id::{UserId, UserName};
use crate::topology::Registration;
use crate::web::error::{ApiError, ApiResult};
use crate::web::oauth::error::oauth_error;
use crate::web::params::required;
use crate::web::server::browser::{cookie, is_loopback, is_same_origin};
use crate::web::server::caller::{Caller, Visitor};
use crate::web::server::passwords::check_length;
use crate::web::server::rate_limits::Principal;
use crate::web::server::staff;
use crate::web::server::state::Gateway;
use crate::web::token::Token;

/// The parameters of a login or a sign-up.
#[derive(Deserialize)]
pub(crate) struct Credentials {
    pub(super) username: Option<String>,
    pub(crate) password: Option<String>,
    /// A code from `gaggle device add`, in place of the password.
    pub(super) code: Option<String>,
    invite_code: Option<String>,
}

/// The user who is logged in with this browser, if any.
pub(super) async fn session_user(visitor: &Visitor) -> Option<Caller> {
    let Visitor { gateway, base, method, headers, .. } = visitor;
    // A user who follows an app's link arrives from another site. That is safe, because a GET only shows a form.
    let token = cookie(headers, base).filter(|_| method.is_safe() || is_same_origin(method, headers, base))?;
    // Otherwise an app could send its own token as a cookie, and grant itself more scopes.
    let token = Token::parse(&token).filter(Token::is_session)?;
    Caller::of_token(Arc::clone(gateway), Arc::clone(base), token).await.ok()
}

/// Logs a user in with a password or a device code, and activates `token`.
pub(super) async fn log_in(visitor: &Visitor, credentials: &Credentials, token: Token) -> ApiResult<Caller> {
    let Visitor { gateway, addr, .. } = visitor;
    gateway.rate_limits.login(*addr)?;
    // Apps label this field as an email address, so users may add a domain.
    let name = required(credentials.username.as_ref(), "username")?.trim().trim_start_matches('@');
    let name = name.split_once('@').map_or(name, |(name, _)| name);
    let password = credentials.password.as_deref().unwrap_or_default();
    let wrong = "The username, password or code is wrong";
    if let Some(code) = &credentials.code {
        // An app's device code cannot be entered here, because it contains a space.
        return add_device(visitor, token, Operation::add_device(name, read_code(code)?), wrong).await;
    }
    for password in password_spellings(password) {
        let proof = gateway.passwords.proof(Principal::Address(*addr), name, &password).await?;
        match add_device(visitor, token.clone(), Operation::add_device_by_password(name, proof), wrong).await {
            Err(error) if error.has_code("invalid_grant") => {}
            result => return result,
        }
    }
    Err(oauth_error("invalid_grant", wrong))
}

/// Activates a token by writing `op`. Wrong credentials all get the message `wrong`.
pub(super) async fn add_device(visitor: &Visitor, token: Token, op: Operation, wrong: &str) -> ApiResult<Caller> {
    let Visitor { gateway, base, .. } = visitor;
    gateway.client().on_behalf_of(token.key()).write(op).await.map_err(|error| {
        let is = |code| matches!(&error, ClientError::Refused(error) if error.code == code);
        let is_right = is(ErrorCode::Suspended) || is(ErrorCode::OverBudget);
        let error = ApiError::from(gateway.with_contact(error));
        if error.is_client_error() && !is_right { oauth_error("invalid_grant", wrong) } else { error }
    })?;
    Caller::of_token(Arc::clone(gateway), Arc::clone(base), token).await
}

/// Names a token in the user's list of devices.
pub(crate) async fn name_device(gateway: &Gateway, token: &Token, name: &str) -> ApiResult<()> {
    let name: String = name.chars().filter(|char| !is_unseen(*char)).take(100).collect();
    if let Ok(name) = name.parse() {
        let key = token.key();
        gateway.client().on_behalf_of(key).write(Operation::name_device(UserId::of(&key), name)).await?;
    }
    Ok(())
}

/// Revokes the caller's own token.
pub(super) async fn log_out(caller: &Caller) -> ApiResult<()> {
    if let Some(token) = &caller.token {
        caller.client.revoke_own(UserId::of(&token.key())).await?;
        caller.gateway.forget(&caller.me()?.name);
    }
    Ok(())
}

/// The reason why sign-ups are not open to everyone, if they are not.
pub(crate) fn registration_notice(registration: Registration) -> Option<&'static str> {
    match registration {
        Registration::Open => None,
        Registration::Invite => Some("You need an invite to sign up. Ask an administrator of this server for one."),
        Registration::Closed => Some("This server is closed to new accounts."),
    }
}

/// Creates an account with `token` as its first device.
pub(crate) async fn sign_up(visitor: &Visitor, credentials: &Credentials, token: &Token) -> ApiResult<()> {
    let Visitor { gateway, addr, .. } = visitor;
    let name = required(credentials.username.as_ref(), "username")?;
    let name: UserName = name.trim().parse().map_err(ApiError::invalid)?;
    let password = credentials.password.as_deref();
    // On a loopback address the password is optional, because the browser keeps the token.
    if password.is_some() || !is_loopback(&visitor.base) {
        check_length(password.unwrap_or_default())?;
    }
    let invite = credentials.invite_code.as_deref().map(read_code).transpose()?;
    // The cluster would reject this too, but its message is written for the command line.
    if let Some(reason) = registration_notice(gateway.topology.registration).filter(|_| invite.is_none()) {
        return Err(ApiError::unprocessable(reason));
    }
    gateway.rate_limits.registration(*addr)?;
    let client = gateway.client().on_behalf_of(token.key());
    // Store the password first, so that the owner of the name can log in whichever later step fails.
    if let Some(password) = password {
        let proof = gateway.passwords.proof(Principal::Address(*addr), name.as_str(), password).await?;
        client.write(Operation::set_password(proof.as_str()).map_err(ApiError::bad_request)?).await?;
    }
    let is_first = staff::is_new_site(gateway).await;
    let registered = client.write(Operation::register_with(name, invite)).await?;
    if is_first {
        staff::offer_admin(gateway, registered.accepted.user).await;
    }
    Ok(())
}
