//! Runs the processes of some hosts as child processes, and restarts them.
//!
//! One thread owns everything here. The kernel sends the parent-death signal when the thread that started a child ends,
//! so that thread must live as long as the children.

mod children;
mod control;
pub(super) mod joint_start;
mod messages;

use std::path::PathBuf;

use rustix::process::Signal;
use tokio::sync::{mpsc, oneshot, watch};

use children::Children;
pub use control::{ChildEvent, UpOptions};
use control::{Restarts, SignalRequest};
use gaggle_base::id::ProcessId;

pub(crate) use messages::{ChildMessage, PARENT};

/// The capacity of the queue of events for the caller.
const EVENTS_WAITING_MAX: usize = 4_096;

/// Owns the children; they end with it.
#[derive(Debug)]
pub struct Supervisor {
    stop: oneshot::Sender<()>,
    signals: mpsc::Sender<SignalRequest>,
    restarts: watch::Sender<Restarts>,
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
        let (restarts, restarts_wanted) = watch::channel(Restarts::Allowed);
        let (done, stopped) = oneshot::channel();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        std::thread::Builder::new().name("supervisor".into()).spawn(move || {
            runtime.block_on(Children::new(program, &options, events).run(
                stop_wanted,
                signals_wanted,
                restarts_wanted,
            ));
            let _ = done.send(());
        })?;
        Ok((Self { stop, signals, restarts, stopped }, inbox))
    }

    /// Sends a signal to some children. It uses the pidfd from each child's start, so it cannot reach another process.
    /// If one of them has ended, the others still get the signal, and the result is an error.
    pub async fn signal(&self, ids: Vec<ProcessId>, signal: Signal) -> std::io::Result<()> {
        let (sent, done) = oneshot::channel();
        let gone = || std::io::Error::other("the supervisor has exited");
        self.signals.send(SignalRequest { ids, signal, sent }).await.map_err(|_| gone())?;
        done.await.map_err(|_| gone())?
    }

    /// Starts no child until [`Self::allow_restarts`] is called.
    pub fn hold_restarts(&self) {
        self.restarts.send_replace(Restarts::Held);
    }

    /// Starts the children that have become due while restarts were held, and later ones as usual.
    pub fn allow_restarts(&self) {
        self.restarts.send_replace(Restarts::Allowed);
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
