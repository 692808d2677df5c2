//! Logging in, signing up and logging out, for apps and browsers alike. Each adds or removes a token as a device of the user.

use std::sync::Arc;

use serde::Deserialize;

use super::former;
use crate::error::{ApiError, ApiResult};
use crate::locale::Locale;
use crate::oauth::error::oauth_error;
use crate::oauth::mail::{self, read_address};
use crate::oauth::{applicants, sign_up_guards, sign_ups};
use crate::params::required;
use crate::server::browser::{cookie, is_loopback, is_same_origin};
use crate::server::caller::{Caller, Visitor};
use crate::server::passwords::check_length;
use crate::server::quotas::rate_limits::Principal;
use crate::server::staff;
use crate::server::state::Gateway;
use crate::token::Token;
use gaggle_base::convert::{is_unseen, plain};
use gaggle_base::error::Reason;
use gaggle_base::id::{UserId, UserName};
use gaggle_base::limits::REASON_CHARS_MAX;
use gaggle_base::topology::Registration;
use gaggle_client::v2::access::SignUp;
use gaggle_client::v2::sign_up_guards::IpSeverity;
use gaggle_client::v2::{Client, Operation, reads};
use gaggle_client::{ClientError, ErrorCode, password_spellings, read_code};
use gaggle_protocol::model::requests::credentials::derived_id;
use gaggle_protocol::model::users::browser;

/// The error code of a login that has the right password, and no valid two-factor code.
pub(super) const MFA_REQUIRED: &str = "mfa_required";

/// The name that is tried for an address that nobody has confirmed.
const NOBODYS_NAME: &str = "nobody_has_this_address";

/// The parameters of a login or a sign-up.
#[derive(Deserialize)]
pub struct Credentials {
    pub(super) username: Option<String>,
    pub password: Option<String>,
    /// A code from `gaggle device add`, in place of the password.
    pub(super) code: Option<String>,
    /// A code from the authenticator app, or a recovery code.
    otp_attempt: Option<String>,
    invite_code: Option<String>,
    /// The applicant's message to the staff who approve sign-ups.
    reason: Option<String>,
    email: Option<String>,
    /// The language of the new account. The default is that of the request.
    locale: Option<String>,
}

/// The user who is logged in with this browser, if any.
pub(crate) async fn session_user(visitor: &Visitor) -> Option<Caller> {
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
    let typed = required(credentials.username.as_ref(), "username")?.trim().trim_start_matches('@');
    let password = credentials.password.as_deref().unwrap_or_default();
    let wrong = "The username, password or code is wrong";
    let mut proofs = Vec::new();
    for name in account_names(gateway, typed).await? {
        if let Some(code) = &credentials.code {
            // An app's device code cannot be entered here, because it contains a space.
            match add_device(visitor, token.clone(), Operation::add_device(&name, read_code(code)?), wrong).await {
                Err(error) if error.has_code("invalid_grant") => continue,
                result => return result,
            }
        }

        Box::pin(former::rehash(gateway, Principal::Address(*addr), &name, password)).await?;
        for password in password_spellings(password) {
            let proof = gateway.passwords.proof(Principal::Address(*addr), &name, &password).await?;
            proofs.push((name.clone(), proof.clone()));
            let attempt = async |second_factor: &str| {
                let op = Operation::add_device_by_password(&name, proof.clone()).with_second_factor(second_factor);
                add_device(visitor, token.clone(), op.map_err(ApiError::bad_request)?, wrong).await
            };

            let second_factor = credentials.otp_attempt.as_deref().unwrap_or_default();
            match attempt(second_factor).await {
                Err(error) if error.has_code("invalid_grant") => {}
                // The password is right, and the cluster has counted the guess.
                Err(error) if error.has_code(MFA_REQUIRED) => {
                    let code = Box::pin(former::recovery_code(visitor, &name, second_factor)).await?;
                    let wrong = || {
                        oauth_error(
                            MFA_REQUIRED,
                            "This code is wrong or was already used. Enter the next one, or a recovery code",
                        )
                    };
                    let error = if second_factor.is_empty() { error } else { wrong() };
                    return Box::pin(attempt(&code.ok_or(error)?)).await;
                }
                result => return result,
            }
        }
    }
    for (name, proof) in proofs {
        applicants::check_recent(visitor, &name, proof.as_str()).await?;
    }
    applicants::check_queue(visitor, typed, password).await?;
    Err(oauth_error("invalid_grant", wrong))
}

