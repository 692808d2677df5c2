//! App registration.

use std::sync::Arc;

use axum::routing::{get, post};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::client::token_key;
use crate::client::v2::{Collection, Operation, Value};
use crate::id::{PostText, UserId};
use crate::web::error::{ApiError, ApiResult};
use crate::web::oauth::apps::{App, bearer, find_app};
use crate::web::params::Params;
use crate::web::response::json;
use crate::web::server::caller::{Caller, Visitor};
use crate::web::server::state::Routes;
use crate::web::token::{SCOPES, Token, app_of_token, granted, secret};

pub(super) fn routes() -> Routes {
    Routes::new().route("/api/v1/apps", post(register)).route("/api/v1/apps/verify_credentials", get(verify))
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
    if uris.is_empty() || uris.iter().any(|uri| uri.contains('#') || uri.contains(char::is_control)) {
        return Err(ApiError::invalid("Redirect URI can't be blank, or contain a fragment or a control character"));
    }
    let scopes = params.scopes.unwrap_or_else(|| "read".to_owned());
    let app = App { name: params.client_name, website: params.website, redirect_uris: uris, scopes };
    if granted(&app.scopes).is_none() {
        return Err(ApiError::invalid(format!("Scopes must be among: {}", SCOPES.join(", "))));
    }
    let secret = secret()?;
    let text = serde_json::to_string(&app).map_err(ApiError::internal)?;
    let text: PostText = text.parse().map_err(|_| ApiError::invalid("Name, website and redirect URIs are too long"))?;
    let key = token_key(&secret);
    visitor.gateway.rate_limits.app(visitor.addr)?;
    visitor.gateway.client().on_behalf_of(key).write(Operation::set_own(Collection::App, Value::Text(text))).await?;
    let id = UserId::of(&key).to_string();
    let mut entity = application(&id, &app);
    entity["client_id"] = id.into();
    entity["client_secret"] = secret.into();
    entity["client_secret_expires_at"] = 0.into();
    json(&entity)
}

/// The app that holds a token, which may be its own or a user's.
async fn verify(visitor: Visitor) -> ApiResult {
    let Visitor { gateway, base, headers, addr, .. } = visitor;
    let token = bearer(&headers).ok_or_else(ApiError::unauthorized)?;
    let id = match (app_of_token(token), Token::parse(token)) {
        (Some(app), _) => app.to_string(),
        (None, Some(token)) => {
            let id = token.app().ok_or_else(ApiError::unauthorized)?.to_owned();
            Caller::authenticate(Arc::clone(&gateway), base, token, addr).await?;
            id
        }
        (None, None) => return Err(ApiError::unauthorized()),
    };
    json(&application(&id, &find_app(&gateway, &id).await?))
}

/// The `Application` entity, without credentials.
fn application(id: &str, app: &App) -> Json {
    json!({
        "id": id,
        "name": app.name,
        "website": app.website,
        "scopes": app.scopes.split_whitespace().collect::<Vec<_>>(),
        "redirect_uri": app.redirect_uris.join("\n"),
        "redirect_uris": app.redirect_uris,
        "vapid_key": "",
    })
}
