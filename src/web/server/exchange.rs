//! One HTTP request as an [`Act`]: when it arrived, and what its `Idempotency-Key` identifies.

use std::sync::{Arc, OnceLock};

use axum::body::{Body, HttpBody};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt as _;
use tokio::time::Instant;

use super::connection::{Connection, Next};
use super::outages::{Outages, Requester};
use super::state::Gateway;
use super::unknown_tokens;
use crate::response::empty_object;
use crate::token::Token;
use gaggle_base::id::PublicKey;
use gaggle_client::Act;
use gaggle_client::v2::Client;

/// What the middleware and the extractors share about a request.
#[derive(Debug)]
pub(super) struct Exchange {
    connection: Arc<Connection>,
    sent_after: Instant,
    /// Set once the request is read, if it may write.
    received: OnceLock<Received>,
    /// The token's key and the client that acts with it, once the user is authenticated.
    user: OnceLock<(PublicKey, Client)>,
    /// Whether success has no content, so that a retry needs no handler.
    is_removal: bool,
}

#[derive(Debug)]
struct Received {
    /// When the kernel had its last byte.
    at: Instant,
    may_be_retransmitted: bool,
    /// Its `Idempotency-Key`, and a hash of the rest. An app that reuses a key for another request gets both effects.
    key: Option<(Vec<u8>, blake3::Hash)>,
}

impl Exchange {
    /// The head of a request has arrived.
    pub(super) fn begin(parts: &Parts, outages: &Outages) -> Option<Arc<Self>> {
        let connection = Arc::clone(parts.extensions.get::<Arc<Connection>>()?);
        let sent_after = connection.begin_request();
        outages.on_request(&connection, sent_after);
        let is_removal = parts.method == Method::DELETE || parts.uri.path().ends_with("/dismiss");
        Some(Arc::new(Self { connection, sent_after, received: OnceLock::new(), user: OnceLock::new(), is_removal }))
    }

    /// The request is read. The body of an upload is still to come: its reader adds it to the key.
    pub(super) fn on_received(parts: &Parts, outages: &Outages, body: &[u8]) {
        let Some(exchange) = parts.extensions.get::<Arc<Self>>().filter(|_| !parts.method.is_safe()) else { return };
        let hash = || {
            let head = format!("{} {}\n", parts.method, parts.uri.path_and_query().map_or("", |path| path.as_str()));
            blake3::Hasher::new().update(head.as_bytes()).update(&without_boundary(parts, body)).finalize()
        };
        let key = parts.headers.get("idempotency-key").filter(|key| !key.is_empty());
        let (now, Self { connection, sent_after, .. }) = (Instant::now(), &**exchange);
        exchange.received.get_or_init(|| Received {
            at: connection.received_ago().and_then(|ago| now.checked_sub(ago)).unwrap_or(now),
            may_be_retransmitted: outages.on_request(connection, *sent_after),
            key: key.map(|key| (key.as_bytes().to_vec(), hash())),
        });
    }

    /// The client with which a user's request writes.
    pub(super) fn client_for(&self, gateway: &Gateway, token: &Token, client: Client) -> Client {
        let act = self.received.get().map(|Received { at, may_be_retransmitted, key }| {
            let (connection, outages) = (Arc::clone(&self.connection), gateway.outages.clone());
            let act = Act::new(
                Arc::new(Requester { connection, outages, arrived: *at }),
                Some(*at).filter(|_| !may_be_retransmitted),
            );
            let Some((key, request)) = key else { return Arc::new(act) };
            // With the token in it, nobody else can predict what derives from the key, such as an invite's code.
            let secret = blake3::keyed_hash(request.as_bytes(), token.text().as_bytes());
            Arc::new(act.with_key(key, secret.as_bytes(), client.cluster_time()))
        });
        self.user.get_or_init(|| (token.key(), client.acting(act))).1.clone()
    }

    /// Corrects the errors that only a retry or a failover has caused.
    pub(super) async fn end(&self, mut response: Response) -> Response {
        if let Some((key, client)) = self.user.get() {
            match response.status() {
                // The token was valid a moment ago, so this host may only lack it.
                StatusCode::UNAUTHORIZED if !Box::pin(unknown_tokens::is_revoked(client, *key)).await => {
                    response = unknown_tokens::undecided().into_response();
                }
                StatusCode::NOT_FOUND | StatusCode::UNPROCESSABLE_ENTITY if self.is_removal => {
                    response = match Box::pin(client.is_retry()).await {
                        Ok(true) => empty_object(),
                        Ok(false) => response,
                        Err(error) => crate::error::ApiError::from(error).into_response(),
                    };
                }
                _ => {}
            }
        }
        self.watch_body(response)
    }

    /// Marks the connection as idle when the response has been sent.
    fn watch_body(&self, response: Response) -> Response {
        let is_socket = response.status() == StatusCode::SWITCHING_PROTOCOLS;
        let is_streamed = response.body().size_hint().exact().is_none();
        self.connection.end_request(if is_socket || is_streamed { Next::Busy } else { Next::Idle });
        if is_socket || !is_streamed {
            return response;
        }
        let guard = IdleOnDrop(Arc::clone(&self.connection));
        response.map(|body| Body::from_stream(body.into_data_stream().inspect(move |_| _ = &guard)))
    }
}

/// Lives as long as a streamed body.
struct IdleOnDrop(Arc<Connection>);

impl Drop for IdleOnDrop {
    fn drop(&mut self) {
        self.0.end_request(Next::Idle);
    }
}

/// A body without the boundaries of a multipart form, which differ between attempts.
fn without_boundary(parts: &Parts, body: &[u8]) -> Vec<u8> {
    let kind = parts.headers.get(axum::http::header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    match kind.and_then(|kind| kind.split_once("boundary=")) {
        Some((_, boundary)) => String::from_utf8_lossy(body).replace(boundary.trim_matches('"'), "").into_bytes(),
        None => body.to_vec(),
    }
}
