//! The state of one simulation (processes, disks, links and users) and its event loop.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use super::counts::Counts;
use super::failures::damage::Damage;
use gaggle_base::id::{FeedId, ProcessId};
use gaggle_base::time::{ClockBounds, Now, Wall};
use gaggle_base::topology::Topology;
use gaggle_engine::mesh::io::{Input, Output, Outputs};
use gaggle_engine::mesh::node::Node;
use gaggle_engine::replica::meta::WriterMark;
use gaggle_engine::wire::Versions;
use gaggle_engine::wire::client::{FeedFrame, ServerFrame};
use gaggle_engine::wire::peer::PeerMessage;

use super::apps::{AppEvent, Apps};
use super::clock::Clocks;
use super::dice::SeededRng;
use super::disk::{Disk, Job};
use super::failures::losses::Backup;
use super::failures::rollbacks::Rollbacks;
use super::faults::{Faults, Undo};
use super::history::privacy::HostState;
use super::history::{Facts, Guarantee, History, Verdict, Violation};
use super::load::Load;
use super::members::ReadFor;
use super::network::{Datagram, Link};
use super::people::{Conn, User};
use super::queue::Queue;
use super::shape::Logs;
use super::{Mutant, Options, Scenario};

/// The most timeouts that one process may handle in a millisecond. More means that its timer spins.
const TIMEOUTS_PER_MS_MAX: u32 = 500;

/// The most events in one run. Most runs have a twentieth of this.
const EVENTS_MAX: u64 = 1_000_000;

/// The window for detecting message storms, in microseconds. Ordinary runs stay far below the limit per window.
const STORM_WINDOW: u64 = 100_000;
const STORM_EVENTS_MAX: u64 = 20_000;

/// Something that is scheduled to happen at a simulated time.
#[derive(Debug)]
pub(crate) enum Event {
    /// A supervisor starts a process, unless it is already running.
    Start { proc: usize },
    /// A node's timer fires, unless a newer token has replaced it.
    Timer { proc: usize, life: u32, token: u64 },
    /// An input reaches a process, unless the process has restarted meanwhile.
    Input { proc: usize, life: u32, input: Box<Input> },
    /// The kernel reports the state of a sibling (a process on the same host).
    Notice { proc: usize, life: u32, sibling: usize },
    /// A read transaction runs.
    Read { proc: usize, life: u32, read: Box<Output> },
    /// The write transaction with this token has been synced.
    Synced { host: usize, token: u64 },
    /// An attempt to connect.
    Connect { from: usize, to: usize, generation: u64, deadline: u64 },
    /// A message arrives on a stream.
    Deliver { from: usize, to: usize, generation: u64, message: Box<PeerMessage> },
    /// The messages that a partition held back arrive.
    Redeliver { from: usize, to: usize, generation: u64 },
    /// A datagram arrives.
    Datagram { from: usize, to: usize, generation: u64, datagram: Datagram },
    /// A connection times out, unless it works again by now.
    Silence { from: usize, to: usize, generation: u64 },
    /// A frame reaches a user.
    Frame { conn: u64, frame: Box<ServerFrame> },
    /// A frame of a live stream reaches a user.
    FeedFrame { feed: FeedId, frame: Box<FeedFrame> },
    /// A user wakes up to start or retry a call, unless a newer token has replaced this one.
    Tick { person: usize, token: u64 },
    /// An operator's drain reaches a process.
    Drain { proc: usize, life: u32 },
    /// The next planned fault strikes.
    Fault,
    /// A temporary fault ends.
    Undo(Undo),
    /// Something happens to an app or a gateway.
    App(AppEvent),
}

/// The state of a process, as its operating system sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    Dead,
    Running,
    Stopped,
}

/// One process.
#[expect(clippy::struct_excessive_bools, reason = "independent facts of one process, each read by its name")]
#[derive(Debug)]
pub(crate) struct Proc {
    pub(crate) id: ProcessId,
    pub(crate) host: usize,
    pub(crate) state: State,
    /// How many times the process has started.
    pub(crate) life: u32,
    pub(crate) node: Option<Node>,
    pub(crate) boot_id: u64,
    pub(crate) pid: u32,
    /// The wire versions that it supports.
    pub(crate) versions: Versions,
    /// The hash of the topology file that it has read.
    pub(crate) topology: u32,
    /// The offset of its monotonic clock, which differs between processes.
    pub(crate) mono_offset: u64,
    /// The bounds on the wall time with which it dates commits.
    pub(crate) clock_bounds: ClockBounds,
    pub(crate) timer_token: u64,
    /// When the current timer fires, in true time.
    pub(crate) timer_at: Option<u64>,
    pub(crate) timeouts: (u64, u32),
    pub(crate) stopped_at: u64,
    /// The inputs that arrived while it was stopped.
    pub(crate) backlog: VecDeque<Input>,
    pub(crate) jobs: VecDeque<Job>,
    pub(crate) writing: bool,
    /// Whether it exited cleanly or got SIGTERM. Only an operator restarts it then.
    pub(crate) left: bool,
    /// Whether it was drained, which lasts until it restarts.
    pub(crate) drained: bool,
    /// From its next start on, it runs the current release.
    pub(crate) is_upgraded: bool,
}

