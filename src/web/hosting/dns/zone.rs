//! The zone of the cluster's name, and the response to a query. Nothing here does I/O.

use std::net::IpAddr;

use hickory_server::proto::op::{Edns, Message, Metadata, OpCode, Query, ResponseCode};
use hickory_server::proto::rr::rdata::{NS, SOA};
use hickory_server::proto::rr::{DNSClass, Name, RData, Record, RecordType};

use gaggle_base::id::HostId;

/// The TTL of NS records and their addresses, in seconds. They do not follow readiness: a resolver needs them in its cache
/// to find a live server when one dies.
const SERVERS_TTL: u32 = 3_600;
/// The largest UDP message in either direction. It is not fragmented on common links.
pub(super) const UDP_BYTES_MAX: u16 = 1_232;

/// The records that change only with the topology.
#[derive(Debug)]
pub(super) struct Zone {
    name: Name,
    /// The TTL of the name's addresses and of negative responses, in seconds.
    ttl: u32,
    /// The name servers, sorted.
    servers: Vec<(Name, IpAddr)>,
}

/// How far a gateway is from serving, best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Readiness {
    Ready,
    /// It does not serve, but answers ACME challenges.
    Listening,
}

/// A gateway that may be listed. The order of the fields is the order of preference.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Candidate {
    pub(super) readiness: Readiness,
    pub(super) load: u32,
    pub(super) address: IpAddr,
}

/// The addresses of the ready gateways, least loaded first. If none is ready, those that listen: the first certificate can
/// only be issued once the name resolves.
pub(super) fn listed(mut candidates: Vec<Candidate>) -> Vec<IpAddr> {
    candidates.sort_unstable();
    let best = candidates.first().map(|candidate| candidate.readiness);
    let mut addresses = Vec::new();
    for candidate in candidates {
        if Some(candidate.readiness) == best && !addresses.contains(&candidate.address) {
            addresses.push(candidate.address);
        }
    }
    addresses
}

impl Zone {
    /// A zone with the name server `ns-HOST` for each host. None if the name is invalid, or too long for these labels.
    pub(super) fn new(name: &str, ttl: u32, hosts: impl Iterator<Item = (HostId, IpAddr)>) -> Option<Self> {
        let mut name = Name::from_ascii(name).ok()?.to_lowercase();
        name.set_fqdn(true);
        let server = |(host, address): (HostId, IpAddr)| {
            let label = format!("ns-{host}").to_ascii_lowercase().replace('_', "-");
            Some((name.prepend_label(label.trim_end_matches('-').as_bytes()).ok()?, address))
        };
        let mut servers = hosts.map(server).collect::<Option<Vec<_>>>()?;
        servers.sort();
        servers.dedup();
        Some(Self { name, ttl, servers })
    }

    /// The NS and glue records for the parent zone, in zone file syntax, and a comment if they are private.
    pub(super) fn delegation(&self) -> Vec<String> {
        let line = |record: Record| {
            format!("{} {} IN {} {}", record.name.to_ascii(), record.ttl, record.record_type(), record.data)
        };
        let is_private = |(_, address): &(Name, IpAddr)| match address {
            IpAddr::V4(address) => address.is_private(),
            IpAddr::V6(address) => address.is_unique_local(),
        };
        let warning = "; The internet cannot reach a private address. For a public name, use `init --public-address`.";
        let warning = self.servers.iter().any(is_private).then(|| warning.to_owned());
        self.name_servers().into_iter().chain(self.glue()).map(line).chain(warning).collect()
    }

    /// The response to `request`, where `gateways` is the result of [`listed`].
    pub(super) fn respond(&self, request: &Message, gateways: &[IpAddr]) -> Message {
        let mut response = Message::response(request.metadata.id, request.metadata.op_code);
        response.metadata = Metadata::response_from_request(&request.metadata);
        if let Some(theirs) = &request.edns {
            let mut ours = Edns::new();
            ours.set_max_payload(UDP_BYTES_MAX).set_dnssec_ok(theirs.flags().dnssec_ok);
            response.edns = Some(ours);
        }
        let code = if let [query] = request.queries.as_slice() {
            response.queries.push(query.clone());
            self.rejection(request, query).unwrap_or_else(|| self.look_up(query, gateways, &mut response))
        } else {
            ResponseCode::FormErr
        };
        response.metadata.response_code = code;
        response
    }

