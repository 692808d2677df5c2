//! Why `gaggle up` has failed on a machine that `init` set up.
//!
//! A service manager restarts it in a loop and shows it as active, while no process runs that could raise an alarm. So it
//! leaves the reason in a file for other commands, until a process starts.

use std::fs;
use std::path::PathBuf;

use crate::topology_file::TopologyFile;
use gaggle_node::runtime::Occupied;
use gaggle_node::settings::local::replace_file;

impl TopologyFile {
    fn start_failure_path(&self) -> PathBuf {
        self.certs().join("start.failed")
    }

    /// Records the reason and its next step, unless another `up` runs the host.
    pub fn record_start_failure(&self, reason: &str) {
        let is_stopped = |host| !matches!(self.occupied(host), Ok(Some(Occupied::Running(_))));
        if self.settings.this_host.is_some_and(is_stopped) && self.certs().is_dir() {
            // The log has it too.
            let _ = replace_file(&self.start_failure_path(), reason.as_bytes(), 0o644);
        }
    }

    /// Forgets the reason.
    pub fn clear_start_failure(&self) {
        // Usually there is none.
        let _ = fs::remove_file(self.start_failure_path());
    }

    /// The recorded failure, in the form of an alarm.
    pub fn start_failure(&self) -> Option<String> {
        let host = self.settings.this_host?;
        let reason = fs::read_to_string(self.start_failure_path()).ok()?;
        Some(format!("the last start of {host} failed: {reason}"))
    }
}
