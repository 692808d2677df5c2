//! Kills siblings (other processes of this host) that block the shared store.
//!
//! A stopped process keeps its locks. It may hold the write lock, which blocks the next primary, or a read transaction,
//! which prevents the reuse of freed pages and so makes the file grow. Killing it releases both, and its supervisor
//! restarts it.

use std::collections::BTreeMap;

use crate::mesh::cluster::membership::Membership;
use crate::mesh::io::{Output, Outputs};
use crate::wire::heartbeat::Life;
use gaggle_base::id::ProcessId;
use gaggle_base::limits;

/// The stopped siblings, each with the size of the store when its stop was first noticed.
#[derive(Debug, Default)]
pub(crate) struct StoppedReaders(BTreeMap<ProcessId, u64>);

impl StoppedReaders {
    /// Kills each stopped sibling if the store has grown too much since it stopped. `bytes` is the store's current
    /// size.
    pub(crate) fn kill(&mut self, bytes: u64, members: &Membership, out: &mut Outputs) {
        let since = std::mem::take(&mut self.0);
        for (process, _) in members.siblings().filter(|(_, life)| *life == Life::Stopped) {
            let before = since.get(&process).copied().unwrap_or(bytes);
            let grown = bytes.saturating_sub(before);
            if grown > limits::STOPPED_GROWTH_MAX {
                tracing::warn!(%process, grown, "killed a stopped process whose open read made the store grow");
                out.push(Output::Kill { process });
            } else {
                self.0.insert(process, before);
            }
        }
    }
}

/// Kills the siblings that may hold the write lock for which this process is waiting: all stopped ones, and `suspect`
/// even if it is running.
pub(crate) fn kill_lock_holders(members: &Membership, suspect: Option<ProcessId>, out: &mut Outputs) {
    for (process, life) in members.siblings() {
        if life == Life::Stopped || (life == Life::Up && Some(process) == suspect) {
            tracing::warn!(%process, "killed a process that held the store's write lock");
            out.push(Output::Kill { process });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mesh::testing::{at, id, pair};

    #[test]
    fn a_stopped_process_is_killed_when_the_store_grows_by_too_much() {
        let mut members = Membership::new(&pair(), id("W1"), "a".parse().unwrap(), at(0).mono);
        let mut readers = StoppedReaders::default();
        let mut grows = |life, sizes: [u64; 2]| {
            members.on_life(at(0).mono, id("W2"), life, 2);
            let mut out = Outputs::new();
            sizes.into_iter().for_each(|bytes| readers.kill(bytes, &members, &mut out));
            out == [Output::Kill { process: id("W2") }]
        };
        let small = 1 << 20;
        let large = (1 << 20) + limits::STOPPED_GROWTH_MAX + 1;
        assert!(!grows(Life::Up, [small, large]), "it runs");
        assert!(!grows(Life::Stopped, [large, large + 1]), "only growth since the stop counts");
        assert!(!grows(Life::Up, [small, large]));
        assert!(grows(Life::Stopped, [small, large]));
    }
}
