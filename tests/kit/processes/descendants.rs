//! The processes below a child. They outlive a killed parent for a moment, and hold their ports and locks meanwhile.

use std::os::fd::OwnedFd;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};

use super::PATIENCE;

/// Handles of processes. Unlike a pid, a handle never comes to mean another process.
#[derive(Debug, Default)]
pub(super) struct Descendants(Vec<OwnedFd>);

impl Descendants {
    /// Adds all processes below this one. Call it before any of them is killed, because orphans get another parent.
    pub(super) fn add_below(&mut self, parent: Pid) {
        let threads = std::fs::read_dir(format!("/proc/{}/task", parent.as_raw_nonzero()));
        for thread in threads.into_iter().flatten().flatten() {
            let children = std::fs::read_to_string(thread.path().join("children")).unwrap_or_default();
            for child in children.split_whitespace().filter_map(|pid| Pid::from_raw(pid.parse().ok()?)) {
                self.0.extend(pidfd_open(child, PidfdFlags::empty()));
                self.add_below(child);
            }
        }
    }

    /// Kills those that still run.
    pub(super) fn kill(&self) {
        for process in &self.0 {
            let _ = pidfd_send_signal(process, Signal::KILL);
        }
    }

    /// Waits until all their threads have ended, and so have closed their files.
    pub(super) fn wait(&self) {
        let patience = Timespec::try_from(PATIENCE).unwrap();
        for process in &self.0 {
            let ended = rustix::io::retry_on_intr(|| poll(&mut [PollFd::new(process, PollFlags::IN)], Some(&patience)));
            assert!(ended == Ok(1) || std::thread::panicking(), "a process was left behind");
        }
    }
}
