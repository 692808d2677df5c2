//! Measures the CPU time and memory that the processes of an idle cluster use.

use std::fs;
use std::time::Duration;

use crate::error::Error;
use gaggle_base::id::ProcessId;
use gaggle_client::Client;

/// The wait for elections, handshakes and the first heartbeats to finish.
const SETTLE: Duration = Duration::from_secs(3);

/// The resources that one process used.
#[derive(Debug)]
pub struct Usage {
    pub process: ProcessId,
    /// User and system time, as a percentage of one core.
    pub cpu_percent: f64,
    /// The proportional set size at the end.
    pub memory_bytes: u64,
}

/// Disconnects an operator's client, and measures every process for `duration`.
#[expect(clippy::cast_precision_loss, reason = "53 bits are enough for a percentage")]
pub(super) async fn measure(client: Client, duration: Duration) -> Result<Vec<Usage>, Error> {
    let status = client.status().await?;
    client.close().await;
    tokio::time::sleep(SETTLE).await;
    let processes = || status.hosts.iter().flat_map(|host| &host.processes);
    let before = processes().map(|process| ticks(process.pid)).collect::<Result<Vec<_>, _>>()?;
    tokio::time::sleep(duration).await;
    let ticks_per_core = rustix::param::clock_ticks_per_second() as f64 * duration.as_secs_f64();
    let usages = processes().zip(before).map(|(process, before)| {
        let cpu_percent = (ticks(process.pid)? - before) as f64 * 100.0 / ticks_per_core;
        Ok(Usage { process: process.id, cpu_percent, memory_bytes: memory_bytes(process.pid)? })
    });
    usages.collect()
}

fn read(pid: u32, file: &str) -> Result<String, Error> {
    let path = format!("/proc/{pid}/{file}");
    fs::read_to_string(&path).map_err(|error| {
        Error::failed(format!("{path}: {error}")).hint("the idle workload needs all processes on this machine")
    })
}

/// User and system time, in ticks of the kernel's clock.
fn ticks(pid: u32) -> Result<u64, Error> {
    let stat = read(pid, "stat")?;
    // The program's name, in parentheses, may contain any character.
    let fields = stat.rsplit(") ").next().unwrap_or_default().split(' ');
    Ok(fields.skip(11).take(2).filter_map(|field| field.parse::<u64>().ok()).sum())
}

/// The proportional set size: a shared page is divided among the processes that map it.
fn memory_bytes(pid: u32) -> Result<u64, Error> {
    let rollup = read(pid, "smaps_rollup")?;
    let share =
        rollup.lines().find_map(|line| line.strip_prefix("Pss:")?.split_whitespace().next()?.parse::<u64>().ok());
    Ok(share.unwrap_or(0) * 1024)
}