    fn rejection(&self, request: &Message, query: &Query) -> Option<ResponseCode> {
        let is_transfer = matches!(query.query_type(), RecordType::AXFR | RecordType::IXFR);
        if request.version() > 0 {
            Some(ResponseCode::BADVERS)
        } else if request.metadata.op_code != OpCode::Query {
            Some(ResponseCode::NotImp)
        } else if query.query_class() != DNSClass::IN || is_transfer || !self.name.zone_of(query.name()) {
            Some(ResponseCode::Refused)
        } else {
            None
        }
    }

    fn look_up(&self, query: &Query, gateways: &[IpAddr], response: &mut Message) -> ResponseCode {
        let name = query.name();
        let kind = query.query_type();
        let mut records: Vec<Record> = if *name == self.name {
            if gateways.is_empty() && matches!(kind, RecordType::A | RecordType::AAAA) {
                // A resolver would cache an empty response. After a failure it asks another host, which may know better.
                return ResponseCode::ServFail;
            }
            let addresses = gateways.iter().map(|address| address_record(name, self.ttl, *address));
            addresses.chain(self.name_servers()).chain([self.authority()]).collect()
        } else {
            self.glue().filter(|record| record.name == *name).collect()
        };
        let code = if records.is_empty() { ResponseCode::NXDomain } else { ResponseCode::NoError };
        // ANY gets one record set (RFC 8482), which keeps it useless for amplification.
        let wanted = if kind == RecordType::ANY { records.first().map(Record::record_type) } else { Some(kind) };
        records.retain(|record| Some(record.record_type()) == wanted);
        if records.is_empty() {
            response.authorities.push(self.authority());
        } else if wanted == Some(RecordType::NS) {
            response.additionals.extend(self.glue());
        }
        response.answers = records;
        response.metadata.authoritative = true;
        code
    }

    fn name_servers(&self) -> Vec<Record> {
        let mut names: Vec<&Name> = self.servers.iter().map(|(name, _)| name).collect();
        names.dedup();
        let record = |server: &Name| Record::from_rdata(self.name.clone(), SERVERS_TTL, RData::NS(NS(server.clone())));
        names.into_iter().map(record).collect()
    }

    fn glue(&self) -> impl Iterator<Item = Record> {
        self.servers.iter().map(|(name, address)| address_record(name, SERVERS_TTL, *address))
    }

    /// The SOA record. No secondary copies the zone, so its serial and timers have no effect.
    fn authority(&self) -> Record {
        let primary = self.servers.first().map_or(&self.name, |(name, _)| name).clone();
        let mailbox = self.name.prepend_label("hostmaster").unwrap_or_else(|_| self.name.clone());
        let soa = SOA::new(primary, mailbox, 1, 3_600, 600, 1_209_600, self.ttl);
        Record::from_rdata(self.name.clone(), self.ttl, RData::SOA(soa))
    }
}

