//! Registered apps. A registration is [provisional](crate::server::app_slots) until a user authorizes the app.

use std::sync::PoisonError;

use serde::{Deserialize, Serialize};

use crate::error::{ApiError, ApiResult};
use crate::oauth::error::oauth_error;
use crate::scopes::Scopes;
use crate::server::app_slots::Slots;
use crate::server::app_tokens::Storage;
use crate::server::state::Gateway;
use gaggle_base::id::{PostText, PublicKey, UserId};
use gaggle_client::v2::{Collection, Operation, Value, reads};
use gaggle_client::{ClientError, ErrorCode, Refusal, token_key};
use gaggle_protocol::model::posts::app::PostApp;

/// The most characters in a registration, as in [`Collection::App`].
const JSON_CHARS_MAX: usize = 1_000;
/// The most apps whose names a gateway keeps.
const CACHED_APPS_MAX: usize = 10_000;

/// An app's registration. The cluster stores it as JSON.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct App {
    pub name: String,
    pub website: Option<String>,
    pub redirect_uris: Vec<String>,
    pub scopes: String,
    /// The hash of its secret, while the registration is provisional.
    #[serde(skip)]
    pub provisional: Option<PublicKey>,
}

impl App {
    /// The stored form.
    pub fn to_text(&self) -> ApiResult<PostText> {
        let json = serde_json::to_string(self).map_err(ApiError::internal)?;
        let text = json.parse().ok().filter(|_| json.chars().count() <= JSON_CHARS_MAX);
        text.ok_or_else(|| ApiError::invalid("Name, website and redirect URIs are too long"))
    }

    pub(super) fn storage(&self) -> Storage {
        if self.provisional.is_some() { Storage::Provisional } else { Storage::Permanent }
    }

    /// Makes the registration permanent, because a user has authorized the app.
    pub async fn keep(&self, gateway: &Gateway) -> ApiResult<()> {
        let Some(key) = self.provisional else { return Ok(()) };
        store_permanently(gateway, key, self.to_text()?).await
    }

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

/// Stores a new registration, and returns its client secret.
pub async fn add_app(gateway: &Gateway, text: PostText) -> ApiResult<String> {
    let claim = Slots::APPS.draw(gateway, "").await?;
    let key = token_key(&claim.secret);
    Slots::APPS.put(gateway, key, text.as_str()).await?;
    Ok(claim.secret.clone())
}

async fn store_permanently(gateway: &Gateway, key: PublicKey, text: PostText) -> ApiResult<()> {
    gateway.client().on_behalf_of(key).write(Operation::set_own(Collection::App, Value::Text(text))).await?;
    Ok(())
}

/// What a new post says about the app with this client id. No post fails for the lack of it.
pub async fn for_post(gateway: &Gateway, id: Option<&str>) -> Option<Box<PostApp>> {
    let id = id.filter(|id| !id.is_empty())?;
    let cache = || gateway.post_apps.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(app) = cache().get(id) {
        return Some(Box::new(app.clone()));
    }
    let app = Box::pin(find_app(gateway, id)).await.ok()?;
    let app = PostApp::new(&app.name, app.website.as_deref());
    let mut cache = cache();
    if cache.len() >= CACHED_APPS_MAX {
        cache.pop_first();
    }
    cache.insert(id.to_owned(), app.clone());
    Some(Box::new(app))
}

/// Looks up an app by its client id.
pub async fn find_app(gateway: &Gateway, id: &str) -> ApiResult<App> {
    let unknown = || oauth_error("invalid_client", "No app is registered with this client_id");
    let app: UserId = id.parse().map_err(|_| unknown())?;
    let text = gateway.client().read(reads::auth::app(app)).await;
    if let Err(ClientError::Refused(Refusal { code: ErrorCode::UnknownUser, .. })) = text {
        let slot = Slots::APPS.get(gateway, app).await?.ok_or_else(unknown)?;
        return Ok(App { provisional: Some(slot.key), ..serde_json::from_str(&slot.text).map_err(|_| unknown())? });
    }
    serde_json::from_str(text?.ok_or_else(unknown)?.as_str()).map_err(|_| unknown())
}
