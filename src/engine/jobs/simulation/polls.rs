//! Seeded runs of polls under crashes and partitions. Once the faults stop, every host must show the same result: the
//! latest accepted vote of each account. The author and each voter must have one notification of the end, and hidden
//! totals must not appear early.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::{HOSTS, SECOND, SEEDS, STEPS, World};
use crate::dispatch::query::QueryRequest;
use crate::jobs::{Job, Task};
use crate::replica::requests::RequestRow;
use crate::service;
use crate::social::tables::records;
use crate::social::tables::view::View;
use crate::tasks;
use gaggle_base::convert::to_usize;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{PublicKey, RequestId, UserId};
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::job_key;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::poll::{Poll, PollView};
use gaggle_protocol::model::posts::post::{Change, NewPost, PostId, Revision};
use gaggle_protocol::model::record::{RecordKey, Value, key_of, operator_id, operator_key};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{PostsQuery, Query, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;

/// The author has the first key.
const KEYS: [PublicKey; 4] = [super::KEY, PublicKey([2; 32]), PublicKey([3; 32]), PublicKey([4; 32])];
/// One page holds the notifications of so many polls.
const POLLS_MAX: usize = 8;

/// A deliberate defect, which the checks must notice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mutant {
    /// Each attempt to end a poll has its own request id.
    FreshRequestIds,
    /// A vote causes no job, so only the author's end notifies voters.
    NoJobForVotes,
    /// A gateway acknowledges a vote that its host has rejected.
    AcknowledgesRejectedVotes,
}

/// A poll, and the votes that were acknowledged, each with its timestamp.
struct Ballot {
    post: PostId,
    votes: BTreeMap<UserId, BTreeMap<Hlc, u32>>,
}

struct PollRun {
    world: World,
    ballots: Vec<Ballot>,
    /// The jobs that each gateway has started.
    running: [VecDeque<Job>; HOSTS],
    mutant: Option<Mutant>,
}

fn poll(seconds: u32) -> Box<Poll> {
    Box::new(Poll { hide_totals: true, ..Poll::new(&["a".into(), "b".into(), "c".into()], seconds) })
}

impl PollRun {
    fn new(seed: u64, mutant: Option<Mutant>) -> Self {
        let mut world = World::new(seed, None);
        for (key, name) in KEYS[1..].iter().zip(["bob", "cat", "dan"]) {
            world.request(0, *key, None, Operation::register(name.parse().unwrap())).unwrap();
        }
        world.converge();
        Self { world, ballots: Vec::new(), running: Default::default(), mutant }
    }

    fn query(&self, host: usize, key: UserId, query: Query) -> Option<QueryResponse> {
        let host = &self.world.hosts[host];
        let request = QueryRequest::new(key, query, Readers::Everybody, host.held());
        request.evaluate(&host.rows).ok()
    }

    fn view(&self, host: usize, post: &PostId) -> Option<PollView> {
        let query = Query::Posts(PostsQuery::newest(Timeline::One(post.clone()), 1));
        let QueryResponse::Posts { mut posts, .. } = self.query(host, UserId::NOBODY, query)? else { return None };
        posts.pop()?.details.poll.map(|view| *view)
    }

    /// Performs a random action: the author starts a poll or moves its end, or another account votes.
    fn act(&mut self, host: usize) {
        let roll = self.world.below(12);
        let seconds = 20 + u32::try_from(self.world.below(60)).unwrap();
        let text = "which?".parse().unwrap();
        let id = format!("p{}", self.world.now.0).parse::<RequestId>().unwrap();
        if self.ballots.is_empty() || (roll == 0 && self.ballots.len() < POLLS_MAX) {
            let op = Operation::Post(NewPost { poll: Some(poll(seconds)), ..NewPost::new(text) });
            self.world.request(host, KEYS[0], Some(id.clone()), op).unwrap();
            let post = PostId { author: UserId::of(&KEYS[0]), request: id };
            return self.ballots.push(Ballot { post, votes: BTreeMap::new() });
        }
        let index = self.ballots.len().saturating_sub(1 + self.world.below(2));
        let post = self.ballots[index].post.clone();
        if roll == 1 {
            let change = Change { text: Some(text), poll: Some(poll(seconds)), ..Change::default() };
            return drop(self.world.request(host, KEYS[0], None, Operation::Revision(Revision { post, change })));
        }
        let key = KEYS[1 + self.world.below(3)];
        let choice = u32::try_from(self.world.below(3)).unwrap();
        let result = self.world.request(host, key, Some(id.clone()), Operation::vote(post, &poll(0), [choice]));
        let stored = RequestRow::<Payload>::get(&self.world.hosts[host].rows, UserId::of(&key), &id);
        let at = stored.map_or(Hlc::at(self.world.clock(host)), |row| row.entries[0].hlc);
        if result.is_ok() || self.mutant == Some(Mutant::AcknowledgesRejectedVotes) {
            self.ballots[index].votes.entry(UserId::of(&key)).or_default().insert(at, choice);
        }
    }

