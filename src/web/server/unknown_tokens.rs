//! Decides whether a token that this host does not know is invalid.
//!
//! Apps log out after a 401, and take a revocation of an invalid token as done. But another host may have issued the token a
//! moment ago, or on the other side of a partition. So a token is invalid only if its revocation is stored here, or if this
//! host holds everything that any host had when the request arrived. Otherwise the response is 503.

use std::net::IpAddr;

use axum::http::StatusCode;

use super::state::Gateway;
use crate::error::{ApiError, ApiResult};
use gaggle_base::id::{PublicKey, UserId};
use gaggle_client::Barrier;
use gaggle_client::v2::sign_up_guards::Decision;
use gaggle_client::v2::{Client, reads};

/// What an applicant is told.
pub(crate) const PENDING: &str = "Your sign-up is awaiting approval. You can log in once it is approved";
pub(crate) const DECLINED: &str = "Your sign-up was declined";

/// The error for a token that another host may know. Its reason makes the web UI offer a new login.
pub(super) fn undecided() -> ApiError {
    ApiError::unavailable("This host does not know the access token, and another host may. Try again later")
        .with_reason("unknown_token")
}

/// Whether the host holds the revocation of a token's key. `client` may act with that key.
pub(super) async fn is_revoked(client: &Client, key: PublicKey) -> bool {
    client.as_process().read(reads::auth::is_revoked(UserId::of(&key))).await.unwrap_or(false)
}

impl Gateway {
    /// Repeats a lookup that has not found a token, once this host has caught up with the others. `key` is that of a
    /// user's token: the key of a pending sign-up gets 403. Each guess counts against the rate limit of its address.
    pub(super) async fn await_token<T, F: Future<Output = ApiResult<Option<T>>>>(
        &self,
        key: Option<PublicKey>,
        addr: IpAddr,
        lookup: impl Fn() -> F,
    ) -> ApiResult<T> {
        let invalid = self.reject_token(addr);
        let client = self.client();
        if !invalid.is_unauthorized() {
            return Err(invalid);
        }
        if let Some(key) = key {
            if let Ok(Some(_)) = client.read(reads::auth::sign_up(UserId::of(&key))).await {
                return Err(ApiError::new(StatusCode::FORBIDDEN, PENDING).with_reason("sign_up_pending"));
            }
            if let Ok(Some(Decision::Rejected)) = client.read(reads::sign_up_guards::decision(UserId::of(&key))).await {
                return Err(ApiError::new(StatusCode::UNAUTHORIZED, DECLINED).with_reason("sign_up_declined"));
            }
            if is_revoked(&client, key).await {
                return Err(invalid);
            }
        }
        let reached = client.wait_at(Barrier::CURRENT).await?;
        lookup().await?.ok_or_else(|| if reached.is_complete() { invalid } else { undecided() })
    }
}
