//! What this process knows about the other processes and hosts, and how candidates rank in elections.
//!
//! The topology fixes who the members are. This module tracks their state, from three sources:
//!
//! - The kernel reports when a *sibling* (another process of this host) starts, stops or dies. Heartbeats reveal a
//!   sibling that is running but hung or slow.
//! - Masters on different hosts exchange heartbeats, because they elect the director together.
//! - Each relay describes its host in a [`HostRecord`] and sends that to the other relays. They pass it on to their
//!   siblings as a [`HostView`], which adds whether the host is up. So any process can report the cluster's status and
//!   direct clients.
//!
//! Only the relay decides whether another host is up, because only it would notice that host falling silent. A host's
//! record is never replaced by one with a lower version.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::mesh::cluster::detector::Detector;
use crate::mesh::cluster::election::Health;
use crate::wire::heartbeat::{Duty, Heartbeat, HostRecord, HostView, Life, PrimaryStatus, ProcessRecord};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::time::Instant;
use gaggle_base::topology::{Role, Topology};

/// Whether a process has declared that it gives up its duties.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Drain {
    /// The process is available for duties.
    No,
    /// The process has been drained, and keeps running.
    Drained,
    /// The process is handing over its duties in order to exit.
    Leaving,
}

/// Another process of this host.
#[derive(Debug)]
struct Sibling {
    life: Life,
    pid: u32,
    drain: Drain,
    detector: Detector,
    duties: Vec<Duty>,
    boot_id: Option<u64>,
}

/// This process's knowledge of its siblings, the remote masters and the other hosts.
#[derive(Debug)]
pub(crate) struct Membership {
    me: ProcessId,
    host: HostId,
    drain: Drain,
    siblings: BTreeMap<ProcessId, Sibling>,
    /// The failure detectors for the masters of other hosts. Only a master uses them.
    masters: BTreeMap<ProcessId, Detector>,
    /// The newest record of each other host, and whether it is up.
    views: BTreeMap<HostId, HostView>,
    /// The round-robin position of `rotate_view`.
    next_view: usize,
    /// The failure detectors for the relays of other hosts. Only the relay uses them.
    relays: BTreeMap<HostId, Detector>,
    /// The latest status that a sibling has sent as this host's primary.
    primary: Option<(ProcessId, PrimaryStatus)>,
}

/// Whether a process ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ended {
    /// The process has exited or restarted, so its duties are vacant.
    Yes,
    /// Nothing shows that the process has ended.
    No,
}

/// Whether a host's view has changed in a way that affects the routing of clients or replication.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Changed {
    /// The host is new, has gone up or down, or has other leaders, another epoch or another fitness.
    Yes,
    /// Routing is not affected.
    No,
}

/// How a view of another host reached this process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ViewSource {
    /// That host sent it, and this process is the relay. The host is therefore up.
    Itself,
    /// That host sent it, but this process is not the relay. It would not notice the host falling silent, so it does
    /// not mark the host as up.
    Overheard,
    /// This host's relay forwarded it, together with its decision whether the host is up.
    OwnRelay,
}

impl Membership {
    /// Starts with all siblings presumed dead, and with no view of any other host.
    pub(crate) fn new(topology: &Topology, me: ProcessId, host: HostId, now: Instant) -> Self {
        let detector = Detector::new(now, limits::QUIET_HEARTBEAT, limits::SIBLING_TIMEOUT);
        let sibling = || Sibling {
            life: Life::Dead,
            pid: 0,
            drain: Drain::No,
            detector: detector.clone(),
            duties: Vec::new(),
            boot_id: None,
        };
        let siblings = topology.host(host).map(|spec| spec.processes.as_slice()).unwrap_or_default();
        Self {
            me,
            host,
            drain: Drain::No,
            siblings: siblings.iter().filter(|p| p.id != me).map(|p| (p.id, sibling())).collect(),
            masters: BTreeMap::new(),
            views: BTreeMap::new(),
            next_view: 0,
            relays: BTreeMap::new(),
            primary: None,
        }
    }

