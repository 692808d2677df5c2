//! Incoming connections, and the messages of other processes.
//!
//! The sender of a message is the key that its connection has proved, never a field in the message (P10). Only the
//! newest connection of a process is read, so that an old message never arrives after a newer one. The exception is a
//! clone: a connection from another address does not replace an open one from the address in the topology.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::{Arc, Mutex, PoisonError};

use quinn::RecvStream;
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::clients;
use super::links::{check_hello, lane_byte};
use super::shared::Shared;
use crate::runtime::event::Event;
use gaggle_base::id::ProcessId;
use gaggle_base::limits;
use gaggle_engine::mesh::damage::Upkeep;
use gaggle_engine::mesh::io::Input;
use gaggle_engine::wire::frame;
use gaggle_engine::wire::heartbeat::Heartbeat;
use gaggle_engine::wire::peer::{Lane, PeerHello, PeerMessage};
use gaggle_net::{Alpn, CloseCode, FrameReader, FrameWriter, Link, ReadError};

/// Accepts connections until the endpoint is closed or the process ends.
pub(crate) async fn accept_all(shared: Arc<Shared>) {
    let readers = Arc::new(Readers::default());
    loop {
        let link = tokio::select! {
            () = shared.cancel.cancelled() => return,
            link = shared.endpoint.accept() => link,
        };
        let Some(link) = link else { return };
        drop(shared.tasks.spawn(serve(Arc::clone(&shared), Arc::clone(&readers), link)));
    }
}

async fn serve(shared: Arc<Shared>, readers: Arc<Readers>, link: Link) {
    tokio::select! {
        // Poll the key watcher first, because the connection's privileges are looked up only once, at its start.
        biased;
        () = shared.close_with_key(&link) => {}
        () = async {
            match link.alpn() {
                Alpn::Client => clients::serve(&shared, &link).await,
                Alpn::Peer if link.carries_files() => shared.serve_files(&link).await,
                Alpn::Peer => read_peer(&shared, &readers, &link).await,
            }
        } => {}
    }
    if link.alpn() == Alpn::Client {
        shared.cancel.run_until_cancelled(link.drained()).await;
    }
}

/// The current reader of each process's messages. A newer connection replaces it, and waits until it has stopped.
#[derive(Debug, Default)]
struct Readers(Mutex<BTreeMap<ProcessId, Reader>>);

#[derive(Debug, Clone, Default)]
struct Reader {
    /// Held while reading.
    lock: Arc<AsyncMutex<()>>,
    /// Cancelled when a newer connection takes over.
    replaced: CancellationToken,
    /// Cancelled when its connection is no longer read. `None` if that is not from the address in the topology.
    original_ended: Option<CancellationToken>,
}

impl Readers {
    /// Makes a connection the current one. For a clone, fails with a token that is cancelled when the original ends.
    fn replace(&self, of: ProcessId, original_ended: Option<CancellationToken>) -> Result<Reader, CancellationToken> {
        let mut readers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let reader = readers.entry(of).or_default();
        if let Some(open) = reader.original_ended.as_ref().filter(|ended| !ended.is_cancelled())
            && original_ended.is_none()
        {
            return Err(open.clone());
        }
        reader.original_ended = original_ended;
        reader.replaced.cancel();
        reader.replaced = CancellationToken::new();
        Ok(reader.clone())
    }
}

/// Reads the messages of one process on one connection.
async fn read_peer(shared: &Shared, readers: &Readers, link: &Link) {
    let Some(from) = link.peer_key().and_then(|key| shared.process_of(&key)) else {
        tracing::debug!(addr = %link.remote_addr(), "rejected a connection: no process in the topology has its key");
        return link.close(CloseCode::WrongIdentity, "no process of this cluster has this key");
    };
    link.widen();
    let hello = tokio::select! {
        () = shared.cancel.cancelled() => return,
        hello = timeout(limits::CONNECT_TIMEOUT, exchange_hello(shared, link)) => hello,
    };
    let (hello, control) = match hello {
        Ok(Ok(hello)) => hello,
        Ok(Err(reason)) => return tracing::debug!(peer = %from, %reason, "rejected a connection"),
        Err(_) => return link.close(CloseCode::BadFrame, "no Hello message"),
    };
    let ended = CancellationToken::new();
    let _end = ended.clone().drop_guard();
    let is_its_address = |addr| gaggle_net::nat::candidates(addr).any(|one| one == link.remote_addr());
    let is_original = shared.topology.process(from).is_some_and(|process| is_its_address(process.addr));
    let reader = match readers.replace(from, is_original.then_some(ended)) {
        Ok(reader) => reader,
        Err(original_ended) => {
            original_ended.run_until_cancelled(report_clone(shared, from, hello.boot_id, link)).await;
            // If the process has only moved, its next connection is read.
            return link.close(CloseCode::Replaced, "");
        }
    };
    let _reading = reader.lock.lock().await;
    if reader.replaced.is_cancelled() {
        return;
    }
    if shared.events.send(Event::PeerArrived { peer: from, boot_id: hello.boot_id }).await.is_err() {
        return;
    }
    let reason = tokio::select! {
        () = shared.cancel.cancelled() => None,
        () = reader.replaced.cancelled() => Some((CloseCode::Replaced, String::new())),
        ended = read_lane(shared, from, control) => ended,
        ended = read_bulk_lane(shared, from, link) => ended,
        ended = read_heartbeats(shared, from, link) => ended,
        ended = read_pulses(shared, from, hello.boot_id, link) => ended,
    };
    if let Some((code, reason)) = reason {
        tracing::debug!(peer = %from, %code, reason, "closing a connection");
        link.close(code, &reason);
    }
}

