//! Seeded runs of uploads, posts and collection under crashes, partitions and disk faults.
//!
//! After every step, no acknowledged copy of a served file may be gone. At the end the faults stop, and every disk must
//! come to hold exactly the needed files. Each seed runs again with hosts that change to a bucket at different times.
//! Twice in a run, all hosts start with empty or rolled-back stores, which must not delete any later copy.
//! `GAGGLE_FILES_SEEDS=N` runs more seeds.

use std::collections::BTreeSet;
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};

use super::world::{BUCKET, HOSTS, Mutant, Stores, World};
use gaggle_base::convert::to_usize;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_engine::replica::trim::RetentionLimits;
use gaggle_engine::service;
use gaggle_engine::service::Write;
use gaggle_engine::social::posts::uploads;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;

const SEEDS: u64 = 40;
const STEPS: usize = 300;
/// The most seeds that it may take to catch a mutant.
const MUTANT_SEEDS: u64 = 2_000;

/// Where files are kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Storage {
    Disks,
    /// Hosts change to the bucket one by one, and move their files into it.
    Mixed,
}

struct Run {
    world: World,
    random: ChaCha8Rng,
    /// The side of the partition that each host is on.
    sides: [usize; HOSTS],
    /// The uploads that are stored and have no record yet, each with its gateway's host.
    unrecorded: Vec<(usize, usize)>,
    /// The acknowledged uploads.
    recorded: Vec<usize>,
    posts: Vec<PostId>,
    /// One disk fails in a run: two copies survive no more.
    has_had_disk_fault: bool,
    /// A host with a new disk rejects attachments until it has caught up.
    catching_up: Option<usize>,
    /// What the hosts did, for the report of a failure.
    trace: Vec<String>,
}

impl Run {
    fn below(&mut self, end: usize) -> usize {
        to_usize(self.random.next_u32()) % end
    }

    /// The index of one of the last three items of a list with this length.
    fn recent(&mut self, length: usize) -> Option<usize> {
        length.checked_sub(1 + self.below(3))
    }

    fn step(&mut self) {
        let host = self.below(HOSTS);
        let other = (host + 1 + self.below(HOSTS - 1)) % HOSTS;
        let is_linked = self.sides[host] == self.sides[other];
        self.world.wait(Duration::from_secs(1));
        let roll = self.below(100);
        self.trace.push(format!("event {roll} at h{host}, with h{other}, sides {:?}", self.sides));
        match roll {
            0..30 if self.catching_up != Some(host) => self.act(host, is_linked.then_some(other)),
            30..40 if is_linked => self.world.replicate(other, host, 1),
            40..58 if is_linked => self.world.replicate(other, host, usize::MAX),
            58..63 if is_linked => self.world.repair(host, other),
            63..75 if self.world.hosts[host].round.is_none() => self.world.propose(host),
            63..85 => {
                let reachable = (0..HOSTS).filter(|other| self.sides[*other] == self.sides[host]);
                reachable.for_each(|other| self.world.ask(host, other));
            }
            85..87 => self.world.advance(host),
            87..91 => self.complete_round(host),
            91..95 => self.wait_long(),
            95..97 => self.sides = [0, self.below(2), self.below(3) / 2],
            97 => self.sides = [0; HOSTS],
            98 => self.crash(host),
            99 if !self.has_had_disk_fault => self.fail_disk(host),
            _ => {}
        }
        let world = &self.world;
        self.catching_up
            .take_if(|host| world.hosts.iter().all(|other| world.hosts[*host].held().covers(&other.held())));
    }

    /// Runs a host's second round without disturbance, after the pause in which reachable hosts exchange their entries.
    fn complete_round(&mut self, host: usize) {
        if self.world.hosts[host].round.is_some() {
            let reachable: Vec<_> = (0..HOSTS).filter(|other| self.sides[*other] == self.sides[host]).collect();
            reachable.iter().for_each(|other| self.world.replicate(*other, host, usize::MAX));
            reachable.iter().for_each(|other| self.world.replicate(host, *other, usize::MAX));
            self.world.confirm(host, &reachable);
            self.world.finish(host);
        }
    }

