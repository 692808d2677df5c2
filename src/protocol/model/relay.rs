//! The site's subscriptions to ActivityPub relays, which pass on the public posts of many servers.

use minicbor::{Decode, Encode};
use serde::Serialize;

use super::key::key_of;
use gaggle_base::id::UserId;

/// One subscription.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Relay {
    /// The relay's inbox or actor.
    #[n(0)]
    pub url: String,
    /// The unique part of the id of the site's `Follow`.
    #[n(1)]
    pub follow: UserId,
    #[n(2)]
    pub state: RelayState,
    /// The actor that has responded.
    #[n(3)]
    pub actor: Option<String>,
    /// Why the last attempt to subscribe has failed.
    #[n(4)]
    pub error: Option<String>,
    /// Set if it gets the site's public posts. Once it has accepted, this is its inbox.
    #[n(5)]
    pub publish_to: Option<String>,
}

impl Relay {
    /// Whether its URL is that of an inbox, not of an actor.
    pub fn names_inbox(&self) -> bool {
        self.url.split(['?', '#']).next().is_some_and(|url| url.trim_end_matches('/').ends_with("/inbox"))
    }

    /// The key of its record.
    pub fn key(&self) -> UserId {
        key_of(&self.url)
    }
}

/// How far a subscription has got.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum RelayState {
    #[n(0)]
    Pending,
    #[n(1)]
    Accepted,
    #[n(2)]
    Rejected,
    /// An operator has ended it, and the relay has yet to learn that.
    #[n(3)]
    Removed,
}
