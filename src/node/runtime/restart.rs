//! Restarts this process in place when its topology file or a setting has changed, or when `gaggle restart` asks for
//! it. A change of only [`live`] settings is applied without a restart.
//!
//! A restart has these steps:
//!
//! 1. **Validate.** The configuration must be the same in two consecutive checks, and usable by this process. An edit
//!    that would lose data waits for `gaggle restart` to confirm it.
//! 2. **Wait for the turn.** The processes of a host take turns through the lock on `run/turn`. Hosts take turns too
//!    ([`cluster_turn`]).
//! 3. **Check the program**, by running it with `--check`.
//! 4. **Execute the successor.** The process hands over its duties as at a shutdown, closes the store, and calls
//!    `exec`. It keeps its pid, so its supervisor notices nothing.
//! 5. **Release the turn.** The successor inherits the lock as its standard input, and releases it after it has had
//!    time to find its peers. The kernel releases it if the successor fails.
//!
//! The lock file also names the process that restarted last. While that one is down, no other restarts, because all
//! might fail in the same way.
//!
//! If a check fails, the process keeps running unchanged. It logs the reason, and reports it to `gaggle restart` in a
//! file beside its pid file.

mod cluster_turn;

use std::fs::{File, TryLockError};
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Weak;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

use super::event::Event;
use super::system::clock::sleep_until_beat;
use super::system::exec::{own_command, replace_with};
use super::system::file_times::FileTimes;
use super::system::pids::{self, PidFile, ProcessHandle, ProcessState};
use crate::settings::{Loss, live, report};
use crate::store::LmdbStore;
use cluster_turn::ClusterTurn;
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::topology::shared::{Key, Layers, Origin, Resolved};
use gaggle_base::topology::{ProcessSpec, Settings, Topology, TopologyError};
use gaggle_engine::mesh::io::Input;
use gaggle_net::{Handover, lookup};

/// The interval between checks of the topology file.
const POLL: Duration = Duration::from_millis(500);
/// The interval after the program has failed its trial run. It is longer, because each trial spawns a process.
const POLL_AFTER_TRIAL: Duration = Duration::from_secs(5);
/// The interval at which the DNS names of processes are resolved again.
const RESOLVE_INTERVAL: Duration = Duration::from_secs(2);
/// How long a successor has to find its peers before the next process of its host may restart.
const SETTLE: Duration = Duration::from_secs(1);
/// How many times, 50 ms apart, `gaggle restart` checks whether a process that has exited is started again.
const EXIT_POLLS_MAX: u32 = 40;
/// How long a new program has to say whether it could start.
const PROGRAM_WAIT: Duration = Duration::from_secs(5);

/// What replaces this process when it ends on its own initiative.
#[derive(Debug)]
pub(super) enum Successor {
    /// The process restarts in place, and passes on this locked turn file.
    Itself(File),
    /// The process restarts in place to repair its store or open the replacement. It does not wait for its turn.
    AfterDamage,
    /// Nothing replaces it, because it was removed from the topology.
    None,
}

/// What a topology file means for this process.
#[derive(Debug, PartialEq, Eq)]
enum Change {
    Nothing,
    /// The file has just changed. A half-written file can be valid too, so it must be the same at the next check.
    Unsettled,
    /// Only settings that need no restart have changed.
    Live,
    /// The change needs a restart.
    Something,
    /// This process was removed from the topology.
    Removed,
    /// The edit would lose data. A typing mistake could not be undone, so it needs confirmation.
    Costs(Vec<Loss>),
}

