//! One stream, independent of its transport: opens its feed, and turns the feed's items into events.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::cursor::Delivered;
use gaggle_base::id::Hashtag;
use gaggle_client::v2::{
    Conversation, Omitted, PostOrigin, PostSelection, PostView, Stream, StreamEvent, StreamKind, Visibility,
};
use gaggle_web::entities::conversation::conversation;
use gaggle_web::entities::site_notice::with_applicants;
use gaggle_web::entities::{notification, status};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::server::caller::Caller;

/// The interval of keep-alives, which show proxies and apps that the connection is alive.
pub(super) const PING: Duration = Duration::from_secs(15);

/// A request for a stream.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Subscription {
    pub(super) stream: String,
    tag: Option<String>,
    list: Option<String>,
    only_media: Option<String>,
    /// The cursor to resume from. On a WebSocket, an empty string requests an `open` event with the starting cursor; a
    /// client that loads the timeline after that event misses nothing.
    pub(super) since: Option<String>,
}

/// An event, in the form that both transports share.
pub(super) struct Event {
    pub(super) kind: &'static str,
    pub(super) payload: String,
    /// The cursor from which the stream resumes after this event.
    pub(super) cursor: String,
}

/// An open stream.
pub(super) struct Feed {
    stream: Stream,
    delivered: Delivered,
}

impl Feed {
    /// The cursor from which it continues.
    pub(super) fn cursor(&self) -> String {
        self.delivered.cursor(self.stream.cursor())
    }
}

impl Subscription {
    /// The list that feeds the stream. Fails for an unsupported stream, or one outside the caller's scopes.
    pub(super) fn list(&self, caller: &Caller) -> ApiResult<StreamKind> {
        caller.check_scope(if self.stream == "user:notification" { "read:notifications" } else { "read:statuses" })?;
        let tag = || self.tag.clone().ok_or_else(|| ApiError::unprocessable("tag is missing"));
        Ok(match self.stream.as_str() {
            "user" => StreamKind::Home,
            "user:notification" => StreamKind::Notifications,
            "public" | "public:media" | "public:replies" => StreamKind::Public,
            "public:local" | "public:local:media" | "public:remote" | "public:remote:media" => StreamKind::Public,
            "hashtag" | "hashtag:local" => StreamKind::Hashtag(Hashtag::fold(&tag()?)),
            "direct" => StreamKind::Direct,
            "list" => {
                let id = self.list.as_ref().and_then(|id| id.parse().ok());
                StreamKind::List(id.ok_or_else(|| ApiError::unprocessable("list must be the id of a list"))?)
            }
            other => return Err(ApiError::unsupported(&format!("the stream {other:?}"))),
        })
    }

    /// Whether the stream omits this post. Like the public timeline, the public stream has no replies.
    fn omits(&self, post: &PostView) -> bool {
        let only_media = self.stream.ends_with(":media") || matches!(self.only_media.as_deref(), Some("1" | "true"));
        let is_timeline = matches!(self.stream.trim_end_matches(":media"), "public" | "public:local" | "public:remote");
        let is_personal = matches!(self.stream.as_str(), "user" | "user:notification" | "direct" | "list");
        let omitted = [(only_media, Omitted::WithoutMedia), (is_timeline, Omitted::Replies)];
        let origins = [(":local", PostOrigin::Local), (":remote", PostOrigin::Remote)];
        let selection = PostSelection {
            omitted: omitted.into_iter().filter(|(is_omitted, _)| *is_omitted).map(|(_, what)| what).collect(),
            origin: origins.into_iter().find(|(name, _)| self.stream.contains(name)).map(|(_, origin)| origin),
            narrowest: (!is_personal).then_some(Visibility::Public),
            ..PostSelection::ALL
        };
        !selection.admits(post)
    }

    /// The `stream` field of this stream's events.
    pub(super) fn names(&self) -> Vec<String> {
        std::iter::once(self.stream.clone()).chain(self.tag.clone()).chain(self.list.clone()).collect()
    }

