//! One HTTP request as an [`AppRequest`]: when its user can have sent it, and what its `Idempotency-Key` identifies.

use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep};

use super::act_queue::{Mergeable, Ticket};
use super::act_subject::{Action, Subject};
use super::connections::connection::Connection;
use super::state::Gateway;
use super::unknown_tokens;
use crate::error::ApiResult;
use crate::response::empty_object;
use crate::token::Token;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::limits;
use gaggle_client::v2::Client;
use gaggle_client::{AppRequest, Sender, Timing};
use gaggle_protocol::model::requests::accepted::Accepted;

/// The precision of the kernel's times of arrival, at its slowest tick rate.
const KERNEL_TICK: Duration = Duration::from_millis(10);

/// What the middleware and the extractors share about a request.
#[derive(Debug)]
pub(super) struct Exchange {
    app: Arc<App>,
    /// Set once the request is read, if it may write.
    received: OnceLock<Received>,
    /// The token's key and the client that acts with it, once the user is authenticated.
    user: OnceLock<(PublicKey, Client)>,
    /// Set once the user is authenticated, if an earlier request may save this one.
    mergeable: OnceLock<Arc<Mergeable>>,
    /// Whether success has no content, so that a retry needs no handler.
    is_removal: bool,
}

/// The sender of a request.
#[derive(Debug)]
struct App {
    connection: Arc<Connection>,
    ticket: OnceLock<Ticket>,
}

impl Sender for App {
    fn is_waiting(&self) -> bool {
        self.connection.is_open()
    }

    fn on_written(&self, write: &Accepted) {
        self.ticket.get().into_iter().for_each(|ticket| ticket.on_written(write));
    }
}

#[derive(Debug)]
struct Received {
    /// When the kernel had its last byte.
    arrived: Instant,
    /// How long it lay in the socket before the gateway read it.
    unread: Duration,
    /// The thing that it changes, unless it only creates one.
    subject: Option<Arc<Subject>>,
    /// Whether its body is still arriving. Other requests must not queue behind that.
    is_streamed: bool,
    /// Its `Idempotency-Key`, and a hash of the rest. An app that reuses a key for another request gets both effects.
    key: Option<(Vec<u8>, blake3::Hash)>,
}

impl Exchange {
    /// The head of a request has arrived.
    pub(super) fn begin(parts: &Parts) -> Option<Arc<Self>> {
        let connection = Arc::clone(parts.extensions.get::<Arc<Connection>>()?);
        let app = Arc::new(App { connection, ticket: OnceLock::new() });
        let is_removal = parts.method == Method::DELETE || parts.uri.path().ends_with("/dismiss");
        Some(Arc::new(Self {
            app,
            received: OnceLock::new(),
            user: OnceLock::new(),
            mergeable: OnceLock::new(),
            is_removal,
        }))
    }

    /// The request is read. An upload has no `body` yet: its reader adds that to the key.
    pub(super) async fn on_received(parts: &Parts, body: Option<&[u8]>) {
        let Some(exchange) = parts.extensions.get::<Arc<Self>>().filter(|_| !parts.method.is_safe()) else { return };
        let hash = || {
            let head = format!("{} {}\n", parts.method, parts.uri.path_and_query().map_or("", |path| path.as_str()));
            let body = without_boundary(parts, body.unwrap_or_default());
            blake3::Hasher::new().update(head.as_bytes()).update(&body).finalize()
        };
        let key = parts.headers.get("idempotency-key").filter(|key| !key.is_empty());
        let connection = &exchange.app.connection;
        let (received_ago, now) = connection.received_ago();
        // This errs towards a later arrival, so that a request never seems older than the response before it.
        let unread = received_ago.unwrap_or_default().saturating_sub(KERNEL_TICK);
        let subject = Subject::of(parts, body.unwrap_or_default()).await.map(Arc::new);
        exchange.received.get_or_init(|| Received {
            arrived: now.checked_sub(unread).unwrap_or(now),
            unread,
            subject,
            is_streamed: body.is_none(),
            key: key.map(|key| (key.as_bytes().to_vec(), hash())),
        });
    }

    /// Takes a place among the requests that change the same thing. This precedes authentication, which may reorder them.
    pub(super) fn join_queue(&self, gateway: &Gateway, token: &Token) {
        if let Some(Received { subject: Some(subject), is_streamed: false, arrived, .. }) = self.received.get() {
            self.app.ticket.get_or_init(|| gateway.act_queues.join(Arc::clone(subject), token.key(), *arrived));
        }
    }

    /// Lets the next request on the same thing run, once the handler has finished.
    pub(super) fn leave_queue(&self) {
        self.app.ticket.get().into_iter().for_each(Ticket::leave);
    }

