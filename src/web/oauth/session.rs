//! Browser sessions: login, sign-up and logout. A session's token is stored in a cookie.

use std::sync::Arc;

use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;

use super::account_switch;
use super::login::check_origin;
use crate::entities::account::handle;
use crate::error::{ApiError, ApiResult};
use crate::ids;
use crate::oauth::login::{self, Credentials, SignedUp, name_device, session_user};
use crate::oauth::pages;
use crate::params::Params;
use crate::response::empty_object;
use crate::server::browser::{cookie, is_cross_origin, older_cookie, set_cookie};
use crate::server::caller::{Caller, Member, Visitor};
use crate::server::routing::{get, post};
use crate::server::state::Routes;
use crate::token::Token;
use gaggle_base::id::UserName;
use gaggle_protocol::model::users::browser;

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/login", post(log_in).merge(get(show_link)))
        .route("/signup", post(sign_up))
        .route("/login/resume", post(resume))
        .route("/logout", post(log_out))
}

/// The browser supplies its future token, which makes a retry the same request.
#[derive(Deserialize)]
struct LoginParams {
    /// The token from the web UI's login form.
    token: Option<String>,
    /// The token from the confirmation page of a login link.
    link: Option<String>,
}

/// `POST /login`
async fn log_in(visitor: Visitor, Params((params, credentials)): Params<(LoginParams, Credentials)>) -> ApiResult {
    check_origin(&visitor)?;
    let is_link = params.link.is_some();
    let token = params.link.or(params.token).and_then(|token| Token::parse(&token)).filter(Token::is_for_login);
    let token = token.map_or_else(Token::of_browser, Ok)?;
    if is_link && session_user(&visitor).await.is_some() {
        // A user has logged in since the link was opened, so ask for confirmation again.
        let again = [("username", credentials.username), ("code", credentials.code)];
        let again = again.into_iter().filter_map(|(name, value)| Some((name, value?)));
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(again).finish();
        return Ok(Redirect::to(&format!("/login?{query}")).into_response());
    }
    match login::log_in(&visitor, &credentials, token.clone()).await {
        Err(error) if is_link && error.is_rate_limited() => {
            Ok((StatusCode::TOO_MANY_REQUESTS, pages::message(visitor.locale(), "Too many attempts", error.message()))
                .into_response())
        }
        Err(error) if error.is_forbidden() => {
            let suspended = Caller::of_suspended(&visitor.gateway, Arc::clone(&visitor.base), token.clone()).await?;
            // The status is that of earlier releases. The cookie lets the user appeal, export and leave.
            match (suspended, is_link) {
                (Some(_), true) => Ok(start(&visitor, &token, Redirect::to("/").into_response()).await),
                (Some(_), false) => Ok(start(&visitor, &token, error.into_response()).await),
                (None, true) => Ok(Redirect::to("/?old-link").into_response()),
                (None, false) => Err(error),
            }
        }
        // The web UI explains that the link is used or expired.
        Err(error) if is_link && error.is_client_error() => Ok(Redirect::to("/?old-link").into_response()),
        Err(error) => Err(error),
        Ok(_) if is_link => Ok(start(&visitor, &token, Redirect::to("/?entered").into_response()).await),
        Ok(_) => Ok(start(&visitor, &token, empty_object()).await),
    }
}

#[derive(Deserialize)]
struct ResumeParams {
    /// The id of the account that the web UI remembers, in storage that no other origin can write.
    account: String,
}

/// `POST /login/resume`: moves a session of release 2f6f3f83 to the cookie's current name, if it is this browser's own.
async fn resume(visitor: Visitor, Params(ResumeParams { account }): Params<ResumeParams>) -> ApiResult {
    check_origin(&visitor)?;
    let Visitor { gateway, base, headers, addr, .. } = &visitor;
    let token = older_cookie(headers).and_then(Token::parse).ok_or_else(ApiError::unauthorized)?;
    let caller = Caller::authenticate(Arc::clone(gateway), Arc::clone(base), token.clone(), *addr).await?;
    if ids::of_user(caller.me()?.user) != account {
        return Err(ApiError::unauthorized());
    }
    let mut response = empty_object();
    set_cookie(&mut response, headers, base, Some(&token));
    Ok(response)
}

#[derive(Deserialize)]
struct SignUpParams {
    /// A secret from which the token is derived, which makes a retry the same request. The browser may not supply the
    /// token itself: with an app's token, a sign-up would set the password of the user who authorized the app.
    attempt: Option<String>,
}