    /// A candidate's health for elections, in which a drained process counts as gone.
    pub(crate) fn health(&self, now: Instant, process: ProcessId) -> Health {
        if self.is_drained(process) { Health::Gone } else { self.liveness(now, process) }
    }

    /// A candidate's health regardless of any drain.
    pub(crate) fn liveness(&self, now: Instant, process: ProcessId) -> Health {
        if process == self.me {
            return Health::Fit;
        }
        if let Some(sibling) = self.siblings.get(&process) {
            return match sibling.life {
                Life::Dead | Life::Left => Health::Gone,
                Life::Stopped => Health::Suspect,
                Life::Up if sibling.detector.suspects(now) => Health::Suspect,
                Life::Up => Health::Fit,
            };
        }
        match self.masters.get(&process) {
            Some(master) if !master.suspects(now) => Health::Fit,
            Some(_) | None => Health::Gone,
        }
    }

    /// Whether a process of this host is drained or leaving. Drains on other hosts are not tracked.
    pub(crate) fn is_drained(&self, process: ProcessId) -> bool {
        let drain = if process == self.me { Some(self.drain) } else { self.siblings.get(&process).map(|s| s.drain) };
        drain.is_some_and(|drain| drain != Drain::No)
    }

    /// The processes of this host that are drained and keep running.
    pub(crate) fn drained(&self) -> Vec<ProcessId> {
        let siblings = self.siblings.iter().map(|(id, sibling)| (*id, sibling.drain));
        let all = siblings.chain([(self.me, self.drain)]);
        all.filter(|(_, drain)| *drain == Drain::Drained).map(|(id, _)| id).collect()
    }

    /// Records that this process or a sibling is handing over its duties in order to exit.
    pub(crate) fn leave(&mut self, process: ProcessId) {
        self.set_drain(process, Drain::Leaving);
    }

    pub(crate) fn is_leaving(&self) -> bool {
        self.drain == Drain::Leaving
    }

    /// Records that this process or a sibling has been drained.
    pub(crate) fn drain(&mut self, process: ProcessId) {
        self.set_drain(process, Drain::Drained);
    }

    fn set_drain(&mut self, process: ProcessId, drain: Drain) {
        let is_down = self.is_down(process);
        if process == self.me {
            self.drain = drain;
        } else if let Some(sibling) = self.siblings.get_mut(&process)
            // The kernel may report an exit before the process's last message is read. That message must not drain the
            // restarted process.
            && (!is_down || sibling.boot_id.is_some())
        {
            sibling.drain = drain;
        }
    }

    /// Whether another process of this host could take over.
    pub(crate) fn has_successor(&self, now: Instant) -> bool {
        self.siblings.keys().any(|process| self.health(now, *process) == Health::Fit)
    }

    pub(crate) fn is_sibling(&self, process: ProcessId) -> bool {
        self.siblings.contains_key(&process)
    }

    /// Whether this is a sibling that has exited, or whose start the kernel has not reported yet.
    pub(crate) fn is_down(&self, process: ProcessId) -> bool {
        self.siblings.get(&process).is_some_and(|sibling| matches!(sibling.life, Life::Dead | Life::Left))
    }

