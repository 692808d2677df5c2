//! Server-sent events: one stream per connection.

use std::convert::Infallible;

use axum::extract::{Path, Query};
use axum::http::{HeaderMap, header};
use axum::response::IntoResponse;
use axum::response::sse::{Event as SseEvent, KeepAlive, Sse};
use futures_util::{StreamExt, stream};
use tokio::sync::mpsc;

use crate::streaming::announcements::Watcher;
use crate::streaming::subscription::{Event, PING, Subscription, access_revoked, next};
use gaggle_web::error::ApiResult;
use gaggle_web::server::caller::Caller;
use gaggle_web::server::connections::restart::EndlessResponse;

/// The most events queued for the connection, which sends them in one write.
const EVENTS_WAITING_MAX: usize = 16;

/// `GET /api/v1/streaming/*stream`. The path `public/local` selects the stream `public:local`.
pub(super) async fn events(
    caller: Caller,
    Path(path): Path<String>,
    Query(mut subscription): Query<Subscription>,
    headers: HeaderMap,
) -> ApiResult {
    let last = headers.get("last-event-id").and_then(|id| id.to_str().ok()).map(str::to_owned);
    let permit = caller.gateway.rate_limits.stream(caller.principal)?;
    let caller = caller.detached();
    subscription.stream = path.replace('/', ":");
    subscription.since = last.or(subscription.since);
    let mut feed = subscription.open(&caller).await?;
    let mut announcements = Watcher::new(&caller, &subscription.stream).await;
    // Many apps expect exactly two lines per event, so only clients that ask for the standard format get the `id` line.
    let accepted = headers.get(header::ACCEPT).and_then(|kinds| kinds.to_str().ok()).unwrap_or_default();
    let has_ids = subscription.since.is_some() || accepted.contains("text/event-stream");
    let begin = feed.cursor();
    let (sender, mut events) = mpsc::channel(EVENTS_WAITING_MAX);
    // This runs in its own task, because the body is not polled while its reader is slow.
    caller.gateway.tasks.clone().spawn(async move {
        let _endless = EndlessResponse::begin();
        let delivering = async {
            while let Some(Event { kind, payload, cursor }) = next(&caller, &subscription, &mut feed).await {
                let event = SseEvent::default().event(kind).data(payload);
                let _ = sender.send(Ok::<_, Infallible>(if has_ids { event.id(cursor) } else { event })).await;
            }
        };
        let announcing = async {
            while !sender.is_closed() {
                let (kind, payload) = announcements.next(&caller).await;
                let _ = sender.send(Ok(SseEvent::default().event(kind).data(payload))).await;
            }
        };
        tokio::select! {
            () = delivering => {}
            () = announcing => {}
            () = sender.closed() => {}
            () = access_revoked(&caller) => {}
        }
        drop(permit);
    });
    let events = stream::poll_fn(move |context| events.poll_recv(context));
    // Send the starting cursor, so that a browser that reconnects before the first event can resume.
    let start = has_ids.then(|| Ok(SseEvent::default().id(begin)));
    let events = stream::iter(start).chain(events);
    let events = Sse::new(events).keep_alive(KeepAlive::new().interval(PING).text("thump"));
    // Otherwise nginx buffers the events.
    Ok(([("x-accel-buffering", "no")], events).into_response())
}
