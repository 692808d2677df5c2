//! The "Forgot password?" page, and the page that an e-mailed reset link opens.

use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use maud::html;
use serde::Deserialize;

use crate::error::{ApiError, ApiResult};
use crate::locale::Locale;
use crate::oauth::login::add_device;
use crate::oauth::mail;
use crate::oauth::pages::{message, page};
use crate::params::Params;
use crate::server::browser::{self, is_cross_origin};
use crate::server::caller::Visitor;
use crate::server::passwords::check_length;
use crate::server::quotas::rate_limits::Principal;
use crate::server::routing::{get, post};
use crate::server::state::{Gateway, Routes};
use crate::token::Token;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::micros;
use gaggle_client::v2::access::Mail;
use gaggle_client::v2::{Action, Client, Operation, reads};
use gaggle_client::{AckLevel, ErrorCode, PASSWORD_CHARS_MIN, read_code, token_key};

/// An account gets at most one e-mail per period, however many resets are requested.
const PERIOD: Duration = Duration::from_mins(15);

pub(super) fn routes() -> Routes {
    Routes::new().route("/forgot", get(ask).merge(post(request))).route("/reset", get(show).merge(post(reset)))
}

/// `GET /forgot`
async fn ask(Visitor { gateway, headers, .. }: Visitor) -> Response {
    let info = gateway.info().await;
    let locale = browser::locale(&headers);
    let contact = info.get("contact_email").or(gateway.topology.web.contact.as_deref());
    let body = html! {
        @if gateway.settings.email.is_some() {
            form method="post" action="/forgot" {
                label {
                    (locale.text("Username or e-mail address")) " "
                    input name="account" autocomplete="username" autocapitalize="none" spellcheck="false" maxlength="254" required;
                }
                button { (locale.text("Send a reset link")) }
            }
        }
        p {
            (locale.text("An administrator can give you a reset link, also if you have lost your authenticator app."))
            @if let Some(contact) = contact { " " (locale.translate(&format!("Contact {contact}."))) }
        }
        p { a href="/" { (locale.text("Back to the login page")) } }
    };
    page(locale, "Forgot password?", &body)
}

#[derive(Deserialize)]
struct RequestParams {
    account: String,
}

/// `POST /forgot`. The account is looked up after the response, so that not even its timing says whether one was found.
async fn request(visitor: Visitor, Params(RequestParams { account }): Params<RequestParams>) -> ApiResult {
    check_origin(&visitor)?;
    let locale = visitor.locale();
    let Visitor { gateway, base, addr, .. } = visitor;
    gateway.settings.email.as_ref().ok_or_else(|| ApiError::unsupported("e-mail"))?;
    if let Err(error) = gateway.rate_limits.new_password(token_key(&format!("resets from {addr}"))) {
        return Ok(
            (StatusCode::TOO_MANY_REQUESTS, message(locale, "Too many attempts", error.message())).into_response()
        );
    }
    let sender = Arc::clone(&gateway);
    let account = account.chars().take(300).collect();
    gateway.tasks.spawn(async move {
        if let Err(error) = send_links(&sender, &base, account).await {
            tracing::warn!(error = error.message(), "cannot queue a password reset");
        }
    });
    let body = html! {
        p { (locale.text("If that account has a confirmed e-mail address, a link is on its way. At most one is sent every 15 minutes.")) }
        p { (locale.text("A suspended account gets no link. Ask an administrator for one.")) }
        p { a href="/" { (locale.text("Back to the login page")) } }
    };
    Ok(page(locale, "Check your e-mail", &body))
}

async fn send_links(gateway: &Gateway, base: &str, account: String) -> ApiResult<()> {
    let client = gateway.client();
    for mailbox in client.read(reads::auth::mailboxes(account)).await? {
        mail::enqueue(gateway, base, Mail::Reset(mailbox.user, client.cluster_time().0 / micros(PERIOD))).await?;
    }
    Ok(())
}

fn check_origin(visitor: &Visitor) -> ApiResult<()> {
    if is_cross_origin(&visitor.headers, &visitor.base) { Err(ApiError::cross_origin(&visitor.base)) } else { Ok(()) }
}

#[derive(Deserialize)]
struct ResetParams {
    username: String,
    code: String,
    password: Option<String>,
}

/// `GET /reset`. It changes nothing, because mail scanners fetch links too.
async fn show(headers: HeaderMap, Params(params): Params<ResetParams>) -> Response {
    form(browser::locale(&headers), &params, None)
}

fn form(locale: Locale, params: &ResetParams, error: Option<&str>) -> Response {
    let body = html! {
        @if let Some(error) = error { p role="alert" { (locale.translate(error)) } }
        form method="post" action="/reset" {
            input type="hidden" name="code" value=(params.code);
            label {
                (locale.text("Username")) " "
                input name="username" value=(params.username) autocomplete="username" readonly;
            }
            label {
                (locale.text("New password")) " "
                input name="password" type="password" autocomplete="new-password" minlength=(PASSWORD_CHARS_MIN) required;
            }
            button { (locale.text("Change password")) }
        }
        p {
            (locale.text("This logs out all your browsers, apps and devices.")) " "
            a href="/forgot" { (locale.text("Request a new link")) }
        }
    };
    page(locale, "Choose a new password", &body)
}

/// `POST /reset`
async fn reset(visitor: Visitor, Params(params): Params<ResetParams>) -> ApiResult {
    check_origin(&visitor)?;
    let locale = visitor.locale();
    Ok(match change_password(&visitor, &params).await {
        Ok(()) => page(
            locale,
            "Password changed",
            &html! { p { a href="/" { (locale.text("Log in with your new password")) } } },
        ),
        Err(error) => {
            (error.clone().into_response().status(), form(locale, &params, Some(error.message()))).into_response()
        }
    })
}

/// Uses the link to add a device that only this request knows, sets the password with it, and revokes all devices.
async fn change_password(visitor: &Visitor, ResetParams { username, code, password }: &ResetParams) -> ApiResult<()> {
    let Visitor { gateway, addr, .. } = visitor;
    let password = password.as_deref().unwrap_or_default();
    gateway.rate_limits.login(*addr)?;
    check_length(password)?;
    // The name is the salt, so a link that names the account by its id fails here, before it is used up.
    let proof = gateway.passwords.proof(Principal::Address(*addr), username, password).await?;
    let code = mail::reset_code(read_code(code)?.as_str()).parse().map_err(ApiError::bad_request)?;
    let token = Token::of_browser()?;
    let wrong = "This link has expired or was already used";
    let caller = add_device(visitor, token.clone(), Operation::add_device(username, code), wrong).await?;
    let client = &caller.client;
    let own = UserId::of(&token.key());
    let mut ops = vec![Operation::set_password(proof.as_str()).map_err(ApiError::bad_request)?];
    ops.extend(revocations(client, own).await?);
    ops.truncate(limits::COMMAND_ITEMS_MAX);
    client.perform_as(client.new_request_id(), Action::Operations(ops), Some(AckLevel::All)).await?;
    // Revoke the devices that did not fit or that logged in meanwhile, one by one, because a quota could reject a
    // compound request.
    for op in revocations(client, own).await? {
        client.write_unless(ErrorCode::NotJoined, op).await?;
    }
    client.revoke_own(own).await?;
    gateway.forget(&caller.me()?.name);
    Ok(())
}

/// The writes that revoke all devices except one.
async fn revocations(client: &Client, kept: UserId) -> ApiResult<Vec<Operation>> {
    let keys = client.devices().await?.into_iter().map(|device| device.key);
    Ok(keys.filter(|key| *key != kept).map(Operation::revoke_device).collect())
}
