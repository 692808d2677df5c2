//! `bench`: runs a [benchmark](mod@bench) on a temporary or a running cluster, and prints the report.

use std::time::Duration;

use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use crate::cluster::with_cluster;
use crate::context::{Context, Target};
use crate::display::wrap::columns;
use crate::failure::{Failure, Kind};
use crate::options::{ack_level, seconds};
use crate::output::{Output, read_or_not};
use crate::runner::{CliCommand, interruptible, on_all_cores, on_one_thread};
use crate::session;
use crate::table::table_within;
use gaggle_base::topology::AckLevel;
use gaggle_client::ClientEndpoint;
use gaggle_ops::bench::{self, Plan, Report, Subject, Usage, Workload, per_second};
use gaggle_ops::latency::Latencies;
use gaggle_ops::temporary_cluster::Cluster;

const HELP: &str = "By default the benchmark starts a temporary copy of the topology on free ports of 127.0.0.1. With --here it uses the running cluster, needs the private key of one of its processes, and leaves its accounts and posts behind. It exits with status 8 if an acknowledged post is not stored.\n\nExamples:\n  gaggle bench retwis --clients 64 --seconds 10\n  gaggle bench post --rate 2000\n  gaggle bench post --here --topology topology/lenss.toml";

/// Measure throughput and latency under load
#[derive(Debug, Args)]
#[command(after_help = HELP)]
pub(crate) struct Bench {
    /// The workload
    workload: Workload,
    /// Number of clients; each sends one request at a time
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=4096))]
    clients: u32,
    /// Number of connections that the clients share [default: one per client]
    #[arg(long, value_name = "C", value_parser = clap::value_parser!(u32).range(1..=4096))]
    connections: Option<u32>,
    /// Number of users for retwis, famous and timeline; each follows 20 others, drawn from a Zipf distribution with exponent 0.75
    #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(2..=1_000_000))]
    people: u32,
    /// Total requests per second; latency is measured from when a request was due [default: as fast as responses arrive]
    #[arg(long, value_name = "R", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    rate: Option<u32>,
    /// Duration in seconds
    #[arg(long, value_name = "S", default_value = "10", value_parser = seconds)]
    seconds: Duration,
    /// How many hosts must store a write before it is acknowledged: one, two or all
    #[arg(long, value_name = "LEVEL", default_value = "peer", value_parser = ack_level())]
    ack: AckLevel,
    /// Use the running cluster instead of a temporary one
    #[arg(long)]
    here: bool,
}

impl CliCommand for Bench {
    fn run(self, context: &Context) -> Result<(), Failure> {
        context.output.notice_if_unoptimised();
        // A single client would migrate between threads, which would distort its latency.
        let run = if self.clients == 1 { on_one_thread } else { on_all_cores };
        run(self.measure_and_print(context))
    }
}

impl Bench {
    fn plan(&self) -> Plan {
        let Self { workload, clients, people: users, rate, seconds: duration, ack, .. } = *self;
        Plan { workload, clients, connections: self.connections.unwrap_or(clients), users, rate, duration, ack }
    }

    async fn measure_and_print(&self, context: &Context) -> Result<(), Failure> {
        let plan = self.plan();
        let report = if self.here {
            interruptible(measure(context, &context.target()?, &plan)).await?
        } else {
            // These flags refer to the real cluster.
            let mut own = context.clone();
            own.options.via = None;
            own.options.profile = None;
            let work = async |cluster: &mut Cluster| {
                measure(&own, &Context::target_of_file(cluster.file().clone())?, &plan).await
            };
            with_cluster(context, work, Report::is_complete).await?
        };
        read_or_not(print(context.output, &plan, &report))?;
        if report.is_complete() { Ok(()) } else { Err(Failure::status(Kind::Degraded)) }
    }
}

async fn measure(context: &Context, target: &Target, plan: &Plan) -> Result<Report, Failure> {
    let endpoint = ClientEndpoint::bind().map_err(|error| Failure::failed(error.to_string()))?;
    let options = session::options(context, target)?.identity(target.operator()?).endpoint(endpoint);
    let client = session::connect(context.output, target, options.clone()).await?;
    let processes = target.processes.iter().map(|process| (process.host, process.role)).collect();
    Ok(bench::run(Subject { client, options, processes }, plan, &context.output).await?)
}

