//! The TCP listener, with limits that keep anonymous clients from exhausting connections or memory.

use std::future::{Ready, ready};
use std::io;
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::middleware::AddExtension;
use axum_server::Server;
use axum_server::accept::Accept;
use futures_util::future::Either;
use socket2::{Domain, Socket, Type};
use tokio::net::TcpStream;
use tower::Layer;

use super::connection::{Connection, SharedStream};
use gaggle_base::topology::Web;
use gaggle_base::{convert, limits};
use gaggle_client::{Alarm, Place, Places};

/// The most HTTP connections to one gateway. A connection that becomes a WebSocket counts as a WebSocket instead.
const CONNECTIONS_MAX: usize = 32_768;
/// How long a new connection may wait before it sends a request.
const FIRST_REQUEST: Duration = Duration::from_secs(10);
/// How long a connection may be idle. Browsers close theirs after five minutes.
const IDLE_MAX: Duration = Duration::from_secs(360);
/// How long sent data may stay unacknowledged.
const UNREAD_MAX: Duration = Duration::from_secs(60);
/// The most bytes of headers in a request.
const HEADERS_MAX: usize = 32 << 10;
/// The connections that may wait to be accepted.
const BACKLOG: i32 = 1_024;

/// Whether other gateways on this machine bind the same address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Port {
    Exclusive,
    Shared,
}

/// Binds a non-blocking listener. `[::]` accepts both families, or only IPv4 if the kernel has no IPv6.
pub(crate) fn bind(addr: SocketAddr, port: Port) -> io::Result<TcpListener> {
    let is_dual = addr.is_ipv6() && addr.ip().is_unspecified();
    let socket = match Socket::new(Domain::for_address(addr), Type::STREAM.nonblocking(), None) {
        Err(error) if is_dual && error.raw_os_error() == Some(rustix::io::Errno::AFNOSUPPORT.raw_os_error()) => {
            return bind(SocketAddr::from(([0; 4], addr.port())), port);
        }
        socket => socket?,
    };
    if is_dual {
        socket.set_only_v6(false)?;
    }
    socket.set_reuse_address(true)?;
    socket.set_reuse_port(port == Port::Shared)?;
    socket.bind(&addr.into())?;
    socket.listen(BACKLOG)?;
    // Accepted connections inherit the timeout.
    socket.set_tcp_user_timeout(Some(UNREAD_MAX))?;
    // Delay the ACK of a request until its response. If this machine dies in between, the client retransmits and the next
    // holder of a floating address resets it; after an ACK it would wait for its own timeout.
    socket.set_tcp_quickack(false)?;
    Ok(socket.into())
}

/// Explains why [`bind`] failed.
pub(crate) fn bind_problem(addr: SocketAddr, error: &io::Error) -> Alarm {
    let kind = error.kind();
    let ip = addr.ip();
    let port = addr.port();
    if kind == io::ErrorKind::PermissionDenied {
        let next = format!(
            "run it with CAP_NET_BIND_SERVICE, as the package does, or `sysctl net.ipv4.ip_unprivileged_port_start={port}`"
        );
        Alarm::new("port_not_permitted", format_args!("it lacks the privilege to bind port {port}"), next)
    } else if kind == io::ErrorKind::AddrNotAvailable {
        let next = "compare `ip address` with `http` in the topology file; behind NAT, use 0.0.0.0";
        Alarm::new("address_not_local", format_args!("{ip} is not an address of its machine"), next)
    } else if kind == io::ErrorKind::AddrInUse {
        Alarm::new("address_in_use", format_args!("another program uses {addr}"), "find it with `ss -ltnp`")
    } else {
        Alarm::new(
            "cannot_listen",
            format_args!("it cannot listen on {addr} ({error})"),
            "check `http` in the topology file",
        )
    }
}

/// Applies the limits on connections, idle time and header size.
pub(crate) fn limited<A>(server: Server<SocketAddr, A>, web: &Web) -> Server<SocketAddr, Connections<A>> {
    let mut server = server.map(|inner| Connections::new(inner, web)).first_request_timeout(FIRST_REQUEST);
    server.http_builder().http1().max_buf_size(HEADERS_MAX).header_read_timeout(IDLE_MAX);
    // One HTTP/2 connection could have hundreds of requests in flight. Disabling HTTP/2 would disable WebSockets too, so
    // it is allowed no streams, and times out like any connection without a request.
    server.http_builder().http2().max_concurrent_streams(0);
    server
}

