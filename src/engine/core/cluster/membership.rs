//! Who is there: the siblings of this host, the masters of other hosts, and what is known of every host.
//!
//! Inside a host the kernel tells of deaths and stops; a sibling that is neither, but silent, hangs or is slow. A host's relay
//! composes its record, and the records of other hosts reach the siblings through their own relay. So any process can answer
//! `status` and direct clients.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::core::cluster::detector::Detector;
use crate::core::cluster::election::Health;
use crate::wire::heartbeat::{Duty, Heartbeat, HostRecord, HostView, Life, PrimaryStatus, ProcessRecord};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::time::Instant;
use gaggle_base::topology::{Role, Topology};

/// Whether a process may hold duties, by its own word.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Drain {
    /// It may.
    No,
    /// It was drained: it keeps running.
    Drained,
    /// It leaves.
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

/// All that is known of others.
#[derive(Debug)]
pub(crate) struct Membership {
    me: ProcessId,
    host: HostId,
    drain: Drain,
    siblings: BTreeMap<ProcessId, Sibling>,
    /// As a master: how other hosts' masters sound.
    masters: BTreeMap<ProcessId, Detector>,
    /// The newest record of each other host, and whether it is up.
    views: BTreeMap<HostId, HostView>,
    /// The host whose view is told next.
    next_view: usize,
    /// As a relay: how other hosts' relays sound.
    relays: BTreeMap<HostId, Detector>,
    /// What the primary of this host last told of itself.
    primary: Option<(ProcessId, PrimaryStatus)>,
}

/// Whether a process ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ended {
    /// It did, or another one has its name now.
    Yes,
    /// It did not.
    No,
}

/// Whether a host's record changed in what clients and relays steer by.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Changed {
    /// It has.
    Yes,
    /// It has not.
    No,
}

/// Who tells of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ViewSource {
    /// A process of that host, to this host's relay: it is up.
    Itself,
    /// The same to another process. That would not notice when it falls silent, and so does not take it for up.
    Overheard,
    /// This host's relay: it also says whether that host is up.
    OwnRelay,
}

impl Membership {
    /// Nothing is known but the topology.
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

    /// What a candidate is worth in an election.
    pub(crate) fn health(&self, now: Instant, process: ProcessId) -> Health {
        if self.is_drained(process) { Health::Gone } else { self.ability(now, process) }
    }

    /// What a candidate would be worth if it were not drained.
    pub(crate) fn ability(&self, now: Instant, process: ProcessId) -> Health {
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

    /// Whether a process of this host was drained, or leaves; of other hosts' processes that is not known.
    pub(crate) fn is_drained(&self, process: ProcessId) -> bool {
        let drain = if process == self.me { Some(self.drain) } else { self.siblings.get(&process).map(|s| s.drain) };
        drain.is_some_and(|drain| drain != Drain::No)
    }

    /// Processes of this host that run and were drained.
    pub(crate) fn drained(&self) -> Vec<ProcessId> {
        let siblings = self.siblings.iter().map(|(id, sibling)| (*id, sibling.drain));
        let all = siblings.chain([(self.me, self.drain)]);
        all.filter(|(_, drain)| *drain == Drain::Drained).map(|(id, _)| id).collect()
    }

    /// This process, or a sibling, hands over and leaves.
    pub(crate) fn leave(&mut self, process: ProcessId) {
        self.set_drain(process, Drain::Leaving);
    }

    pub(crate) fn is_leaving(&self) -> bool {
        self.drain == Drain::Leaving
    }

    /// This process, or a sibling, gives up its duties and takes none.
    pub(crate) fn drain(&mut self, process: ProcessId) {
        self.set_drain(process, Drain::Drained);
    }

    fn set_drain(&mut self, process: ProcessId, drain: Drain) {
        let is_down = self.is_down(process);
        if process == self.me {
            self.drain = drain;
        } else if let Some(sibling) = self.siblings.get_mut(&process)
            // The kernel may have told of its end before its last word is read. That must not count for its next start.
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

    /// Whether this is a sibling that the kernel does not show, or not yet.
    pub(crate) fn is_down(&self, process: ProcessId) -> bool {
        self.siblings.get(&process).is_some_and(|sibling| matches!(sibling.life, Life::Dead | Life::Left))
    }

    /// All siblings, and how they are.
    pub(crate) fn siblings(&self) -> impl Iterator<Item = (ProcessId, Life)> + '_ {
        self.siblings.iter().map(|(id, sibling)| (*id, sibling.life))
    }

    /// Siblings that can be talked to.
    pub(crate) fn living(&self) -> impl Iterator<Item = ProcessId> + '_ {
        self.siblings().filter(|(_, life)| matches!(life, Life::Up | Life::Stopped)).map(|(id, _)| id)
    }

