//! `drill`: kills or stops processes of a throw-away cluster while people post, and measures how long they wait.
//!
//! It touches nothing but the cluster that it starts ([`with_cluster`]), and ends that however it ends itself: if this program
//! is killed, the kernel ends the processes with it. Other faults (networks, disks, clocks) and the judgement of whole
//! histories are tests: see `tests/chaos`.

mod load;

use std::time::Duration;

use clap::{Args, ValueEnum};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::cli::cluster::{Cluster, with_cluster};
use crate::cli::context::Context;
use crate::cli::failure::{Failure, Kind};
use crate::cli::latency::{Latencies, now};
use crate::cli::output::read_or_not;
use crate::cli::runner::{Verb, on_all_cores};
use crate::client::ClusterStatus;
use crate::id::ProcessId;
use load::Load;

/// Before each fault, so that neither logins nor the last fault are measured.
const REST: Duration = Duration::from_millis(500);
/// How long `stop` stops a process.
const STOPPED: Duration = Duration::from_secs(1);

/// What is done to the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Fault {
    /// Kill a host's primary (kill -9); the hosts that have clients take turns
    Kill,
    /// Pause a host's primary for a second (SIGSTOP, SIGCONT); the hosts that have clients take turns
    Stop,
    /// Kill all processes of a host at once (kill -9); the hosts that have clients take turns
    Host,
}

const HELP: &str = "It starts a cluster of its own: a copy of the topology, with free ports on 127.0.0.1 and its data in a temporary folder. It does not touch a cluster that is already running.\n\nExamples:\n  gaggle drill kill --times 50 --topology topology/lenss.toml\n  gaggle drill stop --clients 4";

/// Kill or pause processes of a temporary cluster, and measure how long clients wait; exit 8 if a post is lost or repeated, or a client sees an error
#[derive(Debug, Args)]
#[command(after_help = HELP)]
pub(crate) struct Drill {
    /// The fault
    fault: Fault,
    /// Number of faults
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    times: u32,
    /// Number of clients; each posts again as soon as it has an answer
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=256))]
    clients: u32,
}

impl Verb for Drill {
    fn run(self, context: &Context) -> Result<(), Failure> {
        on_all_cores(drill(context, &self))
    }
}

/// What was measured.
struct Report {
    /// For each fault, the longest time between two answers to one client.
    pauses: Latencies,
    /// The same of each client.
    client_pauses: Latencies,
    /// From the fault until the cluster is healthy again.
    recoveries: Latencies,
    totals: load::Totals,
}

async fn drill(context: &Context, args: &Drill) -> Result<(), Failure> {
    let drilled = async |cluster: &mut Cluster| measure(context, cluster, args).await;
    let report = with_cluster(context, drilled, |report| report.totals.is_clean()).await?;
    if let Some(error) = &report.totals.first_error {
        context.output.notice("drill-errors", &format!("{} posts failed; the first: {error}", report.totals.errors));
    }
    read_or_not(context.output.print(report.to_json(args), &report.to_text()))?;
    if report.totals.is_clean() { Ok(()) } else { Err(Failure::status(Kind::Degraded)) }
}

async fn measure(context: &Context, cluster: &mut Cluster, args: &Drill) -> Result<Report, Failure> {
    let load = Load::start(cluster, args.clients).await?;
    let (mut pauses, mut client_pauses, mut recoveries) = (Latencies::new()?, Latencies::new()?, Latencies::new()?);
    for turn in 0..args.times {
        tokio::time::sleep(REST).await;
        load.wait_for_answers().await?;
        let status = cluster.wait_busy().await?;
        let targets = targets(args.fault, &status, turn);
        load.reset_pauses();
        let began = now();
        inject(cluster, args.fault, &targets).await?;
        cluster.wait_healthy().await?;
        recoveries.record(began.elapsed());
        // A pause counts once it has ended.
        load.wait_for_answers().await?;
        let each = load.pauses();
        let longest = each.iter().copied().max().unwrap_or_default();
        pauses.record(longest);
        each.into_iter().for_each(|pause| client_pauses.record(pause));
        let ids: Vec<String> = targets.iter().map(ToString::to_string).collect();
        let (number, millis) = (turn + 1, longest.as_secs_f64() * 1000.0);
        let message = format!("{number}/{} {}: longest pause {millis:.1} ms", args.times, ids.join(" "));
        context.output.notice("drill", &message);
    }
    Ok(Report { pauses, client_pauses, recoveries, totals: load.finish().await? })
}

/// The processes that the nth fault hits.
fn targets(fault: Fault, status: &ClusterStatus, turn: u32) -> Vec<ProcessId> {
    let hosts: Vec<_> = status.hosts.iter().filter(|host| host.sessions > 0).collect();
    let turn = usize::try_from(turn).unwrap_or(0);
    let Some(host) = hosts.get(turn % hosts.len().max(1)) else { return Vec::new() };
    match fault {
        Fault::Kill | Fault::Stop => host.serving.into_iter().collect(),
        Fault::Host => host.processes.iter().map(|process| process.id).collect(),
    }
}

async fn inject(cluster: &mut Cluster, fault: Fault, targets: &[ProcessId]) -> Result<(), Failure> {
    match fault {
        Fault::Kill => cluster.signal(targets, Signal::KILL).await,
        Fault::Host => {
            // As a power cut: stopped first, none of them sees another one die.
            cluster.signal(targets, Signal::STOP).await?;
            cluster.signal(targets, Signal::KILL).await
        }
        Fault::Stop => {
            cluster.signal(targets, Signal::STOP).await?;
            tokio::time::sleep(STOPPED).await;
            // Its successor may have killed it, because it held the store's lock.
            let _ = cluster.signal(targets, Signal::CONT).await;
            Ok(())
        }
    }
}

impl Report {
    fn to_json(&self, args: &Drill) -> Value {
        let fault = args.fault.to_possible_value().map(|value| value.get_name().to_owned());
        json!({
            "fault": fault,
            "times": args.times,
            "clients": args.clients,
            "p50_ms": self.pauses.millis(0.5),
            "p99_ms": self.pauses.millis(0.99),
            "max_ms": self.pauses.millis(1.0),
            "client_p50_ms": self.client_pauses.millis(0.5),
            "client_p99_ms": self.client_pauses.millis(0.99),
            "whole_p50_ms": self.recoveries.millis(0.5),
            "whole_max_ms": self.recoveries.millis(1.0),
            "posts": self.totals.posts,
            "lost": self.totals.lost,
            "doubled": self.totals.doubled,
            "errors": self.totals.errors,
        })
    }

    fn to_text(&self) -> String {
        let row = |name: &str, times: &Latencies| {
            let [p50, p99, max] = [0.5, 0.99, 1.0].map(|quantile| times.millis(quantile));
            format!("{name:<22} p50 {p50:>8.1} ms   p99 {p99:>8.1} ms   max {max:>8.1} ms")
        };
        let load::Totals { posts, lost, doubled, errors, .. } = &self.totals;
        [
            row("longest client pause", &self.pauses),
            row("pause of each client", &self.client_pauses),
            row("until healthy again", &self.recoveries),
            format!("{posts} posts: {lost} lost, {doubled} doubled, {errors} errors"),
        ]
        .join("\n")
    }
}
