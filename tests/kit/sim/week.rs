//! The scenario `week`: a scripted series of operational incidents while users use the cluster. Users must see no
//! error, a lasting incident must raise an alarm, and the cluster must become healthy again after each one.
//!
//! An idle simulated second costs as much to run as a busy one. So a day may be shorter than a real one
//! ([`Options::day`]), which shortens only the outages and the quiet periods between incidents.

use std::collections::BTreeSet;
use std::fmt;

use gaggle_base::limits;
use gaggle_base::topology::PostsKept;
use gaggle_engine::mesh::io::Input;
use gaggle_engine::mesh::node::Node;
use gaggle_engine::wire::heartbeat::Duty;

use super::faults::Undo;
use super::history::{Guarantee, Violation};
use super::people::Memory;
use super::world::{Proc, State, World};
use super::{Options, Scenario, Shape, seconds};

/// The incidents of the week, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Case {
    Start,
    Upgrade,
    Crash,
    Spammer,
    FullDisk,
    WrongClock,
    Topology,
    Burned,
    Cut,
    Link,
    Reboot,
    Away,
    Replaced,
}

impl Case {
    const ALL: [Self; 13] = [
        Self::Start,
        Self::Upgrade,
        Self::Crash,
        Self::Spammer,
        Self::FullDisk,
        Self::WrongClock,
        Self::Topology,
        Self::Burned,
        Self::Cut,
        Self::Link,
        Self::Reboot,
        Self::Away,
        Self::Replaced,
    ];

    fn name(self) -> &'static str {
        match self {
            Self::Start => "all machines start for the first time",
            Self::Upgrade => "the program is upgraded, one machine after the other",
            Self::Crash => "the process that serves a machine's people crashes",
            Self::Spammer => "somebody posts as fast as he can",
            Self::FullDisk => "a disk is full for an hour",
            Self::WrongClock => "a clock is an hour ahead, and is set right an hour later",
            Self::Topology => "the topology file changes, and every process starts again",
            Self::Burned => "a machine burns down, and a new one is there an hour later",
            Self::Cut => "a machine does not reach the others for an hour",
            Self::Link => "two machines do not reach each other for an hour, but the third",
            Self::Reboot => "a machine is shut down, and starts again a minute later",
            Self::Away => "a machine is away for a day",
            Self::Replaced => "every machine is replaced by an empty one, one after the other",
        }
    }
}

/// The measurements of one incident.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IncidentReport {
    pub name: &'static str,
    /// The time from its start until its cause was removed, in microseconds.
    pub lasted: u64,
    /// The further time until no process had an alarm.
    pub healthy_after: u64,
    /// The longest time that a user waited for a response.
    pub longest_wait: u64,
    /// Writes that were rejected because their author had exceeded a quota.
    pub over_budget: u64,
    /// For a lasting incident, an alarm that `gaggle status` showed just before its end.
    pub alarm: Option<String>,
}

impl fmt::Display for IncidentReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [lasted, healthy, wait] = [self.lasted, self.healthy_after, self.longest_wait].map(|us| us as f64 / 1e6);
        write!(f, "{}: {lasted:.0} s, healthy after {healthy:.1} s, longest wait {wait:.2} s", self.name)?;
        match self.over_budget {
            0 => {}
            refused => write!(f, ", {refused} writes refused")?,
        }
        self.alarm.iter().try_for_each(|alarm| write!(f, "\n    status: {alarm}"))
    }
}

/// The bounds of a user's pause between calls around an incident, in microseconds.
const BUSY: (u64, u64) = (100_000, 400_000);
/// How long users are busy at the start and at the end of a long wait.
const BUSY_FOR: u64 = 3_000_000;
/// The time within which the cluster must be healthy after an incident.
const HEALTHY_WITHIN: u64 = 60_000_000;
/// The longest that a user may wait for a response.
const WAIT_MAX: u64 = 3_000_000;
/// How long the cluster must be free of alarms to count as healthy. Some alarms appear only after seconds.
const STAYS_HEALTHY: u64 = 8_000_000;
const LOOK_EVERY: u64 = 100_000;
/// How many posts users write per incident.
const POSTS: usize = 20;
/// A user's daily quota. The spammer exceeds it, and the others stay below it all week.
const BYTES_PER_DAY: u64 = 250_000;
/// The interval between the restarts of a machine's processes.
const TURN: u64 = 2_000_000;
/// How long a process is down during a restart.
const HANDOVER: u64 = 450_000;
/// The shortest simulated hour. A shorter incident would raise no alarm.
const HOUR_MIN: u64 = 4_000_000;
/// The shortest outage of a link. A shorter one may be diagnosed as a machine that is down.
const LINK_CUT: u64 = 20_000_000;

impl Options {
    /// Selects the scenario `week`. It has three equal machines and six users, unless the options already set those.
    pub fn for_a_week(self) -> Self {
        Self {
            scenario: Scenario::Week,
            shape: self.shape.or(Some(Shape::Spread)),
            people: self.people.or(Some(6)),
            faults: Some(BTreeSet::new()),
            ..self
        }
    }

