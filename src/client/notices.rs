//! Notices of failovers.

use tokio::sync::broadcast;
use tokio_util::sync::CancellationToken;

use crate::handle::Client;
use crate::session::Notice;

impl Client {
    /// Subscribes to changes of the connection, such as failovers.
    pub fn notices(&self) -> Notices {
        Notices { told: self.session.shared.notices.subscribe(), closed: self.session.cancel.clone() }
    }
}

/// Notices about a client's connection, to show to its user. A slow reader misses the oldest.
#[derive(Debug)]
pub struct Notices {
    told: broadcast::Receiver<Notice>,
    closed: CancellationToken,
}

impl Notices {
    /// Waits for the next notice. Returns `None` after the client was closed. It is cancel-safe.
    pub async fn next(&mut self) -> Option<Notice> {
        loop {
            let told = tokio::select! {
                biased;
                told = self.told.recv() => told,
                () = self.closed.cancelled() => return None,
            };
            match told {
                Ok(notice) => return Some(notice),
                Err(broadcast::error::RecvError::Lagged(_)) => {}
                Err(broadcast::error::RecvError::Closed) => return None,
            }
        }
    }
}
