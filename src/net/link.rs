//! An open connection, and the key that the other side has proved.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use quinn::crypto::rustls::HandshakeData;
use quinn::{RecvStream, SendDatagramError, SendStream};
use tokio::time::{sleep, timeout};

use crate::close::{CloseCode, CloseReason};
use crate::memory::{Meter, MeteredStream, Usage};
use crate::places::Place;
use gaggle_base::id::PublicKey;
use gaggle_base::{convert, limits};
use gaggle_protocol::wire::ALPN_FILES;
use gaggle_protocol::wire::{ALPN_CLIENT, ALPN_PEER};

/// The protocol that was agreed on in the handshake.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Alpn {
    /// Between processes. Both sides have proved a key.
    Peer,
    /// Between a client and a process. The client may be anonymous.
    Client,
}

impl Alpn {
    /// The name in the handshake.
    pub const fn name(self) -> &'static [u8] {
        match self {
            Self::Peer => ALPN_PEER,
            Self::Client => ALPN_CLIENT,
        }
    }
}

/// Why a datagram was not sent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DatagramError {
    /// The datagram exceeds the size limit, which is a bug in the sender.
    #[error("a datagram of {length} bytes exceeds the limit of {max}")]
    TooLong {
        /// Its length in bytes.
        length: usize,
        /// The limit, which may depend on the network.
        max: usize,
    },
    /// The other side does not accept datagrams.
    #[error("the peer does not accept datagrams")]
    Unsupported,
    /// The connection is closed.
    #[error("the connection is closed: {0}")]
    Closed(CloseReason),
}

/// QUIC keeps a closed connection for three probe timeouts, each of up to ten round trips.
const DRAIN_ROUND_TRIPS: u32 = 30;
/// The limit of retired connection ids. A well-behaved client retires one when its address changes.
const RETIRED_IDS_MAX: u64 = 1_000;
/// The most frames that may stay buffered while nothing is read between two checks. The receive window holds fewer
/// full-sized frames than this.
const STALLED_FRAMES_MAX: usize = 256;
/// The interval at which a client's connection is checked for these limits.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Why a stream was not opened.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The other side has not allowed one more stream within [`limits::STREAM_TIMEOUT`].
    #[error("no stream could be opened within {:?}", limits::STREAM_TIMEOUT)]
    Timeout,
    /// The connection is closed.
    #[error("the connection is closed: {0}")]
    Closed(#[from] CloseReason),
}

/// An open connection. Clones share it. It stays open until it is closed, or the last clone and stream are dropped.
#[derive(Debug, Clone)]
pub struct Link {
    meter: Arc<Meter>,
    alpn: Alpn,
    peer_key: Option<PublicKey>,
    /// The slot that a client's connection occupies in the connection limit.
    place: Option<Arc<Place<IpAddr>>>,
}

impl Link {
    pub(super) fn new(meter: Arc<Meter>, alpn: Alpn, peer_key: Option<PublicKey>) -> Self {
        Self { meter, alpn, peer_key, place: None }
    }

    pub(crate) fn with_place(mut self, place: Place<IpAddr>) -> Self {
        self.place = Some(Arc::new(place));
        self
    }

    pub(super) fn connection(&self) -> &quinn::Connection {
        &self.meter.connection
    }

    /// The agreed protocol.
    pub fn alpn(&self) -> Alpn {
        self.alpn
    }

    /// Whether this connection between processes speaks the file protocol.
    pub fn carries_files(&self) -> bool {
        let data = self.meter.connection.handshake_data().and_then(|data| data.downcast::<HandshakeData>().ok());
        data.is_some_and(|data| data.protocol.as_deref() == Some(ALPN_FILES))
    }

    /// The key that the other side has proved. An anonymous client has none.
    pub fn peer_key(&self) -> Option<PublicKey> {
        self.peer_key
    }

    /// The address of the other side. It may change.
    pub fn remote_addr(&self) -> SocketAddr {
        let addr = self.meter.connection.remote_address();
        SocketAddr::new(addr.ip().to_canonical(), addr.port())
    }

    /// The network whose limits this client counts against. It comes from the address of the handshake, because a later
    /// address may be forged.
    pub fn network(&self) -> IpAddr {
        self.place.as_ref().map_or_else(|| convert::network(self.remote_addr().ip()), |place| *place.user())
    }

    /// Waits for as long as QUIC keeps this connection's state after it closes. The peer can stretch that to hours by
    /// acknowledging late, so the connection must keep its slot until then.
    pub async fn drained(&self) {
        sleep(self.meter.connection.rtt().saturating_mul(DRAIN_ROUND_TRIPS)).await;
    }

