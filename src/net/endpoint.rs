//! QUIC endpoints. A process's accepts connections and opens them; a client's opens them for any number of people.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use quinn::crypto::rustls::HandshakeData;
use quinn::{
    AsyncUdpSocket, ClientConfig, ConnectError, Connection, ConnectionError, Endpoint, EndpointConfig, Incoming,
    ServerConfig, TransportConfig,
};
use quinn_proto::HashedConnectionIdGenerator;
use rustls::pki_types::CertificateDer;
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use crate::budget::Budget;
use crate::id::PublicKey;
use crate::net::close::{CloseCode, CloseReason};
use crate::net::identity::Identity;
use crate::net::link::{Alpn, Link};
use crate::net::places::Places;
use crate::net::socket::{self, BindError};
use crate::net::{tls, transport};
use crate::time::Instant;
use crate::{convert, limits};

/// Handshakes at a time, also with verified addresses. Each costs a millisecond of CPU time, and what would wait for
/// longer than a second is refused, so that the client tries elsewhere.
const HANDSHAKES_VERIFIED_MAX: usize = 16 * limits::HANDSHAKES_MAX;
/// Of these, from one address: it may begin handshakes and finish none.
const ADDRESS_HANDSHAKES_MAX: usize = HANDSHAKES_VERIFIED_MAX / 4;
/// Connections that were closed and still take room. QUIC keeps each for as long as its other side's parameters say, up to a minute, and some round trips.
const CLOSED_MAX: usize = limits::CLIENTS_MAX / 8;
/// While there are more of them, an address gets so many new connections in so long.
const ADDRESS_RATE: (u64, Duration) = (100, Duration::from_secs(5));
/// Connections between processes, in both directions. They do not count as clients.
const PEER_LINKS_MAX: usize = 2 * limits::HOSTS_MAX * limits::HOST_PROCESSES_MAX;
/// Established connections that wait for [`NodeEndpoint::accept`].
const ACCEPTED_WAITING_MAX: usize = 256;
/// Labels of secrets that are derived from the process's key.
const CONNECTION_IDS: &str = "quic connection ids";
const RESETS: &str = "quic stateless resets";
const RETRIES: &str = "quic retry tokens";

/// Why no connection was made.
#[derive(Debug, thiserror::Error)]
pub enum DialError {
    /// Nobody answered in time.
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
        /// Why.
        why: String,
    },
}

/// The endpoint of a process. Clones share it. It accepts connections until the last clone is dropped.
#[derive(Debug, Clone)]
pub struct NodeEndpoint {
    endpoint: Endpoint,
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
        let server = server_config(&identity).map_err(BindError::Tls)?;
        let endpoint = socket::endpoint(socket, endpoint_config(&identity), Some(server))?;
        let (sender, accepted) = mpsc::channel(ACCEPTED_WAITING_MAX);
        let expected = Arc::new(OnceLock::new());
        let accepting = accept_all(endpoint.clone(), sender, Arc::clone(&expected));
        #[expect(clippy::disallowed_methods, reason = "the handle stops it with the endpoint")]
        let acceptor = AbortOnDropHandle::new(tokio::spawn(accepting));
        Ok(Self {
            endpoint,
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
        self.expected.get_or_init(|| addrs.into_iter().collect());
    }

    /// The next connection, or `None` if the endpoint is closed. The caller decides what its key may do. Cancel-safe.
    pub async fn accept(&self) -> Option<Link> {
        self.accepted.lock().await.recv().await
    }

    /// Connects to another process, which must have the pinned key.
    pub async fn dial_peer(&self, addr: SocketAddr, pinned: PublicKey) -> Result<Link, DialError> {
        dial(&self.endpoint, addr, Alpn::Peer, Some(pinned), Some(&self.identity)).await
    }

    /// Closes all connections, and accepts no more.
    pub fn close(&self, code: CloseCode, reason: &str) {
        self.endpoint.close(code.into(), reason.as_bytes());
    }

    /// Waits until the other sides know that their connections are closed, but at most for `wait`.
    pub async fn wait_closed(&self, wait: Duration) {
        // Those that do not answer will notice by a reset or an idle timeout.
        let _ = timeout(wait, self.endpoint.wait_idle()).await;
    }
}

/// The endpoint of a client. Clones share it.
#[derive(Debug, Clone)]
pub struct ClientEndpoint {
    endpoint: Endpoint,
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
        Ok(Self { endpoint: socket::endpoint(socket, EndpointConfig::default(), None)? })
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

