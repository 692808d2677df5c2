//! Positions in the total order of entries. This is all that the replication engine shares with clients.

use serde::{Deserialize, Serialize};

use gaggle_base::id::Origin;
use gaggle_base::time::Hlc;

/// A position in the total order of all entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Timestamp {
    /// The hybrid logical clock.
    pub hlc: Hlc,
    /// Breaks ties between equal clocks.
    pub origin: Origin,
}

impl Timestamp {
    /// A timestamp that is not after any other with this clock value: no host's name sorts before `-`.
    pub fn first_of(hlc: Hlc) -> Option<Self> {
        Some(Self { hlc, origin: Origin { host: "-".parse().ok()?, incarnation: 0 } })
    }
}

/// An entry that removes old content, whenever it arrives. A host creates it in nobody's name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trim {
    /// The first timestamp that is kept.
    pub before: Hlc,
}