/// An acceptor that limits connections per address and in total. Each idle connection costs a file descriptor and memory.
#[derive(Clone)]
pub(crate) struct Connections<A> {
    inner: A,
    places: Arc<Places<IpAddr>>,
}

impl<A> Connections<A> {
    /// Behind a proxy all connections share one address, so only the total is limited.
    fn new(inner: A, web: &Web) -> Self {
        let each = if web.behind_proxy { CONNECTIONS_MAX } else { limits::ADDRESS_CLIENTS_MAX };
        Self { inner, places: Places::new(CONNECTIONS_MAX, each) }
    }
}

/// A service that knows its connection, and holds the connection's permit until it closes.
type Placed<S> = AddExtension<AddExtension<S, Arc<Connection>>, Arc<Place<IpAddr>>>;

impl<S, A: Accept<SharedStream, Placed<S>>> Accept<TcpStream, S> for Connections<A> {
    type Stream = A::Stream;
    type Service = A::Service;
    type Future = Either<Ready<io::Result<(A::Stream, A::Service)>>, A::Future>;

    fn accept(&self, stream: TcpStream, service: S) -> Self::Future {
        // Otherwise the end of a streamed file would wait for an ACK. A failure only costs that time.
        let _ = stream.set_nodelay(true);
        let place = stream.peer_addr().ok().and_then(|addr| self.places.take(convert::network(addr.ip())));
        let Some(place) = place else {
            return Either::Left(ready(Err(io::Error::other("too many connections from this address"))));
        };
        let (connection, stream) = Connection::new(stream);
        let connection = Arc::new(connection);
        Either::Right(self.inner.accept(stream, Extension(Arc::new(place)).layer(Extension(connection).layer(service))))
    }
}

#[cfg(test)]
mod tests {
    use axum::Router;
    use gaggle_net::tasks::Tracker;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_idle_connection_is_closed() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap();
        let server = limited(axum_server::from_tcp(listener).unwrap(), &Web::default());
        let tasks = Tracker::new();
        tasks.spawn(server.serve(Router::new().into_make_service()));
        let mut client = TcpStream::connect(addr).await.unwrap();
        client.write_all(b"GET / HTTP/1.1\r\nhost: a\r\n\r\n").await.unwrap();
        let mut answer = Vec::new();
        timeout(IDLE_MAX * 2, client.read_to_end(&mut answer)).await.expect("the end of the connection").unwrap();
        assert!(answer.starts_with(b"HTTP/1.1 404"), "it is answered before");
    }

    #[test]
    fn each_bind_error_has_its_own_advice() {
        let first = bind("127.0.0.1:0".parse().unwrap(), Port::Shared).unwrap();
        let addr = first.local_addr().unwrap();
        assert!(bind(addr, Port::Shared).is_ok());
        assert_eq!(bind_problem(addr, &bind(addr, Port::Exclusive).unwrap_err()).code, "address_in_use");
        let kinds = [io::ErrorKind::PermissionDenied, io::ErrorKind::AddrNotAvailable, io::ErrorKind::Other];
        let codes = kinds.map(|kind| bind_problem(addr, &kind.into()).code);
        assert_eq!(codes, ["port_not_permitted", "address_not_local", "cannot_listen"]);
    }

    #[tokio::test]
    async fn a_connection_counts_until_it_closes() {
        let gateway = Connections { inner: axum_server::accept::DefaultAcceptor::new(), places: Places::new(2, 1) };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap();
        let mut clients = Vec::new();
        let mut accept = async || {
            clients.push(TcpStream::connect(addr).await.unwrap());
            gateway.accept(listener.accept().await.unwrap().0, ()).await
        };
        let first = accept().await.unwrap();
        assert!(accept().await.is_err());
        drop(first);
        assert!(accept().await.is_ok());
    }
}
