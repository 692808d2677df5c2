//! Subscribes to ActivityPub relays, and stores the public posts that they forward.
//!
//! A relay is not trusted, so each post is fetched from its origin. It is not stored as a boost, and it expires like
//! any other remote post.
//!
//! A relayed post creates no job, and gets its link preview only when a user opens it, so it leaves nothing behind when
//! it expires.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use url::Url;

use super::activities;
use crate::error::{ApiError, ApiResult};
use crate::federation::accounts::{self, Remote};
use crate::federation::fetch::{Bounds, Fetcher};
use crate::federation::site::{Site, unavailable, unless_permanent};
use crate::federation::{delivery, posts};
use crate::server::state::Gateway;
use crate::worker::{Step, Worker};
use gaggle_base::id::UserId;
use gaggle_client::v2::relay::{Relay, RelayState};
use gaggle_client::v2::{Collection, Operation, RecordKey, Value};
use gaggle_engine::jobs::Attempt;
use gaggle_federation::{Activity, Kind, PUBLIC, PublicIn, outgoing, same_origin};

/// The pause between two checks of the subscriptions.
const PAUSE: Duration = Duration::from_millis(500);
/// The pause before a relay is asked again. It doubles, up to about eight hours.
const RETRY_PAUSE: Duration = Duration::from_secs(30);
const DOUBLINGS_MAX: u32 = 10;
/// The most characters of an error that are stored.
const ERROR_CHARS_MAX: usize = 300;

fn follow_id(site: &Site, relay: &Relay) -> String {
    format!("{}/relays/{}", site.server_actor(), relay.follow)
}

/// Sends the `Follow` of each new subscription and the `Undo` of each ended one.
#[derive(Default)]
pub(crate) struct Subscriptions {
    /// The number of attempts and the time of the next, by the id of the `Follow` and whether it is undone.
    attempts: BTreeMap<(UserId, bool), (u32, Instant)>,
}

impl Worker for Subscriptions {
    const TASK: &str = "subscribe to relays";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        let site = Site::required(gateway).await?;
        self.attempts.retain(|(follow, _), _| site.relays.iter().any(|relay| relay.follow == *follow));
        for relay in site.relays.iter() {
            let is_removed = relay.state == RelayState::Removed;
            let (count, due) = self.attempts.entry((relay.follow, is_removed)).or_insert((0, Instant::now()));
            if !(is_removed || relay.state == RelayState::Pending) || Instant::now() < *due {
                continue;
            }
            (*count, *due) = (DOUBLINGS_MAX.min(*count + 1), Instant::now() + RETRY_PAUSE * 2_u32.pow(*count));
            let error = Box::pin(send(&site, relay))
                .await
                .err()
                .map(|error| error.message().chars().take(ERROR_CHARS_MAX).collect());
            if is_removed && (error.is_none() || *count == DOUBLINGS_MAX) {
                replace(&site, relay, None).await?;
            } else if error.is_some() && error != relay.error {
                replace(&site, relay, Some(Relay { error, ..relay.clone() })).await?;
            }
        }
        Ok(PAUSE)
    }
}

/// Mastodon follows the public collection at a relay's inbox, and Pleroma follows its actor. Relays expect either.
async fn send(site: &Site, relay: &Relay) -> ApiResult<()> {
    let url = relay.url.parse::<Url>().map_err(ApiError::invalid)?;
    let actor = site.server_actor();
    let id = follow_id(site, relay);
    let (inbox, object) = if relay.names_inbox() {
        (url, PUBLIC.to_owned())
    } else {
        (accounts::fetch(&mut Fetcher::within(site, Bounds::SINGLE), &url).await?.inbox, relay.url.clone())
    };
    site.check(&inbox)?;
    // Some relays take whatever is addressed to the public for a post.
    let to = Vec::from_iter((object != PUBLIC).then(|| object.clone()));
    let mut activity = outgoing::activity("Follow", &id, &actor, object.into(), &to, &[]);
    if relay.state == RelayState::Removed {
        activity = outgoing::activity("Undo", &format!("{id}/undo"), &actor, activity, &[], &[]);
    }
    match delivery::send(site, &actor, &inbox, outgoing::with_context(activity).to_string().as_bytes()).await {
        Attempt::Delivered => Ok(()),
        Attempt::Refused(error) | Attempt::Rejected(error) | Attempt::Declined(error) | Attempt::Failed(error, _) => {
            Err(unavailable(error))
        }
        Attempt::Skipped | Attempt::Postponed | Attempt::Withheld => {
            Err(unavailable("the request could not be signed"))
        }
    }
}

