//! Watches the *siblings*: the other processes of this host. `/proc` shows a death or a SIGSTOP, and the pid file
//! shows a new start. A sibling's [lifeline] and its pidfd make the watcher look at once when it dies.
//!
//! The watcher only reports, and the node decides what follows. It sends `Input::Sibling` for each process at the
//! start, and then at each change. It polls twenty times a second, and less often while the node is idle. A poll is one
//! short read per process, of `/proc` or of the pid file.

use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::process::Signal;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::event::Event;
use super::system::clock::sleep_until_beat;
use super::system::lifeline;
use super::system::pids::{OsProcess, PidFile, ProcessHandle, ProcessState, pid_path, read_pid_file};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::limits;
use gaggle_engine::mesh::io::Input;
use gaggle_engine::wire::heartbeat::Life;
use gaggle_net::tasks::Tracker;

/// Commands queued for the watcher.
const COMMANDS_WAITING_MAX: usize = 64;
/// The pause before the next search for the lifeline of a sibling that has restarted in place, or has none.
const LIFELINE_PAUSE: Duration = Duration::from_secs(1);

/// A command for the watcher.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Command {
    /// Poll now, because something has probably changed.
    Look,
    /// Change the polling interval.
    LookEvery(Duration),
    /// Send SIGKILL.
    Kill(ProcessId),
    /// The pidfd of this process became readable.
    Ended(ProcessId, OsProcess),
}

/// Another process of this host.
#[derive(Debug)]
struct Sibling {
    id: ProcessId,
    pid_path: PathBuf,
    handle: Option<ProcessHandle>,
    /// The state and pid that were last reported to the node.
    reported: Option<(Life, u32)>,
}

/// Watches the other processes of this host.
#[derive(Debug)]
pub(super) struct SiblingWatcher {
    siblings: Vec<Sibling>,
    commands: mpsc::Receiver<Command>,
    sender: mpsc::Sender<Command>,
}

/// Registers a pidfd with the async runtime.
#[expect(deprecated, reason = "the danger is a type whose descriptor changes, and that of an OwnedFd does not")]
fn watch(pidfd: OwnedFd) -> io::Result<AsyncFd<OwnedFd>> {
    AsyncFd::with_interest(pidfd, Interest::READABLE)
}

/// Starts a thread that makes the watcher look whenever a process's lifeline is released. It ends with that process.
fn watch_lifeline(process: OsProcess, watcher: mpsc::Sender<Command>) -> io::Result<()> {
    let Some(handle) = ProcessHandle::open(process)? else { return Ok(()) };
    // Nothing can interrupt its wait, so nobody joins it.
    std::thread::Builder::new().name("lifeline".into()).spawn(move || {
        while handle.state() != ProcessState::Gone && !watcher.is_closed() {
            if lifeline::wait_for_release(process.pid).is_ok() {
                // If the queue is full, the watcher will look anyway.
                let _ = watcher.try_send(Command::Look);
            }
            std::thread::sleep(LIFELINE_PAUSE);
        }
    })?;
    Ok(())
}

impl SiblingWatcher {
    /// A watcher of these processes.
    pub(super) fn new(data: &Path, host: HostId, others: impl Iterator<Item = ProcessId>) -> Self {
        let sibling = |id| Sibling { id, pid_path: pid_path(data, host, id), handle: None, reported: None };
        let (sender, commands) = mpsc::channel(COMMANDS_WAITING_MAX);
        Self { siblings: others.map(sibling).collect(), commands, sender }
    }

    /// Returns a sender for commands to the watcher.
    pub(super) fn commands(&self) -> mpsc::Sender<Command> {
        self.sender.clone()
    }

    /// Polls every sibling, and returns an input for each whose state has changed.
    pub(super) fn look(&mut self) -> Vec<Input> {
        self.siblings.iter_mut().filter_map(Sibling::look).collect()
    }