impl Proc {
    fn new(id: ProcessId, host: usize) -> Self {
        Self {
            id,
            host,
            state: State::Dead,
            life: 0,
            node: None,
            boot_id: 0,
            pid: 0,
            versions: Versions::OURS,
            topology: 0,
            mono_offset: 0,
            clock_bounds: ClockBounds::default(),
            timer_token: 0,
            timer_at: None,
            timeouts: (0, 0),
            stopped_at: 0,
            backlog: VecDeque::new(),
            jobs: VecDeque::new(),
            writing: false,
            left: false,
            drained: false,
            is_upgraded: false,
        }
    }

    pub(crate) fn mark(&self) -> WriterMark {
        WriterMark { process: self.id, pid: self.pid, version: self.versions.newest }
    }
}

/// What went wrong first, and when.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub at: u64,
    pub breach: Violation,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "at {}: {}", seconds(self.at), self.breach)
    }
}

/// The whole state of one simulation.
pub(crate) struct World {
    pub(crate) options: Options,
    pub(crate) clock: u64,
    queue: Queue,
    /// An empty buffer that is reused for nodes' outputs. Allocating one per event took a tenth of a run.
    outputs: Outputs,
    pub(crate) dice: SeededRng,
    pub(crate) topology: Topology,
    pub(crate) procs: Vec<Proc>,
    pub(crate) disks: Vec<Disk>,
    /// The clocks of each host.
    pub(crate) clocks: Vec<Clocks>,
    /// The connections between processes, indexed as `links[sender][receiver]`.
    pub(crate) links: Vec<Vec<Link>>,
    pub(crate) people: Vec<User>,
    pub(crate) apps: Apps,
    pub(crate) conns: BTreeMap<u64, Conn>,
    pub(crate) feeds: BTreeMap<FeedId, (u64, usize)>,
    /// What the host held during the last read for each query and stream, until the node sends the result.
    pub(crate) holdings: BTreeMap<ReadFor, Rc<HostState>>,
    pub(crate) stream_indexes: super::streams::Indexes,
    pub(crate) history: History,
    pub(crate) backup: Option<Backup>,
    pub(crate) damage: Option<Damage>,
    pub(crate) faults: Faults,
    pub(crate) load: Load,
    /// When users stop starting calls.
    pub(crate) calls_until: u64,
    pub(crate) counts: Counts,
    /// The number of the current storm window, and the count of events in it.
    storm_window: (u64, u64),
    pub(crate) next_id: u64,
    pub(crate) failure: Option<Failure>,
    pub(crate) rollbacks: Rollbacks,
    /// A running hash of all events, so that two runs of a seed can be compared.
    pub(crate) fingerprint: u64,
    pub(crate) trace: VecDeque<String>,
}

