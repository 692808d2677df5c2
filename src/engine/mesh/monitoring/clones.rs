//! Detects cloned machines: two that run with the keys of one host.
//!
//! A process draws a new boot id at each start, so after a restart the old id disappears. If heartbeats with two ids
//! overlap for `CLONE_OVERLAP`, which late packets do not explain, the process is running twice.

use std::collections::BTreeMap;

use crate::mesh::io::{Output, Outputs};
use crate::wire::events::{Event, EventKind};
use crate::wire::health::Alarm;
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::time::Instant;

/// The code of the alarm.
pub(crate) const CLONED: &str = "cloned_machine";
/// The most boot ids that are remembered for one process. The least recently seen one is dropped.
const STARTS_MAX: usize = 4;

/// When the first and the last heartbeat with one boot id arrived.
#[derive(Debug, Clone, Copy)]
struct Start {
    boot_id: u64,
    first: Instant,
    last: Instant,
}

/// The boot ids that this relay has seen from the other hosts' relays.
#[derive(Debug, Default)]
pub(crate) struct Clones {
    starts: BTreeMap<ProcessId, Vec<Start>>,
    /// The cloned hosts, each with the last time at which both machines were seen.
    cloned: BTreeMap<HostId, Instant>,
}

fn problem(host: HostId) -> String {
    format!("{host} was cloned, and two machines run with its keys")
}

impl Clones {
    pub(crate) fn on_heard(&mut self, now: Instant, from: ProcessId, host: HostId, boot_id: u64, out: &mut Outputs) {
        let starts = self.starts.entry(from).or_default();
        let first = starts.iter().find(|start| start.boot_id == boot_id).map_or(now, |start| start.first);
        starts.retain(|start| start.boot_id != boot_id && now.since(start.last) < limits::CLONE_MEMORY);
        let twin = starts.iter().find(|other| other.last >= first.max(other.first) + limits::CLONE_OVERLAP);
        if twin.is_some_and(|twin| self.cloned.insert(host, twin.last).is_none()) {
            let done = "raised an alarm; the copy hands over its writes, but receives none";
            out.push(Output::Record(Event::new(EventKind::Repair, problem(host), done)));
        }
        starts.insert(0, Start { boot_id, first, last: now });
        starts.truncate(STARTS_MAX);
    }

    /// The alarms about the hosts that still run twice.
    pub(crate) fn alarms(&mut self, now: Instant) -> Vec<Alarm> {
        self.cloned.retain(|_, last| now.since(*last) < limits::CLONE_MEMORY);
        let next = "stop Gaggle on the machine whose address is not in the topology";
        self.cloned.keys().map(|host| Alarm::new(CLONED, problem(*host), next)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mesh::testing::{at, id};

    /// Receives these boot ids, one per second. Returns the number of events, and the number of alarms at the end.
    fn receive(boot_ids: &[u64]) -> (usize, usize) {
        let mut clones = Clones::default();
        let mut out = Outputs::new();
        let mut alarms = 0;
        for (second, boot_id) in (0..).zip(boot_ids) {
            clones.on_heard(at(second * 1_000).mono, id("W2"), "b".parse().unwrap(), *boot_id, &mut out);
            alarms = clones.alarms(at(second * 1_000).mono).len();
        }
        (out.len(), alarms)
    }

    #[test]
    fn restarts_and_late_packets_are_no_clone() {
        assert_eq!(receive(&[1, 1, 1, 1, 2, 1, 2, 2, 2, 2, 3, 4, 5, 6, 7, 7]), (0, 0));
    }

    #[test]
    fn two_starts_side_by_side_are_a_clone_until_one_stops() {
        let both = [1, 2].repeat(6);
        assert_eq!(receive(&both), (1, 1));
        assert_eq!(receive(&[both, vec![1; 11]].concat()), (1, 0));
    }
}