/// Why a process could not start again, and so keeps running.
#[derive(Debug, thiserror::Error)]
pub(super) enum RestartError {
    #[error(transparent)]
    Unreadable(#[from] io::Error),
    #[error(transparent)]
    Invalid(#[from] TopologyError),
    #[error("`cluster` cannot be changed; to change `data` or `certs`, stop the whole host first")]
    FixedKey,
    #[error("{0} has the data of {1}: a host cannot be renamed; to replace it, remove it first")]
    Renamed(ProcessId, HostId),
    #[error("{0} cannot use its new address: {1}")]
    Address(ProcessId, io::Error),
    #[error("{} cannot start: {reason}", program.display())]
    ProgramFails { program: PathBuf, reason: String },
    #[error("{} did not respond within {PROGRAM_WAIT:?}: check whether the disk is busy", .0.display())]
    ProgramHangs(PathBuf),
}

/// Announces the layers that this process runs with.
type Applied = watch::Sender<Option<Layers>>;

/// The environment variable that passes the running process's gateway address to `--check`.
pub const RUNNING_GATEWAY: &str = "GAGGLE_OPEN_DOOR";

/// The task that decides when this process restarts.
#[derive(Debug)]
pub(super) struct Restart {
    pub(super) me: ProcessId,
    /// The topology file.
    pub(super) file: PathBuf,
    /// The topology that this process runs with.
    pub(super) topology: Topology,
    /// The other settings that it runs with.
    pub(super) settings: Settings,
    /// The file and the cluster's settings that gave both, if they could be read.
    pub(super) layers: Option<Layers>,
    /// The host's store.
    pub(super) store: Weak<LmdbStore>,
    /// The file that a process locks for its turn to restart.
    pub(super) turn: PathBuf,
    /// The executable of the successor.
    pub(super) program: PathBuf,
}

/// Listens for SIGUSR1, by which `gaggle restart` requests a restart.
pub(super) fn asked() -> io::Result<Signal> {
    signal(SignalKind::user_defined1())
}

impl Restart {
    /// Waits until a restart is due, drains the gateway, sends the successor on `ending`, and shuts the node down.
    pub(super) async fn run(
        mut self,
        asked: Signal,
        applied: Applied,
        cancel: CancellationToken,
        events: mpsc::Sender<Event>,
        ending: oneshot::Sender<Successor>,
    ) {
        let Some(successor) = cancel.run_until_cancelled(self.wait(asked, &applied)).await else { return };
        // The gateway needs this process until it has finished its requests.
        if cancel.run_until_cancelled(Handover::get().drain()).await.is_some() && ending.send(successor).is_ok() {
            // An error means that the driver has ended already.
            let _ = events.send(Event::Input(Input::Terminate)).await;
        }
    }

    /// Lets the next process restart, once this one has found the others.
    async fn settle(&self, cluster: &mut ClusterTurn) {
        if is_successor(&self.turn, self.me) {
            cluster.finish(SETTLE).await;
            // This restart has succeeded, so a later death of this process must not block the next one.
            let _ = std::fs::write(&self.turn, "");
        } else {
            tokio::time::sleep(SETTLE).await;
        }
        release_turn();
    }

    async fn wait(&mut self, mut signal: Signal, applied: &Applied) -> Successor {
        let pid_path = self.turn.with_file_name(self.me.to_string());
        let _ = std::fs::remove_file(outdated_path(&pid_path));
        let mut last = self.layers.clone();
        let mut cluster = ClusterTurn::new(&self.topology, self.me);
        self.settle(&mut cluster).await;
        let mut refused = String::new();
        let mut asked = false;
        let mut has_moved = false;
        let mut pause = POLL;
        let mut times = FileTimes::default();
        let mut moved = std::pin::pin!(moved(self.topology.clone(), self.settings.clone()).fuse());
        loop {
            tokio::select! {
                () = sleep_until_beat(pause) => {}
                _ = signal.recv() => asked = true,
                () = &mut moved => has_moved = true,
            }
            pause = POLL;
            let mut is_waiting = false;
            let change = self.poll_change(&mut last, &mut times, applied);
            let is_changed = !matches!(change, Ok(Change::Nothing));
            let reason = match change {
                Ok(Change::Unsettled | Change::Live) => continue,
                Ok(Change::Nothing) if !asked && !has_moved => {
                    cluster.release();
                    if !std::mem::take(&mut refused).is_empty() {
                        let _ = std::fs::remove_file(outdated_path(&pid_path));
                    }
                    continue;
                }
                Ok(Change::Costs(losses)) if !asked => confirmation_request(&losses),
                Ok(change) => match self.try_turn(last.as_ref()) {
                    Ok(_) if change == Change::Removed => return Successor::None,
                    Ok(lock) => match self.try_leave(lock, &mut cluster).await {
                        Ok(Some(successor)) => return successor,
                        Ok(None) => continue,
                        Err(error) => {
                            pause = POLL_AFTER_TRIAL;
                            error.to_string()
                        }
                    },
                    Err(TryLockError::WouldBlock) => continue,
                    Err(TryLockError::Error(error)) => {
                        is_waiting = asked;
                        error.to_string()
                    }
                },
                Err(error) => error.to_string(),
            };
            cluster.release();
            if reason != refused {
                tracing::warn!(file = %self.file.display(), reason, "not restarting: the process keeps running unchanged");
                let _ = is_changed.then(|| std::fs::write(outdated_path(&pid_path), &reason));
            }
            // If another request has arrived, the cause may have been fixed meanwhile, so check again first.
            let is_asked_again = asked && signal.recv().now_or_never().is_some();
            if asked && !is_asked_again {
                // A failure is ignored, because the reason is in the log too.
                let _ = std::fs::write(refusal_path(&pid_path), &reason);
            }
            refused = reason;
            asked = is_asked_again || is_waiting;
        }
    }

    /// The last steps before a restart, under the host's lock. Returns `None` while another host has the turn.
    async fn try_leave(&self, lock: File, cluster: &mut ClusterTurn) -> Result<Option<Successor>, RestartError> {
        if !cluster.try_take().await {
            return Ok(None);
        }
        try_program(&self.program, self.topology.process(self.me).and_then(|process| process.http)).await?;
        // Check again, because another host's claim may have arrived during the trial run.
        if !cluster.try_take().await {
            return Ok(None);
        }
        // If this fails, as on a full disk, the next process restarts even if this one does not come back.
        let _ = std::fs::write(&self.turn, self.me.to_string());
        Ok(Some(Successor::Itself(lock)))
    }

    /// Checks the file and the cluster's settings for changes. `last` holds them as of the previous read. Layers that
    /// equal `applied` are not parsed again, which would be a twelfth of an idle process's work.
    fn poll_change(
        &mut self,
        last: &mut Option<Layers>,
        times: &mut FileTimes,
        applied: &Applied,
    ) -> Result<Change, RestartError> {
        let Some(layers) =
            last.as_ref().filter(|layers| !times.may_have_changed(layers.paths()) || layers.is_current())
        else {
            // If this read fails, the next check must repeat it.
            *times = FileTimes::default();
            *last = Some(Layers::read(&self.file)?);
            return Ok(Change::Unsettled);
        };
        if applied.borrow().as_ref() == Some(layers) {
            return Ok(Change::Nothing);
        }
        let change = self.change(layers)?;
        // The next read finds nothing to change, and reports the layers as applied.
        if change == Change::Live {
            let new = layers.resolve(&self.file.to_string_lossy())?;
            live::update((&mut self.topology, &mut self.settings), (&new.topology, &new.settings));
            live::publish(&self.topology, &self.settings);
            self.layers = Some(layers.clone());
            tracing::info!("applied new settings without a restart");
        }
        if let Some(process) = self.topology.process(self.me).filter(|_| change == Change::Nothing) {
            report::applied(layers, process.host);
            applied.send_replace(Some(layers.clone()));
        }
        Ok(change)
    }

    /// What these layers mean for this process, or why it could not start with them.
    fn change(&self, layers: &Layers) -> Result<Change, RestartError> {
        let Resolved { topology, settings, .. } = layers.resolve(&self.file.to_string_lossy())?;
        let mut running = (self.settings.unresolved(&self.topology), self.settings.clone());
        if running.0 == topology && running.1 == settings {
            return Ok(Change::Nothing);
        }
        live::update((&mut running.0, &mut running.1), (&topology, &settings));
        let needed = if running.0 == topology && running.1 == settings { Change::Live } else { Change::Something };
        let fixed = |topology: &Topology| (topology.cluster.clone(), topology.data.clone(), topology.certs.clone());
        if fixed(&topology) != fixed(&self.topology) {
            return Err(RestartError::FixedKey);
        }
        // Reject the renaming of another host too. That host would reject the file, and be left running alone.
        let runs = |host| self.topology.host(host).is_some();
        let is_renamed = |old: &&ProcessSpec| {
            topology.renames(old.host, (old.id, Some(old.addr).filter(|addr| !addr.ip().is_unspecified())), runs)
        };
        // In a managed file, a new host at the address of a removed one is a replacement.
        if let Some(old) = self.topology.processes().find(is_renamed).filter(|_| settings.this_host.is_none()) {
            return Err(RestartError::Renamed(old.id, old.host));
        }
        let (Some(new), Some(old)) = (topology.process(self.me), self.topology.process(self.me)) else {
            return Ok(Change::Removed);
        };
        let listen = settings.listen(new);
        let before = self.settings.listen(old);
        if listen != before
            && let Err(error) = UdpSocket::bind(listen)
            && (error.kind() != ErrorKind::AddrInUse || !overlap(listen, before))
        {
            return Err(RestartError::Address(self.me, error));
        }
        // This process still has its present ports.
        let is_own = |addr: SocketAddr| [old.http, old.metrics].iter().flatten().any(|own| overlap(*own, addr));
        for (new, old) in [(new.http, old.http), (new.metrics, old.metrics)] {
            if let Some(addr) = new.filter(|_| new != old)
                && let Err(error) = TcpListener::bind(addr)
                && (error.kind() != ErrorKind::AddrInUse || !is_own(addr))
            {
                return Err(RestartError::Address(self.me, error));
            }
        }
        let store_bytes = || self.store.upgrade()?.taken().ok();
        let mut losses = Loss::of((&self.topology, &self.settings), (&topology, &settings), store_bytes);
        // `gaggle config` has asked for confirmation already.
        losses.retain(|loss| Key::named(loss.key()).is_none_or(|key| self.is_set_by_file(layers, key)));
        Ok(if losses.is_empty() { needed } else { Change::Costs(losses) })
    }

    /// Whether the file decides the new value of a key: it has the value, or its line was deleted.
    fn is_set_by_file(&self, layers: &Layers, key: &Key) -> bool {
        match layers.origin(key) {
            Origin::File => true,
            Origin::Default => !layers.is_in_file(key) && self.layers.as_ref().is_none_or(|old| old.is_in_file(key)),
            Origin::Cluster => false,
        }
    }

    /// Takes the host's restart lock, if it is free and the previous restart has succeeded.
    fn try_turn(&self, layers: Option<&Layers>) -> Result<File, TryLockError> {
        let file = File::options().create(true).append(true).open(&self.turn).map_err(TryLockError::Error)?;
        file.try_lock()?;
        layers.map_or(Ok(()), |layers| self.check_last(layers)).map_err(TryLockError::Error)?;
        Ok(file)
    }

    /// Fails if the process that restarted last is dead, or has only just started and may be in a crash loop. A process
    /// that no longer belongs to this host is ignored.
    fn check_last(&self, layers: &Layers) -> io::Result<()> {
        let last = std::fs::read_to_string(&self.turn)?.parse::<ProcessId>().ok();
        let host_in = |topology: &Topology, id| topology.process(id).map(|process| process.host);
        let is_here = |last: &ProcessId| {
            layers.resolve("").is_ok_and(|all| host_in(&all.topology, *last) == host_in(&self.topology, self.me))
        };
        let Some(last) = last.filter(is_here) else { return Ok(()) };
        let path = self.turn.with_file_name(last.to_string());
        let written = std::fs::metadata(&path).and_then(|found| found.modified());
        let is_new = written.is_ok_and(|at| at.elapsed().is_ok_and(|age| age < SETTLE));
        match pids::read_pid_file(&path)? {
            PidFile::Process(found) if is_new || ProcessHandle::open(found)?.is_none() => {
                Err(io::Error::other(format!("{last} has not come up since its restart: see its log")))
            }
            PidFile::Process(_) | PidFile::Missing | PidFile::Left => Ok(()),
        }
    }
}

/// Returns when the DNS name of a process resolves to a new address.
async fn moved(topology: Topology, settings: Settings) {
    while settings.has_names() {
        tokio::time::sleep(RESOLVE_INTERVAL).await;
        if settings.resolved(&topology, lookup) != topology {
            return tracing::info!("the DNS name of a process has a new address: restarting");
        }
    }
    std::future::pending().await
}

/// Why an edit is not applied, and how to apply it.
fn confirmation_request(losses: &[Loss]) -> String {
    let effects: Vec<_> = losses.iter().map(|loss| format!("`{}` would {}", loss.key(), loss.effect())).collect();
    format!("at the next start, {}: revert the change, or confirm it with `gaggle restart`", effects.join(", and "))
}

/// Whether two different addresses cannot both be bound, because one of them is the unspecified address with the same port.
fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    one.port() == other.port() && (one.ip().is_unspecified() || other.ip().is_unspecified())
}

/// Checks that a program could replace this one: it may be built for another system, or be too old for the data.
/// `gateway` is the address on which the running process serves HTTP.
pub(super) async fn try_program(program: &Path, gateway: Option<SocketAddr>) -> Result<(), RestartError> {
    let cannot = |reason| Err(RestartError::ProgramFails { program: program.to_owned(), reason });
    let mut command = tokio::process::Command::from(own_command(program));
    command.envs(gateway.map(|gateway| (RUNNING_GATEWAY, gateway.to_string())));
    let trial = command.arg("--check").stdin(Stdio::null()).kill_on_drop(true).output();
    match tokio::time::timeout(PROGRAM_WAIT, trial).await {
        Ok(Ok(output)) if output.status.success() => Ok(()),
        Ok(Ok(output)) => {
            let reason = String::from_utf8_lossy(&output.stderr);
            cannot(format!("{} ({})", reason.trim(), output.status))
        }
        Ok(Err(error)) => cannot(error.to_string()),
        Err(_) => Err(RestartError::ProgramHangs(program.to_owned())),
    }
}

/// The file in which a process explains why it rejected a request to restart.
fn refusal_path(pid_path: &Path) -> PathBuf {
    pid_path.with_extension("refused")
}

/// The file in which a process explains why it has not applied the topology file. It exists only while that is so.
fn outdated_path(pid_path: &Path) -> PathBuf {
    pid_path.with_extension("outdated")
}

/// Releases an inherited restart lock by replacing standard input, so that the host's next process can restart.
fn release_turn() {
    if let Err(error) = File::open("/dev/null").and_then(|null| Ok(rustix::stdio::dup2_stdin(null)?)) {
        tracing::warn!(%error, "cannot release the restart lock: the other processes of this host cannot restart until this one exits");
    }
}

/// Whether a process has just restarted in its turn.
pub(super) fn is_successor(turn: &Path, me: ProcessId) -> bool {
    std::fs::read_to_string(turn).is_ok_and(|last| last == me.to_string())
}

/// Replaces this process with its successor. Returns only if `exec` fails.
pub(super) fn become_successor(program: &Path, lock: File) -> io::Error {
    replace_with(own_command(program).stdin(Handover::get().successor_input(lock)))
}

/// A running process of this machine.
#[derive(Debug)]
pub struct LocalNode {
    /// Its id.
    pub id: ProcessId,
    pid_path: PathBuf,
}

impl LocalNode {
    /// The processes of a topology that run on this machine, in its order.
    pub fn all(topology: &Topology, base: &Path) -> io::Result<Vec<Self>> {
        let mut nodes = Vec::new();
        for process in topology.processes() {
            let pid_path = pids::pid_path(&base.join(&topology.data), process.host, process.id);
            if running(&pid_path)?.is_some() {
                nodes.push(Self { id: process.id, pid_path });
            }
        }
        Ok(nodes)
    }

