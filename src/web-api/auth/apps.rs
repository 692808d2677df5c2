//! App registration.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value as Json, json};

use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::oauth::apps::{App, add_app, find_app};
use gaggle_web::oauth::redirects;
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::scopes::Scopes;
use gaggle_web::server::api_routes::{ApiRoutes, NO_USER};
use gaggle_web::server::app_tokens::AppToken;
use gaggle_web::server::caller::{Caller, Visitor};
use gaggle_web::token::{Token, app_of_secret};

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new().post("/api/v1/apps", NO_USER, register).get("/api/v1/apps/verify_credentials", NO_USER, verify)
}

#[derive(Deserialize)]
struct RegisterParams {
    client_name: String,
    /// A list, or one text separated by whitespace.
    #[serde(default)]
    redirect_uris: Vec<String>,
    website: Option<String>,
    scopes: Option<String>,
}

async fn register(visitor: Visitor, Params(params): Params<RegisterParams>) -> ApiResult {
    let uris: Vec<String> =
        params.redirect_uris.iter().flat_map(|uris| uris.split_whitespace()).map(str::to_owned).collect();
    let blank = uris.is_empty().then_some("can't be blank");
    if let Some(problem) = uris.iter().find_map(|uri| redirects::problem(uri)).or(blank) {
        return Err(ApiError::invalid(format!("Redirect URI {problem}")));
    }
    if params.website.as_deref().is_some_and(redirects::has_forbidden_scheme) {
        return Err(ApiError::invalid("Website is not a valid URL"));
    }
    let scopes = params.scopes.unwrap_or_else(|| "read".to_owned());
    let app = App { name: params.client_name, website: params.website, redirect_uris: uris, scopes, provisional: None };
    if let Some(unknown) = Scopes::first_unknown(&app.scopes) {
        return Err(ApiError::invalid(format!(
            "Scopes must be Mastodon's, such as read or write:media, not {unknown:.50}"
        )));
    }
    let text = app.to_text()?;
    visitor.gateway.rate_limits.app(visitor.addr)?;
    let secret = add_app(&visitor.gateway, text).await?;
    let id = app_of_secret(&secret).to_string();
    let mut entity = application(&id, &app, &visitor.gateway.push_key().await);
    entity["client_id"] = id.into();
    entity["client_secret"] = secret.into();
    entity["client_secret_expires_at"] = 0.into();
    json(&entity)
}

/// The app that holds a token, which may be its own or a user's.
async fn verify(visitor: Visitor) -> ApiResult {
    let Visitor { gateway, base, bearer, addr, .. } = visitor;
    let token = bearer.ok_or_else(ApiError::unauthenticated)?;
    let id = match (AppToken::parse(&token), Token::parse(&token)) {
        (Some(token), _) => token.authenticate(&gateway, addr).await.map(|()| token.app.to_owned())?,
        (None, Some(token)) => {
            let id = token.app().ok_or_else(ApiError::unauthorized)?.to_owned();
            Caller::authenticate(Arc::clone(&gateway), base, token, addr).await?;
            id
        }
        (None, None) => return Err(ApiError::unauthorized()),
    };
    json(&application(&id, &find_app(&gateway, &id).await?, &gateway.push_key().await))
}

/// The `Application` entity, without credentials.
fn application(id: &str, app: &App, vapid_key: &str) -> Json {
    json!({
        "id": id,
        "name": app.name,
        "website": app.website,
        "scopes": app.scopes.split_whitespace().collect::<Vec<_>>(),
        "redirect_uri": app.redirect_uris.join("\n"),
        "redirect_uris": app.redirect_uris,
        "vapid_key": vapid_key,
    })
}
