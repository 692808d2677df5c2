//! Plans, injects and undoes faults.
//!
//! Each seed enables a random subset of the kinds of fault, and chooses how often they strike. This is swarm testing: a
//! run with two kinds can reach states that a run with all kinds would hide.
//!
//! The plan is drawn before the run begins, and each fault has its own random stream. Removing one fault therefore
//! leaves the times and random choices of the others unchanged, which [`super::minimise`] relies on.
//!
//! Faults stay within what the guarantees tolerate. Only one host ever loses its disk ([`super::failures::losses`]), so an entry
//! that two hosts held must survive.

use std::collections::{BTreeSet, VecDeque};

use gaggle_base::topology::Topology;
use gaggle_engine::mesh::io::Input;
use gaggle_engine::mesh::node::Node;
use gaggle_engine::wire::heartbeat::Duty;

use super::dice::SeededRng;
use super::failures::damage;
use super::failures::drains::{self, End};
use super::failures::rollbacks::{self, Accident};
use super::people::Memory;
use super::world::{Event, State, World, micros};
use super::{Mutant, Options, Scenario, upgrades};

/// A kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Any process dies.
    Kill,
    /// A process that holds this duty dies.
    KillHolder(Duty),
    /// All processes of a host die at once, and restart within about a second.
    KillHost,
    /// A host loses power for a while.
    Dark,
    /// Any process is paused for a while, as by SIGSTOP.
    Stop,
    /// A process that holds this duty is stopped for a while.
    StopHolder(Duty),
    /// The network is partitioned into two groups of hosts.
    Cut,
    /// Packets from one host to another are lost, while the reverse direction works.
    CutOneWay,
    SlowDisk,
    FullDisk,
    /// Reads of a host's store are slow, so their results may be stale on arrival.
    SlowReads,
    ClockJump,
    /// Both clocks of a host run fast or slow from now on.
    ClockDrift,
    /// A user disconnects silently, possibly during a call, and may have forgotten that call on returning.
    Vanish,
    /// A host's folder is emptied.
    LoseDisk,
    /// A backup is made, or restored if one exists.
    Restore,
    /// A host's folder is copied by hand, or replaced by the earlier copy without the host's knowledge.
    PutBack,
    /// Like `PutBack`, but while every other host is down.
    PutBackAlone,
    /// A host returns to an earlier state, or loses rows ([`rollbacks`]).
    Accident(Accident),
    /// The next sync fails.
    SyncFails,
    /// A process gets SIGTERM, and an operator starts it again later.
    Leave,
    /// The network's delay, loss rate and duplication rate change.
    Weather,
    /// An operator drains any process, and ends it later ([`drains`]).
    Drain,
    /// An operator drains a process that holds this duty.
    DrainHolder(Duty),
    /// An operator drains two processes of a host, one soon after the other.
    DrainTwo,
    /// An operator restarts this process with the current release ([`upgrades`]).
    Upgrade(usize),
    /// A host's store is damaged ([`damage`]).
    Damage,
}

/// The kinds in the main plan. Adding one changes the plan of every seed, so drains, accidents, damage and upgrades are
/// planned separately.
const KINDS: &[Kind] = &[
    Kind::Kill,
    Kind::KillHolder(Duty::Serve),
    Kind::KillHolder(Duty::Relay),
    Kind::KillHolder(Duty::Direct),
    Kind::KillHost,
    Kind::Dark,
    Kind::Stop,
    Kind::StopHolder(Duty::Serve),
    Kind::StopHolder(Duty::Relay),
    Kind::Cut,
    Kind::CutOneWay,
    Kind::SlowDisk,
    Kind::FullDisk,
    Kind::SlowReads,
    Kind::ClockJump,
    Kind::ClockDrift,
    Kind::Vanish,
    Kind::LoseDisk,
    Kind::Restore,
    Kind::PutBack,
    Kind::SyncFails,
    Kind::Leave,
    Kind::Weather,
];

/// The largest slowdown of reads. A read then takes about 0.5 s, within the limit of 1 s for a read transaction.
const READ_SLOWNESS_MAX: u64 = 1_500;

/// The scheduled end, or next step, of a fault.
#[derive(Debug)]
pub(crate) enum Undo {
    Continue { proc: usize },
    Light { host: usize },
    Mend { pairs: Vec<(usize, usize)> },
    Fast { host: usize },
    ReadFast { host: usize },
    Room { host: usize },
    SetClock { host: usize },
    Return { proc: usize },
    Repair,
    Drained { proc: usize, life: u32, end: End },
}

/// One fault of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fault {
    /// Its index among all faults of the seed, by which `--faults` selects it.
    pub(crate) index: usize,
    pub(crate) at: u64,
    pub(crate) kind: Kind,
}

