//! What the session knows of the cluster: where the processes are, which one serves on each host, and which to avoid.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use gaggle_base::id::{Epoch, HostId, ProcessId};
use gaggle_base::time::Instant;
use gaggle_protocol::wire::client::{AssignedHost, Assignment};

/// A process that failed is avoided for this long; it doubles each time.
const AVOID: Duration = Duration::from_millis(25);
/// It doubles at most this many times, to 0.8 s.
const AVOID_DOUBLINGS_MAX: u32 = 5;
/// A host that lacks something, or is full, is avoided for this long if there is another. That may be on another continent, and
/// takes two round trips to answer.
const AVOID_HOST: Duration = Duration::from_secs(1);

/// The primary of a host, as far as known. The newest epoch is believed, unless its primary is gone: a host that has lost
/// its disk counts epochs anew.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Primary {
    epoch: Epoch,
    process: Option<ProcessId>,
}

/// How often a process has failed, and until when it is avoided.
#[derive(Debug, Clone, Copy, Default)]
struct Failures {
    count: u32,
    avoid_until: Option<Instant>,
}

/// Where a process is. What the cluster says is newer than one's own file, unless it is wrong or meant for another network.
#[derive(Debug, Clone, Copy)]
struct Address {
    own: SocketAddr,
    told: Option<SocketAddr>,
    /// The one of them that is used now.
    used: SocketAddr,
}

impl Address {
    fn own(own: SocketAddr) -> Self {
        Self { own, told: None, used: own }
    }
}

/// What is known of the cluster.
#[derive(Debug)]
pub(super) struct Cluster {
    /// Only these processes are ever connected to: their keys are known.
    addrs: BTreeMap<ProcessId, Address>,
    via: Option<HostId>,
    assignment: Option<Assignment>,
    primaries: BTreeMap<HostId, Primary>,
    failures: BTreeMap<ProcessId, Failures>,
    changed: bool,
}

impl Cluster {
    pub(super) fn new(servers: &[(ProcessId, SocketAddr)], via: Option<HostId>) -> Self {
        Self {
            addrs: servers.iter().map(|(process, addr)| (*process, Address::own(*addr))).collect(),
            via,
            assignment: None,
            primaries: BTreeMap::new(),
            failures: BTreeMap::new(),
            changed: false,
        }
    }

    /// Only these processes are connected to from now on. What the cluster itself says of their addresses is newer.
    pub(super) fn set_servers(&mut self, servers: &[(ProcessId, SocketAddr)]) {
        self.addrs = servers.iter().map(|(process, addr)| (*process, Address::own(*addr))).collect();
        if let Some(assignment) = self.assignment.take() {
            self.adopt(assignment);
        }
    }

    pub(super) fn addr(&self, process: ProcessId) -> Option<SocketAddr> {
        self.addrs.get(&process).map(|addr| addr.used)
    }

    /// The host that the caller chose, if any.
    pub(super) fn via(&self) -> Option<HostId> {
        self.via
    }

    pub(super) fn assignment(&self) -> Option<&Assignment> {
        self.assignment.as_ref()
    }

    /// The hosts of the assignment that may be used, in its order.
    pub(super) fn hosts(&self) -> impl Iterator<Item = &AssignedHost> {
        let hosts = self.assignment.iter().flat_map(|assignment| &assignment.hosts);
        hosts.filter(|one| self.via.is_none_or(|via| via == one.host))
    }

    /// The processes of the host that the caller chose, if any.
    pub(super) fn chosen(&self) -> impl Iterator<Item = ProcessId> {
        self.hosts().filter(|one| self.via == Some(one.host)).flat_map(|one| &one.processes).map(|one| one.id)
    }

    /// How many processes of the own file are at hosts that serve by this assignment.
    fn reach(&self, assignment: &Assignment) -> usize {
        let serving = assignment.hosts.iter().filter(|one| one.serving.is_some());
        serving.flat_map(|one| &one.processes).filter(|one| self.addrs.contains_key(&one.id)).count()
    }

