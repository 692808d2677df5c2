//! The property of federation: once messages flow again, two sites agree, whatever was late, repeated or refused.
//!
//! Both sites are real engines and gateways, on one thread in virtual time. A seed chooses the users' acts and the faults.
//! Keys and ids stay random, so a seed may take another course when it is run again; a failure prints its whole trace.
//! `docs/design/testing.md` lists the environment variables.

mod checks;
mod host;
mod network;
mod options;
mod users;
mod world;

use std::panic::{AssertUnwindSafe, catch_unwind};

use options::{Options, variable};
use users::Community;
use world::World;

/// As for a main thread.
const STACK_BYTES: usize = 8 << 20;

/// Returns whether the seed passes.
fn simulate(seed: u64) -> bool {
    let mut world = World::new(seed, Options::of(seed));
    let run = AssertUnwindSafe(|| {
        let mut community = Community::join(&mut world);
        world.start_faults();
        for _ in 0..world.options.steps {
            world.change_faults();
            community.act(&mut world);
            let pause = world.dice.below(world.options.pause_ms);
            world.pass(pause);
        }
        world.end_faults();
        checks::all(&mut world, &mut community)
    });
    let problems = catch_unwind(run).unwrap_or_else(|_| vec!["a panic".to_owned()]);
    if !problems.is_empty() || variable("TRACE", 0) == 1 {
        println!("--- seed {seed}: {:?}\n{}", world.options, world.trace.text());
    }
    problems.iter().for_each(|problem| println!("seed {seed} fails: {problem}"));
    println!("ran seed {seed}: {} deliveries in {} ms", world.network.deliveries.len(), world.trace.now_ms);
    problems.is_empty()
}

#[test]
fn two_sites_agree_once_messages_flow_again() {
    let first: u64 = variable("FIRST", 0);
    let fails = |&seed: &u64| {
        // A gateway attaches its clock to its thread.
        let thread = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(move || simulate(seed));
        !thread.unwrap().join().unwrap_or(false)
    };
    let failed = Vec::from_iter((first..first + variable::<u64>("SEEDS", 4)).filter(fails));
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
}