impl World {
    pub(crate) fn new(options: Options) -> Self {
        let mut dice = SeededRng::new(options.seed);
        let logs = options.mutant.map_or(Logs::Any, Mutant::logs);
        let posts = super::shape::posts(&options);
        let mut topology = Topology { posts, ..super::shape::topology(&mut dice, logs, options.shape) };
        // Half of the restored hosts then need a snapshot. Retention would leave no posts to compare.
        if options.scenario == Scenario::Compaction {
            topology.log_entries_kept *= options.seed % 2;
            topology.posts.max_age = None;
        }
        let faults = Faults::draw(&options, &topology);
        let load = Load::draw(&options);
        let calls_until = options.calls_until;
        let mut procs = Vec::new();
        for (host, spec) in topology.hosts.iter().enumerate() {
            procs.extend(spec.processes.iter().map(|process| Proc::new(process.id, host)));
        }
        let hosts = topology.hosts.iter().map(|_| Facts::default()).collect();
        let disks = topology.hosts.iter().map(|_| Disk::default()).collect();
        let clocks = topology.hosts.iter().map(|_| Clocks::default()).collect();
        let links = procs.iter().map(|_| procs.iter().map(|_| Link::default()).collect()).collect();
        let mut world = Self {
            apps: Apps::new(&options, topology.hosts.len()),
            options,
            clock: 0,
            queue: Queue::default(),
            outputs: Outputs::new(),
            dice,
            topology,
            procs,
            disks,
            clocks,
            links,
            people: Vec::new(),
            conns: BTreeMap::new(),
            feeds: BTreeMap::new(),
            holdings: BTreeMap::new(),
            stream_indexes: BTreeMap::new(),
            history: History { hosts, ..History::default() },
            backup: None,
            damage: None,
            faults,
            load,
            calls_until,
            counts: Counts::default(),
            next_id: 1,
            failure: None,
            rollbacks: Rollbacks::default(),
            storm_window: (0, 0),
            fingerprint: 0xcbf2_9ce4_8422_2325,
            trace: VecDeque::new(),
        };
        for proc in 0..world.procs.len() {
            let after = world.dice.between(0, 50_000);
            world.after(after, Event::Start { proc });
        }
        world.history.losses.host = world.dice.index(world.disks.len());
        world.create_users();
        world.start_apps();
        world
    }

    /// Schedules an event `micros` from now.
    pub(crate) fn after(&mut self, micros: u64, event: Event) {
        self.at(self.clock + micros, event);
    }

    pub(crate) fn at(&mut self, micros: u64, event: Event) {
        self.queue.push(micros.max(self.clock), event);
    }

