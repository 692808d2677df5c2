//! What the gateway that delivers reads beside the outbox.

use minicbor::{Decode, Encode};

use super::federation::{Activity, Outgoing, ServerId, Toggle};
use super::key::key_of;
use super::tagged;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;

/// An inbox that an activity is meant for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub struct Recipient {
    #[n(0)]
    pub inbox: String,
    /// The URI and the handle of its account, if the activity must wait until the block of that account's domain ends.
    #[n(1)]
    pub blocked: Option<(String, String)>,
}

/// A remote follower of a local account, or a local follower of a remote one.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Follower {
    #[n(0)]
    pub user: UserId,
    #[n(1)]
    pub uri: String,
    #[n(2)]
    pub requested_at: Hlc,
    #[n(3)]
    pub is_pending: bool,
}

/// A request to retry the queue of a server. Its record has the [key of that server](ServerId::key).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct DeliveryRetry {
    #[n(0)]
    pub server: ServerId,
    /// Distinguishes it from the previous request.
    #[n(1)]
    pub id: UserId,
}

/// A part of a received activity that waits for a host.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct DeferredPart {
    /// The hash of all parts together.
    #[n(0)]
    pub activity: UserId,
    #[n(1)]
    pub index: u32,
    #[cbor(n(2), with = "minicbor::bytes")]
    pub bytes: Vec<u8>,
}

/// What the parts of a deferred activity hold together, since version 15. Before, they held only the document.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct DeferredActivity {
    /// The URI of the account whose signature was verified. If that is not the actor, the document is not trusted.
    #[n(0)]
    pub signer: String,
    /// The names of the hosts whose writes were unknown when it arrived.
    #[n(1)]
    pub hosts: Vec<String>,
    #[cbor(n(2), with = "minicbor::bytes")]
    pub document: Vec<u8>,
}

impl Activity {
    /// Whether it only adds something, so that a server which never gets it holds nothing wrong.
    pub fn is_news(&self) -> bool {
        matches!(self, Self::Create(_) | Self::Toggle(_, Toggle::Boost(_)) | Self::Pin(_) | Self::PollCounts(_))
            || matches!(self, Self::QuoteRequest(_) | Self::Vote(_) | Self::Report(_))
            || matches!(self, Self::Forward(forward, _) if !forward.is_delete)
    }
}

impl Outgoing {
    /// The key under which a gateway queues it as a repair. It waits for no other write.
    pub fn repair_key(&self) -> UserId {
        let mut key = key_of(tagged::encode(self));
        key.0[..8].copy_from_slice(&Hlc::at(self.written).0.to_be_bytes());
        key
    }
}
