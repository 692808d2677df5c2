//! The tasks that read frames for the driver: one for each connection's request stream, and one for each feed's stream.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, split};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use crate::backend::{MemoryBackend, Transport, open_pipe};
use crate::messages::{Event, FeedBatch};
use crate::multiplex::{Inbox, Inboxes};
use crate::session::{ConnId, FeedKey, Input, StreamId, Trouble, TroubleKind};

use gaggle_base::id::PublicKey;
use gaggle_base::limits;
use gaggle_net::tasks::Tracker;
use gaggle_net::{ClientEndpoint, CloseCode, CloseReason, DialError, FrameReader, FrameWriter, Identity, ReadError};
use gaggle_protocol::wire::client::{ClientFrame, FeedFrame, ServerFrame};

/// The capacity of the send queue. It is twice the limit of outstanding requests, to leave space for retries.
const FRAMES_WAITING_MAX: usize = 2 * limits::CLIENT_REQUESTS_MAX;
/// How long a feed's stream waits for a slow reader. Then the stream is closed, and a new one resumes from the cursor
/// later. Unread data counts against the whole connection's flow control window, so a few stalled streams would block
/// all responses.
const READER_WAIT: Duration = Duration::from_millis(25);
/// Like [`READER_WAIT`], for multiplexed frames.
const INBOX_WAIT: Duration = Duration::from_secs(2);
/// How often the session is notified that a long response is still arriving.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(50);

/// What a connection's task needs to dial a server.
#[derive(Debug)]
pub(super) struct Dialing {
    pub(super) conn: ConnId,
    pub(super) addr: SocketAddr,
    pub(super) key: PublicKey,
    pub(super) identity: Option<Identity>,
    pub(super) endpoint: ClientEndpoint,
    /// Set if the server runs in this process.
    pub(super) backend: Option<MemoryBackend>,
    pub(super) events: mpsc::Sender<Event>,
}

/// A connection's task, which dials and then reads responses. Unless it is cancelled, it reports exactly one
/// `ConnectFailed` or `Disconnected`.
#[derive(Debug)]
pub(super) struct Connection;

impl Connection {
    pub(super) async fn run(dialing: Dialing, tracker: Tracker) {
        let Dialing { conn, addr, key, identity, endpoint, backend, events } = dialing;
        if let Some(backend) = backend {
            return match backend.connect(identity.map(|identity| identity.public_key())).await {
                Some((link, pipe)) => Self::read(conn, link, split(pipe), events, tracker).await,
                None => {
                    report(&events, Input::ConnectFailed { conn, trouble: network("it has stopped".to_owned()) }).await
                }
            };
        }
        let link = match endpoint.dial_queued(addr, key, identity.as_ref()).await {
            Ok(link) => link,
            Err(error) => return report(&events, Input::ConnectFailed { conn, trouble: dial_trouble(&error) }).await,
        };
        let (send, receive) = match link.open_bi().await {
            Ok(streams) => streams,
            Err(error) => {
                let trouble = network(error.to_string());
                return report(&events, Input::ConnectFailed { conn, trouble }).await;
            }
        };
        Self::read(conn, Transport::Quic(link), (receive, send), events, tracker).await;
    }

    async fn read(
        conn: ConnId,
        link: Transport,
        (receive, send): (impl AsyncRead + Unpin, impl AsyncWrite + Unpin + Send + 'static),
        events: mpsc::Sender<Event>,
        tracker: Tracker,
    ) {
        let (frames, writer) = FrameWriter::new(send, FRAMES_WAITING_MAX);
        tracker.spawn(write(link.clone(), writer));
        if events.send(Event::Connected { conn, link: link.clone(), frames }).await.is_err() {
            return;
        }
        let mut reader = FrameReader::new(receive);
        let mut reported_at = Instant::now();
        let mut on_part = || {
            if reported_at.elapsed() >= PROGRESS_INTERVAL {
                reported_at = Instant::now();
                // If the queue is full, a later part reports the progress.
                let _ = events.try_send(Event::Input { input: Input::Receiving { conn }, permit: None });
            }
        };
        let trouble = loop {
            match reader.read_in_parts::<ServerFrame>(&mut on_part).await {
                Ok(Some(frame)) => report(&events, Input::Frame { conn, frame }).await,
                Ok(None) => break network("it ended the stream".to_owned()),
                Err(error) => break read_trouble(&link, &error),
            }
        };
        link.close(CloseCode::Goodbye, "");
        report(&events, Input::Disconnected { conn, trouble }).await;
    }
}

/// Writes frames until the last sender is dropped. An error closes the connection, which the reading task then reports.
async fn write<W: AsyncWrite + Unpin>(link: Transport, writer: FrameWriter<W>) {
    if let Err(error) = writer.run().await {
        link.close(CloseCode::TooSlow, &error.to_string());
    }
}

/// The task that reads one stream of a feed.
#[derive(Debug)]
pub(super) struct Following {
    pub(super) feed: FeedKey,
    pub(super) stream: StreamId,
    pub(super) link: Transport,
    pub(super) inboxes: Inboxes,
    pub(super) batches: mpsc::Sender<FeedBatch>,
    pub(super) dropped: CancellationToken,
    pub(super) events: mpsc::Sender<Event>,
}

impl Following {
    /// Opens the stream, sends the subscription, and reads until the stream ends or the feed is dropped.
    pub(super) async fn run(self, frame: ClientFrame) {
        let feed = self.feed;
        let stream = self.stream;
        let follow = async {
            if self.read(frame).await == End::ReaderIsBehind {
                // Do not resubscribe until the reader has emptied the channel or dropped it.
                drop(self.batches.reserve_many(self.batches.max_capacity()).await);
            }
        };
        let input = match self.dropped.run_until_cancelled(follow).await {
            Some(()) => Input::FeedBroken { feed, stream },
            None => Input::FeedDropped { feed },
        };
        report(&self.events, input).await;
    }

