//! What happens, live: by WebSocket and by server-sent events.
//!
//! Behind each stream is a feed, which outlives every failover behind this door. Each event names the place where it stands, and a
//! stream that begins there, at whatever door, misses nothing: browsers send it as `Last-Event-ID`, others as `since`.

use std::convert::Infallible;
use std::time::Duration;

use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::ws::{Message, WebSocket, WebSocketUpgrade};
use axum::extract::{Path, Query};
use axum::http::{HeaderMap, header};
use axum::response::sse::{Event as SseEvent, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, timeout};

use crate::client::{Feed, FeedItem, LiveList, ShownPost};
use crate::convert;
use crate::id::Hashtag;
use crate::web::caller::Caller;
use crate::web::error::{ApiError, ApiResult};
use crate::web::{entities, ids};

/// Streams of one connection.
const STREAMS_MAX: usize = 16;
/// Events that wait for a slow reader; then its feeds stand still.
const EVENTS_WAITING_MAX: usize = 64;
/// Bytes of a message from an app.
const SAID_BYTES_MAX: usize = 4 << 10;
/// So that proxies and apps see that the connection lives.
const PING: Duration = Duration::from_secs(15);
/// Whoever answers none of three pings has vanished.
const SILENCE_MAX: Duration = PING.saturating_mul(3);

/// Which stream.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Wanted {
    stream: String,
    tag: Option<String>,
    only_media: Option<String>,
    /// Where to go on. An empty text asks for an event `open` that says where the stream begins: whoever reads a list after it misses
    /// nothing.
    since: Option<String>,
}

/// One event, as every form of stream tells it.
struct Event {
    kind: &'static str,
    payload: String,
    /// Where the stream goes on after this.
    cursor: String,
}

impl Wanted {
    fn list(&self) -> ApiResult<LiveList> {
        if self.only_media.as_deref().is_some_and(|flag| ["1", "true"].contains(&flag)) {
            return Err(ApiError::lacking("streams of pictures alone"));
        }
        let tag = || self.tag.clone().ok_or_else(|| ApiError::unprocessable("tag is missing"));
        Ok(match self.stream.as_str() {
            "user" => LiveList::Home,
            "user:notification" => LiveList::Notifications,
            "public" | "public:local" | "public:replies" => LiveList::Everybody,
            "hashtag" | "hashtag:local" => LiveList::Hashtag(Hashtag::fold(&tag()?)),
            // Apps open it beside their empty list of private messages, and again if it ends. No post has this hashtag.
            "direct" => LiveList::Hashtag(String::new()),
            other => return Err(ApiError::lacking(&format!("the stream {other:?}"))),
        })
    }

    /// Whether the stream tells a post of its list.
    fn tells(&self, post: &ShownPost) -> bool {
        match self.stream.as_str() {
            "user" | "user:notification" => true,
            "public" | "public:local" => entities::is_for_everybody(post),
            _ => entities::is_listed(post),
        }
    }

    /// How events of the stream are marked.
    fn names(&self) -> Vec<String> {
        std::iter::once(self.stream.clone()).chain(self.tag.clone()).collect()
    }

    async fn open(&self, caller: &Caller) -> ApiResult<Feed> {
        let list = self.list()?;
        if matches!(list, LiveList::Home | LiveList::Notifications) {
            caller.me()?;
        }
        let since = match self.since.as_deref().filter(|since| !since.is_empty()) {
            Some(since) => {
                caller.door.budgets.catch_up(caller.payer).await;
                // To begin now would hide a gap.
                convert::from_text(since).ok_or_else(|| ApiError::unprocessable("`since` is no cursor"))?
            }
            None => {
                let (place, asker) = (caller.door.budgets.place(caller.payer)?, caller.clone());
                // The call goes on if the app unsubscribes meanwhile, and must count until it is done.
                let asking = caller.door.tasks.spawn(async move {
                    let _counted = (place, asker.door.budgets.turn(asker.payer).await);
                    asker.client.now().await
                });
                asking.await.map_err(entities::failed)??
            }
        };
        Ok(caller.client.follow(list, since).await)
    }
}

