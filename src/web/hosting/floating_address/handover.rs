//! Moves the floating address to another machine before its holder's gateway restarts.
//!
//! A connection cannot follow the address. So the holder first ignores new connections to it, and finishes those that it
//! has. Only then does it fail keepalived's check. A client whose SYN was ignored repeats it, and reaches the next holder.
//! Without this, the address would move whenever a restart is slow, and reset all that wait in the socket's backlog.

use std::net::{IpAddr, TcpListener};
use std::time::Duration;

use socket2::{SockFilter, SockRef};
use tokio::time::{sleep, timeout};

use crate::hosting::readiness::Readiness;
use gaggle_base::id::HostId;
use gaggle_client::LocalStatus;

/// How long the handover waits for a moment without requests.
const QUIET_WAIT: Duration = Duration::from_secs(5);
/// How long keepalived has to move the address. It needs two failed checks a second apart, and three advertisements.
const MOVE_WAIT: Duration = Duration::from_secs(6);
/// The pause between two checks of whether it has moved.
const POLL: Duration = Duration::from_millis(50);

/// The instructions of classic BPF that the filter uses.
const LOAD_WORD: u16 = 0x20;
const LOAD_BYTE: u16 = 0x30;
const AND: u16 = 0x54;
const JUMP_IF_EQUAL: u16 = 0x15;
const RETURN: u16 = 0x06;
/// The offset of the IP header (`SKF_NET_OFF`). Offset 0 is the TCP header.
const IP_HEADER: u32 = 0xfff0_0000;
/// The offset of TCP's flags, and two of them.
const FLAGS: u32 = 13;
const SYN: u32 = 0x02;
const ACK: u32 = 0x10;

/// Whether this machine has an address.
pub(super) fn is_local(ip: IpAddr) -> bool {
    if_addrs::get_if_addrs().is_ok_and(|all| all.iter().any(|one| one.ip() == ip))
}

/// Hands `ip` over, if this machine holds it and another host's gateway is ready. `drained` completes once the gateway
/// has no request in progress.
pub(crate) async fn hand_over(
    listener: &TcpListener,
    (ip, host): (IpAddr, HostId),
    readiness: &Readiness,
    drained: impl AsyncFn(),
) {
    let gateways = LocalStatus::get().cluster().await.unwrap_or_default().gateways;
    if !is_local(ip) || !gateways.iter().any(|gateway| gateway.host != host && gateway.is_ready()) {
        return;
    }
    // New clients will wait for the requests in progress, so a moment without any is the best time.
    let _ = timeout(QUIET_WAIT, drained()).await;
    let socket = SockRef::from(listener);
    if let Err(error) = socket.attach_filter(&ignore_new_connections(ip)) {
        return tracing::warn!(%error, "cannot hand the floating address over: the restart may reset connections");
    }
    drained().await;
    readiness.leave();
    let moved = async {
        while is_local(ip) {
            sleep(POLL).await;
        }
    };
    match timeout(MOVE_WAIT, moved).await {
        Ok(()) => tracing::info!("handed the floating address over"),
        Err(_) => tracing::warn!("no other machine has taken the floating address: check keepalived there"),
    }
    // The successor inherits the socket, and may be an older program that knows nothing of the filter.
    if let Err(error) = socket.detach_filter() {
        tracing::error!(%error, "the gateway ignores the floating address: stop and start its process");
    }
}

/// A socket filter that drops the first packet of each connection to `ip`.
fn ignore_new_connections(ip: IpAddr) -> Vec<SockFilter> {
    let (destination, octets) = match ip.to_canonical() {
        IpAddr::V4(ip) => (IP_HEADER + 16, ip.octets().to_vec()),
        IpAddr::V6(ip) => (IP_HEADER + 24, ip.octets().to_vec()),
    };
    let instruction = |code, operand| SockFilter::new(code, 0, 0, operand);
    let accept_unless = |value| [SockFilter::new(JUMP_IF_EQUAL, 1, 0, value), instruction(RETURN, u32::MAX)];
    let mut program = vec![instruction(LOAD_BYTE, FLAGS), instruction(AND, SYN | ACK)];
    program.extend(accept_unless(SYN));
    for (offset, word) in (destination..).step_by(4).zip(octets.as_chunks().0) {
        program.push(instruction(LOAD_WORD, offset));
        program.extend(accept_unless(u32::from_be_bytes(*word)));
    }
    program.push(instruction(RETURN, 0));
    program
}

#[cfg(test)]
mod tests {
    use std::io::{ErrorKind, Read, Write};
    use std::net::{SocketAddr, TcpStream};

    use super::*;

    #[test]
    fn the_filter_ignores_only_new_connections_to_its_address() {
        for (own, other) in [("127.0.0.1", "127.0.0.2"), ("::1", "::2")] {
            let [own, other] = [own, other].map(|ip| ip.parse::<IpAddr>().unwrap());
            // A container may have no IPv6.
            let Ok(listener) = TcpListener::bind(SocketAddr::new(own, 0)) else { continue };
            let addr = listener.local_addr().unwrap();
            let socket = SockRef::from(&listener);
            socket.attach_filter(&ignore_new_connections(other)).unwrap();
            let mut earlier = TcpStream::connect(addr).unwrap();

            socket.attach_filter(&ignore_new_connections(own)).unwrap();
            let ignored = TcpStream::connect_timeout(&addr, Duration::from_millis(100));
            assert_eq!(ignored.unwrap_err().kind(), ErrorKind::TimedOut);
            earlier.write_all(b"x").unwrap();
            listener.accept().unwrap().0.read_exact(&mut [0]).unwrap();
            socket.detach_filter().unwrap();
            TcpStream::connect(addr).unwrap();
        }
    }
}
