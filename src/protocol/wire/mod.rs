//! The messages, frames and versions that processes exchange with each other and with clients.
//!
//! A frame is a four-byte big-endian length followed by postcard bytes ([`frame`]). Entries are sent as their canonical
//! bytes, and are never encoded again here.
//!
//! A released message never changes. A new message is a new variant at the end of its enum, and is sent only to peers
//! whose `Hello` includes its version. Each message between processes states that version (`since`). The sender checks
//! it, and the receiver closes a connection that breaks the rule. The engine's `wire/golden` tests pin the bytes.

pub mod client;
mod downgrade;
pub mod events;
pub mod frame;
pub mod health;
pub mod heartbeat;
pub mod multiplex;
pub mod report;
pub mod v1;

use serde::{Deserialize, Serialize};

/// The wire version of this build.
pub const VERSION: u16 = gaggle_base::limits::VERSION_18;
/// The wire version since which clients may use the version 2 protocol, whose messages have tagged fields.
#[doc(hidden)]
pub const TAGGED_SINCE: u16 = 4;
/// The oldest wire version that this build understands. Version 0 was never released: it stands for an older build in the
/// tests of upgrades, and lacks everything that says `since` version 1.
pub const VERSION_OLDEST: u16 = 0;
/// The ALPN of connections between processes.
pub const ALPN_PEER: &[u8] = b"gaggle-peer/1";
/// The ALPN of clients' connections.
pub const ALPN_CLIENT: &[u8] = b"gaggle-client/1";
/// The ALPN of connections that carry files.
pub const ALPN_FILES: &[u8] = b"gaggle-files/1";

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

    /// The newest version that both sides understand.
    pub fn common(self, other: Self) -> Option<u16> {
        let newest = self.newest.min(other.newest);
        (newest >= self.oldest.max(other.oldest)).then_some(newest)
    }
}
