//! `/oauth/token` (RFC 6749) and `/oauth/revoke` (RFC 7009): issuing and revoking the tokens of apps.

use std::sync::Arc;

use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use data_encoding::{BASE64, BASE64URL_NOPAD};
use ring::digest;
use serde::Deserialize;
use serde_json::json;

use crate::entities::dates;
use crate::error::{ApiError, ApiResult};
use crate::oauth::apps::{App, find_app};
use crate::oauth::codes::{device_code, parse_code};
use crate::oauth::error::{Values, check_unambiguous, oauth_error};
use crate::oauth::login::log_out_barred;
use crate::oauth::login::{Credentials, add_device, log_in_for_app, log_out, name_device};
use crate::oauth::redirects;
use crate::params::{Params, required};
use crate::response::{empty_object, json};
use crate::scopes::Scopes;
use crate::server::app_tokens::{self, AppToken};
use crate::server::bearer::authorization;
use crate::server::browser::is_cross_origin;
use crate::server::caller::{Caller, Visitor};
use crate::server::routing::post;
use crate::server::state::{Gateway, Routes};
use crate::token::{Token, app_of_secret};
use gaggle_client::v2::Operation;
use gaggle_client::{AckLevel, ClientError, ErrorCode};

const INVALID_CODE: &str = "The authorization code is invalid, expired, already used, or was issued to another app";

pub(super) fn routes() -> Routes {
    let issue = async |visitor: Visitor, params| respond(&visitor.headers, issue(&visitor, params).await);
    let revoke = async |visitor: Visitor, params| respond(&visitor.headers, revoke(&visitor, params).await);
    Routes::new().route("/oauth/token", post(issue)).route("/oauth/revoke", post(revoke))
}

/// Gives an error the form of RFC 6749, section 5.2.
fn respond(headers: &HeaderMap, result: ApiResult) -> ApiResult {
    let is_basic = authorization(headers, "basic").is_some();
    result.map_err(|error| if is_basic { error.into_oauth().with_basic_challenge() } else { error.into_oauth() })
}

/// How an app identifies itself.
#[derive(Deserialize)]
struct ClientParams {
    client_id: Option<String>,
    client_secret: Option<String>,
}

impl ClientParams {
    /// The app's id if it sent one, and its secret if it sent that too. A wrong secret is an error.
    async fn verify(self, Visitor { gateway, headers, .. }: &Visitor) -> ApiResult<(Option<String>, Option<String>)> {
        let basic = match basic_credentials(headers) {
            Some((id, secret)) => Some((gateway.former.client_id(&gateway.client(), id).await?, secret)),
            None => None,
        };
        let (id, secret) = match basic {
            Some((id, _)) if self.client_id.as_ref().is_some_and(|other| *other != id) => {
                return Err(oauth_error(
                    "invalid_request",
                    "client_id differs from the one in the Authorization header",
                ));
            }
            Some((id, secret)) => (Some(id), Some(secret).filter(|secret| !secret.is_empty())),
            None => (self.client_id, self.client_secret),
        };
        if secret.as_ref().is_some_and(|secret| Some(app_of_secret(secret).to_string()) != id) {
            return Err(oauth_error("invalid_client", "The client_id or the client_secret is wrong"));
        }
        Ok((id, secret))
    }
}

/// The id and the secret in HTTP basic authentication. Each is encoded like a value in a form.
fn basic_credentials(headers: &HeaderMap) -> Option<(String, String)> {
    let text = String::from_utf8(BASE64.decode(authorization(headers, "basic")?.as_bytes()).ok()?).ok()?;
    let decode = |text: &str| form_urlencoded::parse(text.as_bytes()).map(|(text, _)| text).collect::<String>();
    text.split_once(':').map(|(id, secret)| (decode(id), decode(secret)))
}

#[derive(Deserialize)]
struct TokenParams {
    grant_type: String,
    scope: Option<String>,
    code: Option<String>,
    code_verifier: Option<String>,
    redirect_uri: Option<String>,
}

/// `POST /oauth/token`
async fn issue(
    visitor: &Visitor,
    params: ApiResult<Params<(TokenParams, ClientParams, Credentials, Values)>>,
) -> ApiResult {
    let Params((params, client, credentials, values)) = params?;
    check_unambiguous(&values)?;
    let (id, secret) = client.verify(visitor).await?;
    let id = id.ok_or_else(|| oauth_error("invalid_client", "client_id is missing"))?;
    let app = find_app(&visitor.gateway, &id).await?;
    match (params.grant_type.as_str(), secret) {
        // With PKCE, an app may exchange a code without its secret.
        ("authorization_code", secret) if secret.is_some() || params.code_verifier.is_some() => {
            exchange(visitor, &params, &id, &app).await
        }
        ("authorization_code" | "client_credentials" | "password", None) => {
            Err(oauth_error("invalid_client", "client_secret is missing"))
        }
        ("client_credentials", Some(_)) => {
            let scopes = app.scope(params.scope.as_deref())?;
            visitor.gateway.rate_limits.app_token(visitor.addr)?;
            token_response(&app_tokens::issue(&visitor.gateway, app.storage(), &id).await?, scopes)
        }
        // Another site could guess passwords through a user's browser. Web apps must use `/oauth/authorize`.
        ("password", _) if is_cross_origin(&visitor.headers, &visitor.base) => {
            Err(oauth_error("unauthorized_client", "The password grant is not allowed in cross-origin requests"))
        }
        ("password", _) => {
            let token = Token::new(app.scope(params.scope.as_deref())?, &id)?;
            log_in_for_app(visitor, &credentials, token.clone()).await?;
            app.keep(&visitor.gateway).await?;
            name_device(&visitor.gateway, &token, &app.name).await?;
            token_response(token.text(), token.scopes)
        }
        (_, _) => Err(oauth_error("unsupported_grant_type", "This server does not support this grant_type")),
    }
}