    /// Watches until cancelled.
    pub(super) async fn run(mut self, tasks: Tracker, cancel: CancellationToken, events: mpsc::Sender<Event>) {
        let mut interval = limits::PROC_POLL_INTERVAL;
        let mut watched: Vec<Option<OsProcess>> = vec![None; self.siblings.len()];
        loop {
            self.watch_new_processes(&mut watched, &tasks, &cancel);
            tokio::select! {
                () = cancel.cancelled() => return,
                () = sleep_until_beat(interval) => {}
                command = self.commands.recv() => match command {
                    Some(Command::Look) | None => {}
                    Some(Command::LookEvery(new)) => interval = new,
                    Some(Command::Kill(id)) => self.kill(id),
                    Some(Command::Ended(id, process)) => {
                        self.on_ended(id, process);
                        let _ = events.send(Event::SiblingEnded).await;
                    }
                },
            }
            for input in self.look() {
                if events.send(Event::Input(input)).await.is_err() {
                    return;
                }
            }
        }
    }

    /// Waits for the lifeline and the pidfd of each new process.
    fn watch_new_processes(&self, watched: &mut [Option<OsProcess>], tasks: &Tracker, cancel: &CancellationToken) {
        for (sibling, watched) in self.siblings.iter().zip(watched) {
            let process = sibling.handle.as_ref().map(ProcessHandle::process);
            if *watched == process {
                continue;
            }
            *watched = process;
            let Some(handle) = &sibling.handle else { continue };
            if let Err(error) = watch_lifeline(handle.process(), self.sender.clone()) {
                tracing::warn!(sibling = %sibling.id, %error, "cannot wait on a lifeline");
            }
            match handle.clone_pidfd().and_then(watch) {
                Ok(pidfd) => {
                    let ended = Command::Ended(sibling.id, handle.process());
                    let sender = self.sender.clone();
                    let cancel = cancel.clone();
                    tasks.spawn(async move {
                        tokio::select! {
                            () = cancel.cancelled() => {}
                            _ = pidfd.readable() => { let _ = sender.send(ended).await; }
                        }
                    });
                }
                // Polling will still detect its end, a little later.
                Err(error) => tracing::warn!(sibling = %sibling.id, %error, "cannot wait on a pidfd"),
            }
        }
    }

    fn kill(&self, id: ProcessId) {
        let handle = self.siblings.iter().find(|sibling| sibling.id == id).and_then(|sibling| sibling.handle.as_ref());
        let Some(handle) = handle else { return };
        tracing::warn!(sibling = %id, pid = handle.process().pid, "killing a process that blocks the store");
        if let Err(error) = handle.signal(Signal::KILL) {
            tracing::warn!(sibling = %id, %error, "cannot kill the process");
        }
    }

    /// Drops the handle of a process that has ended. The next poll reads from its pid file whether it shut down
    /// cleanly.
    fn on_ended(&mut self, id: ProcessId, process: OsProcess) {
        for sibling in self.siblings.iter_mut().filter(|sibling| sibling.id == id) {
            sibling.handle.take_if(|handle| handle.process() == process);
        }
    }
}

impl Sibling {
    /// Polls the process, and returns an input if its state has changed.
    fn look(&mut self) -> Option<Input> {
        let found = match self.handle.as_ref().map(|handle| (handle.state(), handle.process().pid)) {
            Some((ProcessState::Running, pid)) => Ok((Life::Up, pid)),
            Some((ProcessState::Stopped, pid)) => Ok((Life::Stopped, pid)),
            Some((ProcessState::Exiting | ProcessState::Gone, _)) | None => self.look_at_pid_file(),
        };
        let (life, pid) = match found {
            Ok(found) => found,
            // An error such as a lack of file descriptors does not mean that it is dead, so nothing is reported.
            Err(error) => {
                tracing::debug!(sibling = %self.id, %error, "cannot check whether the process is alive");
                return None;
            }
        };
        let changed = self.reported != Some((life, pid));
        self.reported = Some((life, pid));
        changed.then_some(Input::Sibling { process: self.id, life, pid })
    }

