//! The UDP and TCP sockets of the DNS server.
//!
//! These loops replace hickory's `Server`, which accepts any number of connections and responds to malformed datagrams
//! before a handler could apply a rate limit.

use std::io;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use socket2::{Domain, Socket, Type};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::time::{Instant, sleep, timeout};

use crate::hosting::dns::responder::Responder;
use crate::hosting::dns::zone::UDP_BYTES_MAX;
use gaggle_base::convert;
use gaggle_client::Places;

/// The most TCP connections in total, and from one address.
const CONNECTIONS_MAX: usize = 256;
const ADDRESS_CONNECTIONS_MAX: usize = 16;
/// A connection is closed after this time or this many queries, whichever comes first.
const CONNECTION_TIME_MAX: Duration = Duration::from_secs(10);
const CONNECTION_QUERIES_MAX: usize = 100;
/// The pause after a socket error, such as a lack of file descriptors.
const ERROR_PAUSE: Duration = Duration::from_millis(50);

/// A UDP socket and a TCP listener on the same address.
#[derive(Debug)]
pub(super) struct Sockets {
    udp: UdpSocket,
    tcp: TcpListener,
}

impl Sockets {
    /// Binds with `SO_REUSEPORT`, so that all gateways of a machine share the port.
    pub(super) fn bind(addr: SocketAddr) -> io::Result<Self> {
        let bind = |kind| {
            let socket = Socket::new(Domain::for_address(addr), kind, None)?;
            socket.set_reuse_port(true)?;
            socket.set_nonblocking(true)?;
            socket.bind(&addr.into())?;
            io::Result::Ok(socket)
        };
        let udp = bind(Type::DGRAM)?;
        let tcp = bind(Type::STREAM)?;
        tcp.listen(128)?;
        Ok(Self { udp: UdpSocket::from_std(udp.into())?, tcp: TcpListener::from_std(tcp.into())? })
    }

    /// Responds to queries until the future is dropped.
    pub(super) async fn serve(&self, responder: &Mutex<Responder>) {
        tokio::join!(self.serve_udp(responder), self.serve_tcp(responder));
    }

    async fn serve_udp(&self, responder: &Mutex<Responder>) {
        let start = Instant::now();
        let mut buffer = vec![0; usize::from(UDP_BYTES_MAX)];
        loop {
            let Ok((length, from)) = self.udp.recv_from(&mut buffer).await else {
                sleep(ERROR_PAUSE).await;
                continue;
            };
            let now = gaggle_base::time::Instant::default() + start.elapsed();
            let response = lock(responder).udp(now, from.ip(), &buffer[..length]);
            if let Some(response) = response {
                // The client retries if the response is lost.
                let _ = self.udp.send_to(&response, from).await;
            }
        }
    }

    async fn serve_tcp(&self, responder: &Mutex<Responder>) {
        let permits = Places::new(CONNECTIONS_MAX, ADDRESS_CONNECTIONS_MAX);
        let mut connections = FuturesUnordered::new();
        loop {
            let accepted = tokio::select! {
                accepted = self.tcp.accept() => accepted,
                Some(()) = connections.next() => continue,
            };
            let Ok((stream, from)) = accepted else {
                sleep(ERROR_PAUSE).await;
                continue;
            };
            if let Some(permit) = permits.take(convert::network(from.ip())) {
                connections.push(async move {
                    let _ = timeout(CONNECTION_TIME_MAX, serve_connection(stream, responder)).await;
                    drop(permit);
                });
            }
        }
    }
}

/// Each message follows its length in two bytes. An oversized or unusable one ends the connection.
async fn serve_connection(mut stream: TcpStream, responder: &Mutex<Responder>) -> Option<()> {
    for _ in 0..CONNECTION_QUERIES_MAX {
        let length = stream.read_u16().await.ok().filter(|length| *length <= UDP_BYTES_MAX)?;
        let mut query = vec![0; usize::from(length)];
        stream.read_exact(&mut query).await.ok()?;
        let response = lock(responder).tcp(&query)?;
        let length = u16::try_from(response.len()).ok()?.to_be_bytes();
        stream.write_all(&[&length[..], &response].concat()).await.ok()?;
    }
    Some(())
}

/// The tasks share the responder, and none holds it across an await.
pub(super) fn lock(responder: &Mutex<Responder>) -> MutexGuard<'_, Responder> {
    responder.lock().unwrap_or_else(PoisonError::into_inner)
}
