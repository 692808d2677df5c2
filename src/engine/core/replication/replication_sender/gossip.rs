//! Decides whether a receiver must report the entries that it gets from third hosts.
//!
//! Host A sends a write to B and C. Those tell each other that they have it only so that neither forwards it, which takes a
//! third of a lone write's messages. On a *quiet* stream they do not, and the sender reads the receiver's vector from its
//! heartbeats. If those show a gap, the sender ends the quiet, which makes the receiver report, and only then forwards.

use std::time::Duration;

use gaggle_base::id::VersionVector;
use gaggle_base::limits;
use gaggle_base::time::Instant;

/// How old the vector in a heartbeat can be: it goes from the primary to its relay, and from there to this host.
const HEARTBEAT_LAG: Duration = limits::QUIET_HEARTBEAT.saturating_add(limits::HEARTBEAT);
/// How long after it was last needed for forwarding a stream may become quiet.
const CALM: Duration = Duration::from_secs(10);

/// The state of one stream.
#[derive(Debug)]
pub(super) struct Gossip {
    /// While the stream is quiet, the vector in the last heartbeat of the receiver's host.
    pub(super) heard: Option<VersionVector>,
    /// When the stream opened, or the receiver last lacked a third host's entries for too long.
    pub(super) needed_at: Instant,
    /// When the receiver was last seen to have got such entries.
    pub(super) arrived_at: Instant,
}

impl Gossip {
    pub(super) fn new(now: Instant) -> Self {
        Self { heard: None, needed_at: now, arrived_at: now }
    }

    pub(super) fn is_quiet(&self) -> bool {
        self.heard.is_some()
    }

    /// Whether entries reach the receiver without this host. A time without writes does not show that.
    pub(super) fn is_calm(&self) -> bool {
        self.arrived_at >= self.needed_at + CALM
    }

    /// How much later than by a `Held` the sender learns of an entry.
    pub(super) fn lag(&self) -> Duration {
        if self.is_quiet() { HEARTBEAT_LAG } else { Duration::ZERO }
    }
}