/// The accounts that a login may mean. An address means those that have confirmed it, and then, at one of the site's own
/// domains, the account with that handle.
pub async fn account_names(gateway: &Gateway, typed: &str) -> ApiResult<Vec<String>> {
    let Some((name, domain)) = typed.split_once('@') else { return Ok(vec![typed.to_owned()]) };
    let holders = match read_address(typed) {
        Ok(address) => gateway.client().read(reads::sign_up_guards::holders(&address)).await?,
        Err(_) => Vec::new(),
    };
    let mut names: Vec<String> = holders.into_iter().filter(|one| one.is_confirmed).map(|one| one.name).collect();
    // An unknown address costs as many hashes as a member's, so that the time of a failure does not tell them apart.
    if names.is_empty() {
        names.push(NOBODYS_NAME.to_owned());
    }
    if gateway.is_own_domain(domain) && UserName::of_shown(name).is_ok() {
        names.push(name.to_owned());
    }
    Ok(names)
}

/// Activates a token by writing `op`. Wrong credentials all get the message `wrong`.
pub(super) async fn add_device(visitor: &Visitor, token: Token, op: Operation, wrong: &str) -> ApiResult<Caller> {
    let Visitor { gateway, base, .. } = visitor;
    gateway.client().on_behalf_of(token.key()).write(op).await.map_err(|error| {
        if matches!(&error, ClientError::Refused(error) if error.reason.is_some_and(Reason::is_second_factor)) {
            let message = "Enter a current code from your authenticator app, or a recovery code. Each works once";
            return oauth_error(MFA_REQUIRED, message);
        }
        let is = |code| matches!(&error, ClientError::Refused(error) if error.code == code);
        let is_barred = is(ErrorCode::Suspended) || is(ErrorCode::OverBudget);
        let error = ApiError::from(gateway.with_contact(error));
        let is_right = is_barred || error.reason() == Some(Reason::SingleSignOnOnly);
        if error.is_client_error() && !is_right { oauth_error("invalid_grant", wrong) } else { error }
    })?;
    Caller::of_token(Arc::clone(gateway), Arc::clone(base), token).await
}

/// [`log_in`] in order to authorize an app. Nobody would get the token of a suspended account, so that is revoked.
pub(super) async fn log_in_for_app(visitor: &Visitor, credentials: &Credentials, token: Token) -> ApiResult<Caller> {
    let caller = log_in(visitor, credentials, token.clone()).await;
    if caller.as_ref().is_err_and(ApiError::is_forbidden)
        && let Err(error) = log_out_barred(&visitor.gateway, &token).await
    {
        tracing::debug!(error = error.message(), "cannot revoke the token of a rejected login");
    }
    caller
}

/// An app must not have a browser's name, or a change of the password would revoke its token.
fn device_name(token: &Token, name: &str) -> String {
    let name: String = name.chars().filter(|char| !is_unseen(*char)).take(100).collect();
    if !token.is_session() && browser::is_name(&name) { format!("{name} (app)") } else { name }
}

/// Names a token in the user's list of devices.
pub async fn name_device(gateway: &Gateway, token: &Token, name: &str) -> ApiResult<()> {
    if let Ok(name) = device_name(token, name).parse() {
        let client = gateway.client().on_behalf_of(token.key());
        let device = UserId::of(&token.key());
        let id = if token.is_session() { derived_id(browser::SESSION, device) } else { client.new_request_id() };
        client.write(Operation::name_device(device, name)).id(id).await?;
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

/// Revokes the token of an account that is suspended or disabled. It would otherwise work again when that ends.
pub(super) async fn log_out_barred(gateway: &Gateway, token: &Token) -> ApiResult<()> {
    let key = token.key();
    Ok(gateway.client().on_behalf_of(key).revoke_own(UserId::of(&key)).await?)
}

/// The reason why sign-ups are not open to everyone, if they are not.
pub fn registration_notice(gateway: &Gateway) -> Option<&'static str> {
    match gateway.registration() {
        _ if gateway.settings.engine.is_sso_only => Some("New members join this server with single sign-on."),
        Registration::Open => None,
        Registration::Invite => Some("You need an invite to sign up. Ask an administrator of this server for one."),
        Registration::Closed => Some("This server is closed to new accounts."),
    }
}

/// The result of a sign-up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignedUp {
    Registered,
    AwaitsApproval,
}

