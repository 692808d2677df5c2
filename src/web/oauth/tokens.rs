//! `/oauth/token` and `/oauth/revoke`: issuing and revoking the tokens of apps.

use axum::http::{HeaderMap, StatusCode, header};
use axum::routing::post;
use data_encoding::BASE64URL_NOPAD;
use ring::digest;
use serde::Deserialize;
use serde_json::json;

use crate::client::v2::Operation;
use crate::web::error::{ApiError, ApiResult};
use crate::web::oauth::apps::find_app;
use crate::web::oauth::codes::{OUT_OF_BAND, device_code, parse_code};
use crate::web::oauth::error::oauth_error;
use crate::web::oauth::login::{Credentials, add_device, log_in, log_out, name_device};
use crate::web::params::{Params, required};
use crate::web::response::{empty_object, json};
use crate::web::server::browser::is_cross_origin;
use crate::web::server::caller::{Caller, Visitor};
use crate::web::server::state::Routes;
use crate::web::token::{Scopes, Token, app_of_secret, app_token};

const INVALID_CODE: &str = "The authorization code is invalid, expired, already used, or was issued to another app";

pub(super) fn routes() -> Routes {
    Routes::new().route("/oauth/token", post(issue)).route("/oauth/revoke", post(revoke))
}

#[derive(Deserialize)]
struct TokenParams {
    grant_type: Option<String>,
    client_id: Option<String>,
    client_secret: Option<String>,
    scope: Option<String>,
    code: Option<String>,
    code_verifier: Option<String>,
    redirect_uri: Option<String>,
}

/// `POST /oauth/token`
async fn issue(visitor: Visitor, Params((params, credentials)): Params<(TokenParams, Credentials)>) -> ApiResult {
    let (id, secret) = client_credentials(&visitor.headers, &params)?;
    let is_proved = secret.as_ref().is_some_and(|secret| app_of_secret(secret).to_string() == id);
    let kind = params.grant_type.as_deref().ok_or_else(|| oauth_error("invalid_request", "grant_type is missing"))?;
    // With PKCE, an app may exchange a code without its secret.
    if !is_proved && (secret.is_some() || params.code_verifier.is_none() || kind != "authorization_code") {
        return Err(oauth_error("invalid_client", "The client_secret is wrong"));
    }
    if kind == "authorization_code" {
        return exchange(&visitor, &params, &id).await;
    }
    let app = find_app(&visitor.gateway, &id).await?;
    let scope = app.scope(params.scope.as_deref())?;
    let token = match kind {
        "client_credentials" => app_token(&id, &secret.unwrap_or_default()),
        // Another site could guess passwords through a user's browser. Web apps must use `/oauth/authorize`.
        "password" if is_cross_origin(&visitor.headers, &visitor.base) => {
            return Err(oauth_error(
                "unauthorized_client",
                "The password grant is not allowed in cross-origin requests",
            ));
        }
        "password" => {
            let caller = log_in(&visitor, &credentials, Token::new(Scopes::from_names(&scope), Some(&id))?).await?;
            let token = caller.token.ok_or_else(ApiError::unauthorized)?;
            name_device(&visitor.gateway, &token, &app.name).await?;
            token.text().to_owned()
        }
        _ => return Err(oauth_error("unsupported_grant_type", "This server does not support this grant_type")),
    };
    token_response(&token, &scope)
}

/// The app's id and secret, from HTTP basic authentication or from the parameters.
fn client_credentials(headers: &HeaderMap, params: &TokenParams) -> ApiResult<(String, Option<String>)> {
    let basic = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.strip_prefix("Basic "));
    let basic = basic.and_then(|text| data_encoding::BASE64.decode(text.as_bytes()).ok());
    let basic = basic.and_then(|text| String::from_utf8(text).ok());
    if let Some((id, secret)) = basic.as_ref().and_then(|text| text.split_once(':')) {
        return Ok((id.to_owned(), Some(secret.to_owned())));
    }
    let id = params.client_id.as_deref().ok_or_else(|| oauth_error("invalid_client", "client_id is missing"))?;
    Ok((id.to_owned(), params.client_secret.clone()))
}

/// Exchanges an authorization code for a token.
async fn exchange(visitor: &Visitor, params: &TokenParams, client_id: &str) -> ApiResult {
    let code = required(params.code.as_ref(), "code")?;
    let redirect_uri = params.redirect_uri.as_deref().unwrap_or(OUT_OF_BAND);
    let (user, scope) = parse_code(code).ok_or_else(|| oauth_error("invalid_grant", INVALID_CODE))?;
    let hash = |verifier: &str| BASE64URL_NOPAD.encode(digest::digest(&digest::SHA256, verifier.as_bytes()).as_ref());
    let offered =
        device_code(code, client_id, redirect_uri, &params.code_verifier.as_deref().map(hash).unwrap_or_default());
    let token = Token::new(Scopes::from_names(&scope), Some(client_id))?;
    let op = Operation::add_device(user, offered.parse().map_err(ApiError::bad_request)?);
    add_device(visitor, token.clone(), op, INVALID_CODE).await?;
    name_device(&visitor.gateway, &token, &find_app(&visitor.gateway, client_id).await?.name).await?;
    token_response(token.text(), &scope)
}

/// The `Token` entity.
pub(crate) fn token_response(token: &str, scope: &str) -> ApiResult {
    let now = jiff::Timestamp::now().as_second();
    json(&json!({"access_token": token, "token_type": "Bearer", "scope": scope, "created_at": now}))
}

#[derive(Deserialize)]
struct RevokeParams {
    token: Option<String>,
}

/// `POST /oauth/revoke`
async fn revoke(visitor: Visitor, Params(params): Params<RevokeParams>) -> ApiResult {
    let Visitor { gateway, base, addr, .. } = visitor;
    let token = params.token.as_deref().ok_or_else(|| {
        ApiError::oauth(StatusCode::FORBIDDEN, "unauthorized_client", "You are not authorized to revoke this token")
    })?;
    let Some(token) = Token::parse(token) else { return Ok(empty_object()) };
    match Caller::authenticate(gateway, base, token, addr).await {
        Ok(caller) => log_out(&caller).await?,
        // The token is already revoked. After any other error it is still valid, and the app must be told.
        Err(error) if error.is_unauthorized() => {}
        Err(error) => return Err(error),
    }
    Ok(empty_object())
}
