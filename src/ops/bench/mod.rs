//! Puts load on a cluster, and measures throughput and latency.
//!
//! Synthetic [`users`] share connections, a [`sender`] per client makes requests on their behalf, and a [`schedule`] decides
//! when. At the end, the stored posts are counted and compared with the acknowledged ones.

mod idle;
mod measurements;
mod schedule;
mod sender;
mod users;
mod workload;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::task::JoinSet;

use crate::Work;
use crate::error::Error;
use crate::reporter::Reporter;
use gaggle_base::convert::to_usize;
use gaggle_base::topology::{AckLevel, Role};
use gaggle_client::{Client, ClientOptions, HostId, SessionToken};
pub use idle::Usage;
pub use measurements::Measurements;
use schedule::Schedule;
use sender::Sender;
use users::{Population, Setup, User, random};
pub use workload::Workload;

/// How often progress is reported.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// The parameters of a benchmark.
#[derive(Debug, Clone, Copy)]
pub struct Plan {
    pub workload: Workload,
    /// Concurrent clients, each with one request in flight.
    pub clients: u32,
    /// Connections that the clients share.
    pub connections: u32,
    /// Accounts, for the workloads that read timelines.
    pub users: u32,
    /// Requests per second of all clients together, or `None` for a closed loop.
    pub rate: Option<u32>,
    pub duration: Duration,
    pub ack: AckLevel,
}

/// The cluster under test.
pub struct Subject {
    /// An operator's connection. The idle workload closes it.
    pub client: Client,
    /// The options for more connections, with an operator's identity.
    pub options: ClientOptions,
    /// The host and role of each reachable process.
    pub processes: Vec<(HostId, Role)>,
}

/// The result of a benchmark.
#[derive(Debug, Default)]
pub struct Report {
    pub requests: Measurements,
    /// How long the requests took in all.
    pub elapsed: Duration,
    pub posts_acknowledged: u64,
    pub posts_stored: u64,
    /// The resource use of each process. Only the idle workload measures it.
    pub usage: Vec<Usage>,
}

impl Report {
    /// Whether exactly the acknowledged posts are stored, allowing for failed requests that took effect.
    pub fn is_complete(&self) -> bool {
        (self.posts_acknowledged..=self.posts_acknowledged + self.requests.errors).contains(&self.posts_stored)
    }
}

/// Runs a benchmark. Its accounts and posts stay in the cluster.
pub fn run<'a>(subject: Subject, plan: &'a Plan, reporter: &'a dyn Reporter) -> Work<'a, Report> {
    Box::pin(run_plan(subject, plan, reporter))
}

async fn run_plan(subject: Subject, plan: &Plan, reporter: &dyn Reporter) -> Result<Report, Error> {
    let (users, setup) = match plan.workload {
        Workload::Idle => {
            reporter.progress("measuring the idle cluster");
            let usage = idle::measure(subject.client, plan.duration).await;
            reporter.progress("");
            return Ok(Report { usage: usage?, ..Report::default() });
        }
        Workload::Retwis | Workload::Famous | Workload::Timeline => (plan.users.max(plan.clients), Setup::Following),
        Workload::Post | Workload::Live | Workload::Login => (plan.clients, Setup::Registered),
    };
    let population = Population::new(to_usize(users), plan.ack, subject.options)?;

    reporter.progress(&format!("setting up {users} users"));
    let mut connections = Vec::new();
    for _ in 0..plan.connections.min(plan.clients) {
        connections.push(population.connect(None, &SessionToken::default()).await?);
    }
    let mut groups = Arc::clone(&population).prepare(&connections, to_usize(plan.clients), setup).await?;
    let before = merged_token(&connections);
    if plan.workload == Workload::Live {
        for (users, connection) in groups.iter_mut().zip(connections.iter().cycle()) {
            let host = connection.served_by().map(|(host, _)| host);
            let elsewhere = population.connect(other_host(&subject.processes, host), &before).await?;
            for user in users {
                user.watch(&elsewhere).await;
            }
        }
    }
    let (requests, elapsed) = send_requests(plan, groups, reporter).await?;

    let reader = population.connect(None, &merged_token(&connections)).await?;
    let posts_stored = population.count_posts(&reader, before).await?;
    for connection in connections {
        connection.close().await;
    }
    let posts_acknowledged = requests.count("post") + requests.count("live");
    Ok(Report { requests, elapsed, posts_acknowledged, posts_stored, usage: Vec::new() })
}

/// Runs one client per group of users until the schedule ends.
async fn send_requests(
    plan: &Plan,
    groups: Vec<Vec<User>>,
    reporter: &dyn Reporter,
) -> Result<(Measurements, Duration), Error> {
    let responses = Arc::new(AtomicU64::new(0));
    let schedule = Schedule::start(plan.duration, plan.rate)?;
    let mut running = JoinSet::new();
    for users in groups {
        let sender = Sender { workload: plan.workload, users, random: random()?, responses: Arc::clone(&responses) };
        running.spawn(sender.run(Arc::clone(&schedule)));
    }
    let mut measurements = Measurements::default();
    let mut progress = tokio::time::interval(PROGRESS_INTERVAL);
    loop {
        tokio::select! {
            finished = running.join_next() => match finished {
                Some(finished) => measurements.merge(finished??)?,
                None => break,
            },
            _ = progress.tick() => {
                let count = responses.load(Ordering::Relaxed);
                let elapsed = schedule.elapsed();
                reporter.progress(&format!("{} s: {:.0} operations/s", elapsed.as_secs(), per_second(count, elapsed)));
            }
        }
    }
    reporter.progress("");
    Ok((measurements, schedule.elapsed()))
}

/// A session token that covers the reads and writes of all connections.
fn merged_token(connections: &[Client]) -> SessionToken {
    let mut token = SessionToken::default();
    connections.iter().for_each(|connection| token.merge(&connection.token()));
    token
}

/// A host other than `host`. One with workers is preferred, because clients are usually routed there.
fn other_host(processes: &[(HostId, Role)], host: Option<HostId>) -> Option<HostId> {
    let others = || processes.iter().filter(|(other, _)| Some(*other) != host);
    let worker = others().find(|(_, role)| *role == Role::Worker);
    worker.or_else(|| others().next()).map(|(other, _)| *other)
}

/// A rate, rounded to one decimal.
#[expect(clippy::cast_precision_loss, reason = "53 bits are enough for a rate")]
pub fn per_second(count: u64, elapsed: Duration) -> f64 {
    (10.0 * count as f64 / elapsed.as_secs_f64().max(1e-9)).round() / 10.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_that_failed_may_have_had_its_effect() {
        let is_complete = |(posts_acknowledged, posts_stored), errors| {
            let requests = Measurements { errors, ..Measurements::default() };
            Report { requests, posts_acknowledged, posts_stored, ..Report::default() }.is_complete()
        };
        assert!(is_complete((5, 5), 0) && is_complete((5, 6), 1));
        assert!(!is_complete((5, 4), 1) && !is_complete((5, 6), 0));
    }
}
