//! What a supervisor and its caller exchange: options, events and signal requests.

use std::path::PathBuf;
use std::time::Duration;

use rustix::process::Signal;
use tokio::sync::oneshot;

use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::topology::Topology;

/// Which processes to run.
#[derive(Debug, Clone)]
pub struct UpOptions {
    /// The topology file, which the children read.
    pub topology_path: PathBuf,
    /// The parsed contents of that file.
    pub topology: Topology,
    /// The hosts whose processes to run. Empty means all.
    pub hosts: Vec<HostId>,
    /// The children's log filter. With `None`, they take it from the environment.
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
        /// How it ended, for example `exit status: 0` or `signal: 9 (SIGKILL)`.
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
    /// It could not start. It is retried later, and the other children keep running.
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
pub(super) struct SignalRequest {
    pub(super) ids: Vec<ProcessId>,
    pub(super) signal: Signal,
    /// Receives the result.
    pub(super) sent: oneshot::Sender<std::io::Result<()>>,
}

/// Whether children that are due are started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Restarts {
    Allowed,
    Held,
}