/// Changes or deletes a subscription, unless an operator or the relay has changed it meanwhile.
async fn replace(site: &Site, before: &Relay, after: Option<Relay>) -> ApiResult<()> {
    if site.client.record::<Relay>(before.key()).await?.as_ref() == Some(before) {
        let value = after.as_ref().map_or(Value::Off, Value::of);
        site.client.write_all(vec![Operation::set(Collection::Relay, RecordKey::Id(before.key()), value)]).await?;
        site.federation.reload(&site.client).await?;
    }
    Ok(())
}

/// Applies a relay's response to a subscription, or a post that it passes on. Returns whether the activity was either.
pub(crate) async fn receive(site: &Site, sender: &Remote, activity: &Activity) -> ApiResult<bool> {
    if let Kind::Accept(follow) | Kind::Reject(follow) = &activity.kind
        && let Some(id) = follow.id().filter(|id| id.as_str().starts_with(&site.server_actor()))
    {
        return store_response(site, sender, &activity.kind, id).await.map(|()| true);
    }
    let is_relay = site
        .relays
        .iter()
        .any(|relay| relay.state == RelayState::Accepted && relay.actor.as_ref() == Some(&sender.actor.uri));
    let is_forwarded = sender.actor.uri != activity.actor.as_str();
    let post = if let Kind::Create(post) = &activity.kind {
        post.id().filter(|_| is_forwarded)
    } else {
        activities::boosted(activity)
    };
    let Some(uri) = post.filter(|_| is_relay) else { return Ok(false) };
    store_post(site, uri).await.map(|()| true)
}

async fn store_response(site: &Site, sender: &Remote, kind: &Kind, follow: &Url) -> ApiResult<()> {
    let state = if matches!(kind, Kind::Accept(_)) { RelayState::Accepted } else { RelayState::Rejected };
    let actor = sender.actor.uri.parse::<Url>().map_err(ApiError::internal)?;
    // This gateway may not have read the subscription yet.
    for relay in site.client.values::<Relay>().await? {
        let is_its_own =
            follow_id(site, &relay) == follow.as_str() && relay.url.parse().is_ok_and(|url| same_origin(&url, &actor));
        if is_its_own && ![RelayState::Removed, state].contains(&relay.state) {
            let inbox = if relay.names_inbox() { &relay.url } else { &sender.actor.inbox };
            let publish_to = relay.publish_to.as_ref().map(|_| inbox.clone());
            replace(
                site,
                &relay,
                Some(Relay { state, publish_to, actor: Some(actor.to_string()), error: None, ..relay.clone() }),
            )
            .await?;
        }
    }
    Ok(())
}

async fn store_post(site: &Site, uri: &Url) -> ApiResult<()> {
    if posts::stored(site, uri).await?.is_none() {
        let fetcher = &mut Fetcher::within(site, Bounds::SINGLE);
        let note = match posts::fetch(fetcher, uri).await {
            // An error would make the relay back off, although only the post's origin is at fault.
            Err(error) if !error.is_rate_limited() => return Ok(()),
            note => note?,
        };
        if note.public == PublicIn::To {
            unless_permanent(posts::store_fetched(fetcher, &note).await)?;
        }
    }
    Ok(())
}
