//! `bench`: measured load, on a temporary cluster or on one that runs.
//!
//! [People](people) share connections, [senders](sender) ask in their names, and a [schedule] says when.

mod idle;
mod measured;
mod people;
mod schedule;
mod sender;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use clap::{Args, ValueEnum};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::cli::cluster::{Cluster, with_cluster};
use crate::cli::context::{Context, Target};
use crate::cli::failure::{Failure, Kind};
use crate::cli::latency::Latencies;
use crate::cli::options::{ack_level, seconds};
use crate::cli::output::{Output, read_or_not};
use crate::cli::runner::{Verb, interruptible, on_all_cores, on_one_thread};
use crate::cli::session;
use crate::cli::table::table_within;
use crate::cli::tasks::spawn;
use crate::cli::wrap::columns;
use crate::client::{Client, ClientEndpoint, HostId, SessionToken};
use crate::topology::{AckLevel, Role};
use measured::Measured;
use people::{Beginning, Crowd, Person, random};
use schedule::Schedule;
use sender::Sender;

/// Between two looks at how many answers have come.
const PROGRESS_EVERY: Duration = Duration::from_secs(1);

/// What the clients do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Workload {
    /// 5 % new people, 15 % joins and leaves, 30 % posts of 70 bytes, 50 % timelines of 20 posts
    Retwis,
    /// The same, but the more people have joined somebody, the more often that person does something
    Famous,
    /// Posts of 70 bytes
    Post,
    /// Timelines of 20 posts
    Timeline,
    /// Posts of 70 bytes, each until another host shows it in a live feed
    Live,
    /// New people, each with a new connection
    Login,
    /// Nothing, with nobody connected: measures the processes
    Idle,
}

const HELP: &str = "It starts a cluster of its own: a copy of the topology, with free ports on 127.0.0.1 and its data in a temporary folder. With --here, it asks the cluster that runs. It needs the private key of one of its processes, and leaves its people and posts behind.\n\nExamples:\n  gaggle bench retwis --clients 64 --seconds 10\n  gaggle bench post --rate 2000\n  gaggle bench post --here --topology topology/lenss.toml";

/// Put load on a temporary cluster, and measure throughput and latency; exit 8 if an acknowledged post is not stored
#[derive(Debug, Args)]
#[command(after_help = HELP)]
pub(crate) struct Bench {
    /// The workload
    workload: Workload,
    /// Number of clients; each sends one request at a time
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=4096))]
    clients: u32,
    /// Connections that the clients share; default: one for each
    #[arg(long, value_name = "C", value_parser = clap::value_parser!(u32).range(1..=4096))]
    connections: Option<u32>,
    /// People of retwis, famous and timeline: each has joined 20 others, chosen by a Zipf distribution with exponent 0.75
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(2..=1_000_000))]
    people: u32,
    /// Requests per second of all clients together; latency counts from when a request was due. Default: each client sends as soon as it has an answer
    #[arg(long, value_name = "R", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    rate: Option<u32>,
    /// Duration in seconds
    #[arg(long, value_name = "S", default_value = "10", value_parser = seconds)]
    seconds: Duration,
    /// The copies that a write waits for: on one host, on two, or on all
    #[arg(long, value_name = "LEVEL", default_value = "peer", value_parser = ack_level())]
    ack: AckLevel,
    /// Use the cluster that runs, instead of a temporary one
    #[arg(long)]
    here: bool,
}

impl Verb for Bench {
    fn run(self, context: &Context) -> Result<(), Failure> {
        // One client would be handed from thread to thread, and that would be measured.
        let run = if self.clients == 1 { on_one_thread } else { on_all_cores };
        run(bench(context, &self))
    }
}

/// What was measured.
struct Report {
    /// The first one is about everything.
    lines: Vec<Value>,
    errors: u64,
    first_error: Option<Failure>,
    /// Acknowledged posts, and those that are stored.
    posts: (u64, u64),
}

async fn bench(context: &Context, args: &Bench) -> Result<(), Failure> {
    let report = if args.here {
        let target = context.target()?;
        interruptible(measure(context, &target, args)).await?
    } else {
        let measured = async |cluster: &mut Cluster| {
            let (context, target) = cluster.address()?;
            measure(&context, &target, args).await
        };
        with_cluster(context, measured, Report::is_complete).await?
    };
    read_or_not(report.print(context.output))?;
    if report.is_complete() { Ok(()) } else { Err(Failure::status(Kind::Degraded)) }
}

