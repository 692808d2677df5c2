//! The simulator: whole clusters of the very node that runs on QUIC and LMDB, under a seeded scheduler, a virtual
//! clock, simulated disks and links, and faults.
//!
//! One seed makes a cluster, its people, its load and its faults; the same seed gives the same run, event for event.
//! A run has two phases: faults, then none, in which the cluster must become whole within a bound; in some runs while
//! people go on calling ([`load`]). What happens, at each
//! commit ([`disk`]), answer, feed item ([`answers`]) and at the end ([`check`]), is told to a judge ([`history`]).
//! Most runs also have users who write followers-only and direct posts ([`members`]). Some have [`apps`] instead.
//! What it leaves to others: real sockets, real LMDB, and the client library.
//!
//! Users also send compound requests: an acknowledged one must be whole, and a rejected one must leave no entry.

use std::collections::BTreeSet;

mod answers;
mod apps;
mod check;
mod clock;
mod clock_leaps;
mod compaction;
mod damage;
mod dice;
mod disk;
mod drains;
mod faults;
mod history;
#[cfg(test)]
mod host_loss;
mod hunt;
mod journal;
mod leaks;
mod load;
mod losses;
mod members;
pub mod minimise;
mod mutants;
mod network;
mod pages;
mod people;
mod process;
mod queue;
mod rollbacks;
mod shape;
mod streams;
mod upgrades;
mod week;
mod world;

pub use apps::AppBug;
use history::Violation;
pub use history::apps::AppTally;
pub use history::privacy::Tally;
pub use mutants::Mutant;
pub use shape::Shape;
use week::IncidentReport;
use world::{Counts, World};
pub use world::{Failure, seconds};

/// Which faults a run has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scenario {
    /// Those that its seed draws: all promises must hold.
    Drawn,
    /// A host's disk is rolled back while all other hosts are down ([`losses`]).
    PutBackAlone,
    /// The drawn faults, with rollbacks, clones or lost rows in nearly every run ([`rollbacks`]).
    Accidents,
    /// What operators live through in a week, one case after the other ([`week`]).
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
    /// How many of the last lines to keep; 0 keeps none.
    pub trace: usize,
    /// Whether heartbeats are among them.
    pub heartbeats: bool,
    pub mutant: Option<Mutant>,
    pub scenario: Scenario,
    /// Else one is drawn.
    pub shape: Option<Shape>,
    /// How many people; else that is drawn.
    pub people: Option<u64>,
    /// Whether the seed may add users who write restricted posts. They make a run about three times as long.
    pub members: bool,
    /// Whether the run has apps, whatever its seed draws.
    pub apps: bool,
    /// Which of them come, and which of the drawn faults; none for all.
    pub who: Option<BTreeSet<usize>>,
    pub faults: Option<BTreeSet<usize>>,
    /// When faults end, in microseconds.
    pub faults_until: u64,
    /// When people stop to begin calls.
    pub calls_until: u64,
    /// How long a day of a week is, in microseconds.
    pub day: u64,
}

impl Options {
    /// A run of this seed, as tests do it.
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

    /// The same run, which ends earlier.
    pub fn until(self, calls_until: u64) -> Self {
        Self { faults_until: calls_until.saturating_sub(FAULTS_BEFORE), calls_until, ..self }
    }
}

/// When people stop to begin calls, and so long before that faults end.
const CALLS_UNTIL: u64 = 9_000_000;
const FAULTS_BEFORE: u64 = 1_000_000;
/// A day in which an hour takes a second.
const DAY: u64 = 24_000_000;

/// The simulated time within which a healed cluster becomes whole.
const WHOLE_WITHIN: u64 = 30_000_000;

/// What came out of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    pub counts: Counts,
    /// What the checker for P12 has judged.
    pub privacy: Tally,
    /// What happened to apps.
    pub apps: AppTally,
    /// Simulated time in all, in microseconds.
    pub micros: u64,
    /// From the end of the faults until all was well.
    pub healed_in: u64,
    pub fingerprint: u64,
    /// What went wrong.
    pub failure: Option<Failure>,
    pub trace: Vec<String>,
    /// How each case of a week went.
    pub lived: Vec<IncidentReport>,
}

/// Runs one simulation.
pub fn run(mut options: Options) -> Outcome {
    if options.mutant == Some(Mutant::OmitsCutoffs) {
        options.scenario = Scenario::Compaction;
    }
    let (scenario, faults_until) = (options.scenario, options.faults_until);
    let mut world = World::new(options);
    world.note_faults();
    world.await_fault();
    let lived = if scenario == Scenario::Week { world.live_a_week() } else { Vec::new() };
    while scenario != Scenario::Week && world.step(faults_until) {}
    let mut healed_in = 0;
    if world.failure.is_none() {
        world.heal();
        while world.step(world.calls_until) {}
        world.go_on_calling();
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

/// How often it is looked whether it is, in microseconds.
const LOOK_EVERY: u64 = 200_000;

/// Lets the healed cluster run until it is whole, and every feed has been told all.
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

/// The one with this name, for the command line.
fn named<T: Copy>(all: &[T], name_of: fn(T) -> &'static str, kind: &str, name: &str) -> Result<T, String> {
    all.iter().copied().find(|one| name_of(*one) == name).ok_or_else(|| {
        let names = all.iter().map(|one| name_of(*one)).collect::<Vec<_>>().join(", ");
        format!("no {kind} is called {name:?}: there are {names}")
    })
}