    fn hour(&self) -> u64 {
        HOUR_MIN.max(self.day / 24)
    }
}

impl World {
    /// Runs the incidents, spread evenly over seven days, and stops at the first failure.
    pub(crate) fn run_week(&mut self) -> Vec<IncidentReport> {
        self.calls_until = u64::MAX;
        self.topology.posts = PostsKept::default();
        self.topology.budgets.bytes_per_day = BYTES_PER_DAY;
        let spammer = self.people.len() - 1;
        self.people[spammer].wants_feed = false;
        let mut reports = Vec::new();
        for (index, case) in Case::ALL.into_iter().enumerate() {
            let at = 7 * self.options.day * index as u64 / Case::ALL.len() as u64;
            self.pass(at.saturating_sub(self.clock));
            reports.push(self.run_incident(case, index % self.disks.len()));
            if self.failure.is_some() {
                break;
            }
        }
        self.calls_until = self.clock;
        reports
    }

    fn run_incident(&mut self, case: Case, host: usize) -> IncidentReport {
        // The checker allows only this host to lose data.
        let host = if case == Case::Burned { self.history.losses.host } else { host };
        self.counts.longest_wait = 0;
        self.counts.over_budget = 0;
        self.load.posts_max = self.history.posts.len() + POSTS;
        self.history.sound_since = None;
        self.note(|| format!("CASE {case:?} at host {host}"));
        let begun = self.clock;
        let lasts = self.start_incident(case, host);
        self.pass(lasts);
        let alarm = if lasts > 0 { self.alarm() } else { None };
        if lasts > 0 && alarm.is_none() {
            self.fail(format!("{}: `gaggle status` shows no alarm", case.name()));
        }
        self.end_incident(case, host);
        let ended = self.clock;
        let healthy_after = self.time_until_healthy();
        self.history.sound_since = Some(self.clock);
        if self.counts.missing > 0 {
            let what = format!("{}: entries that users had seen were reported missing", case.name());
            self.judge(Err(Violation { promise: Guarantee::P8, what }));
        }
        let longest_wait = self.counts.longest_wait;
        let over_budget = self.counts.over_budget;
        if longest_wait > WAIT_MAX {
            self.fail(format!("{}: a user waited for {longest_wait} us", case.name()));
        }
        IncidentReport { name: case.name(), lasted: ended - begun, healthy_after, longest_wait, over_budget, alarm }
    }

    /// Starts an incident. Returns how much longer its cause lasts, or 0 if it is already over.
    fn start_incident(&mut self, case: Case, host: usize) -> u64 {
        let day = self.options.day;
        let hour = self.options.hour();
        match case {
            Case::Start => {}
            Case::Upgrade => {
                for host in 0..self.disks.len() {
                    self.time_until_healthy();
                    self.rolling_restart(&[host]);
                }
            }
            Case::Crash => {
                if let Some(proc) = self.serving(host) {
                    self.kill(proc);
                }
            }
            Case::Spammer => self.spam(),
            Case::FullDisk => {
                self.disks[host].free = Some(limits::DISK_RESERVE / 4 * 3);
                self.report_disk_space(host);
                return hour;
            }
            Case::WrongClock => {
                self.clocks[host].jump(3_600_000_000);
                return hour;
            }
            Case::Topology => {
                self.topology.posts.max_count = Some(300);
                self.rolling_restart(&Vec::from_iter(0..self.disks.len()));
            }
            Case::Burned => {
                self.faults.dark.insert(host);
                self.lose_disk();
                return hour;
            }
            Case::Cut => {
                let others = (0..self.disks.len()).filter(|other| *other != host);
                self.cut(others.flat_map(|other| [(host, other), (other, host)]).collect(), hour);
                return hour;
            }
            Case::Link => {
                let other = (host + 1) % self.disks.len();
                self.cut(vec![(host, other), (other, host)], hour.max(LINK_CUT));
                return hour.max(LINK_CUT);
            }
            Case::Reboot => {
                let minute = hour.min(60_000_000);
                for proc in self.procs_of(host) {
                    self.leave(proc, minute);
                }
                return minute;
            }
            Case::Away => {
                self.faults.dark.insert(host);
                self.kill_host(host);
                return day;
            }
            Case::Replaced => {
                for host in 0..self.disks.len() {
                    self.time_until_healthy();
                    self.replace(host);
                }
            }
        }
        0
    }

    /// Removes an incident's cause, unless it ends by itself. For a cut link, checks that all processes diagnose it.
    fn end_incident(&mut self, case: Case, host: usize) {
        match case {
            Case::FullDisk => {
                self.disks[host].free = None;
                self.report_disk_space(host);
            }
            Case::WrongClock => self.clocks[host].jump(0),
            Case::Burned | Case::Away => self.on_undo(&Undo::Light { host }),
            Case::Start | Case::Upgrade | Case::Crash | Case::Spammer | Case::Topology => {}
            Case::Link => {
                let alarms = self.alarms();
                if alarms.len() != 1 || !alarms.iter().all(|alarm| alarm.contains("cannot reach each other")) {
                    self.fail(format!("{}: processes do not agree on what is wrong: {alarms:?}", case.name()));
                }
            }
            Case::Cut | Case::Reboot | Case::Replaced => {}
        }
    }

