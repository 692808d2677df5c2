//! Sends one notification to one push subscription.
//!
//! It reads the notification with the subscription's own token. So a push reveals nothing that the app could not fetch, and
//! whatever hides a notification from the list also stops its push.

use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderName, HeaderValue};
use serde_json::{Value as Json, json};
use url::Url;

use super::push_queues::PushQueues;
use super::slot::Slot;
use super::staff_push;
use crate::entities::account::named;
use crate::entities::notification::{numeric_id, type_name};
use crate::error::ApiResult;
use crate::hosting::services::{Service, Watched};
use crate::outbound::{Fetched, OutboundError};
use crate::push::{Keys, Subscriber, VapidTokens, message};
use crate::retry::Retry;
use crate::server::caller::Caller;
use crate::server::state::Gateway;
use crate::token::Token;
use gaggle_base::id::UserId;
use gaggle_base::time::{DAY, Hlc, Wall, micros};
use gaggle_client::v2::notification_filter::{is_hidden, matching};
use gaggle_client::v2::personal::FilterAction;
use gaggle_client::v2::site_notice::{NoticeView, Subject};
use gaggle_client::v2::{Collection, FollowState, Notification, PostView, RecordKey, first_of, reads};
use gaggle_engine::jobs::{PushPolicy, PushSubscription, ServiceFailure, StaffTopic};

/// The most characters of a name, and of a post, in a message. Push services take 4 kB.
const NAME_CHARS_MAX: usize = 60;
const BODY_CHARS_MAX: usize = 140;

/// One message to one subscription.
#[derive(Clone, Copy)]
pub(super) struct Message<'a> {
    /// The subscriber, and the key of the subscription's record.
    pub(super) owner: UserId,
    pub(super) key: UserId,
    /// The timestamp of the entry that caused it.
    pub(super) at: Hlc,
    /// `None` for a notification in the subscriber's list.
    pub(super) topic: Option<&'a StaffTopic>,
}

/// What the push jobs of a gateway share.
pub(super) struct Pusher {
    queues: PushQueues,
    tokens: VapidTokens,
}

impl Pusher {
    pub(super) fn new() -> Self {
        Self { queues: PushQueues::new(), tokens: VapidTokens::default() }
    }

    /// Sends a message through the queue of its service.
    pub(super) async fn run(&self, gateway: &Arc<Gateway>, push: Message<'_>, slot: &mut Slot) -> Result<(), Retry> {
        if gateway.settings.is_drill {
            return Ok(());
        }
        let Message { owner, key, .. } = push;
        let stored = gateway.client().account_record(owner, Collection::PushSubscription, RecordKey::Id(key)).await?;
        let Some(endpoint) = stored.get::<PushSubscription>().and_then(|to| Url::parse(&to.endpoint).ok()) else {
            return Ok(());
        };
        self.queues.run(endpoint.origin().ascii_serialization(), slot, self.send(gateway, push)).await
    }

    /// Reads everything only now, because the subscription or the post may have been deleted during the wait.
    async fn send(&self, gateway: &Arc<Gateway>, push: Message<'_>) -> Result<(), Retry> {
        let Message { owner, key, .. } = push;
        let client = gateway.client();
        let stored = client.account_record(owner, Collection::PushSubscription, RecordKey::Id(key)).await?;
        let Some(subscription) = stored.get::<PushSubscription>() else { return Ok(()) };
        let keys = Keys::load(&client).await?;
        let token = keys.unseal(&subscription.sealed_token).and_then(|text| Token::parse(&text));
        let (Some(token), Ok(endpoint)) = (token, Url::parse(&subscription.endpoint)) else { return Ok(()) };
        let payload = match payload(gateway, &subscription, token, push).await {
            Err(error) if error.rejects_token() => None,
            result => result?,
        };
        let Some(payload) = payload.map(|payload| payload.to_string()) else { return Ok(()) };
        self.queues.check_pause(key, client.cluster_time())?;
        let origin = endpoint.origin().ascii_serialization();
        let now = client.cluster_time().0 / 1_000_000;
        let jwt = self.tokens.get(&keys, &origin, &subscription.base, now).map_err(Retry::of)?;
        let (mut headers, body) = message(&keys, &jwt, &subscription, payload.as_bytes()).map_err(Retry::of)?;
        let subscriber = Subscriber::new(owner, key, &subscription);
        let unsubscribe = subscriber.url(&keys, &subscription.base).map_err(Retry::of)?;
        headers.extend(HeaderValue::try_from(unsubscribe).map(|url| (HeaderName::from_static("unsubscribe-url"), url)));

        let response = gateway.outbound.post(&endpoint, headers, body).await;
        self.on_response(gateway, push, subscriber, response).await
    }

