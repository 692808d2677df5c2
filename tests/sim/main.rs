//! Checks the guarantees on simulated clusters under faults, over many seeds. Each seed replays exactly.

use gaggle_testkit::sim::{AppBug, AppTally, Mutant, Options, Scenario, Tally, run};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The options for a seed. Only a few seeds get members (users who write restricted posts), which make a run slow.
fn options(seed: u64) -> Options {
    Options { members: seed % 12 == 1, ..Options::new(seed) }
}

/// The command that replays a seed.
fn replay(seed: u64) -> String {
    let flag = if options(seed).members { "" } else { " --no-members" };
    format!("cargo run --release --example sim -- --seeds 1 --verbose --start {seed}{flag}")
}

/// Runs the seeds, and panics with the trace of the first that fails. Together, the seeds must exercise every kind of
/// case that the checkers for P11 and P12 count, or passing would prove little.
fn assert_guarantees_hold(seeds: std::ops::Range<u64>) {
    let mut tally = Tally::default();
    let mut apps = AppTally::default();
    let mut repaired = 0;
    for seed in seeds {
        let _guard = PrintSeedOnPanic(seed);
        let outcome = run(options(seed));
        tally += outcome.privacy;
        apps += outcome.apps;
        repaired += outcome.counts.repaired;
        let failure = outcome.failure.map(|failure| {
            let lines = run(Options { trace: 150, ..options(seed) }).trace.join("\n");
            format!("seed {seed} {failure}\nlast lines:\n{lines}\nreplay: {}", replay(seed))
        });
        assert!(failure.is_none(), "{}", failure.unwrap_or_default());
    }
    assert!(repaired > 0, "no seed needed a repair");
    let Tally { restricted, permitted, streamed, withheld, required, unjudged, commands, .. } = tally;
    let narrow = [tally.kept_for_members, tally.kept_from_visitors, tally.private_boosts];
    let cases = [restricted, permitted, streamed, withheld, required, commands];
    assert!(cases.iter().chain(&narrow).all(|count| *count >= 20) && unjudged <= permitted / 100, "{tally:?}");
    let AppTally { timeouts, expired, abandoned, toggles, kept_ids, notified, late, changed_ids: _, missed } = apps;
    let cases = [timeouts, expired, abandoned, toggles, kept_ids, notified, late];
    assert!(cases.iter().all(|count| *count > 0) && missed <= notified / 100, "{apps:?}");
}

/// Prints the seed during unwinding, so that a panic inside the node can be replayed too.
struct PrintSeedOnPanic(u64);

impl Drop for PrintSeedOnPanic {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("seed {} failed; replay it: {}", self.0, replay(self.0));
        }
    }
}

#[test]
fn guarantees_hold_in_the_first_seed_range() {
    assert_guarantees_hold(0..150);
}

#[test]
fn guarantees_hold_in_the_second_seed_range() {
    assert_guarantees_hold(1_000..1_100);
}

/// In the first seed, a salvaged message arrives late. In the second, the only copy of the recipient's account is lost.
#[test]
fn polling_misses_nothing_after_a_store_is_replaced() {
    for seed in [1_326, 1_826] {
        assert_eq!(run(Options { members: false, apps: true, ..Options::new(seed) }).failure, None, "seed {seed}");
    }
}

#[test]
fn rollback_while_peers_are_down_keeps_guarantees_without_repair() {
    for seed in 0..40 {
        let outcome = run(Options { scenario: Scenario::PutBackAlone, ..Options::new(seed) });
        assert_eq!((outcome.failure, outcome.counts.repaired), (None, 0), "seed {seed}");
    }
}

#[test]
fn compaction_changes_no_result_and_survives_an_old_backup() {
    let mut cutoffs = 0;
    let mut partial = 0;
    for seed in 0..24 {
        let outcome = run(Options { scenario: Scenario::Compaction, ..Options::new(seed) });
        assert_eq!(outcome.failure, None, "seed {seed}");
        let counts = outcome.counts;
        cutoffs += counts.cutoffs;
        partial += usize::from(counts.cutoffs > 0 && counts.deletes > 0 && counts.partial_reads > 0);
    }
    assert!(cutoffs >= 10, "{cutoffs}");
    assert!(partial >= 2, "only {partial} hosts got deletes and cutoffs in a partial snapshot");
}

#[test]
#[ignore = "slow: searches for mutants"]
fn the_mutant_that_omits_cutoffs_diverges() {
    let mutated = |seed| run(Options { mutant: Some(Mutant::OmitsCutoffs), ..Options::new(seed) }).failure;
    assert_eq!((0..80).find_map(mutated).map(|failure| failure.breach.promise.to_string()).as_deref(), Some("P5"));
}

/// `sim --scenario week` runs it with longer days.
#[test]
fn a_week_of_operation_shows_users_no_error() {
    let outcome = run(Options::new(0).for_a_week());
    outcome.lived.iter().for_each(|case| println!("{case}"));
    assert_eq!(outcome.failure, None);
}

#[test]
fn the_same_seed_gives_an_identical_run() {
    for options in [options(1), Options { apps: true, ..options(2) }] {
        assert_eq!(run(options.clone()), run(options.clone()), "{options:?}");
    }
}

/// The most seeds to try for one mutant. Some mutants show so rarely that they need a few hundred.
const SEEDS_PER_MUTANT: u64 = 1_000;

fn surviving(mutants: &[Mutant]) -> Vec<Mutant> {
    mutants.iter().copied().filter(|mutant| mutant.hunt(0..SEEDS_PER_MUTANT).is_none()).collect()
}

#[test]
#[ignore = "slow: searches for mutants"]
fn every_mutant_of_the_first_half_is_found() {
    assert_eq!(surviving(&Mutant::ALL[..9]), []);
}

#[test]
#[ignore = "slow: searches for mutants"]
fn every_mutant_of_the_second_half_is_found() {
    assert_eq!(surviving(&Mutant::ALL[9..26]), []);
}

#[test]
#[ignore = "slow: searches for mutants"]
fn each_mutant_for_apps_breaks_the_rule_that_its_mechanism_serves() {
    for (bug, rule) in [
        (AppBug::NoLease, "the last acknowledged act has lost"),
        (AppBug::NoQueue, "the last acknowledged act has lost"),
        (AppBug::LateWins, "the last acknowledged act has lost"),
        (AppBug::SkipsRepeats, "the last acknowledged act has lost"),
        (AppBug::IgnoresKeys, "exists more than once"),
        (AppBug::NoCheckpoint, "has missed the notification"),
        (AppBug::UnmarkedResend, "has lost the id"),
    ] {
        let found = Mutant::App(bug).hunt(0..SEEDS_PER_MUTANT);
        assert!(found.as_ref().is_some_and(|(_, failure)| failure.breach.what.contains(rule)), "{bug:?}: {found:?}");
    }
}

#[test]
#[ignore = "slow: searches for mutants"]
fn every_leak_is_found_as_a_breach_of_p12() {
    for mutant in Mutant::ALL.iter().filter(|mutant| matches!(mutant, Mutant::Leak(_))) {
        let failure = (0..100).find_map(|seed| run(Options { mutant: Some(*mutant), ..Options::new(seed) }).failure);
        assert_eq!(failure.map(|failure| failure.breach.promise.to_string()).as_deref(), Some("P12"), "{mutant:?}");
    }
}