/// The faults of one simulation.
#[derive(Debug)]
pub(crate) struct Faults {
    kinds: Vec<Kind>,
    /// The remaining faults, in order of time.
    pub(crate) plan: VecDeque<Fault>,
    pub(crate) active: bool,
    /// Faults that are due before this time are skipped.
    pub(crate) quiet_until: u64,
    /// The pairs of hosts `(from, to)` whose packets are lost.
    pub(crate) cut: BTreeSet<(usize, usize)>,
    /// Hosts without power.
    pub(crate) dark: BTreeSet<usize>,
    /// Bounds of the one-way delay between hosts, in microseconds, beyond their distance.
    pub(crate) delay: (u64, u64),
    /// The fixed one-way latency between hosts. It is not a fault, so healing leaves it.
    pub(crate) distance: u64,
    /// How many of 1,000 datagrams between hosts are lost.
    pub(crate) lost: u64,
    /// How many of 1,000 datagrams are duplicated.
    pub(crate) duplicated: u64,
}

impl Faults {
    /// Plans the faults of a run. The kinds that expose the run's mutant are always enabled.
    pub(crate) fn draw(options: &Options, topology: &Topology) -> Self {
        let hosts = topology.hosts.len();
        let mut dice = SeededRng::of(options.seed, PLAN);
        let needed = options.mutant.map_or(&[] as &[Kind], Mutant::needs);
        // Enable few other kinds beside those that a mutant needs, so that those strike often.
        let share = if needed.is_empty() { dice.between(100, 700) } else { 100 };
        let alone = |kind: &Kind| {
            hosts == 1 && matches!(kind, Kind::Cut | Kind::CutOneWay | Kind::LoseDisk | Kind::Restore | Kind::PutBack)
        };
        let drawn = |kind: &&Kind| !alone(kind) && (needed.contains(kind) || dice.chance(share));
        let kinds: Vec<Kind> = KINDS.iter().filter(drawn).copied().collect();
        let mean = dice.between(150_000, if needed.is_empty() { 2_000_000 } else { 600_000 });
        // Faults may strike while the cluster is still starting.
        let mut at = dice.between(0, 2_000_000);
        let mut plan = Vec::new();
        for index in 0.. {
            let Some(kind) = dice.pick(&kinds).filter(|_| at < options.faults_until) else { break };
            if options.faults.as_ref().is_none_or(|only| only.contains(&index)) {
                plan.push(Fault { index, at, kind });
            }
            at += dice.between(mean / 10, mean * 2);
        }
        if options.scenario == Scenario::PutBackAlone {
            let fault = |(index, at)| Fault { index, at, kind: Kind::PutBackAlone };
            plan = [2_000_000, 4_000_000].into_iter().enumerate().map(fault).collect();
        }
        let (drains, drained) = drains::draw(options);
        plan.extend(drained);
        plan.extend(rollbacks::draw(options, hosts));
        plan.extend(damage::draw(options));
        plan.extend(upgrades::draw(options, topology.hosts.iter().map(|host| host.processes.len()).sum()));
        plan.sort_by_key(|fault| (fault.at, fault.index));
        Self {
            kinds: [kinds, drains].concat(),
            plan: plan.into(),
            active: true,
            quiet_until: 0,
            cut: BTreeSet::new(),
            dark: BTreeSet::new(),
            delay: (100, 500),
            distance: draw_distance(options),
            lost: 0,
            duplicated: 0,
        }
    }
}

/// The random stream that decides how far apart the hosts are.
const DISTANCE: u64 = (1 << 32) + 1;

/// In some runs, the hosts are on different continents.
fn draw_distance(options: &Options) -> u64 {
    let mut dice = SeededRng::of(options.seed, DISTANCE);
    let is_far = options.mutant.is_none() && options.scenario == Scenario::Drawn && dice.chance(100);
    if is_far { dice.between(20_000, 150_000) } else { 0 }
}

/// The random stream that plans the faults. The fault with index `i` uses the stream `PLAN + 1 + i`.
const PLAN: u64 = 1 << 32;

impl World {
    pub(crate) fn note_faults(&mut self) {
        let line = format!("{} hosts, {} people, {:?}", self.disks.len(), self.people.len(), self.faults.kinds);
        self.note(|| line);
    }

    /// Schedules the next fault of the plan.
    pub(crate) fn schedule_next_fault(&mut self) {
        if let Some(fault) = self.faults.plan.front() {
            self.at(fault.at, Event::Fault);
        }
    }

    pub(crate) fn on_fault(&mut self) {
        let Some(fault) = self.faults.plan.pop_front().filter(|_| self.faults.active) else { return };
        self.counts.faults += 1;
        let Fault { index, kind, .. } = fault;
        self.note(|| format!("FAULT {index}: {kind:?}"));
        if self.clock >= self.faults.quiet_until {
            self.inflict(kind, &mut SeededRng::of(self.options.seed, PLAN + 1 + index as u64));
            self.record_clocks();
        }
        self.schedule_next_fault();
    }

