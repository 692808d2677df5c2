//! How a session's frames reach an engine: over QUIC, or through pipes to an engine in the same process.

use tokio::io::DuplexStream;
use tokio::sync::mpsc;

use gaggle_base::id::{ProcessId, PublicKey};
use gaggle_net::{CloseCode, Link};

/// The bytes that a pipe holds in each direction.
const PIPE_BYTES: usize = 64 << 10;
/// The connections, or streams, that wait for the engine to accept them. Further callers wait.
const BACKLOG: usize = 16;

/// An engine in this process.
#[derive(Debug, Clone)]
pub struct MemoryBackend {
    pub(super) process: ProcessId,
    connections: mpsc::Sender<MemoryConnection>,
}

/// The engine's end of a connection. Its pipes carry the same frames as QUIC streams do.
#[derive(Debug)]
pub struct MemoryConnection {
    /// The key of the client's identity.
    pub key: Option<PublicKey>,
    /// Requests and responses.
    pub requests: DuplexStream,
    /// One pipe for each stream that the client opens.
    pub streams: mpsc::Receiver<DuplexStream>,
}

impl MemoryBackend {
    /// The backend of a process, and the connections that its engine must serve.
    pub fn new(process: ProcessId) -> (Self, mpsc::Receiver<MemoryConnection>) {
        let (connections, accepted) = mpsc::channel(BACKLOG);
        (Self { process, connections }, accepted)
    }

    /// Returns the connection and its pipe for requests; `None` if the engine has stopped.
    pub(super) async fn connect(&self, key: Option<PublicKey>) -> Option<(Transport, DuplexStream)> {
        let (ours, requests) = tokio::io::duplex(PIPE_BYTES);
        let (opener, streams) = mpsc::channel(BACKLOG);
        self.connections.send(MemoryConnection { key, requests, streams }).await.ok()?;
        Some((Transport::Memory(opener), ours))
    }
}

/// An open connection.
#[derive(Debug, Clone)]
pub(super) enum Transport {
    Quic(Link),
    Memory(mpsc::Sender<DuplexStream>),
}

impl Transport {
    /// Pipes close when they are dropped, and carry no reason.
    pub(super) fn close(&self, code: CloseCode, reason: &str) {
        if let Self::Quic(link) = self {
            link.close(code, reason);
        }
    }
}

/// Opens a stream of a connection in memory.
pub(super) async fn open_pipe(opener: &mpsc::Sender<DuplexStream>) -> Option<DuplexStream> {
    let (ours, theirs) = tokio::io::duplex(PIPE_BYTES);
    opener.send(theirs).await.ok().map(|()| ours)
}
