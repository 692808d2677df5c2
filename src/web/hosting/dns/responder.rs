//! Turns the bytes of a query into the bytes of its response, within the rate and size limits. Nothing here does I/O.

use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::time::Duration;

use hickory_server::proto::op::{Header, Message, MessageType, ResponseCode};
use hickory_server::proto::serialize::binary::BinDecodable;

use crate::hosting::dns::zone::{UDP_BYTES_MAX, Zone};
use gaggle_base::rate_limit::RateLimit;
use gaggle_base::time::Instant;

/// UDP responses per second to one network (an IPv4 /24 or an IPv6 /56). A resolver needs a few per TTL.
const RESPONSES_PER_SECOND: u64 = 100;
/// Networks are hashed into this many rate limits, so forged source addresses cannot grow the table.
const BUCKETS: u64 = 4_096;

/// The state of a DNS server.
#[derive(Debug)]
pub(super) struct Responder {
    zone: Zone,
    /// The addresses that the name resolves to.
    pub(super) gateways: Vec<IpAddr>,
    /// Randomly keyed, so that nobody can choose a network that shares another one's bucket.
    hasher: RandomState,
    responses: RateLimit<u64>,
    /// Truncated responses to networks above their limit. A resolver whose address is being forged then retries over TCP,
    /// and the response is no larger than the query.
    truncations: RateLimit<u64>,
}

impl Responder {
    pub(super) fn new(zone: Zone) -> Self {
        let limit = || RateLimit::new(RESPONSES_PER_SECOND, Duration::from_secs(1));
        Self { zone, gateways: Vec::new(), hasher: RandomState::new(), responses: limit(), truncations: limit() }
    }

    /// The response to a datagram, if it gets one.
    pub(super) fn udp(&mut self, now: Instant, from: IpAddr, query: &[u8]) -> Option<Vec<u8>> {
        let bucket = self.hasher.hash_one(network(from)) % BUCKETS;
        let is_limited = self.responses.take(now, bucket, 1).is_err();
        if is_limited {
            self.truncations.take(now, bucket, 1).ok()?;
        }
        let (response, size_max) = self.respond(query)?;
        let whole = response.to_vec().ok().filter(|bytes| !is_limited && bytes.len() <= usize::from(size_max));
        whole.or_else(|| response.truncate().to_vec().ok())
    }

    /// The response to a message on a connection, whose source address cannot be forged.
    pub(super) fn tcp(&self, query: &[u8]) -> Option<Vec<u8>> {
        self.respond(query)?.0.to_vec().ok()
    }

    /// The response, and the largest datagram that the client accepts. Responses get none, or two servers could loop.
    fn respond(&self, query: &[u8]) -> Option<(Message, u16)> {
        let header = Header::from_bytes(query).ok()?.metadata;
        (header.message_type == MessageType::Query).then(|| match Message::from_vec(query) {
            Ok(request) => (self.zone.respond(&request, &self.gateways), request.max_payload().min(UDP_BYTES_MAX)),
            Err(_) => (Message::error_msg(header.id, header.op_code, ResponseCode::FormErr), UDP_BYTES_MAX),
        })
    }
}

fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V4(address) => IpAddr::V4((address.to_bits() >> 8 << 8).into()),
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 72 << 72).into()),
    }
}

#[cfg(test)]
mod tests {
    use hickory_server::proto::op::Edns;
    use hickory_server::proto::rr::RecordType;

    use super::*;
    use crate::hosting::dns::testing::{ip, query, zone};

    fn responder(gateways: u8) -> Responder {
        let mut responder = Responder::new(zone());
        responder.gateways = (1..=gateways).map(|last| IpAddr::from([192, 0, 2, last])).collect();
        responder
    }

    /// The number of answers, and whether the response is truncated.
    fn summary(response: Option<Vec<u8>>) -> Option<(usize, bool)> {
        let response = Message::from_vec(&response?).unwrap();
        Some((response.answers.len(), response.metadata.truncation))
    }

    #[test]
    fn a_network_above_its_rate_gets_truncated_responses_and_then_none() {
        let mut responder = responder(1);
        let start = Instant::default();
        let bytes = query("social.example.", RecordType::A).to_vec().unwrap();
        let mut ask = |now, last| summary(responder.udp(now, IpAddr::from([198, 51, 100, last]), &bytes));
        let responses: Vec<_> = (0..250).map(|last| ask(start, last)).collect();
        assert_eq!(responses, [vec![Some((1, false)); 100], vec![Some((0, true)); 100], vec![None; 50]].concat());
        assert_eq!(ask(start + Duration::from_secs(1), 1), Some((1, false)));
        let others = (0..10).filter_map(|third| responder.udp(start, IpAddr::from([203, 0, third, 1]), &bytes));
        assert!(others.count() > 5, "other networks have their own limits, unless they share the bucket");
    }

    #[test]
    fn a_response_that_exceeds_the_datagram_size_is_truncated() {
        let mut responder = responder(40);
        let mut request = query("social.example.", RecordType::A);
        let now = Instant::default();
        let from = ip("198.51.100.1");
        let plain = request.to_vec().unwrap();
        assert_eq!(summary(responder.udp(now, from, &plain)), Some((0, true)));
        assert_eq!(summary(responder.tcp(&plain)), Some((40, false)));
        request.edns.insert(Edns::new()).set_max_payload(4_096);
        assert_eq!(summary(responder.udp(now, from, &request.to_vec().unwrap())), Some((40, false)));
    }

    #[test]
    fn the_question_keeps_its_case_and_only_queries_get_a_response() {
        let responder = responder(1);
        let bytes = query("sOCial.exAMple.", RecordType::A).to_vec().unwrap();
        let response = responder.tcp(&bytes).unwrap();
        assert_eq!(response[12..bytes.len()], bytes[12..]);
        assert_eq!(responder.tcp(&response), None);
        assert_eq!(responder.tcp(&bytes[..11]), None);
        let malformed = Message::from_vec(&responder.tcp(&bytes[..15]).unwrap()).unwrap();
        assert_eq!(malformed.metadata.response_code, ResponseCode::FormErr);
    }
}