    async fn read(&self, frame: ClientFrame) -> End {
        match &self.link {
            Transport::Quic(link) => {
                let Ok((send, receive)) = link.open_bi().await else { return End::Broken };
                let inbox = self.inboxes.open(send.id().index());
                self.subscribe(frame, (receive, send), inbox).await
            }
            Transport::Memory(opener) => {
                let Some(pipe) = open_pipe(opener).await else { return End::Broken };
                // Pipes are not multiplexed, so this inbox stays empty.
                self.subscribe(frame, split(pipe), self.inboxes.open(self.stream.0)).await
            }
        }
    }

    async fn subscribe(
        &self,
        frame: ClientFrame,
        (receive, send): (impl AsyncRead + Unpin, impl AsyncWrite + Unpin),
        inbox: Inbox,
    ) -> End {
        // Keep the sending half open while reading, because the server treats its end as an unsubscribe.
        let (frames, writer) = FrameWriter::new(send, 1);
        if frames.try_send(&frame).is_err() {
            return End::Broken;
        }
        let end = tokio::select! {
            _ = writer.run() => End::Broken,
            end = self.forward(FrameReader::new(receive), inbox) => end,
        };
        drop(frames);
        end
    }

    async fn forward<R: AsyncRead + Unpin>(&self, mut reader: FrameReader<R>, mut inbox: Inbox) -> End {
        loop {
            // An inbox has its own limit and holds up no other stream, so a short overload need not close thousands of them.
            let (frame, wait) = tokio::select! {
                biased;
                frame = inbox.next() => (frame, INBOX_WAIT),
                frame = reader.read::<FeedFrame>() => (frame.ok().flatten(), READER_WAIT),
            };
            let Some(frame) = frame else { break };
            // If the channel is closed instead of full, `dropped` is about to be cancelled.
            let Ok(Ok(permit)) = timeout(wait, self.batches.clone().reserve_owned()).await else {
                return End::ReaderIsBehind;
            };
            let input = Input::FeedFrame { feed: self.feed, stream: self.stream, frame };
            if self.events.send(Event::Input { input, permit: Some(permit) }).await.is_err() {
                break;
            }
        }
        End::Broken
    }
}

/// Why a feed's stream is not read any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    Broken,
    ReaderIsBehind,
}

/// Passes an input to the driver, or discards it if the driver has stopped.
async fn report(events: &mpsc::Sender<Event>, input: Input) {
    let _ = events.send(Event::Input { input, permit: None }).await;
}

fn network(why: String) -> Trouble {
    Trouble { kind: TroubleKind::Network, why }
}

fn dial_trouble(error: &DialError) -> Trouble {
    let kind = match error {
        DialError::WrongIdentity { .. } => TroubleKind::Identity,
        DialError::Version { .. } => TroubleKind::Protocol,
        DialError::Refused { reason: end, .. } => end_kind(end),
        DialError::Timeout { .. } | DialError::Busy { .. } | DialError::Local { .. } => TroubleKind::Network,
    };
    Trouble { kind, why: error.to_string() }
}

fn read_trouble(link: &Transport, error: &ReadError) -> Trouble {
    let Transport::Quic(link) = link else { return network(error.to_string()) };
    match (error, link.close_reason()) {
        (ReadError::Frame(_), _) => {
            link.close(CloseCode::BadFrame, "");
            Trouble { kind: TroubleKind::Protocol, why: error.to_string() }
        }
        (_, Some(end)) => Trouble { kind: end_kind(&end), why: end.to_string() },
        (ReadError::Closed(end), None) => Trouble { kind: end_kind(end), why: end.to_string() },
        (ReadError::Truncated | ReadError::Timeout(_), None) => network(error.to_string()),
    }
}

fn end_kind(end: &CloseReason) -> TroubleKind {
    match end {
        CloseReason::Peer { code: Some(CloseCode::WrongIdentity | CloseCode::WrongCluster), .. } => {
            TroubleKind::Identity
        }
        CloseReason::Peer { code: Some(CloseCode::Version | CloseCode::BadFrame), .. } | CloseReason::Protocol(_) => {
            TroubleKind::Protocol
        }
        CloseReason::Refused(_) => TroubleKind::Identity,
        CloseReason::Peer { .. } | CloseReason::Local | CloseReason::Reset | CloseReason::Timeout => {
            TroubleKind::Network
        }
    }
}
