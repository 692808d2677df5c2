//! Runs the simulator over a range of seeds: `cargo run --release --example sim -- --seeds 1000 --start 0`.
//!
//! Seeds run on all cores, or on `--jobs N` threads, and are reported in order.
//!
//! A failing seed is replayed to print the end of its trace, and the program stops there unless `--keep-going` is
//! given. `--verbose` prints the trace of every run (`--lines N` sets its length, and `--heartbeats` includes
//! heartbeats). The exit status is 1 if any seed failed.
//!
//! `--minimise` shrinks each failing run to the faults, users and duration that it needs to fail. It prints a command
//! that replays the smaller run with `--faults`, `--who` and `--until`.
//!
//! `--mutants` reintroduces each known bug in turn, and searches for up to a minute for a seed that detects it. It
//! prints one line per mutant, and exits with status 1 if any survives.

#![expect(clippy::unwrap_used, reason = "test code: the harness makes these values itself")]

use std::cell::Cell;
use std::collections::BTreeSet;
use std::io::{IsTerminal, stderr};
use std::num::NonZeroUsize;
use std::ops::Range;
use std::process::ExitCode;
use std::str::FromStr;
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use clap::Parser;
use gaggle_testkit::sim::minimise::{minimise, plan};
use gaggle_testkit::sim::{AppTally, Mutant, Options, Outcome, Scenario, Shape, Tally, run, seconds};

/// The same allocator as the server's. With the C library's, allocation takes a seventh of a run.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// How many outcomes per thread may wait to be reported.
const OUTCOMES_AHEAD: usize = 64;

thread_local! {
    /// The seed that this thread runs. In a release build a panic ends the process, so only its hook can name it.
    static SEED: Cell<u64> = const { Cell::new(0) };
}

/// Simulates clusters under faults.
#[expect(clippy::struct_excessive_bools, reason = "flags of a command")]
#[derive(Debug, Parser)]
struct Arguments {
    /// How many seeds: a hundred, or one week.
    #[arg(long)]
    seeds: Option<u64>,
    /// The first.
    #[arg(long, default_value_t = 0)]
    start: u64,
    /// How many seeds run at once [default: one per core].
    #[arg(long)]
    jobs: Option<NonZeroUsize>,
    /// Show the lines of runs that succeed, too.
    #[arg(long)]
    verbose: bool,
    /// How many of the last lines to show.
    #[arg(long, default_value_t = 300)]
    lines: usize,
    /// Show heartbeats among them.
    #[arg(long)]
    heartbeats: bool,
    /// Put a known bug back (a wrong name lists them).
    #[arg(long)]
    mutant: Option<Mutant>,
    /// Put every known bug back in turn, and print which seed finds it.
    #[arg(long)]
    mutants: bool,
    /// What happens: `drawn` faults, `put-back-alone`, `accidents`, `compaction`, or a `week` of operation.
    #[arg(long, default_value = "drawn")]
    scenario: Scenario,
    /// Simulate clusters of this shape only (a wrong name lists them).
    #[arg(long)]
    shape: Option<Shape>,
    /// So many people, besides those who write restricted posts.
    #[arg(long)]
    people: Option<u64>,
    /// Leave out the users who write restricted posts.
    #[arg(long)]
    no_members: bool,
    /// Give every seed apps. Otherwise a quarter of them have some.
    #[arg(long)]
    apps: bool,
    /// Of the faults that a seed draws, inflict these: numbers with commas, or `none`.
    #[arg(long)]
    faults: Option<Numbers>,
    /// Of the people that a seed draws, only these come.
    #[arg(long)]
    who: Option<Numbers>,
    /// People begin no calls after so many simulated seconds; the faults end a second before.
    #[arg(long)]
    until: Option<f64>,
    /// How many simulated seconds a day of the week has.
    #[arg(long, default_value_t = 3_600)]
    day: u64,
    /// Cut each failing seed down to what it needs to fail.
    #[arg(long)]
    minimise: bool,
    /// Go on after a failure.
    #[arg(long)]
    keep_going: bool,
}

/// A list of numbers on the command line.
#[derive(Debug, Clone)]
struct Numbers(BTreeSet<usize>);

impl FromStr for Numbers {
    type Err = std::num::ParseIntError;

    fn from_str(list: &str) -> Result<Self, Self::Err> {
        let numbers = list.split(',').filter(|number| *number != "none");
        numbers.map(str::parse).collect::<Result<_, _>>().map(Self)
    }
}

impl Arguments {
    /// The options for the run of this seed.
    fn options(&self, seed: u64) -> Options {
        let options = Options {
            mutant: self.mutant,
            scenario: self.scenario,
            shape: self.shape,
            people: self.people,
            members: !self.no_members,
            apps: self.apps,
            faults: self.faults.clone().map(|numbers| numbers.0),
            who: self.who.clone().map(|numbers| numbers.0),
            day: self.day * 1_000_000,
            ..Options::new(seed)
        };
        let options = if self.scenario == Scenario::Week { options.for_a_week() } else { options };
        match self.until {
            Some(until) => options.until(Duration::from_secs_f64(until).as_micros().try_into().unwrap()),
            None => options,
        }
    }
}