    /// Opens the feed, at the requested cursor or at the present.
    pub(super) async fn open(&self, caller: &Caller) -> ApiResult<Feed> {
        let list = self.list(caller)?;
        if matches!(list, StreamKind::Home | StreamKind::Notifications | StreamKind::Direct) {
            caller.me()?;
        }
        caller.check_timelines().await?;
        if let StreamKind::List(id) = list {
            caller.me()?;
            crate::feeds::lists::find(caller, &id.to_string()).await?;
        }
        let (since, delivered) = match self.since.as_deref().filter(|since| !since.is_empty()) {
            Some(since) => {
                caller.gateway.rate_limits.catch_up(caller.principal).await;
                // Falling back to the present would hide a gap.
                Delivered::parse(since).ok_or_else(|| ApiError::unprocessable("since is not a valid cursor"))?
            }
            None => {
                let permit = caller.gateway.rate_limits.in_flight(caller.principal)?;
                let owner = caller.clone();
                // The query keeps running if the app unsubscribes, and must count against the limits until it ends.
                let query = caller.gateway.tasks.spawn(async move {
                    let _counted = (permit, owner.gateway.rate_limits.read_permit(owner.principal).await);
                    owner.client.now().await
                });
                (query.await.map_err(ApiError::internal)??, Delivered::default())
            }
        };
        Ok(Feed { stream: caller.client.subscribe(list, since).await, delivered })
    }
}

/// The next event of a feed, or `None` when it has ended.
pub(super) async fn next(caller: &Caller, subscription: &Subscription, feed: &mut Feed) -> Option<Event> {
    loop {
        let item = match feed.stream.next().await? {
            Ok(item) => item,
            Err(error) => {
                tracing::debug!(%error, "stream ended");
                return None;
            }
        };
        if !feed.delivered.pass(&item) {
            continue;
        }
        caller.gateway.rate_limits.item(caller.principal).await;
        if let StreamEvent::Post(post) | StreamEvent::Edited(post) = &item
            && subscription.omits(post)
        {
            continue;
        }
        match event(caller, subscription, &item).await {
            Ok(Some((kind, payload))) => {
                let cursor = feed.delivered.cursor(item.cursor());
                return Some(Event { kind, payload, cursor });
            }
            Ok(None) => {}
            // End the stream instead of skipping the item, so that the client resumes before it.
            Err(error) => {
                tracing::warn!(error = error.message(), "closing a stream: cannot build an event");
                return None;
            }
        }
    }
}

/// The name and payload of an item's event.
async fn event(
    caller: &Caller,
    subscription: &Subscription,
    item: &StreamEvent,
) -> ApiResult<Option<(&'static str, String)>> {
    Ok(match item {
        StreamEvent::Post(post) if subscription.stream == "direct" => {
            conversation_payload(caller, post).await?.map(|payload| ("conversation", payload))
        }
        StreamEvent::Post(post) | StreamEvent::Edited(post) => {
            let kind = if matches!(item, StreamEvent::Post(_)) { "update" } else { "status.update" };
            // The cache renders a post once for all streams that get it.
            let status = caller.statuses(std::slice::from_ref(post)).await?.pop();
            status.map(|json| (kind, json.get().to_owned()))
        }
        StreamEvent::Deleted { created, .. } | StreamEvent::Gone { created, .. } => {
            Some(("delete", ids::of_timestamp(*created)))
        }
        StreamEvent::Notification { .. } if caller.check_scope("read:notifications").is_err() => None,
        StreamEvent::Notification { notification: one, .. } => {
            let accounts = with_applicants(caller.accounts(notification::names([one])).await?, [one], &caller.base)?;
            match notification::notification(one, &accounts, &caller.base) {
                Some(notification) => Some(("notification", text(&notification)?)),
                None => None,
            }
        }
    })
}

/// The conversation with this message as its last status, so that a stream that catches up delivers every message once.
/// `None` if the user has removed the conversation since.
async fn conversation_payload(caller: &Caller, message: &PostView) -> ApiResult<Option<String>> {
    let Some(id) = message.conversation() else { return Ok(None) };
    let Some(current) = caller.client.conversation(id).await? else { return Ok(None) };
    let updated = Conversation { last: message.clone(), ..current };
    let accounts = caller.accounts(status::names([message])).await?;
    conversation(&updated, caller.me()?.user, &accounts, &caller.base).as_ref().map(text).transpose()
}

fn text(value: &impl Serialize) -> ApiResult<String> {
    serde_json::to_string(value).map_err(ApiError::internal)
}

/// Returns when the caller's token is revoked or its user suspended. A feed would not report that in time: a socket may
/// have no feed, public feeds need no token, and a slow reader has many events queued before the error.
pub(super) async fn access_revoked(caller: &Caller) {
    let Some(token) = &caller.token else { return std::future::pending().await };
    loop {
        tokio::time::sleep(PING).await;
        if caller.gateway.token_owner(&caller.client, token).await.is_err_and(|error| error.rejects_token()) {
            return;
        }
    }
}