    /// Returns, with the reason, when the other side makes quinn keep memory for too long, or without a limit.
    pub async fn wastes_memory(&self) -> &'static str {
        let mut before = (0, 0);
        loop {
            sleep(CHECK_INTERVAL).await;
            // quinn queues a new id for each one that is retired, without a limit.
            if self.meter.connection.stats().frame_rx.retire_connection_id >= RETIRED_IDS_MAX {
                return "too many connection ids were retired";
            }
            let (read, waiting) = self.meter.frames();
            if read == before.0 && waiting.min(before.1) > STALLED_FRAMES_MAX {
                return "data has waited behind a gap for too long";
            }
            before = (read, waiting);
        }
    }

    /// The account of the memory that this connection uses.
    pub fn usage(&self) -> Arc<Usage> {
        Arc::clone(&self.meter.usage)
    }

    /// Wraps a stream so that reading from it reduces the connection's usage. Frames of unwrapped streams stay charged.
    pub fn metered(&self, stream: RecvStream) -> MeteredStream {
        MeteredStream { stream, usage: self.usage() }
    }

    /// Limits the unacknowledged bytes, which the connection must buffer until the peer has received them.
    pub fn limit_sent(&self, bytes: u64) {
        self.meter.connection.set_send_window(bytes);
    }

    /// Trusts the peer as a process of the cluster: enlarges the receive window, and stops charging it for memory.
    pub fn widen(&self) {
        self.meter.usage.on_process();
        self.meter.connection.set_receive_window(super::transport::RECEIVE_WINDOW_BYTES.into());
    }

    /// Lets the other side have `count` bidirectional streams open at a time.
    pub fn allow_streams(&self, count: usize) {
        self.meter.connection.set_max_concurrent_bi_streams(u32::try_from(count).unwrap_or(u32::MAX).into());
    }

    /// Opens a bidirectional stream. The other side sees it when the first bytes arrive.
    pub async fn open_bi(&self) -> Result<(SendStream, RecvStream), OpenError> {
        match timeout(limits::STREAM_TIMEOUT, self.meter.connection.open_bi()).await {
            Ok(opened) => opened.map_err(|error| OpenError::Closed(error.into())),
            Err(_) => Err(OpenError::Timeout),
        }
    }

    /// Opens a unidirectional stream.
    pub async fn open_uni(&self) -> Result<SendStream, OpenError> {
        match timeout(limits::STREAM_TIMEOUT, self.meter.connection.open_uni()).await {
            Ok(opened) => opened.map_err(|error| OpenError::Closed(error.into())),
            Err(_) => Err(OpenError::Timeout),
        }
    }

    /// The next bidirectional stream that the other side opens. Cancel-safe.
    pub async fn accept_bi(&self) -> Result<(SendStream, RecvStream), CloseReason> {
        self.meter.connection.accept_bi().await.map_err(CloseReason::from)
    }

    /// The next unidirectional stream that the other side opens. Cancel-safe.
    pub async fn accept_uni(&self) -> Result<RecvStream, CloseReason> {
        self.meter.connection.accept_uni().await.map_err(CloseReason::from)
    }

    /// Sends a heartbeat of at most [`limits::HEARTBEAT_BYTES_MAX`] bytes, without waiting. If the buffer is full, the
    /// oldest unsent one is dropped.
    pub fn send_datagram(&self, bytes: Vec<u8>) -> Result<(), DatagramError> {
        let length = bytes.len();
        let fits = self.meter.connection.max_datagram_size().unwrap_or(limits::HEARTBEAT_BYTES_MAX);
        let max = fits.min(limits::HEARTBEAT_BYTES_MAX);
        if length > max {
            return Err(DatagramError::TooLong { length, max });
        }
        self.meter.connection.send_datagram(bytes.into()).map_err(|error| match error {
            SendDatagramError::UnsupportedByPeer | SendDatagramError::Disabled => DatagramError::Unsupported,
            SendDatagramError::TooLarge => DatagramError::TooLong { length, max },
            SendDatagramError::ConnectionLost(error) => DatagramError::Closed(error.into()),
        })
    }

    /// The next datagram. Cancel-safe. Check its length before decoding.
    pub async fn read_datagram(&self) -> Result<Vec<u8>, CloseReason> {
        self.meter.connection.read_datagram().await.map(Vec::from).map_err(CloseReason::from)
    }

    /// Closes the connection at once. Data that was not sent yet is dropped.
    pub fn close(&self, code: CloseCode, reason: &str) {
        self.meter.connection.close(code.into(), reason.as_bytes());
    }

    /// Waits until the connection is closed, and returns the reason.
    pub async fn closed(&self) -> CloseReason {
        self.meter.connection.closed().await.into()
    }

    /// The reason, if the connection is closed.
    pub fn close_reason(&self) -> Option<CloseReason> {
        self.meter.connection.close_reason().map(CloseReason::from)
    }
}