/// The command that replays a run.
fn command(options: &Options) -> String {
    let list = |numbers: &BTreeSet<usize>| match numbers.is_empty() {
        true => "none".to_owned(),
        false => numbers.iter().map(usize::to_string).collect::<Vec<_>>().join(","),
    };
    let mut command = format!("cargo run --release --example sim -- --start {} --seeds 1", options.seed);
    let mut add = |flag: &str, value: Option<String>| {
        if let Some(value) = value {
            command.push_str(&format!(" --{flag} {value}"));
        }
    };
    add("mutant", options.mutant.map(|mutant| mutant.name().to_owned()));
    add("scenario", (options.scenario != Scenario::Drawn).then(|| options.scenario.name().to_owned()));
    add("day", (options.scenario == Scenario::Week).then(|| format!("{}", options.day / 1_000_000)));
    add("shape", options.shape.map(|shape| shape.name().to_owned()));
    add("people", options.people.map(|people| people.to_string()));
    add("faults", options.faults.as_ref().map(list));
    add("who", options.who.as_ref().map(list));
    let until = options.calls_until;
    add("until", (until != Options::new(0).calls_until).then(|| format!("{}", until as f64 / 1e6)));
    if !options.members {
        command.push_str(" --no-members");
    }
    if options.apps {
        command.push_str(" --apps");
    }
    command
}

/// How long the search for one mutant may take.
const HUNT: Duration = Duration::from_secs(60);

/// Searches for a seed that detects each mutant, and prints the results.
#[expect(clippy::disallowed_methods, reason = "measures the simulator, decides nothing in it")]
fn hunt_mutants(start: u64) -> ExitCode {
    let mut survivors = 0;
    for mutant in Mutant::ALL {
        let begun = Instant::now();
        let found = mutant.hunt((start..).take_while(|_| begun.elapsed() < HUNT));
        let name = mutant.name();
        let seconds = begun.elapsed().as_secs_f64();
        match found {
            Some((seed, failure)) => {
                let failure: String =
                    failure.to_string().lines().next().unwrap_or_default().chars().take(100).collect();
                println!("{name:23} found by seed {seed:4} in {seconds:5.1} s: {failure}");
            }
            None => {
                println!("{name:23} LIVES after {seconds:.1} s");
                survivors += 1;
            }
        }
    }
    if survivors == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    if arguments.mutants {
        return hunt_mutants(arguments.start);
    }
    std::panic::set_hook(Box::new(|panic| eprintln!("seed {}: {panic}", SEED.get())));
    let count = arguments.seeds.unwrap_or(if arguments.scenario == Scenario::Week { 1 } else { 100 });
    let seeds = arguments.start..arguments.start + count;
    thread::scope(|scope| report(&arguments, count, run_seeds(scope, &arguments, seeds)))
}

/// Runs the seeds on threads, and yields their outcomes in order. The threads end when the iterator is dropped.
fn run_seeds<'scope>(
    scope: &'scope thread::Scope<'scope, '_>,
    arguments: &'scope Arguments,
    seeds: Range<u64>,
) -> impl Iterator<Item = (u64, Outcome)> {
    let jobs = arguments.jobs.or_else(|| thread::available_parallelism().ok()).map_or(1, usize::from);
    let (order, pending) = mpsc::sync_channel(OUTCOMES_AHEAD * jobs);
    // Seeds differ widely in length, so whichever thread is free takes the next.
    let queue = Arc::new(Mutex::new((seeds, order)));
    for queue in std::iter::repeat_n(queue, jobs) {
        let next = move || {
            let (seeds, order) = &mut *queue.lock().unwrap();
            let (sender, outcome) = mpsc::sync_channel(1);
            let seed = seeds.next()?;
            order.send((seed, outcome)).ok().map(|()| (seed, sender))
        };
        scope.spawn(move || {
            std::iter::from_fn(next).all(|(seed, sender)| sender.send(run_alone(arguments.options(seed))).is_ok())
        });
    }
    // A thread's panic ends the iterator, and the scope passes it on.
    pending.into_iter().map_while(|(seed, outcome)| Some((seed, outcome.recv().ok()?)))
}

