//! Acts: the writes that a gateway sends for a user's HTTP request.
//!
//! An app is a weaker client than our library. It times out and abandons a request that is still on its way, retries at
//! another gateway, and takes "nothing to do" for success. Of a user's acts on one thing, the last acknowledged one must
//! still win. So a write that carries [`ActTerms`] is admitted differently:
//!
//! - It has a *lease*. A primary that gets to it later rejects it, because its timestamp would overtake later acts.
//! - It is stored even if it changes nothing here, because another host may hold the opposite.
//! - A post that is sent again says so, so that the id that its author was given stays.
//!
//! The primary checks the lease in the transaction. A toggle is listed, notifies and federates under the write that
//! turned it on. Other servers get a repeated like or boost only while a host is unreachable.

use minicbor::{Decode, Encode};

use gaggle_base::time::Wall;

/// The start of a request id that derives from an app's `Idempotency-Key`, unless that key is a UUIDv7.
pub const KEYED_PREFIX: &str = "app-";

/// What a gateway adds to a write of an app. Since cluster version 13.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
#[non_exhaustive]
pub struct ActTerms {
    /// The end of the lease, by the primary's clock. A retry of a stored request succeeds after it too.
    #[n(0)]
    pub not_after: Option<Wall>,
    /// Whether the id is a hash of the whole HTTP request and its `Idempotency-Key`. A stored request with that id is then
    /// an earlier attempt, even if it has another content: the gateway may have read another time or state.
    #[n(1)]
    pub is_keyed: bool,
    /// How this attempt relates to earlier ones.
    #[n(2)]
    pub attempt: Attempt,
}

/// Why a gateway sends a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(index_only)]
#[non_exhaustive]
pub enum Attempt {
    /// It knows of no earlier attempt.
    #[default]
    #[n(0)]
    First,
    /// An earlier attempt was not acknowledged, and another host may have stored it.
    #[n(1)]
    Resend,
    /// An earlier attempt was acknowledged with one copy, and its host has become unreachable.
    #[n(2)]
    Recovery,
}

impl ActTerms {
    /// The terms of an attempt whose id is not keyed.
    pub fn new(not_after: Option<Wall>, attempt: Attempt) -> Self {
        Self { not_after, is_keyed: false, attempt }
    }
}
