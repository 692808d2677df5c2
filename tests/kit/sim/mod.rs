//! A deterministic simulator for whole clusters.
//!
//! It runs the same node that runs on QUIC and LMDB in production. The node is a pure state machine, so the simulator
//! can supply all its inputs and perform all its outputs, with a virtual [`clock`], a simulated [`disk`] and a
//! simulated [`network`]. This is deterministic simulation testing, as in TigerBeetle's VOPR. Real sockets, LMDB and
//! the client library are tested elsewhere.
//!
//! # The phases of a run
//!
//! 1. **Setup.** The seed chooses the cluster's [`shape`], its users ([`people`]), the [`load`] and a plan of
//!    [`faults`].
//! 2. **Faults.** The event loop ([`world`]) repeatedly takes the earliest event from the [`queue`], advances the clock
//!    to it and handles it, which schedules further events. Users make calls while the faults strike.
//! 3. **Healing.** The faults end, and the cluster must recover within [`WHOLE_WITHIN`]. In some runs, users keep
//!    calling meanwhile.
//! 4. **Final checks.** What each host returns is compared with an independent model ([`check`]).
//!
//! Every commit, response and stream item is reported to the checker ([`history`]), and the first violation of a
//! guarantee ends the run. [`mutants`] reintroduce known bugs to prove that the checker detects them, and [`minimise`]
//! shrinks a failing run.
//!
//! Most runs also have [`members`]: users who write followers-only and direct posts. They send compound requests too,
//! of which an acknowledged one must be stored completely and a rejected one must leave no entry. Some runs have
//! [`apps`] instead.
//!
//! # Determinism
//!
//! The same options give the same run, event for event. A run uses one thread, takes all randomness from its seed
//! ([`dice`]), and handles simultaneous events in the order in which they were scheduled.
//!
//! # Conventions
//!
//! - Times and durations are microseconds. *True time* is the simulator's clock, from which a host's clocks may
//!   deviate.
//! - `proc`, `host` and `person` are indexes into the world's processes, disks and users.
//! - A process's `life` counts its starts. Events carry it, so that those for an earlier life are dropped.
//! - Events are never cancelled. One that can become obsolete carries a `token` or `generation`, and is ignored if that
//!   is no longer current.
//! - A `feed` is a live stream of posts to a user.

use std::collections::BTreeSet;

mod answers;
mod apps;
mod check;
mod clock;
mod compaction;
mod counts;
mod dice;
mod disk;
mod failures;
mod faults;
mod history;
mod hunt;
mod journal;
mod leaks;
mod load;
mod members;
pub mod minimise;
mod mutants;
mod network;
mod pages;
mod people;
mod process;
mod queue;
mod shape;
mod streams;
mod upgrades;
mod week;
mod world;

pub use apps::AppBug;
use counts::Counts;
use history::Violation;
pub use history::apps::AppTally;
pub use history::privacy::Tally;
pub use mutants::Mutant;
pub use shape::Shape;
use week::IncidentReport;
use world::World;
pub use world::{Failure, seconds};

/// Which faults a run has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scenario {
    /// Random faults, chosen by the seed.
    Drawn,
    /// A host's disk is rolled back while all other hosts are down ([`losses`](failures::losses)).
    PutBackAlone,
    /// The drawn faults, with rollbacks, clones or lost rows in nearly every run ([`rollbacks`](failures::rollbacks)).
    Accidents,
    /// A scripted week of operational incidents, one after another ([`week`]).
    Week,
    /// Drawn faults, after which overwritten records are removed and an older backup is restored ([`compaction`]).
    Compaction,
}

impl Scenario {
    const ALL: [Self; 5] = [Self::Drawn, Self::PutBackAlone, Self::Accidents, Self::Week, Self::Compaction];

    pub fn name(self) -> &'static str {
        match self {
            Self::Drawn => "drawn",
            Self::PutBackAlone => "put-back-alone",
            Self::Accidents => "accidents",
            Self::Week => "week",
            Self::Compaction => "compaction",
        }
    }
}

impl std::str::FromStr for Scenario {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        named(&Self::ALL, Self::name, "scenario", name)
    }
}

/// How to run one simulation.
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
#[derive(Debug, Clone)]
pub struct Options {
    pub seed: u64,
    /// How many of the last trace lines to keep; 0 turns tracing off.
    pub trace: usize,
    /// Whether the trace includes heartbeats.
    pub heartbeats: bool,
    pub mutant: Option<Mutant>,
    pub scenario: Scenario,
    /// The cluster's shape, or `None` to let the seed choose.
    pub shape: Option<Shape>,
    /// The number of ordinary users, or `None` to let the seed choose.
    pub people: Option<u64>,
    /// Whether the seed may add users who write restricted posts. They make a run about three times as long.
    pub members: bool,
    /// Whether the run has apps, whatever its seed draws.
    pub apps: bool,
    /// The indexes of the users who take part, or `None` for all.
    pub who: Option<BTreeSet<usize>>,
    /// The indexes of the planned faults that happen, or `None` for all.
    pub faults: Option<BTreeSet<usize>>,
    /// When faults end, in microseconds.
    pub faults_until: u64,
    /// When users stop starting calls, in microseconds.
    pub calls_until: u64,
    /// The length of a day in [`Scenario::Week`], in microseconds.
    pub day: u64,
}

