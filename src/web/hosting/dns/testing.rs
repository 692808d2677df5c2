//! Samples for the tests of this folder.

use std::net::IpAddr;

use hickory_server::proto::op::{Message, Query};
use hickory_server::proto::rr::{Name, RecordType};

use crate::hosting::dns::zone::Zone;

pub(super) fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

pub(super) fn zone() -> Zone {
    let hosts = [("a", "192.0.2.1"), ("B_", "2001:db8::2")];
    let hosts = hosts.into_iter().map(|(host, address)| (host.parse().unwrap(), ip(address)));
    Zone::new("Social.example", 10, hosts).unwrap()
}

pub(super) fn query(name: &str, kind: RecordType) -> Message {
    let mut request = Message::query();
    request.add_query(Query::query(Name::from_ascii(name).unwrap(), kind));
    request
}
