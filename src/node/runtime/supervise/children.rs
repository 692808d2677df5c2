//! The supervisor's state machine. One task owns all children, and starts, restarts and stops them.
//!
//! A child is `Due` until its start time, `Starting` once it is spawned, and `Running` once it reports that it is
//! ready. When it ends, it is `Due` again after an exponential backoff. The backoff is much longer if it failed without
//! ever having been ready. A child that reports its removal from the topology is `Removed` until the file lists it
//! again.

use std::cell::LazyCell;
use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::Signal;
use tokio::io::{AsyncBufReadExt, AsyncRead, BufReader};
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use super::control::{ChildEvent, Restarts, SignalRequest, UpOptions};
use super::messages::{ChildMessage, PARENT};
use crate::runtime::system::clock::Clock;
use crate::runtime::system::pids::{OsProcess, ProcessHandle};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::topology;
use gaggle_net::tasks::Tracker;

/// How long children have to shut down.
const SHUTDOWN_WAIT: Duration = Duration::from_secs(3);
/// The interval between checks of whether a removed process is back in the topology.
const TOPOLOGY_POLL: Duration = Duration::from_secs(1);
/// The first and the longest pause before another start.
type Pauses = (Duration, Duration);
const AFTER_DEATH: Pauses = (limits::RESTART_BACKOFF, limits::RESTART_BACKOFF_MAX);
/// The pauses for a child that has never been ready. It is still retried, because an operator may fix the cause.
const AFTER_FAILURE: Pauses = (Duration::from_secs(10), Duration::from_secs(600));
/// The most doublings of a pause, which is enough to reach either maximum.
const DOUBLINGS_MAX: u32 = 10;
/// Log lines that are kept of each child, to explain why it could not start.
const LAST_LINES_MAX: usize = 5;
/// The capacity of the queue of reports. The tasks that read from the children wait while it is full.
const REPORTS_WAITING_MAX: usize = 1_024;
/// The slots in the event queue that log lines may not use.
const EVENTS_RESERVED: usize = 1_024;

/// What the tasks that watch the children report.
#[derive(Debug)]
enum Report {
    Ended(ProcessId, std::io::Result<ExitStatus>),
    Message(ProcessId, ChildMessage),
    Logged(ProcessId, String),
}

/// The state of a child.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// It runs, but is not ready.
    Starting,
    /// It runs.
    Running,
    /// It will be started at this time.
    Due(Instant),
    /// It was removed from the topology. The file is checked again at this time.
    Removed(Instant),
}

impl Stage {
    fn runs(self) -> bool {
        matches!(self, Self::Starting | Self::Running)
    }
}

#[derive(Debug)]
struct ChildState {
    host: HostId,
    stage: Stage,
    /// Whether it has ever been ready. If not, a failure is reported.
    was_ready: bool,
    /// How often in a row it ended soon after its start.
    ends: u32,
    /// When it was started last.
    started_at: Instant,
    handle: Option<ProcessHandle>,
    last_lines: VecDeque<String>,
}

impl ChildState {
    /// Schedules the next start, and returns the pause. Each exit soon after a start doubles the pause.
    fn start_later(&mut self, now: Instant, (first, longest): Pauses) -> Duration {
        if now.duration_since(self.started_at) >= limits::RESTART_BACKOFF_RESET {
            self.ends = 0;
        }
        let after = (first * 2_u32.pow(self.ends)).min(longest);
        self.ends = (self.ends + 1).min(DOUBLINGS_MAX);
        self.stage = Stage::Due(now + after);
        after
    }
}

/// All children.
#[derive(Debug)]
pub(super) struct Children {
    program: PathBuf,
    topology_path: PathBuf,
    log: Option<String>,
    children: BTreeMap<ProcessId, ChildState>,
    /// For each host of which no process has exited yet, the pipes of its [joint start](super::joint_start).
    joint_starts: BTreeMap<HostId, Vec<ChildStdin>>,
    events: mpsc::Sender<ChildEvent>,
    sender: mpsc::Sender<Report>,
    reports: mpsc::Receiver<Report>,
    tasks: Tracker,
    clock: Clock,
    stopping: bool,
}

impl Children {
    pub(super) fn new(program: PathBuf, options: &UpOptions, events: mpsc::Sender<ChildEvent>) -> Self {
        let (sender, reports) = mpsc::channel(REPORTS_WAITING_MAX);
        let clock = Clock::start();
        let due = Stage::Due(clock.tokio_now());
        let wanted = |host: &HostId| options.hosts.is_empty() || options.hosts.contains(host);
        let children = options.topology.processes().filter(|process| wanted(&process.host)).map(|process| {
            let state = ChildState {
                host: process.host,
                stage: due,
                was_ready: false,
                ends: 0,
                started_at: clock.tokio_now(),
                handle: None,
                last_lines: VecDeque::new(),
            };
            (process.id, state)
        });
        Self {
            program,
            topology_path: options.topology_path.clone(),
            log: options.log.clone(),
            children: children.collect(),
            joint_starts: options.topology.hosts.iter().map(|host| (host.id, Vec::new())).collect(),
            events,
            sender,
            reports,
            tasks: Tracker::new(),
            clock,
            stopping: false,
        }
    }