impl Options {
    /// The default options for this seed.
    pub fn new(seed: u64) -> Self {
        Self {
            seed,
            trace: 0,
            heartbeats: false,
            mutant: None,
            scenario: Scenario::Drawn,
            shape: None,
            people: None,
            members: true,
            apps: false,
            who: None,
            faults: None,
            faults_until: CALLS_UNTIL - FAULTS_BEFORE,
            calls_until: CALLS_UNTIL,
            day: DAY,
        }
    }

    /// Sets the time at which users stop starting calls. Faults end shortly before it.
    pub fn until(self, calls_until: u64) -> Self {
        Self { faults_until: calls_until.saturating_sub(FAULTS_BEFORE), calls_until, ..self }
    }
}

/// When users stop starting calls, by default.
const CALLS_UNTIL: u64 = 9_000_000;
/// Faults end this long before the calls do.
const FAULTS_BEFORE: u64 = 1_000_000;
/// The default length of a day, in which an hour takes a second.
const DAY: u64 = 24_000_000;

/// The simulated time within which a cluster must recover once faults and calls have ended.
const WHOLE_WITHIN: u64 = 30_000_000;

/// The result of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    pub counts: Counts,
    /// How many cases the checker for P12 has examined.
    pub privacy: Tally,
    /// What happened to apps.
    pub apps: AppTally,
    /// The total simulated time, in microseconds.
    pub micros: u64,
    /// How long the cluster took to recover once faults and calls had ended.
    pub healed_in: u64,
    /// A hash of the sequence of events, which is equal for identical runs.
    pub fingerprint: u64,
    /// The first violation, if any.
    pub failure: Option<Failure>,
    pub trace: Vec<String>,
    /// A report for each incident of [`Scenario::Week`].
    pub lived: Vec<IncidentReport>,
}

/// Runs one simulation.
pub fn run(mut options: Options) -> Outcome {
    if options.mutant == Some(Mutant::OmitsCutoffs) {
        options.scenario = Scenario::Compaction;
    }
    let scenario = options.scenario;
    let faults_until = options.faults_until;
    let mut world = World::new(options);
    world.note_faults();
    world.schedule_next_fault();
    let lived = if scenario == Scenario::Week { world.run_week() } else { Vec::new() };
    while scenario != Scenario::Week && world.step(faults_until) {}
    let mut healed_in = 0;
    if world.failure.is_none() {
        world.heal();
        while world.step(world.calls_until) {}
        world.check_progress_under_load();
        healed_in = settle(&mut world);
    }
    if world.failure.is_none() && scenario == Scenario::Compaction {
        // Dates are compared with the true time, and this scenario then sets all clocks nine days ahead of it.
        world.check_dates();
        world.compact_and_restore();
    }
    if world.failure.is_none() {
        world.check_survivors();
        world.check_end();
        world.audit();
        world.check_apps();
        if scenario != Scenario::Compaction {
            world.check_dates();
        }
    }
    Outcome {
        counts: world.counts,
        privacy: world.history.privacy.tally,
        apps: world.history.apps.tally,
        micros: world.clock,
        healed_in,
        fingerprint: world.fingerprint,
        failure: world.failure.take(),
        trace: world.trace.drain(..).collect(),
        lived,
    }
}

/// The interval at which the simulator polls a condition that it waits for, in microseconds.
const LOOK_EVERY: u64 = 200_000;

/// Runs until the cluster has recovered and every stream has caught up. Returns how long that took, or 0 on a failure.
fn settle(world: &mut World) -> u64 {
    let begun = world.clock;
    let deadline = begun + WHOLE_WITHIN;
    loop {
        let until = world.clock + LOOK_EVERY;
        while world.step(until) {}
        if world.failure.is_some() {
            return 0;
        }
        match world.is_whole().and_then(|()| world.check_salvage()) {
            Ok(()) => return world.clock - begun,
            Err(Violation { promise, what }) if world.clock >= deadline => {
                let what = format!("{} after the faults: {what}", seconds(WHOLE_WITHIN));
                world.judge(Err(Violation { promise, what }));
                return 0;
            }
            Err(_) => {}
        }
    }
}

/// Looks up a command-line value by name. The error lists the valid names.
fn named<T: Copy>(all: &[T], name_of: fn(T) -> &'static str, kind: &str, name: &str) -> Result<T, String> {
    all.iter().copied().find(|one| name_of(*one) == name).ok_or_else(|| {
        let names = all.iter().map(|one| name_of(*one)).collect::<Vec<_>>().join(", ");
        format!("no {kind} is called {name:?}: there are {names}")
    })
}
