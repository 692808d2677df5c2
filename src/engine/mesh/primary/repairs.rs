//! Connects the primary to its repairs and fork checks, and holds them back while the store cannot accept rows.

use super::Primary;
use crate::mesh::io::Outputs;
use crate::mesh::replication::repair::{Finished, Pairing};
use crate::replica::repair::Finding;
use crate::service::Write;
use crate::wire::repair::Handover;
use gaggle_base::id::{HostId, ProcessId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Instant;

impl Primary {
    /// What another host is known to hold.
    pub(crate) fn held_by(&self, host: HostId) -> Option<&VersionVector> {
        self.progress.of(host)
    }

    /// Starts or continues a repair from a reachable host, if this store can take one.
    pub(crate) fn repair_from(&mut self, now: Instant, host: HostId, pairing: Pairing, out: &mut Outputs) {
        if self.store_state.unheld.is_empty() && self.is_writable() {
            self.repairs.tick(now, host, pairing, out);
        }
    }

    pub(crate) fn on_repair_hint(&mut self, now: Instant, host: HostId) {
        self.repairs.on_hint(now, host);
    }

    pub(crate) fn on_repair_response(
        &mut self,
        now: Instant,
        me: ProcessId,
        id: u64,
        finding: Finding,
        out: &mut Outputs,
    ) {
        if let Some(forked) = self.forks.on_response(me, id, &finding, out) {
            self.on_repair_hint(now, forked);
        }
        // Repairs must not use the disk's reserve.
        let finding = if self.is_writable() { finding } else { Finding::Unavailable };
        self.repairs.on_response(now, id, finding, &mut self.writer, out);
    }

    pub(crate) fn take_finished_repairs(&mut self, out: &mut Outputs) -> Vec<Finished> {
        self.repairs.take_finished(&mut self.writer, out)
    }

    /// Commits the writes of a machine that replication does not reach.
    pub(crate) fn on_handover(&mut self, handover: Handover, out: &mut Outputs) {
        let writes = match handover {
            Handover::Entries(batches) => batches.into_iter().take(limits::BATCH_PARTS_MAX).map(Write::Batch).collect(),
            Handover::Rows(chunk) => vec![Write::Repair(chunk)],
        };
        self.commit_salvage(writes, out);
    }
}
