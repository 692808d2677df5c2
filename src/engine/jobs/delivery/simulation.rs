//! Seeded runs of delivery under failing servers, crashes, partial writes and partitions.
//!
//! [`Deliveries`] and the operations of [`Progress`] are real. The store, the servers and the loop of a gateway are models.
//! Every server must get every activity, in order, and a healthy one at once. `GAGGLE_JOBS_SEEDS=N` runs more seeds.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};

use super::{Attempt, Deliveries, ITEM_LOAD, Progress, QUEUE_KEPT, after};
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Activity, Outgoing, ServerId};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;

const SEEDS: u64 = 8;
/// All times here are in seconds.
const DURATION: u64 = 700;
const HOUR: u64 = 3_600;
const DAY: u64 = 24 * HOUR;
const TIMEOUT: u64 = 10;
const RESCAN: u64 = 60;

const SERVERS: usize = 5;
/// Never fails.
const HEALTHY: usize = 0;
/// Fails for 20 seconds of every 300.
const RESTARTING: usize = 1;
/// Hangs until the faults end. The remaining servers fail at random.
const DEAD: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mutant {
    /// An activity leaves the outbox before it is stored as delayed.
    ReversedWrites,
    /// A gateway that takes over sends before it has read the delayed activities.
    OutboxFirst,
    /// The delayed activities are read only once.
    NoRescan,
    /// A failure ends the delivery.
    NoRetry,
    /// A gateway sends one request at a time.
    OneRequest,
    /// Every failure is followed by a long pause.
    LongPause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Health {
    Up,
    Down,
    Hanging,
    /// It responds with an error to this activity, and takes the others.
    Rejecting(UserId),
}

/// The records of one side of a partition, each with the number of its last write.
#[derive(Clone, Default)]
struct Store(BTreeMap<(Collection, UserId), (u64, Value)>);

impl Store {
    fn all(&self, wanted: Collection) -> impl Iterator<Item = (UserId, &Value)> {
        let records = self.0.range((wanted, UserId([0; 16]))..=(wanted, UserId([255; 16])));
        records.map(|((_, key), (_, value))| (*key, value)).filter(|(_, value)| **value != Value::Off)
    }

    /// Like admission, it skips the removal of what is not there.
    fn set(&mut self, record: (Collection, UserId), number: u64, value: Value) {
        if value != Value::Off || self.0.get(&record).is_some_and(|(_, last)| *last != Value::Off) {
            self.0.insert(record, (number, value));
        }
    }

    fn merge(&mut self, other: Self) {
        for (record, write) in other.0 {
            if self.0.get(&record).is_none_or(|(number, _)| *number < write.0) {
                self.0.insert(record, write);
            }
        }
    }
}

/// A store, and the gateway that delivers from it.
struct Side {
    store: Store,
    deliveries: Deliveries,
    next_rescan: u64,
    /// The requests that hang, each with its timeout.
    hanging: Vec<(u64, usize, UserId)>,
}

/// An acknowledged activity.
struct Written {
    at: u64,
    servers: BTreeSet<usize>,
    /// Whether the side that loses its gateway in the merge wrote it. Its order is not defined.
    is_concurrent: bool,
}

struct World {
    random: ChaCha8Rng,
    mutant: Option<Mutant>,
    now: u64,
    writes: u64,
    /// Two during a partition.
    sides: Vec<Side>,
    health: [Health; SERVERS],
    written: BTreeMap<UserId, Written>,
    /// The activities that each server has not got yet.
    missing: [BTreeSet<UserId>; SERVERS],
    /// Of 100 writes of progress, so many are cut short by a crash.
    crashes: u64,
    /// Until then, a merge may delay activities.
    merging_until: u64,
}

fn origin(server: usize) -> String {
    format!("https://{server}.example")
}

impl World {
    fn new(seed: u64, mutant: Option<Mutant>) -> Self {
        let random = ChaCha8Rng::seed_from_u64(seed);
        let health = [Health::Up; SERVERS];
        let mut world = Self {
            random,
            mutant,
            now: DAY,
            writes: 0,
            sides: Default::default(),
            health,
            written: Default::default(),
            missing: Default::default(),
            crashes: 0,
            merging_until: 0,
        };
        world.sides.push(world.take_over(Store::default()));
        world
    }

    fn wall(&self) -> Wall {
        Wall(self.now * 1_000_000)
    }

    fn roll(&mut self, below: u64) -> u64 {
        self.random.next_u64() % below
    }

    fn take_over(&self, store: Store) -> Side {
        let deliveries =
            Deliveries::new(self.wall(), store.all(Collection::ServerStatus).filter_map(|one| one.1.get()));
        let next_rescan = self.now + if self.mutant == Some(Mutant::OutboxFirst) { RESCAN } else { 0 };
        Side { store, deliveries, next_rescan, hanging: Vec::new() }
    }

    fn crash(&mut self, side: usize) {
        self.sides[side] = self.take_over(self.sides[side].store.clone());
    }

    fn write(&mut self, side: usize, servers: impl IntoIterator<Item = usize>) -> UserId {
        self.writes += 1;
        let key = UserId(u128::from(self.writes).to_be_bytes());
        let servers = BTreeSet::from_iter(servers);
        let activity = Activity::UpdateProfile;
        let to = Vec::new();
        let written = self.wall();
        let outgoing = Outgoing {
            actor: UserId::NOBODY,
            activity,
            to,
            to_followers: true,
            written,
            servers: None,
            visibility: None,
        };
        self.sides[side].store.set((Collection::Outbox, key), self.writes, Value::of(&outgoing));
        servers.iter().for_each(|server| _ = self.missing[*server].insert(key));
        self.written.insert(key, Written { at: self.now, servers, is_concurrent: side > 0 });
        key
    }

    fn read(&mut self, side: usize) {
        let now = self.wall();
        let Side { store, deliveries, next_rescan, .. } = &mut self.sides[side];
        if self.now >= *next_rescan {
            store.all(Collection::Delayed).for_each(|(key, value)| deliveries.add_delayed(key, value.get().unwrap()));
            *next_rescan = if self.mutant == Some(Mutant::NoRescan) { u64::MAX } else { self.now + RESCAN };
        }
        for (key, value) in store.all(Collection::Outbox) {
            let servers = self.written[&key].servers.iter().map(|server| ServerId::of(&origin(*server)));
            deliveries.add_new(now, key, value.get().unwrap(), servers.collect());
        }
    }

    fn receive(&mut self, server: usize, key: UserId) -> Result<(), String> {
        let is_ordered =
            |key: &UserId| !self.written[key].is_concurrent && self.health[server] != Health::Rejecting(*key);
        match self.missing[server].range(..key).find(|earlier| is_ordered(earlier)) {
            Some(earlier) if is_ordered(&key) => Err(format!("server {server} gets {key} before {earlier}")),
            Some(_) | None => Ok(_ = self.missing[server].remove(&key)),
        }
    }

    fn finish(&mut self, side: usize, server: usize, key: UserId, attempt: Attempt) {
        let attempt = match (self.mutant, attempt) {
            (Some(Mutant::NoRetry), Attempt::Failed(error, _)) => Attempt::Refused(error),
            (Some(Mutant::LongPause), Attempt::Failed(error, _)) => Attempt::Failed(error, Some(180)),
            (_, attempt) => attempt,
        };
        let now = self.wall();
        self.sides[side].deliveries.finish(now, (ServerId::of(&origin(server)), key), Some(origin(server)), &attempt);
    }

    fn send(&mut self, side: usize) -> Result<(), String> {
        let now = self.now;
        let wall = self.wall();
        let failed = || Attempt::Failed("no response".into(), None);
        let ended = Vec::from_iter(self.sides[side].hanging.extract_if(.., |(timeout, ..)| *timeout <= now));
        ended.into_iter().for_each(|(_, server, key)| self.finish(side, server, key, failed()));
        while (self.mutant != Some(Mutant::OneRequest) || self.sides[side].hanging.is_empty())
            && let Some((id, key)) = self.sides[side].deliveries.poll_send(wall)
        {
            let server = (0..SERVERS).find(|server| ServerId::of(&origin(*server)) == id).unwrap();
            match self.health[server] {
                Health::Down => self.finish(side, server, key, failed()),
                Health::Hanging => self.sides[side].hanging.push((now + TIMEOUT, server, key)),
                Health::Rejecting(bad) if bad == key => self.finish(side, server, key, Attempt::Rejected("500".into())),
                Health::Up | Health::Rejecting(_) => {
                    self.receive(server, key)?;
                    self.finish(side, server, key, Attempt::Delivered);
                }
            }
        }
        Ok(())
    }

    /// Entries replicate one by one, so the gateway that takes over after a crash may see any prefix of a request.
    fn store_progress(&mut self, side: usize) {
        let now = self.wall();
        let progress = self.sides[side].deliveries.progress(now, usize::MAX);
        let mut ops = Vec::from_iter(progress.iter().flat_map(Progress::operations));
        if self.mutant == Some(Mutant::ReversedWrites) {
            ops.reverse();
        }
        let is_crash = !ops.is_empty() && self.roll(100) < self.crashes;
        let kept = if is_crash { to_usize(self.roll(ops.len() as u64)) } else { ops.len() };
        for op in ops.into_iter().take(kept) {
            let Operation::Record(Record { collection, key: RecordKey::Id(key), value, .. }) = op else {
                panic!("{op:?}")
            };
            self.writes += 1;
            self.sides[side].store.set((collection, key), self.writes, value);
        }
        if is_crash {
            return self.crash(side);
        }
        progress.into_iter().for_each(|one| self.sides[side].deliveries.stored(now, one));
    }

    /// One turn of each gateway, some seconds later.
    fn advance(&mut self, seconds: u64) -> Result<(), String> {
        self.now += seconds;
        for side in 0..self.sides.len() {
            self.read(side);
            self.send(side)?;
            self.store_progress(side);
        }
        Ok(())
    }

    /// Lets time pass without new activities or faults.
    fn wait(&mut self, seconds: u64, step: u64) -> Result<(), String> {
        (0..seconds / step).try_for_each(|_| self.advance(step))
    }

    fn heal(&mut self) {
        if self.sides.len() > 1 {
            let other = self.sides.remove(1);
            self.sides[0].store.merge(other.store);
            self.merging_until = self.now + RESCAN + 1;
        }
    }

    fn disturb(&mut self) {
        let side = to_usize(self.roll(self.sides.len() as u64));
        let server = DEAD + 1 + to_usize(self.roll((SERVERS - DEAD - 1) as u64));
        self.health[RESTARTING] = if self.now % 300 < 20 { Health::Down } else { Health::Up };
        match self.roll(200) {
            0..40 => {
                let servers = Vec::from_iter((0..SERVERS).filter(|_| self.roll(3) > 0));
                self.write(side, servers);
            }
            40..44 => self.health[server] = Health::Up,
            44 => self.health[server] = Health::Down,
            45 => self.health[server] = Health::Hanging,
            46 => self.crash(side),
            47 | 48 if self.sides.len() == 1 => self.sides.push(self.take_over(self.sides[0].store.clone())),
            47..51 => self.heal(),
            _ => {}
        }
    }

    fn check_delays(&self) -> Result<(), String> {
        for (server, limit) in [(HEALTHY, 1), (RESTARTING, 20 + 120)] {
            let is_late = |key: &&UserId| self.now > limit + self.written[*key].at && self.now > self.merging_until;
            if let Some(key) = self.missing[server].iter().find(is_late) {
                return Err(format!("server {server} waits too long for {key}"));
            }
        }
        Ok(())
    }

    /// Checks that the store and the gateway keep nothing.
    fn check_idle(&self) -> Result<(), String> {
        let Side { store, deliveries, .. } = &self.sides[0];
        let stored = store.all(Collection::Outbox).chain(store.all(Collection::Delayed)).count();
        let Deliveries { items, unstored, queued, ready, .. } = deliveries;
        let kept = [stored, items.len(), unstored.len(), *queued, ready.iter().flatten().count()];
        if kept == [0; 5] { Ok(()) } else { Err(format!("it still keeps {kept:?}")) }
    }
}

fn simulate(seed: u64, mutant: Option<Mutant>) -> Result<(), String> {
    let mut world = World::new(seed, mutant);
    world.health[DEAD] = Health::Hanging;
    world.crashes = seed % 4;
    for _ in 0..DURATION {
        world.disturb();
        world.advance(1)?;
        world.check_delays()?;
    }
    world.heal();
    world.health = [Health::Up; SERVERS];
    world.crashes = 0;
    world.wait(2 * HOUR, 120)?;
    match world.missing.iter().flatten().next() {
        Some(key) => Err(format!("{key} is lost")),
        None => world.check_idle(),
    }
}

#[test]
fn every_server_gets_every_activity_in_order_whatever_fails() {
    for seed in 0..std::env::var("GAGGLE_JOBS_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap()) {
        simulate(seed, None).unwrap_or_else(|reason| panic!("seed {seed}: {reason}"));
    }
}

#[test]
fn the_simulation_catches_its_mutants() {
    use Mutant::{LongPause, NoRescan, NoRetry, OneRequest, OutboxFirst, ReversedWrites};
    for mutant in [ReversedWrites, OutboxFirst, NoRescan, NoRetry, OneRequest, LongPause] {
        let caught = (0..SEEDS).find_map(|seed| Some((seed, simulate(seed, Some(mutant)).err()?)));
        println!("{mutant:?}: {caught:?}");
        assert!(caught.is_some(), "{mutant:?} survives");
    }
}

#[test]
fn retries_last_a_week() {
    for (outage, is_delivered) in [(7 * DAY - 3 * HOUR, true), (7 * DAY + 3 * HOUR, false)] {
        let mut world = World::new(0, None);
        world.health[DEAD] = Health::Down;
        world.write(0, [HEALTHY, DEAD]);
        world.wait(outage, HOUR).unwrap();
        world.crash(0);
        world.health[DEAD] = Health::Up;
        world.wait(2 * HOUR, HOUR).unwrap();
        assert_eq!(world.missing[DEAD].is_empty(), is_delivered, "{outage}");
        world.check_idle().unwrap();
    }
}

#[test]
fn a_failure_long_ago_does_not_end_the_retries_of_a_new_activity() {
    let mut world = World::new(0, None);
    world.health[DEAD] = Health::Down;
    world.write(0, [DEAD]);
    world.wait(2 * HOUR, 600).unwrap();
    // Federation is off for a month, or the clock leaps.
    world.now += 30 * DAY;
    world.write(0, [DEAD]);
    world.wait(20, 1).unwrap();
    world.health[DEAD] = Health::Up;
    world.wait(120, 1).unwrap();
    assert_eq!(world.missing[DEAD], BTreeSet::new());
}

#[test]
fn an_activity_that_a_server_always_rejects_stops_delaying_the_others() {
    let mut world = World::new(0, None);
    let bad = world.write(0, [HEALTHY]);
    world.health[HEALTHY] = Health::Rejecting(bad);
    for _ in 0..3 {
        world.wait(3 * HOUR + 600, 60).unwrap();
        world.write(0, [HEALTHY]);
        world.write(0, [HEALTHY]);
        world.advance(1).unwrap();
        assert_eq!(world.missing[HEALTHY], BTreeSet::from([bad]));
    }
    world.wait(8 * DAY, HOUR).unwrap();
    world.check_idle().unwrap();
}

#[test]
fn the_backlog_of_a_dead_server_is_bounded_in_memory_and_delays_nobody() {
    let mut world = World::new(0, None);
    let load_max = 2 * QUEUE_KEPT * (1 + ITEM_LOAD);
    world.sides[0].deliveries.load_max = load_max;
    world.health[DEAD] = Health::Down;
    for _ in 0..5 {
        (0..QUEUE_KEPT).for_each(|_| _ = world.write(0, [HEALTHY, DEAD]));
        world.wait(RESCAN, 10).unwrap();
        assert!(world.sides[0].deliveries.items.len() <= 2 * QUEUE_KEPT);
    }
    world.health[RESTARTING] = Health::Down;
    (0..10).for_each(|_| _ = world.write(0, [RESTARTING, DEAD]));
    world.wait(20, 2).unwrap();
    world.health[RESTARTING] = Health::Up;
    world.wait(120, 10).unwrap();
    assert_eq!(world.missing[RESTARTING], BTreeSet::new());
    // The order beyond the first activities of such a backlog is not kept.
    world.written.values_mut().for_each(|written| written.is_concurrent = true);
    world.health[DEAD] = Health::Up;
    world.wait(HOUR, 5 * RESCAN).unwrap();
    assert_eq!(world.missing[DEAD], BTreeSet::new());
    world.check_idle().unwrap();
}

#[test]
fn a_rejected_sender_waits_alone_and_keeps_its_order() {
    let now = Wall(1);
    let server = ServerId(1);
    let id = |number| UserId([number; 16]);
    let mut deliveries = Deliveries::new(now, []);
    for (key, sender) in [(1, 8), (2, 8), (3, 9), (4, 9)] {
        deliveries.add_new(
            now,
            id(key),
            Outgoing::new(id(sender), Activity::UpdateProfile, Vec::new(), now),
            [server].into(),
        );
    }
    let mut send = |now, attempt| {
        let (_, key) = deliveries.poll_send(now)?;
        deliveries.finish(now, (server, key), None, &attempt);
        Some(key.0[0])
    };
    assert_eq!(send(now, Attempt::Rejected("401".into())), Some(1));
    let later = after(now, Duration::from_secs(2));
    assert_eq!(
        [now, now, now, later, later].map(|at| send(at, Attempt::Delivered)),
        [Some(3), Some(4), None, Some(1), Some(2)]
    );
}
