//! What the primary passes on to its repairs.

use super::Primary;
use crate::core::io::Outputs;
use crate::core::repair::{Finished, Pairing};
use crate::service::repair::Finding;
use gaggle_base::id::{HostId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Instant;

impl Primary {
    /// What another host holds, if it has said so.
    pub(crate) fn held_by(&self, host: HostId) -> Option<&VersionVector> {
        self.progress.of(host)
    }

    /// Starts or continues a repair from a reachable host, if this store can take one.
    pub(crate) fn repair_from(&mut self, now: Instant, host: HostId, pairing: Pairing, out: &mut Outputs) {
        let state = &self.store_state;
        if state.version >= limits::VERSION_10 && state.unheld.is_empty() && self.is_writable() {
            self.repairs.tick(now, host, pairing, out);
        }
    }

    pub(crate) fn on_repair_hint(&mut self, now: Instant, host: HostId) {
        self.repairs.on_hint(now, host);
    }

    pub(crate) fn on_repair_response(&mut self, now: Instant, id: u64, finding: Finding, out: &mut Outputs) {
        // The last space of a disk is not for repairs.
        let finding = if self.is_writable() { finding } else { Finding::Unavailable };
        self.repairs.on_response(now, (id, finding), &mut self.writer, out);
    }

    pub(crate) fn take_finished_repairs(&mut self, out: &mut Outputs) -> Vec<Finished> {
        self.repairs.take_finished(&mut self.writer, out)
    }
}