/// The next event of a feed; none when it has ended.
async fn next(caller: &Caller, wanted: &Wanted, feed: &mut Feed) -> Option<Event> {
    loop {
        let item = match feed.next().await? {
            Ok(item) => item,
            Err(error) => {
                tracing::debug!(%error, "a stream ends");
                return None;
            }
        };
        caller.door.budgets.item(caller.payer).await;
        if let FeedItem::Post(post) | FeedItem::Edited(post) = &item
            && !wanted.tells(post)
        {
            continue;
        }
        match event(caller, &item).await {
            Ok(Some((kind, payload))) => {
                let cursor = convert::to_text(item.cursor());
                return Some(Event { kind, payload, cursor });
            }
            Ok(None) => {}
            // Whoever reads the stream goes on before it.
            Err(error) => {
                tracing::warn!(error = error.message(), "a stream ends: an event cannot be told");
                return None;
            }
        }
    }
}

async fn event(caller: &Caller, item: &FeedItem) -> ApiResult<Option<(&'static str, String)>> {
    Ok(match item {
        FeedItem::Post(post) | FeedItem::Edited(post) => {
            let people = caller.people(entities::names([post])).await?;
            let kind = if matches!(item, FeedItem::Post(_)) { "update" } else { "status.update" };
            match entities::status(post, &people, &caller.base) {
                Some(status) => Some((kind, text(&status)?)),
                None => None,
            }
        }
        FeedItem::Deleted { made, .. } | FeedItem::Gone { made, .. } => Some(("delete", ids::of_clock(*made))),
        FeedItem::Notification { notification, .. } => {
            let names = entities::names(&notification.post).into_iter().chain([notification.by.clone()]);
            let people = caller.people(names.collect()).await?;
            match entities::notification(notification, &people, &caller.base) {
                Some(notification) => Some(("notification", text(&notification)?)),
                None => None,
            }
        }
    })
}

fn text(value: &impl Serialize) -> ApiResult<String> {
    serde_json::to_string(value).map_err(entities::failed)
}

/// `GET /api/v1/streaming/user` and its like: server-sent events.
pub(super) async fn events(
    caller: Caller,
    Path(path): Path<String>,
    Query(query): Query<Wanted>,
    headers: HeaderMap,
) -> ApiResult {
    let last = headers.get("last-event-id").and_then(|id| id.to_str().ok()).map(str::to_owned);
    let (place, caller) = (caller.door.budgets.stream(caller.payer)?, caller.answered());
    let wanted = Wanted { stream: path.replace('/', ":"), since: last.or(query.since.clone()), ..query };
    let mut feed = wanted.open(&caller).await?;
    // Many apps expect two lines and nothing else. Those that speak the standard, such as browsers, say so.
    let accepted = headers.get(header::ACCEPT).and_then(|kinds| kinds.to_str().ok()).unwrap_or_default();
    let has_ids = wanted.since.is_some() || accepted.contains("text/event-stream");
    let begin = convert::to_text(feed.cursor());
    let (sender, mut events) = mpsc::channel(1);
    // Not in the body, which nobody looks at while its reader is slow.
    caller.door.tasks.clone().spawn(async move {
        let telling = async {
            while let Some(Event { kind, payload, cursor }) = next(&caller, &wanted, &mut feed).await {
                let event = SseEvent::default().event(kind).data(payload);
                let _ = sender.send(Ok::<_, Infallible>(if has_ids { event.id(cursor) } else { event })).await;
            }
        };
        tokio::select! {
            () = telling => {}
            () = sender.closed() => {}
            () = shut_out(&caller) => {}
        }
        drop(place);
    });
    let events = stream::poll_fn(move |context| events.poll_recv(context));
    // Until there is an event, a browser that comes back knows its place from this.
    let place = has_ids.then(|| Ok(SseEvent::default().id(begin)));
    let events = stream::iter(place).chain(events);
    let events = Sse::new(events).keep_alive(KeepAlive::new().interval(PING).text("thump"));
    // Else nginx collects them.
    Ok(([("x-accel-buffering", "no")], events).into_response())
}

/// `GET /api/v1/streaming`: a WebSocket that carries any number of streams.
pub(super) async fn socket(
    caller: Caller,
    Query(wanted): Query<Wanted>,
    headers: HeaderMap,
    upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
) -> ApiResult {
    // Apps ask so whether streams are at another address: they are not.
    let upgrade = upgrade.map_err(|_| ApiError::not_found())?;
    if !wanted.stream.is_empty() {
        wanted.list()?;
    }
    // A browser gives its token as the protocol, and wants it back.
    let protocol = headers.get(header::SEC_WEBSOCKET_PROTOCOL).and_then(|value| value.to_str().ok());
    let protocol = protocol.and_then(|value| value.split(',').next()).map(|value| value.trim().to_owned());
    let upgrade = upgrade
        .protocols(protocol)
        .max_message_size(SAID_BYTES_MAX)
        .max_frame_size(SAID_BYTES_MAX)
        .read_buffer_size(SAID_BYTES_MAX);
    let (place, caller) = (caller.door.budgets.socket(caller.payer)?, caller.answered());
    let response: Response = upgrade.on_upgrade(async move |socket| {
        tokio::select! {
            () = serve(caller.clone(), wanted, socket) => {}
            () = shut_out(&caller) => {}
        }
        drop(place);
    });
    Ok(response)
}

