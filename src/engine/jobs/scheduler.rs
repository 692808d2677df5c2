//! What one gateway starts, given the work that it finds.
//!
//! The leader, which wrote the latest checkpoint, starts work at once. Each other gateway starts it if it is still there after
//! that gateway's turn. Turns count from when a gateway first sees the work, so clocks need not agree.
//!
//! At an isolated host, irreversible jobs wait first: the other side may have cancelled them, and runs them if it has not.
//! The wait is bounded, because the other hosts may be dead.

use std::collections::BTreeMap;
use std::time::Duration;

use super::turns::{Backoff, Turns};
use gaggle_base::id::{ProcessId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::job::{Checkpoint, Job, JobPage, Task};
use gaggle_protocol::model::record::key_of;

/// How long one attempt may take.
pub const RUN_MAX: Duration = Duration::from_secs(60);
/// The length of a turn. It covers the leader's pause, a quick job, and the replication of the result.
const TURN: Duration = Duration::from_secs(10);
const BACKOFF: Backoff = Backoff { first: 10, max: 3_600 };
/// With that backoff, a job is given up after about seven hours.
const ATTEMPTS_MAX: u32 = 16;
/// An e-mail is tried for two days, because a provider's daily limit may stop it.
const MAIL_ATTEMPTS_MAX: u32 = 57;
/// A checkpoint is written after this many entries even if they caused nothing, so that a successor has little to scan.
const CHECKPOINT_ENTRIES: u64 = 2_000;
/// The pause between reads: of a leader while the log grows, of a leader otherwise, and of the other gateways.
const PAUSE_BUSY: Duration = Duration::from_secs(1);
const PAUSE_IDLE: Duration = Duration::from_secs(2);
const PAUSE_STANDBY: Duration = Duration::from_secs(5);
/// The pause of a gateway that is working through a backlog.
const PAUSE_MIN: Duration = Duration::from_millis(20);

/// Whether a host reaches more than half of the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reach {
    Majority,
    Isolated,
}

impl Reach {
    /// That of a host that sees `up` of `hosts` hosts, itself included.
    pub fn of(up: usize, hosts: usize) -> Self {
        if up * 2 > hosts { Self::Majority } else { Self::Isolated }
    }
}

/// One gateway's decisions. Losing them loses no job.
#[derive(Debug)]
pub struct Scheduler {
    turns: Turns,
    scanned: VersionVector,
    /// When this gateway takes over the log, unless the checkpoint changes from this one.
    takeover: Option<(VersionVector, Wall)>,
    /// When this gateway starts each due job, by its key and due time.
    starts: BTreeMap<(UserId, Wall), Wall>,
    /// Until when the host counts as isolated. It needs a moment to catch up after a partition.
    isolated_until: Wall,
    /// The time of the last plan.
    planned: Wall,
}

/// What to do now.
#[derive(Debug)]
pub struct Plan {
    /// The stored jobs to start.
    pub stored: Vec<Job>,
    pub batch: Option<Batch>,
    /// How long to wait before the next read.
    pub pause: Duration,
}

/// The jobs of some log entries, and the checkpoint to write once each of them is done or stored.
#[derive(Debug)]
pub struct Batch {
    pub jobs: Vec<Job>,
    pub checkpoint: Checkpoint,
    /// How far the stored checkpoints reach.
    stored: VersionVector,
}

impl Batch {
    /// The records to write, by their keys. A long vector is spread over several, and only those that advance are written.
    pub fn checkpoints(&self) -> Vec<(UserId, Checkpoint)> {
        let Checkpoint { by, upto } = &self.checkpoint;
        if upto.len() <= limits::CHECKPOINT_ORIGINS_MAX {
            return vec![(key_of(by.to_string()), self.checkpoint.clone())];
        }
        let mut parts = BTreeMap::<u8, VersionVector>::new();
        for (origin, seq) in upto.iter() {
            parts.entry(key_of(origin.to_string()).0[0] % limits::CHECKPOINT_PARTS).or_default().set(origin, seq);
        }
        parts.retain(|_, part| !self.stored.covers(part));
        parts
            .into_iter()
            .map(|(number, upto)| (key_of(format!("{by} {number}")), Checkpoint { by: *by, upto }))
            .collect()
    }
}

fn after(time: Wall, pause: Duration) -> Wall {
    Wall(time.0.saturating_add(micros(pause)))
}

fn turn(now: Wall, rank: u64) -> Wall {
    Wall(now.0.saturating_add(rank * micros(TURN)))
}

impl Scheduler {
    pub fn new(turns: Turns) -> Self {
        Self {
            turns,
            scanned: VersionVector::new(),
            takeover: None,
            starts: BTreeMap::new(),
            isolated_until: Wall(0),
            planned: Wall(0),
        }
    }

