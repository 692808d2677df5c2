//! A position in a store's history, by which the store later recognises what it has left outside, such as a backup.
//!
//! A version vector is not enough. A lone host makes a backup at entry 120, is rolled back to entry 100, and continues its
//! log to 160. Its vector now covers the backup's, although it lacks 20 of its writes. So a position also has the
//! timestamp of each origin's last entry, which differs between the two branches.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::replica::payload::Payload;
use crate::replica::rows::{Rows, Table};
use crate::replica::{entry, keys, meta};
use gaggle_base::id::{EntryId, Seq, VersionVector};
use gaggle_base::time::Hlc;

/// How far a store's history had come. The keys are origins.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The version vector.
    pub vector: BTreeMap<String, u64>,
    /// The timestamp of each last entry that was still in the log.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub timestamps: BTreeMap<String, u64>,
}

/// What a store knows of a position.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relation {
    /// The store has passed through it.
    Passed,
    /// The store's vector covers it, but not all of its last entries can be compared.
    Covered,
    /// The store lacks some of its entries. Another host may have them.
    Ahead,
    /// The store has other entries under the same numbers.
    Forked,
}

impl Relation {
    /// Whether the store lacks writes of the position. A fork stays one after its entries have left the log, so an
    /// earlier result decides then.
    pub fn is_unknown(self, was_unknown: impl FnOnce() -> bool) -> bool {
        match self {
            Self::Passed => false,
            Self::Covered => was_unknown(),
            Self::Ahead | Self::Forked => true,
        }
    }
}

fn timestamp<P: Payload>(rows: &dyn Rows, id: EntryId) -> Option<Hlc> {
    Some(entry::parse::<P>(&rows.get(Table::Log, &keys::log(id))?).ok()?.hlc)
}

impl From<&VersionVector> for Position {
    fn from(vector: &VersionVector) -> Self {
        Self { vector: vector.iter().map(|(origin, seq)| (origin.to_string(), seq.0)).collect(), ..Self::default() }
    }
}

impl Position {
    /// The position at which the store held this vector.
    pub fn at<P: Payload>(rows: &dyn Rows, vector: &VersionVector) -> Self {
        let last = |(origin, seq)| timestamp::<P>(rows, EntryId { origin, seq }).map(|at| (origin.to_string(), at.0));
        Self { timestamps: vector.iter().filter_map(last).collect(), ..vector.into() }
    }

    /// Whether its vector covers another's.
    pub fn covers(&self, other: &Self) -> bool {
        other.vector.iter().all(|(origin, seq)| self.vector.get(origin).is_some_and(|own| own >= seq))
    }

    /// Compares it with a store's history.
    pub fn relation<P: Payload>(&self, rows: &dyn Rows) -> Relation {
        let held = meta::held(rows);
        let shared = held.iter().filter_map(|(origin, _)| Some((origin, Seq(*self.vector.get(&origin.to_string())?))));
        let own = Self::at::<P>(rows, &shared.collect()).timestamps;
        if self.timestamps.iter().any(|(origin, at)| own.get(origin).is_some_and(|own| own != at)) {
            Relation::Forked
        } else if !Self::from(&held).covers(self) {
            Relation::Ahead
        } else if !self.timestamps.is_empty() && self.timestamps.keys().all(|origin| own.contains_key(origin)) {
            Relation::Passed
        } else {
            Relation::Covered
        }
    }
}