    /// Runs the children until `stop` says so or is dropped. Then it stops all of them.
    pub(super) async fn run(
        mut self,
        mut stop: oneshot::Receiver<()>,
        mut signals: mpsc::Receiver<SignalRequest>,
        mut restarts: watch::Receiver<Restarts>,
    ) {
        loop {
            let mut next = None;
            if *restarts.borrow_and_update() == Restarts::Allowed {
                self.start_due();
                next = self.next_due();
            }
            tokio::select! {
                asked = &mut stop => {
                    if asked.is_err() {
                        self.signal(Signal::KILL);
                    }
                    break;
                }
                () = sleep_until(next) => {}
                Ok(()) = restarts.changed() => {}
                Some(request) = signals.recv() => {
                    // The caller may have been cancelled meanwhile.
                    let _ = request.sent.send(self.signal_some(&request.ids, request.signal));
                }
                Some(report) = self.reports.recv() => self.on_report(report),
            }
        }
        self.stop_all().await;
    }

    fn next_due(&self) -> Option<Instant> {
        let due = self.children.values().filter_map(|state| match state.stage {
            Stage::Due(at) | Stage::Removed(at) => Some(at),
            Stage::Starting | Stage::Running => None,
        });
        due.min()
    }

    /// Starts the children that are due.
    fn start_due(&mut self) {
        let now = self.clock.tokio_now();
        // Load the file only if a removed child needs checking, and at most once.
        let topology = LazyCell::new(|| topology::load(&self.topology_path).map(|(topology, _)| topology));
        let is_back = |id| topology.as_ref().is_some_and(|topology| topology.process(id).is_some());
        let mut ids = Vec::new();
        for (id, state) in &mut self.children {
            match state.stage {
                Stage::Due(at) if at <= now => ids.push(*id),
                Stage::Removed(at) if at <= now && state.handle.is_none() && is_back(*id) => ids.push(*id),
                Stage::Removed(at) if at <= now => state.stage = Stage::Removed(now + TOPOLOGY_POLL),
                Stage::Due(_) | Stage::Removed(_) | Stage::Starting | Stage::Running => {}
            }
        }
        for id in ids {
            let Err(error) = self.start(id) else { continue };
            let message = format!("cannot be started: {error}");
            let Some(state) = self.children.get_mut(&id) else { continue };
            self.joint_starts.remove(&state.host);
            let was_ready = state.was_ready;
            let after = state.start_later(now, if was_ready { AFTER_DEATH } else { AFTER_FAILURE });
            if was_ready {
                // The cause may be temporary, such as a lack of memory.
                self.emit(ChildEvent::Line { id, text: message });
                self.emit(ChildEvent::Restarting { id, after });
            } else {
                self.emit(ChildEvent::Failed { id, status: None, message });
            }
        }
    }

    fn start(&mut self, id: ProcessId) -> std::io::Result<()> {
        let now = self.clock.tokio_now();
        let Some(state) = self.children.get_mut(&id) else { return Ok(()) };
        state.started_at = now;
        let pipes = self.joint_starts.get_mut(&state.host);
        let mut command = Command::new(&self.program);
        command.arg("node").arg(id.to_string()).arg("--topology").arg(&self.topology_path);
        command.args(self.log.iter().flat_map(|filter| ["--log", filter]));
        command.env(PARENT, std::process::id().to_string());
        command.stdin(if pipes.is_some() { Stdio::piped() } else { Stdio::null() });
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        // Ctrl-C signals the whole foreground group. A group of their own keeps the children out of that, so that we
        // can stop them in order.
        command.process_group(0).kill_on_drop(true);
        let mut child = command.spawn()?;
        let pid = child.id().unwrap_or(0);
        pipes.into_iter().for_each(|pipes| pipes.extend(child.stdin.take()));
        // The child has not been reaped, so its pid cannot have been reused. If this fails, dropping the child kills
        // it, because it could not be stopped later without a handle.
        state.handle = OsProcess::with_pid(pid).and_then(ProcessHandle::open)?;
        state.stage = Stage::Starting;
        state.last_lines.clear();
        let out = child.stdout.take().map(|out| {
            self.read_lines(out, move |line| ChildMessage::parse(&line).map(|request| Report::Message(id, request)))
        });
        let err = child.stderr.take().map(|err| self.read_lines(err, move |line| Some(Report::Logged(id, line))));
        let sender = self.sender.clone();
        self.tasks.spawn(async move {
            let status = wait(child).await;
            // Report its last lines before its end, because they explain why it ended.
            for reader in [out, err].into_iter().flatten() {
                let _ = tokio::time::timeout(Duration::from_millis(200), reader).await;
            }
            let _ = sender.send(Report::Ended(id, status)).await;
        });
        self.emit(ChildEvent::Started { id, pid });
        Ok(())
    }