    /// Runs for `micros`. Users are busy at the start and at the end, and nearly idle in between.
    fn pass(&mut self, micros: u64) {
        let until = self.clock + micros;
        if micros > 2 * BUSY_FOR {
            self.run_until(self.clock + BUSY_FOR);
            self.set_pace((self.options.hour() / 4, self.options.hour()));
            self.run_until(until - BUSY_FOR);
        }
        self.set_pace(BUSY);
        self.run_until(until);
    }

    fn run_until(&mut self, until: u64) {
        while self.step(until) {}
    }

    /// Gives each user a new pause between calls, within these bounds.
    pub(super) fn set_pace(&mut self, (low, high): (u64, u64)) {
        for person in 0..self.people.len() {
            let me = &mut self.people[person];
            me.think_micros = me.dice.between(low, high);
            let after = me.dice.between(0, me.think_micros);
            if me.call.is_none() && self.history.spammer != Some(person) {
                self.tick_after(person, after);
            }
        }
    }

    /// Restarts the processes of these machines, one at a time on each machine.
    fn rolling_restart(&mut self, hosts: &[usize]) {
        let most = hosts.iter().map(|host| self.topology.hosts[*host].processes.len()).max().unwrap_or(0);
        for place in 0..most {
            self.run_until(self.clock + TURN);
            for host in hosts {
                if let Some(proc) = self.procs_of(*host).get(place) {
                    self.leave(*proc, HANDOVER);
                }
            }
        }
    }

    /// Stops a machine and starts it with an empty disk, as an operator may when the cluster reports that it is
    /// healthy.
    fn replace(&mut self, host: usize) {
        let held = self.disks[host].vector();
        self.run_until(self.clock + TURN);
        for proc in self.procs_of(host) {
            self.leave(proc, HANDOVER);
        }
        self.run_until(self.clock + HANDOVER / 2);
        if self.disks.iter().any(|disk| !disk.vector().covers(&held)) {
            self.fail(format!("the cluster was healthy, and another host lacks some of {held:?} of host {host}"));
        }
        self.history.losses.host = host;
        self.lose_disk();
    }

    fn serving(&self, host: usize) -> Option<usize> {
        let serves = |node: &Node| node.snapshot().duties.contains(&Duty::Serve);
        self.procs_of(host).into_iter().find(|proc| self.procs[*proc].node.as_ref().is_some_and(serves))
    }

    fn procs_of(&self, host: usize) -> Vec<usize> {
        (0..self.procs.len()).filter(|proc| self.procs[*proc].host == host).collect()
    }

    /// Makes the last user post without a pause, checks that the quota rejects posts, and then disconnects that user.
    fn spam(&mut self) {
        let spammer = self.people.len() - 1;
        self.history.spammer = Some(spammer);
        self.people[spammer].think_micros = 1_000;
        self.tick_after(spammer, 0);
        self.run_until(self.clock + 4 * BUSY_FOR);
        if self.counts.over_budget == 0 {
            self.fail("nobody stops the spammer");
        }
        self.drop_out(spammer, Memory::Lost, u64::MAX / 4);
    }

    /// Reports the disk's free space to the processes of a machine.
    fn report_disk_space(&mut self, host: usize) {
        for proc in self.procs_of(host) {
            let free = self.disks[host].free.unwrap_or(1 << 40);
            let size = 1 << 40;
            self.reach(proc, self.procs[proc].life, Input::DiskSpace { free, size });
        }
    }

    /// Runs until the cluster stays free of alarms, and returns the time until the last one was seen.
    fn time_until_healthy(&mut self) -> u64 {
        let begun = self.clock;
        let mut wrong_at = begun;
        while self.clock < wrong_at + STAYS_HEALTHY && self.failure.is_none() {
            self.run_until(self.clock + LOOK_EVERY);
            let Some(alarm) = self.alarm() else { continue };
            wrong_at = self.clock;
            if wrong_at > begun + HEALTHY_WITHIN {
                let what = format!("{} after its cause was gone: {alarm}", seconds(HEALTHY_WITHIN));
                self.judge(Err(Violation { promise: Guarantee::P7, what }));
            }
        }
        wrong_at - begun
    }

    /// An alarm of any process, or else a note that some process is not running.
    fn alarm(&mut self) -> Option<String> {
        let reported = self.alarms().into_iter().next();
        let down = self.procs.iter().find(|proc| proc.state != State::Running);
        reported.or_else(|| down.map(|proc| format!("{} does not run", proc.id)))
    }

    /// The distinct alarms of all running processes.
    fn alarms(&mut self) -> BTreeSet<String> {
        let reported = (0..self.procs.len()).filter_map(|proc| {
            let now = self.now(proc);
            let Proc { state, node, .. } = &mut self.procs[proc];
            let node = node.as_mut().filter(|_| *state == State::Running)?;
            Some(node.cluster_status(now).alarms)
        });
        reported.flatten().collect()
    }
}