    /// All siblings, with the state that the kernel last reported.
    pub(crate) fn siblings(&self) -> impl Iterator<Item = (ProcessId, Life)> + '_ {
        self.siblings.iter().map(|(id, sibling)| (*id, sibling.life))
    }

    /// The siblings that exist, whether running or stopped.
    pub(crate) fn living(&self) -> impl Iterator<Item = ProcessId> + '_ {
        self.siblings().filter(|(_, life)| matches!(life, Life::Up | Life::Stopped)).map(|(id, _)| id)
    }

    /// The siblings in the form in which this host's record lists them.
    pub(crate) fn sibling_records(&self) -> impl Iterator<Item = ProcessRecord> + '_ {
        self.siblings.iter().map(|(id, sibling)| ProcessRecord { id: *id, life: sibling.life, pid: sibling.pid })
    }

    /// Records the kernel's report about a sibling. A changed pid means that it has restarted.
    pub(crate) fn on_life(&mut self, now: Instant, process: ProcessId, life: Life, pid: u32) -> Ended {
        let Some(sibling) = self.siblings.get_mut(&process) else { return Ended::No };
        let restarted = pid != 0 && sibling.pid != 0 && pid != sibling.pid;
        let was_down = matches!(sibling.life, Life::Dead | Life::Left);
        let is_down = matches!(life, Life::Dead | Life::Left);

        sibling.life = life;
        sibling.pid = pid;

        // A drain ends with the drained process, in whichever state its replacement is first seen.
        if restarted || is_down {
            sibling.drain = Drain::No;
        }
        if is_down {
            sibling.boot_id = None;
        }
        if life == Life::Up {
            sibling.detector.restart_timeout(now);
        }
        if is_down || (life == Life::Up && (restarted || was_down)) {
            sibling.duties.clear();
        }

        if restarted || is_down { Ended::Yes } else { Ended::No }
    }

    /// Records a sibling's boot id, which is drawn at random for each start and so reveals a restart.
    pub(crate) fn on_boot_id(&mut self, process: ProcessId, boot_id: u64) -> Ended {
        let Some(sibling) = self.siblings.get_mut(&process) else { return Ended::No };
        let before = sibling.boot_id.replace(boot_id);
        if before.is_none_or(|before| before == boot_id) {
            return Ended::No;
        }
        // The process restarted under the same pid, so the kernel reported no exit.
        sibling.drain = Drain::No;
        sibling.duties.clear();
        Ended::Yes
    }

    /// Records a heartbeat from a sibling or a remote master.
    pub(crate) fn on_heartbeat(&mut self, now: Instant, from: ProcessId, heartbeat: &Heartbeat) {
        if let Some(sibling) = self.siblings.get_mut(&from) {
            sibling.detector.on_heard(now, heartbeat.boot_id, limits::QUIET_HEARTBEAT);
            sibling.duties.clone_from(&heartbeat.duties);
            if let Some(status) = &heartbeat.primary
                && self.primary.as_ref().is_none_or(|(_, known)| status.epoch >= known.epoch)
            {
                self.primary = Some((from, status.clone()));
            }
        } else {
            self.remote_master(now, from).on_heard(now, heartbeat.boot_id, limits::QUIET_HEARTBEAT);
        }
    }

    /// Counts a remote master's message as a sign of life, even before its first heartbeat. Otherwise this process
    /// would take it for dead, and the two would respond to each other's claims forever.
    pub(crate) fn on_remote_master(&mut self, now: Instant, from: ProcessId) {
        self.remote_master(now, from).restart_timeout(now);
    }

    fn remote_master(&mut self, now: Instant, from: ProcessId) -> &mut Detector {
        let detector = || Detector::new(now, limits::QUIET_HEARTBEAT, limits::HOST_TIMEOUT_MIN);
        self.masters.entry(from).or_insert_with(detector)
    }

    /// The latest status that a sibling has sent as this host's primary.
    pub(crate) fn primary(&self) -> Option<&(ProcessId, PrimaryStatus)> {
        self.primary.as_ref()
    }

    /// The newest view of each other host.
    pub(crate) fn views(&self) -> impl Iterator<Item = &HostView> + Clone {
        self.views.values()
    }

    pub(crate) fn view(&self, host: HostId) -> Option<&HostView> {
        self.views.get(&host)
    }

    /// Whether another host is up.
    pub(crate) fn is_up(&self, host: HostId) -> bool {
        self.views.get(&host).is_some_and(|view| view.up)
    }

    /// The relays of other hosts. Hosts that seem down are included, because a link may fail in only one direction.
    pub(crate) fn remote_relays(&self) -> impl Iterator<Item = ProcessId> + '_ {
        self.views().filter_map(|view| view.record.relaying)
    }

    /// Returns the view of one other host, cycling through them on successive calls.
    pub(crate) fn rotate_view(&mut self) -> Option<&HostView> {
        self.next_view = self.next_view.wrapping_add(1);
        self.views.values().nth(self.next_view % self.views.len().max(1))
    }

    /// Merges a view of another host, keeping the newer record.
    pub(crate) fn on_view(&mut self, view: HostView, source: ViewSource) -> Changed {
        if view.record.host == self.host {
            return Changed::No;
        }

        let known = self.views.get_mut(&view.record.host);
        let up = match source {
            ViewSource::Itself => true,
            ViewSource::Overheard => known.as_ref().is_some_and(|known| known.up),
            ViewSource::OwnRelay => view.up,
        };
        let Some(known) = known else {
            self.views.insert(view.record.host, HostView { up, ..view });
            return Changed::Yes;
        };

        // The relay decides whether the host is up, even if this process already has a newer record.
        if view.record.version <= known.record.version && source != ViewSource::OwnRelay {
            return Changed::No;
        }

        let mut changed = std::mem::replace(&mut known.up, up) != up;
        if view.record.version >= known.record.version {
            changed |= !has_same_routing(&known.record, &view.record);
            known.record = view.record;
        }
        if changed { Changed::Yes } else { Changed::No }
    }

    fn remote_relay(&mut self, now: Instant, host: HostId) -> &mut Detector {
        let detector = || Detector::new(now, limits::HEARTBEAT, limits::HOST_TIMEOUT_MIN);
        self.relays.entry(host).or_insert_with(detector)
    }

    /// Whether the last heartbeat from the relay of `host` carried this boot id.
    pub(crate) fn knows_relay(&self, host: HostId, boot_id: u64) -> bool {
        self.relays.get(&host).is_some_and(|relay| relay.knows(boot_id))
    }

    /// Records a heartbeat from another host's relay, which will send the next one after `interval`.
    pub(crate) fn on_relay_heartbeat(&mut self, now: Instant, host: HostId, boot_id: u64, interval: Duration) {
        self.remote_relay(now, host).on_heard(now, boot_id, interval);
    }

    /// Marks another host as up, because its relay has sent something to this one.
    pub(crate) fn on_remote_relay(&mut self, now: Instant, host: HostId) -> Changed {
        self.remote_relay(now, host).restart_timeout(now);
        match self.views.get_mut(&host) {
            Some(view) if !view.up => {
                view.up = true;
                Changed::Yes
            }
            Some(_) | None => Changed::No,
        }
    }

    /// Starts monitoring the other hosts when this process becomes the relay. Each gets a full timeout.
    pub(crate) fn on_relay_begins(&mut self, now: Instant, others: impl Iterator<Item = HostId>) {
        self.relays.clear();
        for host in others {
            self.remote_relay(now, host);
        }
    }

    /// Stops monitoring the other hosts, which is now the job of another process.
    pub(crate) fn on_relay_ends(&mut self) {
        self.relays.clear();
    }

    /// Marks the hosts whose relays have timed out as down, and returns them.
    pub(crate) fn take_silent_hosts(&mut self, now: Instant) -> Vec<HostId> {
        let mut silent = Vec::new();
        for (host, _) in self.relays.iter().filter(|(_, detector)| detector.suspects(now)) {
            if let Some(view) = self.views.get_mut(host).filter(|view| view.up) {
                view.up = false;
                silent.push(*host);
            }
        }
        silent
    }

    /// The hosts that have been silent for long enough to be reported. Only the relay knows any.
    pub(crate) fn silent_hosts(&self, now: Instant) -> impl Iterator<Item = HostId> + '_ {
        let silent = move |detector: &Detector| detector.lateness(now) > limits::SILENCE_TOLD;
        self.relays.iter().filter(move |(_, detector)| silent(detector)).map(|(host, _)| *host)
    }

    /// Until a time, only the kernel's reports make a sibling unfit. Processes that start together are busy with handshakes.
    pub(crate) fn trust_siblings_until(&mut self, end: Instant) {
        self.siblings.values_mut().for_each(|sibling| sibling.detector.trust_until(end));
    }

    /// Restarts all timeouts after this process was stopped or starved of CPU. It could not receive heartbeats
    /// meanwhile, so the silence says nothing about its peers.
    pub(crate) fn on_own_pause(&mut self, now: Instant) {
        let siblings = self.siblings.values_mut().map(|sibling| &mut sibling.detector);
        let masters = self.masters.values_mut();
        for detector in siblings.chain(masters).chain(self.relays.values_mut()) {
            detector.restart_timeout(now);
        }
    }

    /// When the next remote relay, sibling or remote master becomes suspected.
    pub(crate) fn poll_timeout(&self, now: Instant) -> Option<Instant> {
        let hosts = self.relays.iter().filter(|(host, _)| self.is_up(**host));
        let hosts = hosts.map(|(_, detector)| detector.suspect_at());
        let siblings = self.siblings.values().filter(|sibling| sibling.life == Life::Up);
        let siblings = siblings.map(|sibling| sibling.detector.suspect_at());
        let masters = self.masters.values().map(Detector::suspect_at);
        hosts.chain(siblings.chain(masters).filter(|at| *at > now)).min()
    }

    /// The director according to the siblings' heartbeats and the other hosts' records.
    pub(crate) fn director(&self, now: Instant) -> Option<ProcessId> {
        let near = self.siblings.iter().filter(|(id, _)| self.liveness(now, **id) == Health::Fit);
        let near = near.filter(|(_, sibling)| sibling.duties.contains(&Duty::Direct)).map(|(id, _)| *id);
        let remote = self.views().filter(|view| view.up).filter_map(|view| view.record.directing);
        // A drained sibling comes last: it either directs as a last resort or has just resigned.
        let (drained, able): (Vec<_>, Vec<_>) = near.partition(|id| self.is_drained(*id));
        able.into_iter().chain(remote).chain(drained).next()
    }

    /// The whole cluster, with this host's own record.
    pub(crate) fn cluster<'a>(
        &self,
        topology: &'a Topology,
        own: HostRecord,
        director: Option<ProcessId>,
    ) -> ClusterView<'a> {
        let hosts = self.views().cloned().chain([HostView { record: own, up: true }]).collect();
        ClusterView { topology, hosts, director }
    }
}