    /// Decides whether a message is sent again, and reports the outcome.
    async fn on_response(
        &self,
        gateway: &Gateway,
        push: Message<'_>,
        subscriber: Subscriber,
        response: Result<Fetched, OutboundError>,
    ) -> Result<(), Retry> {
        let client = gateway.client();
        let now = client.cluster_time();
        let service = Watched::new(gateway, Service::Push);
        let fail = |answer: String, is_refusal| {
            let retry = Retry::of(&answer);
            let tried_for = Some(Duration::from_micros(now.0.saturating_sub(push.at.wall().0)));
            service.has_failed(ServiceFailure { answer, is_refusal, recipient: Some(push.owner), tried_for });
            retry
        };
        let response = match response {
            Ok(response) => response,
            Err(OutboundError::Failed(error)) => return Err(fail(error, false)),
            Err(OutboundError::Forbidden(error)) => {
                tracing::info!(error, "a push endpoint is not allowed");
                return Ok(());
            }
        };

        let answer = format!("{} responded with {}", response.url.host_str().unwrap_or_default(), response.status);
        match response.status.as_u16() {
            200..300 => service.has_worked(push.owner),
            404 | 410 => subscriber.unsubscribe(&client).await?,
            // The service doubts the site's signature. If it has taken other messages since, it means this subscription.
            401 | 403 => {
                let retry = fail(answer, true);
                if service.watch().worked_at().is_none_or(|at| at < push.at.wall()) {
                    return Err(retry);
                }
            }
            _ if response.is_transient() => {
                let mut retry = fail(answer, false);
                if let Some(seconds) = response.retry_after(now.0 / 1_000_000) {
                    retry.not_before = Wall(now.0 + micros(Duration::from_secs(seconds).min(DAY)));
                    self.queues.pause(push.key, now, retry.not_before);
                }
                return Err(retry);
            }
            _ => tracing::info!(answer, "a push service rejected a message"),
        }
        Ok(())
    }
}

/// The content of a message, if the subscriber may see it and wants it.
async fn payload(
    gateway: &Arc<Gateway>,
    to: &PushSubscription,
    token: Token,
    push: Message<'_>,
) -> ApiResult<Option<Json>> {
    // A browser's token stays in its cookie, where scripts cannot read it.
    let access_token = if token.is_session() { String::new() } else { token.as_issued().to_owned() };
    let caller = Caller::of_token(Arc::clone(gateway), to.base.as_str().into(), token).await?;
    let content = match push.topic {
        Some(topic) => staff_push::content(&caller, to, topic, push.at).await?,
        None => notification(&caller, to, push.at).await?,
    };
    Ok(content.map(|mut content| {
        content["access_token"] = access_token.into();
        content["preferred_locale"] = "en".into();
        content
    }))
}

