//! Gateways take turns at work that is due, so a dead one delays it by one turn, and nobody needs a lock.

use gaggle_base::id::ProcessId;
use gaggle_base::topology::Topology;

/// One gateway's place among all.
#[derive(Debug, Clone)]
pub struct Turns {
    pub me: ProcessId,
    /// All gateways, in the order of the topology.
    pub gateways: Vec<ProcessId>,
}

impl Turns {
    pub fn new(topology: &Topology, me: ProcessId) -> Self {
        Self {
            me,
            gateways: topology.processes().filter(|process| process.http.is_some()).map(|process| process.id).collect(),
        }
    }

    /// The number of gateways that go before this one, if `first` goes first.
    pub(crate) fn rank(&self, first: Option<ProcessId>) -> u64 {
        self.rank_from(self.position(first).unwrap_or(0))
    }

    /// The same after a failure. That gateway goes last, because the fault may be its own.
    pub fn rank_after(&self, failed: Option<ProcessId>) -> u64 {
        self.rank_from(self.position(failed).map_or(0, |index| index + 1))
    }

    fn position(&self, id: Option<ProcessId>) -> Option<usize> {
        self.gateways.iter().position(|gateway| Some(*gateway) == id)
    }

    fn rank_from(&self, first: usize) -> u64 {
        let turns = self.gateways.iter().cycle().skip(first).take(self.gateways.len());
        turns.take_while(|gateway| **gateway != self.me).count() as u64
    }
}

/// A pause that doubles with each failure, in seconds.
#[derive(Debug, Clone, Copy)]
pub struct Backoff {
    pub first: u64,
    pub max: u64,
}

impl Backoff {
    /// The pause after a failure that follows `earlier` others.
    pub fn pause(self, earlier: u32) -> u64 {
        (self.first << earlier.min(16)).min(self.max)
    }
}
