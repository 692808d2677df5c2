//! Follows the floating address, which keepalived or a [`command`] moves, and resets the connections that a move leaves
//! behind. A restart leaves only streams behind: see [`handover`].
//!
//! A client that waits for a response or reads a stream sends nothing, so it would not notice the move until its own
//! timeout. Each gateway therefore reports its connections to the floating address, and the address's next holder sends
//! a SYN on each of them. The client responds with an ACK (RFC 5961), which the holder's kernel resets. Unlike a forged
//! ACK, a SYN needs no raw socket. A connection that is still good ignores it.

mod claims;
mod command;
mod handover;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use socket2::{Domain, Socket, Type};
use tokio::task::yield_now;
use tokio::time::sleep;

use crate::hosting::reachability::HOLDER_GAUGE;
use gaggle_base::id::ProcessId;
use gaggle_base::limits;
use gaggle_base::topology::{Settings, Topology};
use gaggle_client::LocalStatus;
use gaggle_net::tasks::spawn_blocking;
pub(crate) use handover::hand_over;

/// The pause between rounds. A connection that is younger than this when its machine dies may not have been reported.
const ROUND_PAUSE: Duration = Duration::from_millis(250);
/// The rounds in which a connection gets a SYN. The first may be sent before the router has learned of the move.
const TICKLES: u8 = 3;

/// Runs the part of the gateway `me` until the future is dropped. Returns at once without a floating address.
pub(crate) async fn run(topology: Topology, settings: Settings, certs: PathBuf, me: ProcessId, port: u16) {
    let Some(addr) = settings.floating_address.map(|ip| SocketAddr::new(ip, port)) else { return };
    let mut mover = command::Mover::new(&topology, &settings, &certs, me);
    let mut orphans = Orphans::default();
    let mut has_clients = false;
    loop {
        let health = LocalStatus::get().cluster().await.unwrap_or_default();
        // Where a provider routes the address, every machine has it on an interface, or none does.
        let is_holder = mover.as_mut().map_or_else(|| handover::is_local(addr.ip()), |mover| mover.round(&health));
        LocalStatus::get().set_gauge(HOLDER_GAUGE, is_holder.into());
        // Connections outlive the address, and are then the next holder's to reset.
        if is_holder || has_clients {
            let clients = spawn_blocking(move || connected_clients(addr)).await.unwrap_or_default();
            has_clients = !clients.is_empty();
            LocalStatus::get().set_floating_clients(&clients);
        }
        for report in health.processes.into_iter().filter(|report| report.process != me) {
            orphans.replace(report.process, report.floating_clients);
        }
        if is_holder {
            for client in orphans.due() {
                if let Err(error) = tickle(addr, client) {
                    tracing::debug!(%error, "cannot reset a connection of the floating address's previous holder");
                }
                yield_now().await;
            }
        } else {
            orphans.rearm();
        }
        sleep(ROUND_PAUSE).await;
    }
}

/// The connections of other gateways, each with the SYNs that it got. The last list of a dead gateway is kept.
#[derive(Debug, Default)]
struct Orphans(BTreeMap<ProcessId, BTreeMap<SocketAddr, u8>>);

impl Orphans {
    fn replace(&mut self, process: ProcessId, clients: Vec<SocketAddr>) {
        let known = self.0.entry(process).or_default();
        *known = clients.into_iter().map(|client| (client, known.get(&client).copied().unwrap_or(0))).collect();
    }

    /// The clients that get a SYN in this round.
    fn due(&mut self) -> Vec<SocketAddr> {
        let mut due = Vec::new();
        for (client, sent) in self.0.values_mut().flatten().filter(|(_, sent)| **sent < TICKLES) {
            *sent += 1;
            due.push(*client);
        }
        due
    }

    /// Starts over. What this machine sent while it was cut off, and believed that it held the address, did not arrive.
    fn rearm(&mut self) {
        self.0.values_mut().flatten().for_each(|(_, sent)| *sent = 0);
    }
}