fn address_record(name: &Name, ttl: u32, address: IpAddr) -> Record {
    let data = match address.to_canonical() {
        IpAddr::V4(address) => RData::A(address.into()),
        IpAddr::V6(address) => RData::AAAA(address.into()),
    };
    Record::from_rdata(name.clone(), ttl, data)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosting::dns::testing::{ip, query, zone};

    /// The code, the answers' data and the types in the authority section.
    fn ask(name: &str, kind: RecordType, gateways: &[&str]) -> (ResponseCode, Vec<String>, Vec<RecordType>) {
        let gateways: Vec<_> = gateways.iter().map(|address| ip(address)).collect();
        let response = zone().respond(&query(name, kind), &gateways);
        let code = response.metadata.response_code;
        assert_eq!(response.metadata.authoritative, matches!(code, ResponseCode::NoError | ResponseCode::NXDomain));
        assert!(!response.metadata.recursion_available);
        let answers = response.answers.iter().map(|record| format!("{} {}", record.ttl, record.data)).collect();
        (code, answers, response.authorities.iter().map(Record::record_type).collect())
    }

    fn found(answers: &[&str]) -> (ResponseCode, Vec<String>, Vec<RecordType>) {
        (ResponseCode::NoError, answers.iter().map(ToString::to_string).collect(), vec![])
    }

    #[test]
    fn ready_gateways_are_listed_by_load_and_others_only_if_none_is_ready() {
        let gateway = |readiness, load, address| Candidate { readiness, load, address: ip(address) };
        let waiting = gateway(Readiness::Listening, 0, "192.0.2.3");
        let ready = [(9, "192.0.2.1"), (2, "192.0.2.2"), (12, "192.0.2.2")];
        let ready = ready.map(|(load, address)| gateway(Readiness::Ready, load, address));
        assert_eq!(listed([&ready[..], &[waiting]].concat()), [ip("192.0.2.2"), ip("192.0.2.1")]);
        assert_eq!(listed(vec![waiting]), [ip("192.0.2.3")]);
        assert!(listed(vec![]).is_empty());
    }

    #[test]
    fn the_name_has_the_listed_addresses_of_each_family() {
        let gateways = ["192.0.2.9", "2001:db8::2", "192.0.2.1"];
        for kind in [RecordType::A, RecordType::ANY] {
            assert_eq!(ask("social.example.", kind, &gateways), found(&["10 192.0.2.9", "10 192.0.2.1"]));
        }
        assert_eq!(ask("sOcIaL.EXAMPLE.", RecordType::AAAA, &gateways), found(&["10 2001:db8::2"]));
        assert_eq!(ask("social.example.", RecordType::A, &[]), (ResponseCode::ServFail, vec![], vec![]));
    }

    #[test]
    fn name_servers_match_the_delegation_whatever_is_ready() {
        let servers = ["3600 ns-a.social.example.", "3600 ns-b.social.example."];
        assert_eq!(ask("social.example.", RecordType::NS, &[]), found(&servers));
        assert_eq!(ask("NS-A.social.example.", RecordType::A, &[]), found(&["3600 192.0.2.1"]));
        let soa = "10 ns-a.social.example. hostmaster.social.example. 1 3600 600 1209600 10";
        assert_eq!(ask("social.example.", RecordType::SOA, &[]), found(&[soa]));
        let delegation = [
            "social.example. 3600 IN NS ns-a.social.example.",
            "social.example. 3600 IN NS ns-b.social.example.",
            "ns-a.social.example. 3600 IN A 192.0.2.1",
            "ns-b.social.example. 3600 IN AAAA 2001:db8::2",
        ];
        assert_eq!(zone().delegation(), delegation);
    }

    #[test]
    fn missing_types_missing_names_and_other_zones_get_different_codes() {
        let no_data = (ResponseCode::NoError, vec![], vec![RecordType::SOA]);
        let no_name = (ResponseCode::NXDomain, vec![], vec![RecordType::SOA]);
        let refused = (ResponseCode::Refused, vec![], vec![]);
        for (name, kind, expected) in [
            ("social.example.", RecordType::AAAA, &no_data),
            ("social.example.", RecordType::CAA, &no_data),
            ("ns-b.social.example.", RecordType::A, &no_data),
            ("www.social.example.", RecordType::A, &no_name),
            ("x.ns-a.social.example.", RecordType::ANY, &no_name),
            ("example.", RecordType::NS, &refused),
            ("asocial.example.", RecordType::A, &refused),
            ("social.example.", RecordType::AXFR, &refused),
        ] {
            assert_eq!(&ask(name, kind, &["192.0.2.1"]), expected, "{name} {kind}");
        }
    }

    #[test]
    fn unsupported_requests_are_rejected_and_edns_is_echoed() {
        let respond = |change: fn(&mut Message)| {
            let mut request = query("social.example.", RecordType::SOA);
            change(&mut request);
            let response = zone().respond(&request, &[]);
            (response.metadata.response_code, response.edns.as_ref().map(|edns| (edns.version(), edns.max_payload())))
        };
        assert_eq!(respond(|request| request.queries.clear()), (ResponseCode::FormErr, None));
        assert_eq!(respond(|request| request.metadata.op_code = OpCode::Update), (ResponseCode::NotImp, None));
        assert_eq!(respond(|request| request.queries[0].query_class = DNSClass::CH), (ResponseCode::Refused, None));
        assert_eq!(respond(|request| request.edns = Some(Edns::new())), (ResponseCode::NoError, Some((0, 1_232))));
        let newer = respond(|request| {
            request.edns.insert(Edns::new()).set_version(1);
        });
        assert_eq!(newer, (ResponseCode::BADVERS, Some((0, 1_232))));
    }
}
