//! Measures whether cost follows the page or the size of the community:
//! `cargo build --release --workspace && target/release/community target/release/gaggle` (`--help` for options).
//!
//! It writes a store directly, copies it to three hosts on loopback, and sends all load through their gateways.

#![expect(clippy::cast_possible_truncation, reason = "counts and indexes are far below 2^32")]

mod cluster;
mod community;
mod habits;
mod http;
mod limits;
mod load;
mod lopsided;
mod report;
mod routes;
mod seed;
mod shapes;
mod upkeep;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, value_parser};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Seeding runs the store's code, so it gets the server's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// Drives a mixed load through HTTP, kills a host, and compares the results with those at a tenth of the size.
#[derive(Debug, Parser)]
#[expect(clippy::struct_excessive_bools, reason = "flags")]
struct Options {
    /// The binary to measure.
    gaggle: PathBuf,
    /// Instead, compare the CPU time of requests at few and many likes, follows, streams and overwrites.
    #[arg(long)]
    quick: bool,
    /// Instead, compare the CPU time of every read on two lopsided sites. The larger has 6,000 accounts by default.
    #[arg(long, conflicts_with_all = ["quick", "shape", "costs", "upkeep"])]
    routes: bool,
    /// With --routes: only the requests that contain this text.
    #[arg(long, requires = "routes")]
    only: Option<String>,
    /// Who the accounts are.
    #[arg(long, value_enum, default_value = "community", conflicts_with = "quick")]
    shape: habits::Shape,
    /// The size, remote accounts included. The sizes of --quick are proportional.
    #[arg(long, default_value_t = 100_000, default_value_if("shape", "fediverse", "30000"), default_value_if("routes", "true", "6000"), value_parser = value_parser!(u64).range(400..=160_000))]
    accounts: u64,
    /// The size of the smaller community [default: a tenth].
    #[arg(long, value_parser = value_parser!(u64).range(30..=160_000))]
    against: Option<u64>,
    /// Leave out the smaller community.
    #[arg(long, conflicts_with_all = ["against", "quick"])]
    alone: bool,
    /// Limit each host's memory, page cache included. The hosts then start with their stores evicted. It needs root.
    #[arg(long, value_parser = value_parser!(u64).range(32..=1_000_000))]
    memory_mb: Option<u64>,
    /// Limit each host's reads from the disk per second. It adds no latency below that rate.
    #[arg(long, requires = "memory_mb", value_parser = value_parser!(u64).range(10..=10_000_000))]
    disk_reads: Option<u64>,
    /// Measure only the CPU time and the pages read from the disk for each kind of request.
    #[arg(long)]
    costs: bool,
    /// What else to measure, at half the rate that the cluster has reached.
    #[arg(long, value_enum, value_delimiter = ',', conflicts_with_all = ["costs", "quick"])]
    upkeep: Vec<upkeep::Task>,
    /// How many primaries the task `failover` kills.
    #[arg(long, default_value_t = 9, requires = "upkeep")]
    kills: usize,
    /// Only time the tasks of --upkeep, without any load.
    #[arg(long, requires = "upkeep")]
    idle: bool,
    /// Append the hosts' output to this file.
    #[arg(long)]
    log: Option<PathBuf>,
    /// The mean of posts per account.
    #[arg(long, default_value_t = 10, default_value_if("shape", "fediverse", "50"), value_parser = value_parser!(u64).range(1..=500))]
    posts: u64,
    /// The mean of follows per account.
    #[arg(long, default_value_t = 20, default_value_if("shape", "fediverse", "400"), value_parser = value_parser!(u64).range(1..=500))]
    follows: u64,
    /// The mean of likes per account.
    #[arg(long, default_value_t = 15, default_value_if("shape", "fediverse", "500"), value_parser = value_parser!(u64).range(1..=500))]
    likes: u64,
    /// The duration of each measurement [default: 15, or 1 with --quick].
    #[arg(long, value_parser = value_parser!(u64).range(1..=3_600))]
    seconds: Option<u64>,
    /// How long the last rows of --quick wait for compaction, which begins ten minutes after a cluster's start.
    #[arg(long, default_value_t = 780)]
    compaction_seconds: u64,
    /// The seed of the community and of the requests.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The cluster version of the seeded store. Lower it for an older binary.
    #[arg(long, default_value_t = gaggle_engine::wire::VERSION, value_parser = value_parser!(u16).range(1..=i64::from(gaggle_engine::wire::VERSION)))]
    cluster_version: u16,
    /// A folder that keeps seeded stores for later runs. Seeding is fastest on tmpfs. Clusters run in TMPDIR.
    #[arg(long)]
    stores: Option<PathBuf>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    match run(&Options::parse()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(options: &Options) -> Result<()> {
    if !options.gaggle.is_file() {
        return Err(format!("{} is not a file", options.gaggle.display()).into());
    }
    // Each stream needs a socket.
    let files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files })?;
    if options.routes {
        return routes::run(options).await;
    }
    if options.quick { shapes::run(options).await } else { community::run(options).await }
}