/// What an app says on the socket.
#[derive(Deserialize)]
struct Said {
    r#type: String,
    #[serde(flatten)]
    wanted: Wanted,
}

async fn serve(caller: Caller, first: Wanted, mut socket: WebSocket) {
    let (events, mut waiting) = mpsc::channel::<String>(EVENTS_WAITING_MAX);
    // Dropped with the socket, and its streams with it.
    let mut tasks = JoinSet::new();
    let mut streams: Vec<(Vec<String>, AbortHandle)> = Vec::new();
    let mut change = |change: &str, wanted: Wanted| {
        // The set keeps what has ended until somebody asks.
        while tasks.try_join_next().is_some() {}
        let names = wanted.names();
        streams.retain(|(open, task)| {
            let ends = change == "unsubscribe" && *open == names;
            if ends {
                task.abort();
            }
            !ends && !task.is_finished()
        });
        let is_open = streams.iter().any(|(open, _)| *open == names);
        if change != "subscribe" || wanted.stream.is_empty() || is_open {
            return;
        }
        if streams.len() < STREAMS_MAX {
            streams.push((names, tasks.spawn(tell(caller.clone(), wanted, events.clone()))));
        } else {
            let error = format!("a connection has up to {STREAMS_MAX} streams: unsubscribe from one first");
            // Who reads nothing is told nothing.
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
            said = socket.recv() => {
                heard = Instant::now();
                match said {
                    // The library would answer by itself, without waiting until the answers are read.
                    Some(Ok(Message::Ping(bytes))) => Message::Pong(bytes),
                    Some(Ok(Message::Text(text))) => match serde_json::from_str(&text) {
                        // A page does not see the pings of WebSockets.
                        Ok(Said { r#type, .. }) if r#type == "ping" => {
                            Message::Text(json!({"event": "pong"}).to_string().into())
                        }
                        Ok(Said { r#type, wanted }) => {
                            change(&r#type, wanted);
                            continue;
                        }
                        Err(_) => continue,
                    },
                    Some(Ok(_)) => continue,
                    Some(Err(_)) | None => return,
                }
            }
        };
        if !matches!(timeout(SILENCE_MAX, socket.send(message)).await, Ok(Ok(()))) {
            return;
        }
    }
}

/// Returns once the token was revoked, or its person suspended. Feeds do not tell that in time: a socket may have none, strangers may
/// read some, and a slow reader has many events before their end.
async fn shut_out(caller: &Caller) {
    let Some(token) = &caller.token else { return std::future::pending().await };
    loop {
        tokio::time::sleep(PING).await;
        if caller.door.person_of(&caller.client, token).await.is_err_and(|error| error.lets_nobody_in()) {
            return;
        }
    }
}

/// Tells the events of one stream to a socket.
async fn tell(caller: Caller, wanted: Wanted, events: mpsc::Sender<String>) {
    let opened = async {
        caller.door.budgets.request(caller.payer)?;
        Ok((caller.door.budgets.stream(caller.payer)?, wanted.open(&caller).await?))
    };
    let (_place, mut feed) = match opened.await {
        Ok(opened) => opened,
        Err(error) => {
            let error: ApiError = error;
            let _ = events.send(json!({"error": error.message(), "status": 422}).to_string()).await;
            return;
        }
    };
    if wanted.since.as_deref() == Some("") {
        let cursor = convert::to_text(feed.cursor());
        let event = json!({"stream": wanted.names(), "event": "open", "payload": "", "cursor": cursor});
        let _ = events.send(event.to_string()).await;
    }
    while let Some(Event { kind, payload, cursor }) = next(&caller, &wanted, &mut feed).await {
        let event = json!({"stream": wanted.names(), "event": kind, "payload": payload, "cursor": cursor});
        if events.send(event.to_string()).await.is_err() {
            return;
        }
    }
    let _ = events.send(json!({"error": "the stream has ended: subscribe again", "status": 503}).to_string()).await;
}
