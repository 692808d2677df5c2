//! Salvage: the log entries that were found in a damaged store, and the writes that add them to its replacement.
//!
//! They keep their ids and timestamps, so they merge as if their host had returned from an outage. From the first
//! unreadable entry on, [`Carved`] takes over.
//!
//! The primary searches every page and journal record for log entries that the cluster lacks. It then rebuilds the
//! requests that the store still lacks from all intact rows, and merges them. If that skips an unreadable entry, every
//! peer must first confirm that it lacks it.

use std::collections::{BTreeMap, BTreeSet};

use crate::replica::entry;
use crate::replica::log::EntryBatch;
use crate::service::write::Write;
use gaggle_base::id::{EntryId, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::payload::Payload;

pub use crate::replica::salvage::{VisitRow, Wanted};

/// The requests that were rebuilt from the rows of a damaged store.
pub type Carved = crate::replica::salvage::Carved<Payload>;

#[derive(Debug, Clone)]
struct Salvaged {
    hlc: Hlc,
    /// The entries that must be held before it.
    needs: VersionVector,
    bytes: Vec<u8>,
}

/// The oldest salvaged entries that a replica lacks, up to `SALVAGE_BYTES_MAX`.
#[derive(Debug, Clone, Default)]
pub struct Salvage {
    held: VersionVector,
    entries: BTreeMap<EntryId, Salvaged>,
    /// The same entries in causal order.
    order: BTreeSet<(Hlc, EntryId)>,
    bytes: usize,
    /// Entries from this timestamp on did not fit.
    cutoff: Option<Hlc>,
}

impl Salvage {
    /// An empty set, which ignores the entries in `held`.
    pub fn beyond(held: &VersionVector) -> Self {
        Self { held: held.clone(), ..Self::default() }
    }

    /// Adds a row of the log. Rows may come in any order, and repeatedly.
    pub fn add(&mut self, bytes: &[u8]) {
        let Ok(entry) = entry::decode::<Payload>(bytes) else { return };
        let id = entry.id;
        let hlc = entry.hlc;
        let mut needs = entry.after;
        // A commit that a crash interrupted can leave an entry whose id was used again. The later one counts.
        let is_known = self.held.holds(id) || self.entries.get(&id).is_some_and(|known| known.hlc >= hlc);
        if is_known || self.cutoff.is_some_and(|cutoff| hlc >= cutoff) {
            return;
        }
        self.remove(id);
        needs.set(id.origin, Seq(id.seq.0.saturating_sub(1)));
        self.bytes += bytes.len();
        self.order.insert((hlc, id));
        self.entries.insert(id, Salvaged { hlc, needs, bytes: bytes.to_vec() });
        while self.bytes > limits::SALVAGE_BYTES_MAX
            && let Some((hlc, id)) = self.order.last().copied()
        {
            self.cutoff = Some(hlc);
            self.remove(id);
        }
    }

    fn remove(&mut self, id: EntryId) {
        if let Some(removed) = self.entries.remove(&id) {
            self.order.remove(&(removed.hlc, id));
            self.bytes -= removed.bytes.len();
        }
    }

    /// The number of entries.
    pub fn count(&self) -> u64 {
        self.entries.len() as u64
    }

    /// The number of its entries that a replica holds.
    pub fn count_in(&self, held: &VersionVector) -> u64 {
        self.entries.keys().filter(|id| held.holds(**id)).count() as u64
    }

    /// Whether all entries fitted.
    pub fn is_complete(&self) -> bool {
        self.cutoff.is_none()
    }

    /// The last entry of each origin.
    pub fn vector(&self) -> VersionVector {
        let mut vector = VersionVector::new();
        self.entries.keys().for_each(|id| vector.raise(id.origin, id.seq));
        vector
    }

    /// The next writes for a replica that holds `held`. They end at an entry that depends on a missing one.
    pub fn writes(&self, held: &VersionVector) -> Vec<Write> {
        let mut held = held.clone();
        let mut writes = Vec::new();
        let mut total = 0;
        for (_, id) in &self.order {
            let Salvaged { needs, bytes, .. } = &self.entries[id];
            if held.holds(*id) {
                continue;
            }
            if !held.covers(needs) {
                break;
            }
            if let Some(Write::Batch(batch)) = writes.last_mut()
                && batch.origin == id.origin
            {
                batch.entries.push(bytes.clone());
            } else {
                writes.push(Write::Batch(EntryBatch { origin: id.origin, from: id.seq, entries: vec![bytes.clone()] }));
            }
            held.raise(id.origin, id.seq);
            total += bytes.len();
            if total >= limits::BATCH_BYTES_MAX || writes.len() >= limits::BATCH_PARTS_MAX {
                break;
            }
        }
        writes
    }
}