/// Sends one SYN from `from`, whose listener must allow `SO_REUSEPORT`.
fn tickle(from: SocketAddr, client: SocketAddr) -> io::Result<()> {
    let socket = Socket::new(Domain::for_address(from), Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    socket.set_reuse_port(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&from.into())?;
    match socket.connect(&client.into()) {
        Err(error) if error.raw_os_error() == Some(rustix::io::Errno::INPROGRESS.raw_os_error()) => Ok(()),
        other => other,
    }
}

/// The peers of the established connections to `addr`, from the kernel's tables. A dual-stack listener is in the second.
fn connected_clients(addr: SocketAddr) -> Vec<SocketAddr> {
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(|path| std::fs::read_to_string(path).unwrap_or_default());
    let connections = tables.iter().flat_map(|table| table.lines()).filter_map(established);
    let mut clients: Vec<_> = connections.filter(|(local, _)| *local == addr).map(|(_, peer)| peer).collect();
    clients.sort_unstable();
    // The kernel can list a connection twice if others open while the table is read.
    clients.dedup();
    clients.truncate(limits::FLOATING_CLIENTS_MAX);
    clients
}

/// The local and remote address in a line of such a table, if the connection is established.
fn established(line: &str) -> Option<(SocketAddr, SocketAddr)> {
    let mut columns = line.split_whitespace().skip(1);
    let local = columns.next()?;
    let remote = columns.next()?;
    let state = columns.next()?;
    parse_address(local).zip(parse_address(remote)).filter(|_| state == "01")
}

/// Parses `ADDRESS:PORT` in hexadecimal. The kernel prints the address as 32-bit words in native byte order.
fn parse_address(text: &str) -> Option<SocketAddr> {
    let (words, port) = text.split_once(':')?;
    let word = |at: usize| Some(u32::from_str_radix(words.get(at..at + 8)?, 16).ok()?.to_ne_bytes());
    let bytes = (0..words.len()).step_by(8).map(word).collect::<Option<Vec<_>>>()?.concat();
    let v4 = <[u8; 4]>::try_from(bytes.as_slice()).map(IpAddr::from);
    let ip = v4.or_else(|_| <[u8; 16]>::try_from(bytes.as_slice()).map(IpAddr::from)).ok()?;
    Some(SocketAddr::new(ip.to_canonical(), u16::from_str_radix(port, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn the_kernel_lists_the_clients_of_one_address() {
        let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let addrs = listeners.each_ref().map(|listener| listener.local_addr().unwrap());
        let clients = addrs.map(|addr| TcpStream::connect(addr).unwrap());
        let _accepted = listeners.each_ref().map(|listener| listener.accept().unwrap());
        // A read of the table can skip a connection while others close. The gateway reads it in every round.
        let listed = (0..100).map(|_| connected_clients(addrs[0])).find(|listed| !listed.is_empty());
        assert_eq!(listed.unwrap(), [clients[0].local_addr().unwrap()]);
    }

    #[test]
    #[cfg(target_endian = "little")]
    fn ipv6_and_mapped_addresses_are_parsed() {
        let line = "0: 0000000000000000FFFF0000010200C0:01BB B80D0120000000000000000001000000:C350 01 0:0";
        assert_eq!(established(line), "192.0.2.1:443".parse().ok().zip("[2001:db8::1]:50000".parse().ok()));
        assert_eq!(established(&line.replace(" 01 ", " 06 ")), None);
    }

    #[test]
    fn each_orphan_is_due_three_times_for_each_takeover() {
        let [old, new] = ["192.0.2.1:1", "192.0.2.1:2"].map(|text| text.parse::<SocketAddr>().unwrap());
        let mut orphans = Orphans::default();
        let process = "M1".parse().unwrap();
        orphans.replace(process, vec![old]);
        assert_eq!([orphans.due(), orphans.due()], [[old], [old]]);
        orphans.replace(process, vec![old, new]);
        let rounds = [(); 4].map(|()| orphans.due());
        assert_eq!(rounds, [vec![old, new], vec![new], vec![new], vec![]]);
        orphans.rearm();
        assert_eq!(orphans.due(), [old, new]);
    }
}