    /// Notes what the host reaches. Call it before planning a page with an irreversible job. Returns whether a wait begins.
    pub fn on_reach(&mut self, now: Wall, reach: Reach) -> bool {
        let begins = reach == Reach::Isolated && now >= self.isolated_until;
        if reach == Reach::Isolated {
            self.isolated_until = after(now, TURN + PAUSE_STANDBY);
        }
        begins
    }

    /// How long a job waits beyond its turn.
    fn wait(&self, now: Wall, job: &Job) -> Duration {
        if job.task.is_irreversible() && now < self.isolated_until { limits::ISOLATED_JOB_WAIT } else { Duration::ZERO }
    }

    /// Moves the planned times back with the clock. Otherwise jobs would wait until it has reached them again.
    fn follow_clock(&mut self, now: Wall) {
        let back = std::mem::replace(&mut self.planned, now).0.saturating_sub(now.0);
        let times = self.starts.values_mut().chain(self.takeover.as_mut().map(|(_, at)| at));
        times.for_each(|at| at.0 = at.0.saturating_sub(back));
        self.isolated_until = self.isolated_until.min(after(now, TURN + PAUSE_STANDBY));
    }

    /// How far the log needs no further scan.
    pub fn scanned(&self) -> &VersionVector {
        &self.scanned
    }

    /// Notes that each job of a batch is done or stored.
    pub fn handled(&mut self, batch: &Batch) {
        self.scanned.merge(&batch.checkpoint.upto);
    }

    /// Decides on a page. At most `slots` stored jobs start.
    pub fn plan(&mut self, now: Wall, page: JobPage, slots: usize) -> Plan {
        self.follow_clock(now);
        let is_leader = self.turns.rank(page.leader) == 0;
        let pause = match (is_leader, page.reached == self.scanned && page.due.is_empty()) {
            (true, _) if page.has_more => PAUSE_MIN,
            (true, false) => PAUSE_BUSY,
            (true, true) => PAUSE_IDLE,
            (false, _) => PAUSE_STANDBY,
        };
        let next_due = page.next_due;
        let stored = self.stored(now, &page, slots);
        let batch = self.batch(now, page);
        let times = self.starts.values().copied().chain(self.takeover.as_ref().map(|(_, at)| *at)).chain(next_due);
        let waits = times.filter(|at| *at > now).map(|at| Duration::from_micros(at.0 - now.0));
        Plan { stored, batch, pause: waits.fold(pause, Duration::min).max(PAUSE_MIN) }
    }

    fn stored(&mut self, now: Wall, page: &JobPage, slots: usize) -> Vec<Job> {
        let known = std::mem::take(&mut self.starts);
        let mut started = Vec::new();
        for job in &page.due {
            let rank = if job.by.is_some() { self.turns.rank_after(job.by) } else { self.turns.rank(page.leader) };
            let id = (job.task.key(), job.due);
            let mut start = known.get(&id).copied().unwrap_or_else(|| turn(now, rank));
            if after(start, self.wait(now, job)) <= now && started.len() < slots {
                started.push(job.clone());
                // If it is still due then, its result could not be stored.
                start = after(now, RUN_MAX);
            }
            self.starts.insert(id, start);
        }
        started
    }

    fn batch(&mut self, now: Wall, page: JobPage) -> Option<Batch> {
        let JobPage { checkpoint, leader, mut caused, reached, .. } = page;
        let lag: u64 = reached.iter().map(|(origin, seq)| seq.0.saturating_sub(checkpoint.get(origin).0)).sum();
        if caused.is_empty() {
            self.scanned.merge(&reached);
        }
        let waiting = self.takeover.take().filter(|(known, _)| *known == checkpoint);
        if caused.is_empty() && lag < CHECKPOINT_ENTRIES {
            return None;
        }
        let start = waiting.map_or_else(|| turn(now, self.turns.rank(leader)), |(_, at)| at);
        if now < start {
            self.takeover = Some((checkpoint, start));
            return None;
        }
        // A job that is not due yet is stored, and then waits like the others.
        for job in caused.iter_mut().filter(|job| !self.wait(now, job).is_zero()) {
            job.due = job.due.max(after(now, TURN));
        }
        Some(Batch { jobs: caused, checkpoint: Checkpoint { by: self.turns.me, upto: reached }, stored: checkpoint })
    }
}

/// The record to store for an attempt, which holds the other gateways back while it runs. `None` gives the job up.
pub fn begin(now: Wall, job: &Job, me: ProcessId) -> Option<Job> {
    let due = after(now, RUN_MAX + Duration::from_secs(BACKOFF.pause(job.attempts)));
    let attempts_max =
        if matches!(job.task, Task::Mail(..) | Task::Letter(..)) { MAIL_ATTEMPTS_MAX } else { ATTEMPTS_MAX };
    (job.attempts < attempts_max).then(|| Job { task: job.task.clone(), due, attempts: job.attempts + 1, by: Some(me) })
}

