//! Siblings that block the store are killed: a stopped process may hold its lock, or a read that keeps freed pages from being used
//! again. Whoever started them starts them again.

use std::collections::BTreeMap;

use crate::core::cluster::membership::Membership;
use crate::core::io::{Output, Outputs};
use crate::wire::heartbeat::Life;
use gaggle_base::id::ProcessId;
use gaggle_base::limits;

/// Stopped siblings, and how many bytes the store had when each was first known to be stopped.
#[derive(Debug, Default)]
pub(crate) struct StoppedReaders(BTreeMap<ProcessId, u64>);

impl StoppedReaders {
    /// The store has so many bytes now: kills siblings during whose stop it has grown by too many.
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

/// This process waits for the store's lock: kills stopped siblings, which may hold it, and `suspect`, if that is up.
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
    use crate::core::testing::{at, id, pair};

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
        let (small, large) = (1 << 20, (1 << 20) + limits::STOPPED_GROWTH_MAX + 1);
        assert!(!grows(Life::Up, [small, large]), "it runs");
        assert!(!grows(Life::Stopped, [large, large + 1]), "only growth since the stop counts");
        assert!(!grows(Life::Up, [small, large]));
        assert!(grows(Life::Stopped, [small, large]));
    }
}
