//! Builds the response to `gaggle status`: the whole cluster as one process knows it, with its [`super::alarms`].

use crate::mesh::cluster::membership::ClusterView;
use crate::mesh::monitoring::alarms::alarms;
use crate::mesh::monitoring::reports::Reports;
use crate::wire::client::{ClusterStatus, HostStatus, ProcessStatus};
use crate::wire::heartbeat::{Duty, HostRecord, HostView, Life};
use gaggle_base::id::VersionVector;
use gaggle_base::time::Instant;
use gaggle_base::topology::HostSpec;
use gaggle_protocol::model::cluster::alert::ActiveAlarm;

/// The cluster's status, and its alarms with their keys.
pub(crate) fn cluster_status(
    now: Instant,
    cluster: &ClusterView,
    reports: &Reports,
) -> (ClusterStatus, Vec<ActiveAlarm>) {
    let (_, everything) = all_entries(cluster.hosts.iter().map(|view| &view.record));
    let status = |spec: &HostSpec| {
        let view = cluster.hosts.iter().find(|view| view.record.host == spec.id);
        HostStatus { report: reports.last(now, spec.id), ..host_status(spec, view, everything) }
    };
    let hosts: Vec<HostStatus> = cluster.topology.hosts.iter().map(status).collect();
    let alarms = alarms(cluster, &hosts, reports.differences());
    let texts = alarms.iter().map(|alarm| alarm.text.clone()).collect();
    (ClusterStatus { cluster: cluster.topology.cluster.clone(), alarms: texts, hosts }, alarms)
}

/// Removes addresses and pids, for a client that is not an operator.
pub(crate) fn without_machine_details(mut status: ClusterStatus) -> ClusterStatus {
    for process in status.hosts.iter_mut().flat_map(|host| &mut host.processes) {
        process.addr = None;
        process.pid = 0;
    }
    status
}

fn host_status(spec: &HostSpec, view: Option<&HostView>, everything: u64) -> HostStatus {
    let record = view.map(|view| &view.record);
    let live = view.filter(|view| view.up).map(|view| &view.record);
    let (serving, relaying, directing) =
        live.map_or((None, None, None), |record| (record.serving, record.relaying, record.directing));

    // A heartbeat may omit the list of processes to save space. None of them is known to be dead then.
    let unlisted = if live.is_some_and(|record| record.processes.is_empty()) { Life::Up } else { Life::Dead };
    let processes = spec.processes.iter().map(|process| {
        let listed = live.and_then(|record| record.processes.iter().find(|listed| listed.id == process.id));
        let holders = [(Duty::Direct, directing), (Duty::Serve, serving), (Duty::Relay, relaying)];
        let held = holders.into_iter().filter(|(_, holder)| *holder == Some(process.id));
        ProcessStatus {
            id: process.id,
            role: process.role,
            addr: Some(process.addr),
            life: listed.map_or(unlisted, |listed| listed.life),
            pid: listed.map_or(0, |listed| listed.pid),
            duties: held.map(|(duty, _)| duty).collect(),
        }
    });

    HostStatus {
        name: spec.id,
        up: live.is_some(),
        serving,
        relaying,
        directing,
        epoch: record.map(|record| record.epoch).unwrap_or_default(),
        sessions: live.map_or(0, |record| record.sessions),
        lag: everything.saturating_sub(record.map_or(0, |record| record.entries)),
        vector: record.map(|record| record.vector.clone()).unwrap_or_default(),
        digest: record.map(|record| record.digest).unwrap_or_default(),
        entries: record.map_or(0, |record| record.entries),
        disk_bytes: record.map_or(0, |record| record.disk_bytes),
        report: None,
        processes: processes.collect(),
    }
}

/// The entries that any of these hosts holds, and their number. Heartbeats omit long vectors, but never the count.
pub(crate) fn all_entries<'a>(records: impl Iterator<Item = &'a HostRecord> + Clone) -> (VersionVector, u64) {
    let named = |vector: &VersionVector| vector.iter().fold(0, |sum: u64, (_, seq)| sum.saturating_add(seq.0));
    let mut everything = VersionVector::new();
    records.clone().for_each(|record| everything.merge(&record.vector));
    let count = records.map(|record| record.entries).fold(named(&everything), u64::max);
    (everything, count)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mesh::testing::record;
    use gaggle_base::id::{Origin, Seq};

    #[test]
    fn entries_are_counted_even_if_a_vector_is_omitted() {
        let of = |named: &[(u32, u64)], entries| {
            let origin = |incarnation| Origin { host: "a".parse().unwrap(), incarnation };
            let vector = named.iter().map(|(incarnation, seq)| (origin(*incarnation), Seq(*seq))).collect();
            HostRecord { vector, entries, ..record("a".parse().unwrap(), None) }
        };
        let all = |records: &[HostRecord]| all_entries(records.iter()).1;
        let whole = of(&[(1, 9), (2, 3)], 12);
        let short = of(&[(2, 3)], 12);
        let empty = of(&[], 0);
        assert_eq!(all(&[whole.clone(), whole.clone()]), 12);
        assert_eq!(all(&[short.clone(), short.clone()]), 12);
        assert_eq!(all(&[whole.clone(), short]), 12);
        assert_eq!(all(&[whole, empty]), 12, "one host has lost its disk");
        assert_eq!(all(&[]), 0);
    }
}
