//! The state of all children. One task owns it, starts and restarts them, and stops them.

use std::cell::LazyCell;
use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::Signal;
use tokio::io::{AsyncBufReadExt, AsyncRead, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::control::{ChildEvent, SignalRequest, UpOptions};
use super::messages::{ChildMessage, PARENT};
use crate::runtime::clock::Clock;
use crate::runtime::pids::{OsProcess, ProcessHandle};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::topology;
use gaggle_net::tasks::Tracker;

/// How long children have to shut down.
const SHUTDOWN_WAIT: Duration = Duration::from_secs(3);
/// How often we look whether a process that the topology had no more is back in it.
const TOPOLOGY_LOOK: Duration = Duration::from_secs(1);
/// The first and the longest pause before another start.
type Pauses = (Duration, Duration);
const AFTER_DEATH: Pauses = (limits::RESTART_BACKOFF, limits::RESTART_BACKOFF_MAX);
/// Of what has never run: somebody may have mended the reason.
const AFTER_FAILURE: Pauses = (Duration::from_secs(10), Duration::from_secs(600));
/// Pauses double so often, which is more than the longest ones need.
const DOUBLINGS_MAX: u32 = 10;
/// Log lines that are kept of each child, to explain why it could not start.
const LAST_LINES_MAX: usize = 5;
/// Reports queued for the owner. Those who read from the children wait for room.
const REPORTS_WAITING_MAX: usize = 1_024;
/// Places in the queue of events that log lines leave free.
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
    /// The topology does not have it any more. At this time we look whether it is back.
    Removed(Instant),
}

impl Stage {
    fn runs(self) -> bool {
        matches!(self, Self::Starting | Self::Running)
    }
}

#[derive(Debug)]
struct ChildState {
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
    /// Plans the next start after an end. Each end that comes soon doubles the pause.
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
            events,
            sender,
            reports,
            tasks: Tracker::new(),
            clock,
            stopping: false,
        }
    }

    /// Runs the children until `stop` says so or is dropped. Then it stops all of them.
    pub(super) async fn run(mut self, mut stop: oneshot::Receiver<()>, mut signals: mpsc::Receiver<SignalRequest>) {
        loop {
            self.start_due();
            let due = self.children.values().filter_map(|state| match state.stage {
                Stage::Due(at) | Stage::Removed(at) => Some(at),
                Stage::Starting | Stage::Running => None,
            });
            let next = due.min();
            tokio::select! {
                asked = &mut stop => {
                    if asked.is_err() {
                        self.signal(Signal::KILL);
                    }
                    break;
                }
                () = sleep_until(next) => {}
                Some(request) = signals.recv() => {
                    // The caller may have been cancelled meanwhile.
                    let _ = request.sent.send(self.signal_some(&request.ids, request.signal));
                }
                Some(report) = self.reports.recv() => self.on_report(report),
            }
        }
        self.stop_all().await;
    }

    /// Starts the children that are due.
    fn start_due(&mut self) {
        let now = self.clock.tokio_now();
        // Read only if something is missing there, and once for all that is.
        let topology = LazyCell::new(|| topology::load(&self.topology_path).map(|(topology, _)| topology));
        let is_back = |id| topology.as_ref().is_some_and(|topology| topology.process(id).is_some());
        let mut ids = Vec::new();
        for (id, state) in &mut self.children {
            match state.stage {
                Stage::Due(at) if at <= now => ids.push(*id),
                Stage::Removed(at) if at <= now && state.handle.is_none() && is_back(*id) => ids.push(*id),
                Stage::Removed(at) if at <= now => state.stage = Stage::Removed(now + TOPOLOGY_LOOK),
                Stage::Due(_) | Stage::Removed(_) | Stage::Starting | Stage::Running => {}
            }
        }
        for id in ids {
            let Err(error) = self.start(id) else { continue };
            let message = format!("cannot be started: {error}");
            let Some(state) = self.children.get_mut(&id) else { continue };
            let was_ready = state.was_ready;
            let after = state.start_later(now, if was_ready { AFTER_DEATH } else { AFTER_FAILURE });
            if was_ready {
                // The reason may pass, such as a lack of memory.
                self.tell(ChildEvent::Line { id, text: message });
                self.tell(ChildEvent::Restarting { id, after });
            } else {
                self.tell(ChildEvent::Failed { id, status: None, message });
            }
        }
    }

    fn start(&mut self, id: ProcessId) -> std::io::Result<()> {
        let now = self.clock.tokio_now();
        self.children.get_mut(&id).into_iter().for_each(|state| state.started_at = now);
        let mut command = Command::new(&self.program);
        command.arg("node").arg(id.to_string()).arg("--topology").arg(&self.topology_path);
        command.args(self.log.iter().flat_map(|filter| ["--log", filter]));
        command.env(PARENT, std::process::id().to_string());
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        // Ctrl-C signals the whole foreground group. A group of their own keeps the children out of that, so that we
        // can stop them in order.
        command.process_group(0).kill_on_drop(true);
        let mut child = command.spawn()?;
        let pid = child.id().unwrap_or(0);
        let Some(state) = self.children.get_mut(&id) else { return Ok(()) };
        // The child was not waited for, so its pid is still its own. If this fails, the child is killed: we could not
        // stop it.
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
            // Its last lines first: they say why it ended.
            for reader in [out, err].into_iter().flatten() {
                let _ = tokio::time::timeout(Duration::from_millis(200), reader).await;
            }
            let _ = sender.send(Report::Ended(id, status)).await;
        });
        self.tell(ChildEvent::Started { id, pid });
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
                self.tell(ChildEvent::Line { id, text });
            }
            Report::Message(id, ChildMessage::Ready { .. }) => {
                let Some(state) = self.children.get_mut(&id) else { return };
                state.was_ready = true;
                if state.stage == Stage::Starting {
                    state.stage = Stage::Running;
                }
                self.tell(ChildEvent::Ready { id });
            }
            Report::Message(id, ChildMessage::Removed { .. }) => {
                if let Some(state) = self.children.get_mut(&id) {
                    state.stage = Stage::Removed(self.clock.tokio_now() + TOPOLOGY_LOOK);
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
        let is_removed = matches!(state.stage, Stage::Removed(_));
        let after = (!is_removed).then(|| state.start_later(now, if has_failed { AFTER_FAILURE } else { AFTER_DEATH }));
        let words: Vec<_> = state.last_lines.iter().map(String::as_str).collect();
        let message = if words.is_empty() { how.clone() } else { words.join("\n") };
        self.tell(ChildEvent::Died { id, how });
        match after.filter(|_| !self.stopping) {
            Some(_) if has_failed => self.tell(ChildEvent::Failed { id, status: code, message }),
            Some(after) => self.tell(ChildEvent::Restarting { id, after }),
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

    /// Signals all of these. If one has ended already, the others get the signal all the same, and the result is an error.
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

    /// Reports an event, unless the receiver is too slow. Log lines leave some room for the events that matter.
    fn tell(&self, event: ChildEvent) {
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
