//! Seeded runs of scheduled posts under crashes, partitions and the death of a host.
//!
//! Tables, admission, replication, the query for jobs and the scheduler are real. No host may ever have a post twice or
//! early, and once the faults stop every post that was not cancelled must appear. An isolated host must wait, and no
//! publication may outlast a move or a timely cancellation. `GAGGLE_JOBS_SEEDS=N` runs more seeds.

mod polls;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};

use super::{Reach, ScheduledPost, Scheduler, Task, Turns};
use crate::dispatch::admission::OperationRequest;
use crate::replica::keys;
use crate::replica::memory_tables::Tables;
use crate::replica::meta::WriterMark;
use crate::replica::rows::{Rows, Table, Walk};
use crate::service;
use crate::service::read_log;
use crate::service::{Write, WriteId, WriteOutcome};
use crate::social::context::{AdmissionRules, Source};
use crate::social::tables::posts::PostRow;
use crate::social::tables::records;
use crate::social::tables::view::View;
use crate::tasks;
use gaggle_base::convert::to_usize;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{EntryId, Epoch, Origin, ProcessId, PublicKey, RequestId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::job_key;
use gaggle_protocol::model::posts::post::NewPost;
use gaggle_protocol::model::record::{RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::requests::operation::Operation;

const HOSTS: usize = 3;
const SEEDS: u64 = 30;
const STEPS: usize = 300;
const SECOND: u64 = 1_000_000;
const KEY: PublicKey = PublicKey([1; 32]);

/// A deliberate defect, which the checks must notice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mutant {
    /// Each attempt has its own request id.
    FreshRequestIds,
    /// Only the first gateway runs jobs.
    NoTakeover,
    /// A gateway removes the record even if its post was rejected.
    RemovesAfterRejection,
    /// An isolated gateway does not wait.
    NoWait,
    /// A publication is an ordinary post, which nothing withdraws.
    NoWithdrawal,
}

/// A write that a gateway has yet to send.
enum Step {
    Publish(UserId, Box<NewPost>),
    Remove(UserId),
}

struct Host {
    rows: Tables,
    epoch: Epoch,
    scheduler: Scheduler,
    steps: VecDeque<Step>,
}

/// What the user did with a post, whose text is its index.
struct Intent {
    key: UserId,
    /// The earliest time that it ever had.
    earliest: Wall,
    is_cancelled: bool,
    /// The entries that gateways made of it.
    entries: BTreeSet<EntryId>,
    /// The time that the publishing host had for it, by the entry.
    published_for: BTreeMap<EntryId, Wall>,
    /// The times that the user has replaced, or cancelled before they came.
    revoked: BTreeSet<Wall>,
}

struct World {
    hosts: Vec<Host>,
    sides: [usize; HOSTS],
    dead: Option<usize>,
    intents: Vec<Intent>,
    now: Wall,
    requests: u32,
    /// Whether an isolated gateway has started a job without waiting.
    is_hasty: bool,
    random: ChaCha8Rng,
    mutant: Option<Mutant>,
}

fn owner() -> UserId {
    UserId::of(&KEY)
}

fn scheduler(host: usize) -> Scheduler {
    let gateways: Vec<ProcessId> = (0..HOSTS).map(|host| format!("G{host}").parse().unwrap()).collect();
    Scheduler::new(Turns { me: gateways[host], gateways })
}

fn set(key: UserId, value: Value) -> Operation {
    Operation::set(Collection::ScheduledPost, RecordKey::Id(key), value)
}

impl Host {
    fn new(number: usize) -> Self {
        let mut rows = Tables::default();
        let mark = WriterMark { process: "P".parse().unwrap(), pid: 1, version: 7 };
        let epoch = service::take_epoch(&mut rows, &mark).epoch;
        Self { rows, epoch, scheduler: scheduler(number), steps: VecDeque::new() }
    }

    fn held(&self) -> VersionVector {
        service::store_state(&self.rows).vector
    }

    /// `None` if the host has never heard of it, and `Some(None)` if it is removed.
    fn scheduled(&self, key: UserId) -> Option<Option<ScheduledPost>> {
        let found = View::new(&self.rows, &self.held()).record(owner(), Collection::ScheduledPost, &RecordKey::Id(key));
        found.map(|(_, row)| row.record.value.get())
    }

    /// The indexes in its posts.
    fn published(&self) -> Vec<usize> {
        let mut found = Vec::new();
        self.rows.ascend(Table::Posts, &[], &[], &mut |_, row| {
            found.push(PostRow::decode(row).unwrap().text.parse().unwrap());
            Walk::On
        });
        found
    }
}

impl World {
    fn new(seed: u64, mutant: Option<Mutant>) -> Self {
        let mut world = Self {
            hosts: (0..HOSTS).map(Host::new).collect(),
            sides: [0; HOSTS],
            dead: None,
            intents: Vec::new(),
            now: Wall(1_800_000_000 * SECOND),
            requests: 0,
            is_hasty: false,
            random: ChaCha8Rng::seed_from_u64(seed),
            mutant,
        };
        for host in 0..HOSTS {
            let incarnation = 16 + u32::try_from(host).unwrap();
            world.write(host, Write::SetOrigin(Origin { host: format!("h{host}").parse().unwrap(), incarnation }));
        }
        world.request(0, KEY, None, Operation::register("ann".parse().unwrap())).unwrap();
        world.converge();
        world
    }

    fn below(&mut self, end: usize) -> usize {
        to_usize(self.random.next_u32()) % end
    }

    /// The clock of a host. They differ by seconds.
    fn clock(&self, host: usize) -> Wall {
        Wall(self.now.0 + SECOND * host as u64)
    }

    fn living(&self) -> Vec<usize> {
        (0..HOSTS).filter(|host| self.dead != Some(*host)).collect()
    }

    fn write(&mut self, host: usize, write: Write) -> WriteOutcome {
        self.now.0 += 1_000;
        let wall = self.clock(host);
        let Host { rows, epoch, .. } = &mut self.hosts[host];
        service::commit(rows, *epoch, wall, &[(WriteId(0), write)]).unwrap().outcomes.pop().unwrap().1
    }

    fn request(
        &mut self,
        host: usize,
        key: PublicKey,
        id: Option<RequestId>,
        op: Operation,
    ) -> Result<EntryId, Refusal> {
        self.requests += 1;
        let id = id.unwrap_or_else(|| format!("r{}", self.requests).parse().unwrap());
        let rules = AdmissionRules { source: Source::Gateway, ..AdmissionRules::default() };
        let request = OperationRequest::from_parts(key, id, op, rules);
        let WriteOutcome::Request(result) = self.write(host, Write::Operation(request)) else { panic!("no result") };
        result.map(|accepted| accepted.entry)
    }

    /// Copies about so many bytes of the log, and at least one entry.
    fn replicate(&mut self, from: usize, to: usize, bytes: usize) {
        let held = self.hosts[to].held();
        let after: Vec<_> = self.hosts[from].held().iter().map(|(origin, _)| (origin, held.get(origin))).collect();
        for batch in read_log(&self.hosts[from].rows, &after, bytes).batches {
            assert_eq!(self.write(to, Write::Batch(batch)), WriteOutcome::Done);
        }
    }

    fn converge(&mut self) {
        let living = self.living();
        while living.iter().any(|host| self.hosts[*host].held() != self.hosts[living[0]].held()) {
            (0..living.len()).for_each(|at| self.replicate(living[at], living[(at + 1) % living.len()], usize::MAX));
        }
    }

    /// The user schedules a post, moves one, or cancels one.
    fn act(&mut self, host: usize) {
        let at = Wall(self.clock(host).0 + SECOND * self.below(30) as u64);
        let roll = self.below(6);
        let count = self.intents.len();
        let Some(index) = count.checked_sub(1 + self.below(3)).filter(|_| roll > 2) else {
            let key = key_of(count.to_string());
            let post = NewPost::new(count.to_string().parse().unwrap());
            let value = ScheduledPost { at, post, media: Vec::new(), created: None, failure: None };
            self.request(host, KEY, None, set(key, Value::of(&value))).unwrap();
            return self.intents.push(Intent {
                key,
                earliest: at,
                is_cancelled: false,
                entries: Default::default(),
                published_for: Default::default(),
                revoked: Default::default(),
            });
        };
        let key = self.intents[index].key;
        let Some(before) = self.hosts[host].scheduled(key).flatten() else { return };
        let written = records::last(&self.hosts[host].rows, owner(), Collection::ScheduledPost, &RecordKey::Id(key));
        let due = before.at;
        let created = before.created.or(written.map(|(at, _)| at.hlc));
        let value = if roll == 5 { Value::Off } else { Value::of(&ScheduledPost { at, created, ..before }) };
        if self.request(host, KEY, None, set(key, value)).is_ok() {
            let is_timely = roll != 5 || self.clock(host) < due;
            let intent = &mut self.intents[index];
            intent.revoked.extend(is_timely.then_some(due));
            (intent.earliest, intent.is_cancelled) = (intent.earliest.min(at), intent.is_cancelled || roll == 5);
        }
    }

    /// A gateway looks for work, and reads the records of the jobs that it starts.
    fn poll(&mut self, number: usize) {
        if self.mutant == Some(Mutant::NoTakeover) && number > 0 {
            return;
        }
        let is_isolated = self.living().iter().filter(|host| self.sides[**host] == self.sides[number]).count() == 1;
        let now = self.clock(number);
        let host = &mut self.hosts[number];
        let waits = is_isolated && self.mutant != Some(Mutant::NoWait);
        host.scheduler.on_reach(now, if waits { Reach::Isolated } else { Reach::Majority });
        let page =
            tasks::read(View::new(&host.rows, &host.held()), operator_id(), host.scheduler.scanned(), now).unwrap();
        for job in host.scheduler.plan(now, page, usize::MAX).stored {
            let Task::Publish(_, key) = job.task else { panic!("an unexpected job") };
            self.is_hasty |= is_isolated && now.0 < job.due.0 + micros(limits::ISOLATED_JOB_WAIT);
            let post = host.scheduled(key).flatten().unwrap().post;
            host.steps.push_back(Step::Publish(key, Box::new(post)));
        }
    }

    /// A gateway sends its next write, as `web::jobs::publish` does.
    fn advance(&mut self, host: usize) {
        match self.hosts[host].steps.pop_front() {
            Some(Step::Publish(key, post)) => {
                let (author, id) = match self.mutant {
                    Some(Mutant::FreshRequestIds) => (job_key(owner()), None),
                    Some(Mutant::NoWithdrawal) => (KEY, Some(key.to_string().parse().unwrap())),
                    _ => (job_key(owner()), Some(Task::Publish(owner(), key).request_id())),
                };
                let result = self.request(host, author, id, Operation::Post(*post));
                assert!(result.as_ref().err().is_none_or(|error| error.code == ErrorCode::NotJoined), "{result:?}");
                if result.is_ok() || self.mutant == Some(Mutant::RemovesAfterRejection) {
                    self.hosts[host].steps.push_back(Step::Remove(key));
                }
                let intent = self.intents.iter_mut().find(|intent| intent.key == key).unwrap();
                if let Ok(entry) = result
                    && intent.entries.insert(entry)
                {
                    intent.published_for.extend(self.hosts[host].scheduled(key).flatten().map(|post| (entry, post.at)));
                }
            }
            Some(Step::Remove(key)) => drop(self.request(host, job_key(owner()), None, set(key, Value::Off))),
            None => {}
        }
    }

    fn crash(&mut self, host: usize) {
        self.hosts[host].scheduler = scheduler(host);
        self.hosts[host].steps.clear();
    }

    fn step(&mut self) {
        let host = self.below(HOSTS);
        let other = (host + 1 + self.below(HOSTS - 1)) % HOSTS;
        let is_linked = self.sides[host] == self.sides[other] && self.dead != Some(other);
        self.now.0 += SECOND;
        match self.below(200) {
            _ if self.dead == Some(host) => {}
            0..30 => self.act(host),
            30..80 => self.poll(host),
            80..130 => self.advance(host),
            130..145 if is_linked => self.replicate(other, host, 1),
            145..185 if is_linked => self.replicate(other, host, usize::MAX),
            185..190 => self.sides = [0, self.below(2), self.below(3)],
            190..194 => self.sides = [0; HOSTS],
            194..196 => self.now.0 += micros(limits::ISOLATED_JOB_WAIT),
            196..199 => self.crash(host),
            199 if self.dead.is_none() => self.dead = Some(host),
            _ => {}
        }
    }

    fn check(&self) -> Result<(), String> {
        if self.is_hasty {
            return Err("an isolated host did not wait".into());
        }
        for (number, host) in self.hosts.iter().enumerate() {
            let mut seen = BTreeSet::new();
            for index in host.published() {
                if !seen.insert(index) || self.intents[index].earliest > self.clock(HOSTS) {
                    return Err(format!("h{number} has post {index} twice, or early"));
                }
            }
        }
        Ok(())
    }

    /// Checks that no post remains that was published for a time which the user has revoked.
    fn check_revoked(&self) -> Result<(), String> {
        let mut result = Ok(());
        self.hosts[0].rows.ascend(Table::Posts, &[], &[], &mut |key, row| {
            let row = PostRow::decode(row).unwrap();
            let intent = &self.intents[row.text.parse::<usize>().unwrap()];
            let entry = EntryId { origin: keys::parse_listed(key).unwrap().0.origin, seq: row.cause.entries.seq };
            if intent.published_for.get(&entry).is_some_and(|time| intent.revoked.contains(time)) {
                result = Err(format!("post {} was cancelled or moved, and stays published", row.text));
            }
            Walk::On
        });
        result
    }

    /// Lets the living hosts work without faults for longer than any turn, and checks that nothing is missing or pending.
    fn settle(&mut self) -> Result<(), String> {
        self.sides = [0; HOSTS];
        for _ in 0..30 {
            self.now.0 += 5 * SECOND;
            for host in self.living() {
                self.converge();
                self.poll(host);
                while !self.hosts[host].steps.is_empty() {
                    self.advance(host);
                }
            }
        }
        self.converge();
        let host = &self.hosts[self.living()[0]];
        let published = host.published();
        for (index, intent) in self.intents.iter().enumerate() {
            let Some(pending) = host.scheduled(intent.key) else { continue };
            if pending.is_some() || !(intent.is_cancelled || published.contains(&index)) {
                return Err(format!("post {index} is lost, or still pending"));
            }
        }
        self.check()
    }
}

/// Returns the number of posts that several hosts have published.
fn simulate(seed: u64, mutant: Option<Mutant>) -> Result<usize, String> {
    let mut world = World::new(seed, mutant);
    for step in 0..STEPS {
        world.step();
        world.check().map_err(|reason| format!("step {step}: {reason}"))?;
    }
    world.settle()?;
    if let Some(host) = world.dead.take() {
        world.crash(host);
        world.settle()?;
    }
    world.check_revoked()?;
    let digest = |host: &Host| service::store_state(&host.rows).digest;
    assert!(world.hosts.iter().all(|host| digest(host) == digest(&world.hosts[0])), "seed {seed}: the hosts differ");
    Ok(world.intents.iter().filter(|intent| intent.entries.len() > 1).count())
}

#[test]
fn a_scheduled_post_appears_once_whatever_fails() {
    let seeds = std::env::var("GAGGLE_JOBS_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap());
    let run = |seed| simulate(seed, None).unwrap_or_else(|reason| panic!("seed {seed}, {reason}"));
    let merged: usize = (0..seeds).map(run).sum();
    println!("{seeds} seeds merged {merged} posts that several hosts had published");
    assert!(merged as u64 > seeds / 4, "hardly any job runs twice");
}

#[test]
fn the_simulation_catches_its_mutants() {
    for mutant in [
        Mutant::FreshRequestIds,
        Mutant::NoTakeover,
        Mutant::RemovesAfterRejection,
        Mutant::NoWait,
        Mutant::NoWithdrawal,
    ] {
        let caught = (0..1_500).find(|seed| simulate(*seed, Some(mutant)).is_err());
        println!("{mutant:?}: seed {caught:?}");
        assert!(caught.is_some(), "{mutant:?} survives");
    }
}
