//! The state of a login. The browser holds it, sealed with a key of the cluster, so that any gateway can take the next step.

use std::time::Duration;

use axum::response::Response;
use data_encoding::BASE64URL_NOPAD;
use serde::{Deserialize, Serialize};

use super::provider::Secrets;
use crate::error::{ApiError, ApiResult};
use crate::push::Keys;
use crate::server::browser::{own_cookie, set_own_cookie};
use crate::server::caller::Visitor;
use crate::server::state::Gateway;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::time::Wall;

const NAME: &str = "gaggle-sso";
/// How long a user may take at the provider, and at the form of a first login.
const LIFETIME: Duration = Duration::from_mins(30);

/// Why a browser goes to the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Purpose {
    LogIn,
    /// This account gets the identity.
    Link(UserId),
    /// This account's user proves to be present, in place of typing a password.
    Confirm(UserId),
}

/// Where a login stands.
#[derive(Serialize, Deserialize)]
pub(super) enum Step {
    AtProvider {
        secrets: Secrets,
        purpose: Purpose,
    },
    /// The provider has identified somebody who has no account yet.
    Naming(Newcomer),
}

#[derive(Serialize, Deserialize)]
pub(super) struct Newcomer {
    /// The first key of the account.
    pub(super) key: PublicKey,
    pub(super) suggested_name: String,
    pub(super) display_name: Option<String>,
    pub(super) email: Option<String>,
    pub(super) role: Option<gaggle_client::v2::Role>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct State {
    pub(super) step: Step,
    /// The path at which the login ends.
    pub(super) next: String,
    until: Wall,
}

impl State {
    /// Stores a step in the browser.
    pub(super) async fn set(
        gateway: &Gateway,
        base: &str,
        step: Step,
        next: String,
        response: &mut Response,
    ) -> ApiResult<()> {
        let client = gateway.client();
        let state = Self { step, next, until: client.time_in(LIFETIME) };
        let text = serde_json::to_string(&state).map_err(ApiError::internal)?;
        let sealed = Keys::load(&client).await?.seal(&text).map_err(ApiError::internal)?;
        set_own_cookie(response, base, NAME, Some((&BASE64URL_NOPAD.encode(&sealed), LIFETIME)));
        Ok(())
    }

    /// The state in a request, unless it has expired.
    pub(super) async fn of(Visitor { gateway, base, headers, .. }: &Visitor) -> ApiResult<Option<Self>> {
        let sealed = own_cookie(headers, base, NAME).and_then(|text| BASE64URL_NOPAD.decode(text.as_bytes()).ok());
        let Some(sealed) = sealed else { return Ok(None) };
        let client = gateway.client();
        let state =
            Keys::load(&client).await?.unseal(&sealed).and_then(|text| serde_json::from_str::<Self>(&text).ok());
        Ok(state.filter(|state| client.cluster_time() <= state.until))
    }

    pub(super) fn clear(base: &str, mut response: Response) -> Response {
        set_own_cookie(&mut response, base, NAME, None);
        response
    }
}
