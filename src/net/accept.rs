//! Decides which connection attempts a process accepts, and finishes their handshakes.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use quinn::crypto::rustls::HandshakeData;
use quinn::{Connection, Endpoint, Incoming, ServerConfig, ZeroRttAccepted};
use rustls::pki_types::CertificateDer;
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::close::CloseCode;
use crate::link::{Alpn, Link};
use crate::memory::{Meter, Pool};
use crate::places::Places;
use crate::{tls, transport};
use gaggle_base::id::PublicKey;
use gaggle_base::rate_limit::RateLimit;
use gaggle_base::time::Instant;
use gaggle_base::{convert, limits};
use gaggle_protocol::wire::ALPN_FILES;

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
/// While memory is short, connection attempts have it recounted at most this often.
const RECOUNT_PAUSE: Duration = Duration::from_millis(100);

/// Accepts connections. Each handshake has its own task, so none waits for another.
pub(super) async fn accept_all(
    endpoint: Endpoint,
    server: ServerConfig,
    arrived: Arc<Notify>,
    accepted: mpsc::Sender<Link>,
    expected: Arc<OnceLock<BTreeSet<SocketAddr>>>,
) {
    let clients = Places::new(limits::CLIENTS_MAX, limits::ADDRESS_CLIENTS_MAX);
    let verified = Places::new(HANDSHAKES_VERIFIED_MAX, ADDRESS_HANDSHAKES_MAX);
    let mut rates = RateLimit::new(ADDRESS_RATE.0, ADDRESS_RATE.1);
    let start = tokio::time::Instant::now();
    let mut handshakes = JoinSet::new();
    let mut pool = Pool::default();
    let mut counted = start;
    loop {
        let incoming = tokio::select! {
            incoming = endpoint.accept() => incoming,
            Some(_) = handshakes.join_next() => continue,
            () = arrived.notified() => {
                pool.check();
                continue;
            }
        };
        let Some(incoming) = incoming else { return };
        if pool.is_crowded() && counted.elapsed() >= RECOUNT_PAUSE {
            pool.check();
            counted = tokio::time::Instant::now();
        }
        let load = Load {
            handshakes: handshakes.len(),
            connections: endpoint.open_connections(),
            free_clients: clients.free(),
            is_crowded: pool.is_crowded(),
        };
        let addr = incoming.remote_address();
        let network = convert::network(addr.ip());
        let is_own_machine = || expected.get().into_iter().flatten().any(|peer| convert::network(peer.ip()) == network);
        let is_peer = expected.get().is_some_and(|expected| expected.contains(&addr));
        let (source, place) = match (incoming.may_retry(), is_peer) {
            (true, _) => (Source::Unverified, None),
            (false, true) => (Source::Peer, None),
            (false, false) => {
                let now = Instant::default() + start.elapsed();
                let is_hasty = load.has_many_closed() && rates.take(now, network, 1).is_err();
                let place = verified.take(network).filter(|_| !is_hasty && pool.admits(network, is_own_machine));
                (if place.is_some() { Source::Verified } else { Source::OverShare }, place)
            }
        };
        match decide(load, source) {
            Decision::Accept => {
                let Some((meter, done)) = begin_handshake(incoming, &server, &mut pool) else { continue };
                let handshake = shake_hands(meter, done, addr, Arc::clone(&clients), accepted.clone());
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
    /// Whether connections keep so much memory that some addresses get no more.
    pub(crate) is_crowded: bool,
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
    /// It has answered a Retry, and has as many handshakes or as much memory as one address may.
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
    let busy = load.handshakes >= limits::HANDSHAKES_MAX
        || load.free_clients == 0
        || load.has_many_closed()
        || load.is_crowded;
    let full = load.connections >= limits::CLIENTS_MAX + PEER_LINKS_MAX || load.handshakes >= HANDSHAKES_VERIFIED_MAX;
    match source {
        Source::Unverified if busy || full => Decision::Retry,
        Source::Verified if full => Decision::Refuse,
        Source::OverShare => Decision::Refuse,
        Source::Unverified | Source::Verified | Source::Peer => Decision::Accept,
    }
}

/// Accepts a connection attempt. It enters the pool at once, because handshake data can wait behind a gap too.
fn begin_handshake(
    incoming: Incoming,
    server: &ServerConfig,
    pool: &mut Pool,
) -> Option<(Arc<Meter>, ZeroRttAccepted)> {
    let addr = incoming.remote_address();
    let mut server = server.clone();
    let transport = transport::accepting();
    let config = Arc::downgrade(&transport);
    server.transport_config(transport);
    let connecting = incoming.accept_with(Arc::new(server));
    let connecting = connecting.inspect_err(|error| tracing::debug!(%addr, %error, "invalid initial packet")).ok()?;
    // This only gives access to the statistics. No stream is used before the handshake is done.
    let (connection, done) = connecting.into_0rtt().ok()?;
    let meter = Meter::new(connection);
    pool.add(convert::network(addr.ip()), &meter, config);
    Some((meter, done))
}

/// Finishes the handshake of a new connection.
async fn shake_hands(
    meter: Arc<Meter>,
    done: ZeroRttAccepted,
    addr: SocketAddr,
    clients: Arc<Places<IpAddr>>,
    accepted: mpsc::Sender<Link>,
) {
    let connection = meter.connection.clone();
    if timeout(limits::CONNECT_TIMEOUT, done).await.is_err() {
        return tracing::debug!(%addr, "handshake timed out");
    }
    // `done` also resolves when the handshake fails. The key would then be unproved.
    if let Some(error) = connection.close_reason() {
        return tracing::debug!(%addr, %error, "handshake failed");
    }
    let peer_key = proved_key(&connection);
    let refuse = |code: CloseCode, reason: &str| connection.close(code.into(), reason.as_bytes());
    let link = match agreed_alpn(&connection) {
        Some(Alpn::Peer) if peer_key.is_none() => {
            return refuse(CloseCode::WrongIdentity, "a process must authenticate with its key");
        }
        Some(Alpn::Peer) => Link::new(meter, Alpn::Peer, peer_key),
        Some(Alpn::Client) => match clients.take(convert::network(addr.ip())) {
            Some(place) => Link::new(meter, Alpn::Client, peer_key).with_place(place),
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
    [Alpn::Peer, Alpn::Client]
        .into_iter()
        .find(|alpn| alpn.name() == name)
        .or((name == ALPN_FILES).then_some(Alpn::Peer))
}

/// The key that the other side has proved, as the verifiers of [`tls`] have checked.
pub(super) fn proved_key(connection: &Connection) -> Option<PublicKey> {
    let chain = connection.peer_identity()?.downcast::<Vec<CertificateDer<'static>>>().ok()?;
    tls::key_of(chain.first()?)
}
