//! Acts: the writes that a gateway sends for a user's HTTP request.
//!
//! An app is a weaker client than our library. It times out and abandons a request that is still on its way, retries at
//! another gateway, and takes "nothing to do" for success. Of a user's acts on one thing, the last acknowledged one must
//! still win. So a write that carries [`ActTerms`] is admitted differently:
//!
//! - Its timestamp is the time at which it was sent, however late it commits, so the merge orders it before later acts.
//! - It is rejected if the host holds a later act on the same thing.
//! - It is stored even if it changes nothing here, because another host may hold the opposite.
//! - A post that is sent again says so, so that the id that its author was given stays.
//!
//! A toggle is listed, notifies and federates under the write that turned it on. Other servers get a repeated like or boost
//! only while a host is unreachable.

use std::time::Duration;

use minicbor::{Decode, Encode};

use super::accepted::Accepted;
use gaggle_base::id::EntryId;
use gaggle_base::time::{Hlc, Wall, micros};

/// The start of a request id that derives from an app's `Idempotency-Key`, unless that key is a UUIDv7.
pub const KEYED_PREFIX: &str = "app-";

/// What a gateway adds to a write of an app.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct ActTerms {
    /// The latest time that the write's timestamp may have. A retry of a stored request succeeds after it too. Without
    /// it, the other times are ignored.
    #[n(0)]
    pub not_after: Option<Wall>,
    /// Whether the id is a hash of the whole HTTP request and its `Idempotency-Key`. A stored request with that id is then
    /// an earlier attempt, even if it has another content: the gateway may have read another time or state.
    #[n(1)]
    pub is_keyed: bool,
    /// How this attempt relates to earlier ones.
    #[n(2)]
    pub attempt: Attempt,
    /// When the gateway sent this attempt.
    #[n(3)]
    pub sent_at: Option<Wall>,
    /// The earliest time at which the user can have acted. The write is rejected if it would undo a later one.
    #[n(4)]
    pub acted_at: Option<Wall>,
    /// The user's acts that the gateway ran just before this one. They precede it, whatever their timestamps are.
    #[n(5)]
    pub follows: Option<Predecessors>,
    /// How long a keyed id counts. After that, the same id means a new request.
    #[n(6)]
    pub key_lifetime: Option<Duration>,
    /// Asks for the [accounts](super::accounts::Accounts) of the returned posts. A read has only this field.
    #[n(7)]
    pub with_accounts: Option<bool>,
    /// The time at which the write is to take effect, because its user may have acted elsewhere since.
    #[n(8)]
    pub effect_at: Option<Wall>,
}

/// The entries of consecutive acts on one thing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Predecessors {
    /// The timestamp of the first.
    #[n(0)]
    pub from: Hlc,
    /// The last.
    #[n(1)]
    pub upto: EntryId,
}

impl Predecessors {
    /// Adds a write to those before it.
    pub fn extended(earlier: Option<Self>, write: &Accepted) -> Self {
        Self { from: earlier.map_or(write.hlc, |earlier| earlier.from), upto: write.entry }
    }
}

/// Why a gateway sends a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(index_only)]
pub enum Attempt {
    /// It knows of no earlier attempt.
    #[default]
    #[n(0)]
    First,
    /// An earlier attempt was not acknowledged, and another host may have stored it.
    #[n(1)]
    Resend,
    /// An earlier attempt was acknowledged with one copy, and its host has become unreachable; or the app has gone. Nobody
    /// is given the id of this attempt.
    #[n(2)]
    Recovery,
}

impl ActTerms {
    /// The terms of an attempt whose id is not keyed.
    pub fn new(not_after: Option<Wall>, attempt: Attempt) -> Self {
        Self { not_after, attempt, ..Self::default() }
    }
}

/// Numbers the uses of an idempotency key after its first use has expired.
///
/// Time is divided into periods of one lifetime, and a later use gets ids that derive from the key and its period. Hosts
/// therefore agree on those ids without knowing how often the key was used. A retry can cross into the next period, so the
/// previous period is looked up first.
#[derive(Debug, Clone, Copy)]
pub struct KeyPeriods {
    /// The current time.
    pub now: Wall,
    /// How long the key counts.
    pub lifetime: Duration,
}

impl KeyPeriods {
    /// Whether a use of the key at this time no longer counts.
    pub fn has_expired(self, used_at: Wall) -> bool {
        self.now.0.saturating_sub(used_at.0) > micros(self.lifetime)
    }

    /// The period before the current one.
    pub fn previous(self) -> u64 {
        (self.now.0 / micros(self.lifetime).max(1)).saturating_sub(1)
    }

    /// The period of a request, given when the key was used in the previous period.
    pub fn choose(self, previous_use: Option<Wall>) -> u64 {
        self.previous() + u64::from(previous_use.is_none_or(|at| self.has_expired(at)))
    }
}