/// `POST /signup`
async fn sign_up(visitor: Visitor, Params((params, credentials)): Params<(SignUpParams, Credentials)>) -> ApiResult {
    check_origin(&visitor)?;
    let token = match params.attempt {
        Some(attempt) => Token::of_sign_up(&attempt, credentials.password.as_deref().unwrap_or_default()),
        None => Token::of_browser()?,
    };
    let mut response = empty_object();
    match login::sign_up(&visitor, &credentials, &token, &browser_name(&visitor.headers)).await? {
        SignedUp::Registered => response = start(&visitor, &token, response).await,
        // The token becomes valid with the approval.
        SignedUp::AwaitsApproval => set_cookie(&mut response, &visitor.headers, &visitor.base, Some(&token)),
    }
    Ok(response)
}

/// The suspended user who is logged in with this browser, if any.
pub(crate) async fn suspended_user(Visitor { gateway, base, headers, .. }: &Visitor) -> ApiResult<Option<Caller>> {
    match cookie(headers, base).and_then(|text| Token::parse(&text)) {
        Some(token) => Caller::of_suspended(gateway, Arc::clone(base), token).await,
        None => Ok(None),
    }
}

/// Replaces the browser's previous session with the one of `token`.
pub(crate) async fn start(visitor: &Visitor, token: &Token, response: Response) -> Response {
    let is_another = |before: &Caller| before.token.as_ref().is_some_and(|before| before.text() != token.text());
    if let Some(before) = session_user(visitor).await.filter(is_another)
        && let Err(error) = login::log_out(&before).await
    {
        tracing::debug!(?error, "cannot revoke the browser's previous token");
    }
    adopt(visitor, token, response).await
}

/// Makes the browser use the session of `token`.
pub(crate) async fn adopt(visitor: &Visitor, token: &Token, mut response: Response) -> Response {
    // A user without a password has only this token, so the cookie is set even if naming fails.
    if let Err(error) = name_device(&visitor.gateway, token, &browser_name(&visitor.headers)).await {
        tracing::warn!(?error, "cannot name the browser in the list of devices");
    }
    set_cookie(&mut response, &visitor.headers, &visitor.base, Some(token));
    response
}

/// `GET /login?username=...&code=...`: the login link that `gaggle up` and other commands print. It only asks for
/// confirmation, because link previews fetch it too.
async fn show_link(visitor: Visitor, uri: Uri, Params(credentials): Params<Credentials>) -> ApiResult {
    let is_name = |name: &&str| name.split('~').all(|part| part.parse::<UserName>().is_ok());
    let (Some(name), Some(code)) = (credentials.username.as_deref().filter(is_name), &credentials.code) else {
        return Ok(Redirect::to("/").into_response());
    };
    if let Some(here) = session_user(&visitor).await {
        // For a different user, the web UI asks whether to switch accounts.
        let is_same = name.eq_ignore_ascii_case(&here.me()?.name);
        let target = if is_same { "/".to_owned() } else { format!("/?{}", uri.query().unwrap_or_default()) };
        return Ok(Redirect::to(&target).into_response());
    }
    Ok(pages::login_link(visitor.locale(), &handle(name), code, Token::of_browser()?.text()))
}

/// `POST /logout`. Also clears a cookie whose token is no longer valid, such as that of a deleted account.
async fn log_out(visitor: Visitor, member: ApiResult<Member>) -> ApiResult {
    if is_cross_origin(&visitor.headers, &visitor.base) {
        return Err(ApiError::cross_origin(&visitor.base));
    }
    if let Ok(Member { caller, is_suspended: false }) = &member {
        account_switch::end_others_of(&visitor, caller).await?;
    }
    let ended = match member {
        // A suspended user cannot add a password, so the only device of an account without one stays valid.
        Ok(Member { caller, is_suspended }) => login::log_out(&caller)
            .await
            .or_else(|error| if is_suspended && error.is_client_error() { Ok(()) } else { Err(error) }),
        Err(error) => match cookie(&visitor.headers, &visitor.base).and_then(|text| Token::parse(&text)) {
            Some(token) if error.is_forbidden() => login::log_out_barred(&visitor.gateway, &token)
                .await
                .or_else(|error| if error.is_client_error() { Ok(()) } else { Err(error) }),
            Some(_) | None => Err(error),
        },
    };
    if let Err(error) = ended
        && !error.rejects_token()
    {
        // The web UI retries only a 503. After any other error it would give up, and leave the browser logged in.
        return Err(if error.is_disk_full() {
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, error.message())
        } else {
            error
        });
    }
    let mut response = empty_object();
    set_cookie(&mut response, &visitor.headers, &visitor.base, None);
    Ok(response)
}

/// Names a browser for the list of devices from its user agent, such as `Firefox on Linux`.
fn browser_name(headers: &HeaderMap) -> String {
    browser::name(headers.get(header::USER_AGENT).and_then(|agent| agent.to_str().ok()).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_browser_is_named_from_its_user_agent() {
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
            assert!(browser::is_name(name) && !browser::is_name(&format!("{name} on Mastodon")));
        }
    }
}
