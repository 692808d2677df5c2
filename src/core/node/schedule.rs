//! The heartbeat schedule.

use crate::time::Instant;

/// When the next heartbeats of each kind are due.
#[derive(Debug, Clone, Copy)]
pub(super) struct Schedule {
    /// To siblings and the masters of other hosts.
    pub(super) processes: Instant,
    pub(super) relays: Instant,
    /// The number of heartbeats sent to relays.
    pub(super) turn: usize,
    /// Whether the last ones reported a host without sessions.
    pub(super) were_quiet: bool,
}

impl Schedule {
    pub(super) fn new(now: Instant) -> Self {
        Self { processes: now, relays: now, turn: 0, were_quiet: false }
    }

    /// Another host has a new relay, or the link to the old one is gone. That relay knows no peer until it gets a
    /// heartbeat, and writes on its host wait for their replicas until then.
    pub(super) fn call_relays(&mut self, now: Instant) {
        self.relays = now;
    }
}