/// The record that replaces `begun` after a failure.
pub fn fail(now: Wall, begun: &Job) -> Job {
    let mut due = after(now, Duration::from_secs(BACKOFF.pause(begun.attempts.saturating_sub(1))));
    // The cache that has made the attempt fail expires by then.
    if let Task::Refetch(_, _, deadline) = begun.task
        && now < deadline
    {
        due = due.min(deadline);
    }
    Job { due, ..begun.clone() }
}

/// The least time between the first attempt of a job and the one that has begun.
pub fn tried_for(begun: &Job) -> Duration {
    Duration::from_secs((0..begun.attempts.saturating_sub(1)).map(|failures| BACKOFF.pause(failures)).sum())
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::id::{Origin, Seq};
    use gaggle_base::time::Hlc;

    fn at(seconds: u64) -> Wall {
        Wall(seconds * 1_000_000)
    }

    fn id(name: &str) -> ProcessId {
        name.parse().unwrap()
    }

    fn job() -> Job {
        Job::new(Task::Push(UserId::NOBODY, UserId::NOBODY, Hlc(7)), at(0))
    }

    fn vector(entries: u64) -> VersionVector {
        let mut vector = VersionVector::new();
        vector.raise(Origin { host: "a".parse().unwrap(), incarnation: 1 }, Seq(entries));
        vector
    }

    /// The second within a minute at which each of three gateways starts anything.
    fn starts(page: impl Fn(u64) -> JobPage) -> [Option<u64>; 3] {
        let gateways = ["A", "B", "C"].map(id);
        gateways.map(|me| {
            let mut scheduler = Scheduler::new(Turns { me, gateways: gateways.to_vec() });
            (0..60).find(|second| {
                let plan = scheduler.plan(at(*second), page(*second), 1);
                !plan.stored.is_empty() || plan.batch.is_some()
            })
        })
    }

    #[test]
    fn the_leader_goes_first_and_a_gateway_that_failed_goes_last() {
        let page = |leader, by| JobPage { due: vec![Job { by, ..job() }], leader, ..JobPage::default() };
        assert_eq!(starts(|_| page(None, None)), [0, 10, 20].map(Some));
        assert_eq!(starts(|_| page(Some(id("C")), None)), [10, 20, 0].map(Some));
        assert_eq!(starts(|_| page(None, Some(id("A")))), [20, 0, 10].map(Some));
    }

    #[test]
    fn the_log_is_taken_over_only_from_a_leader_that_makes_no_progress() {
        let page =
            |done| JobPage { caused: vec![job()], checkpoint: vector(done), reached: vector(99), ..JobPage::default() };
        assert_eq!(starts(|_| page(1)), [0, 10, 20].map(Some));
        assert_eq!(starts(|second| page(1 + second / 5)), [Some(0), None, None]);
    }

    #[test]
    fn entries_that_cause_nothing_rarely_need_a_checkpoint() {
        let page = |entries| JobPage { reached: vector(entries), ..JobPage::default() };
        assert_eq!(starts(|_| page(CHECKPOINT_ENTRIES - 1)), [None; 3]);
        assert_eq!(starts(|_| page(CHECKPOINT_ENTRIES))[0], Some(0));
    }

    #[test]
    fn only_an_irreversible_job_waits_at_an_isolated_host_and_not_for_ever() {
        let start = |job: &Job, isolated_for: u64| {
            let mut scheduler = Scheduler::new(Turns { me: id("A"), gateways: vec![id("A")] });
            (0..1_000).find(|second| {
                scheduler.on_reach(at(*second), if *second < isolated_for { Reach::Isolated } else { Reach::Majority });
                !scheduler
                    .plan(at(*second), JobPage { due: vec![job.clone()], ..JobPage::default() }, 1)
                    .stored
                    .is_empty()
            })
        };
        let publish = Job::new(Task::Publish(UserId::NOBODY, UserId::NOBODY), at(0));
        assert_eq!([0, 101, 1_000].map(|seconds| start(&publish, seconds)), [0, 115, 300].map(Some));
        assert_eq!(start(&job(), 1_000), Some(0));
    }

    #[test]
    fn a_turn_comes_although_the_clock_is_set_back() {
        let mut scheduler = Scheduler::new(Turns { me: id("B"), gateways: vec![id("A"), id("B")] });
        let page = || JobPage { due: vec![job()], ..JobPage::default() };
        assert_eq!([900_000, 5, 15].map(|second| scheduler.plan(at(second), page(), 1).stored.len()), [0, 0, 1]);
    }

    #[test]
    fn a_failing_job_backs_off_and_is_given_up() {
        let mut job = job();
        let mut pauses = Vec::new();
        while let Some(begun) = begin(job.due, &job, id("A")) {
            let failed = fail(job.due, &begun);
            assert_eq!(begun.due, after(failed.due, RUN_MAX), "a gateway that dies counts as a failure");
            pauses.push((failed.due.0 - job.due.0) / 1_000_000);
            job = failed;
        }
        assert_eq!((&pauses[..3], pauses.last(), pauses.len()), (&[10, 20, 40][..], Some(&3_600), 16));
    }
}
