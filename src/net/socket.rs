//! UDP sockets, and QUIC endpoints on them.
//!
//! An endpoint works on any [`AsyncUdpSocket`], also on one of a simulated network (`tests/turmoil`), and uses tokio's
//! clock, which a test can control.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::Arc;

use quinn::{AsyncUdpSocket, Endpoint, EndpointConfig, Runtime, ServerConfig, TokioRuntime};
use socket2::{Domain, Protocol, SockRef, Socket, Type};

use crate::receive_first::ReceiveFirst;
use gaggle_base::limits;

/// Why an endpoint cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// Another process uses the address.
    #[error("{addr} is in use; stop this process if it is already running, or change its address in the topology")]
    InUse {
        /// The address.
        addr: SocketAddr,
    },
    /// This machine has no such address.
    #[error(
        "{addr} is not an address of this machine; fix it in the topology, or start the process on its own machine"
    )]
    NotHere {
        /// The address.
        addr: SocketAddr,
    },
    /// The operating system refused.
    #[error("cannot listen on {addr}: {source}")]
    Refused {
        /// The address.
        addr: SocketAddr,
        /// The operating system's error.
        source: io::Error,
    },
    /// TLS cannot use this key.
    #[error("cannot set up TLS: {0}")]
    Tls(String),
}

/// Opens a socket with buffers of [`limits::SOCKET_BUFFER_BYTES`]. The kernel may grant less (`net.core.rmem_max`),
/// which costs only throughput.
pub fn bind(addr: SocketAddr) -> Result<Arc<dyn AsyncUdpSocket>, BindError> {
    open(addr).and_then(wrap).map_err(|source| {
        if source.kind() == io::ErrorKind::AddrInUse {
            BindError::InUse { addr }
        } else if source.kind() == io::ErrorKind::AddrNotAvailable {
            BindError::NotHere { addr }
        } else {
            BindError::Refused { addr, source }
        }
    })
}

/// Wraps a socket for quinn, and turns off the reception of ECN (explicit congestion notification) marks.
///
/// quinn acknowledges a marked packet at once, even if that packet is only an acknowledgement. On a path that marks all
/// packets in both directions, the ends of an idle connection would acknowledge each other forever (measured at 112,000
/// times a second). Without ECN, packet loss still signals congestion.
fn wrap(socket: UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
    let same = socket.try_clone()?;
    let wrapped = TokioRuntime.wrap_udp_socket(socket)?;
    let same = SockRef::from(&same);
    // Depending on the address family, one of these options may not exist.
    let _ = (same.set_recv_tos_v4(false), same.set_recv_tclass_v6(false));
    Ok(wrapped)
}

/// Opens a QUIC endpoint on a socket.
pub(crate) fn endpoint(
    socket: Arc<dyn AsyncUdpSocket>,
    config: EndpointConfig,
    server: Option<ServerConfig>,
) -> Result<Endpoint, BindError> {
    // Only clients give priority to receiving. On a server, that would let a flood of packets delay heartbeats.
    let runtime: Arc<dyn Runtime> =
        if server.is_some() { Arc::new(TokioRuntime) } else { Arc::new(ReceiveFirst::default()) };
    Endpoint::new_with_abstract_socket(config, server, Arc::clone(&socket), runtime)
        .map_err(|source| refusal(&*socket, source))
}

/// The error for an open socket on which no endpoint can be set up.
pub(crate) fn refusal(socket: &dyn AsyncUdpSocket, source: io::Error) -> BindError {
    let addr = socket.local_addr().unwrap_or(SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)));
    BindError::Refused { addr, source }
}

fn open(addr: SocketAddr) -> io::Result<UdpSocket> {
    let socket = Socket::new(Domain::for_address(addr), Type::DGRAM, Some(Protocol::UDP))?;
    if addr.is_ipv6() && addr.ip().is_unspecified() {
        socket.set_only_v6(false)?;
    }
    let granted = socket
        .set_recv_buffer_size(limits::SOCKET_BUFFER_BYTES)
        .and_then(|()| socket.set_send_buffer_size(limits::SOCKET_BUFFER_BYTES))
        .and_then(|()| socket.recv_buffer_size())
        .unwrap_or(0);
    if granted < limits::SOCKET_BUFFER_BYTES {
        tracing::debug!(
            granted,
            wanted = limits::SOCKET_BUFFER_BYTES,
            "the socket buffers are too small: raise net.core.rmem_max"
        );
    }
    socket.bind(&addr.into())?;
    socket.set_nonblocking(true)?;
    Ok(socket.into())
}
