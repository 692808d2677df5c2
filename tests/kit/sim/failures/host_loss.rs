//! Measures how soon other hosts detect that a host with clients has lost power. `--nocapture` prints the times.

use std::collections::BTreeSet;

use gaggle_engine::wire::client::HostStatus;

use crate::sim::dice::SeededRng;
use crate::sim::world::World;
use crate::sim::{Options, Shape};

const SEEDS: u64 = 40;

/// The hosts, as a running process sees them.
fn hosts_seen_by(world: &mut World, proc: usize) -> Option<Vec<HostStatus>> {
    let now = world.now(proc);
    Some(world.procs[proc].node.as_mut()?.cluster_status(now).hosts)
}

/// Powers off the busiest host, and returns the milliseconds until all processes consider it down. The network loses
/// `lost` of 1,000 datagrams.
fn detection_ms(seed: u64, lost: u64) -> u64 {
    let shape = Some(Shape::Spread);
    let faults = Some(BTreeSet::new());
    let mut world = World::new(Options { shape, faults, people: Some(3), members: false, ..Options::new(seed) });
    world.faults.distance = 0;
    world.faults.lost = lost;
    let lost_at = SeededRng::new(seed).between(4_000_000, 5_000_000);
    while world.step(lost_at) {}
    let hosts = hosts_seen_by(&mut world, 0).unwrap();
    let (victim, _) = hosts.iter().enumerate().max_by_key(|(_, host)| host.sessions).unwrap();
    assert!(hosts[victim].sessions > 0 && hosts[victim].up, "seed {seed}: {hosts:?}");
    world.faults.dark.insert(victim);
    world.kill_host(victim);
    let mut ms = 0;
    for proc in 0..world.procs.len() {
        while hosts_seen_by(&mut world, proc).is_some_and(|hosts| hosts[victim].up) {
            ms += 1;
            while world.step(lost_at + ms * 1_000) {}
            assert!(world.failure.is_none() && ms < 10_000, "seed {seed}: {:?}", world.failure);
        }
    }
    ms
}

/// The timeout is 150 ms after the last heartbeat, which the network may delay by 30 ms. Losses lengthen it.
#[test]
fn every_process_soon_knows_that_a_host_is_down() {
    for (lost, median_max, worst_max) in [(0, 145, 185), (50, 160, 600)] {
        let mut times: Vec<u64> = (0..SEEDS).map(|seed| detection_ms(seed, lost)).collect();
        times.sort_unstable();
        let median = times[times.len() / 2];
        let worst = times[times.len() - 1];
        println!("{lost} of 1,000 lost: median {median} ms, worst {worst} ms, all {times:?}");
        // Rarely, losses have taught a host so long a timeout that only the limit of all timeouts applies.
        let outliers = times.iter().filter(|time| **time > worst_max).count();
        assert!(median <= median_max && outliers <= usize::from(lost > 0) && worst <= 2_000);
    }
}
