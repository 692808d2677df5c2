//! Runs `[failover] command` when [`Claims`] says so, and reports its results.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::AsyncReadExt;
use tokio::process::Command;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::claims::{Bid, Claims, View};
use crate::hosting::reachability::{floating_holders, is_unreachable};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::topology::{Failover, Settings, Topology};
use gaggle_client::{Alarm, ClusterHealth, LocalStatus};
use gaggle_engine::wire::events::{Event, EventKind};
use gaggle_engine::wire::health::{FAILOVER_GAUGES, RESTART_GAUGE};
use gaggle_node::veto::JOINING;

/// How long the command may take. It waits for the provider, which can need over ten seconds.
const RUN_MAX: Duration = Duration::from_secs(45);
/// How much of its standard error is kept, and the characters of the last line that an alarm quotes.
const OUTPUT_BYTES_MAX: u64 = 64 << 10;
const REASON_CHARS_MAX: usize = 300;
/// The code and the source of the alarm.
const FAILED: &str = "failover_failed";

/// Moves the floating address to this gateway's machine when that is its turn.
pub(super) struct Mover {
    config: Failover,
    ip: IpAddr,
    me: ProcessId,
    host: HostId,
    host_count: usize,
    started: Instant,
    claims: Claims,
    /// The file that marks this machine as new, while it is.
    joining: Option<PathBuf>,
    /// The command, if it runs.
    running: JoinSet<Result<(), String>>,
    is_failing: bool,
}

impl Mover {
    /// `None` if the site has no command.
    pub(super) fn new(topology: &Topology, settings: &Settings, certs: &Path, me: ProcessId) -> Option<Self> {
        let joining = Some(certs.join(JOINING)).filter(|file| topology.hosts.len() > 1 && file.exists());
        let claims = Claims::new(me, gaggle_base::time::Instant::default());
        Some(Self {
            config: settings.failover.clone()?,
            ip: settings.floating_address?,
            me,
            host: topology.process(me)?.host,
            host_count: topology.hosts.len(),
            started: Instant::now(),
            claims: if joining.is_some() { claims.joining() } else { claims },
            joining,
            running: JoinSet::new(),
            is_failing: false,
        })
    }

    /// Advances by one round, and returns whether this machine holds the address.
    pub(super) fn round(&mut self, health: &ClusterHealth) -> bool {
        let now = gaggle_base::time::Instant::default() + self.started.elapsed();
        match self.running.try_join_next().map(|ended| ended.unwrap_or_else(|error| Err(error.to_string()))) {
            Some(Ok(())) => self.on_success(),
            Some(Err(reason)) => {
                self.claims.handle_failure(now);
                self.raise_alarm(&reason);
            }
            None => {}
        }
        self.claims.handle_view(now, &self.view(health));
        // A failed removal is repeated in the next round.
        self.joining.take_if(|file| !self.claims.is_joining() && std::fs::remove_file(file).is_ok());
        let Bid { priority, claim, seen } = self.claims.bid();
        for (gauge, value) in FAILOVER_GAUGES.into_iter().zip([priority, claim, seen]) {
            LocalStatus::get().set_gauge(gauge, value);
        }
        if claim == 0 {
            self.running = JoinSet::new();
            // A standby cannot try its command without moving the address, so only the event remains.
            if !floating_holders(health).is_empty() {
                self.clear_alarm();
            }
        } else if self.running.is_empty() && self.claims.poll_run(now) {
            self.running.spawn(run(self.config.clone(), self.host, self.ip, RUN_MAX));
        }
        self.claims.is_holder()
    }

    fn view(&self, health: &ClusterHealth) -> View {
        // One without a certificate must get the address too, or ACME could never reach it.
        let own = health.gateways.iter().find(|gateway| gateway.process == self.me && gateway.is_listening);
        let priority = own.map_or(0, |own| 1 + u64::from(own.is_ready() && !is_unreachable(self.host, health)));
        let hosts_up = health.hosts_up.len();
        let mut view = View { priority, hosts_up, has_majority: hosts_up * 2 > self.host_count, ..View::default() };
        for report in health.processes.iter().filter(|report| report.process != self.me) {
            let gauge = |name: &str| report.gauges.iter().find(|gauge| gauge.name == name).map(|gauge| gauge.value);
            if let [Some(priority), Some(claim), Some(seen)] = FAILOVER_GAUGES.map(gauge) {
                view.peers.insert(report.process, Bid { priority, claim, seen });
            }
            view.restarting.extend((gauge(RESTART_GAUGE) == Some(1)).then_some(report.process));
        }
        view
    }