    fn write_own(&mut self, host: usize, collection: Collection, key: UserId, value: Value, id: Option<RequestId>) {
        let op = Operation::set(collection, RecordKey::Id(key), value);
        let result = self.world.request(host, operator_key(), id, op);
        let is_repeat = |code| [ErrorCode::IdReused, ErrorCode::NotJoined].contains(&code);
        assert!(result.as_ref().err().is_none_or(|error| is_repeat(error.code)), "{result:?}");
    }

    /// A gateway starts the jobs that are due, stores those that new entries cause, and writes its checkpoint.
    fn find_jobs(&mut self, number: usize) {
        let now = self.world.clock(number);
        let host = &mut self.world.hosts[number];
        let page =
            tasks::read(View::new(&host.rows, &host.held()), operator_id(), host.scheduler.scanned(), now).unwrap();
        let plan = host.scheduler.plan(now, page, usize::MAX);
        self.running[number].extend(plan.stored);
        let Some(batch) = plan.batch else { return };
        for job in &batch.jobs {
            let Task::EndPoll(post, user, ..) = &job.task else { panic!("an unexpected job") };
            let is_open = self.view(number, post).is_some_and(|view| !view.closed);
            if self.mutant != Some(Mutant::NoJobForVotes) || *user == post.author || !is_open {
                self.write_own(number, Collection::Job, job.task.key(), Value::of(job), Some(job.task.enqueue_id()));
            }
        }
        let key = key_of(number.to_string());
        self.write_own(number, Collection::JobCheckpoint, key, Value::of(&batch.checkpoint), None);
        self.world.hosts[number].scheduler.handled(&batch);
    }

    /// A gateway runs a job as `web::jobs::poll_end` does, and removes it.
    fn run_job(&mut self, host: usize) {
        let Some(Job { task, .. }) = self.running[host].pop_front() else { return };
        let Task::EndPoll(post, user, ..) = task.clone() else { panic!("an unexpected job") };
        let id = (self.mutant != Some(Mutant::FreshRequestIds)).then(|| task.request_id());
        let result =
            self.world.request(host, job_key(user), id, Operation::set_post(Collection::PollEnd, post, Value::On));
        let is_expected = |code| [ErrorCode::AlreadyJoined, ErrorCode::BadRequest].contains(&code);
        assert!(result.as_ref().err().is_none_or(|error| is_expected(error.code)), "{result:?}");
        self.write_own(host, Collection::Job, task.key(), Value::Off, None);
    }

    fn step(&mut self) {
        let world = &mut self.world;
        let host = world.below(HOSTS);
        let other = (host + 1 + world.below(HOSTS - 1)) % HOSTS;
        let is_linked = world.sides[host] == world.sides[other] && world.dead != Some(other);
        world.now.0 += SECOND;
        match world.below(200) {
            _ if world.dead == Some(host) => {}
            0..45 => self.act(host),
            45..95 => self.find_jobs(host),
            95..135 => self.run_job(host),
            135..145 if is_linked => world.replicate(other, host, 1),
            145..185 if is_linked => world.replicate(other, host, usize::MAX),
            185..191 => world.sides = [0, world.below(2), world.below(3)],
            191..195 => world.sides = [0; HOSTS],
            195..199 => self.crash(host),
            199 if world.dead.is_none() => world.dead = Some(host),
            _ => {}
        }
    }

    fn crash(&mut self, host: usize) {
        self.world.crash(host);
        self.running[host].clear();
    }

