//! The guard's packets: ARP in Ethernet frames for IPv4, and neighbour discovery for IPv6.
//!
//! A probe is an ordinary request, to which the holder's kernel responds. It ends with the sender's priority, in ARP's
//! padding or in a nonce option, which only other guards read.

use std::net::IpAddr;

use super::veto::{Broadcast, Heard, Rank};

/// The Ethernet type of ARP.
pub(super) const ARP: [u8; 2] = [8, 6];
/// Ethernet, IPv4, the lengths of their addresses, and the operation.
const ARP_REQUEST: [u8; 8] = [0, 1, 8, 0, 6, 4, 0, 1];
/// The `ICMPv6` types of neighbour discovery.
const SOLICITATION: u8 = 135;
const ADVERTISEMENT: u8 = 136;
/// The flag that makes a neighbour advertisement replace a cached address.
const OVERRIDE: u8 = 0x20;
/// The headers of the options with the source's and the target's hardware address.
const SOURCE_OPTION: [u8; 2] = [1, 1];
const TARGET_OPTION: [u8; 2] = [2, 1];
/// Precedes the priority. Together they form a nonce option.
const MARK: &[u8] = b"\x0e\x01gaggl";

/// The id of the virtual router. Those on one network must differ, and their addresses usually do in the last byte.
pub(super) fn router_id(floating: IpAddr) -> u8 {
    match floating {
        IpAddr::V4(ip) => ip.octets()[3].max(1),
        IpAddr::V6(ip) => ip.octets()[15].max(1),
    }
}

/// Whether a VRRP packet from a raw socket is about this address. Only IPv4 includes the IP header.
pub(super) fn is_advertisement(floating: IpAddr, packet: &[u8]) -> bool {
    let header = packet.first().filter(|_| floating.is_ipv4()).map_or(0, |first| usize::from(first & 15) * 4);
    packet.get(header + 1) == Some(&router_id(floating))
}

pub(super) fn encode(floating: IpAddr, mac: [u8; 6], broadcast: Broadcast) -> Vec<u8> {
    let arp = |sender: [u8; 4], target: [u8; 4]| {
        [&[0xff; 6][..], &mac, &ARP, &ARP_REQUEST, &mac, &sender, &[0; 6], &target].concat()
    };
    // The kernel fills in the checksum.
    let discovery = |kind: u8, flags: u8, target: [u8; 16], option: [u8; 2]| {
        [&[kind, 0, 0, 0, flags, 0, 0, 0][..], &target, &option, &mac].concat()
    };
    let marked = |request: Vec<u8>, rank: Rank| [&request[..], MARK, &[rank.priority]].concat();
    match (floating, broadcast) {
        // Without a sender's address it changes no cache (RFC 5227).
        (IpAddr::V4(ip), Broadcast::Probe(rank)) => marked(arp([0; 4], ip.octets()), rank),
        (IpAddr::V4(ip), Broadcast::Announcement) => arp(ip.octets(), ip.octets()),
        (IpAddr::V6(ip), Broadcast::Probe(rank)) => {
            marked(discovery(SOLICITATION, 0, ip.octets(), SOURCE_OPTION), rank)
        }
        (IpAddr::V6(ip), Broadcast::Announcement) => discovery(ADVERTISEMENT, OVERRIDE, ip.octets(), TARGET_OPTION),
    }
}

/// The sender's hardware address and what it says about the floating address, if anything.
pub(super) fn decode(floating: IpAddr, packet: &[u8]) -> Option<([u8; 6], Heard)> {
    let (mac, is_claim, is_request, rest) = match floating {
        IpAddr::V4(ip) => {
            let sender = packet.get(28..32)?;
            let target = packet.get(38..42)?;
            (packet.get(22..28)?, sender == ip.octets(), target == ip.octets(), packet.get(42..)?)
        }
        IpAddr::V6(ip) => {
            let kind = packet.first().filter(|_| packet.get(8..24) == Some(&ip.octets()[..]))?;
            (packet.get(26..32)?, *kind == ADVERTISEMENT, *kind == SOLICITATION, packet.get(32..)?)
        }
    };
    let mac = mac.try_into().ok()?;
    if is_claim {
        return Some((mac, Heard::Claim));
    }
    let priority = *rest.strip_prefix(MARK)?.first()?;
    is_request.then_some((mac, Heard::Probe(Rank { priority, mac })))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_packets_about_the_address_count() {
        let rank = Rank { priority: 240, mac: [1, 2, 3, 4, 5, 6] };
        for pair in [["192.0.2.100", "192.0.2.101"], ["2001:db8::100", "2001:db8::101"]] {
            let [floating, other] = pair.map(|text| text.parse().unwrap());
            for (sent, heard) in [(Broadcast::Probe(rank), Heard::Probe(rank)), (Broadcast::Announcement, Heard::Claim)]
            {
                let packet = encode(floating, rank.mac, sent);
                assert_eq!(decode(floating, &packet), Some((rank.mac, heard)));
                assert_eq!(decode(other, &packet), None);
                assert!((0..packet.len()).all(|end| decode(floating, &packet[..end]).is_none()));
            }
        }
    }
}
