//! The tasks that read: one for each connection's request stream, one for each feed's stream.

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

/// Frames that wait to be written: all that may be under way, twice over, for requests are asked again.
const FRAMES_WAITING_MAX: usize = 2 * limits::CLIENT_REQUESTS_MAX;
/// How long a feed's stream waits for a reader who is behind. Then it is closed, and another one goes on at the cursor later: what has
/// arrived and is not read counts against the window of the whole connection, and a few such streams would stop all answers.
const READER_PATIENCE: Duration = Duration::from_millis(25);
/// The same for multiplexed frames.
const INBOX_PATIENCE: Duration = Duration::from_secs(2);
/// So often the session is told that a long answer is still arriving.
const PARTS_TOLD: Duration = Duration::from_millis(50);

/// What a connection is made of.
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

/// A connection's task: dials, then reads until the end. It tells of exactly one end, unless it is cancelled.
#[derive(Debug)]
pub(super) struct Connection;

impl Connection {
    pub(super) async fn run(dialing: Dialing, tracker: Tracker) {
        let Dialing { conn, addr, key, identity, endpoint, backend, events } = dialing;
        if let Some(backend) = backend {
            return match backend.connect(identity.map(|identity| identity.public_key())).await {
                Some((link, pipe)) => Self::read(conn, link, split(pipe), events, tracker).await,
                None => {
                    tell(&events, Input::ConnectFailed { conn, trouble: network("it has stopped".to_owned()) }).await
                }
            };
        }
        let link = match endpoint.dial_queued(addr, key, identity.as_ref()).await {
            Ok(link) => link,
            Err(error) => return tell(&events, Input::ConnectFailed { conn, trouble: dial_trouble(&error) }).await,
        };
        let (send, receive) = match link.open_bi().await {
            Ok(streams) => streams,
            Err(error) => {
                let trouble = network(error.to_string());
                return tell(&events, Input::ConnectFailed { conn, trouble }).await;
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
        let mut told_at = Instant::now();
        let mut on_part = || {
            if told_at.elapsed() >= PARTS_TOLD {
                told_at = Instant::now();
                // The next part says the same.
                let _ = events.try_send(Event::Input { input: Input::Receiving { conn }, permit: None });
            }
        };
        let trouble = loop {
            match reader.read_in_parts::<ServerFrame>(&mut on_part).await {
                Ok(Some(frame)) => tell(&events, Input::Frame { conn, frame }).await,
                Ok(None) => break network("it ended the stream".to_owned()),
                Err(error) => break read_trouble(&link, &error),
            }
        };
        link.close(CloseCode::Goodbye, "");
        tell(&events, Input::Disconnected { conn, trouble }).await;
    }
}

/// Writes until the last sender is gone. If it cannot, the connection is of no use: its reader learns that.
async fn write<W: AsyncWrite + Unpin>(link: Transport, writer: FrameWriter<W>) {
    if let Err(error) = writer.run().await {
        link.close(CloseCode::TooSlow, &error.to_string());
    }
}

/// What a feed's stream is made of.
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
    /// Opens the stream, asks, and reads until the end or until nobody reads the feed.
    pub(super) async fn run(self, frame: ClientFrame) {
        let (feed, stream) = (self.feed, self.stream);
        let follow = async {
            if self.read(frame).await == End::ReaderIsBehind {
                // Until it has taken all that came, or is gone.
                drop(self.batches.reserve_many(self.batches.max_capacity()).await);
            }
        };
        let input = match self.dropped.run_until_cancelled(follow).await {
            Some(()) => Input::FeedBroken { feed, stream },
            None => Input::FeedDropped { feed },
        };
        tell(&self.events, input).await;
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
        // The sending half stays open for as long as we read: its end would tell that the feed is not wanted.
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
            let (frame, patience) = tokio::select! {
                biased;
                frame = inbox.next() => (frame, INBOX_PATIENCE),
                frame = reader.read::<FeedFrame>() => (frame.ok().flatten(), READER_PATIENCE),
            };
            let Some(frame) = frame else { break };
            // If its reader is gone, `dropped` is about to say so.
            let Ok(Ok(permit)) = timeout(patience, self.batches.clone().reserve_owned()).await else {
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

/// When the driver has ended, nobody need be told.
async fn tell(events: &mpsc::Sender<Event>, input: Input) {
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
