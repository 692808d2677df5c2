//! QUIC endpoints. A process's endpoint accepts and opens connections; a client's opens them for any number of users.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use quinn::{
    AsyncUdpSocket, ClientConfig, ConnectError, Connection, ConnectionError, Endpoint, EndpointConfig, ServerConfig,
    TransportConfig,
};
use quinn_proto::HashedConnectionIdGenerator;
use tokio::sync::{Mutex, Notify, mpsc};
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use crate::accept::{accept_all, proved_key};
use crate::close::{CloseCode, CloseReason};
use crate::datagrams::SingleDatagrams;
use crate::dial_queue::DialQueues;
use crate::identity::Identity;
use crate::link::{Alpn, Link};
use crate::memory::Meter;
use crate::pulses::{PulseReaders, PulseSender};
use crate::socket::{self, BindError};
use crate::{nat, tls, transport};
use gaggle_base::id::PublicKey;
use gaggle_base::limits;
use gaggle_protocol::wire::ALPN_FILES;
use gaggle_protocol::wire::heartbeat::Pulse;

/// Established connections that wait for [`NodeEndpoint::accept`].
const ACCEPTED_WAITING_MAX: usize = 256;
/// Bytes of further packets that may wait with connection attempts that are not accepted yet: for one, and for all.
const ATTEMPT_BYTES_MAX: (u64, u64) = (16 << 10, 4 << 20);
/// Labels of secrets that are derived from the process's key.
const CONNECTION_IDS: &str = "quic connection ids";
const RESETS: &str = "quic stateless resets";
const RETRIES: &str = "quic retry tokens";

/// Why no connection was made.
#[derive(Debug, thiserror::Error)]
pub enum DialError {
    /// There was no response in time.
    #[error("{addr} does not answer")]
    Timeout {
        /// The address.
        addr: SocketAddr,
    },
    /// The other side has another key, or has proved none.
    #[error("{addr} does not have the expected key: {why}")]
    WrongIdentity {
        /// The address.
        addr: SocketAddr,
        /// The error from TLS.
        why: String,
    },
    /// The other side speaks another protocol or version.
    #[error("{addr} uses an incompatible protocol: {why}")]
    Version {
        /// The address.
        addr: SocketAddr,
        /// The error from TLS or QUIC.
        why: String,
    },
    /// The other side has too many connections.
    #[error("{addr} is busy")]
    Busy {
        /// The address.
        addr: SocketAddr,
    },
    /// The other side closed the connection during the handshake.
    #[error("{addr} refused the connection: {reason}")]
    Refused {
        /// The address.
        addr: SocketAddr,
        /// The reason.
        reason: CloseReason,
    },
    /// This endpoint is closed, or cannot use the address or the key.
    #[error("cannot connect to {addr}: {why}")]
    Local {
        /// The address.
        addr: SocketAddr,
        /// The cause.
        why: String,
    },
}

/// The endpoint of a process. Clones share it. It accepts connections until the last clone is dropped.
#[derive(Debug, Clone)]
pub struct NodeEndpoint {
    endpoint: Endpoint,
    socket: Arc<dyn AsyncUdpSocket>,
    pulses: Arc<PulseReaders>,
    identity: Identity,
    accepted: Arc<Mutex<mpsc::Receiver<Link>>>,
    expected: Arc<OnceLock<BTreeSet<SocketAddr>>>,
    _acceptor: Arc<AbortOnDropHandle<()>>,
}

impl NodeEndpoint {
    /// Opens an endpoint for processes and clients. Needs a tokio runtime.
    pub fn bind(addr: SocketAddr, identity: Identity) -> Result<Self, BindError> {
        Self::over(socket::bind(addr)?, identity)
    }

    /// As [`Self::bind`], on an open socket, which may be a simulated one.
    pub fn over(socket: Arc<dyn AsyncUdpSocket>, identity: Identity) -> Result<Self, BindError> {
        let server = server_config(&identity).map_err(|error| BindError::Tls(error.to_string()))?;
        let arrived = Arc::new(Notify::new());
        let pulses = Arc::new(PulseReaders::default());
        let wrapped = SingleDatagrams::new(Arc::clone(&socket), Arc::clone(&arrived), Arc::clone(&pulses))
            .map_err(|source| socket::refusal(&*socket, source))?;
        let endpoint = socket::endpoint(Arc::new(wrapped), endpoint_config(&identity), Some(server.clone()))?;
        let (sender, accepted) = mpsc::channel(ACCEPTED_WAITING_MAX);
        let expected = Arc::new(OnceLock::new());
        let accepting = accept_all(endpoint.clone(), server, arrived, sender, Arc::clone(&expected));
        #[expect(clippy::disallowed_methods, reason = "the handle stops it with the endpoint")]
        let acceptor = AbortOnDropHandle::new(tokio::spawn(accepting));
        Ok(Self {
            endpoint,
            socket,
            pulses,
            identity,
            accepted: Arc::new(Mutex::new(accepted)),
            expected,
            _acceptor: Arc::new(acceptor),
        })
    }

