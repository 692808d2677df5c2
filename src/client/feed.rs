//! Version 1 streams, and notices of failovers.

use tokio::sync::broadcast;
use tokio_util::sync::CancellationToken;

use crate::error::ClientError;
use crate::handle::Client;
use crate::session::Notice;
use crate::v2::{Stream, StreamEvent};
use gaggle_base::id::VersionVector;
use gaggle_protocol::wire::v1::read::{FeedItem, LiveList};

/// A stream of the changes to a timeline, in the version 1 protocol. Dropping it closes the stream.
#[derive(Debug)]
pub struct Feed(Stream);

impl Client {
    /// Opens a stream that starts after a cursor. It has no deadline and survives every failover. Beyond
    /// [`CLIENT_FEEDS_MAX`](gaggle_base::limits::CLIENT_FEEDS_MAX) streams, a new one waits until another is closed, and
    /// [`Notice::FeedWaits`] reports that.
    pub async fn follow(&self, list: LiveList, since: VersionVector) -> Feed {
        Feed(self.unrestricted().subscribe(list.into(), since).await)
    }

    /// The cursor from which a stream delivers only what is new from now on.
    pub async fn now(&self) -> Result<VersionVector, ClientError> {
        self.unrestricted().now().await
    }

    /// Subscribes to changes of the connection, such as failovers.
    pub fn notices(&self) -> Notices {
        Notices { told: self.session.shared.notices.subscribe(), closed: self.session.cancel.clone() }
    }
}

impl Feed {
    /// Waits for the next item. Returns `None` after the client was closed. It is cancel-safe.
    pub async fn next(&mut self) -> Option<Result<FeedItem, ClientError>> {
        loop {
            if let Some(item) = self.0.next().await?.map(StreamEvent::into_v1).transpose() {
                return Some(item);
            }
        }
    }

    /// The position of the stream. Another stream of the same kind, or [`TimelineRequest::since`](crate::TimelineRequest::since),
    /// continues from here.
    pub fn cursor(&self) -> &VersionVector {
        self.0.cursor()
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
