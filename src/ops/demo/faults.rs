//! Injects and ends the demo's faults, and measures what follows each.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::bots::Bots;
use super::partition::Partition;
use crate::clock::now;
use crate::error::Error;
use crate::temporary_cluster::Cluster;
use gaggle_client::{Duty, HostId, HostStatus, ProcessId, VersionVector};
use gaggle_node::demo::DemoFolder;

/// The requests whose ids are remembered.
const IDS_MAX: usize = 64;

/// What a button does.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(tag = "action", content = "target", rename_all = "snake_case")]
enum Action {
    /// Kills a process. The supervisor restarts it.
    Kill(ProcessId),
    /// Freezes all processes of a host, so that it is as silent as a machine without power.
    Stop(HostId),
    /// Kills those frozen processes, so that the host starts again from its disk.
    Start(HostId),
    /// Drops the heartbeats and the replication between two hosts.
    Cut(HostId, HostId),
    /// Ends that.
    Restore(HostId, HostId),
    /// Cuts all links of a host, and shows both sides.
    Isolate(HostId),
    /// Restores them.
    Reconnect(HostId),
}

/// A click. The page repeats it with the same id if it has hit the page's own gateway.
#[derive(Debug, Deserialize)]
pub(super) struct Request {
    id: u64,
    #[serde(flatten)]
    action: Action,
}

/// The last action, and what has followed.
struct Outcome {
    action: Action,
    at: Instant,
    /// The last election for each duty of each host.
    elections: Vec<(HostId, Duty, ProcessId)>,
    /// The entries that existed at that time, and the most that a running host lacked.
    entries: VersionVector,
    missed: u64,
    /// The time until every host that is not stopped had all its processes, and those entries.
    recovery: Option<Duration>,
}

/// The faults in effect.
pub(super) struct Faults {
    folder: DemoFolder,
    bots: Bots,
    partition: Partition,
    /// What each host has last said of itself.
    hosts: Vec<HostStatus>,
    stopped: BTreeSet<HostId>,
    cut: BTreeSet<(HostId, HostId)>,
    ids: VecDeque<u64>,
    last: Option<Outcome>,
}

impl Faults {
    pub(super) fn new(folder: DemoFolder, bots: Bots, partition: Partition, hosts: Vec<HostStatus>) -> Self {
        Self {
            folder,
            bots,
            partition,
            hosts,
            stopped: BTreeSet::new(),
            cut: BTreeSet::new(),
            ids: VecDeque::new(),
            last: None,
        }
    }

    /// Performs a request once, and starts to measure.
    pub(super) async fn perform(
        &mut self,
        cluster: &mut Cluster,
        Request { id, action }: Request,
    ) -> Result<(), Error> {
        if self.ids.contains(&id) {
            return Ok(());
        }
        if self.partition.isolated().is_none() {
            self.partition.clear();
        }
        let at = now();
        self.inject(cluster, action).await?;
        self.bots.begin_measurement();
        self.ids.push_front(id);
        self.ids.truncate(IDS_MAX);
        let mut entries = VersionVector::new();
        self.running().for_each(|host| entries.merge(&host.vector));
        let lacked = |host: &HostStatus| -> u64 {
            entries.iter().map(|(origin, seq)| seq.0.saturating_sub(host.vector.get(origin).0)).sum()
        };
        let missed = self.running().map(lacked).max().unwrap_or(0);
        self.last = Some(Outcome { action, at, elections: Vec::new(), entries, missed, recovery: None });
        Ok(())
    }

    fn running(&self) -> impl Iterator<Item = &HostStatus> {
        self.hosts.iter().filter(|host| !self.stopped.contains(&host.name))
    }

