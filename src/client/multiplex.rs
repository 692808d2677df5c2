//! Receives the events of all streams of a gateway on one QUIC stream, and hands them to the task of each.
//!
//! It never waits for one stream's reader. If an inbox is full, it closes that inbox, and the stream is reopened at its
//! cursor. So a slow reader delays nobody else, and misses nothing.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

use crate::messages::Event;
use gaggle_base::convert::to_usize;
use gaggle_base::limits::{STREAM_INBOX_BYTES_MAX, STREAM_INBOX_FRAMES_MAX};
use gaggle_net::{FrameReader, Link};
use gaggle_protocol::wire::client::{ClientFrame, FeedFrame};
use gaggle_protocol::wire::frame;
use gaggle_protocol::wire::multiplex::MultiplexFrame;

/// A stream's frames gather and are joined until they have so many bytes, which is far below the limits of its inbox.
const JOINED_BYTES: usize = 4 << 10;

/// A frame, with the permits for its bytes.
type Waiting = (FeedFrame, OwnedSemaphorePermit);
type Senders = BTreeMap<u64, (mpsc::Sender<Waiting>, Arc<Semaphore>)>;

/// The inboxes of one connection, by the index of each stream's own QUIC stream. The lock is never held across an await.
#[derive(Debug, Clone, Default)]
pub(super) struct Inboxes(Arc<Mutex<Senders>>);

/// The multiplexed frames of one stream.
pub(super) struct Inbox {
    all: Inboxes,
    stream: u64,
    frames: mpsc::Receiver<Waiting>,
}

impl Inbox {
    /// The next frame, or `None` if that has been lost. Cancel-safe.
    ///
    /// Frames that wait are joined. Most of a frame's cost is independent of its size, so a busy gateway does less per event.
    pub(super) async fn next(&mut self) -> Option<FeedFrame> {
        let (mut frame, mut bytes) = self.frames.recv().await?;
        // Only events are multiplexed.
        while bytes.num_permits() < JOINED_BYTES
            && let FeedFrame::Events { events, cursor, token } = &mut frame
            && let Ok((FeedFrame::Events { events: more, cursor: reached, token: seen }, size)) = self.frames.try_recv()
        {
            events.extend(more);
            cursor.merge(&reached);
            token.merge(&seen);
            bytes.merge(size);
        }
        Some(frame)
    }
}

impl Drop for Inbox {
    fn drop(&mut self) {
        self.all.lock().remove(&self.stream);
    }
}

impl Inboxes {
    fn lock(&self) -> MutexGuard<'_, Senders> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Every stream needs an inbox before it subscribes, because the server chooses where its events go.
    pub(super) fn open(&self, stream: u64) -> Inbox {
        let (sender, frames) = mpsc::channel(STREAM_INBOX_FRAMES_MAX);
        self.lock().insert(stream, (sender, Arc::new(Semaphore::new(to_usize(STREAM_INBOX_BYTES_MAX)))));
        Inbox { all: self.clone(), stream, frames }
    }

    fn deliver(&self, stream: u64, bytes: usize, frame: FeedFrame) {
        let mut all = self.lock();
        let Some((sender, space)) = all.get(&stream) else { return };
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX).min(STREAM_INBOX_BYTES_MAX);
        let permit = Arc::clone(space).try_acquire_many_owned(bytes).ok();
        if permit.is_none_or(|permit| sender.try_send((frame, permit)).is_err()) {
            all.remove(&stream);
        }
    }

    /// Asks the server to multiplex, and fills the inboxes. If that stream ends, the server ends those that used it.
    pub(super) async fn fill(self, link: Link, driver: mpsc::Sender<Event>) -> Option<()> {
        let (mut send, receive) = link.open_bi().await.ok()?;
        send.write_all(&frame::encode(&ClientFrame::Multiplex).ok()?).await.ok()?;
        let mut reader = FrameReader::new(receive);
        loop {
            // Deliver what has arrived before the streams' tasks run, so that they find frames to join.
            let mut gathered = 0;
            while gathered < JOINED_BYTES {
                let frame: MultiplexFrame = reader.read().await.ok()??;
                let mut largest = 2 * JOINED_BYTES / STREAM_INBOX_FRAMES_MAX;
                let deliver = |stream, bytes, frame| {
                    largest = largest.max(bytes);
                    self.deliver(stream, bytes, frame);
                };
                frame.unpack(deliver).ok()?;
                gathered += largest;
            }
            // If the whole process is overloaded, slow the server down instead of overflowing every inbox.
            tokio::task::yield_now().await;
            drop(driver.reserve().await.ok()?);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::id::{SessionToken, UserId, VersionVector};
    use gaggle_base::time::Hlc;
    use gaggle_protocol::model::posts::post::PostId;
    use gaggle_protocol::model::requests::response::StreamEvent;

    #[tokio::test]
    async fn a_full_inbox_ends_after_its_frames_and_affects_no_other() {
        let with = |count| {
            let post = PostId { author: UserId::NOBODY, request: "a".parse().unwrap() };
            let events = vec![StreamEvent::Deleted { post, created: Hlc(1), cursor: VersionVector::new() }; count];
            FeedFrame::Events { events, cursor: VersionVector::new(), token: SessionToken::default() }
        };
        let frame = with(1);
        for (bytes, fitting) in [(1, STREAM_INBOX_FRAMES_MAX), (to_usize(STREAM_INBOX_BYTES_MAX) + 1, 1)] {
            let all = Inboxes::default();
            let [mut slow, mut quick] = [1, 2].map(|stream| all.open(stream));
            for _ in 0..=fitting {
                (1..=2).for_each(|stream| all.deliver(stream, bytes, frame.clone()));
                assert!(quick.next().await.is_some());
            }
            assert_eq!(slow.next().await, Some(with(fitting)), "all its frames, joined");
            all.deliver(1, bytes, frame.clone());
            assert_eq!(slow.next().await, None, "nothing is delivered after a gap");
            drop(quick);
            assert!(all.lock().is_empty());
        }
    }
}