    /// The client with which a user's request writes. It waits for the user's earlier requests on the same thing.
    pub(super) async fn client_for(&self, user: UserId, token: &Token, mut client: Client) -> ApiResult<Client> {
        if let Some(received) = self.received.get().filter(|_| self.user.get().is_none()) {
            let mut act = Box::pin(self.await_turn(user, received, &client)).await;
            if let Some((key, request)) = &received.key {
                // With the token in it, nobody else can predict what derives from the key, such as an invite's code.
                let secret = blake3::keyed_hash(request.as_bytes(), token.text().as_bytes());
                act = act.with_key(key, secret.as_bytes(), client.cluster_time());
            }
            client = client.acting(Some(Arc::new(act)));
            if received.subject.is_some() && received.key.is_some() {
                Box::pin(client.renew_expired_key()).await?;
            }
        }
        Ok(self.user.get_or_init(|| (token.key(), client)).1.clone())
    }

    async fn await_turn(&self, user: UserId, received: &Received, client: &Client) -> AppRequest {
        let Received { arrived, unread, subject, key, .. } = received;
        let is_abandoned = subject.is_some() && self.app.connection.was_closed_at(*arrived).await;
        let (timing, acted_at) = match subject {
            None => (Timing::Independent, *arrived),
            // TCP may have retransmitted it for a long time.
            Some(_) if is_abandoned => (Timing::Late, self.app.connection.idle_since().min(*arrived)),
            Some(_) if *unread > limits::ACT_UNREAD_MAX => (Timing::Late, *arrived),
            Some(_) => (Timing::Prompt, *arrived),
        };
        let action = subject.as_ref().map_or(Action::Other, |subject| subject.action);
        let act = |follows| {
            let sender = Arc::clone(&self.app) as Arc<dyn Sender>;
            let act = AppRequest::new(sender, acted_at, timing, follows);
            match action {
                Action::Follow => act.not_before(*arrived),
                Action::Boost => act.of_timeline_item(),
                Action::Other => act,
            }
        };
        let Some((ticket, subject)) = self.app.ticket.get().zip(subject.clone()) else { return act(None) };
        if is_abandoned {
            ticket.abandon();
        }
        if !unread.is_zero() {
            // After a pause, sockets are read in any order. Earlier requests must get the chance to join.
            sleep((*unread).min(5 * KERNEL_TICK)).await;
        }
        if subject.mergeable.is_some() && timing == Timing::Prompt && key.is_none() {
            let connection = Arc::clone(&self.app.connection);
            self.mergeable
                .get_or_init(|| Arc::new(Mergeable { subject, connection, is_saved: AtomicBool::new(false) }));
        }
        let act = act(ticket.await_turn(user, self.mergeable.get().cloned()).await);
        // Only a late request fails for a conflict.
        match (timing == Timing::Late).then(|| ticket.acknowledged_by(user, acted_at)).flatten() {
            Some(previous) => act.after(client.recent_date(previous).await),
            None => act,
        }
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
        self.app.connection.on_response();
        response
    }
}

/// Lets a handler save the requests that are queued behind its own in the same write, so that they share a commit.
///
/// A request that is late, is abandoned or has an `Idempotency-Key` needs the checks of its own write, and is never merged.
pub struct Batch {
    exchange: Option<Arc<Exchange>>,
    successors: Vec<Arc<Mergeable>>,
}

impl<S: Sync> FromRequestParts<S> for Batch {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(Self { exchange: parts.extensions.get().cloned(), successors: Vec::new() })
    }
}

impl Batch {
    /// Whether an earlier request has saved this one.
    pub fn is_saved(&self) -> bool {
        self.exchange
            .as_ref()
            .and_then(|own| own.mergeable.get())
            .is_some_and(|own| own.is_saved.load(Ordering::Relaxed))
    }

    /// The validated parameters of the next requests, in order. An invalid one ends the batch, and fails in its own turn.
    pub fn take_successors<P: DeserializeOwned, T>(&mut self, validate: impl Fn(P) -> ApiResult<T>) -> Vec<T> {
        let ticket = self.exchange.as_ref().and_then(|own| own.app.ticket.get());
        self.successors = ticket.map(Ticket::mergeable_successors).unwrap_or_default();
        let waiting = self.successors.iter().take_while(|next| next.connection.is_open());
        let valid =
            Vec::from_iter(waiting.map_while(|next| next.subject.mergeable.as_ref()?.parse().and_then(&validate).ok()));
        self.successors.truncate(valid.len());
        valid
    }

    /// Reports that the write which includes those requests is acknowledged.
    pub fn on_saved(self) {
        self.successors.iter().for_each(|next| next.is_saved.store(true, Ordering::Relaxed));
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
