//! What a client is told without asking: the items of a live feed, and notices of failovers.

use tokio::sync::{broadcast, mpsc};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::client::error::ClientError;
use crate::client::handle::Client;
use crate::client::messages::{Command, FeedBatch};
use crate::client::session::{FeedKey, Notice};
use crate::id::VersionVector;
use crate::service::query::{FeedItem, LiveList};
use crate::wire::client::Followed;

/// Batches of items that wait for a feed's reader; then the feed stands still.
const FEED_BATCHES_MAX: usize = 4;

/// A live feed. Dropping it closes it.
#[derive(Debug)]
pub struct Feed {
    batches: mpsc::Receiver<FeedBatch>,
    ready: std::vec::IntoIter<FeedItem>,
    cursor: VersionVector,
    /// The cursor after all that is ready.
    reached: Option<VersionVector>,
    _stop: DropGuard,
}

impl Client {
    /// The live feed of a list, from this cursor on. It has no deadline and outlives every failover. Beyond
    /// [`CLIENT_FEEDS_MAX`](crate::limits::CLIENT_FEEDS_MAX) feeds, one waits until another is closed, and [`Self::notices`] says so.
    pub async fn follow(&self, list: LiveList, since: VersionVector) -> Feed {
        let (sender, batches) = mpsc::channel(FEED_BATCHES_MAX);
        let stop = CancellationToken::new();
        let feed = FeedKey(self.next_id());
        let list = Followed { key: self.key(), list };
        let command = Command::Follow { feed, list, since: since.clone(), batches: sender, stop: stop.clone() };
        // If the driver has ended, the command and with it the sender is gone, and the feed ends at once.
        let _ = self.session.commands.send(command).await;
        Feed { batches, ready: Vec::new().into_iter(), cursor: since, reached: None, _stop: stop.drop_guard() }
    }

    /// Where a feed begins that tells only what is new from now on.
    pub async fn now(&self) -> Result<VersionVector, ClientError> {
        Ok(self.timeline().limit(1).await?.cursor)
    }

    /// What happens to the connection from now on.
    pub fn notices(&self) -> Notices {
        Notices { told: self.session.shared.notices.subscribe(), closed: self.session.cancel.clone() }
    }
}

impl Feed {
    /// What is new next, each once, in the order of arrival; none when the client has been closed. Cancel-safe.
    pub async fn next(&mut self) -> Option<Result<FeedItem, ClientError>> {
        loop {
            if let Some(item) = self.ready.next() {
                self.cursor.merge(item.cursor());
                return Some(Ok(item));
            }
            if let Some(reached) = self.reached.take() {
                self.cursor.merge(&reached);
            }
            match self.batches.recv().await? {
                FeedBatch::Items { items, cursor } => {
                    self.ready = items.into_iter();
                    self.reached = Some(cursor);
                }
                FeedBatch::Refused(error) => return Some(Err(error)),
            }
        }
    }

    /// Where the feed stands: another feed of the list, or [`TimelineRequest::since`](crate::client::TimelineRequest::since), goes on
    /// from here.
    pub fn cursor(&self) -> &VersionVector {
        &self.cursor
    }
}

/// Notices of a client, for people. A slow reader misses the oldest.
#[derive(Debug)]
pub struct Notices {
    told: broadcast::Receiver<Notice>,
    closed: CancellationToken,
}

impl Notices {
    /// The next notice; none when the client has been closed. Cancel-safe.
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