/// Creates an account with `token` as its first device, or asks for one. The caller names the device of a new account.
pub async fn sign_up(visitor: &Visitor, credentials: &Credentials, token: &Token, device: &str) -> ApiResult<SignedUp> {
    let Visitor { gateway, addr, .. } = visitor;
    let name = required(credentials.username.as_ref(), "username")?;
    let name: UserName = name.trim().parse().map_err(ApiError::invalid)?;
    let password = credentials.password.as_deref();
    let invite = credentials.invite_code.as_deref().map(read_code).transpose()?;
    let is_screened = gateway.registration() == Registration::Open
        && gateway.ip_blocks.has(visitor.ip, IpSeverity::SignUpRequiresApproval);
    let awaits_approval = invite.is_none() && (is_screened || sign_ups::is_approval_required(gateway).await?);
    // The password is optional only for those who try Gaggle on their own machine: the browser keeps the token.
    if password.is_some() || invite.is_some() || awaits_approval || !is_loopback(&visitor.base) {
        check_length(password.unwrap_or_default())?;
    }
    // The cluster would reject this too, but its message is written for the command line.
    let notice = registration_notice(gateway);
    if let Some(reason) =
        notice.filter(|_| (invite.is_none() && !awaits_approval) || gateway.settings.engine.is_sso_only)
    {
        return Err(ApiError::unprocessable(reason));
    }
    // Apps always send an address. A site that sends no e-mail has no use for it.
    let email =
        credentials.email.as_deref().filter(|_| gateway.settings.email.is_some()).map(read_address).transpose()?;
    match &invite {
        Some(code) if is_unexpired_invite(gateway, code.as_str()).await? => {
            gateway.rate_limits.invited_registration(*addr)?
        }
        Some(_) | None => gateway.rate_limits.registration(*addr)?,
    }
    let user = UserId::of(&token.key());
    sign_up_guards::check_sign_up(visitor, user, credentials.email.as_deref()).await?;
    let application = awaits_approval.then(|| application(credentials, token, &name, device)).transpose()?;
    if let Some(application) = &application {
        sign_ups::check(gateway, application).await?;
    }
    let client = gateway.client().on_behalf_of(token.key());
    let mut set_password = None;
    let mut applicant = None;
    if let Some(password) = password {
        let proof = gateway.passwords.proof(Principal::Address(*addr), name.as_str(), password).await?;
        applicant = application.as_ref().map(|sign_up| applicants::remember(sign_up, proof.as_str()));
        set_password = Some(Operation::set_password(proof.as_str()).map_err(ApiError::bad_request)?);
    }
    if let Some((application, set_password)) = application.zip(set_password.clone()) {
        client.write(set_password).await?;
        store_locale(visitor, credentials, &client).await;
        gateway.client().put_record(user, &application).await?;
        sign_up_guards::note_sign_up(visitor, user, applicant).await;
        return Ok(SignedUp::AwaitsApproval);
    }
    let is_first = staff::is_new_site(gateway).await;
    client.sign_up(set_password, Operation::register_with(name, invite)).await?;
    sign_up_guards::note_sign_up(visitor, user, None).await;
    store_locale(visitor, credentials, &client).await;
    if is_first {
        staff::offer_admin(gateway, user).await;
    }
    if let Some(address) = email
        && let Err(error) = mail::set_address(gateway, &visitor.base, &client, address, Vec::new()).await
    {
        tracing::warn!(error = error.message(), "cannot store the e-mail address of a new account");
    }
    Ok(SignedUp::Registered)
}

/// Stores the language of a new account before its first e-mail. A failure does not stop the sign-up.
async fn store_locale(visitor: &Visitor, credentials: &Credentials, client: &Client) {
    let locale = credentials.locale.as_deref().and_then(Locale::preferred_in).unwrap_or(visitor.locale());
    if locale != Locale::default()
        && let Err(error) = locale.store(client).await
    {
        tracing::info!(%error, "cannot store the language of a new account");
    }
}

/// Whether staff have issued this invite, and it has not expired. The primary checks the rest.
async fn is_unexpired_invite(gateway: &Gateway, code: &str) -> ApiResult<bool> {
    let client = gateway.client();
    Ok(client.read(reads::auth::invite_expiry(code)).await?.is_some_and(|until| client.cluster_time() <= until))
}

fn application(credentials: &Credentials, token: &Token, name: &UserName, device: &str) -> ApiResult<SignUp> {
    let reason = plain(credentials.reason.as_deref().unwrap_or_default().trim());
    if reason.chars().count() > REASON_CHARS_MAX {
        return Err(ApiError::invalid(format!("Reason is too long (maximum is {REASON_CHARS_MAX} characters)")));
    }
    let email = credentials.email.as_deref().map(read_address).transpose()?;
    Ok(SignUp { key: token.key(), name: name.clone(), reason, email, device: device_name(token, device) })
}

pub(super) fn check_origin(visitor: &Visitor) -> ApiResult<()> {
    if !is_same_origin(&visitor.method, &visitor.headers, &visitor.base) {
        return Err(ApiError::cross_origin(&visitor.base));
    }
    Ok(())
}