    /// Its pid, if a signal or a debugger has stopped it.
    pub fn stopped(&self) -> Option<u32> {
        let handle = running(&self.pid_path).ok()??;
        (handle.state() == ProcessState::Stopped).then(|| handle.process().pid)
    }

    /// The path of its executable, if this user may read that from `/proc`.
    pub fn program(&self) -> Option<PathBuf> {
        let pid = running(&self.pid_path).ok()??.process().pid;
        std::fs::read_link(format!("/proc/{pid}/exe")).ok()
    }

    /// The reason why it has not applied the current topology file, if any.
    pub fn outdated(&self) -> Option<String> {
        std::fs::read_to_string(outdated_path(&self.pid_path)).ok()
    }

    /// Asks it to restart in place, and waits until it has. Fails if it refuses, or exits and is not started again.
    pub async fn restart(&self) -> io::Result<()> {
        let refusal = refusal_path(&self.pid_path);
        if refusal.exists() {
            std::fs::remove_file(&refusal)?;
        }
        // Every start writes a new pid file.
        let written =
            || std::fs::metadata(&self.pid_path).map(|found| (found.ino(), found.mtime(), found.mtime_nsec()));
        let before = written()?;
        // Look the process up again, because it may have died and been restarted since it was listed.
        let process = running(&self.pid_path)?;
        if let Some(process) = &process
            && let Err(error) = process.signal(rustix::process::Signal::USR1)
            && process.state() != ProcessState::Gone
        {
            return Err(error);
        }
        let mut polls_after_exit = 0;
        while written()? == before {
            if process.as_ref().is_none_or(|process| process.state() == ProcessState::Gone) {
                polls_after_exit += 1;
            }
            if polls_after_exit > EXIT_POLLS_MAX {
                return Err(io::Error::other("it exited and was not started again"));
            }
            // The file is briefly empty while the reason is being written.
            if let Some(reason) = std::fs::read_to_string(&refusal).ok().filter(|reason| !reason.is_empty()) {
                return Err(io::Error::other(reason.lines().collect::<Vec<_>>().join("; ")));
            }
            tokio::time::sleep(POLL / 10).await;
        }
        Ok(())
    }
}

/// The process of a pid file, if it runs.
fn running(pid_path: &Path) -> io::Result<Option<ProcessHandle>> {
    match pids::read_pid_file(pid_path)? {
        PidFile::Process(found) => ProcessHandle::open(found),
        PidFile::Missing | PidFile::Left => Ok(None),
    }
}

#[cfg(test)]
mod tests;
