//! Connections of clients in the same process. They are trusted to name their key, and have no limits on memory.

use std::net::Ipv4Addr;
use std::sync::Arc;

use tokio::io::{AsyncReadExt, DuplexStream, split};
use tokio::sync::mpsc;

use super::{ClientFrame, FEED_FRAMES_WAITING_MAX, read_requests, write_feed};
use crate::runtime::event::Event;
use crate::runtime::multiplex::FeedSink;
use crate::runtime::network::shared::Shared;
use gaggle_base::id::ClientId;
use gaggle_base::limits;
use gaggle_client::MemoryConnection;
use gaggle_engine::mesh::io::Input;
use gaggle_net::{FrameReader, FrameWriter};

/// Serves every connection that arrives.
pub(in crate::runtime) async fn accept_all(shared: Arc<Shared>, mut connections: mpsc::Receiver<MemoryConnection>) {
    while let Some(connection) = connections.recv().await {
        shared.tasks.spawn(shared.cancel.clone().run_until_cancelled_owned(serve(Arc::clone(&shared), connection)));
    }
}

async fn serve(shared: Arc<Shared>, MemoryConnection { key, requests, mut streams }: MemoryConnection) -> Option<()> {
    let (receive, send) = split(requests);
    let mut reader = FrameReader::with_max(receive, limits::REQUEST_FRAME_BYTES_MAX);
    let ClientFrame::Hello { versions } = reader.read().await.ok()?? else { return None };
    let version = shared.hello.versions.common(versions)?;
    let (frames, writer) = FrameWriter::new(send, limits::CLIENT_FRAMES_WAITING_MAX);
    frames.try_send(&shared.greeting()).ok()?;
    let client = shared.next_client();
    let rank = shared.rank_of(key.as_ref());
    let addr = Ipv4Addr::LOCALHOST.into();
    let opened = Event::ClientOpened { client, key, rank, addr, version, frames, usage: Arc::default() };
    shared.client_events.send(opened).await.ok()?;
    let accept_streams = async {
        while let Some(pipe) = streams.recv().await {
            let serving = serve_stream(Arc::clone(&shared), client, pipe);
            shared.tasks.spawn(shared.cancel.clone().run_until_cancelled_owned(serving));
        }
    };
    tokio::select! {
        _ = read_requests(&shared, client, reader) => {}
        _ = writer.run() => {}
        () = accept_streams => {}
    }
    shared.client_events.send(Event::Input(Input::ClientClosed { client })).await.ok()
}

async fn serve_stream(shared: Arc<Shared>, client: ClientId, pipe: DuplexStream) -> Option<()> {
    let (mut receive, mut send) = split(pipe);
    let feed = shared.next_feed();
    let opened = match FrameReader::new(&mut receive).read().await {
        Ok(Some(ClientFrame::Subscribe { key, kind, token, since })) => {
            Input::StreamOpened { client, feed, key, kind, token, since }
        }
        Ok(_) | Err(_) => return None,
    };
    let (frames, mut waiting) = mpsc::channel(FEED_FRAMES_WAITING_MAX);
    shared
        .client_events
        .send(Event::FeedOpened { client, feed, opened, frames: FeedSink::direct(frames) })
        .await
        .ok()?;
    tokio::select! {
        () = write_feed(&shared, feed, &mut send, &mut waiting) => {}
        // The client sends nothing more, so this is the end of the pipe.
        _ = receive.read_u8() => {}
    }
    shared.client_events.send(Event::Input(Input::FeedClosed { feed })).await.ok()
}
