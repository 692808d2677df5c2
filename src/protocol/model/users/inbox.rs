//! What an account's apps have been shown of its inbox, for late notifications.

use minicbor::{Decode, Encode};

use gaggle_base::id::VersionVector;
use gaggle_base::time::Hlc;

/// What a gateway must know before it shows an app the newest notifications or conversations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct InboxState {
    /// The position of the newest item. A page must not include later ones, which no checkpoint may cover.
    #[n(0)]
    pub newest: Hlc,
    /// Whether the gateway must store a checkpoint first.
    #[n(1)]
    pub needs_checkpoint: bool,
    /// No entry with this timestamp or an earlier one can still arrive.
    #[n(2)]
    pub stable: Hlc,
    /// The position up to which the user has cleared notifications.
    #[n(3)]
    pub cleared: Hlc,
}

/// The record that a host has shown an inbox up to a position, while earlier items could still arrive.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct InboxCheckpoint {
    /// The position. An app may poll from there.
    #[n(0)]
    pub upto: Hlc,
    /// The entries that the host held. Any other item up to that position is late.
    #[n(1)]
    pub held: VersionVector,
    /// The stable timestamp then. The checkpoints in `held` that end before it have no further late items.
    #[n(2)]
    pub stable: Hlc,
}
