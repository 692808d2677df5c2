//! The messages, frames and versions that processes exchange with each other and with clients.
//!
//! A frame is a four-byte big-endian length followed by postcard bytes ([`frame`]). Entries are sent as their canonical
//! bytes, and are never encoded again here.
//!
//! A message that the last release speaks never changes. A new message is a new variant at the end of its enum, and is sent
//! only to peers whose `Hello` includes its version. The engine's `wire/golden` tests pin the bytes.

pub mod client;
pub mod event_states;
pub mod events;
pub mod frame;
pub mod health;
pub mod heartbeat;
pub mod multiplex;
pub mod previous;
pub mod previous_messages;
pub mod report;

use serde::{Deserialize, Serialize};

pub use gaggle_base::capability::{VERSION, VERSION_OLDEST};

/// The ALPN of connections between processes.
pub const ALPN_PEER: &[u8] = b"gaggle-peer/1";
/// The ALPN of clients' connections.
pub const ALPN_CLIENT: &[u8] = b"gaggle-client/1";
/// The ALPN of connections that carry files.
pub const ALPN_FILES: &[u8] = b"gaggle-files/1";

/// The content of a variant that nobody sends any more. Postcard numbers variants by position, so the variant must stay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Retired {}

/// The range of versions that one side understands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versions {
    /// The oldest version in the range.
    pub oldest: u16,
    /// The newest version in the range.
    pub newest: u16,
}

impl Versions {
    /// What this build understands.
    pub const OURS: Self = Self { oldest: VERSION_OLDEST, newest: VERSION };

    /// The versions of an older build, or of this build while it is capped at `newest`.
    pub fn upto(newest: u16) -> Self {
        Self { newest: newest.min(VERSION), ..Self::OURS }
    }

    /// Whether this side understands a message that was introduced in version `since`.
    pub fn knows(self, since: u16) -> bool {
        since <= self.newest
    }

    /// Why these two sides cannot talk to each other, and what to do about it.
    pub fn mismatch(self, other: Self) -> String {
        let (older, newer) = if self.newest < other.newest { (self, other) } else { (other, self) };
        format!(
            "release 0.1.{} cannot work with 0.1.{}: upgrade to 0.1.{} first, or stop all hosts and upgrade them together",
            older.newest, newer.newest, newer.oldest
        )
    }

    /// The newest version that both sides understand.
    pub fn common(self, other: Self) -> Option<u16> {
        let newest = self.newest.min(other.newest);
        (newest >= self.oldest.max(other.oldest)).then_some(newest)
    }
}
