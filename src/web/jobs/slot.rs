//! A job's share of the gateway's runner.

use tokio::sync::OwnedSemaphorePermit;
use tokio_util::sync::CancellationToken;

/// What a running job holds. A job that waits in a queue of its own gives it up, so that it delays no other.
pub(super) struct Slot {
    permit: Option<OwnedSemaphorePermit>,
    slow: CancellationToken,
}

impl Slot {
    pub(super) fn new(permit: Option<OwnedSemaphorePermit>) -> Self {
        Self { permit, slow: CancellationToken::new() }
    }

    /// Lets another job start.
    pub(super) fn release(&mut self) {
        drop(self.permit.take());
    }

    /// Has the job stored at once, so that the scan of the log does not wait for it.
    pub(super) fn mark_slow(&self) {
        self.slow.cancel();
    }

    /// Completes when the job is marked as slow.
    pub(super) fn marked_slow(&self) -> impl Future<Output = ()> + use<> {
        self.slow.clone().cancelled_owned()
    }
}
