//! Injects faults into a cluster of real processes while users post and read: partitions, packet loss and delay, full
//! disks, wrong clocks, and two faults at once.
//!
//! Without arguments, each fault is injected once, which is what `.ci/run --all` does. Arguments select longer runs:
//!
//! ```text
//! cargo test --release --test chaos -- partition --times 50
//! cargo test --release --test chaos -- random --times 1000 --seed 7
//! ```
//!
//! The program re-executes itself in its own network and mount namespaces, so it cannot harm the machine or leave
//! anything behind. Faults that the machine does not support are reported as skipped. See `docs/design/testing.md`.

#![expect(clippy::unwrap_used, reason = "test code: what fails here fails the test")]
#![expect(clippy::expect_used, reason = "test code: what fails here fails the test")]

mod delay;
mod fault;
mod network;
mod reader;
mod sandbox;

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Parser, ValueEnum};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};
use tokio::time::{Instant, sleep};

use fault::{Fault, Laboratory};
use gaggle_testkit::processes::{History, Load};
use reader::Readers;

/// The number of users who post.
const AUTHORS: usize = 16;
/// The pause between two steps. The `random` plan uses a random fraction of it.
const REST: Duration = Duration::from_millis(500);
/// The `random` plan tries to combine two faults in one of this many steps.
const TWO_AT_ONCE: usize = 4;

/// Flags that test runners pass to every test binary. They are ignored here.
const TEST_FLAGS: [&str; 2] = ["--exact", "--nocapture"];

/// Which faults to inject.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Plan {
    /// Every fault in turn
    All,
    /// Faults at random, some two at a time
    Random,
    #[value(skip)]
    One(Fault),
}

#[derive(Debug, Parser)]
#[command(about = "Breaks networks, disks and clocks of a cluster while people post and read")]
struct Arguments {
    /// all, random, or one fault: kill, kill-relay, kill-director, stop, host, partition, loss, delay, disk, clock
    #[arg(default_value = "all")]
    plan: String,
    /// How many faults [default: 10; with all, each once]
    #[arg(long)]
    times: Option<usize>,
    /// For random: draws the same faults again
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

impl Arguments {
    fn plan(&self) -> Result<Plan, String> {
        Plan::from_str(&self.plan, false).or_else(|_| Fault::from_str(&self.plan, false).map(Plan::One))
    }
}

/// Faults that were injected at the same time.
struct Injected {
    faults: Vec<Fault>,
    from: Instant,
    until: Instant,
}

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().collect();
    let has = |flag: &str| words.iter().any(|word| word == flag);
    if has("--list") {
        // cargo-nextest asks every test program for its tests, and then for those that are ignored.
        if !has("--ignored") {
            println!("all: test");
        }
        return ExitCode::SUCCESS;
    }
    let arguments = Arguments::parse_from(words.iter().filter(|word| !TEST_FLAGS.contains(&word.as_str())));
    let Ok(plan) = arguments.plan() else {
        // `cargo test NAME` gives the name of a test to every test program.
        println!("0 tests: no fault is called {}", arguments.plan);
        return ExitCode::SUCCESS;
    };
    if let Err(why) = sandbox::enter() {
        println!("SKIPPED: everything but kills and stops, because this machine gives no namespaces: {why}");
    }
    let possible: Vec<Fault> = Fault::value_variants().iter().copied().filter(|fault| is_possible(*fault)).collect();
    let faults = match plan {
        Plan::One(fault) => vec![fault],
        Plan::All | Plan::Random => possible.clone(),
    };
    if !faults.iter().all(|fault| possible.contains(fault)) {
        return ExitCode::FAILURE;
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    runtime.block_on(run(schedule(plan, &arguments, &faults), &faults));
    ExitCode::SUCCESS
}

fn is_possible(fault: Fault) -> bool {
    match fault.obstacle() {
        None => true,
        Some(why) => {
            println!("SKIPPED: {fault:?}: {why}");
            false
        }
    }
}

/// A pause, followed by one or two simultaneous faults.
struct Step {
    rest: Duration,
    faults: Vec<Fault>,
    /// Selects the victim and the variant of each fault.
    turn: usize,
}

fn schedule(plan: Plan, arguments: &Arguments, faults: &[Fault]) -> Vec<Step> {
    let mut random = ChaCha8Rng::seed_from_u64(arguments.seed);
    let mut draw = |count: usize| usize::try_from(random.next_u32()).unwrap() % count;
    let step = |number: usize| match plan {
        Plan::One(fault) => Step { rest: REST, faults: vec![fault], turn: number },
        Plan::All => Step { rest: REST, faults: vec![faults[number % faults.len()]], turn: number / faults.len() },
        Plan::Random => {
            let one = faults[draw(faults.len())];
            let other = faults[draw(faults.len())];
            let rest = REST / [1, 2, 5, 10][draw(4)];
            let is_double = draw(TWO_AT_ONCE) == 0 && one.can_join(other);
            Step { rest, faults: if is_double { vec![one, other] } else { vec![one] }, turn: number }
        }
    };
    let times = arguments.times.unwrap_or(if plan == Plan::All { faults.len() } else { 10 });
    (0..times).map(step).collect()
}

async fn run(steps: Vec<Step>, faults: &[Fault]) {
    let laboratory = Laboratory::start(faults).await;
    let load = Load::start(&laboratory.cluster, AUTHORS).await;
    let readers = Readers::start(&laboratory.cluster, AUTHORS);
    let times = steps.len();
    let mut injected = Vec::new();
    for (number, Step { rest, faults, turn }) in (1..).zip(steps) {
        sleep(rest).await;
        load.wait_for_posts(2 * AUTHORS).await;
        let from = Instant::now();
        let what = laboratory.inject(&faults, turn).await;
        laboratory.wait_healthy().await;
        println!("{number}/{times} {what}: healthy after {:.1?}", from.elapsed());
        // A client's pause can be measured only once it has ended, so wait for new posts.
        load.wait_for_posts(2 * AUTHORS).await;
        injected.push(Injected { faults, from, until: Instant::now() });
    }
    let reads = readers.finish().await;
    let (history, authors) = load.stop().await;
    print_pauses(&history, &injected);
    reader::check_hosts(&laboratory.cluster, &history, &authors).await;
    let posts = history.0.len();
    println!("{posts} posts, each delivered once by a feed and shown once by every host; {reads} reads missed nothing");
}

/// Prints, for each kind of fault, percentiles of the longest time that a client waited for a response.
fn print_pauses(history: &History, injected: &[Injected]) {
    println!("{:<28} {:>5} {:>9} {:>9} {:>9}", "FAULT", "TIMES", "P50 ms", "P99 ms", "WORST ms");
    let kinds: BTreeSet<&Vec<Fault>> = injected.iter().map(|injected| &injected.faults).collect();
    for kind in kinds {
        let of_kind = injected.iter().filter(|injected| injected.faults == *kind);
        let mut pauses: Vec<Duration> =
            of_kind.map(|injected| history.longest_pause(injected.from, injected.until)).collect();
        pauses.sort_unstable();
        let percent = |percent: usize| pauses[(pauses.len() * percent).div_ceil(100) - 1].as_secs_f64() * 1000.0;
        let name = kind.iter().map(|fault| format!("{fault:?}")).collect::<Vec<_>>().join(" and ");
        println!("{name:<28} {:>5} {:>9.1} {:>9.1} {:>9.1}", pauses.len(), percent(50), percent(99), percent(100));
    }
}