    fn inflict(&mut self, kind: Kind, dice: &mut SeededRng) {
        let host = dice.index(self.disks.len());
        let any = dice.index(self.procs.len());
        match kind {
            Kind::Kill => self.kill(any),
            Kind::KillHolder(duty) => {
                if let Some(proc) = self.holder(duty, dice) {
                    self.kill(proc);
                }
            }
            Kind::KillHost => self.kill_host(host),
            Kind::Dark => {
                self.faults.dark.insert(host);
                self.kill_host(host);
                self.undo_after(dice.between(300_000, 5_000_000), Undo::Light { host });
            }
            Kind::Stop => self.stop_for_a_while(any, dice),
            Kind::StopHolder(duty) => {
                if let Some(proc) = self.holder(duty, dice) {
                    self.stop_for_a_while(proc, dice);
                }
            }
            Kind::Cut => self.cut_in_two(dice),
            Kind::CutOneWay => {
                let other = (host + 1 + dice.index(self.disks.len() - 1)) % self.disks.len();
                self.cut(vec![(host, other)], dice.between(100_000, 6_000_000));
            }
            Kind::SlowDisk => {
                self.disks[host].slowness = dice.between(10, 400);
                self.undo_after(dice.between(100_000, 3_000_000), Undo::Fast { host });
            }
            Kind::FullDisk => {
                self.disks[host].full = true;
                self.undo_after(dice.between(100_000, 3_000_000), Undo::Room { host });
            }
            Kind::SlowReads => {
                self.disks[host].read_slowness = dice.between(10, READ_SLOWNESS_MAX);
                self.undo_after(dice.between(100_000, 3_000_000), Undo::ReadFast { host });
            }
            Kind::ClockJump if dice.chance(500) => self.leap(host, dice),
            Kind::ClockJump => {
                let jump = i64::try_from(dice.between(0, 4_000_000)).unwrap_or(0) - 2_000_000;
                self.clocks[host].jump(jump);
                self.note(|| format!("host {host}'s clocks are set {jump} us ahead"));
            }
            Kind::ClockDrift => self.drift(host, dice),
            Kind::Vanish => self.vanish(dice),
            Kind::LoseDisk => self.lose_disk(),
            Kind::Restore => self.back_up_or_restore(),
            Kind::PutBack => self.copy_or_put_back(),
            Kind::PutBackAlone => self.copy_or_put_back_alone(),
            Kind::Accident(accident) => self.inflict_accident(accident, dice),
            Kind::SyncFails => self.disks[host].sync_fails = true,
            Kind::Leave if self.procs[any].state == State::Dead => {}
            Kind::Leave => self.leave(any, dice.between(500_000, 4_000_000)),
            Kind::Weather => self.change_link_quality(dice),
            Kind::Drain => self.drain(any, 0, dice),
            Kind::DrainHolder(duty) => {
                if let Some(proc) = self.holder(duty, dice) {
                    self.drain(proc, 0, dice);
                }
            }
            Kind::DrainTwo => self.drain_two(host, dice),
            Kind::Damage => self.damage_store(dice),
            Kind::Upgrade(proc) => self.upgrade(proc, dice),
        }
    }

    /// Picks a random running process that holds this duty.
    fn holder(&mut self, duty: Duty, dice: &mut SeededRng) -> Option<usize> {
        let holds = |node: &Node| node.snapshot().duties.contains(&duty);
        let holders: Vec<usize> = (0..self.procs.len())
            .filter(|proc| {
                self.procs[*proc].state == State::Running && self.procs[*proc].node.as_ref().is_some_and(holds)
            })
            .collect();
        dice.pick(&holders)
    }

    /// Changes a host's clock rate: by up to 500 ppm like a physical machine, or by up to 5% like a virtual one.
    fn drift(&mut self, host: usize, dice: &mut SeededRng) {
        let most = if dice.chance(500) { 500 } else { 50_000 };
        let rate = i64::try_from(dice.between(0, 2 * most + 1)).unwrap_or(0) - i64::try_from(most).unwrap_or(0);
        self.clocks[host].run_at(rate, self.clock);
        self.note(|| format!("host {host}'s clocks run {rate} ppm fast"));
        for proc in 0..self.procs.len() {
            if self.procs[proc].host == host && self.procs[proc].state == State::Running {
                self.rearm(proc);
            }
        }
    }

    fn vanish(&mut self, dice: &mut SeededRng) {
        let person = dice.index(self.people.len());
        let memory = if dice.chance(300) { Memory::Lost } else { Memory::Kept };
        self.drop_out(person, memory, dice.between(50_000, 4_000_000));
    }

