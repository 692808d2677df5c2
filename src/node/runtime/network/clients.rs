//! Serves client connections. Each has one QUIC stream for requests and one for each live feed, so a slow feed delays
//! nothing else.
//!
//! These tasks only decode and write frames; the node produces the responses. The driver holds the sender of each
//! stream's queue. Dropping a feed's sender ends that feed, and dropping the sender for responses ends the connection.

pub(crate) mod memory;

use std::sync::Arc;
use std::time::Duration;

use quinn::{RecvStream, SendStream};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::timeout;

use super::shared::Shared;
use crate::runtime::event::Event;
use crate::runtime::multiplex::Multiplexer;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{ClientId, FeedId};
use gaggle_base::limits;
use gaggle_engine::mesh::io::{Input, Rank};
use gaggle_engine::wire::client::{ClientFrame, FeedFrame};
use gaggle_engine::wire::frame::{self, FrameError};
use gaggle_net::{CloseCode, FrameReader, FrameWriter, Link, ReadError};

/// Frames that may wait for a stream: its events, and the error that ends it.
const FEED_FRAMES_WAITING_MAX: usize = limits::STREAM_FRAMES_UNWRITTEN_MAX + 1;
/// How long the last frames have to arrive before the connection is closed.
const LINGER: Duration = Duration::from_millis(200);

/// Serves one connection until it ends.
pub(crate) async fn serve(shared: &Arc<Shared>, link: &Link) {
    let cancel = shared.cancel.clone();
    let (code, reason) = tokio::select! {
        () = cancel.cancelled() => end(CloseCode::Goodbye),
        ended = serve_requests(shared, link) => ended,
    };
    link.close(code, &reason);
}

/// Why a connection is closed: a code, and a readable explanation.
type Ended = (CloseCode, String);

/// A client, and what it may do.
#[derive(Debug, Clone, Copy)]
struct Caller {
    client: ClientId,
    rank: Rank,
}

/// A code that needs no explanation.
const fn end(code: CloseCode) -> Ended {
    (code, String::new())
}

/// Serves a connection from `Hello` on, and returns the reason for its end.
async fn serve_requests(shared: &Arc<Shared>, link: &Link) -> Ended {
    let Ok(Ok((send, recv))) = timeout(limits::CONNECT_TIMEOUT, link.accept_bi()).await else {
        return (CloseCode::BadFrame, "no stream for requests was opened".to_owned());
    };
    let mut reader = FrameReader::with_max(link.metered(recv), limits::REQUEST_FRAME_BYTES_MAX);
    let theirs = match reader.read_within::<ClientFrame>(limits::CONNECT_TIMEOUT).await {
        Ok(ClientFrame::Hello { versions }) => versions,
        Ok(
            ClientFrame::Request(_)
            | ClientFrame::Act(..)
            | ClientFrame::Retired(_)
            | ClientFrame::Subscribe { .. }
            | ClientFrame::Multiplex,
        ) => {
            return (CloseCode::BadFrame, "the first frame must be Hello".to_owned());
        }
        Err(error) => return (CloseCode::BadFrame, error.to_string()),
    };
    let ours = shared.hello.versions;
    let Some(version) = ours.common(theirs) else { return (CloseCode::Version, ours.mismatch(theirs)) };
    let (frames, writer) = FrameWriter::with_wait(send, limits::CLIENT_FRAMES_WAITING_MAX, limits::CLIENT_IDLE_TIMEOUT);
    if frames.try_send(&shared.greeting()).is_err() {
        return end(CloseCode::Busy);
    }
    let client = shared.next_client();
    let key = link.peer_key();
    let rank = shared.rank_of(key.as_ref());
    let addr = link.network();
    match rank {
        Rank::User => link.limit_sent(limits::ACCOUNT_BYTES_SENT_MAX),
        Rank::Operator => link.widen(),
    }
    let opened = Event::ClientOpened { client, key, rank, addr, version, frames, usage: link.usage() };
    if shared.client_events.send(opened).await.is_err() {
        return end(CloseCode::Goodbye);
    }
    let ended = tokio::select! {
        ended = read_requests(shared, client, reader) => ended,
        code = accept_feeds(shared, Caller { client, rank }, link) => end(code),
        written = writer.run() => match written {
            // The driver has ended the connection, and all frames are written. Give them time to arrive.
            Ok(()) => {
                let _ = timeout(LINGER, link.closed()).await;
                end(CloseCode::Goodbye)
            }
            Err(error) => (CloseCode::TooSlow, error.to_string()),
        },
        reason = link.wastes_memory() => (CloseCode::TooSlow, reason.to_owned()),
        // Nothing reads these, and one unread byte would keep its whole packet in memory.
        Ok(_) = link.read_datagram() => (CloseCode::BadFrame, "clients send no datagrams".to_owned()),
        Ok(_) = link.accept_uni() => (CloseCode::BadFrame, "clients open no unidirectional streams".to_owned()),
        _ = link.closed() => end(CloseCode::Goodbye),
    };
    let _ = shared.client_events.send(Event::Input(Input::ClientClosed { client })).await;
    ended
}

