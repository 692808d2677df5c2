//! What users notice of a failover, a backup and the replacement of a host.

use std::fs;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use crate::Result;
use crate::cluster::{Cluster, HOSTS};
use crate::load::Load;
use crate::report::Report;

const CATCH_UP_MAX: Duration = Duration::from_secs(3_600);

/// Something that happens beside the load.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Task {
    /// Kill each host's primary in turn. The worst latency is the pause.
    Failover,
    /// Back up a host, within its limits.
    Backup,
    /// Start the killed host with an empty disk, and wait until it has caught up.
    Replace,
}

pub(crate) async fn kill_primary(cluster: &Cluster, host: usize) -> Result<()> {
    let host = &cluster.status().await?[host];
    let primary = host["processes"].as_array().into_iter().flatten().find(|process| process["id"] == host["serving"]);
    let pid = primary.and_then(|process| Pid::from_raw(process["pid"].as_i64()? as i32));
    Ok(kill_process(pid.ok_or("a host has no primary")?, Signal::KILL)?)
}

pub(crate) async fn back_up(cluster: &Cluster, load: Load, report: &mut Report) -> Result<()> {
    let mut command = cluster.command(Some(0));
    command.args(["backup", "create", "--host", HOSTS[0]]).arg(cluster.folder.path().join("backup"));
    let status = spawn_blocking(move || command.stdout(Stdio::null()).status()).await??;
    report.phase("backup", cluster, load.end_in(Duration::ZERO)).await?;
    if status.success() { Ok(()) } else { Err(format!("the backup ended with {status}").into()) }
}

/// The last host must have been killed.
pub(crate) async fn replace(cluster: &mut Cluster, load: Load, report: &mut Report) -> Result<()> {
    let last = HOSTS.len() - 1;
    let data = cluster.folder.path().join("data");
    let entries = cluster.status().await?[0]["entries"].as_u64().ok_or("the first host is down")?;
    // Deleting a large file would disturb the disk, which all hosts share.
    fs::rename(data.join(HOSTS[last]), data.join("replaced"))?;
    cluster.start_a_host()?;
    let caught_up = async {
        // At first, the status may still describe the old disk.
        for is_behind in [true, false] {
            while cluster.status().await?[last]["entries"].as_u64().map(|held| held < entries) != Some(is_behind) {
                cluster.check_memory()?;
                sleep(Duration::from_millis(if is_behind { 10 } else { 1_000 })).await;
            }
        }
        Result::Ok(())
    };
    timeout(CATCH_UP_MAX, caught_up).await.map_err(|_| "the new host has not caught up")??;
    report.phase("catch-up", cluster, load.end_in(Duration::ZERO)).await.map(drop)
}