/// Reports a clone's heartbeats for the alarm, until its connection ends. Nothing else that it sends is read.
async fn report_clone(shared: &Shared, from: ProcessId, boot_id: u64, link: &Link) -> Option<()> {
    let mut pulses = shared.endpoint.pulses(link)?;
    loop {
        tokio::select! {
            heartbeat = link.read_datagram() => heartbeat.ok().map(drop)?,
            pulse = pulses.recv() => pulse.map(drop)?,
        }
        shared.events.send(Event::Input(Input::Upkeep(Upkeep::CloneHeard(from, boot_id)))).await.ok()?;
    }
}

/// Why a connection is to be closed. `None` if it, or this process, has ended.
type Ended = Option<(CloseCode, String)>;

/// Reads `Hello` on the control lane, and sends ours on a stream in the other direction.
async fn exchange_hello(
    shared: &Shared,
    link: &Link,
) -> Result<(PeerHello, FrameReader<RecvStream>), Box<dyn Error + Send + Sync>> {
    let mut stream = link.accept_uni().await?;
    if read_lane_byte(&mut stream).await != Some(Lane::Control) {
        link.close(CloseCode::BadFrame, "the first stream must be the control lane");
        return Err("no control lane".into());
    }
    let mut control = FrameReader::new(stream);
    let hello: PeerHello = control.read_within(limits::CONNECT_TIMEOUT).await?;
    if let Err((code, reason)) = check_hello(&hello, &shared.hello) {
        link.close(code, &reason);
        return Err(reason.into());
    }
    let back = link.open_uni().await?;
    let (answer, writer) = FrameWriter::new(back, 1);
    answer.try_send(&shared.hello)?;
    drop(answer);
    writer.run().await?;
    Ok((hello, control))
}

/// The lane that a stream claims to be.
async fn read_lane_byte(stream: &mut RecvStream) -> Option<Lane> {
    let mut first = [0];
    timeout(limits::STREAM_TIMEOUT, stream.read_exact(&mut first)).await.ok()?.ok()?;
    [Lane::Control, Lane::Bulk].into_iter().find(|lane| lane_byte(*lane) == first[0])
}

/// Waits for the bulk lane, and reads it.
async fn read_bulk_lane(shared: &Shared, from: ProcessId, link: &Link) -> Ended {
    let mut stream = link.accept_uni().await.ok()?;
    if read_lane_byte(&mut stream).await != Some(Lane::Bulk) {
        return Some((CloseCode::BadFrame, "the second stream must be the bulk lane".to_owned()));
    }
    read_lane(shared, from, FrameReader::new(stream)).await
}

/// Reads a lane until it ends. While the driver's queue is full, this waits, and so does the sender.
async fn read_lane(shared: &Shared, from: ProcessId, mut lane: FrameReader<RecvStream>) -> Ended {
    loop {
        match lane.read::<PeerMessage>().await {
            // Reject the message, as an older build that cannot decode it would.
            Ok(Some(message)) if !shared.hello.versions.knows(message.since()) => {
                return Some((CloseCode::BadFrame, "the message is newer than the negotiated version".to_owned()));
            }
            Ok(Some(message)) => shared.events.send(Event::Input(Input::Peer { from, message })).await.ok()?,
            // The sender is shutting down, but its other lane may still have messages.
            Ok(None) => std::future::pending().await,
            Err(ReadError::Frame(error)) => return Some((CloseCode::BadFrame, error.to_string())),
            Err(ReadError::Truncated | ReadError::Closed(_) | ReadError::Timeout(_)) => return None,
        }
    }
}

/// Reads heartbeats until the connection ends.
async fn read_heartbeats(shared: &Shared, from: ProcessId, link: &Link) -> Ended {
    loop {
        let bytes = link.read_datagram().await.ok()?;
        if bytes.len() > limits::HEARTBEAT_BYTES_MAX {
            return Some((CloseCode::BadFrame, "the heartbeat exceeds the size limit".to_owned()));
        }
        match frame::decode_body::<Heartbeat>(&bytes) {
            Ok(heartbeat) => shared.events.send(Event::Input(Input::Heartbeat { from, heartbeat })).await.ok()?,
            Err(error) => return Some((CloseCode::BadFrame, error.to_string())),
        }
    }
}

/// Reads pulses until this process ends.
async fn read_pulses(shared: &Shared, from: ProcessId, boot_id: u64, link: &Link) -> Ended {
    let mut pulses = shared.endpoint.pulses(link)?;
    loop {
        let pulse = pulses.recv().await?;
        shared.events.send(Event::Input(Input::Pulse { from, boot_id, pulse })).await.ok()?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clone_replaces_its_original_only_after_that_has_gone() {
        let readers = Readers::default();
        let id = "W1".parse().unwrap();
        let ended = CancellationToken::new();
        let clone = readers.replace(id, None).unwrap();
        let original = readers.replace(id, Some(CancellationToken::new())).unwrap();
        let restarted = readers.replace(id, Some(ended.clone())).unwrap();
        let waiting = readers.replace(id, None).unwrap_err();
        assert_eq!([clone, original, restarted].map(|reader| reader.replaced.is_cancelled()), [true, true, false]);
        ended.cancel();
        assert!(waiting.is_cancelled() && readers.replace(id, None).is_ok());
    }
}