    async fn inject(&mut self, cluster: &mut Cluster, action: Action) -> Result<(), Error> {
        let is_host = |host| self.hosts.iter().any(|known| known.name == host);
        match action {
            Action::Kill(id) => cluster.signal(&[id], Signal::KILL).await?,
            Action::Stop(host) if self.running().all(|running| running.name == host) => {
                return Err(Error::invalid("one host must keep running, to serve this page"));
            }
            Action::Stop(host) if is_host(host) => {
                self.stopped.insert(host);
                signal_host(cluster, host, Signal::STOP).await;
            }
            Action::Start(host) if is_host(host) => {
                if self.stopped.remove(&host) {
                    signal_host(cluster, host, Signal::KILL).await;
                }
            }
            Action::Cut(one, other) if one != other && is_host(one) && is_host(other) => self.cut_link(one, other)?,
            Action::Restore(one, other) if is_host(one) && is_host(other) => self.restore_link(one, other)?,
            Action::Isolate(host) if is_host(host) => {
                let other = self.running().map(|other| other.name).filter(|other| *other != host).last();
                let other = other.filter(|_| !self.stopped.contains(&host));
                let other = other.ok_or_else(|| Error::invalid("a partition needs a running host on each side"))?;
                self.others(host).into_iter().try_for_each(|other| self.cut_link(host, other))?;
                self.partition.begin([host, other]);
            }
            Action::Reconnect(host) if is_host(host) => {
                self.others(host).into_iter().try_for_each(|other| self.restore_link(host, other))?;
            }
            Action::Stop(_)
            | Action::Start(_)
            | Action::Cut(..)
            | Action::Restore(..)
            | Action::Isolate(_)
            | Action::Reconnect(_) => {
                return Err(Error::invalid("the demo has no such host or link"));
            }
        }
        Ok(())
    }

    fn others(&self, host: HostId) -> Vec<HostId> {
        self.hosts.iter().map(|other| other.name).filter(|other| *other != host).collect()
    }

    fn cut_link(&mut self, one: HostId, other: HostId) -> Result<(), Error> {
        std::fs::write(self.folder.cut(one, other), "").map_err(Error::failed)?;
        self.cut.insert((one.min(other), one.max(other)));
        Ok(())
    }

    fn restore_link(&mut self, one: HostId, other: HostId) -> Result<(), Error> {
        if self.cut.remove(&(one.min(other), one.max(other))) {
            std::fs::remove_file(self.folder.cut(one, other)).map_err(Error::failed)?;
        }
        if self.partition.isolated().is_some_and(|host| [one, other].contains(&host)) {
            self.partition.heal();
        }
        Ok(())
    }

    /// Notes the elections and the recovery that a new status shows.
    pub(super) async fn observe(&mut self, cluster: &mut Cluster, status: HostStatus) -> Result<(), Error> {
        cluster.take_events()?;
        // A process that was dead when its host was stopped may have been restarted since.
        for host in &self.stopped {
            signal_host(cluster, *host, Signal::STOP).await;
        }
        let Some(known) = self.hosts.iter_mut().find(|host| host.name == status.name) else { return Ok(()) };
        let host = status.name;
        let elected = &duties(&status) - &duties(known);
        *known = status;
        let Some(mut last) = self.last.take() else { return Ok(()) };
        for (duty, process, _) in elected {
            last.elections.retain(|earlier| (earlier.0, earlier.1) != (host, duty));
            last.elections.push((host, duty, process));
        }
        if last.recovery.is_none()
            && self.running().all(|host| cluster.is_running(host) && host.vector.covers(&last.entries))
        {
            last.recovery = Some(last.at.elapsed());
            self.bots.recount();
        }
        self.last = Some(last);
        Ok(())
    }

    /// What the status page shows.
    pub(super) fn state(&self) -> Value {
        let last = self.last.as_ref().map(|last| {
            json!({
                "fault": last.action,
                "elections": last.elections,
                "pause_ms": self.bots.longest_wait().as_millis(),
                "missed": last.missed,
                "recovery_ms": last.recovery.map(|time| time.as_millis()),
            })
        });
        // Behind a cut link, the page's own host cannot see these.
        let processes: BTreeMap<_, _> = self.running().map(|host| (host.name.to_string(), &host.processes)).collect();
        json!({
            "stopped": self.stopped,
            "cut": self.cut,
            "posts": self.bots.tally(),
            "last": last,
            "processes": processes,
            "partition": self.partition.state(),
        })
    }
}

async fn signal_host(cluster: &mut Cluster, host: HostId, signal: Signal) {
    let ids: Vec<_> = cluster.file().topology.processes().filter(|one| one.host == host).map(|one| one.id).collect();
    // It fails only for processes that are dead already.
    let _ = cluster.signal(&ids, signal).await;
}

/// The holder of each duty, with its pid: a restarted process may be elected again.
fn duties(host: &HostStatus) -> BTreeSet<(Duty, ProcessId, u32)> {
    host.processes.iter().flat_map(|one| one.duties.iter().map(|duty| (*duty, one.id, one.pid))).collect()
}