    /// Whether the last assignment reaches less than half of the cluster.
    pub(super) fn reaches_few(&self) -> bool {
        self.assignment.as_ref().is_some_and(|known| self.reach(known) * 2 < self.addrs.len())
    }

    /// Whether this assignment reaches more than the last one.
    pub(super) fn is_wider(&self, assignment: &Assignment) -> bool {
        self.assignment.as_ref().is_none_or(|known| self.reach(assignment) > self.reach(known))
    }

    /// Who directs, by the last assignment.
    pub(super) fn director(&self) -> Option<ProcessId> {
        self.assignment.as_ref()?.director
    }

    /// Corrects who directs; returns who did before.
    pub(super) fn replace_director(&mut self, director: ProcessId) -> Option<ProcessId> {
        self.assignment.as_mut()?.director.replace(director)
    }

    /// Whether anything changed since this was last asked.
    pub(super) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }

    /// Adopts what a process tells that has answered. If it tells another address for itself than the one at which it
    /// answers, this client reaches the cluster by other addresses than its own: public ones, say, of machines that know
    /// only their private ones. What is told is then used only for processes that do not answer where they are looked for.
    pub(super) fn adopt_from(&mut self, teller: Option<ProcessId>, assignment: Assignment) {
        let told = || assignment.hosts.iter().flat_map(|host| &host.processes);
        if told().any(|one| Some(one.id) == teller && Some(one.addr) != self.addr(one.id)) {
            for one in told() {
                self.addrs.entry(one.id).and_modify(|addr| addr.told = Some(one.addr));
            }
        }
        self.adopt(assignment);
    }

    /// Takes over an assignment. An address that was not told before is used from now on: the own file may be old.
    pub(super) fn adopt(&mut self, assignment: Assignment) {
        for host in &assignment.hosts {
            self.learn_primary(host.host, host.serving, host.epoch);
            for process in &host.processes {
                if let Some(addr) = self.addrs.get_mut(&process.id)
                    && addr.told.replace(process.addr) != Some(process.addr)
                {
                    addr.used = process.addr;
                }
            }
        }
        self.assignment = Some(assignment);
        self.changed = true;
    }

    /// Somebody says who serves on a host. A process that has just taken over is worth a try, whatever it did before.
    fn learn_primary(&mut self, host: HostId, process: Option<ProcessId>, epoch: Epoch) {
        let known = self.primaries.entry(host).or_insert(Primary { epoch: Epoch::ZERO, process: None });
        let is_gone = known.process.is_none_or(|process| self.failures.contains_key(&process));
        if epoch < known.epoch && !is_gone {
            return;
        }
        let newer = epoch > known.epoch;
        *known = Primary { epoch, process };
        if let Some(process) = process.filter(|_| newer) {
            self.failures.remove(&process);
        }
        self.changed = true;
    }

    /// A process says that it serves its host.
    pub(super) fn on_serving(&mut self, host: HostId, process: ProcessId, epoch: Epoch) {
        if self.primaries.get(&host).is_none_or(|known| epoch >= known.epoch) {
            self.failures.remove(&process);
        }
        self.learn_primary(host, Some(process), epoch);
    }

    /// A process says that it does not serve its host, which it knows best.
    pub(super) fn on_not_serving(&mut self, host: HostId, process: ProcessId, epoch: Epoch) {
        if let Some(known) = self.primaries.get_mut(&host).filter(|known| known.process == Some(process)) {
            *known = Primary { epoch, process: None };
            self.changed = true;
        }
    }

    /// Nobody answers at an address: the next attempt goes to the other one that is known.
    pub(super) fn on_unreachable(&mut self, process: ProcessId) {
        if let Some(addr) = self.addrs.get_mut(&process)
            && let Some(told) = addr.told
        {
            addr.used = if addr.used == told { addr.own } else { told };
        }
    }

    /// Avoids a process that failed, each time for longer.
    pub(super) fn avoid(&mut self, at: Instant, process: ProcessId) {
        let count = self.failures.get(&process).map_or(0, |failures| failures.count);
        self.avoid_until(process, at + AVOID * (1 << count.min(AVOID_DOUBLINGS_MAX)));
    }

    /// Avoids the primary of a host that cannot help now.
    pub(super) fn avoid_host_of(&mut self, at: Instant, process: ProcessId) {
        self.avoid_until(process, at + AVOID_HOST);
    }

    fn avoid_until(&mut self, process: ProcessId, until: Instant) {
        let failures = self.failures.entry(process).or_default();
        failures.count += 1;
        failures.avoid_until = Some(until);
        self.changed = true;
    }

    /// The process answers well.
    pub(super) fn forgive(&mut self, process: ProcessId) {
        self.changed |= self.failures.remove(&process).is_some();
    }

    pub(super) fn is_avoided(&self, process: ProcessId) -> bool {
        self.failures.get(&process).is_some_and(|failures| failures.avoid_until.is_some())
    }

    /// Processes whose time is up may be tried again; how often they failed is remembered.
    pub(super) fn end_avoidance(&mut self, at: Instant) {
        for failures in self.failures.values_mut() {
            failures.avoid_until.take_if(|until| *until <= at);
        }
    }

    pub(super) fn next_timeout(&self) -> Option<Instant> {
        self.failures.values().filter_map(|failures| failures.avoid_until).min()
    }

    /// Whether this process serves its host, as far as known.
    pub(super) fn may_serve(&self, host: HostId, process: ProcessId) -> bool {
        let primary = self.primaries.get(&host).and_then(|known| known.process);
        primary.is_none_or(|primary| primary == process) && self.via.is_none_or(|via| via == host)
    }

    /// A host's primary, if it may be tried now.
    pub(super) fn primary_of(&self, host: HostId) -> Option<ProcessId> {
        let process = self.primaries.get(&host)?.process?;
        (self.addrs.contains_key(&process) && !self.is_avoided(process)).then_some(process)
    }

    /// The primary of the first host that is ready, this one left out.
    pub(super) fn primary_elsewhere(&self, host: Option<HostId>) -> Option<ProcessId> {
        let hosts = self.assignment.iter().flat_map(|assignment| &assignment.hosts);
        hosts.filter(|one| one.ready && Some(one.host) != host).find_map(|one| self.primary_of(one.host))
    }

    /// Whether a host that is ready could be asked what these refuse.
    pub(super) fn has_other_host(&self, refusing: &[HostId]) -> bool {
        let serves = |host| self.primaries.get(&host).is_some_and(|known| known.process.is_some());
        self.hosts().any(|one| one.ready && !refusing.contains(&one.host) && serves(one.host))
    }

    /// The best primary to try. The present host is preferred, because it holds all that was seen there; then the
    /// assignment's order counts. Hosts that are not ready come last, and before them a server that is silent.
    pub(super) fn choose(&self, present: Option<HostId>, silent: Option<ProcessId>) -> Option<ProcessId> {
        let primaries = self.hosts().enumerate().filter_map(|(index, one)| {
            let process = self.primary_of(one.host)?;
            Some(((!one.ready, silent == Some(process), present != Some(one.host), index), process))
        });
        primaries.min().map(|(_, process)| process)
    }

    /// Who would take over from this server: a sibling, else another host's primary.
    pub(super) fn next_in_line(&self, (host, process): (HostId, ProcessId)) -> Option<ProcessId> {
        let hosts = &self.assignment.as_ref()?.hosts;
        let siblings = hosts.iter().filter(|one| one.host == host).flat_map(|one| &one.processes).map(|one| one.id);
        let others = hosts.iter().filter(|one| one.host != host).filter_map(|one| self.primary_of(one.host));
        siblings.chain(others).find(|next| *next != process && self.addrs.contains_key(next) && !self.is_avoided(*next))
    }
}