/// Exchanges an authorization code for a token.
async fn exchange(visitor: &Visitor, params: &TokenParams, client_id: &str, app: &App) -> ApiResult {
    let invalid = || oauth_error("invalid_grant", INVALID_CODE);
    let code = required(params.code.as_ref(), "code")?;
    let redirect_uri = redirects::resolve(&app.redirect_uris, params.redirect_uri.as_deref()).ok_or_else(invalid)?;
    let (user, scopes) = parse_code(code).ok_or_else(invalid)?;
    let hash = |verifier: &str| BASE64URL_NOPAD.encode(digest::digest(&digest::SHA256, verifier.as_bytes()).as_ref());
    let offered =
        device_code(code, client_id, redirect_uri, &params.code_verifier.as_deref().map(hash).unwrap_or_default());
    let token = Token::new(scopes, client_id)?;
    let op = Operation::add_device(&user, offered.parse().map_err(ApiError::bad_request)?);
    if let Err(error) = add_device(visitor, token.clone(), op, INVALID_CODE).await {
        if error.has_code("invalid_grant") {
            revoke_earlier_token(&visitor.gateway, user, &offered).await?;
        }
        return Err(error);
    }
    name_device(&visitor.gateway, &token, &app.name).await?;
    token_response(token.text(), scopes)
}

/// Revokes the token that a code was exchanged for, if there is one (RFC 6749, section 4.1.2). Either a thief has used the
/// code, or the response was lost and nobody has that token.
async fn revoke_earlier_token(gateway: &Gateway, user: String, device_code: &str) -> ApiResult<()> {
    let operator = gateway.client();
    let Some(account) = operator.relationships(vec![user]).await?.pop() else { return Ok(()) };
    let client = operator.as_account(account.user);
    match client.write(Operation::revoke_device_of(device_code)).ack(AckLevel::All).await {
        Err(ClientError::Refused(error)) if matches!(error.code, ErrorCode::NotJoined | ErrorCode::Suspended) => {
            return Ok(());
        }
        // After a failover, a retry looks like a different request, because the stored entry names the device.
        Err(ClientError::Refused(error)) if error.code == ErrorCode::IdReused => {}
        result => drop(result?),
    }
    gateway.forget_tokens_of(account.user);
    Ok(())
}

/// The `Token` entity.
pub fn token_response(token: &str, scopes: Scopes) -> ApiResult {
    let now = dates::now().0 / 1_000_000;
    let scope = scopes.to_string();
    let mut response =
        json(&json!({"access_token": token, "token_type": "Bearer", "scope": scope, "created_at": now}))?;
    response.headers_mut().insert(header::PRAGMA, HeaderValue::from_static("no-cache"));
    Ok(response)
}

#[derive(Deserialize)]
struct RevokeParams {
    token: Option<String>,
}

/// `POST /oauth/revoke`. Possession of a token is enough to revoke it, but an app that identifies itself may revoke
/// only its own tokens. An unknown or already revoked token is not an error.
async fn revoke(visitor: &Visitor, params: ApiResult<Params<(RevokeParams, ClientParams, Values)>>) -> ApiResult {
    let Params((params, client, values)) = params?;
    let gateway = &visitor.gateway;
    check_unambiguous(&values)?;
    let (client_id, _) = client.verify(visitor).await?;
    let forbidden =
        || ApiError::oauth(StatusCode::FORBIDDEN, "unauthorized_client", "You are not authorized to revoke this token");
    let check_holder = |app: Option<&str>| match client_id.as_deref().zip(app) {
        Some((client, app)) if client != app => Err(forbidden()),
        Some(_) | None => Ok(()),
    };
    let text = &gateway.present_token(params.token, visitor.addr).await?.ok_or_else(forbidden)?;
    let revoked = async {
        if let Some(token) = AppToken::parse(text) {
            token.authenticate(gateway, visitor.addr).await?;
            // A token in the older format can be forged, so check that its app exists.
            let app = find_app(gateway, token.app).await?;
            check_holder(Some(token.app))?;
            return token.revoke(gateway, app.storage()).await;
        }
        let token = Token::parse(text).ok_or_else(ApiError::unauthorized)?;
        let base = Arc::clone(&visitor.base);
        match Caller::authenticate(Arc::clone(gateway), base, token.clone(), visitor.addr).await {
            Err(error) if error.is_forbidden() => {
                check_holder(token.app())?;
                log_out_barred(gateway, &token).await
            }
            caller => {
                let caller = caller?;
                check_holder(token.app())?;
                log_out(&caller).await
            }
        }
    };
    match revoked.await {
        // After any other error the token is still valid, so the app must not see a success.
        Err(error) if !error.is_unauthorized() => Err(error),
        Ok(()) | Err(_) => Ok(empty_object()),
    }
}
