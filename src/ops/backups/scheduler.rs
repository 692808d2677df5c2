//! Runs the daily backup beside one process of each host, and raises the alarms about it.
//!
//! Every host checks the destination, and backs up if that has nothing from the last day. They take turns, so normally only
//! the first does. The work runs in a child process, where neither a hung mount nor a damaged store affects the node.
//!
//! Turns are 20 seconds apart, and a host waits up to two hours for another's backup. Retries back off from ten seconds
//! to an hour, and reuse the uploaded media.

use std::convert::Infallible;
use std::fs::File;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;
use tokio::process::Command;
use tokio::time::{sleep, timeout};

use super::create::{KEEP, last_seconds};
use super::{plan, timer};
use crate::clock::{now, timestamp, unix_time};
use crate::error::Error;
use crate::topology_file::TopologyFile;
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_client::{Alarm, LocalStatus};
use gaggle_engine::wire::events::{Event, EventKind};
use gaggle_engine::wire::health::BACKUPS_UNCHECKED;
use gaggle_node::files::suspicion::{Sign, Suspicion};
use gaggle_node::settings::live;
use gaggle_node::settings::local::replace_file;

/// What a scheduled backup prints as `backup` if its host is catching up, or is being backed up already.
pub const POSTPONED: &str = "postponed";
/// The gauge with the time of the newest backup that a host knows, or zero.
const LAST_GAUGE: &str = "backup_last_seconds";
/// The gauge that is one while a host checks the destination or backs up.
const RUNNING_GAUGE: &str = "backup_running";
/// The file in a host's data folder that its scheduler keeps locked.
const LOCK: &str = "backup.scheduler";
/// The pause between two reads of local state.
const POLL: Duration = Duration::from_secs(3);
/// The time between two hosts' turns, in which a gauge reaches the others.
const TURN: Duration = Duration::from_secs(20);
/// The longest pause between two comparisons while an alarm or a first result is waiting for one.
const COMPARE_PAUSE_MAX: Duration = Duration::from_secs(300);

/// Starts a thread that runs the scheduler whenever backups are configured, and watches the package's timer.
pub fn start(file: &TopologyFile, id: ProcessId) -> Result<(), Error> {
    let Some(host) = file.topology.process(id).map(|process| process.host) else { return Ok(()) };
    let path = file.path.clone();
    let folder = file.place(host).folder();
    let mut was_on = false;
    let suspicion = file.place(host).suspicion();
    let work = live::follow((file.topology.clone(), file.settings.clone()), move |_, settings| {
        if std::mem::replace(&mut was_on, settings.backup.is_some()) {
            clear_status();
        }
        let scheduler = settings.backup.map(|config| Scheduler {
            topology: path.clone(),
            host,
            folder: folder.clone(),
            keep: config.keep,
            suspicion: suspicion.clone(),
        });
        async { Some(scheduler?.run().await) }
    });
    let work = futures_util::future::join(work, timer::watch(file.clone(), id));
    let failed = |error| Error::failed(format!("cannot start the backup scheduler: {error}"));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(failed)?;
    let thread = std::thread::Builder::new().name("backups".to_owned());
    thread.spawn(move || runtime.block_on(work)).map(drop).map_err(failed)
}

/// Withdraws what a scheduler with earlier settings has reported.
fn clear_status() {
    let status = LocalStatus::get();
    status.remove_gauge(BACKUPS_UNCHECKED);
    for (gauge, alarm) in [(RUNNING_GAUGE, "backup_failed"), (LAST_GAUGE, "backup_late")] {
        status.remove_gauge(gauge);
        status.set_alarms(alarm, Vec::new());
    }
}

/// Makes this process end with the scheduler that started it.
pub fn become_child() {
    // The backup is correct without it.
    let _ = rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL));
}

struct Scheduler {
    topology: PathBuf,
    host: HostId,
    /// The host's data folder.
    folder: PathBuf,
    /// The `backup.keep` that this process runs with.
    keep: usize,
    suspicion: Suspicion,
}

/// The error that the child process prints.
#[derive(Deserialize)]
struct ChildError {
    message: String,
    hint: String,
}

impl Scheduler {
    async fn run(self) -> Infallible {
        let status = LocalStatus::get();
        status.set_gauge(BACKUPS_UNCHECKED, 1);
        let _lock = loop {
            sleep(POLL).await;
            if let Some(lock) = File::create(self.folder.join(LOCK)).ok().filter(|lock| lock.try_lock().is_ok()) {
                break lock;
            }
            status.remove_gauge(BACKUPS_UNCHECKED);
        };
        status.set_gauge(BACKUPS_UNCHECKED, 1);
        if let Err(error) = replace_file(&self.folder.join(KEEP), self.keep.to_string().as_bytes(), 0o600) {
            tracing::warn!(%error, "cannot record how many backups to keep");
        }
        tokio::select! {
            never = self.back_up() => never,
            never = self.watch() => never,
            never = self.compare() => never,
        }
    }

    /// Compares the backups with the store at the start, without waiting for this host's turn, and again for as long as they
    /// make it suspect. Otherwise the hourly check does that.
    async fn compare(&self) -> Infallible {
        let status = LocalStatus::get();
        let mut is_decided = false;
        let mut pause = POLL;
        loop {
            if is_decided && self.suspicion.open(Sign::Backups).is_none() {
                pause = POLL;
            } else {
                // The backup itself reports a failure.
                is_decided |= self.run_child(&["--compare"]).await.is_ok_and(|outcome| outcome["backup"] != POSTPONED);
                self.suspicion.report(status);
                pause = COMPARE_PAUSE_MAX.min(pause + pause / 2);
            }
            if is_decided {
                status.remove_gauge(BACKUPS_UNCHECKED);
            }
            sleep(pause).await;
        }
    }