    pub(crate) fn kill_host(&mut self, host: usize) {
        for proc in 0..self.procs.len() {
            if self.procs[proc].host == host {
                self.kill(proc);
            }
        }
        let verdict = self.history.on_dark(host, self.clock);
        self.judge(verdict);
    }

    fn stop_for_a_while(&mut self, proc: usize, dice: &mut SeededRng) {
        self.stop(proc);
        self.undo_after(dice.between(60_000, 6_000_000), Undo::Continue { proc });
    }

    /// Sends SIGTERM to a process, and schedules its restart by an operator.
    pub(crate) fn leave(&mut self, proc: usize, returns_after: u64) {
        self.procs[proc].left = true;
        let life = self.procs[proc].life;
        self.reach(proc, life, Input::Terminate);
        self.undo_after(returns_after, Undo::Return { proc });
    }

    fn cut_in_two(&mut self, dice: &mut SeededRng) {
        let hosts = self.disks.len();
        let side: Vec<bool> = (0..hosts).map(|_| dice.chance(500)).collect();
        let pairs = (0..hosts).flat_map(|from| (0..hosts).map(move |to| (from, to)));
        let pairs = pairs.filter(|(from, to)| side[*from] != side[*to]).collect();
        self.cut(pairs, dice.between(100_000, 6_000_000));
    }

    /// Drops packets from the first host of each pair to the second, for `mended_after` microseconds.
    pub(crate) fn cut(&mut self, pairs: Vec<(usize, usize)>, mended_after: u64) {
        self.faults.cut.extend(pairs.iter().copied());
        let idle = micros(gaggle_base::limits::PEER_IDLE_TIMEOUT);
        self.watch(|world, from, to| world.is_cut(from, to), (idle, idle + 200_000));
        self.undo_after(mended_after, Undo::Mend { pairs });
    }

    fn is_cut(&self, from: usize, to: usize) -> bool {
        let from = self.procs[from].host;
        let to = self.procs[to].host;
        self.faults.cut.contains(&(from, to)) || self.faults.cut.contains(&(to, from))
    }

    fn change_link_quality(&mut self, dice: &mut SeededRng) {
        let high = dice.between(300, 20_000);
        self.faults.delay = (high / 4, high);
        self.faults.lost = dice.between(0, 300);
        self.faults.duplicated = dice.between(0, 200);
    }

    pub(crate) fn undo_after(&mut self, micros: u64, undo: Undo) {
        self.after(micros, Event::Undo(undo));
    }

    pub(crate) fn on_undo(&mut self, undo: &Undo) {
        self.note(|| format!("UNDO {undo:?}"));
        match undo {
            Undo::Continue { proc } => self.resume(*proc),
            Undo::Light { host } => self.power_on(*host),
            Undo::Mend { pairs } => {
                for pair in pairs {
                    self.faults.cut.remove(pair);
                }
                self.release_held();
            }
            Undo::Fast { host } => self.disks[*host].slowness = 1,
            Undo::ReadFast { host } => self.disks[*host].read_slowness = 1,
            Undo::SetClock { host } => self.clocks[*host].jump(0),
            Undo::Room { host } => self.disks[*host].full = false,
            Undo::Repair => self.continue_repair(),
            Undo::Return { proc } => self.restart_manually(*proc),
            Undo::Drained { proc, life, end } => self.end_drained(*proc, *life, *end),
        }
    }

    fn power_on(&mut self, host: usize) {
        self.faults.dark.remove(&host);
        for proc in 0..self.procs.len() {
            if self.procs[proc].host == host {
                let after = self.dice.between(0, 50_000);
                self.after(after, Event::Start { proc });
            }
        }
    }

    /// An operator restarts a process that got SIGTERM, and kills it first if it has not exited by now.
    fn restart_manually(&mut self, proc: usize) {
        self.kill(proc);
        self.procs[proc].left = false;
        self.after(1_000, Event::Start { proc });
    }

    /// Ends the fault phase: restores links and disks, and resumes or starts all processes. Clocks stay as they are.
    pub(crate) fn heal(&mut self) {
        self.note(|| "HEAL".to_owned());
        self.faults.active = false;
        self.faults.cut.clear();
        self.faults.delay = (100, 500);
        self.faults.lost = 0;
        self.faults.duplicated = 0;
        self.release_held();
        for host in 0..self.disks.len() {
            self.disks[host].full = false;
            self.disks[host].sync_fails = false;
            self.disks[host].slowness = 1;
            self.disks[host].read_slowness = 1;
            self.power_on(host);
        }
        for proc in 0..self.procs.len() {
            self.resume(proc);
            self.procs[proc].left = false;
            self.after(60_000, Event::Start { proc });
        }
    }
}