async fn measure(context: &Context, target: &Target, args: &Bench) -> Result<Report, Failure> {
    let output = context.output;
    let clients = usize::try_from(args.clients).unwrap_or(1);
    let endpoint = ClientEndpoint::bind().map_err(|error| Failure::failed(error.to_string()))?;
    let options = session::options(context, target)?.identity(target.operator()?).endpoint(endpoint);
    // Says so if nothing runs.
    let reader = session::connect(output, target, options.clone()).await?;
    let (people, beginning) = match args.workload {
        Workload::Idle => {
            output.progress("nothing happens");
            let lines = idle::measure(reader, args.seconds).await;
            output.progress("");
            return Ok(Report { lines: lines?, errors: 0, first_error: None, posts: (0, 0) });
        }
        Workload::Retwis | Workload::Famous | Workload::Timeline => {
            (args.people.max(args.clients), Beginning::Acquainted)
        }
        Workload::Post | Workload::Live | Workload::Login => (args.clients, Beginning::Registered),
    };
    let crowd = Crowd::new(usize::try_from(people).unwrap_or(1), args.ack, options)?;

    output.progress(&format!("{people} people get ready"));
    let count = usize::try_from(args.connections.unwrap_or(args.clients)).unwrap_or(1).min(clients);
    let mut connections = Vec::new();
    for _ in 0..count {
        connections.push(crowd.connect(None, &SessionToken::default()).await?);
    }
    let mut groups = Arc::clone(&crowd).prepare(&connections, clients, beginning).await?;
    let before = seen(&connections);
    if args.workload == Workload::Live {
        for (place, people) in groups.iter_mut().enumerate() {
            let host = connections[place % count].served_by().map(|(host, _)| host);
            let elsewhere = crowd.connect(other_host(target, host), &before).await?;
            for person in people {
                person.watch(&elsewhere).await;
            }
        }
    }
    let (measured, elapsed) = load(output, args, groups).await?;

    let seen = seen(&connections);
    let stored = crowd.count_posts(&crowd.connect(None, &seen).await?, before).await?;
    for connection in connections {
        connection.close().await;
    }
    let posts = (measured.count("post") + measured.count("live"), stored);
    Ok(Report {
        lines: lines(args, &measured, elapsed)?,
        errors: measured.errors,
        first_error: measured.first_error,
        posts,
    })
}

/// Lets all clients send, each for its people.
async fn load(output: Output, args: &Bench, groups: Vec<Vec<Person>>) -> Result<(Measured, Duration), Failure> {
    let answers = Arc::new(AtomicU64::new(0));
    let schedule = Schedule::start(args.seconds, args.rate)?;
    let mut running = JoinSet::new();
    for people in groups {
        let sender = Sender { workload: args.workload, people, random: random()?, answers: Arc::clone(&answers) };
        running.spawn(sender.run(Arc::clone(&schedule)));
    }
    let own = Arc::clone(&schedule);
    let progress = spawn(async move {
        loop {
            let (count, elapsed) = (answers.load(Ordering::Relaxed), own.elapsed());
            output.progress(&format!("{} s: {:.0} operations/s", elapsed.as_secs(), per_second(count, elapsed)));
            tokio::time::sleep(PROGRESS_EVERY).await;
        }
    });
    let mut measured = Measured::default();
    while let Some(joined) = running.join_next().await {
        measured.merge(joined.map_err(|error| Failure::failed(format!("a client ended: {error}")))??)?;
    }
    progress.abort();
    output.progress("");
    Ok((measured, schedule.elapsed()))
}

/// What all connections have seen, their own writes included.
fn seen(connections: &[Client]) -> SessionToken {
    let mut seen = SessionToken::default();
    connections.iter().for_each(|connection| seen.merge(&connection.token()));
    seen
}

/// Another host than this one, with workers if there is one: clients are usually sent to those.
fn other_host(target: &Target, host: Option<HostId>) -> Option<HostId> {
    let others = || target.processes.iter().filter(|process| Some(process.host) != host);
    let worker = others().find(|process| process.role == Role::Worker);
    worker.or_else(|| others().next()).map(|process| process.host)
}

