//! Runs the workloads of `gaggle bench` on Gaggle and on other systems, one after the other and again, and prints how many
//! times as fast Gaggle is. Only ratios say something: the machine may be busy with other work.

mod etcd;
mod limits;
mod load;
mod nats;
mod quic;
mod redis;
mod servers;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::{Parser, ValueEnum};
use serde_json::Value;
use tokio::process::Command;
use tokio::runtime::Builder;

use load::Figures;
use servers::Server;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Workload {
    Retwis,
    Famous,
    Post,
    Timeline,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
enum System {
    Gaggle,
    Redis,
    /// Redis with two replicas, so with as many copies as Gaggle
    Redis2,
    Nats,
    NatsSynced,
    Etcd,
    Quic,
}

/// Compare Gaggle with other systems on this machine
#[derive(Debug, Parser)]
struct Arguments {
    /// The program
    #[arg(long, value_name = "FILE", default_value = "target/release/gaggle")]
    gaggle: PathBuf,
    /// The workloads
    #[arg(long, value_delimiter = ',', default_value = "retwis,post")]
    workloads: Vec<Workload>,
    /// The other systems; `quic` is a server that does nothing but answer
    #[arg(long, value_delimiter = ',', default_value = "redis,redis2,nats,nats-synced,etcd,quic")]
    systems: Vec<System>,
    /// Clients, each with one request at a time and a connection of its own
    #[arg(long, default_value_t = 64)]
    clients: usize,
    /// Connections that Gaggle's clients share instead
    #[arg(long)]
    connections: Option<usize>,
    /// People of retwis and famous
    #[arg(long, default_value_t = 10_000)]
    people: usize,
    /// Duration of each measurement in seconds
    #[arg(long, default_value_t = 5)]
    seconds: u64,
    /// Measurements of each system
    #[arg(long, default_value_t = 5)]
    times: usize,
}

impl Workload {
    /// Whether the system has what the workload asks for.
    fn fits(self, system: System) -> bool {
        self == Self::Post || matches!(system, System::Gaggle | System::Redis | System::Redis2 | System::Quic)
    }
}

fn name(value: impl ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    // As in `gaggle bench`: one client would be handed from thread to thread, and that would be measured.
    let mut runtime = if arguments.clients == 1 { Builder::new_current_thread() } else { Builder::new_multi_thread() };
    runtime.enable_all().build()?.block_on(until_interrupted(arguments))
}

async fn until_interrupted(arguments: Arguments) -> Result<()> {
    let mut terminate = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate())?;
    // Whatever ends it, the servers and their folders go with it.
    tokio::select! {
        result = compare(&arguments) => result,
        _ = tokio::signal::ctrl_c() => Ok(()),
        _ = terminate.recv() => Ok(()),
    }
}

async fn compare(arguments: &Arguments) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let sync = limits::sync(folder.path())?.as_micros();
    let (round_trip, cpu) = limits::echo().await?;
    println!("a sync takes {sync} us, a QUIC round trip {round_trip} us, with {cpu:.0} us of processor time");
    for workload in &arguments.workloads {
        let mut systems = vec![System::Gaggle];
        systems.extend(arguments.systems.iter().filter(|system| workload.fits(**system)));
        let mut figures: BTreeMap<System, Vec<Figures>> = BTreeMap::new();
        for _ in 0..arguments.times {
            for system in &systems {
                let measured = measure(arguments, *workload, *system).await;
                let measured = measured.with_context(|| format!("{} on {}", name(*workload), name(*system)))?;
                eprintln!("{} on {}: {:.0} operations/s", name(*workload), name(*system), measured.ops_per_s);
                figures.entry(*system).or_default().push(measured);
            }
        }
        report(*workload, &figures);
    }
    Ok(())
}

/// Starts the system with empty disks, prepares it, measures, and ends it.
async fn measure(arguments: &Arguments, workload: Workload, system: System) -> Result<Figures> {
    let folder = tempfile::tempdir()?;
    let path = folder.path();
    let clients = arguments.clients;
    let people = arguments.people;
    let time = Duration::from_secs(arguments.seconds);
    let (servers, figures): (Vec<Server>, _) = match system {
        System::Gaggle => return gaggle(arguments, workload, path).await,
        System::Redis | System::Redis2 => {
            let replicas = if system == System::Redis { 1 } else { 2 };
            let (servers, connections) = redis::start(path, clients, replicas).await?;
            (servers, load::measure(connections, workload, people, time).await?)
        }
        System::Nats | System::NatsSynced => {
            let sync = if system == System::Nats { nats::Sync::EveryTwoMinutes } else { nats::Sync::Always };
            let (servers, connections) = nats::start(path, clients, sync).await?;
            (servers, load::measure(connections, workload, people, time).await?)
        }
        System::Etcd => {
            let (servers, connections) = etcd::start(path, clients).await?;
            (servers, load::measure(connections, workload, people, time).await?)
        }
        System::Quic => {
            let (_server, connections) = quic::start(clients).await?;
            return load::measure(connections, workload, people, time).await;
        }
    };
    for server in servers {
        server.end().await?;
    }
    Ok(figures)
}

/// Its bench does all of that itself, below this folder.
async fn gaggle(arguments: &Arguments, workload: Workload, folder: &Path) -> Result<Figures> {
    let mut command = Command::new(&arguments.gaggle);
    command.args(["bench", &name(workload), "--json"]).env("TMPDIR", folder).kill_on_drop(true);
    for (flag, value) in [
        ("--clients", arguments.clients),
        ("--connections", arguments.connections.unwrap_or(arguments.clients)),
        ("--people", arguments.people),
        ("--seconds", arguments.seconds as usize),
    ] {
        command.args([flag, &value.to_string()]);
    }
    let output = command.output().await.with_context(|| format!("cannot run {}", arguments.gaggle.display()))?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    // The first line is about all requests.
    let line: Value = serde_json::from_slice(output.stdout.split(|byte| *byte == b'\n').next().unwrap_or_default())?;
    let number = |key: &str| line[key].as_f64().with_context(|| format!("no {key} in {line}"));
    Ok(Figures { ops_per_s: number("ops_per_s")?, p50_us: number("p50_us")?, p99_us: number("p99_us")? })
}

/// The medians of each system, and of the ratios of measurements that followed each other.
fn report(workload: Workload, figures: &BTreeMap<System, Vec<Figures>>) {
    println!(
        "\n{:<8} {:<11} {:>9} {:>9} {:>9}   gaggle is so many times as fast",
        name(workload),
        "",
        "ops/s",
        "p50 ms",
        "p99 ms"
    );
    for (system, of_system) in figures {
        let middle = |value: fn(&Figures) -> f64| sorted(of_system.iter().map(value))[of_system.len() / 2];
        let [ops, p50, p99] = [middle(|one| one.ops_per_s), middle(|one| one.p50_us), middle(|one| one.p99_us)];
        let pairs = figures[&System::Gaggle].iter().zip(of_system);
        let ratios = sorted(pairs.map(|(gaggle, other)| gaggle.ops_per_s / other.ops_per_s));
        let [least, median, most] = [0, ratios.len() / 2, ratios.len() - 1].map(|place| ratios[place]);
        let name = name(*system);
        let p50 = p50 / 1000.0;
        let p99 = p99 / 1000.0;
        println!("{:<8} {name:<11} {ops:>9.0} {p50:>9.3} {p99:>9.2}   {median:.2} ({least:.2} to {most:.2})", "");
    }
}

fn sorted(values: impl Iterator<Item = f64>) -> Vec<f64> {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values
}