/// Runs a seed on a new thread, which gets a new heap. On a used one, allocations are scattered and miss the CPU's cache.
fn run_alone(options: Options) -> Outcome {
    let work = || {
        SEED.set(options.seed);
        run(options)
    };
    thread::scope(|scope| scope.spawn(work).join()).unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Prints each failure and a summary. `seeds` is the total for the progress display.
fn report(arguments: &Arguments, seeds: u64, outcomes: impl Iterator<Item = (u64, Outcome)>) -> ExitCode {
    #[expect(clippy::disallowed_methods, reason = "measures the simulator, decides nothing in it")]
    let begun = Instant::now();
    let mut failures = 0_u64;
    let mut runs = 0_u64;
    let mut events = 0;
    let mut micros = 0;
    let mut longest = 0;
    let mut repaired = 0;
    let mut privacy = Tally::default();
    let mut private_runs = 0;
    let mut apps = AppTally::default();
    let mut app_runs = 0;
    for (seed, outcome) in outcomes {
        SEED.set(seed);
        let options = arguments.options(seed);
        runs += 1;
        if runs.is_multiple_of(100) && stderr().is_terminal() {
            eprint!("\r{runs} of {seeds} seeds, {failures} failed\r");
        }
        events += outcome.counts.events;
        micros += outcome.micros;
        privacy += outcome.privacy;
        private_runs += u64::from(outcome.privacy.restricted > 0);
        apps += outcome.apps;
        app_runs += u64::from(outcome.apps.notified > 0);
        longest = longest.max(outcome.healed_in);
        repaired += u64::from(outcome.counts.repaired > 0);
        for case in &outcome.lived {
            println!("{case}");
        }
        if outcome.failure.is_some() || arguments.verbose {
            show(arguments, &options, &outcome);
        }
        if outcome.failure.is_some() {
            failures += 1;
            if arguments.minimise {
                show_minimised(options);
            }
            if !arguments.keep_going {
                break;
            }
        }
    }
    println!("P13: replicas diverged and were repaired in {repaired} seeds");
    show_apps(apps, app_runs);
    show_privacy(privacy, private_runs);
    let seconds = begun.elapsed().as_secs_f64();
    println!(
        "{runs} seeds, {failures} failed; {:.1} seeds/s, {:.0} events/s, {:.0} simulated seconds a second; longest healing {:.1} s",
        runs as f64 / seconds,
        events as f64 / seconds,
        micros as f64 / 1e6 / seconds,
        longest as f64 / 1e6
    );
    if failures == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Prints what happened to apps.
fn show_apps(tally: AppTally, runs: u64) {
    let AppTally { timeouts, expired, abandoned, toggles, kept_ids, notified, late, changed_ids, missed } = tally;
    if runs > 0 {
        println!(
            "P11: apps checked in {runs} seeds; {timeouts} timeouts, {expired} returned writes, {abandoned} abandoned posts \
             stored; {toggles} toggles decided; {kept_ids} ids kept against an earlier entry, {changed_ids} allowed to \
             change; {notified} notifications, {late} late, {missed} allowed to be missed"
        );
    }
}

/// Prints how many cases of each kind the checker for P12 has examined.
fn show_privacy(tally: Tally, runs: u64) {
    let Tally { restricted, permitted, streamed, withheld, required, unjudged, commands, .. } = tally;
    if runs > 0 {
        println!(
            "P12: {restricted} restricted posts in {runs} seeds; permitted {permitted} times in responses ({required} \
             required) and {streamed} in streams; withheld {withheld} times; \
             {unjudged} follows not judged; {commands} commands"
        );
    }
}

/// Replays a seed with tracing, and prints the trace and the result.
fn show(arguments: &Arguments, options: &Options, outcome: &Outcome) {
    let lines = match (arguments.verbose, arguments.minimise) {
        (true, _) => arguments.lines,
        // The trace of the minimised run follows, and is more useful.
        (false, true) => 0,
        (false, false) => arguments.lines.min(60),
    };
    let again = run(Options { trace: lines, heartbeats: arguments.heartbeats, ..options.clone() });
    for line in &again.trace {
        println!("{line}");
    }
    let seed = options.seed;
    println!("seed {seed}: {:?}", outcome.counts);
    if let Some(failure) = &outcome.failure {
        println!("seed {seed} FAILED {failure}");
        println!("replay: {} --verbose", command(options));
    }
}

/// Substrings of the trace lines that show what a fault did.
const FAULT_MARKERS: &[&str] = &[
    " FAULT ",
    " UNDO ",
    " HEAL",
    " dies",
    " is drained",
    " is stopped",
    " goes on",
    " vanishes",
    " is put back ",
    "'s clocks ",
];

/// Minimises a failing run, and prints the faults that remain and the command that replays them.
fn show_minimised(options: Options) {
    let (faults, people) = plan(&options);
    let Some(found) = minimise(options) else { return };
    let (faults_left, people_left) = plan(&found.options);
    println!(
        "minimised in {} runs: {} of {} faults, {} of {} people, calls until {}",
        found.runs,
        faults_left.len(),
        faults.len(),
        people_left.len(),
        people.len(),
        seconds(found.options.calls_until)
    );
    // The plan names only the kind of each fault. The trace also shows its victim.
    let again = run(Options { trace: usize::MAX, ..found.options.clone() });
    for line in again.trace.iter().filter(|line| FAULT_MARKERS.iter().any(|word| line.contains(word))) {
        println!("  {line}");
    }
    if let Some(failure) = again.failure {
        println!("  FAILED {failure}");
    }
    println!("replay: {} --verbose", command(&found.options));
}
