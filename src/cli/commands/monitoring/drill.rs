//! `drill`: runs a [`drill`] on a temporary cluster, and prints the report.

use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use crate::cluster::with_cluster;
use crate::context::Context;
use crate::failure::{Failure, Kind};
use crate::output::read_or_not;
use crate::runner::{CliCommand, on_all_cores};
use gaggle_ops::drill::{self, Fault, Plan, Report, Totals};
use gaggle_ops::latency::Latencies;
use gaggle_ops::temporary_cluster::Cluster;

const HELP: &str = "The drill starts a temporary copy of the topology on free ports of 127.0.0.1, and never touches a running cluster. The faults rotate over the hosts that have clients. It exits with status 8 if a post is lost or duplicated, or a client sees an error.\n\nExamples:\n  gaggle drill kill --times 50 --topology topology/lenss.toml\n  gaggle drill stop --clients 4";

/// Measure failover times on a temporary cluster
#[derive(Debug, Args)]
#[command(after_help = HELP)]
pub(crate) struct Drill {
    /// The fault to inject
    fault: Fault,
    /// Number of faults
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    times: u32,
    /// Number of clients, each posting in a loop
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=256))]
    clients: u32,
}

impl CliCommand for Drill {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let plan =
            Plan { fault: self.fault, times: self.times, clients: self.clients, timeout: context.options.timeout };
        let output = context.output;
        output.notice_if_unoptimised();
        on_all_cores(async {
            let work = async |cluster: &mut Cluster| Ok(drill::run(cluster, &plan, &output).await?);
            let report = with_cluster(context, work, |report| report.totals.is_clean()).await?;
            if let Some(error) = &report.totals.first_error {
                output.notice("drill-errors", &format!("{} posts failed; first error: {error}", report.totals.errors));
            }
            read_or_not(output.print(to_json(&plan, &report), &to_text(&report)))?;
            if report.totals.is_clean() { Ok(()) } else { Err(Failure::status(Kind::Degraded)) }
        })
    }
}

fn to_json(plan: &Plan, report: &Report) -> Value {
    json!({
        "fault": plan.fault.to_possible_value().map(|value| value.get_name().to_owned()),
        "times": plan.times,
        "clients": plan.clients,
        "p50_ms": report.pauses.millis(0.5),
        "p99_ms": report.pauses.millis(0.99),
        "max_ms": report.pauses.millis(1.0),
        "client_p50_ms": report.client_pauses.millis(0.5),
        "client_p99_ms": report.client_pauses.millis(0.99),
        "whole_p50_ms": report.recoveries.millis(0.5),
        "whole_max_ms": report.recoveries.millis(1.0),
        "posts": report.totals.posts,
        "lost": report.totals.lost,
        "doubled": report.totals.duplicated,
        "errors": report.totals.errors,
    })
}

fn to_text(report: &Report) -> String {
    let row = |name: &str, times: &Latencies| {
        let [p50, p99, max] = [0.5, 0.99, 1.0].map(|quantile| times.millis(quantile));
        format!("{name:<22} p50 {p50:>8.1} ms   p99 {p99:>8.1} ms   max {max:>8.1} ms")
    };
    let Totals { posts, lost, duplicated, errors, .. } = &report.totals;
    [
        row("longest client pause", &report.pauses),
        row("pause of each client", &report.client_pauses),
        row("until healthy again", &report.recoveries),
        format!("{posts} posts: {lost} lost, {duplicated} duplicated, {errors} errors"),
    ]
    .join("\n")
}
