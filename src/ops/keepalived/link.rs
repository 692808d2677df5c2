//! The guard's raw sockets. VRRP arrives behind the firewall, as it does for keepalived. IP firewalls do not filter ARP.

use std::io::{self, Read};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddrV6};
use std::os::fd::AsRawFd;

use nix::sys::socket::{LinkAddr, bind};
use socket2::{Domain, InterfaceIndexOrAddress, Protocol, Socket, Type};

use super::packets;
use super::veto::{Broadcast, Heard};

/// VRRP's IP protocol and multicast groups.
const VRRP: i32 = 112;
const VRRP_GROUP_V4: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 18);
const VRRP_GROUP_V6: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0x12);
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
/// The packets read from each socket in one tick.
const PACKETS_MAX: usize = 1_024;

/// The network of the floating address.
pub(super) struct Link {
    floating: IpAddr,
    index: u32,
    pub(super) mac: [u8; 6],
    /// Linux responds to ARP on every interface, so a second one on this network would look like another holder.
    own_macs: Vec<[u8; 6]>,
    vrrp: Socket,
    neighbours: Socket,
}

impl Link {
    pub(super) fn open(interface: &str, floating: IpAddr) -> io::Result<Self> {
        let links: Vec<(String, LinkAddr)> = nix::ifaddrs::getifaddrs()?
            .filter_map(|found| Some((found.interface_name, *found.address?.as_link_addr()?)))
            .collect();
        let found = links.iter().find(|(name, _)| name == interface).and_then(|(_, link)| Some((link, link.addr()?)));
        let (link, mac) = found.ok_or_else(|| io::Error::other(format!("{interface} is not an Ethernet interface")))?;
        let index = u32::try_from(link.ifindex()).map_err(io::Error::other)?;
        let raw = |domain, protocol| {
            let socket = Socket::new(domain, Type::RAW.nonblocking(), Some(protocol))?;
            socket.bind_device(Some(interface.as_bytes())).map(|()| socket)
        };
        let (vrrp, neighbours);
        match floating {
            IpAddr::V4(_) => {
                vrrp = raw(Domain::IPV4, Protocol::from(VRRP))?;
                vrrp.join_multicast_v4_n(&VRRP_GROUP_V4, &InterfaceIndexOrAddress::Index(index))?;
                neighbours = raw(Domain::PACKET, Protocol::from(i32::from(u16::from_ne_bytes(packets::ARP))))?;
                bind(neighbours.as_raw_fd(), link)?;
            }
            IpAddr::V6(ip) => {
                vrrp = raw(Domain::IPV6, Protocol::from(VRRP))?;
                vrrp.join_multicast_v6(&VRRP_GROUP_V6, index)?;
                neighbours = raw(Domain::IPV6, Protocol::ICMPV6)?;
                neighbours.join_multicast_v6(&solicited_nodes(ip), index)?;
                neighbours.set_multicast_loop_v6(false)?;
                // Neighbour discovery accepts no other hop limit.
                neighbours.set_multicast_hops_v6(255)?;
            }
        }
        let own_macs = links.iter().filter_map(|(_, link)| link.addr()).collect();
        Ok(Self { floating, index, mac, own_macs, vrrp, neighbours })
    }

    /// What other machines have sent since the last call. Never blocks.
    pub(super) fn receive(&self) -> Vec<Heard> {
        let advertisements = drain(&self.vrrp, |packet| {
            packets::is_advertisement(self.floating, packet).then_some(Heard::Advertisement)
        });
        let others = drain(&self.neighbours, |packet| {
            let (mac, heard) = packets::decode(self.floating, packet)?;
            (!self.own_macs.contains(&mac)).then_some(heard)
        });
        [advertisements, others].concat()
    }

    pub(super) fn send(&self, broadcast: Broadcast) -> io::Result<usize> {
        let packet = packets::encode(self.floating, self.mac, broadcast);
        let group = match (self.floating, broadcast) {
            (IpAddr::V4(_), _) => return self.neighbours.send(&packet),
            (IpAddr::V6(ip), Broadcast::Probe(_)) => solicited_nodes(ip),
            (IpAddr::V6(_), Broadcast::Announcement) => ALL_NODES,
        };
        self.neighbours.send_to(&packet, &SocketAddrV6::new(group, 0, 0, self.index).into())
    }
}

fn drain(mut socket: &Socket, decode: impl Fn(&[u8]) -> Option<Heard>) -> Vec<Heard> {
    let mut buffer = [0; 128];
    let next = || socket.read(&mut buffer).ok().map(|length| decode(&buffer[..length]));
    std::iter::from_fn(next).take(PACKETS_MAX).flatten().collect()
}

/// The multicast group that the holder of an address listens to.
fn solicited_nodes(ip: Ipv6Addr) -> Ipv6Addr {
    let [.., high, low] = ip.segments();
    Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00 | high, low)
}
