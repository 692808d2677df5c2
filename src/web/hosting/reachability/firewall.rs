//! Ports, and the firewall commands that open them.

use std::collections::BTreeSet;
use std::net::IpAddr;

/// The start of an nft command for the chain of Debian's `/etc/nftables.conf`.
const NFT: &str = "nft insert rule inet filter input";

/// A port of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Port {
    pub(super) service: Service,
    pub(super) number: u16,
}

/// What listens on a port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Service {
    Gateway,
    Acme,
    DnsTcp,
    DnsUdp,
    Quic,
}

impl Service {
    fn protocol(self) -> &'static str {
        match self {
            Self::Gateway | Self::Acme | Self::DnsTcp => "tcp",
            Self::DnsUdp | Self::Quic => "udp",
        }
    }
}

/// Formats the list of each protocol's ports, and joins the results.
fn by_protocol(ports: &[Port], separator: &str, format: impl Fn(&str, &str) -> String) -> String {
    let one = |protocol| {
        let own = ports.iter().filter(|port| port.service.protocol() == protocol);
        let numbers: Vec<_> = BTreeSet::from_iter(own.map(|port| port.number)).iter().map(u16::to_string).collect();
        (!numbers.is_empty()).then(|| format(protocol, &numbers.join(",")))
    };
    ["tcp", "udp"].into_iter().filter_map(one).collect::<Vec<_>>().join(separator)
}

/// For example `TCP 80,443 and UDP 6101`.
pub(super) fn names(ports: &[Port]) -> String {
    by_protocol(ports, " and ", |protocol, list| format!("{} {list}", protocol.to_uppercase()))
}

pub(super) fn allow(ports: &[Port]) -> String {
    let ufw = by_protocol(ports, " && ", |protocol, list| format!("ufw allow {list}/{protocol}"));
    let nft = by_protocol(ports, " && ", |protocol, list| format!("{NFT} {protocol} dport '{{{list}}}' accept"));
    format!("`{ufw}` or `{nft}`")
}

/// Not every ufw knows the protocol, so its rule names VRRP's multicast group.
pub(super) fn allow_vrrp(floating: IpAddr) -> String {
    let group = if floating.is_ipv4() { "224.0.0.18" } else { "ff02::12" };
    format!("`ufw allow to {group}` or `{NFT} meta l4proto 112 accept`")
}
