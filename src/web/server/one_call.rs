//! Serves the most frequent requests with one call to the primary.
//!
//! Ann returns after a minute and opens a post. The gateway remembers that the token was hers, and runs the handler without
//! asking. The primary authenticates the handler's call, as it does every call, and its page says as whom it was read.
//!
//! The invariant is that no response leaves unless the cluster has accepted its token as that user's within the last second,
//! as on every other route. If no page confirms the user, the token is looked up afterwards. If that fails, the response is
//! dropped, and the request runs again as that of an unknown token.
//!
//! So the handler of such a route may act only through its caller's client, until it has called [`Caller::with_profile`].
//!
//! [`Caller::with_profile`]: super::caller::Caller::with_profile

use std::sync::{Arc, OnceLock};

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::Response;
use tokio::time::Instant;

use super::routing::Boxed;
use super::state::{Gateway, TOKEN_TTL};
use crate::token::Token;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_client::attached::Attached;

/// What the extractor of the caller and [`serve`] share about a request.
#[derive(Default)]
pub(super) struct OneCall {
    /// The token and its presumed owner, if that needs a confirmation.
    presumed: OnceLock<(Token, UserId)>,
    attached: Arc<Attached>,
}

impl OneCall {
    /// The last known owner of a token.
    pub(super) fn presume(&self, gateway: &Gateway, token: &Token, key: &PublicKey) -> Option<UserId> {
        let (user, confirmed) = gateway.owners.get(key)?;
        if confirmed.is_none_or(|at| at.elapsed() >= TOKEN_TTL) {
            self.presumed.get_or_init(|| (token.clone(), user));
        }
        Some(user)
    }

    /// Where the request collects accounts. A gateway that has all of them spares the primary that work.
    pub(super) fn collector(&self, gateway: &Gateway) -> Option<Arc<Attached>> {
        (self.presumed.get().is_some() || !gateway.accounts.is_warm()).then(|| Arc::clone(&self.attached))
    }
}

/// Runs a handler, and then makes sure of its user.
pub(super) async fn serve(handler: Boxed, request: Request, gateway: Arc<Gateway>) -> Response {
    let begun = Instant::now();
    let (parts, body) = request.into_parts();
    // The middleware has read the body into memory, within its limit.
    let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
    let call = Arc::new(OneCall::default());
    let mut first = Request::from_parts(parts.clone(), Body::from(body.clone()));
    first.extensions_mut().insert(Arc::clone(&call));
    let response = handler.0(first, Arc::clone(&gateway)).await;
    let Some((token, user)) = call.presumed.get() else { return response };
    let key = token.key();
    let status = response.status();
    let is_valid = match call.attached.confirms(*user) {
        Some(true) => {
            gateway.owners.accept(key, *user, begun);
            true
        }
        // The primary has authenticated a write that succeeded, and may have stored one that timed out.
        _ if status.is_server_error() || (status.is_success() && !parts.method.is_safe()) => true,
        None if status != StatusCode::UNAUTHORIZED => {
            let client = gateway.client().on_behalf_of(key);
            Box::pin(gateway.token_owner(&client, token)).await.is_ok_and(|owner| owner.user == *user)
        }
        Some(false) | None => false,
    };
    if is_valid {
        return response;
    }
    gateway.owners.forget(&key);
    handler.0(Request::from_parts(parts, Body::from(body)), gateway).await
}
