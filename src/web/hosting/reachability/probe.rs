//! Tries a port from a new socket, with the cheapest request that gets a response.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::timeout;

use super::firewall::{Port, Service};

/// How long a response may take.
const TIMEOUT: Duration = Duration::from_secs(1);
/// A long header with a reserved version and two connection ids. A server responds with its versions, without a handshake.
const QUIC_HEADER: &[u8] = b"\xc0\x1a\x2a\x3a\x4a\x08is-open?\x08response";
/// Servers may ignore a shorter first packet.
const QUIC_BYTES: usize = 1_200;
/// A query for the root's SOA record, which the server rejects.
const DNS_QUERY: &[u8] = &[0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 6, 0, 1];

/// The result of a probe, best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outcome {
    Open,
    /// The probe failed on this machine, for example for lack of file descriptors.
    Unknown,
    /// Nothing listens, or a firewall pretends so.
    Refused,
    Dropped,
}

/// The best result at any of a machine's addresses.
pub(super) async fn any(ips: &[IpAddr], port: Port) -> Outcome {
    let probes = ips.iter().map(|ip| one(SocketAddr::new(*ip, port.number), port.service));
    join_all(probes).await.into_iter().min().unwrap_or(Outcome::Unknown)
}

async fn one(addr: SocketAddr, service: Service) -> Outcome {
    let attempt = async {
        match service {
            Service::Gateway | Service::Acme | Service::DnsTcp => TcpStream::connect(addr).await.map(drop),
            Service::DnsUdp => exchange(addr, DNS_QUERY).await,
            Service::Quic => exchange(addr, &[QUIC_HEADER, &[0; QUIC_BYTES - QUIC_HEADER.len()]].concat()).await,
        }
    };
    match timeout(TIMEOUT, attempt).await.map(|result| result.map_err(|error| error.kind())) {
        Ok(Ok(())) => Outcome::Open,
        Ok(Err(ErrorKind::ConnectionRefused)) => Outcome::Refused,
        // "Administratively prohibited" arrives as one of these, depending on the address family.
        Ok(Err(ErrorKind::HostUnreachable | ErrorKind::PermissionDenied)) | Err(_) => Outcome::Dropped,
        Ok(Err(_)) => Outcome::Unknown,
    }
}

async fn exchange(addr: SocketAddr, request: &[u8]) -> io::Result<()> {
    let any: IpAddr = if addr.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(addr).await?;
    socket.send(request).await?;
    socket.recv(&mut [0; 1]).await.map(drop)
}