/// To a tenth.
#[expect(clippy::cast_precision_loss, reason = "53 bits are plenty for a rate")]
fn per_second(count: u64, elapsed: Duration) -> f64 {
    (10.0 * count as f64 / elapsed.as_secs_f64().max(1e-9)).round() / 10.0
}

/// A line for all requests, and one for each kind.
fn lines(args: &Bench, measured: &Measured, elapsed: Duration) -> Result<Vec<Value>, Failure> {
    let mut lines = vec![line(args, measured, &measured.total()?, elapsed)];
    for (op, latencies) in &measured.by_op {
        let mut line = line(args, measured, latencies, elapsed);
        line["op"] = json!(op);
        lines.push(line);
    }
    Ok(lines)
}

fn line(args: &Bench, measured: &Measured, latencies: &Latencies, elapsed: Duration) -> Value {
    json!({
        "workload": args.workload.to_possible_value().map(|value| value.get_name().to_owned()),
        "clients": args.clients,
        "seconds": (elapsed.as_secs_f64() * 1000.0).round() / 1000.0,
        "ops_per_s": per_second(latencies.count(), elapsed),
        "p50_us": latencies.micros(0.5),
        "p90_us": latencies.micros(0.9),
        "p99_us": latencies.micros(0.99),
        "p999_us": latencies.micros(0.999),
        "max_us": latencies.micros(1.0),
        "errors": measured.errors,
        "copies": measured.copies.unwrap_or(0),
        "ack": args.ack.to_string(),
    })
}

impl Report {
    /// Whether all posts are there that were acknowledged, and no others. A request that failed may have had its effect.
    fn is_complete(&self) -> bool {
        let (acknowledged, stored) = self.posts;
        (acknowledged..=acknowledged + self.errors).contains(&stored)
    }

    fn print(&self, output: Output) -> Result<(), Failure> {
        if let Some(failure) = &self.first_error {
            let message = format!("{} requests failed; the first: {}", self.errors, failure.message);
            output.notice("bench-errors", &message);
        }
        let (mut lines, (acknowledged, stored)) = (self.lines.clone(), self.posts);
        if output.is_json() {
            lines[0]["posts"] = json!({"acknowledged": acknowledged, "stored": stored});
            return lines.into_iter().try_for_each(|line| output.print(line, ""));
        }
        if lines.len() == 2 {
            // The line for all says the same as that for the only kind.
            lines.remove(0);
        } else if lines.iter().any(|line| line.get("op").is_some()) {
            lines[0]["op"] = json!("all");
        }
        // People know what they have asked for.
        let dispensable = ["ack", "workload", "clients", "seconds", "p90_us", "p999_us"];
        output.line(&table_within(lines, columns(), &dispensable))?;
        if acknowledged + stored == 0 {
            return Ok(());
        }
        output.line(&format!("{acknowledged} posts were acknowledged, and {stored} are stored"))
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::client::ClientError;

    #[derive(Parser)]
    struct Arguments {
        #[command(flatten)]
        bench: Bench,
    }

    #[test]
    fn measurements_merge_and_have_the_shape_of_the_contract() {
        let mut measured = Measured::default();
        measured.record("timeline", Duration::from_micros(100), Ok(None)).unwrap();
        let mut other = Measured::default();
        other.record("timeline", Duration::from_micros(300), Ok(None)).unwrap();
        other.record("post", Duration::from_micros(5), Err(ClientError::Closed)).unwrap();
        measured.merge(other).unwrap();
        assert_eq!((measured.errors, measured.by_op.len(), measured.count("timeline")), (1, 1, 2));
        let args = Arguments::parse_from(["bench", "retwis", "--clients", "2", "--seconds", "1"]).bench;
        let value = line(&args, &measured, &measured.by_op["timeline"], Duration::from_secs(2));
        let expected = json!({"workload": "retwis", "clients": 2, "seconds": 2.0, "ops_per_s": 1.0,
            "p50_us": 100, "p90_us": 300, "p99_us": 300, "p999_us": 300, "max_us": 300, "errors": 1, "copies": 0,
            "ack": "peer"});
        assert_eq!(value, expected);
    }

    #[test]
    fn a_request_that_failed_may_have_had_its_effect() {
        let is_complete = |posts, errors| Report { lines: Vec::new(), errors, first_error: None, posts }.is_complete();
        assert!(is_complete((5, 5), 0) && is_complete((5, 6), 1));
        assert!(!is_complete((5, 4), 1) && !is_complete((5, 6), 0));
    }
}
