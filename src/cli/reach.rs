//! While a command finds no process of its cluster: says early that there may be none, and what to do.
//!
//! A program that uses the client library waits, because a cluster that restarts is a pause. Somebody who has just typed a
//! command wants to know within a second that nothing runs.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use tokio::net::UdpSocket;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::context::Target;
use crate::failure::{Failure, Kind};
use crate::output::Output;
use gaggle_net::nat;

/// A cluster that runs has answered by then.
const FIRST_WAIT: Duration = Duration::from_millis(100);
/// How long the refusal of another machine may take.
const REFUSAL_WAIT: Duration = Duration::from_millis(400);
/// When people are told what is being waited for, after the waits above.
const NOTICE_WAIT: Duration = Duration::from_millis(500);

/// Returns only if there is nobody to wait for, at any address. Until then, tells once what is waited for.
pub(crate) async fn watch(output: Output, target: &Target) -> Failure {
    sleep(FIRST_WAIT).await;
    let addresses: Vec<SocketAddr> = target.processes.iter().map(|process| nat::translate(process.addr)).collect();
    let cluster = target.shown();
    let failed_start = target.file.as_ref().and_then(|file| file.start_failure());
    match common_refusal(&addresses).await {
        Some(ErrorKind::ConnectionRefused) => {
            if let Some(reason) = failed_start {
                return Failure::new(Kind::Unreachable, reason)
                    .hint(format!("then start it: {}", target.start_command()));
            }
            let message = format!("{cluster} is not running: nothing is listening on any of its addresses");
            return Failure::new(Kind::Unreachable, message).hint(format!("start it: {}", target.start_command()));
        }
        Some(_) => {
            let message = format!("no network route to any address of {cluster}");
            return Failure::new(Kind::Unreachable, message)
                .hint("check this machine's routes: `ip route`, `ip -6 route`");
        }
        None => {}
    }
    sleep(NOTICE_WAIT).await;
    let advice = failed_start.unwrap_or_else(|| format!("if it is not running, start it: {}", target.start_command()));
    output.notice("waiting", &format!("no response from {cluster} yet; {advice}"));
    std::future::pending().await
}

/// Why all of these addresses refuse, if they do so for one reason.
async fn common_refusal(addresses: &[SocketAddr]) -> Option<ErrorKind> {
    let mut probes: JoinSet<_> = addresses.iter().copied().map(refusal).collect();
    let first = probes.join_next().await?.ok()??;
    while let Some(probed) = probes.join_next().await {
        probed.ok()?.filter(|kind| *kind == first)?;
    }
    Some(first)
}

/// Whether the machine with this address says that no program has the port, or this one that there is no way to it. The answer to a
/// datagram tells the first, but only on a socket that is connected: the one of QUIC is not. An empty datagram is no packet of QUIC, and
/// is ignored.
async fn refusal(addr: SocketAddr) -> Option<ErrorKind> {
    let any = if addr.is_ipv4() { (Ipv4Addr::UNSPECIFIED, 0).into() } else { (Ipv6Addr::UNSPECIFIED, 0).into() };
    let probe = async {
        let socket = UdpSocket::bind::<SocketAddr>(any).await?;
        socket.connect(addr).await?;
        socket.send(&[]).await?;
        socket.recv(&mut [0]).await
    };
    let error = timeout(REFUSAL_WAIT, probe).await.ok()?.err()?;
    Some(error.kind()).filter(|kind| [ErrorKind::ConnectionRefused, ErrorKind::NetworkUnreachable].contains(kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_ports_that_nobody_has_refuse() {
        let taken = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let free = UdpSocket::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
        let taken = taken.local_addr().map(|addr| (taken, addr)).unwrap();
        assert_eq!(common_refusal(&[free, free]).await, Some(ErrorKind::ConnectionRefused));
        assert_eq!(common_refusal(&[free, taken.1]).await, None);
    }
}
