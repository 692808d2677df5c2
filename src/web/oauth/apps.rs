//! Registered apps.

use serde::{Deserialize, Serialize};

use crate::error::ApiResult;
use crate::oauth::error::oauth_error;
use crate::scopes::Scopes;
use crate::server::state::Gateway;
use gaggle_base::id::UserId;
use gaggle_client::v2::{Query, QueryResponse};
use gaggle_client::{ClientError, ErrorCode, Refusal};

/// An app's registration. The cluster stores it as JSON.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct App {
    pub(crate) name: String,
    pub(crate) website: Option<String>,
    pub(crate) redirect_uris: Vec<String>,
    pub(crate) scopes: String,
}

impl App {
    /// The scopes granted for a request. An app that requests `read` or `write` gets the part of it that it registered,
    /// because earlier releases accepted that request. The default is `read`.
    pub(super) fn scope(&self, requested: Option<&str>) -> ApiResult<Scopes> {
        let registered = Scopes::of(&self.scopes);
        let asked = requested.map_or(registered.reading(), Scopes::of);
        // Earlier releases registered granular scopes that do not exist.
        let is_known =
            |word| Scopes::first_unknown(word).is_none() || self.scopes.split_whitespace().any(|own| own == word);
        let are_known = requested.unwrap_or_default().split_whitespace().all(is_known);
        let granted = registered.common(asked);
        // A request for only such scopes gets a token that allows nothing.
        let asks_for_nothing = requested.is_some() && asked.is_empty();
        match are_known && (asks_for_nothing || !granted.is_empty()) && registered.with_parents().covers(asked) {
            true => Ok(granted),
            false => Err(oauth_error("invalid_scope", "The app has not registered this scope")),
        }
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
