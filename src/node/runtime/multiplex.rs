//! Sends the events of all streams of a gateway on one QUIC stream, each event once.

use std::sync::OnceLock;

use quinn::SendStream;
use tokio::sync::mpsc;
use tokio::time::timeout;

use gaggle_base::id::{FeedId, SessionToken, VersionVector};
use gaggle_base::limits;
use gaggle_engine::wire::client::FeedFrame;
use gaggle_engine::wire::frame;
use gaggle_engine::wire::multiplex::Packer;
use gaggle_protocol::model::requests::response::StreamEvent;

/// A frame of one stream that waits for the multiplexer.
#[derive(Debug)]
struct Queued {
    feed: FeedId,
    stream: u64,
    events: Vec<StreamEvent>,
    cursor: VersionVector,
    token: SessionToken,
}

/// Where the driver sends the frames of a stream. That never changes for a stream, so its events stay in order.
#[derive(Debug)]
pub(super) struct FeedSink {
    own: mpsc::Sender<FeedFrame>,
    /// The multiplexer's queue, and the index of the stream's own QUIC stream.
    shared: Option<(mpsc::Sender<Queued>, u64)>,
}

impl FeedSink {
    /// The sink of a stream that is not multiplexed.
    pub(super) fn direct(own: mpsc::Sender<FeedFrame>) -> Self {
        Self { own, shared: None }
    }

    /// Queues a frame. If this returns `false`, the stream must end.
    pub(super) fn try_send(&self, feed: FeedId, frame: FeedFrame) -> bool {
        match (&self.shared, frame) {
            (Some((queue, stream)), FeedFrame::Events { events, cursor, token }) => {
                queue.try_send(Queued { feed, stream: *stream, events, cursor, token }).is_ok()
            }
            // An error may overtake events. The client then continues from before them.
            (_, frame) => self.own.try_send(frame).is_ok(),
        }
    }

    /// Completes if the stream's multiplexer ends, which may have lost frames.
    pub(super) fn broken(&self) -> impl Future<Output = ()> + use<> {
        let shared = self.shared.clone();
        async move {
            match shared {
                Some((queue, _)) => queue.closed().await,
                None => std::future::pending().await,
            }
        }
    }
}

/// The multiplexer of one connection. It runs at most once, if the client asks for it.
#[derive(Debug, Default)]
pub(super) struct Multiplexer(OnceLock<mpsc::Sender<Queued>>);

impl Multiplexer {
    /// The sink of a new stream, whose own QUIC stream has this index and this queue.
    pub(super) fn sink(&self, stream: u64, own: mpsc::Sender<FeedFrame>) -> FeedSink {
        FeedSink { own, shared: self.0.get().filter(|queue| !queue.is_closed()).map(|queue| (queue.clone(), stream)) }
    }

    /// Writes frames until the client stops the stream, or does not take a frame in time. Reports each to the driver.
    pub(super) async fn run<E>(&self, mut send: SendStream, driver: &mpsc::Sender<E>, written: fn(Vec<FeedId>) -> E) {
        let (sender, mut queue) = mpsc::channel(limits::GATEWAY_FEEDS_MAX * limits::STREAM_FRAMES_UNWRITTEN_MAX);
        if self.0.set(sender).is_err() {
            return;
        }
        let stopped = send.stopped();
        tokio::select! {
            _ = write_frames(&mut send, &mut queue, driver, written) => {}
            _ = stopped => {}
        }
    }
}

async fn write_frames<E>(
    send: &mut SendStream,
    queue: &mut mpsc::Receiver<Queued>,
    driver: &mpsc::Sender<E>,
    written: fn(Vec<FeedId>) -> E,
) -> Option<()> {
    loop {
        let mut packer = Packer::default();
        let mut feeds = Vec::new();
        let mut next = Some(queue.recv().await?);
        // The driver runs on this thread, so it has queued all frames of its step by now.
        while let Some(Queued { feed, stream, events, cursor, token }) = next {
            packer.push(stream, events, cursor, token);
            feeds.push(feed);
            next = if packer.is_full() { None } else { queue.try_recv().ok() };
        }
        let bytes = frame::encode(&packer.finish());
        let bytes = bytes.inspect_err(|error| tracing::error!(%error, "cannot send the events of streams")).ok()?;
        timeout(limits::FEED_FRAME_TIMEOUT, send.write_all(&bytes)).await.ok()?.ok()?;
        driver.send(written(feeds)).await.ok()?;
    }
}