/// The whole cluster as this process knows it at one moment.
#[derive(Debug)]
pub(crate) struct ClusterView<'a> {
    pub topology: &'a Topology,
    /// Every known host, including this one.
    pub hosts: Vec<HostView>,
    /// The director, wherever it is.
    pub director: Option<ProcessId>,
}

/// Whether two records agree on all fields that affect the routing of clients and replication.
pub(crate) fn has_same_routing(one: &HostRecord, other: &HostRecord) -> bool {
    let key = |record: &HostRecord| (record.serving, record.relaying, record.directing, record.epoch, record.fitness);
    key(one) == key(other)
}

/// The ranking for `Serve`: workers, then masters, then connectors. The lowest port and then the id break ties.
///
/// A host without workers uses the ranking for `Relay`, so that one process both relays and keeps the replica.
pub(crate) fn serve_order(topology: &Topology, host: HostId) -> Vec<ProcessId> {
    let Some(spec) = topology.host(host) else { return Vec::new() };
    if !spec.has_workers() {
        return relay_order(topology, host);
    }
    let rank = |role| match role {
        Role::Worker => 0,
        Role::Master => 1,
        Role::Connector => 2,
    };
    let mut order: Vec<_> = spec.processes.iter().map(|p| (rank(p.role), p.addr.port(), p.id)).collect();
    order.sort_unstable();
    order.into_iter().map(|(_, _, id)| id).collect()
}