    /// Its address.
    pub fn local_addr(&self) -> Option<SocketAddr> {
        self.endpoint.local_addr().ok()
    }

    /// The key of this process.
    pub fn public_key(&self) -> PublicKey {
        self.identity.public_key()
    }

    /// The addresses of other processes. Their connections are accepted even when clients are refused. Only the first
    /// call counts.
    pub fn expect_peers(&self, addrs: impl IntoIterator<Item = SocketAddr>) {
        self.expected.get_or_init(|| addrs.into_iter().flat_map(nat::candidates).collect());
    }

    /// The next connection, or `None` if the endpoint is closed. The caller decides what its key may do. Cancel-safe.
    pub async fn accept(&self) -> Option<Link> {
        self.accepted.lock().await.recv().await
    }

    /// Connects to another process, which must have the pinned key.
    pub async fn dial_peer(&self, addr: SocketAddr, pinned: PublicKey) -> Result<Link, DialError> {
        dial(&self.endpoint, addr, Alpn::Peer, Some(pinned), Some(&self.identity)).await
    }

    /// The sender of pulses for a connection that this endpoint has opened.
    pub fn pulse_sender(&self, link: &Link) -> Option<PulseSender> {
        PulseSender::new(Arc::clone(&self.socket), link.connection())
    }

    /// The pulses of a connection that this endpoint has accepted.
    pub fn pulses(&self, link: &Link) -> Option<mpsc::Receiver<Pulse>> {
        self.pulses.subscribe(link.connection())
    }

    /// Closes all connections, and accepts no more.
    pub fn close(&self, code: CloseCode, reason: &str) {
        self.endpoint.close(code.into(), reason.as_bytes());
    }

    /// Waits up to `wait` until the peers know that their connections are closed.
    pub async fn wait_closed(&self, wait: Duration) {
        // Peers that do not respond will notice by a reset or an idle timeout.
        let _ = timeout(wait, self.endpoint.wait_idle()).await;
    }
}

/// A client's QUIC endpoint: one UDP socket for any number of connections. Clones share it.
#[derive(Debug, Clone)]
pub struct ClientEndpoint {
    endpoint: Endpoint,
    queues: DialQueues,
}

impl ClientEndpoint {
    /// Opens an endpoint for IPv6 and IPv4, or only for IPv4 if the machine has no IPv6. Needs a tokio runtime.
    pub fn bind() -> Result<Self, BindError> {
        let both = SocketAddr::new(IpAddr::V6(Ipv6Addr::UNSPECIFIED), 0);
        Self::bind_at(both).or_else(|_| Self::bind_at(SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0)))
    }

    /// Opens an endpoint at this address.
    pub fn bind_at(addr: SocketAddr) -> Result<Self, BindError> {
        Self::over(socket::bind(addr)?)
    }

    /// Opens an endpoint on an open socket, which may be a simulated one.
    pub fn over(socket: Arc<dyn AsyncUdpSocket>) -> Result<Self, BindError> {
        Ok(Self { endpoint: socket::endpoint(socket, EndpointConfig::default(), None)?, queues: DialQueues::default() })
    }

    /// Connects to a process, as `identity` or anonymously. If a key is pinned, the process must have it.
    pub async fn dial(
        &self,
        addr: SocketAddr,
        pinned: Option<PublicKey>,
        identity: Option<&Identity>,
    ) -> Result<Link, DialError> {
        dial(&self.endpoint, addr, Alpn::Client, pinned, identity).await
    }

    /// As [`Self::dial`], but waits while this endpoint has many handshakes with that address.
    pub async fn dial_queued(
        &self,
        addr: SocketAddr,
        pinned: PublicKey,
        identity: Option<&Identity>,
    ) -> Result<Link, DialError> {
        let Ok(Ok(_permit)) = timeout(limits::CONNECT_TIMEOUT, self.queues.enqueue(addr)).await else {
            return Err(DialError::Timeout { addr });
        };
        self.dial(addr, Some(pinned), identity).await
    }

    /// Connects to a process for the file protocol, with the key of a process.
    pub async fn dial_files(&self, addr: SocketAddr, pinned: PublicKey, own: &Identity) -> Result<Link, DialError> {
        let here = |error: tls::ConfigError| DialError::Local { addr, why: error.to_string() };
        let key = own.certified().map_err(|error| here(error.into()))?;
        let crypto = tls::dialing_as(ALPN_FILES, Some(pinned), Some(key)).map_err(here)?;
        let connection = connect(&self.endpoint, addr, crypto, transport::files()).await?;
        Ok(Link::new(Meter::new(connection), Alpn::Peer, Some(pinned)))
    }

    /// Closes all connections.
    pub fn close(&self, code: CloseCode, reason: &str) {
        self.endpoint.close(code.into(), reason.as_bytes());
    }

    /// Waits up to `wait` until the servers know that their connections are closed.
    pub async fn wait_closed(&self, wait: Duration) {
        // Servers that do not respond will notice by an idle timeout.
        let _ = timeout(wait, self.endpoint.wait_idle()).await;
    }
}