    /// The siblings, as the host's record tells of them.
    pub(crate) fn sibling_records(&self) -> impl Iterator<Item = ProcessRecord> + '_ {
        self.siblings.iter().map(|(id, sibling)| ProcessRecord { id: *id, life: sibling.life, pid: sibling.pid })
    }

    /// The kernel tells of a sibling.
    pub(crate) fn on_life(&mut self, now: Instant, process: ProcessId, life: Life, pid: u32) -> Ended {
        let Some(sibling) = self.siblings.get_mut(&process) else { return Ended::No };
        let restarted = pid != 0 && sibling.pid != 0 && pid != sibling.pid;
        let was_down = matches!(sibling.life, Life::Dead | Life::Left);
        let is_down = matches!(life, Life::Dead | Life::Left);
        (sibling.life, sibling.pid) = (life, pid);
        // A drain ends with the process that was drained, however its successor is first seen.
        if restarted || is_down {
            sibling.drain = Drain::No;
        }
        if is_down {
            sibling.boot_id = None;
        }
        if life == Life::Up {
            sibling.detector.listen_anew(now);
        }
        if is_down || (life == Life::Up && (restarted || was_down)) {
            sibling.duties.clear();
        }
        if restarted || is_down { Ended::Yes } else { Ended::No }
    }

    /// A process says which of its starts this is.
    pub(crate) fn on_boot_id(&mut self, process: ProcessId, boot_id: u64) -> Ended {
        let Some(sibling) = self.siblings.get_mut(&process) else { return Ended::No };
        let before = sibling.boot_id.replace(boot_id);
        if before.is_none_or(|before| before == boot_id) {
            return Ended::No;
        }
        // It started again in its place: the kernel shows no end.
        sibling.drain = Drain::No;
        sibling.duties.clear();
        Ended::Yes
    }

    /// A sibling or a remote master is heard.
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

    /// A remote master said something on a stream: it lives, whether its heartbeats have come yet or not. If it counted as
    /// dead, its claim of a duty would be answered with a claim, for ever.
    pub(crate) fn on_remote_master(&mut self, now: Instant, from: ProcessId) {
        self.remote_master(now, from).listen_anew(now);
    }

    fn remote_master(&mut self, now: Instant, from: ProcessId) -> &mut Detector {
        let detector = || Detector::new(now, limits::QUIET_HEARTBEAT, limits::HOST_TIMEOUT_MIN);
        self.masters.entry(from).or_insert_with(detector)
    }

    /// What the primary of this host last told of itself.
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

    /// The relays of other hosts, also of those that seem down: they may hear this host, though it does not hear them.
    pub(crate) fn remote_relays(&self) -> impl Iterator<Item = ProcessId> + '_ {
        self.views().filter_map(|view| view.record.relaying)
    }

    /// One other host's view, each in turn.
    pub(crate) fn view_in_turn(&mut self) -> Option<&HostView> {
        self.next_view = self.next_view.wrapping_add(1);
        self.views.values().nth(self.next_view % self.views.len().max(1))
    }

    /// Takes a newer record of another host.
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
        // The relay's word counts, though a newer record may have come here.
        if view.record.version <= known.record.version && source != ViewSource::OwnRelay {
            return Changed::No;
        }
        let mut changed = std::mem::replace(&mut known.up, up) != up;
        if view.record.version >= known.record.version {
            changed |= !steers_alike(&known.record, &view.record);
            known.record = view.record;
        }
        if changed { Changed::Yes } else { Changed::No }
    }

    fn remote_relay(&mut self, now: Instant, host: HostId) -> &mut Detector {
        let detector = || Detector::new(now, limits::HEARTBEAT, limits::HOST_TIMEOUT_MIN);
        self.relays.entry(host).or_insert_with(detector)
    }

    /// Whether this is who relays for another host, as far as this relay has heard.
    pub(crate) fn knows_relay(&self, host: HostId, boot_id: u64) -> bool {
        self.relays.get(&host).is_some_and(|relay| relay.knows(boot_id))
    }

    /// As a relay: another host's relay sent a heartbeat, and sends the next one after `interval`.
    pub(crate) fn on_relay_heartbeat(&mut self, now: Instant, host: HostId, boot_id: u64, interval: Duration) {
        self.remote_relay(now, host).on_heard(now, boot_id, interval);
    }

    /// As a relay: another host's relay is heard.
    pub(crate) fn on_remote_relay(&mut self, now: Instant, host: HostId) -> Changed {
        self.remote_relay(now, host).listen_anew(now);
        match self.views.get_mut(&host) {
            Some(view) if !view.up => {
                view.up = true;
                Changed::Yes
            }
            Some(_) | None => Changed::No,
        }
    }

    /// As a new relay: every other host gets its full patience from now on.
    pub(crate) fn on_relay_begins(&mut self, now: Instant, others: impl Iterator<Item = HostId>) {
        self.relays.clear();
        for host in others {
            self.remote_relay(now, host);
        }
    }

    /// No relay any more: another process judges the silence of other hosts.
    pub(crate) fn on_relay_ends(&mut self) {
        self.relays.clear();
    }

    /// As a relay: takes hosts that have become silent for down, and returns them.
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

    /// As a relay: hosts of which nothing was heard for long.
    pub(crate) fn silent_hosts(&self, now: Instant) -> impl Iterator<Item = HostId> + '_ {
        let silent = move |detector: &Detector| detector.lateness(now) > limits::SILENCE_TOLD;
        self.relays.iter().filter(move |(_, detector)| silent(detector)).map(|(host, _)| *host)
    }

    /// This process itself was stopped or starved: others could not be heard meanwhile.
    pub(crate) fn on_own_pause(&mut self, now: Instant) {
        let siblings = self.siblings.values_mut().map(|sibling| &mut sibling.detector);
        let masters = self.masters.values_mut();
        for detector in siblings.chain(masters).chain(self.relays.values_mut()) {
            detector.listen_anew(now);
        }
    }

    /// When the next silence becomes suspicious: of a host's relay, a sibling, or a remote master.
    pub(crate) fn poll_timeout(&self, now: Instant) -> Option<Instant> {
        let hosts = self.relays.iter().filter(|(host, _)| self.is_up(**host));
        let hosts = hosts.map(|(_, detector)| detector.suspect_at());
        let siblings = self.siblings.values().filter(|sibling| sibling.life == Life::Up);
        let siblings = siblings.map(|sibling| sibling.detector.suspect_at());
        let masters = self.masters.values().map(Detector::suspect_at);
        hosts.chain(siblings.chain(masters).filter(|at| *at > now)).min()
    }

    /// Who directs, as far as heartbeats and views tell.
    pub(crate) fn director(&self, now: Instant) -> Option<ProcessId> {
        let near = self.siblings.iter().filter(|(id, _)| self.ability(now, **id) == Health::Fit);
        let near = near.filter(|(_, sibling)| sibling.duties.contains(&Duty::Direct)).map(|(id, _)| *id);
        let remote = self.views().filter(|view| view.up).filter_map(|view| view.record.directing);
        // A drained one directs if nobody else does, or did so until a moment ago.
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
    /// Every host that is known, this one first-hand.
    pub hosts: Vec<HostView>,
    /// The director, wherever it is.
    pub director: Option<ProcessId>,
}