    async fn back_up(&self) -> Infallible {
        let status = LocalStatus::get();
        let mut failures = 0_u32;
        loop {
            while self.suspicion.open(Sign::NoData).is_some() {
                sleep(POLL).await;
            }
            self.wait_for_turn().await;
            let mut reached = hosts_up().await;
            status.set_gauge(RUNNING_GAUGE, 1);
            let result = self.run_child(&[]).await;
            status.set_gauge(RUNNING_GAUGE, 0);
            if result.as_ref().is_ok_and(|outcome| outcome["backup"] == POSTPONED) {
                sleep(POLL).await;
                continue;
            }
            let failure = result.err();
            failures = if failure.is_some() { failures.saturating_add(1) } else { 0 };
            let alarm = failure.map(|ChildError { message, hint }| {
                Alarm::new("backup_failed", format!("the backup on {} failed: {message}", self.host), hint)
            });
            if let Some(alarm) = alarm.as_ref().filter(|_| failures == 1) {
                tracing::warn!("{alarm}");
                status.record(Event::new(EventKind::Backup, &alarm.problem, "raised an alarm, and will retry"));
            }
            status.set_alarms("backup_failed", alarm.into_iter().collect());

            let until = now() + plan::pause(self.last(), failures, unix_time().as_secs());
            // A new backup, as by `gaggle backup now`, suggests that the cause of a failure is gone.
            let newest = self.known().await.into_iter().max();
            while now() < until && (failures == 0 || self.known().await.into_iter().max() <= newest) {
                sleep(POLL).await;
                // The current backup may have been made without a host that has returned.
                let before = std::mem::replace(&mut reached, hosts_up().await);
                if reached.iter().any(|host| !before.contains(host)) {
                    break;
                }
            }
        }
    }

    /// Waits for the reachable hosts with earlier names, and for any backup in progress unless that takes too long.
    async fn wait_for_turn(&self) {
        let deadline = now() + limits::BACKUP_GRACE;
        loop {
            let hosts = hosts_up().await;
            sleep(hosts.iter().filter(|host| **host < self.host).map(|_| TURN).sum()).await;
            if gauges(RUNNING_GAUGE).await.is_empty() || now() >= deadline {
                return;
            }
            sleep(POLL).await;
        }
    }

    /// Returns what the child has printed.
    async fn run_child(&self, flags: &[&str]) -> Result<Value, ChildError> {
        let failed = |message| ChildError { message, hint: format!("run `gaggle backup now` on {}", self.host) };
        // This path still works after an upgrade has replaced the file.
        let mut command = Command::new("/proc/self/exe");
        command.arg0("gaggle").args(["backup", "now", "--scheduled", "--json", "--host", &self.host.to_string()]);
        command.args(flags).arg("--topology").arg(&self.topology).stdin(Stdio::null()).kill_on_drop(true);
        let output = timeout(limits::BACKUP_RUN_MAX, command.output()).await;
        let output = output.map_err(|_| failed("it did not finish in time".to_owned()))?;
        let output = output.map_err(|error| failed(format!("it cannot start: {error}")))?;
        if output.status.success() {
            return Ok(serde_json::from_slice(&output.stdout).unwrap_or_default());
        }
        let printed = output.stderr.rsplit(|byte| *byte == b'\n').find_map(|line| serde_json::from_slice(line).ok());
        Err(printed.unwrap_or_else(|| failed(format!("it ended with {}", output.status))))
    }

    /// Publishes the time of the newest backup, and the alarm if that is too old.
    async fn watch(&self) -> Infallible {
        let status = LocalStatus::get();
        let started = now();
        loop {
            status.set_gauge(LAST_GAUGE, self.last());
            sleep(POLL).await;
            let known = self.known().await;
            let alarm = plan::is_late(&known, started.elapsed(), unix_time().as_secs()).then(|| {
                let last = known.iter().max().map(|last| timestamp(Wall(last.saturating_mul(1_000_000))));
                let since = last.map_or_else(|| "yet".to_owned(), |last| format!("since {last}"));
                Alarm::new(
                    "backup_late",
                    format!("no backup has finished {since}"),
                    "run `gaggle backup now` to see why",
                )
            });
            status.set_alarms("backup_late", alarm.into_iter().collect());
        }
    }

    /// The time of the newest backup that this host knows, or zero.
    fn last(&self) -> u64 {
        last_seconds(&self.folder)
    }

    /// The same for all reachable hosts that know of a backup.
    async fn known(&self) -> Vec<u64> {
        gauges(LAST_GAUGE).await.into_iter().chain(Some(self.last()).filter(|last| *last > 0)).collect()
    }
}

/// The hosts that this one reaches, including itself.
async fn hosts_up() -> Vec<HostId> {
    LocalStatus::get().cluster().await.unwrap_or_default().hosts_up
}

/// The values above zero that running processes report for a gauge.
async fn gauges(name: &str) -> Vec<u64> {
    let reports = LocalStatus::get().cluster().await.unwrap_or_default().processes;
    let all = reports.iter().flat_map(|report| &report.gauges);
    all.filter(|gauge| gauge.name == name && gauge.value > 0).map(|gauge| gauge.value).collect()
}
