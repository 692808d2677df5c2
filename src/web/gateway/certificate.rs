//! Reloads the certificate whenever one of its files changes.

use std::sync::Arc;
use std::time::Duration;

use crate::retry::Retry;
use crate::server::connections::tls::CurrentCertificate;
use crate::server::state::Gateway;
use crate::worker::{Step, Worker};
use gaggle_node::certificate::Certificate;
use gaggle_node::runtime::FileTimes;

/// The pause between two checks of the files.
const PAUSE: Duration = Duration::from_secs(2);

pub(super) fn worker(files: Certificate, current: Arc<CurrentCertificate>) -> impl Worker {
    Reload { files, current, times: FileTimes::default(), is_stale: false }
}

struct Reload {
    files: Certificate,
    current: Arc<CurrentCertificate>,
    times: FileTimes,
    /// Whether the files may have changed since they were last loaded.
    is_stale: bool,
}

impl Worker for Reload {
    const TASK: &str = "load the new certificate";

    async fn step(&mut self, _: &Arc<Gateway>) -> Step {
        self.is_stale |= self.times.may_have_changed(self.files.paths());
        if self.is_stale {
            // The old one stays if this fails. The matching key may not have been written yet.
            self.current.set(self.files.load().map_err(Retry::of)?);
            self.is_stale = false;
        }
        Ok(PAUSE)
    }
}
