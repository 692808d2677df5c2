//! The session's view of the cluster: each process's address, each host's primary, and the processes to avoid for now.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use gaggle_base::id::{Epoch, HostId, ProcessId};
use gaggle_base::time::Instant;
use gaggle_protocol::wire::client::{AssignedHost, Assignment};

/// How long a process is avoided after its first failure. Each further failure doubles the time.
const AVOID: Duration = Duration::from_millis(25);
/// The time doubles at most this many times, to 0.8 s.
const AVOID_DOUBLINGS_MAX: u32 = 5;
/// How long a host that lags or is full is avoided, if there is another. The other host may be on another continent,
/// and needs two round trips to respond.
const AVOID_HOST: Duration = Duration::from_secs(1);

/// The last known primary of a host. The highest epoch wins unless its primary has failed, because a host that has lost
/// its disk restarts its epochs.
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

/// The addresses of a process. The one that the cluster advertises is usually newer than the configured one, but it may
/// be wrong or belong to another network.
#[derive(Debug, Clone, Copy)]
struct Address {
    configured: SocketAddr,
    advertised: Option<SocketAddr>,
    /// The address for the next connection attempt.
    used: SocketAddr,
}

impl Address {
    fn new(configured: SocketAddr) -> Self {
        Self { configured, advertised: None, used: configured }
    }
}