    /// Reads the lines of a pipe until it ends, so that the child never waits for us.
    fn read_lines(
        &self,
        pipe: impl AsyncRead + Unpin + Send + 'static,
        parse: impl Fn(String) -> Option<Report> + Send + 'static,
    ) -> tokio::task::JoinHandle<()> {
        let sender = self.sender.clone();
        self.tasks.spawn(async move {
            let mut lines = BufReader::new(pipe).split(b'\n');
            while let Ok(Some(line)) = lines.next_segment().await {
                if let Some(report) = parse(String::from_utf8_lossy(&line).into_owned())
                    && sender.send(report).await.is_err()
                {
                    return;
                }
            }
        })
    }

    fn on_report(&mut self, report: Report) {
        match report {
            Report::Logged(id, text) => {
                let Some(state) = self.children.get_mut(&id) else { return };
                state.last_lines.push_back(text.clone());
                if state.last_lines.len() > LAST_LINES_MAX {
                    state.last_lines.pop_front();
                }
                self.emit(ChildEvent::Line { id, text });
            }
            Report::Message(id, ChildMessage::Ready { .. }) => {
                let Some(state) = self.children.get_mut(&id) else { return };
                state.was_ready = true;
                if state.stage == Stage::Starting {
                    state.stage = Stage::Running;
                }
                self.emit(ChildEvent::Ready { id });
            }
            Report::Message(id, ChildMessage::Removed { .. }) => {
                if let Some(state) = self.children.get_mut(&id) {
                    state.stage = Stage::Removed(self.clock.tokio_now() + TOPOLOGY_POLL);
                }
            }
            Report::Ended(id, status) => self.on_end(id, status),
        }
    }

    fn on_end(&mut self, id: ProcessId, status: std::io::Result<ExitStatus>) {
        let now = self.clock.tokio_now();
        let Some(state) = self.children.get_mut(&id) else { return };
        let how = match &status {
            Ok(status) => status.to_string(),
            Err(error) => error.to_string(),
        };
        let code = status.ok().and_then(|status| status.code());
        let has_failed = !state.was_ready && code.is_some_and(|code| code != 0);
        state.handle = None;
        self.joint_starts.remove(&state.host);
        let is_removed = matches!(state.stage, Stage::Removed(_));
        let after = (!is_removed).then(|| state.start_later(now, if has_failed { AFTER_FAILURE } else { AFTER_DEATH }));
        let words: Vec<_> = state.last_lines.iter().map(String::as_str).collect();
        let message = if words.is_empty() { how.clone() } else { words.join("\n") };
        self.emit(ChildEvent::Died { id, how });
        match after.filter(|_| !self.stopping) {
            Some(_) if has_failed => self.emit(ChildEvent::Failed { id, status: code, message }),
            Some(after) => self.emit(ChildEvent::Restarting { id, after }),
            None => {}
        }
    }

    /// Sends SIGTERM, and SIGKILL to those that take too long. Returns when all have ended.
    async fn stop_all(&mut self) {
        self.stopping = true;
        self.signal(Signal::TERM);
        // A stopped process handles SIGTERM only after SIGCONT.
        self.signal(Signal::CONT);
        let mut deadline = Some(self.clock.tokio_now() + SHUTDOWN_WAIT);
        while self.children.values().any(|state| state.stage.runs()) {
            tokio::select! {
                () = sleep_until(deadline) => {
                    deadline = None;
                    self.signal(Signal::KILL);
                }
                Some(report) = self.reports.recv() => self.on_report(report),
            }
        }
    }

    /// Signals these children. If one has ended, the others still get the signal, and the result is an error.
    fn signal_some(&self, ids: &[ProcessId], signal: Signal) -> std::io::Result<()> {
        let mut result = Ok(());
        for id in ids {
            let handle = self.children.get(id).and_then(|state| state.handle.as_ref());
            let sent = match handle {
                Some(handle) => handle.signal(signal),
                None => Err(std::io::Error::other(format!("{id} is not running"))),
            };
            result = result.and(sent);
        }
        result
    }

    fn signal(&self, signal: Signal) {
        for (id, state) in &self.children {
            if let Some(Err(error)) = state.handle.as_ref().map(|handle| handle.signal(signal)) {
                // Probably it has just ended by itself.
                tracing::debug!(child = %id, %error, "cannot send a signal");
            }
        }
    }

    /// Emits an event, or drops it if the queue is full. Log lines are dropped earlier, to leave space for other
    /// events.
    fn emit(&self, event: ChildEvent) {
        if !matches!(event, ChildEvent::Line { .. }) || self.events.capacity() > EVENTS_RESERVED {
            let _ = self.events.try_send(event);
        }
    }
}

async fn wait(mut child: Child) -> std::io::Result<ExitStatus> {
    child.wait().await
}

async fn sleep_until(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}
