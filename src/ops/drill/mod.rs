//! Kills or pauses processes of a temporary cluster while clients post, and measures how long the clients wait.
//!
//! Network, disk and clock faults, and the checking of complete histories, are left to `tests/chaos`.

mod load;

use std::time::Duration;

use rustix::process::Signal;

use crate::clock::now;
use crate::error::Error;
use crate::latency::Latencies;
use crate::reporter::Reporter;
use crate::temporary_cluster::Cluster;
use gaggle_base::convert::to_usize;
use gaggle_base::id::ProcessId;
use gaggle_client::ClusterStatus;
use load::Load;
pub use load::Totals;

/// The wait before each fault, so that neither the logins nor the previous fault affect the measurement.
const REST: Duration = Duration::from_millis(500);
/// How long [`Fault::Stop`] pauses a process.
const PAUSE: Duration = Duration::from_secs(1);

/// A kind of fault. The doc comments are also the help texts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Fault {
    /// Kill a host's primary (SIGKILL)
    Kill,
    /// Pause a host's primary for one second (SIGSTOP, then SIGCONT)
    Stop,
    /// Kill all processes of a host at once (SIGKILL)
    Host,
}

/// The parameters of a drill.
#[derive(Debug, Clone, Copy)]
pub struct Plan {
    pub fault: Fault,
    /// How often the fault is injected.
    pub times: u32,
    pub clients: u32,
    /// How long a client waits for a response.
    pub timeout: Duration,
}

/// The result of a drill.
pub struct Report {
    /// Per fault, the longest gap between two acknowledgements to any one client.
    pub pauses: Latencies,
    /// Per fault and client, the longest gap between two acknowledgements.
    pub client_pauses: Latencies,
    /// Per fault, the time until the cluster was healthy again.
    pub recoveries: Latencies,
    pub totals: Totals,
}

/// Injects the faults one at a time, and waits for the cluster to recover from each.
pub async fn run(cluster: &mut Cluster, plan: &Plan, reporter: &dyn Reporter) -> Result<Report, Error> {
    let load = Load::start(&cluster.client_options()?.timeout(plan.timeout), plan.clients).await?;
    let mut pauses = Latencies::new()?;
    let mut client_pauses = Latencies::new()?;
    let mut recoveries = Latencies::new()?;
    for turn in 0..plan.times {
        tokio::time::sleep(REST).await;
        load.wait_for_acks().await?;
        let status = cluster.wait_busy().await?;
        let targets = targets(plan.fault, &status, turn);

        // Here all hosts share one machine, so a restart would take CPU time from the survivors. It waits until the
        // pause is measured, unless nothing survives.
        if targets.len() < cluster.file().topology.processes().count() {
            cluster.supervisor().hold_restarts();
        }
        load.reset_pauses();
        let started = now();
        inject(cluster, plan.fault, &targets).await?;
        // A pause is recorded only when it ends.
        load.wait_for_acks().await?;
        let each = load.pauses();

        cluster.supervisor().allow_restarts();
        cluster.wait_healthy().await?;
        recoveries.record(started.elapsed());

        let longest = each.iter().copied().max().unwrap_or_default();
        pauses.record(longest);
        each.into_iter().for_each(|pause| client_pauses.record(pause));
        let ids: Vec<String> = targets.iter().map(ToString::to_string).collect();
        let number = turn + 1;
        let millis = longest.as_secs_f64() * 1000.0;
        reporter.notice("drill", &format!("{number}/{} {}: longest pause {millis:.1} ms", plan.times, ids.join(" ")));
    }
    Ok(Report { pauses, client_pauses, recoveries, totals: load.finish().await? })
}

/// The processes that the nth fault hits. It rotates over the hosts that have clients.
fn targets(fault: Fault, status: &ClusterStatus, turn: u32) -> Vec<ProcessId> {
    let hosts: Vec<_> = status.hosts.iter().filter(|host| host.sessions > 0).collect();
    let Some(host) = hosts.get(to_usize(turn) % hosts.len().max(1)) else { return Vec::new() };
    match fault {
        Fault::Kill | Fault::Stop => host.serving.into_iter().collect(),
        Fault::Host => host.processes.iter().map(|process| process.id).collect(),
    }
}

async fn inject(cluster: &mut Cluster, fault: Fault, targets: &[ProcessId]) -> Result<(), Error> {
    match fault {
        Fault::Kill => cluster.signal(targets, Signal::KILL).await,
        Fault::Host => {
            // Pause them first, so that none sees another die, as in a power failure.
            cluster.signal(targets, Signal::STOP).await?;
            cluster.signal(targets, Signal::KILL).await
        }
        Fault::Stop => {
            cluster.signal(targets, Signal::STOP).await?;
            tokio::time::sleep(PAUSE).await;
            // Its successor may have killed it, because it held the store's lock.
            let _ = cluster.signal(targets, Signal::CONT).await;
            Ok(())
        }
    }
}