/// The content for the notification with this timestamp.
async fn notification(caller: &Caller, to: &PushSubscription, at: Hlc) -> ApiResult<Option<Json>> {
    let found = caller.client.read(reads::notifications::last_before(first_of(Hlc(at.0.saturating_add(1))))).await?;
    let Some(one) = found.filter(|one| one.timestamp.hlc == at) else { return Ok(None) };
    if one.post.as_ref().is_some_and(is_hidden) || !is_wanted(caller, to, &one).await? {
        return Ok(None);
    }
    if let Some(notice) = &one.notice {
        let (title, body) = notice.summary();
        return Ok(Some(json!({
            "notification_id": numeric_id(&one),
            "notification_type": type_name(&one),
            "icon": format!("{}/icon.png", to.base),
            "title": title,
            "body": shortened(&body, BODY_CHARS_MAX),
            "path": path(notice),
        })));
    }
    let accounts = caller.accounts([one.by.clone()].into()).await?;
    let Some(account) = named(&accounts, &one.by) else { return Ok(None) };
    let name = if account.profile.display_name.is_empty() { &one.by } else { &account.profile.display_name };
    let may_read = caller.check_scope("read:notifications read:statuses").is_ok();
    let post = one.post.as_ref().filter(|post| may_read || !post.visibility().is_restricted());
    Ok(Some(json!({
        "notification_id": numeric_id(&one),
        "notification_type": type_name(&one),
        "icon": json!(account.json)["avatar"],
        "title": title(type_name(&one), &shortened(name, NAME_CHARS_MAX)),
        "body": post.map(body).unwrap_or_default(),
    })))
}

async fn is_wanted(caller: &Caller, to: &PushSubscription, one: &Notification) -> ApiResult<bool> {
    // No app has a switch for these types.
    let kind = match type_name(one) {
        "admin.wave" | "admin.appeal" => "admin.report",
        kind => kind,
    };
    if !to.alerts.iter().any(|alert| alert == kind) {
        return Ok(false);
    }
    if one.notice.is_some() || one.warning.is_some() {
        return Ok(to.policy != PushPolicy::Nobody);
    }
    let relationship = || caller.client.relationships(vec![one.by.clone()]);
    Ok(match to.policy {
        PushPolicy::All => true,
        PushPolicy::Followed => relationship().await?.iter().any(|found| found.outgoing == FollowState::Following),
        PushPolicy::Follower => relationship().await?.iter().any(|found| found.incoming == FollowState::Following),
        PushPolicy::Nobody => false,
    })
}

/// The start of a post, or the name of the filter that warns of it.
fn body(post: &PostView) -> String {
    match matching(post, FilterAction::Warn) {
        Some(filter) => shortened(&format!("Filtered: {}", filter.title), BODY_CHARS_MAX),
        None => shortened(post.headline(), BODY_CHARS_MAX),
    }
}

/// The page of the web UI that a notice opens.
fn path(notice: &NoticeView) -> &'static str {
    match notice.subject {
        Subject::Report { .. } => "/admin/reports",
        Subject::SignUp { .. } if notice.is_open => "/admin/invites",
        Subject::SignUp { .. } => "/admin/accounts",
        Subject::Wave { .. } => "/admin/waves",
        Subject::Unpublished => "/scheduled",
        Subject::Appeal { .. }
        | Subject::Warning { .. }
        | Subject::Severed { .. }
        | Subject::Unsent { .. }
        | Subject::Narrowed { .. } => "/notifications",
    }
}

fn title(kind: &str, name: &str) -> String {
    match kind {
        "mention" => format!("{name} mentioned you"),
        "follow" => format!("{name} followed you"),
        "follow_request" => format!("{name} requested to follow you"),
        "favourite" => format!("{name} liked your post"),
        "reblog" => format!("{name} boosted your post"),
        "quote" => format!("{name} quoted your post"),
        "update" => format!("{name} edited a post"),
        "moderation_warning" => "A message from the moderators".to_owned(),
        "status" => format!("{name} posted"),
        "poll" => format!("A poll by {name} has ended"),
        _ => format!("New notification from {name}"),
    }
}

fn shortened(text: &str, max: usize) -> String {
    if text.chars().count() <= max { text.to_owned() } else { text.chars().take(max - 1).chain(['…']).collect() }
}