/// What is known of the cluster.
#[derive(Debug)]
pub(super) struct Cluster {
    /// The processes whose keys are known. The session connects to no others.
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
            addrs: servers.iter().map(|(process, addr)| (*process, Address::new(*addr))).collect(),
            via,
            assignment: None,
            primaries: BTreeMap::new(),
            failures: BTreeMap::new(),
            changed: false,
        }
    }

    /// Replaces the configured processes. The addresses of the current assignment still take precedence.
    pub(super) fn set_servers(&mut self, servers: &[(ProcessId, SocketAddr)]) {
        self.addrs = servers.iter().map(|(process, addr)| (*process, Address::new(*addr))).collect();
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

    /// Counts the configured processes on hosts that have a primary in this assignment.
    fn reach(&self, assignment: &Assignment) -> usize {
        let serving = assignment.hosts.iter().filter(|one| one.serving.is_some());
        serving.flat_map(|one| &one.processes).filter(|one| self.addrs.contains_key(&one.id)).count()
    }

    /// Whether the hosts that serve in the current assignment have fewer than half of the configured processes.
    pub(super) fn reaches_minority(&self) -> bool {
        self.assignment.as_ref().is_some_and(|known| self.reach(known) * 2 < self.addrs.len())
    }

    /// Whether this assignment covers more configured processes than the current one.
    pub(super) fn is_wider(&self, assignment: &Assignment) -> bool {
        self.assignment.as_ref().is_none_or(|known| self.reach(assignment) > self.reach(known))
    }

    /// The elected director, according to the current assignment.
    pub(super) fn director(&self) -> Option<ProcessId> {
        self.assignment.as_ref()?.director
    }

    /// Replaces the assignment's director, and returns the previous one.
    pub(super) fn replace_director(&mut self, director: ProcessId) -> Option<ProcessId> {
        self.assignment.as_mut()?.director.replace(director)
    }

    /// Returns whether anything has changed since the last call.
    pub(super) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }

    /// Adopts an assignment from `sender`. If the sender advertises an address other than the one at which it was
    /// reached, the client is on another network: for example, it uses the public addresses of machines that know only
    /// their private ones. Advertised addresses are then only a fallback for processes that cannot be reached.
    pub(super) fn adopt_from(&mut self, sender: Option<ProcessId>, assignment: Assignment) {
        let advertised = || assignment.hosts.iter().flat_map(|host| &host.processes);
        if advertised().any(|one| Some(one.id) == sender && Some(one.addr) != self.addr(one.id)) {
            for one in advertised() {
                self.addrs.entry(one.id).and_modify(|addr| addr.advertised = Some(one.addr));
            }
        }
        self.adopt(assignment);
    }

    /// Adopts an assignment. A newly advertised address is used from now on, because the configuration may be outdated.
    pub(super) fn adopt(&mut self, assignment: Assignment) {
        for host in &assignment.hosts {
            self.learn_primary(host.host, host.serving, host.epoch);
            for process in &host.processes {
                if let Some(addr) = self.addrs.get_mut(&process.id)
                    && addr.advertised.replace(process.addr) != Some(process.addr)
                {
                    addr.used = process.addr;
                }
            }
        }
        self.assignment = Some(assignment);
        self.changed = true;
    }

    /// Records a report of a host's primary. A process that has just taken over is tried despite earlier failures.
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

    /// Records that a process says it is not its host's primary. That is believed whatever the epoch.
    pub(super) fn on_not_serving(&mut self, host: HostId, process: ProcessId, epoch: Epoch) {
        if let Some(known) = self.primaries.get_mut(&host).filter(|known| known.process == Some(process)) {
            *known = Primary { epoch, process: None };
            self.changed = true;
        }
    }

    /// Switches to a process's other address, if it has one, after a failed connection attempt.
    pub(super) fn on_unreachable(&mut self, process: ProcessId) {
        if let Some(addr) = self.addrs.get_mut(&process)
            && let Some(advertised) = addr.advertised
        {
            addr.used = if addr.used == advertised { addr.configured } else { advertised };
        }
    }

    /// Avoids a process that failed, each time for longer.
    pub(super) fn avoid(&mut self, at: Instant, process: ProcessId) {
        let count = self.failures.get(&process).map_or(0, |failures| failures.count);
        self.avoid_until(process, at + AVOID * (1 << count.min(AVOID_DOUBLINGS_MAX)));
    }

    /// Avoids the primary of a host that lags or is full.
    pub(super) fn avoid_host_of(&mut self, at: Instant, process: ProcessId) {
        self.avoid_until(process, at + AVOID_HOST);
    }

    fn avoid_until(&mut self, process: ProcessId, until: Instant) {
        let failures = self.failures.entry(process).or_default();
        failures.count += 1;
        failures.avoid_until = Some(until);
        self.changed = true;
    }

    /// Clears the failures of a process that has responded.
    pub(super) fn clear_failures(&mut self, process: ProcessId) {
        self.changed |= self.failures.remove(&process).is_some();
    }

    pub(super) fn is_avoided(&self, process: ProcessId) -> bool {
        self.failures.get(&process).is_some_and(|failures| failures.avoid_until.is_some())
    }

    /// Ends the backoffs that have expired. The failure counts remain, so the next backoff is longer.
    pub(super) fn end_avoidance(&mut self, at: Instant) {
        for failures in self.failures.values_mut() {
            failures.avoid_until.take_if(|until| *until <= at);
        }
    }

    pub(super) fn next_timeout(&self) -> Option<Instant> {
        self.failures.values().filter_map(|failures| failures.avoid_until).min()
    }

    /// Whether the host may be used, and no other process is known to be its primary.
    pub(super) fn may_serve(&self, host: HostId, process: ProcessId) -> bool {
        let primary = self.primaries.get(&host).and_then(|known| known.process);
        primary.is_none_or(|primary| primary == process) && self.via.is_none_or(|via| via == host)
    }

    /// A host's primary, if it may be tried now.
    pub(super) fn primary_of(&self, host: HostId) -> Option<ProcessId> {
        let process = self.primaries.get(&host)?.process?;
        (self.addrs.contains_key(&process) && !self.is_avoided(process)).then_some(process)
    }

    /// The usable primary of the first ready host other than `host`.
    pub(super) fn primary_elsewhere(&self, host: Option<HostId>) -> Option<ProcessId> {
        let hosts = self.assignment.iter().flat_map(|assignment| &assignment.hosts);
        hosts.filter(|one| one.ready && Some(one.host) != host).find_map(|one| self.primary_of(one.host))
    }

    /// Whether a host outside `refusing` is ready and has a primary.
    pub(super) fn has_other_host(&self, refusing: &[HostId]) -> bool {
        let serves = |host| self.primaries.get(&host).is_some_and(|known| known.process.is_some());
        self.hosts().any(|one| one.ready && !refusing.contains(&one.host) && serves(one.host))
    }

    /// Chooses the best primary to try. The criteria, in order, are: its host is ready; it is not the `silent` server;
    /// it is on the `present` host, which holds what the session has seen there; it comes first in the assignment.
    pub(super) fn choose(&self, present: Option<HostId>, silent: Option<ProcessId>) -> Option<ProcessId> {
        let primaries = self.hosts().enumerate().filter_map(|(index, one)| {
            let process = self.primary_of(one.host)?;
            Some(((!one.ready, silent == Some(process), present != Some(one.host), index), process))
        });
        primaries.min().map(|(_, process)| process)
    }

    /// The likely successor of this server: a process of the same host, or else another host's primary.
    pub(super) fn next_in_line(&self, (host, process): (HostId, ProcessId)) -> Option<ProcessId> {
        let hosts = &self.assignment.as_ref()?.hosts;
        let siblings = hosts.iter().filter(|one| one.host == host).flat_map(|one| &one.processes).map(|one| one.id);
        let others = hosts.iter().filter(|one| one.host != host).filter_map(|one| self.primary_of(one.host));
        siblings.chain(others).find(|next| *next != process && self.addrs.contains_key(next) && !self.is_avoided(*next))
    }
}