/// The ranking for `Relay`: connectors from the lowest port up, then the others from the highest port down.
pub(crate) fn relay_order(topology: &Topology, host: HostId) -> Vec<ProcessId> {
    let Some(spec) = topology.host(host) else { return Vec::new() };
    let key = |role, port: u16| match role {
        Role::Connector => (0, port),
        Role::Master | Role::Worker => (1, u16::MAX - port),
    };
    let mut order: Vec<_> = spec.processes.iter().map(|p| (key(p.role, p.addr.port()), p.id)).collect();
    order.sort_unstable();
    order.into_iter().map(|(_, id)| id).collect()
}

/// The ranking for `Direct`, lowest port first: all masters of the cluster, or this host's processes if there are no
/// masters.
pub(crate) fn direct_order(topology: &Topology, host: HostId) -> Vec<ProcessId> {
    let mut order: Vec<_> = topology
        .processes()
        .filter(|p| if topology.has_masters() { p.role == Role::Master } else { p.host == host })
        .map(|p| (p.addr.port(), p.id))
        .collect();
    order.sort_unstable();
    order.into_iter().map(|(_, id)| id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mesh::testing::{at, id, pair, record};
    use gaggle_base::time::Hlc;

    /// Only the relay notices silence, but a host's last record may have reached another process.
    #[test]
    fn the_relay_decides_whether_a_host_is_up_even_with_an_older_record() {
        let mut members = Membership::new(&pair(), id("W1"), "a".parse().unwrap(), at(0).mono);
        let other = "b".parse().unwrap();
        let view = |version, up| HostView { record: HostRecord { version: Hlc(version), ..record(other, None) }, up };
        members.on_view(view(2, true), ViewSource::Overheard);
        assert!(!members.is_up(other), "the relay may never hear it");
        members.on_view(view(1, true), ViewSource::OwnRelay);
        assert_eq!(members.view(other), Some(&view(2, true)));
        assert_eq!(members.on_view(view(1, false), ViewSource::OwnRelay), Changed::Yes);
        members.on_view(view(3, true), ViewSource::Overheard);
        assert_eq!(members.view(other), Some(&view(3, false)));
    }

    #[test]
    fn a_drain_ends_with_the_process_that_was_drained() {
        let mut members = Membership::new(&pair(), id("W1"), "a".parse().unwrap(), at(0).mono);
        let process = id("W2");
        let seen = |members: &mut Membership, steps: &[(Life, u32, bool)]| {
            members.drain(process);
            for (life, pid, drained) in steps {
                members.on_life(at(1).mono, process, *life, *pid);
                assert_eq!(members.is_drained(process), *drained, "{life:?} as {pid}");
            }
        };
        members.on_life(at(1).mono, process, Life::Up, 7);
        let stopped_and_continued = [(Life::Up, 7, true), (Life::Stopped, 7, true), (Life::Up, 7, true)];
        seen(&mut members, &stopped_and_continued);
        seen(&mut members, &[(Life::Up, 8, false)]);
        // The replacement is stopped as soon as it starts.
        seen(&mut members, &[(Life::Up, 8, true), (Life::Dead, 0, false), (Life::Stopped, 9, false)]);
        // The process's last message is read after its exit.
        for announce in [Membership::leave, Membership::drain] {
            members.on_life(at(1).mono, process, Life::Left, 0);
            announce(&mut members, process);
            members.on_life(at(1).mono, process, Life::Up, 10);
            assert_eq!(members.health(at(1).mono, process), Health::Fit);
        }
        // The process restarts under the same pid.
        members.drain(process);
        let boots = [1, 1, 2].map(|boot_id| (members.on_boot_id(process, boot_id), members.is_drained(process)));
        assert_eq!(boots, [(Ended::No, true), (Ended::No, true), (Ended::Yes, false)]);
    }
}
