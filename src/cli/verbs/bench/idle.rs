//! What a cluster costs while nobody does anything: the processor time and memory of its processes.

use std::fs;
use std::time::Duration;

use serde_json::{Value, json};

use crate::cli::failure::Failure;
use crate::client::{Client, ClusterStatus};

/// Until elections, handshakes and the first heartbeats are over.
const SETTLE: Duration = Duration::from_secs(3);

/// A process, and its processor time so far.
struct Process {
    id: String,
    pid: u32,
    ticks: u64,
}

/// Leaves, and lets nothing happen. Returns a line for all processes, and one for each.
pub(super) async fn measure(client: Client, time: Duration) -> Result<Vec<Value>, Failure> {
    let status = client.status().await?;
    client.close().await;
    tokio::time::sleep(SETTLE).await;
    let before = processes(&status)?;
    tokio::time::sleep(time).await;
    let mut lines = Vec::new();
    let mut total = (0, 0);
    for Process { id, pid, ticks: earlier } in before {
        let (used, memory) = (ticks(pid)? - earlier, memory_bytes(pid)?);
        total = (total.0 + used, total.1 + memory);
        lines.push(line(&id, used, memory, time));
    }
    lines.insert(0, line("all", total.0, total.1, time));
    Ok(lines)
}

#[expect(clippy::cast_precision_loss, reason = "figures for people")]
fn line(process: &str, ticks: u64, memory_bytes: u64, time: Duration) -> Value {
    let percent = ticks as f64 * 100.0 / (rustix::param::clock_ticks_per_second() as f64 * time.as_secs_f64());
    json!({
        "workload": "idle",
        "seconds": time.as_secs_f64(),
        "process": process,
        "cpu_percent": (percent * 100.0).round() / 100.0,
        "memory_bytes": memory_bytes,
    })
}

fn processes(status: &ClusterStatus) -> Result<Vec<Process>, Failure> {
    let all = status.hosts.iter().flat_map(|host| &host.processes);
    all.map(|process| Ok(Process { id: process.id.to_string(), pid: process.pid, ticks: ticks(process.pid)? }))
        .collect()
}

fn read(pid: u32, file: &str) -> Result<String, Failure> {
    let path = format!("/proc/{pid}/{file}");
    fs::read_to_string(&path).map_err(|error| {
        Failure::failed(format!("{path}: {error}")).hint("this can be measured on the machine of all processes only")
    })
}

/// User and system time, in ticks of the kernel's clock.
fn ticks(pid: u32) -> Result<u64, Failure> {
    let stat = read(pid, "stat")?;
    // The program's name, in parentheses, may hold anything.
    let fields = stat.rsplit(") ").next().unwrap_or_default().split(' ');
    Ok(fields.skip(11).take(2).filter_map(|field| field.parse::<u64>().ok()).sum())
}

/// Its share of the memory: pages that several use are divided among them.
fn memory_bytes(pid: u32) -> Result<u64, Failure> {
    let rollup = read(pid, "smaps_rollup")?;
    let share =
        rollup.lines().find_map(|line| line.strip_prefix("Pss:")?.split_whitespace().next()?.parse::<u64>().ok());
    Ok(share.unwrap_or(0) * 1024)
}