/// The secrets for connection ids and stateless resets are the same after a restart. So a restarted process can reset
/// the connections that it no longer knows, and the other sides reconnect at once, without waiting for the idle
/// timeout.
fn endpoint_config(identity: &Identity) -> EndpointConfig {
    let resets = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &identity.derive(RESETS));
    let mut config = EndpointConfig::new(Arc::new(resets));
    let [a, b, c, d, e, f, g, h, ..] = identity.derive(CONNECTION_IDS);
    let ids = u64::from_be_bytes([a, b, c, d, e, f, g, h]);
    config.cid_generator(move || Box::new(HashedConnectionIdGenerator::from_key(ids)));
    config
}

fn server_config(identity: &Identity) -> Result<ServerConfig, tls::ConfigError> {
    let key = identity.certified()?;
    let tokens = ring::hkdf::Salt::new(ring::hkdf::HKDF_SHA256, &[]).extract(&identity.derive(RETRIES));
    let mut config = ServerConfig::new(Arc::new(tls::accepting(key)?), Arc::new(tokens));
    config.incoming_buffer_size(ATTEMPT_BYTES_MAX.0).incoming_buffer_size_total(ATTEMPT_BYTES_MAX.1);
    Ok(config)
}

async fn dial(
    endpoint: &Endpoint,
    addr: SocketAddr,
    alpn: Alpn,
    pinned: Option<PublicKey>,
    identity: Option<&Identity>,
) -> Result<Link, DialError> {
    let here = |error: tls::ConfigError| DialError::Local { addr, why: error.to_string() };
    let key = identity.map(Identity::certified).transpose().map_err(|error| here(error.into()))?;
    let crypto = tls::dialing(alpn, pinned, key).map_err(here)?;
    let transport = match alpn {
        Alpn::Peer => transport::peer(),
        Alpn::Client => transport::client(),
    };
    let connection = connect(endpoint, addr, crypto, transport).await?;
    let peer_key = proved_key(&connection);
    Ok(Link::new(Meter::new(connection), alpn, peer_key))
}

/// Opens a QUIC connection with this configuration.
pub async fn connect(
    endpoint: &Endpoint,
    addr: SocketAddr,
    crypto: quinn::crypto::rustls::QuicClientConfig,
    transport: Arc<TransportConfig>,
) -> Result<Connection, DialError> {
    let mut config = ClientConfig::new(Arc::new(crypto));
    config.transport_config(transport);
    nat::dial(addr, |to| handshake(endpoint, config.clone(), to)).await
}

async fn handshake(endpoint: &Endpoint, config: ClientConfig, addr: SocketAddr) -> Result<Connection, DialError> {
    let connecting = endpoint
        .connect_with(config, addr, crate::identity::SERVER_NAME)
        .map_err(|error: ConnectError| DialError::Local { addr, why: error.to_string() })?;
    match timeout(limits::CONNECT_TIMEOUT, connecting).await {
        Ok(Ok(connection)) => Ok(connection),
        Ok(Err(error)) => Err(dial_error(addr, error)),
        Err(_) => Err(DialError::Timeout { addr }),
    }
}

/// TLS alert 120 (RFC 7301), as QUIC carries it (RFC 9001, 4.8).
const NO_APPLICATION_PROTOCOL: u64 = 0x100 + 120;
/// CONNECTION_REFUSED of QUIC.
const CONNECTION_REFUSED: u64 = 0x2;
/// Any TLS alert.
const CRYPTO_ERRORS: std::ops::Range<u64> = 0x100..0x200;

/// Sorts the errors of a handshake by what the caller can do about them.
fn dial_error(addr: SocketAddr, error: ConnectionError) -> DialError {
    let number = match &error {
        ConnectionError::TransportError(error) => Some(u64::from(error.code)),
        ConnectionError::ConnectionClosed(close) => Some(u64::from(close.error_code)),
        ConnectionError::TimedOut
        | ConnectionError::VersionMismatch
        | ConnectionError::ApplicationClosed(_)
        | ConnectionError::Reset
        | ConnectionError::LocallyClosed
        | ConnectionError::CidsExhausted => None,
    };
    let found_here = matches!(error, ConnectionError::TransportError(_));
    let why = error.to_string();
    match (number, error) {
        (_, ConnectionError::TimedOut) => DialError::Timeout { addr },
        (_, ConnectionError::VersionMismatch) | (Some(NO_APPLICATION_PROTOCOL), _) => DialError::Version { addr, why },
        (Some(CONNECTION_REFUSED), _) => DialError::Busy { addr },
        (Some(code), _) if found_here && CRYPTO_ERRORS.contains(&code) => DialError::WrongIdentity { addr, why },
        (_, ConnectionError::LocallyClosed | ConnectionError::CidsExhausted) => DialError::Local { addr, why },
        (_, error) => DialError::Refused { addr, reason: error.into() },
    }
}
