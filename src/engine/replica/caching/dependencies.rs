//! Tracks which rows each of some long-lived results was computed from, so that its owner recomputes only those that a
//! commit may have changed. Unlike a [memo](super::memo), it holds no values and never evicts.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use super::read_tracking::{Prefix, Watched};
use crate::replica::rows::{Rows, Table};

/// The key prefixes that each result depends on. The owner numbers the results.
#[derive(Debug, Default)]
pub(crate) struct Dependencies {
    prefixes: BTreeMap<u64, Vec<Prefix>>,
    dependents: BTreeSet<(Prefix, u64)>,
    /// The lengths of all prefixes so far, in each table.
    lengths: [BTreeSet<usize>; Table::ALL.len()],
}

impl Dependencies {
    /// Computes a result, and replaces its dependencies. Also returns whether those differ from the previous ones.
    pub(crate) fn track<T>(&mut self, id: u64, rows: &dyn Rows, compute: impl FnOnce(&dyn Rows) -> T) -> (T, bool) {
        let watched = Watched { rows, prefixes: RefCell::default() };
        let result = compute(&watched);
        let prefixes = watched.prefixes.into_inner();
        let differ = self.prefixes.get(&id) != Some(&prefixes);
        if differ {
            self.remove(id);
            for prefix in &prefixes {
                self.lengths[prefix.table as usize].insert(prefix.length.into());
                self.dependents.insert((*prefix, id));
            }
            self.prefixes.insert(id, prefixes);
        }
        (result, differ)
    }

    pub(crate) fn remove(&mut self, id: u64) {
        for prefix in self.prefixes.remove(&id).into_iter().flatten() {
            self.dependents.remove(&(prefix, id));
        }
    }

    /// The results that may change when this row is written or removed.
    pub(crate) fn affected_by(&self, table: Table, key: &[u8]) -> impl Iterator<Item = u64> {
        let lengths = self.lengths[table as usize].range(..=key.len());
        let prefixes = lengths.map(move |length| Prefix::of(table, &key[..*length]));
        prefixes.flat_map(|prefix| self.dependents.range((prefix, 0)..=(prefix, u64::MAX))).map(|(_, id)| *id)
    }
}