    /// Does what an operator does, now and then.
    fn reconfigure(&mut self) {
        let host = self.below(HOSTS);
        if self.below(30) == 0 {
            self.trace.push(format!("h{host} gets the bucket, or moves its files"));
            if std::mem::replace(&mut self.world.hosts[host].has_bucket, true) {
                self.world.move_to_bucket(host);
            }
        }
    }

    /// Does what users do. Hosts reject many of these requests, for lack of the upload or the post.
    fn act(&mut self, host: usize, peer: Option<usize>) {
        let upload = self.recent(self.recorded.len()).map(|at| self.recorded[at]);
        let post = self.recent(self.posts.len()).map(|at| self.posts[at].clone());
        let roll = self.below(20);
        self.trace
            .push(format!("  action {roll}, upload {upload:?}, post {:?}", post.as_ref().map(|post| &post.request)));
        let op = match (roll, upload, post) {
            (0..3, _, _) => {
                let hosts = [host].into_iter().chain(peer).collect::<Vec<_>>();
                let content = self.below(4);
                return self.unrecorded.push((host, self.world.store(&hosts, content.try_into().unwrap())));
            }
            (3..7, _, _) => {
                let Some((host, upload)) = self.unrecorded.pop() else { return };
                let written = self.world.request(host, self.world.describe(upload));
                return self.recorded.extend(written.map(|_| upload));
            }
            (7..10, Some(upload), _) => return self.posts.extend(self.world.request(host, self.world.post(upload))),
            (10, Some(upload), _) => return self.world.change(host, upload),
            (11..14, Some(upload), _) => self.world.end(upload),
            (14, Some(upload), Some(post)) => self.world.edit(post, upload),
            (15, Some(upload), _) => self.world.avatar(upload),
            (16..19, _, Some(post)) => Operation::delete(post),
            (19, _, _) => {
                let keep = RetentionLimits { since: Hlc::ZERO, posts: Some(1), rows_min: 1 };
                return drop(self.world.write(host, Write::Trim(keep)));
            }
            (_, _, _) => return,
        };
        let _ = self.world.request(host, op);
    }

    /// Lets a grace period pass, or the lifetime of uploads. Requests and rounds have timed out by then.
    fn wait_long(&mut self) {
        (0..HOSTS).for_each(|host| self.crash(host));
        let hours = [2, 2, 23, 26][self.below(4)];
        self.world.wait(Duration::from_secs(hours * 3_600));
    }

    /// A host forgets what it was doing.
    fn crash(&mut self, host: usize) {
        self.unrecorded.retain(|(gateway, _)| *gateway != host);
        self.world.hosts[host].round = None;
    }

    fn fail_disk(&mut self, host: usize) {
        self.has_had_disk_fault = true;
        if self.below(2) == 0 {
            return self.world.damage(host);
        }
        self.crash(host);
        // Every round is connected to the host, and fails with it.
        self.world.hosts.iter_mut().for_each(|host| host.round = None);
        self.world.lose_disk(host);
        self.catching_up = Some(host);
    }

    /// Takes a snapshot of all stores at a quiet time, and returns it with its date.
    fn snapshot(&mut self) -> (Stores, Wall) {
        let stores = self.world.stores();
        self.wait_long();
        (stores, self.world.clock(0))
    }

    /// Collects with earlier stores, and then brings the real ones back.
    fn roll_back(&mut self, (stores, taken): (Stores, Wall)) -> Result<(), String> {
        self.wait_long();
        let real = self.world.stores();
        let before = self.world.copies();
        self.world.start_with(stores);
        self.world.converge();
        // The steady clock is rolled back too, so nothing has expired since.
        self.world.measured = taken;
        (0..HOSTS).for_each(|host| self.world.collect(host));
        self.world.measured = Wall(u64::MAX);
        self.world.start_with(real);
        match before.difference(&self.world.copies()).find(|(_, _, stored)| *stored >= taken) {
            Some(lost) => Err(format!("stores from {taken:?} have deleted {lost:?}")),
            None => self.world.check(),
        }
    }