    /// Finds the state of a sibling without a live handle. It is either down, or has been started again.
    fn look_at_pid_file(&mut self) -> io::Result<(Life, u32)> {
        self.handle = None;
        let process = match read_pid_file(&self.pid_path)? {
            PidFile::Missing => return Ok((Life::Dead, 0)),
            PidFile::Left => return Ok((Life::Left, 0)),
            PidFile::Process(process) => process,
        };
        self.handle = ProcessHandle::open(process)?;
        self.handle.take_if(|handle| matches!(handle.state(), ProcessState::Exiting | ProcessState::Gone));
        Ok(match self.handle.as_ref().map(ProcessHandle::state) {
            Some(ProcessState::Stopped) => (Life::Stopped, process.pid),
            Some(ProcessState::Running | ProcessState::Exiting | ProcessState::Gone) => (Life::Up, process.pid),
            None => (Life::Dead, 0),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::process::Child;

    use rustix::process::{Pid, kill_process};

    use super::*;
    use crate::runtime::system::pids::{pid_folder, write_left, write_pid_file};

    fn sleeper() -> Child {
        std::process::Command::new("sleep").arg("60").spawn().unwrap()
    }

    fn signal(child: &Child, signal: Signal) {
        kill_process(Pid::from_raw(i32::try_from(child.id()).unwrap()).unwrap(), signal).unwrap();
    }

    async fn next(events: &mut mpsc::Receiver<Event>) -> Input {
        loop {
            let event = tokio::time::timeout(Duration::from_secs(5), events.recv()).await.unwrap().unwrap();
            if let Event::Input(input) = event {
                return input;
            }
        }
    }

    #[tokio::test]
    async fn stops_deaths_starts_and_shutdowns_are_reported() {
        let folder = tempfile::tempdir().unwrap();
        let host: HostId = "h".parse().unwrap();
        let id: ProcessId = "W5".parse().unwrap();
        std::fs::create_dir_all(pid_folder(folder.path(), host)).unwrap();
        let path = pid_path(folder.path(), host, id);
        let report = |life, pid| Input::Sibling { process: id, life, pid };

        let mut watcher = SiblingWatcher::new(folder.path(), host, [id].into_iter());
        assert_eq!(watcher.look(), [report(Life::Dead, 0)], "reported once even if there is no file");
        assert_eq!(watcher.look(), []);
        let commands = watcher.commands();
        let (events, mut inbox) = mpsc::channel(8);
        let tasks = Tracker::new();
        let cancel = CancellationToken::new();
        tasks.spawn(watcher.run(tasks.clone(), cancel.clone(), events));

        let mut child = sleeper();
        write_pid_file(&path, OsProcess::with_pid(child.id()).unwrap()).unwrap();
        assert_eq!(next(&mut inbox).await, report(Life::Up, child.id()));
        signal(&child, Signal::STOP);
        assert_eq!(next(&mut inbox).await, report(Life::Stopped, child.id()));
        signal(&child, Signal::CONT);
        assert_eq!(next(&mut inbox).await, report(Life::Up, child.id()));
        commands.send(Command::Kill(id)).await.unwrap();
        assert_eq!(next(&mut inbox).await, report(Life::Dead, 0), "even before it is reaped");
        child.wait().unwrap();

        let mut child = sleeper();
        write_pid_file(&path, OsProcess::with_pid(child.id()).unwrap()).unwrap();
        assert_eq!(next(&mut inbox).await, report(Life::Up, child.id()));
        write_left(&path).unwrap();
        signal(&child, Signal::TERM);
        assert_eq!(next(&mut inbox).await, report(Life::Left, 0));
        child.wait().unwrap();
        cancel.cancel();
        tasks.close();
        tasks.wait().await;
    }

    #[test]
    fn a_process_is_not_reported_dead_because_its_pid_file_cannot_be_read() {
        let folder = tempfile::tempdir().unwrap();
        let host: HostId = "h".parse().unwrap();
        let id: ProcessId = "W5".parse().unwrap();
        let path = pid_path(folder.path(), host, id);
        std::fs::create_dir_all(&path).unwrap();
        let mut watcher = SiblingWatcher::new(folder.path(), host, [id].into_iter());
        assert_eq!(watcher.look(), []);
        std::fs::remove_dir(&path).unwrap();
        assert_eq!(watcher.look(), [Input::Sibling { process: id, life: Life::Dead, pid: 0 }]);
    }
}
