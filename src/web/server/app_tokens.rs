//! An app's own tokens, which the `client_credentials` grant issues. They belong to no user.
//!
//! A token is `app.ID.SECRET` with a random secret, and is valid while its record says so. Apps may still hold tokens of
//! earlier releases, which have no record, and whose `SECRET` is the client secret. Those are valid until a record revokes them.

use std::net::IpAddr;

use crate::error::{ApiError, ApiResult};
use crate::server::app_slots::Slots;
use crate::server::quotas::rate_limits::Principal;
use crate::server::state::Gateway;
use crate::token::{app_of_secret, secret};
use gaggle_base::id::UserId;
use gaggle_client::token_key;
use gaggle_client::v2::{Collection, Operation, Value, reads};

pub const VALID: &str = "valid";
const REVOKED: &str = "revoked";

/// How the tokens of an app are stored: like its registration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Storage {
    /// In [`Slots`], because no user has authorized the app.
    Provisional,
    Permanent,
}

/// A text that has the form of an app's own token.
pub struct AppToken<'a> {
    text: &'a str,
    /// The app's client id.
    pub app: &'a str,
    secret: &'a str,
}

impl<'a> AppToken<'a> {
    pub fn parse(text: &'a str) -> Option<Self> {
        let (app, secret) = text.strip_prefix("app.")?.split_once('.')?;
        Some(Self { text, app, secret })
    }

    /// Whether the token is valid or revoked; `None` if this host does not know it.
    async fn validity(&self, gateway: &Gateway) -> ApiResult<Option<bool>> {
        let id = UserId::of(&token_key(self.text));
        let state = match gateway.client().read(reads::auth::app_token(id)).await? {
            Some(state) => Some(String::from(state)),
            None => Slots::TOKENS.get(gateway, id).await?.map(|slot| slot.text),
        };
        let has_older_form = || app_of_secret(self.secret).to_string() == self.app;
        Ok(state.map(|state| state == VALID).or_else(|| has_older_form().then_some(true)))
    }

    /// Fails unless the token is valid. The lookup counts against the address.
    pub async fn authenticate(&self, gateway: &Gateway, addr: IpAddr) -> ApiResult<()> {
        let _lookup = gateway.rate_limits.in_flight(Principal::Address(addr))?;
        let is_valid = match self.validity(gateway).await? {
            Some(is_valid) => is_valid,
            None => gateway.await_token(None, addr, || self.validity(gateway)).await?,
        };
        is_valid.then_some(()).ok_or_else(|| gateway.reject_token(addr))
    }

    pub async fn revoke(&self, gateway: &Gateway, storage: Storage) -> ApiResult<()> {
        store(gateway, storage, self.text, REVOKED).await
    }
}

/// Issues a token to an app that has proved its client secret.
pub(crate) async fn issue(gateway: &Gateway, storage: Storage, app: &str) -> ApiResult<String> {
    let prefix = format!("app.{app}.");
    let (token, _claim) = match storage {
        Storage::Provisional => {
            let claim = Slots::TOKENS.draw(gateway, &prefix).await?;
            (claim.secret.clone(), Some(claim))
        }
        Storage::Permanent => (format!("{prefix}{}", secret()?), None),
    };
    store(gateway, storage, &token, VALID).await?;
    Ok(token)
}

/// Writes the state of a token to every reachable host.
async fn store(gateway: &Gateway, storage: Storage, token: &str, state: &str) -> ApiResult<()> {
    if storage == Storage::Provisional {
        return Slots::TOKENS.put(gateway, token_key(token), state).await;
    }
    let op = Operation::set_own(Collection::AppToken, Value::Text(state.parse().map_err(ApiError::internal)?));
    let client = gateway.client().on_behalf_of(token_key(token));
    client.write(op).ack(gaggle_client::AckLevel::All).await?;
    Ok(())
}