    /// No host shows the totals of a poll before the earliest end that any poll can have.
    fn check_hidden(&self) -> Result<(), String> {
        let Some(Ballot { post, .. }) = self.ballots.last() else { return Ok(()) };
        let is_early = |view: PollView| {
            let earliest = Wall(view.ends.0 - u64::from(view.poll.seconds - 20) * SECOND);
            view.counts.is_some() && self.world.clock(HOSTS) < earliest
        };
        let host = (0..HOSTS).find(|host| self.view(*host, post).is_some_and(is_early));
        host.map_or(Ok(()), |host| Err(format!("h{host} shows the totals of {post:?} early")))
    }

    /// Lets the living hosts work without faults until every poll has ended.
    fn settle(&mut self) {
        for _ in 0..30 {
            self.world.now.0 += 10 * SECOND;
            for host in self.world.living() {
                self.world.converge();
                self.find_jobs(host);
                while !self.running[host].is_empty() {
                    self.run_job(host);
                }
            }
        }
        self.world.converge();
    }

    fn check_results(&self, host: usize) -> Result<(), String> {
        for Ballot { post, votes } in &self.ballots {
            let mut expected = vec![0; 3];
            votes
                .values()
                .filter_map(BTreeMap::last_key_value)
                .for_each(|(_, choice)| expected[to_usize(*choice)] += 1);
            let counts = self.view(host, post).and_then(|view| view.counts);
            if counts.as_ref() != Some(&expected) {
                return Err(format!("h{host} counts {counts:?} instead of {expected:?} in {post:?}"));
            }
        }
        for user in KEYS.iter().map(UserId::of) {
            let takes_part = |ballot: &&Ballot| ballot.post.author == user || ballot.votes.contains_key(&user);
            let expected: BTreeSet<PostId> =
                self.ballots.iter().filter(takes_part).map(|one| one.post.clone()).collect();
            let Some(QueryResponse::Notifications { found, .. }) = self.query(host, user, Query::notifications(40))
            else {
                return Err("no notifications".to_owned());
            };
            let notified: BTreeSet<PostId> =
                found.iter().filter_map(|one| Some(one.post.as_ref()?.post_id())).collect();
            // A list hides a repeated write, but a stream and a push would deliver it.
            let mut writes = 0;
            records::each_write(&self.world.hosts[host].rows, user, Collection::PollEnd, &mut |_, _| writes += 1);
            if notified != expected || writes != expected.len() {
                return Err(format!("h{host} has {writes} ends for {user}: {notified:?} instead of {expected:?}"));
            }
        }
        Ok(())
    }
}

/// Returns how often an account voted on several sides of a partition.
fn simulate(seed: u64, mutant: Option<Mutant>) -> Result<usize, String> {
    let mut run = PollRun::new(seed, mutant);
    for _ in 0..STEPS {
        run.step();
        run.check_hidden()?;
    }
    run.settle();
    if let Some(host) = run.world.dead.take() {
        run.crash(host);
        run.settle();
    }
    (0..HOSTS).try_for_each(|host| run.check_results(host))?;
    let digests = Vec::from_iter(run.world.hosts.iter().map(|host| service::store_state(&host.rows).digest));
    assert!(digests.iter().all(|digest| *digest == digests[0]), "seed {seed}: the hosts differ");
    Ok(run.ballots.iter().flat_map(|ballot| ballot.votes.values()).filter(|votes| votes.len() > 1).count())
}

#[test]
fn a_poll_has_one_result_whatever_fails() {
    let seeds = std::env::var("GAGGLE_JOBS_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap());
    let run = |seed| simulate(seed, None).unwrap_or_else(|reason| panic!("seed {seed}, {reason}"));
    let merged: usize = (0..seeds).map(run).sum();
    println!("{seeds} seeds merged {merged} votes that an account cast at several hosts");
    assert!(merged as u64 > seeds / 4, "too few accounts vote twice");
}

#[test]
fn the_simulation_of_polls_catches_its_mutants() {
    for mutant in [Mutant::FreshRequestIds, Mutant::NoJobForVotes, Mutant::AcknowledgesRejectedVotes] {
        let caught = (0..500).find_map(|seed| Some((seed, simulate(seed, Some(mutant)).err()?)));
        println!("{mutant:?}: {caught:?}");
        assert!(caught.is_some(), "{mutant:?} survives");
    }
}
