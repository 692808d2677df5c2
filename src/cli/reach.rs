//! Reports early that a command cannot reach its cluster, and what to do about it.
//!
//! The client library keeps waiting, because the cluster may only be restarting. A user who has just typed a command
//! wants to know within a second that nothing is running.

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

/// A running cluster normally responds within this time.
const FIRST_WAIT: Duration = Duration::from_millis(100);
/// How long another machine may take to report a closed port.
const REFUSAL_WAIT: Duration = Duration::from_millis(400);
/// The further delay, after the waits above, before a notice is printed.
const NOTICE_WAIT: Duration = Duration::from_millis(500);

/// Returns a failure if all ports are closed, or if no address has a route. Otherwise prints one notice and never
/// returns.
pub(crate) async fn watch(output: Output, target: &Target) -> Failure {
    sleep(FIRST_WAIT).await;
    let addresses: Vec<SocketAddr> =
        target.processes.iter().flat_map(|process| nat::candidates(process.addr)).collect();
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

/// The error of probing these addresses, if it is the same for all of them.
async fn common_refusal(addresses: &[SocketAddr]) -> Option<ErrorKind> {
    let mut probes: JoinSet<_> = addresses.iter().copied().map(refusal).collect();
    let first = probes.join_next().await?.ok()??;
    while let Some(probed) = probes.join_next().await {
        probed.ok()?.filter(|kind| *kind == first)?;
    }
    Some(first)
}

/// Probes an address for a closed port or a missing route. Only a connected socket learns of a closed port, so QUIC's
/// socket cannot be used. The probe is an empty datagram, which a QUIC server ignores.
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
    async fn only_closed_ports_fail_the_probe() {
        let taken = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let free = UdpSocket::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
        let taken = taken.local_addr().map(|addr| (taken, addr)).unwrap();
        assert_eq!(common_refusal(&[free, free]).await, Some(ErrorKind::ConnectionRefused));
        assert_eq!(common_refusal(&[free, taken.1]).await, None);
    }
}
