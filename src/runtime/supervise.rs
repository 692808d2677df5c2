//! Runs the processes of some hosts as child processes, and restarts them.
//!
//! One thread owns everything here. The kernel sends the parent-death signal when the thread that started a child ends,
//! so that thread must live as long as the children.

mod children;
mod messages;

use std::path::PathBuf;
use std::time::Duration;

use rustix::process::Signal;
use tokio::sync::{mpsc, oneshot};

use crate::id::{HostId, ProcessId};
use crate::topology::Topology;
use children::Children;

pub(crate) use messages::{ChildMessage, PARENT};

/// Events that wait for their receiver.
const EVENTS_WAITING_MAX: usize = 4_096;
/// How long children have to shut down.
const SHUTDOWN_WAIT: Duration = Duration::from_secs(3);

/// Which processes to run.
#[derive(Debug, Clone)]
pub struct UpOptions {
    /// The topology file, which the children read.
    pub topology_path: PathBuf,
    /// The same, parsed.
    pub topology: Topology,
    /// The hosts whose processes to run. Empty means all.
    pub hosts: Vec<HostId>,
    /// What they log. If none, the environment says it.
    pub log: Option<String>,
}

/// An event in the life of a child.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChildEvent {
    /// It was started.
    Started {
        /// The child.
        id: ProcessId,
        /// Its pid.
        pid: u32,
    },
    /// It is ready: it has its port and its store.
    Ready {
        /// The child.
        id: ProcessId,
    },
    /// It ended.
    Died {
        /// The child.
        id: ProcessId,
        /// How, for example `exit status: 0` or `signal: 9 (SIGKILL)`.
        how: String,
    },
    /// It will be started again after this pause.
    Restarting {
        /// The child.
        id: ProcessId,
        /// The pause.
        after: Duration,
    },
    /// A line of its log. Dropped if the receiver is too slow.
    Line {
        /// The child.
        id: ProcessId,
        /// The line.
        text: String,
    },
    /// It could not start. It is tried again later, and the others go on.
    Failed {
        /// The child.
        id: ProcessId,
        /// Its exit status, if it ran at all.
        status: Option<i32>,
        /// The end of its log, or the reason.
        message: String,
    },
}

/// A signal for some children.
#[derive(Debug)]
struct SignalRequest {
    ids: Vec<ProcessId>,
    signal: Signal,
    sent: oneshot::Sender<std::io::Result<()>>,
}

/// Owns the children; they end with it.
#[derive(Debug)]
pub struct Supervisor {
    stop: oneshot::Sender<()>,
    signals: mpsc::Sender<SignalRequest>,
    stopped: oneshot::Receiver<()>,
}

impl Supervisor {
    /// Starts the children in a thread of its own, and returns at once.
    pub fn start(options: UpOptions) -> std::io::Result<(Self, mpsc::Receiver<ChildEvent>)> {
        Self::start_program(std::env::current_exe()?, options)
    }

    /// As `start`, with another program than this one.
    fn start_program(program: PathBuf, options: UpOptions) -> std::io::Result<(Self, mpsc::Receiver<ChildEvent>)> {
        let (events, inbox) = mpsc::channel(EVENTS_WAITING_MAX);
        let (stop, stop_wanted) = oneshot::channel();
        let (signals, signals_wanted) = mpsc::channel(1);
        let (done, stopped) = oneshot::channel();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        std::thread::Builder::new().name("supervisor".into()).spawn(move || {
            runtime.block_on(Children::new(program, &options, events).run(stop_wanted, signals_wanted));
            let _ = done.send(());
        })?;
        Ok((Self { stop, signals, stopped }, inbox))
    }

    /// Sends a signal to some children. It goes through the pidfd that was opened when the child was started, so it can
    /// reach nobody else. If one of them has ended, the others get it all the same, and the result is an error.
    pub async fn signal(&self, ids: Vec<ProcessId>, signal: Signal) -> std::io::Result<()> {
        let (sent, done) = oneshot::channel();
        let gone = || std::io::Error::other("the supervisor has exited");
        self.signals.send(SignalRequest { ids, signal, sent }).await.map_err(|_| gone())?;
        done.await.map_err(|_| gone())?
    }

    /// Stops all children, and kills those that take longer than three seconds.
    pub async fn stop(self) {
        let _ = self.stop.send(());
        // An error means that the thread has ended, and then the kernel has killed the children.
        let _ = self.stopped.await;
    }
}

#[cfg(test)]
mod tests;