/// Whether two records say the same of what clients and relays steer by.
pub(crate) fn steers_alike(one: &HostRecord, other: &HostRecord) -> bool {
    let key = |record: &HostRecord| (record.serving, record.relaying, record.directing, record.epoch, record.fitness);
    key(one) == key(other)
}

/// The order for `serve`: workers, then masters, then connectors. On a host without workers it is the order for `relay`, so
/// that its relay is the primary of its copy. Among equals the lowest port comes first, then the id.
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

/// The order for `relay`: connectors from the lowest port up, then the others from the highest port down.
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

/// The order for `direct`: all masters of the cluster; in a cluster without masters, the processes of this host.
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
    use crate::core::testing::{at, id, pair, record};
    use gaggle_base::time::Hlc;

    /// Only the relay notices silence, and the last word of a host may have gone to another process.
    #[test]
    fn the_own_relay_says_whether_a_host_is_up_though_its_record_is_older() {
        let (mut members, other) =
            (Membership::new(&pair(), id("W1"), "a".parse().unwrap(), at(0).mono), "b".parse().unwrap());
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
        let (mut members, process) = (Membership::new(&pair(), id("W1"), "a".parse().unwrap(), at(0).mono), id("W2"));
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
        // One that is stopped as soon as it starts.
        seen(&mut members, &[(Life::Up, 8, true), (Life::Dead, 0, false), (Life::Stopped, 9, false)]);
        // One whose last word is read after its end.
        for word in [Membership::leave, Membership::drain] {
            members.on_life(at(1).mono, process, Life::Left, 0);
            word(&mut members, process);
            members.on_life(at(1).mono, process, Life::Up, 10);
            assert_eq!(members.health(at(1).mono, process), Health::Fit);
        }
        // One that starts again under the same pid.
        members.drain(process);
        let boots = [1, 1, 2].map(|boot_id| (members.on_boot_id(process, boot_id), members.is_drained(process)));
        assert_eq!(boots, [(Ended::No, true), (Ended::No, true), (Ended::Yes, false)]);
    }
}