async fn read_requests(shared: &Shared, client: ClientId, mut reader: FrameReader<impl AsyncRead + Unpin>) -> Ended {
    let permits = Arc::new(Semaphore::new(limits::CLIENT_INPUTS_WAITING_MAX));
    loop {
        let (request, terms) = match reader.read_with(ClientFrame::decode, || ()).await {
            Ok(Some(ClientFrame::Request(request))) => (request, None),
            Ok(Some(ClientFrame::Act(request, terms))) => (request, Some(terms)),
            Ok(Some(
                ClientFrame::Hello { .. }
                | ClientFrame::Retired(_)
                | ClientFrame::Subscribe { .. }
                | ClientFrame::Multiplex,
            )) => {
                return (CloseCode::BadFrame, "a frame that is not a request".to_owned());
            }
            Err(ReadError::Frame(error)) => return (CloseCode::BadFrame, error.to_string()),
            // The client has no more requests, but may still wait for responses.
            Ok(None) => std::future::pending().await,
            Err(ReadError::Truncated | ReadError::Closed(_) | ReadError::Timeout(_)) => return end(CloseCode::Goodbye),
        };
        let Ok(permit) = Arc::clone(&permits).acquire_owned().await else { return end(CloseCode::Goodbye) };
        if shared.client_events.send(Event::Request { client, request, terms, permit }).await.is_err() {
            return end(CloseCode::Goodbye);
        }
    }
}

async fn accept_feeds(shared: &Arc<Shared>, caller: Caller, link: &Link) -> CloseCode {
    let feeds_max = match caller.rank {
        Rank::Operator => {
            // One more for the requests, and one for the multiplexer.
            link.allow_streams(limits::GATEWAY_FEEDS_MAX + 2);
            limits::GATEWAY_FEEDS_MAX
        }
        Rank::User => limits::CLIENT_FEEDS_MAX,
    };
    let permits = Arc::new(Semaphore::new(feeds_max));
    let multiplexer = Arc::new(Multiplexer::default());
    loop {
        let Ok((send, recv)) = link.accept_bi().await else { return CloseCode::Goodbye };
        let permit = Arc::clone(&permits).try_acquire_owned().ok();
        let cancel = shared.cancel.clone();
        let shared = Arc::clone(shared);
        let multiplexer = Arc::clone(&multiplexer);
        drop(shared.tasks.clone().spawn(async move {
            tokio::select! {
                () = cancel.cancelled() => {}
                () = serve_feed(&shared, caller, &multiplexer, permit, send, recv) => {}
            }
        }));
    }
}

/// Serves one live feed until it ends.
async fn serve_feed(
    shared: &Shared,
    Caller { client, rank }: Caller,
    multiplexer: &Multiplexer,
    permit: Option<OwnedSemaphorePermit>,
    mut send: SendStream,
    mut recv: RecvStream,
) {
    let Some(permit) = permit else {
        // Drop the subscription unread. It would otherwise stay in memory until the client reads the error.
        drop(recv);
        let refusal = Refusal::new(ErrorCode::Busy, "too many streams on one connection: close one");
        let _ = write(&mut send, &FeedFrame::Ended(refusal)).await;
        return;
    };
    let first =
        FrameReader::with_max(&mut recv, limits::CLIENT_FRAME_BYTES_MAX).read_within(limits::CONNECT_TIMEOUT).await;
    let feed = shared.next_feed();
    let opened = match first {
        Ok(ClientFrame::Subscribe { key, kind, token, since }) => {
            Input::StreamOpened { client, feed, key, kind, token, since }
        }
        Ok(ClientFrame::Multiplex) if rank == Rank::Operator => {
            drop(permit);
            return multiplexer.run(send, &shared.client_events, Event::FeedsWritten).await;
        }
        Ok(_) | Err(ReadError::Frame(FrameError::Malformed(_))) => {
            drop(recv);
            let refusal = Refusal::new(
                ErrorCode::BadRequest,
                "this stream is invalid, or is of another release of Gaggle: upgrade the server, or rebuild the client",
            );
            let _ = write(&mut send, &FeedFrame::Ended(refusal)).await;
            return;
        }
        Err(_) => return,
    };
    let (frames, mut waiting) = mpsc::channel(FEED_FRAMES_WAITING_MAX);
    let frames = multiplexer.sink(send.id().index(), frames);
    let multiplexer_ended = frames.broken();
    if shared.client_events.send(Event::FeedOpened { client, feed, opened, frames }).await.is_err() {
        return;
    }
    let stopped = send.stopped();
    tokio::select! {
        () = write_feed(shared, feed, &mut send, &mut waiting) => {}
        _ = stopped => {}
        () = multiplexer_ended => {}
        // The client may end its side of the stream, but must not send anything.
        () = broken(&mut recv) => {}
    }
    let _ = send.finish();
    let _ = shared.client_events.send(Event::Input(Input::FeedClosed { feed })).await;
}

/// Writes frames until the driver or the client ends the feed, or a write times out. A slow reader delays only this
/// stream.
async fn write_feed(
    shared: &Shared,
    feed: FeedId,
    send: &mut (impl AsyncWrite + Unpin),
    waiting: &mut mpsc::Receiver<FeedFrame>,
) {
    while let Some(frame) = waiting.recv().await {
        let last = matches!(frame, FeedFrame::Ended(_));
        if write(send, &frame).await.is_none() || last {
            return;
        }
        if shared.client_events.send(Event::Input(Input::FeedWritten { feed })).await.is_err() {
            return;
        }
    }
}

async fn write(send: &mut (impl AsyncWrite + Unpin), message: &FeedFrame) -> Option<()> {
    match frame::encode(message) {
        Ok(bytes) => timeout(limits::FEED_FRAME_TIMEOUT, send.write_all(&bytes)).await.ok()?.ok(),
        Err(error) => {
            tracing::error!(%error, "a feed's frame cannot be sent");
            None
        }
    }
}

/// Returns when the client resets its side of a feed, or sends something.
async fn broken(recv: &mut RecvStream) {
    if let Ok(None) = recv.read(&mut [0]).await {
        std::future::pending::<()>().await;
    }
}

#[cfg(test)]
mod tests;
