//! The property of federation: once messages flow again, two sites agree, whatever was late, repeated or refused.
//!
//! Both sites are real engines and gateways, on one thread in virtual time. A seed chooses the users' acts and the faults.
//! It [replays](replay) exactly, and a failure prints its whole trace.
//! `docs/design/testing.md` lists the environment variables.

mod absence;
mod checks;
mod cut_off;
mod healthy;
mod host;
mod network;
mod options;
mod other_programs;
mod replay;
mod users;
mod world;

use std::panic::{AssertUnwindSafe, catch_unwind};

use options::{Options, variable};
use replay::Replay;
use users::Community;
use world::World;

const TEST: &str = "two_sites::two_sites_agree_once_messages_flow_again";
/// As for a main thread.
const STACK_BYTES: usize = 8 << 20;

/// Runs a script that returns the remaining problems, and writes its trace to standard error.
fn simulate(seed: u64, options: Options, script: fn(&mut World) -> Vec<String>) {
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(move || {
        let mut world = World::new(seed, options);
        let problems =
            catch_unwind(AssertUnwindSafe(|| script(&mut world))).unwrap_or_else(|_| vec!["a panic".to_owned()]);
        eprintln!("--- seed {seed}: {:?}\n{}", world.options, world.trace.text());
        problems.iter().for_each(|problem| eprintln!("seed {seed} fails: {problem}"));
        problems.is_empty()
    });
    assert!(thread.unwrap().join().unwrap());
}

fn act_at_random(world: &mut World) -> Vec<String> {
    let mut community = Community::join(world);
    world.start_faults();
    for _ in 0..world.options.steps {
        world.change_faults();
        community.act(world);
        let pause = world.dice.below(world.options.pause_ms);
        world.pass(pause);
    }
    world.end_faults();
    checks::all(world, &mut community)
}

/// Runs the script of the test with this name on three hosts.
fn run_script(test: &str, script: fn(&mut World) -> Vec<String>) {
    if let Some(seed) = replay::own_seed() {
        return simulate(seed, cut_off::options(), script);
    }
    let run = Replay::build().run(&format!("two_sites::{test}"), 0);
    println!("{}", run.report);
    assert!(run.has_passed);
}

#[test]
fn most_hosts_lose_nothing_that_is_meant_for_one_that_is_cut_off() {
    run_script("most_hosts_lose_nothing_that_is_meant_for_one_that_is_cut_off", cut_off::run);
}

#[test]
fn the_retry_of_a_boost_at_a_host_that_is_behind_does_not_widen_it() {
    run_script("the_retry_of_a_boost_at_a_host_that_is_behind_does_not_widen_it", cut_off::retried_boost);
}

#[test]
fn forwarded_activities_reports_and_votes_survive_a_partition() {
    run_script("forwarded_activities_reports_and_votes_survive_a_partition", other_programs::run);
}

#[test]
fn a_forwarded_edit_arrives_when_the_cache_of_its_server_expires() {
    run_script("a_forwarded_edit_arrives_when_the_cache_of_its_server_expires", other_programs::cached_edits);
}

#[test]
fn reading_a_new_notification_at_another_host_stores_nothing() {
    run_script("reading_a_new_notification_at_another_host_stores_nothing", healthy::reads);
}

#[test]
fn the_first_write_after_a_link_is_cut_crosses_promptly() {
    run_script("the_first_write_after_a_link_is_cut_crosses_promptly", healthy::cut_link);
}

#[test]
fn nobody_notices_a_host_that_is_away_for_a_month() {
    run_script("nobody_notices_a_host_that_is_away_for_a_month", absence::run);
}

#[test]
fn two_sites_agree_once_messages_flow_again() {
    if let Some(seed) = replay::own_seed() {
        return simulate(seed, Options::of(seed), act_at_random);
    }
    let replay = Replay::build();
    let first = variable::<u64>("FIRST", 0);
    let fails = |&seed: &u64| {
        let run = replay.run(TEST, seed);
        if !run.has_passed || variable("TRACE", 0) == 1 {
            println!("{}", run.report);
        }
        println!("ran seed {seed}");
        if seed < first + variable::<u64>("REPLAYS", 1) {
            let again = replay.run(TEST, seed).report;
            let difference = run.report.lines().zip(again.lines()).find(|(first, second)| first != second);
            assert_eq!(difference, None, "seed {seed} does not replay");
        }
        !run.has_passed
    };
    let failed = Vec::from_iter((first..first + variable::<u64>("SEEDS", 4)).filter(fails));
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
}