    /// Closes all connections.
    pub fn close(&self, code: CloseCode, reason: &str) {
        self.endpoint.close(code.into(), reason.as_bytes());
    }

    /// Waits until the other sides know that their connections are closed, but at most for `wait`.
    pub async fn wait_closed(&self, wait: Duration) {
        // Those that do not answer will notice by an idle timeout.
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

fn server_config(identity: &Identity) -> Result<ServerConfig, String> {
    let key = identity.certified().map_err(|error| error.to_string())?;
    let tokens = ring::hkdf::Salt::new(ring::hkdf::HKDF_SHA256, &[]).extract(&identity.derive(RETRIES));
    let mut config = ServerConfig::new(Arc::new(tls::accepting(key)?), Arc::new(tokens));
    config.transport_config(transport::accepting());
    Ok(config)
}

async fn dial(
    endpoint: &Endpoint,
    addr: SocketAddr,
    alpn: Alpn,
    pinned: Option<PublicKey>,
    identity: Option<&Identity>,
) -> Result<Link, DialError> {
    let here = |why: String| DialError::Local { addr, why };
    let key = identity.map(Identity::certified).transpose().map_err(|error| here(error.to_string()))?;
    let crypto = tls::dialing(alpn, pinned, key).map_err(here)?;
    let transport = match alpn {
        Alpn::Peer => transport::peer(),
        Alpn::Client => transport::client(),
    };
    let connection = connect(endpoint, addr, crypto, transport).await?;
    let peer_key = proved_key(&connection);
    Ok(Link::new(connection, alpn, peer_key))
}

pub(crate) async fn connect(
    endpoint: &Endpoint,
    addr: SocketAddr,
    crypto: quinn::crypto::rustls::QuicClientConfig,
    transport: Arc<TransportConfig>,
) -> Result<Connection, DialError> {
    let mut config = ClientConfig::new(Arc::new(crypto));
    config.transport_config(transport);
    let connecting = endpoint
        .connect_with(config, addr, tls::SERVER_NAME)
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

/// Accepts connections. Each handshake has its own task, so none waits for another.
async fn accept_all(endpoint: Endpoint, accepted: mpsc::Sender<Link>, expected: Arc<OnceLock<BTreeSet<SocketAddr>>>) {
    let clients = Places::new(limits::CLIENTS_MAX, limits::ADDRESS_CLIENTS_MAX);
    let verified = Places::new(HANDSHAKES_VERIFIED_MAX, ADDRESS_HANDSHAKES_MAX);
    let (mut rates, start) = (Budget::new(ADDRESS_RATE.0, ADDRESS_RATE.1), tokio::time::Instant::now());
    let mut handshakes = JoinSet::new();
    loop {
        let incoming = tokio::select! {
            incoming = endpoint.accept() => incoming,
            Some(_) = handshakes.join_next() => continue,
        };
        let Some(incoming) = incoming else { return };
        let load = Load {
            handshakes: handshakes.len(),
            connections: endpoint.open_connections(),
            free_clients: clients.free(),
        };
        let addr = incoming.remote_address();
        let is_peer = expected.get().is_some_and(|expected| expected.contains(&addr));
        let (source, place) = match (incoming.may_retry(), is_peer) {
            (true, _) => (Source::Unverified, None),
            (false, true) => (Source::Peer, None),
            (false, false) => {
                let (now, network) = (Instant::default() + start.elapsed(), convert::network(addr.ip()));
                let is_hasty = load.has_many_closed() && rates.take(now, network, 1).is_err();
                let place = verified.take(network).filter(|_| !is_hasty);
                (if place.is_some() { Source::Verified } else { Source::OverShare }, place)
            }
        };
        match decide(load, source) {
            Decision::Accept => {
                let handshake = shake_hands(incoming, Arc::clone(&clients), accepted.clone());
                handshakes.spawn(async move {
                    handshake.await;
                    drop(place);
                });
            }
            // This cannot fail: only unverified addresses get a Retry.
            Decision::Retry => drop(incoming.retry()),
            Decision::Refuse => incoming.refuse(),
        }
    }
}

/// The load of an endpoint.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Load {
    pub(crate) handshakes: usize,
    pub(crate) connections: usize,
    /// Client connections that may still be accepted.
    pub(crate) free_clients: usize,
}

impl Load {
    fn has_many_closed(self) -> bool {
        let open = self.handshakes + (limits::CLIENTS_MAX - self.free_clients) + PEER_LINKS_MAX;
        self.connections > open + CLOSED_MAX
    }
}

/// What is known about the source address of a new connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    /// It may be forged.
    Unverified,
    /// It has answered a Retry.
    Verified,
    /// It has answered a Retry, and has begun as many handshakes as one address may.
    OverShare,
    /// It has answered a Retry, and is the address of another process.
    Peer,
}

/// What to do with a new connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Decision {
    Accept,
    Retry,
    Refuse,
}

/// Under load, Retry stops forged addresses, and clients above the limits are refused. Other processes are always
/// accepted, so that a rush of clients after a failure does not keep the hosts apart.
pub(crate) fn decide(load: Load, source: Source) -> Decision {
    let busy = load.handshakes >= limits::HANDSHAKES_MAX || load.free_clients == 0 || load.has_many_closed();
    let full = load.connections >= limits::CLIENTS_MAX + PEER_LINKS_MAX || load.handshakes >= HANDSHAKES_VERIFIED_MAX;
    match source {
        Source::Unverified if busy || full => Decision::Retry,
        Source::Verified if full => Decision::Refuse,
        Source::OverShare => Decision::Refuse,
        Source::Unverified | Source::Verified | Source::Peer => Decision::Accept,
    }
}

/// Finishes the handshake of a new connection.
async fn shake_hands(incoming: Incoming, clients: Arc<Places<IpAddr>>, accepted: mpsc::Sender<Link>) {
    let addr = incoming.remote_address();
    let connecting = match incoming.accept() {
        Ok(connecting) => connecting,
        Err(error) => return tracing::debug!(%addr, %error, "invalid initial packet"),
    };
    let connection = match timeout(limits::CONNECT_TIMEOUT, connecting).await {
        Ok(Ok(connection)) => connection,
        Ok(Err(error)) => return tracing::debug!(%addr, %error, "handshake failed"),
        Err(_) => return tracing::debug!(%addr, "handshake timed out"),
    };
    let peer_key = proved_key(&connection);
    let refuse = |code: CloseCode, reason: &str| connection.close(code.into(), reason.as_bytes());
    let link = match agreed_alpn(&connection) {
        Some(Alpn::Peer) if peer_key.is_none() => {
            return refuse(CloseCode::WrongIdentity, "a process must authenticate with its key");
        }
        Some(Alpn::Peer) => Link::new(connection, Alpn::Peer, peer_key),
        Some(Alpn::Client) => match clients.take(convert::network(addr.ip())) {
            Some(place) => Link::new(connection, Alpn::Client, peer_key).with_place(place),
            None => return refuse(CloseCode::Busy, "too many clients, or too many from this address"),
        },
        None => return refuse(CloseCode::Version, "no common protocol"),
    };
    // This fails only if the endpoint is closed, and then the connection is, too.
    let _ = accepted.send(link).await;
}

fn agreed_alpn(connection: &Connection) -> Option<Alpn> {
    let data = connection.handshake_data()?.downcast::<HandshakeData>().ok()?;
    let name = data.protocol?;
    [Alpn::Peer, Alpn::Client].into_iter().find(|alpn| alpn.name() == name)
}

/// The key that the other side has proved, as the verifiers of [`tls`] have checked.
fn proved_key(connection: &Connection) -> Option<PublicKey> {
    let chain = connection.peer_identity()?.downcast::<Vec<CertificateDer<'static>>>().ok()?;
    tls::key_of(chain.first()?)
}
