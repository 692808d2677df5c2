//! The messages and entries that wire version 5 adds. `tests/formats/wire-5.txt` holds their bytes.

use super::{Sample, check, host, process, sample, status, user};
use crate::wire::client::{RequestBody, Response};
use crate::wire::health::{Alarm, ClusterHealth, GatewayReport, GatewayStatus, Gauge, ProcessReport};
use crate::wire::peer::PeerMessage;
use gaggle_base::id::PublicKey;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::cluster::acme;
use gaggle_protocol::model::cluster::host::{ConfigurationPart, Grant, Machine, Member, Removal};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{OperatorRecord, Record, RecordKey, Value};
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::QueryResponse;

/// The entry that writes one of the cluster's own records.
fn record<T: OperatorRecord>(value: &T) -> Sample {
    let record = Record { collection: T::COLLECTION, key: RecordKey::Id(user()), value: Value::of(value) };
    sample(&format!("Record.{:?}", T::COLLECTION), Payload::Record(record))
}

fn cluster_records() -> Vec<Sample> {
    let issuer = acme::Issuer { der: vec![1, 2] };
    let page =
        QueryResponse::ClusterRecords { found: vec![(user(), Hlc(400), Value::of(&issuer))], next: Some(user()) };
    vec![
        sample("Query.ClusterRecords", RequestBody::Query(Query::ClusterRecords(Collection::AcmeIssuer, Some(user())))),
        sample("Queried.ClusterRecords", Response::Queried(page)),
        record(&acme::Account { url: "https://ca/1".into(), key: vec![3], thumbprint: "t".into() }),
        record(&acme::Certificate { der: vec![1, 2], key: vec![3], issuers: vec![user()] }),
        record(&issuer),
        record(&acme::Attempt { by: process(), retry_at: 500, orders: 1, outages: 2, error: Some("e".into()) }),
    ]
}

fn membership() -> Vec<Sample> {
    let ip = "192.0.2.1".parse().ok();
    let addr = "[::]:443".parse().ok();
    let machine =
        Machine { address: "a.example".into(), port: 6101, listen: ip, public: ip, http: addr, metrics: addr };
    let keys = [0, 1, 2, 3].map(|byte| PublicKey([byte; 32]));
    vec![
        record(&Member { issued: 400, keys, founder: user(), token: Some(user()), name: host(), machine }),
        record(&Grant { founder: user(), name: host(), issued: 400, expires: 500, configuration: user() }),
        record(&Removal { id: user() }),
        record(&ConfigurationPart { configuration: user(), index: 1, bytes: vec![1, 2] }),
    ]
}

fn health() -> Vec<Sample> {
    let problem = Some(Alarm::new("code", "problem", "next"));
    let certificate_expires = Some(500);
    let report = ProcessReport {
        gateway: Some(GatewayReport {
            problem: problem.clone(),
            is_listening: true,
            connections: 3,
            certificate_expires,
        }),
        alarms: problem.iter().cloned().collect(),
        gauges: vec![Gauge { name: "bytes".into(), value: 300 }],
        floating_clients: vec![([192, 0, 2, 1], 50_000).into()],
        ..ProcessReport::from_parts(process())
    };
    let gateway = GatewayStatus {
        problem,
        is_listening: true,
        certificate_expires,
        ..GatewayStatus::from_parts(process(), host(), 3)
    };
    let health = ClusterHealth {
        alarms: Vec::new(),
        gateways: vec![gateway],
        processes: vec![report.clone()],
        hosts_up: vec![host()],
        starting: None,
        ..ClusterHealth::default()
    };
    vec![
        sample("ProcessReports", PeerMessage::ProcessReports(vec![report])),
        sample("Request.Health", RequestBody::Health),
        sample("Response.Health", Response::Health(Box::new(status()), health)),
    ]
}

#[test]
fn every_version_5_message_has_its_golden_bytes() {
    check("wire-5.txt", [cluster_records(), health(), membership()].into_iter().flatten().collect());
}
