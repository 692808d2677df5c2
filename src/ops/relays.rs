//! Changes the site's subscriptions to relays. The first gateway then contacts the relay.

use crate::error::Error;
use gaggle_base::limits;
use gaggle_client::v2::admin_model::Event;
use gaggle_client::v2::relay::{Relay, RelayState};
use gaggle_client::v2::remote::remote_id;
use gaggle_client::v2::{Client, Collection, Operation, RecordKey, Value, key_of};

/// The subscriptions, sorted by URL.
pub async fn list(client: &Client) -> Result<Vec<Relay>, Error> {
    let mut relays = client.values::<Relay>().await?;
    relays.retain(|relay| relay.state != RelayState::Removed);
    relays.sort_by(|one, other| one.url.cmp(&other.url));
    Ok(relays)
}

/// What the site exchanges with a relay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exchange {
    /// It only gets the posts of others.
    Subscribe,
    /// It also sends its own public posts.
    Publish,
}

/// Subscribes to a relay, or asks it again unless it has accepted.
pub async fn add(client: &Client, url: &str, exchange: Exchange) -> Result<Relay, Error> {
    let (known, others): (Vec<Relay>, Vec<Relay>) = list(client).await?.into_iter().partition(|relay| relay.url == url);
    let publish_to = (exchange == Exchange::Publish).then(|| url.to_owned());
    if let Some(accepted) = known.into_iter().find(|relay| relay.state == RelayState::Accepted) {
        if accepted.publish_to.is_some() == publish_to.is_some() {
            return Ok(accepted);
        }
        if publish_to.is_none() || accepted.names_inbox() {
            return store(client, "update_relay", Relay { publish_to, ..accepted }).await;
        }
        // If its actor has expired, the relay is asked again, and its response names the inbox.
        let account = client.account_state(remote_id(accepted.actor.as_deref().unwrap_or(url))).await?;
        if let Some(actor) = account.and_then(|account| account.actor) {
            return store(client, "update_relay", Relay { publish_to: Some(actor.inbox), ..accepted }).await;
        }
    }
    if others.len() >= limits::RELAYS_MAX {
        return Err(Error::invalid(format!("a site can have {} relays: remove one first", limits::RELAYS_MAX)));
    }
    let follow = key_of(client.new_request_id().as_str());
    store(
        client,
        "create_relay",
        Relay { url: url.to_owned(), follow, state: RelayState::Pending, actor: None, error: None, publish_to },
    )
    .await
}

/// Ends a subscription.
pub async fn remove(client: &Client, url: &str) -> Result<Relay, Error> {
    let known = list(client).await?.into_iter().find(|relay| relay.url == url);
    let relay =
        known.ok_or_else(|| Error::invalid(format!("there is no relay {url}: see `gaggle federation relay list`")))?;
    store(client, "destroy_relay", Relay { state: RelayState::Removed, ..relay }).await
}

async fn store(client: &Client, action: &str, relay: Relay) -> Result<Relay, Error> {
    let op = Operation::set(Collection::Relay, RecordKey::Id(relay.key()), Value::of(&relay));
    client.moderate(vec![Event::new(action).detail(&relay.url)], vec![op]).await?;
    Ok(relay)
}
