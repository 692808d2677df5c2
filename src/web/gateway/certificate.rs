//! Reloads the certificate whenever its file changes.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use crate::retry::Retry;
use crate::server::state::Gateway;
use crate::server::tls::CurrentCertificate;
use crate::worker::{Step, Worker};
use gaggle_node::certificate::Certificate;

/// The pause between two checks of the file.
const PAUSE: Duration = Duration::from_secs(2);

pub(super) fn worker(files: Certificate, current: Arc<CurrentCertificate>) -> impl Worker {
    Reload { loaded: files.modified(), files, current }
}

struct Reload {
    files: Certificate,
    current: Arc<CurrentCertificate>,
    loaded: Option<SystemTime>,
}

impl Worker for Reload {
    const TASK: &str = "load the new certificate";

    async fn step(&mut self, _: &Arc<Gateway>) -> Step {
        let modified = self.files.modified();
        if modified != self.loaded {
            // The old one stays if this fails. The matching key may not have been written yet.
            self.current.set(self.files.load().map_err(Retry::of)?);
            self.loaded = modified;
        }
        Ok(PAUSE)
    }
}
