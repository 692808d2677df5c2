//! The scenario `compaction`: after a drawn run, a host is backed up, users go on, and nine days pass. The host then returns
//! from that backup, which still has the deleted posts and the overwritten records. The checker's model knows nothing of
//! compaction, and must still match every host.

use gaggle_client::v2::{Collection, Payload, Record};
use gaggle_engine::replica::rows::Table;
use gaggle_engine::social::tables::schema::Entry;

use super::settle;
use super::world::World;

/// How far the clocks jump, in microseconds: beyond the time for which requests may be retried.
const JUMP: i64 = 9 * 86_400_000_000;
/// The time for hosts to agree on their clocks and to finish a pass.
const PASS: u64 = 8_000_000;
/// How long users go on after the backup.
const BUSY_FOR: u64 = 1_000_000;
const CUTOFFS: [Collection; 2] = [Collection::Cutoff, Collection::DependentCutoff];

impl World {
    /// Continues a run whose cluster has healed.
    pub(crate) fn compact_and_restore(&mut self) {
        self.backup = None;
        self.back_up_or_restore();
        self.counts.deletes = 0;
        self.counts.partial_reads = 0;
        (self.calls_until, self.load.posts_max) = (self.clock + BUSY_FOR, self.history.posts.len() + 20);
        self.set_pace((20_000, 60_000));
        while self.step(self.calls_until) {}
        settle(self);
        self.clocks.iter_mut().for_each(|clocks| clocks.jump(JUMP));
        self.await_pass();
        self.back_up_or_restore();
        self.heal();
        self.await_pass();
    }

    fn await_pass(&mut self) {
        let until = self.clock + PASS;
        while self.step(until) {}
        settle(self);
    }
}

/// Whether an entry of a log is a cutoff.
pub(super) fn is_cutoff(bytes: &[u8]) -> bool {
    let payload = gaggle_base::convert::decode::<Entry>(bytes).map(|entry| entry.payload);
    matches!(payload, Ok(Payload::Record(Record { collection, .. })) if CUTOFFS.contains(&collection))
}

/// Whether a row is the request of a cutoff. It starts with the kind, the length of the subject, and the collection.
pub(super) fn is_cutoff_request(table: Table, row: &[u8]) -> bool {
    table == Table::Requests && CUTOFFS.iter().any(|collection| row.starts_with(&[2, 1, *collection as u8]))
}
