//! `/oauth/authorize`: a user grants an app access.

use std::time::Duration;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;
use url::Url;

use crate::entities::account::handle;
use crate::error::{ApiError, ApiResult};
use crate::oauth::apps::{App, find_app};
use crate::oauth::codes::{device_code, new_code};
use crate::oauth::error::{Values, check_unambiguous, oauth_error};
use crate::oauth::login::{Credentials, MFA_REQUIRED, log_in_for_app, session_user};
use crate::oauth::pages::{self, Authorization};
use crate::oauth::redirects::{self, OUT_OF_BAND};
use crate::params::{Params, required};
use crate::scopes::Scopes;
use crate::server::browser::is_cross_origin;
use crate::server::caller::Visitor;
use crate::server::routing::{get, post};
use crate::server::state::{Gateway, Routes};
use crate::token::Token;
use gaggle_base::convert::is_unseen;
use gaggle_base::id::UserId;
use gaggle_client::v2::Operation;
use gaggle_client::{ClientError, ErrorCode};

/// How long an authorization code is valid.
const CODE_LIFETIME: Duration = Duration::from_secs(600);
/// The most characters of an app's name on the authorization page.
const APP_NAME_CHARS_MAX: usize = 50;

pub(super) fn routes() -> Routes {
    Routes::new().route("/oauth/authorize", get(show).merge(post(grant)))
}

#[derive(Deserialize)]
struct AuthorizeParams {
    response_type: Option<String>,
    client_id: Option<String>,
    redirect_uri: Option<String>,
    scope: Option<String>,
    state: Option<String>,
    /// PKCE: the SHA-256 of the verifier that the app will send with the code.
    code_challenge: Option<String>,
    code_challenge_method: Option<String>,
    /// Ask for credentials even if a user is logged in. Apps use it to add a second account.
    force_login: Option<bool>,
    /// The account that the page has named. Another tab may have switched to another since.
    shown_as: Option<String>,
    /// The name to fill in on the form.
    username: Option<String>,
    /// The user pressed "Cancel".
    refused: Option<bool>,
}

/// An authorization request from a known app, with a redirect URI that the app has registered.
struct Request<'a> {
    params: &'a AuthorizeParams,
    client_id: &'a str,
    redirect_uri: String,
    app: App,
}

impl<'a> Request<'a> {
    /// Errors at this stage are never redirected, because the target may not be the app's.
    async fn identify(gateway: &Gateway, params: &'a AuthorizeParams, values: &Values) -> ApiResult<Self> {
        check_unambiguous(values)?;
        let client_id = required(params.client_id.as_ref(), "client_id").map_err(ApiError::into_oauth)?;
        let app = find_app(gateway, client_id).await?;
        let redirect_uri = redirects::resolve(&app.redirect_uris, params.redirect_uri.as_deref())
            .ok_or_else(|| oauth_error("invalid_grant", "The app has not registered this redirect_uri"))?
            .to_owned();
        Ok(Self { params, client_id, redirect_uri, app })
    }

    /// Validates the rest of the request, and returns the scopes to grant.
    fn scopes(&self) -> ApiResult<Scopes> {
        let params = self.params;
        if params.response_type.as_ref().is_some_and(|kind| kind != "code") {
            return Err(oauth_error("unsupported_response_type", "response_type must be code"));
        }
        if params.code_challenge.is_some() && params.code_challenge_method.as_deref() != Some("S256") {
            return Err(oauth_error("invalid_request", "code_challenge_method must be S256"));
        }
        self.app.scope(params.scope.as_deref())
    }

    /// Shows an invalid request to the user, with a link that reports it to the app. Anyone can register an app, so a
    /// redirect would let a link to this site lead anywhere (RFC 9700, section 4.11.2).
    fn reject(&self, error: ApiError) -> Response {
        let Some((code, destination)) = error.code().zip(self.destination()) else { return error.into_response() };
        let link = self.result_uri(&[("error", code), ("error_description", error.message())]);
        (StatusCode::BAD_REQUEST, pages::invalid_request(error.message(), &destination, &link)).into_response()
    }

    /// Where the result goes, unless the user copies it: the host of a web URL, or else the whole URI. Pages show it,
    /// because an app can choose any name.
    fn destination(&self) -> Option<String> {
        let url = Url::parse(&self.redirect_uri).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let destination = url.as_ref().and_then(Url::host_str).unwrap_or(&self.redirect_uri);
        (destination != OUT_OF_BAND).then(|| destination.to_owned())
    }

    /// Redirects to the app, once the user has decided.
    fn redirect(&self, result: &[(&str, &str)]) -> Response {
        Redirect::to(&self.result_uri(result)).into_response()
    }

    /// The redirect URI with a result: a `code` or an `error`.
    fn result_uri(&self, result: &[(&str, &str)]) -> String {
        let query = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(result)
            .extend_pairs(self.params.state.as_ref().map(|state| ("state", state)))
            .finish();
        let mark = if self.redirect_uri.contains('?') { '&' } else { '?' };
        format!("{}{mark}{query}", self.redirect_uri)
    }

