//! Registered apps.

use axum::http::{HeaderMap, header};
use serde::{Deserialize, Serialize};

use crate::client::v2::{Query, QueryResponse};
use crate::client::{ClientError, ErrorCode, Refusal};
use crate::id::UserId;
use crate::web::error::ApiResult;
use crate::web::oauth::error::oauth_error;
use crate::web::server::state::Gateway;
use crate::web::token::granted;

/// An app's registration. The cluster stores it as JSON.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct App {
    pub(crate) name: String,
    pub(crate) website: Option<String>,
    pub(crate) redirect_uris: Vec<String>,
    pub(crate) scopes: String,
}

impl App {
    /// The scopes granted for a request. An app cannot request more than it registered.
    pub(super) fn scope(&self, requested: Option<&str>) -> ApiResult<String> {
        let registered = granted(&self.scopes).unwrap_or_default();
        let is_registered = |asked: &String| asked.split(' ').all(|word| registered.split(' ').any(|one| one == word));
        let asked = granted(requested.unwrap_or("read")).filter(is_registered);
        asked.ok_or_else(|| oauth_error("invalid_scope", "The app has not registered this scope"))
    }
}

/// Looks up an app by its client id.
pub(crate) async fn find_app(gateway: &Gateway, id: &str) -> ApiResult<App> {
    let unknown = || oauth_error("invalid_client", "No app is registered with this client_id");
    let app: UserId = id.parse().map_err(|_| unknown())?;
    let take = |response| if let QueryResponse::Value(value) = response { Some(value.into_text()) } else { None };
    let text = gateway.client().query(Query::App(app), take).await;
    if let Err(ClientError::Refused(Refusal { code: ErrorCode::UnknownUser, .. })) = text {
        return Err(unknown());
    }
    serde_json::from_str(text?.ok_or_else(unknown)?.as_str()).map_err(|_| unknown())
}

/// The token in the `Authorization` header.
pub(crate) fn bearer(headers: &HeaderMap) -> Option<&str> {
    headers.get(header::AUTHORIZATION)?.to_str().ok()?.strip_prefix("Bearer ")
}
