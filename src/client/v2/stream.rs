//! Streams: the changes to a timeline as they happen.

use tokio::sync::mpsc;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::error::ClientError;
use crate::handle::Client;
use crate::messages::{DriverMessage, FeedBatch};
use crate::session::FeedKey;
use gaggle_base::id::VersionVector;
use gaggle_protocol::model::requests::query::StreamKind;
use gaggle_protocol::model::requests::response::StreamEvent;
use gaggle_protocol::wire::client::StreamRequest;

/// The batches of events that may wait for a stream's reader. Beyond them, the stream pauses.
const BATCHES_MAX: usize = 4;

/// The changes to a timeline. Dropping it closes the stream.
#[derive(Debug)]
pub struct Stream {
    batches: mpsc::Receiver<FeedBatch>,
    ready: std::vec::IntoIter<StreamEvent>,
    cursor: VersionVector,
    /// The cursor after all events that are ready.
    reached: Option<VersionVector>,
    _stop: DropGuard,
}

impl Client {
    /// Opens a stream that starts after a cursor. It has no deadline and survives every failover. Beyond
    /// [`CLIENT_FEEDS_MAX`](gaggle_base::limits::CLIENT_FEEDS_MAX) streams, a new one waits until another is closed, and
    /// [`Notice::FeedWaits`](crate::Notice::FeedWaits) reports that.
    pub async fn subscribe(&self, kind: StreamKind, since: VersionVector) -> Stream {
        let (sender, batches) = mpsc::channel(BATCHES_MAX);
        let stop = CancellationToken::new();
        let feed = FeedKey(self.next_id());
        let list = StreamRequest { key: self.key(), kind };
        let command = DriverMessage::Follow { feed, list, since: since.clone(), batches: sender, stop: stop.clone() };
        // If the driver has ended, this drops the sender, and the stream ends at once.
        let _ = self.session.commands.send(command).await;
        Stream { batches, ready: Vec::new().into_iter(), cursor: since, reached: None, _stop: stop.drop_guard() }
    }
}

impl Stream {
    /// Waits for the next event. Returns `None` after the client was closed. It is cancel-safe.
    pub async fn next(&mut self) -> Option<Result<StreamEvent, ClientError>> {
        loop {
            if let Some(event) = self.ready.next() {
                self.cursor.merge(event.cursor());
                return Some(Ok(event));
            }
            if let Some(reached) = self.reached.take() {
                self.cursor.merge(&reached);
            }
            match self.batches.recv().await? {
                FeedBatch::Items { items, cursor } => (self.ready, self.reached) = (items.into_iter(), Some(cursor)),
                FeedBatch::Refused(error) => return Some(Err(error)),
            }
        }
    }

    /// The position of the stream. Another stream of the same kind, or a timeline read with `since`, continues from here.
    pub fn cursor(&self) -> &VersionVector {
        &self.cursor
    }
}
