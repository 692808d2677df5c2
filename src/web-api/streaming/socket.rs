//! WebSockets: several streams on one connection.

use std::time::Duration;

use axum::extract::Query;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::ws::{Message, WebSocket, WebSocketUpgrade};
use axum::http::{HeaderMap, header};
use axum::response::Response;
use futures_util::SinkExt;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, timeout};

use crate::streaming::announcements::Watcher;
use crate::streaming::subscription::{Event, PING, Subscription, access_revoked, next};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::server::caller::Caller;

/// The most streams on one connection.
const STREAMS_MAX: usize = 16;
/// The most events queued for a slow reader. At the limit, its feeds pause.
const EVENTS_WAITING_MAX: usize = 64;
/// No further event joins a write of this size. A connection keeps the buffer of its largest write.
const WRITE_BYTES: usize = 16 << 10;
/// The most bytes in a message from an app.
const MESSAGE_BYTES_MAX: usize = 4 << 10;
/// A client that answers none of three pings is gone.
const SILENCE_MAX: Duration = PING.saturating_mul(3);

/// `GET /api/v1/streaming`
pub(super) async fn upgrade(
    caller: Caller,
    Query(subscription): Query<Subscription>,
    headers: HeaderMap,
    upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
) -> ApiResult {
    // Apps send a plain GET to learn whether streaming is on another host. A 404 says that it is not.
    let upgrade = upgrade.map_err(|_| ApiError::not_found())?;
    if !subscription.stream.is_empty() {
        subscription.list(&caller)?;
    }
    // A browser sends its token as the subprotocol, and requires it to be echoed.
    let protocol = headers.get(header::SEC_WEBSOCKET_PROTOCOL).and_then(|value| value.to_str().ok());
    let protocol = protocol.and_then(|value| value.split(',').next()).map(|value| value.trim().to_owned());
    let upgrade = upgrade
        .protocols(protocol)
        .max_message_size(MESSAGE_BYTES_MAX)
        .max_frame_size(MESSAGE_BYTES_MAX)
        .read_buffer_size(MESSAGE_BYTES_MAX);
    let permit = caller.gateway.rate_limits.socket(caller.principal)?;
    let caller = caller.detached();
    let response: Response = upgrade.on_upgrade(async move |socket| {
        tokio::select! {
            () = serve(caller.clone(), subscription, socket) => {}
            () = access_revoked(&caller) => {}
        }
        drop(permit);
    });
    Ok(response)
}

/// A message from an app: `subscribe`, `unsubscribe` or `ping`.
#[derive(Deserialize)]
struct Command {
    r#type: String,
    #[serde(flatten)]
    subscription: Subscription,
}

async fn serve(caller: Caller, first: Subscription, mut socket: WebSocket) {
    let (events, mut waiting) = mpsc::channel::<String>(EVENTS_WAITING_MAX);
    // Dropping the set when the socket closes aborts its streams.
    let mut tasks = JoinSet::new();
    let mut streams: Vec<(Vec<String>, AbortHandle)> = Vec::new();
    let mut change = |change: &str, subscription: Subscription| {
        // The set keeps finished tasks until they are joined.
        while tasks.try_join_next().is_some() {}
        let names = subscription.names();
        streams.retain(|(open, task)| {
            let ends = change == "unsubscribe" && *open == names;
            if ends {
                task.abort();
            }
            !ends && !task.is_finished()
        });
        let is_open = streams.iter().any(|(open, _)| *open == names);
        if change != "subscribe" || subscription.stream.is_empty() || is_open {
            return;
        }
        if streams.len() < STREAMS_MAX {
            streams.push((names, tasks.spawn(deliver(caller.clone(), subscription, events.clone()))));
        } else {
            let error = format!("A connection can have up to {STREAMS_MAX} streams. Unsubscribe from one first");
            // If the queue is full, the client is not reading, and the error is dropped.
            let _ = events.try_send(json!({"error": error, "status": 429}).to_string());
        }
    };
    change("subscribe", first);
    let mut pings = tokio::time::interval(PING);
    let mut heard = Instant::now();
    loop {
        let message = tokio::select! {
            Some(event) = waiting.recv() => Message::Text(event.into()),
            _ = pings.tick() => {
                if heard.elapsed() > SILENCE_MAX {
                    return;
                }
                Message::Ping(Default::default())
            }
            received = socket.recv() => {
                heard = Instant::now();
                match received {
                    // The library would reply by itself, but without backpressure.
                    Some(Ok(Message::Ping(bytes))) => Message::Pong(bytes),
                    Some(Ok(Message::Text(text))) => match serde_json::from_str(&text) {
                        // JavaScript cannot see the protocol's own pings.
                        Ok(Command { r#type, .. }) if r#type == "ping" => {
                            Message::Text(json!({"event": "pong"}).to_string().into())
                        }
                        Ok(Command { r#type, subscription }) => {
                            change(&r#type, subscription);
                            continue;
                        }
                        Err(_) => continue,
                    },
                    Some(Ok(_)) => continue,
                    Some(Err(_)) | None => return,
                }
            }
        };
        if !matches!(timeout(SILENCE_MAX, send_with_waiting(&mut socket, message, &mut waiting)).await, Ok(Ok(()))) {
            return;
        }
    }
}

/// Sends a message, and some of the events that wait in the same write.
async fn send_with_waiting(
    socket: &mut WebSocket,
    first: Message,
    waiting: &mut mpsc::Receiver<String>,
) -> Result<(), axum::Error> {
    socket.feed(first).await?;
    let mut bytes = 0;
    while bytes < WRITE_BYTES
        && let Ok(event) = waiting.try_recv()
    {
        bytes += event.len();
        socket.feed(Message::Text(event.into())).await?;
    }
    socket.flush().await
}

/// Delivers the events of one stream to the socket's queue.
async fn deliver(caller: Caller, subscription: Subscription, events: mpsc::Sender<String>) {
    let opened = async {
        caller.gateway.rate_limits.request(caller.principal)?;
        Ok((caller.gateway.rate_limits.stream(caller.principal)?, subscription.open(&caller).await?))
    };
    let (_permit, mut feed) = match opened.await {
        Ok(opened) => opened,
        Err(error) => {
            let error: ApiError = error;
            let _ = events.send(json!({"error": error.message(), "status": 422}).to_string()).await;
            return;
        }
    };
    let mut announcements = Watcher::new(&caller, &subscription.stream).await;
    if subscription.since.as_deref() == Some("") {
        let cursor = feed.cursor();
        let event = json!({"stream": subscription.names(), "event": "open", "payload": "", "cursor": cursor});
        let _ = events.send(event.to_string()).await;
    }
    let delivering = async {
        while let Some(Event { kind, payload, cursor }) = next(&caller, &subscription, &mut feed).await {
            let event = json!({"stream": subscription.names(), "event": kind, "payload": payload, "cursor": cursor});
            if events.send(event.to_string()).await.is_err() {
                return;
            }
        }
    };
    let announcing = async {
        while !events.is_closed() {
            let (kind, payload) = announcements.next(&caller).await;
            let event = json!({"stream": subscription.names(), "event": kind, "payload": payload});
            let _ = events.send(event.to_string()).await;
        }
    };
    tokio::select! {
        () = delivering => {}
        () = announcing => {}
    }
    let _ = events.send(json!({"error": "The stream has ended. Subscribe again", "status": 503}).to_string()).await;
}