    /// The authorization page.
    fn page(&self, visitor: &Visitor, scopes: Scopes, me: Option<&str>, error: Option<&ApiError>) -> Response {
        let params = self.params;
        let request = [
            ("response_type", &params.response_type),
            ("client_id", &params.client_id),
            ("redirect_uri", &params.redirect_uri),
            ("scope", &params.scope),
            ("state", &params.state),
            ("code_challenge", &params.code_challenge),
            ("code_challenge_method", &params.code_challenge_method),
        ];
        let destination = self.destination();
        let page = Authorization {
            locale: visitor.locale(),
            sso: visitor.gateway.settings.sso.as_ref(),
            force_login: params.force_login,
            app: &self.app.name.replace(is_unseen, "").chars().take(APP_NAME_CHARS_MAX).collect::<String>(),
            destination: destination.as_deref(),
            permissions: &scopes.description(),
            request: request.into_iter().filter_map(|(name, value)| Some((name, value.as_deref()?))).collect(),
            me,
            username: params.username.as_deref(),
            error: error.map(ApiError::message),
            needs_second_factor: error.is_some_and(|error| error.has_code(MFA_REQUIRED)),
        };
        page.into_response()
    }
}

/// `GET /oauth/authorize`: shows the authorization page.
async fn show(visitor: Visitor, Params((params, values)): Params<(AuthorizeParams, Values)>) -> ApiResult {
    let request = match Request::identify(&visitor.gateway, &params, &values).await {
        // A user is looking at this response, and can fix the problem.
        Err(error) if error.is_unauthorized() => {
            let advice = "Remove this server from the app and add it again. The app will then register again.";
            return Ok(
                (StatusCode::UNAUTHORIZED, pages::message(visitor.locale(), "Unknown app", advice)).into_response()
            );
        }
        request => request?,
    };
    let scopes = match request.scopes() {
        Ok(scopes) => scopes,
        Err(error) => return Ok(request.reject(error)),
    };
    let me = if params.force_login == Some(true) { None } else { session_user(&visitor).await };
    let me = me.and_then(|caller| Some(handle(&caller.me().ok()?.name)));
    Ok(request.page(&visitor, scopes, me.as_deref(), None))
}

/// `POST /oauth/authorize`: the user allows or cancels the request.
async fn grant(
    visitor: Visitor,
    Params((params, credentials, values)): Params<(AuthorizeParams, Credentials, Values)>,
) -> ApiResult {
    if is_cross_origin(&visitor.headers, &visitor.base) {
        return Err(ApiError::cross_origin(&visitor.base));
    }
    let request = Request::identify(&visitor.gateway, &params, &values).await?;
    let scopes = match request.scopes() {
        Ok(scopes) => scopes,
        Err(error) => return Ok(request.reject(error)),
    };
    if params.refused == Some(true) {
        return Ok(match request.redirect_uri.as_str() {
            OUT_OF_BAND => Redirect::to("/").into_response(),
            _ => request.redirect(&[("error", "access_denied")]),
        });
    }
    let session = session_user(&visitor).await.filter(|_| credentials.username.is_none());
    let me = session.as_ref().and_then(|caller| Some(handle(&caller.me().ok()?.name)));
    if params.shown_as.is_some() && params.shown_as != me {
        return Ok(request.page(&visitor, scopes, me.as_deref(), None));
    }
    let caller = match session.clone() {
        Some(caller) => caller,
        None => match log_in_for_app(&visitor, &credentials, Token::of_browser()?).await {
            Ok(caller) => caller,
            Err(error) => return Ok(request.page(&visitor, scopes, None, Some(&error))),
        },
    };
    let code = new_code(caller.me()?.user, scopes)?;
    let challenge = params.code_challenge.as_deref().unwrap_or_default();
    let offered = device_code(&code, request.client_id, &request.redirect_uri, challenge);
    let op = Operation::offer_code(&offered, caller.client.time_in(CODE_LIFETIME)).map_err(ApiError::bad_request)?;
    caller.client.write(op).await?;
    request.app.keep(&visitor.gateway).await?;
    // The user authorized the app, not this browser, which may belong to someone else. Revoke the temporary session.
    if let (None, Some(token)) = (session, &caller.token) {
        match caller.client.revoke_own(UserId::of(&token.key())).await {
            // A user's only device cannot be revoked, as after `gaggle invite --back`. Its token is never handed out.
            Err(ClientError::Refused(error)) if error.code == ErrorCode::Oneself => {}
            ended => ended?,
        }
        caller.gateway.forget(&caller.me()?.name);
    }
    Ok(match request.redirect_uri.as_str() {
        OUT_OF_BAND => pages::code(visitor.locale(), &code),
        _ => request.redirect(&[("code", &code)]),
    })
}