    /// Ends the faults, and lets repair and collection finish.
    fn heal(&mut self) -> Result<(), String> {
        self.world.converge();
        self.world.accept_strays();
        for _ in 0..2 {
            (0..HOSTS * HOSTS).for_each(|pair| self.world.repair(pair / HOSTS, pair % HOSTS));
            self.world.wait(limits::DAY * 2);
            (0..HOSTS).for_each(|host| self.world.collect(host));
            self.world.check()?;
        }
        let world = &self.world;
        let digest = |host: usize| service::store_state(&world.hosts[host].rows).digest;
        let existing: BTreeSet<_> = world
            .uploads
            .iter()
            .map(|upload| upload.hash)
            .filter(|hash| (0..=BUCKET).any(|holder| world.holds(holder, *hash)))
            .collect();
        for (number, host) in world.hosts.iter().enumerate() {
            assert_eq!(digest(number), digest(0));
            let needed = uploads::needed(&host.rows, &[], world.clock(number));
            let mut stored = host.disk.keys().chain(world.bucket.iter().map(|object| &object.hash));
            if let Some(hash) = stored.find(|hash| !needed.contains_key(hash)) {
                return Err(format!("h{number} or the bucket keeps the unused file {hash:?}"));
            }
            // A file may be gone if its only copy was on the disk that failed. `check` allows no other loss.
            if let Some(hash) =
                needed.keys().find(|hash| existing.contains(hash) && !world.holds(world.holder(number), **hash))
            {
                return Err(format!("h{number} has not repaired {hash:?}"));
            }
        }
        Ok(())
    }
}

/// Returns the number of files that were collected during the faults.
fn simulate(seed: u64, storage: Storage, mutant: Option<Mutant>) -> Result<usize, String> {
    let mut run = Run {
        world: World::new(mutant),
        random: ChaCha8Rng::seed_from_u64(seed),
        sides: [0; HOSTS],
        unrecorded: Vec::new(),
        recorded: Vec::new(),
        posts: Vec::new(),
        has_had_disk_fault: false,
        catching_up: None,
        trace: Vec::new(),
    };
    let mut snapshot = (Stores::default(), Wall(0));
    for step in 0..STEPS {
        if step == STEPS / 2 {
            run.roll_back(snapshot)?;
            snapshot = run.snapshot();
        }
        if storage == Storage::Mixed {
            run.reconfigure();
        }
        run.step();
        run.world.check().map_err(|reason| format!("step {step}: {reason}\n{}", run.trace.join("\n")))?;
    }
    let collected = run.world.collected;
    run.roll_back(snapshot)?;
    run.heal()?;
    run.world.request(0, Operation::set_account(Collection::Suspend, "ann", Value::On)).unwrap();
    run.heal()?;
    assert!(run.world.hosts.iter().all(|host| host.disk.is_empty()), "a deleted account keeps files");
    assert!(run.world.bucket.is_empty(), "a deleted account keeps objects");
    Ok(collected)
}

#[test]
fn no_acknowledged_file_is_lost_and_unused_ones_go() {
    let seeds = std::env::var("GAGGLE_FILES_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap());
    for storage in [Storage::Disks, Storage::Mixed] {
        let run =
            |seed| simulate(seed, storage, None).unwrap_or_else(|reason| panic!("{storage:?}, seed {seed}, {reason}"));
        let collected: usize = (0..seeds).map(run).sum();
        println!("{storage:?}: {seeds} seeds collected {collected} files under faults");
        assert!(collected as u64 > seeds / 4, "the runs hardly collect anything");
    }
}

/// The other mutants need rarer interleavings, which `rules` plays out.
#[test]
fn the_simulation_catches_its_mutants() {
    use Mutant::{
        DeletesUnknownFiles, HasNoGrace, HasNoLedger, IgnoresOwnReferences, IgnoresSilentHosts, SkipsPush,
        TrustsDamagedFiles,
    };
    let on_disks =
        [IgnoresSilentHosts, IgnoresOwnReferences, HasNoGrace, SkipsPush, TrustsDamagedFiles, DeletesUnknownFiles];
    let mixed =
        [IgnoresSilentHosts, HasNoGrace, DeletesUnknownFiles, HasNoLedger].map(|mutant| (Storage::Mixed, mutant));
    for (storage, mutant) in on_disks.map(|mutant| (Storage::Disks, mutant)).into_iter().chain(mixed) {
        let caught = (0..MUTANT_SEEDS).find(|seed| simulate(*seed, storage, Some(mutant)).is_err());
        println!("{storage:?}, {mutant:?}: seed {caught:?}");
        assert!(caught.is_some(), "{mutant:?} survives");
    }
}
