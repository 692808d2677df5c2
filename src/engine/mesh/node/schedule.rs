//! The heartbeat schedule.

use crate::wire::heartbeat::HostRecord;
use gaggle_base::time::Instant;

/// When the next heartbeats of each kind are due.
#[derive(Debug)]
pub(super) struct Schedule {
    /// When the next heartbeats to siblings and remote masters are due.
    pub(super) processes: Instant,
    pub(super) relays: Instant,
    /// The number of times that siblings were sent heartbeats.
    pub(super) round: u64,
    /// The number of heartbeats sent to relays.
    pub(super) turn: usize,
    /// Whether the host had no sessions at the last heartbeat to its siblings.
    pub(super) were_quiet: bool,
    /// The record that relays were sent last. Pulses replace heartbeats until it changes or is cleared.
    pub(super) record: Option<HostRecord>,
}

impl Schedule {
    pub(super) fn new(now: Instant) -> Self {
        Self { processes: now, relays: now, round: 0, turn: 0, were_quiet: false, record: None }
    }

    /// Makes a full heartbeat to the relays due at once. A new relay of another host knows no peer until it gets one,
    /// and writes on its host wait for their replicas until then.
    pub(super) fn expedite_relay_heartbeat(&mut self, now: Instant) {
        self.relays = now;
        self.record = None;
    }

    /// Notes the record for the relays. Returns whether it differs from the last one only in its time.
    pub(super) fn repeats(&mut self, record: &HostRecord) -> bool {
        let last = self.record.replace(record.clone());
        last.is_some_and(|last| HostRecord { version: record.version, wall: record.wall, ..last } == *record)
    }
}