    pub(crate) fn fresh_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }

    /// Fails the run for breaking a general rule. Only the first failure is kept, and it ends the event loop.
    pub(crate) fn fail(&mut self, what: impl Into<String>) {
        let breach = Violation { promise: Guarantee::Rules, what: what.into() };
        self.failure.get_or_insert(Failure { at: self.clock, breach });
    }

    /// Fails the run if the checker found a violation, unless an accident has suspended that check.
    pub(crate) fn judge(&mut self, verdict: Verdict) {
        if verdict.as_ref().is_err_and(|breach| self.rollbacks.excuses(breach.promise)) {
            return;
        }
        if let (Err(breach), None) = (verdict, &self.failure) {
            self.failure = Some(Failure { at: self.clock, breach });
        }
    }

    /// Adds a line to the trace. The line is formatted only if tracing is on.
    pub(crate) fn note(&mut self, line: impl FnOnce() -> String) {
        if self.options.trace == 0 {
            return;
        }
        if self.trace.len() == self.options.trace {
            self.trace.pop_front();
        }
        let line = line();
        self.trace.push_back(format!("{} {line}", seconds(self.clock)));
    }

    pub(crate) fn fold(&mut self, number: u64) {
        self.fingerprint = (self.fingerprint ^ number).wrapping_mul(0x0100_0000_01b3).rotate_left(23);
    }

    /// Handles the next event. Returns false if none is due by `until`, or if the run has failed.
    pub(crate) fn step(&mut self, until: u64) -> bool {
        if self.failure.is_some() {
            return false;
        }
        let Some(((at, serial), event)) = self.queue.pop_until(until) else {
            self.clock = until;
            return false;
        };
        self.clock = at;
        self.count_event();
        self.fold(at ^ serial.rotate_left(32));
        self.handle_event(event);
        true
    }

    /// Counts an event, and reports a livelock as a violation of availability (P7), so that every run ends.
    fn count_event(&mut self) {
        self.counts.events += 1;
        let (window, count) = &mut self.storm_window;
        if *window == self.clock / STORM_WINDOW {
            *count += 1;
        } else {
            *window = self.clock / STORM_WINDOW;
            *count = 1;
        }
        let livelock = |events: u64, within: &str| {
            let what = format!("more than {events} events {within}: the cluster is in a livelock");
            Err(Violation { promise: Guarantee::P7, what })
        };
        if *count > STORM_EVENTS_MAX {
            self.judge(livelock(STORM_EVENTS_MAX, &format!("in {} s", seconds(STORM_WINDOW))));
        } else if self.counts.events > EVENTS_MAX && self.options.scenario != Scenario::Week {
            self.judge(livelock(EVENTS_MAX, "in all"));
        }
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::Start { proc } => self.start(proc),
            Event::Timer { proc, life, token } => self.on_timer(proc, life, token),
            Event::Input { proc, life, input } => self.reach(proc, life, *input),
            Event::Notice { proc, life, sibling } => self.on_notice(proc, life, sibling),
            Event::Read { proc, life, read } => self.on_read(proc, life, &read),
            Event::Synced { host, token } => self.on_synced(host, token),
            Event::Connect { from, to, generation, deadline } => self.on_connect(from, to, generation, deadline),
            Event::Deliver { from, to, generation, message } => self.on_deliver(from, to, generation, *message),
            Event::Redeliver { from, to, generation } => self.on_redeliver(from, to, generation),
            Event::Datagram { from, to, generation, datagram } => self.on_datagram(from, to, generation, datagram),
            Event::Silence { from, to, generation } => self.on_silence(from, to, generation),
            Event::Frame { conn, frame } => self.on_frame(conn, *frame),
            Event::FeedFrame { feed, frame } => self.on_feed_frame(feed, *frame),
            Event::Tick { person, token } => self.on_tick(person, token),
            Event::Drain { proc, life } => self.on_drain(proc, life),
            Event::Fault => self.on_fault(),
            Event::Undo(undo) => self.on_undo(&undo),
            Event::App(event) => self.on_app_event(event),
        }
    }

    /// Reads the monotonic clock and the wall clock of a process.
    pub(crate) fn now(&self, proc: usize) -> Now {
        let Proc { host, mono_offset, .. } = &self.procs[proc];
        let clocks = &self.clocks[*host];
        let mono = clocks.mono(self.clock, *mono_offset);
        Now { mono, boot: mono, wall: clocks.wall(self.clock) }
    }

    /// The true time.
    pub(crate) fn wall(&self) -> Wall {
        Clocks::default().wall(self.clock)
    }

    pub(crate) fn index_of(&self, process: ProcessId) -> Option<usize> {
        self.procs.iter().position(|proc| proc.id == process)
    }

    pub(crate) fn lives(&self, proc: usize, life: u32) -> bool {
        self.procs[proc].life == life && self.procs[proc].state != State::Dead
    }

    /// Gives an input to a process. It is queued if the process is stopped, and dropped if this life has ended.
    pub(crate) fn reach(&mut self, proc: usize, life: u32, input: Input) {
        if !self.lives(proc, life) {
            return;
        }
        if self.procs[proc].state == State::Stopped {
            if self.procs[proc].backlog.len() < gaggle_base::limits::INPUTS_WAITING_MAX {
                self.procs[proc].backlog.push_back(input);
            }
            return;
        }
        let now = self.now(proc);
        self.note_input(proc, &input);
        if let Input::Peer { message: PeerMessage::ReplicaProgress { vector, .. }, .. } = &input {
            self.history.on_confirmed(self.procs[proc].host, vector, self.clock);
        }
        let mut out = std::mem::take(&mut self.outputs);
        if let Some(node) = self.procs[proc].node.as_mut() {
            node.handle_input(now, input, &mut out);
        }
        self.perform(proc, out);
    }

    fn note_input(&mut self, proc: usize, input: &Input) {
        let quiet = matches!(input, Input::Heartbeat { .. } | Input::Pulse { .. });
        if self.options.trace > 0 && (!quiet || self.options.heartbeats) {
            let id = self.procs[proc].id;
            self.note(|| format!("{id} <- {}", short(format!("{input:?}"))));
        }
    }

    pub(crate) fn on_timer(&mut self, proc: usize, life: u32, token: u64) {
        if !self.lives(proc, life) || self.procs[proc].timer_token != token || self.procs[proc].state == State::Stopped
        {
            return;
        }
        self.procs[proc].timer_at = None;
        if self.timeout_at(proc).is_none_or(|at| at > self.clock) {
            self.rearm(proc);
            return;
        }
        let clock = self.clock;
        let (window, count) = &mut self.procs[proc].timeouts;
        if *window == clock / 1_000 {
            *count += 1;
        } else {
            *window = clock / 1_000;
            *count = 0;
        }
        if *count > TIMEOUTS_PER_MS_MAX {
            let id = self.procs[proc].id;
            self.fail(format!("{id}: its timer spins: {:?}", self.procs[proc].node.as_ref().map(Node::snapshot)));
            return;
        }
        let now = self.now(proc);
        let mut out = std::mem::take(&mut self.outputs);
        if let Some(node) = self.procs[proc].node.as_mut() {
            node.handle_timeout(now, &mut out);
        }
        self.perform(proc, out);
    }

    /// Schedules the node's next timeout. An earlier timer is kept instead, and calls this again when it fires.
    pub(crate) fn rearm(&mut self, proc: usize) {
        let Some(at) = self.timeout_at(proc).map(|at| at.max(self.clock + 1)) else { return };
        if self.procs[proc].timer_at.is_some_and(|armed| armed > self.clock && armed <= at) {
            return;
        }
        let process = &mut self.procs[proc];
        process.timer_token += 1;
        process.timer_at = Some(at);
        let life = process.life;
        let token = process.timer_token;
        self.at(at, Event::Timer { proc, life, token });
    }

    /// The true time of a node's next timeout.
    fn timeout_at(&self, proc: usize) -> Option<u64> {
        let Proc { node, host, mono_offset, .. } = &self.procs[proc];
        let due = node.as_ref().and_then(Node::poll_timeout)?;
        Some(self.clocks[*host].when_mono(due, *mono_offset))
    }

    /// Performs a node's outputs in order. If one of them ends the process, the rest are dropped.
    pub(crate) fn perform(&mut self, proc: usize, mut out: Outputs) {
        let life = self.procs[proc].life;
        self.fold(out.len() as u64);
        for output in out.drain(..) {
            if !self.lives(proc, life) {
                break;
            }
            self.perform_one(proc, output);
        }
        self.outputs = out;
        if self.lives(proc, life) {
            self.start_writer(proc);
            self.rearm(proc);
        }
    }

    fn perform_one(&mut self, proc: usize, output: Output) {
        let quiet = matches!(output, Output::Heartbeat { .. } | Output::Pulse { .. });
        if self.options.trace > 0 && (!quiet || self.options.heartbeats) {
            let id = self.procs[proc].id;
            self.note(|| format!("{id} -> {}", short(format!("{output:?}"))));
        }
        match output {
            Output::Send { to, message: PeerMessage::VectorRequest } if self.skips_confirmation(proc) => {
                self.confirm_blindly(proc, to);
            }
            Output::Send { to, message } => self.send(proc, to, self.mutate_message(proc, message)),
            Output::Heartbeat { to, heartbeat } => {
                self.send_datagram(proc, to, Datagram::Heartbeat(Box::new(heartbeat)))
            }
            Output::Pulse { to, pulse } => {
                self.send_datagram(proc, to, Datagram::Pulse(self.procs[proc].boot_id, pulse))
            }
            Output::Reply { client, frame } => self.reply(proc, client, frame),
            Output::Feed { feed, frame } => self.feed(proc, feed, frame),
            Output::TakeEpoch => self.procs[proc].jobs.push_back(Job::TakeEpoch),
            Output::BoundClock(bounds) => self.procs[proc].clock_bounds = bounds,
            Output::Persist { id, epoch, write } => {
                let seen = self.disks[self.procs[proc].host].epoch();
                self.procs[proc].jobs.push_back(Job::Persist { id, epoch, seen, write });
            }
            Output::ReadLog { .. }
            | Output::ReadStoreState { .. }
            | Output::ReadSnapshot { .. }
            | Output::ReadMissed { .. }
            | Output::ReadDigests { .. }
            | Output::CompareDigests { .. }
            | Output::ReadRepair { .. }
            | Output::Evaluate { .. }
            | Output::ReadLiveStreams { .. }
            | Output::ReadStreams { .. } => {
                let slow = self.disks[self.procs[proc].host].read_slowness.max(1);
                let after = self.dice.between(30, 300) * slow;
                let life = self.procs[proc].life;
                let read = Box::new(output);
                self.after(after, Event::Read { proc, life, read });
            }
            Output::Kill { process } => match self.index_of(process) {
                Some(victim) if self.procs[victim].host == self.procs[proc].host => self.kill(victim),
                Some(_) | None => {
                    self.fail(format!("{} kills {process}, which is not its sibling", self.procs[proc].id))
                }
            },
            Output::Record(_) => {}
            Output::Exit { failure } => self.exit(proc, failure),
        }
    }
}

/// Converts a duration to microseconds.
pub(crate) fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX / 4)
}

/// Formats microseconds as seconds.
pub fn seconds(micros: u64) -> String {
    format!("{}.{:06}", micros / 1_000_000, micros % 1_000_000)
}

/// Truncates a long trace line.
fn short(mut line: String) -> String {
    const CHARS_MAX: usize = 400;
    if let Some((cut, _)) = line.char_indices().nth(CHARS_MAX) {
        line.truncate(cut);
        line.push('…');
    }
    line
}