fn print(output: Output, plan: &Plan, report: &Report) -> Result<(), Failure> {
    if let Some(error) = &report.requests.first_error {
        output.notice("bench-errors", &format!("{} requests failed; first error: {error}", report.requests.errors));
    }
    let mut rows = if plan.workload == Workload::Idle { usage_rows(plan, report) } else { request_rows(plan, report)? };
    let acknowledged = report.posts_acknowledged;
    let stored = report.posts_stored;
    if output.is_json() {
        rows[0]["posts"] = json!({"acknowledged": acknowledged, "stored": stored});
        return rows.into_iter().try_for_each(|row| output.print(row, ""));
    }
    if rows.len() == 2 {
        // The total would repeat the only other row.
        rows.remove(0);
    } else if rows.iter().any(|row| row.get("op").is_some()) {
        rows[0]["op"] = json!("all");
    }
    // A narrow terminal first drops the columns that repeat the arguments.
    let dispensable = ["ack", "workload", "clients", "seconds", "p90_us", "p999_us"];
    output.line(&table_within(rows, columns(), &dispensable))?;
    if acknowledged + stored == 0 {
        return Ok(());
    }
    output.line(&format!("{acknowledged} posts acknowledged, {stored} stored"))
}

/// A row for all requests, then one per operation.
fn request_rows(plan: &Plan, report: &Report) -> Result<Vec<Value>, Failure> {
    let mut rows = vec![request_row(plan, report, &report.requests.total()?)];
    for (op, latencies) in &report.requests.by_op {
        let mut row = request_row(plan, report, latencies);
        row["op"] = json!(op);
        rows.push(row);
    }
    Ok(rows)
}

fn request_row(plan: &Plan, report: &Report, latencies: &Latencies) -> Value {
    json!({
        "workload": plan.workload.to_possible_value().map(|value| value.get_name().to_owned()),
        "clients": plan.clients,
        "seconds": (report.elapsed.as_secs_f64() * 1000.0).round() / 1000.0,
        "ops_per_s": per_second(latencies.count(), report.elapsed),
        "p50_us": latencies.micros(0.5),
        "p90_us": latencies.micros(0.9),
        "p99_us": latencies.micros(0.99),
        "p999_us": latencies.micros(0.999),
        "max_us": latencies.micros(1.0),
        "errors": report.requests.errors,
        "copies": report.requests.copies.unwrap_or(0),
        "ack": plan.ack.to_string(),
    })
}

/// A row for all processes, then one per process.
fn usage_rows(plan: &Plan, Report { usage, .. }: &Report) -> Vec<Value> {
    let row = |process: &str, cpu_percent: f64, memory_bytes: u64| {
        json!({
            "workload": "idle",
            "seconds": plan.duration.as_secs_f64(),
            "process": process,
            "cpu_percent": (cpu_percent * 100.0).round() / 100.0,
            "memory_bytes": memory_bytes,
        })
    };
    let all = row("all", usage.iter().map(|one| one.cpu_percent).sum(), usage.iter().map(|one| one.memory_bytes).sum());
    let each = |one: &Usage| row(&one.process.to_string(), one.cpu_percent, one.memory_bytes);
    std::iter::once(all).chain(usage.iter().map(each)).collect()
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use gaggle_client::ClientError;
    use gaggle_ops::bench::Measurements;

    #[derive(Parser)]
    struct Arguments {
        #[command(flatten)]
        bench: Bench,
    }

    #[test]
    fn measurements_merge_and_have_the_shape_of_the_contract() {
        let mut requests = Measurements::default();
        requests.record("timeline", Duration::from_micros(100), Ok(None)).unwrap();
        let mut other = Measurements::default();
        other.record("timeline", Duration::from_micros(300), Ok(None)).unwrap();
        other.record("post", Duration::from_micros(5), Err(ClientError::Closed)).unwrap();
        requests.merge(other).unwrap();
        assert_eq!((requests.errors, requests.by_op.len(), requests.count("timeline")), (1, 1, 2));
        let plan = Arguments::parse_from(["bench", "retwis", "--clients", "2", "--seconds", "1"]).bench.plan();
        let report = Report { requests, elapsed: Duration::from_secs(2), ..Report::default() };
        let value = request_row(&plan, &report, &report.requests.by_op["timeline"]);
        let expected = json!({"workload": "retwis", "clients": 2, "seconds": 2.0, "ops_per_s": 1.0,
            "p50_us": 100, "p90_us": 300, "p99_us": 300, "p999_us": 300, "max_us": 300, "errors": 1, "copies": 0,
            "ack": "peer"});
        assert_eq!(value, expected);
    }
}