    fn on_success(&mut self) {
        if !self.claims.is_holder() {
            let ip = self.ip;
            let host = self.host;
            tracing::info!(%ip, "took the floating address");
            let event = Event::new(EventKind::Failover, format!("{ip} needed a holder"), format!("moved it to {host}"));
            LocalStatus::get().record(event);
        }
        self.claims.handle_success();
        self.clear_alarm();
    }

    fn raise_alarm(&mut self, reason: &str) {
        let problem = format!("the failover command failed on {}: {reason}", self.host);
        if !std::mem::replace(&mut self.is_failing, true) {
            tracing::warn!("{problem}");
            LocalStatus::get().record(Event::new(EventKind::Failover, &problem, "raised an alarm, and will retry"));
        }
        let next_step = "check failover.command, failover.token and the provider's status";
        LocalStatus::get().set_alarms(FAILED, vec![Alarm::new(FAILED, problem, next_step)]);
    }

    fn clear_alarm(&mut self) {
        self.is_failing = false;
        LocalStatus::get().set_alarms(FAILED, Vec::new());
    }
}

/// Kills a command with its children when dropped, so that none moves the address after the claim has ended.
struct ProcessGroup(Pid);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // It fails if all have exited.
        let _ = kill_process_group(self.0, Signal::KILL);
    }
}

/// Runs the command once. The error is the last line of its standard error, without the token.
async fn run(config: Failover, host: HostId, ip: IpAddr, time_max: Duration) -> Result<(), String> {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", &config.command]).process_group(0);
    command.env("GAGGLE_HOST", host.to_string()).env("GAGGLE_FLOATING_ADDRESS", ip.to_string());
    command.envs(config.token.iter().map(|token| ("GAGGLE_FAILOVER_TOKEN", token)));
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command.spawn().map_err(|error| format!("it cannot start ({error})"))?;
    let group = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)).map(ProcessGroup);
    let mut errors = child.stderr.take().ok_or("it has no standard error")?;
    let mut output = Vec::new();
    let read = async {
        (&mut errors).take(OUTPUT_BYTES_MAX).read_to_end(&mut output).await?;
        tokio::io::copy(&mut errors, &mut tokio::io::sink()).await
    };
    // A child that it leaves behind would keep the pipe open.
    let wait = async { child.wait().await.inspect(|_| drop(group)) };
    let ended = timeout(time_max, async { tokio::try_join!(wait, read) }).await;
    let (status, skipped) = ended.map_err(|_| "it did not finish in time")?.map_err(|error| error.to_string())?;
    if status.success() {
        return Ok(());
    }
    let text = String::from_utf8_lossy(&output).into_owned();
    let text = config.token.iter().fold(text, |text, token| text.replace(token, "TOKEN"));
    // Output that was cut could end with a part of the token.
    let last = text.trim_end().lines().next_back().filter(|_| skipped == 0);
    Err(last.map_or_else(|| status.to_string(), |line| line.chars().take(REASON_CHARS_MAX).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn result(command: &str, time_max: Duration) -> Result<(), String> {
        let config = Failover { command: command.to_owned(), token: Some("sesame".to_owned()) };
        run(config, "a".parse().unwrap(), [192, 0, 2, 9].into(), time_max).await
    }

    #[tokio::test]
    async fn a_failure_has_a_bounded_reason_without_the_token() {
        let echo = "echo first >&2; echo $GAGGLE_HOST $GAGGLE_FLOATING_ADDRESS $GAGGLE_FAILOVER_TOKEN >&2; false";
        assert_eq!(result(echo, RUN_MAX).await.unwrap_err(), "a 192.0.2.9 TOKEN");
        assert_eq!(result("seq 99999 >&2; exit 3", RUN_MAX).await.unwrap_err(), "exit status: 3");
        assert_eq!(result("sleep 600", Duration::from_millis(20)).await.unwrap_err(), "it did not finish in time");
        assert_eq!(result("sleep 600 &", RUN_MAX).await, Ok(()));
    }
}
