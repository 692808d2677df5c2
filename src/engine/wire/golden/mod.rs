//! Golden bytes: one sample of every message on the wire.
//!
//! `tests/formats/wire-1.txt` holds them, a line each, in hex. This build must write them, and read them back. The file is
//! released and never changes: a new message gets a new version and a file of its own.

mod tagged;
mod translated;
mod v10;
mod v10_alerts;
mod v10_social;
mod v10_values;
mod v11;
mod v12;
mod v13;
mod v13_federation;
mod v14;
mod v14_delivery;
mod v14_entrance;
mod v14_inbox;
mod v14_notices;
mod v14_standing;
mod v15;
mod v16;
mod v17;
mod v18;
mod v5;
mod v6;
mod v7;
mod v8;
mod v9;

use gaggle_protocol::model::requests::response::PostView;
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::client::{
    AssignedHost, AssignedProcess, Assignment, ClientFrame, ClusterStatus, FeedFrame, HostStatus, ProcessStatus,
    Request, RequestBody, Response, ServerFrame, Written,
};
use super::heartbeat::{Duty, Fitness, Heartbeat, HostRecord, HostView, Life, PrimaryStatus, ProcessRecord};
use super::peer::{PeerHello, PeerMessage, ReceiverMessage, SenderMessage};
use super::report::{Difference, DiskSpace, HeardHost, HostHealth, HostReport};
use super::{VERSION, Versions, frame};
use crate::dispatch::admission::Accepted;
use crate::replica::keys::Timestamp;
use crate::replica::log::EntryBatch;
use crate::replica::log_digest::LogDigest;
use crate::replica::snapshot::Part;
use gaggle_base::convert;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{Digest, EntryId, Epoch, HostId, Origin, ProcessId, Seq, SessionToken, UserId, VersionVector};
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::topology::{AckLevel, Role};

/// The starts of the lines of the earlier client protocol in `wire-1.txt`.
const EARLIER_PROTOCOL: &[&str] = &[
    "question ",
    "client Request.Write",
    "client Request.Import",
    "client Request.List",
    "client Request.Timeline",
    "client Follow",
    "server Response.Answer",
    "feed Items",
];

/// Checks that bytes decode to the message of a sample.
type Reads = Box<dyn Fn(&[u8]) -> bool>;

/// One message: its line in the recorded file, and a check that the bytes of that line decode to it.
struct Sample {
    line: String,
    reads: Reads,
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

fn unhex(text: &str) -> Vec<u8> {
    (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap()).collect()
}

fn sample<T: Serialize + DeserializeOwned + PartialEq + 'static>(name: &str, message: T) -> Sample {
    let line = format!("{name} {}", hex(&convert::encode(&message)));
    let reads = move |bytes: &[u8]| frame::decode_body::<T>(bytes).as_ref() == Ok(&message);
    Sample { line, reads: Box::new(reads) }
}

/// An error as a client of the last release gets it.
fn untyped(reason: gaggle_base::error::Reason) -> Refusal {
    Refusal { reason: None, ..reason.into() }
}

fn host() -> HostId {
    "h1".parse().unwrap()
}

fn process() -> ProcessId {
    "W1".parse().unwrap()
}

fn origin() -> Origin {
    Origin { host: host(), incarnation: 7 }
}

fn entry(seq: u64) -> EntryId {
    EntryId { origin: origin(), seq: Seq(seq) }
}

fn vector() -> VersionVector {
    [(origin(), Seq(300))].into_iter().collect()
}

fn token() -> SessionToken {
    SessionToken { vector: vector(), hlc: Hlc(400) }
}

fn view() -> HostView {
    let record = HostRecord {
        host: host(),
        version: Hlc(500),
        wall: Wall(600),
        serving: Some(process()),
        relaying: None,
        directing: None,
        epoch: Epoch(2),
        fitness: Fitness::CatchingUp,
        sessions: 3,
        vector: vector(),
        digest: Digest(1 << 100),
        entries: 300,
        disk_bytes: 700,
        topology: 800,
        processes: vec![ProcessRecord { id: process(), life: Life::Up, pid: 900 }],
    };
    HostView { record, up: true }
}

fn peers() -> Vec<Sample> {
    let stream = 300;
    let epoch = Epoch(2);
    let duty = Duty::Relay;
    let part = Part { at: vec![1, 2], bytes: vec![3], next: Some(vec![4, 5]), vector: vector() };
    let batch = EntryBatch { origin: origin(), from: Seq(300), entries: vec![vec![6, 7]] };
    let difference = Difference { upto: entry(2_048), with: "h2".parse().unwrap() };
    let digest = LogDigest { upto: entry(2_048), digest: Digest(1 << 100) };
    let messages = [
        ("Election", PeerMessage::Election { duty: Duty::Direct }),
        ("Alive", PeerMessage::Alive { duty: Duty::Serve }),
        ("Coordinator", PeerMessage::Coordinator { duty, epoch }),
        ("Goodbye", PeerMessage::Goodbye),
        ("Drained", PeerMessage::Drained),
        ("Drain", PeerMessage::Drain),
        ("HostChanged", PeerMessage::HostChanged(view())),
        ("Committed", PeerMessage::Committed { vector: vector(), made: Some(batch.clone()) }),
        ("ReplicaProgress", PeerMessage::ReplicaProgress { host: host(), vector: vector() }),
        ("VectorRequest", PeerMessage::VectorRequest),
        ("VectorResponse", PeerMessage::VectorResponse { vector: vector() }),
        ("Report", PeerMessage::Report(report(vec![difference]))),
        ("Heard", PeerMessage::Heard(vec![heard()])),
    ];
    let sent = [
        ("Open", SenderMessage::Open),
        ("Batch", SenderMessage::Batch { hlc: Hlc(500), batches: vec![batch] }),
        ("SnapshotOffer", SenderMessage::SnapshotOffer { cut: vector() }),
        ("SnapshotPart", SenderMessage::SnapshotPart(part)),
        ("Digests", SenderMessage::Digests(vec![digest])),
    ];
    let received = [
        ("Held", ReceiverMessage::Held(vector())),
        ("Closed", ReceiverMessage::Closed),
        ("SnapshotRequest", ReceiverMessage::SnapshotRequest(vec![1, 2])),
        ("SnapshotPartHeld", ReceiverMessage::SnapshotPartHeld),
    ];
    let sent = sent.into_iter().map(|(name, message)| (name, PeerMessage::FromSender { stream, message }));
    let received = received.into_iter().map(|(name, message)| (name, PeerMessage::FromReceiver { stream, message }));
    let all = messages.into_iter().chain(sent).chain(received);
    all.map(|(name, message)| sample(&format!("peer {name}"), message)).collect()
}

fn report(differing: Vec<Difference>) -> HostReport {
    let health = HostHealth {
        disk_free: 300,
        disk: DiskSpace::Low,
        commit_us: 400,
        is_slow: true,
        missing: 5,
        drained: vec![process()],
        heard: vec![heard()],
    };
    HostReport { host: host(), at: Hlc(500), wire: 1, trimmed_before: Hlc(600), differing, health }
}

fn heard() -> HeardHost {
    HeardHost { host: host(), clock_us: -300, lost_percent: 30 }
}

fn heartbeats() -> Vec<Sample> {
    let primary = PrimaryStatus {
        epoch: Epoch(2),
        fitness: Fitness::DiskFull,
        sessions: 3,
        vector: vector(),
        digest: Digest(1 << 100),
        entries: 300,
        disk_bytes: 700,
    };
    let duties = vec![Duty::Direct, Duty::Serve, Duty::Relay];
    let heartbeat = Heartbeat {
        boot_id: 300,
        hlc: Hlc(400),
        duties,
        epoch: Epoch(2),
        incarnation_settled: true,
        primary: Some(primary),
        number: 600,
        view: Some(view()),
    };
    let versions = Versions { oldest: 1, newest: 1 };
    let hello = PeerHello { versions, cluster: "c".into(), boot_id: 300 };
    vec![sample("heartbeat", heartbeat), sample("hello", hello)]
}

fn clients() -> Vec<Sample> {
    let bodies = [
        ("Assign", RequestBody::Assign),
        ("Status", RequestBody::Status),
        ("Drain", RequestBody::Drain { process: process() }),
        ("WhoAmI", crate::wire::previous::PROBE),
    ];
    let of = |(name, body)| {
        let frame = ClientFrame::Request(Request { number: 300, token: token(), key: None, body });
        sample(&format!("client Request.{name}"), frame)
    };
    let mut samples: Vec<Sample> = bodies.into_iter().map(of).collect();
    samples.push(sample("client Hello", ClientFrame::Hello { versions: Versions { oldest: 1, newest: 1 } }));
    samples
}

fn status() -> ClusterStatus {
    let process = ProcessStatus {
        id: process(),
        role: Role::Connector,
        addr: Some("127.0.0.1:6001".parse().unwrap()),
        life: Life::Left,
        pid: 900,
        duties: vec![Duty::Serve],
    };
    let host = HostStatus {
        name: host(),
        up: true,
        serving: Some(process.id),
        relaying: None,
        directing: None,
        epoch: Epoch(2),
        sessions: 3,
        vector: vector(),
        digest: Digest(1 << 100),
        entries: 300,
        lag: 4,
        disk_bytes: 700,
        report: Some(report(Vec::new())),
        processes: vec![process],
    };
    ClusterStatus { cluster: "c".into(), alarms: vec!["a".into()], hosts: vec![host] }
}

fn assignment() -> Assignment {
    let processes = vec![AssignedProcess { id: process(), addr: "[::1]:6001".parse().unwrap() }];
    let host = AssignedHost { host: host(), serving: None, epoch: Epoch(2), ready: true, processes };
    Assignment { director: Some(process()), hosts: vec![host] }
}

fn post() -> PostView {
    let timestamp = Timestamp { hlc: Hlc(500), origin: origin() };
    let id = "r1".parse().unwrap();
    PostView { cursor: vector(), ..PostView::from_parts(id, "ann".into(), timestamp, Seq(300), "hé".into()) }
}

fn user() -> UserId {
    UserId([9; 16])
}

fn answers() -> Vec<(&'static str, Result<Response, Refusal>)> {
    let name = "ann".to_owned();
    let accepted = Accepted { entry: entry(300), hlc: Hlc(500), user: user(), name };
    let written = Written { accepted, copies: 2, ack: AckLevel::Peer, host: host() };
    vec![
        ("Assigned", Ok(Response::Assigned(assignment()))),
        ("Status", Ok(Response::Status(Box::new(status())))),
        ("Draining", Ok(Response::Draining)),
        ("Written", Ok(Response::Written(written))),
        ("Missing", Ok(Response::Missing { gaps: vec![(entry(1), entry(300))] })),
        ("Refused", Err(Refusal::new(ErrorCode::Busy, "soon"))),
    ]
}

fn servers() -> Vec<Sample> {
    let of = |(name, result)| {
        let frame = ServerFrame::Response { number: 300, token: token(), result };
        sample(&format!("server Response.{name}"), frame)
    };
    let mut samples: Vec<Sample> = answers().into_iter().map(of).collect();
    let versions = Versions { oldest: 1, newest: 1 };
    let hello = ServerFrame::Hello { versions, process: process(), host: host() };
    samples.push(sample("server Hello", hello));
    samples.push(sample("server Assigned", ServerFrame::Assigned(assignment())));
    samples.push(sample("server Serving", ServerFrame::Serving { serving: true, epoch: Epoch(2) }));
    samples.push(sample("feed Ended", FeedFrame::Ended(Refusal::new(ErrorCode::Behind, "ask"))));
    samples
}

fn recorded(file: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/formats").join(file)).unwrap()
}

/// Compares samples with a file of `tests/formats`, and reads each back.
fn check(file: &str, samples: Vec<Sample>) {
    check_except(file, &[], samples);
}

/// The same without the lines that start with one of `retired`, whose messages this build does not create.
fn check_except(file: &str, retired: &[&str], samples: Vec<Sample>) {
    let kept = recorded(file);
    let is_retired = |line: &str| retired.iter().any(|start| line.starts_with(start));
    let before: BTreeSet<&str> = kept.lines().filter(|line| !is_retired(line)).collect();
    let now: BTreeSet<&str> = samples.iter().map(|sample| sample.line.as_str()).collect();
    let changed: Vec<&str> = before.symmetric_difference(&now).copied().collect();
    assert!(
        changed.is_empty(),
        "released messages never change, so record new ones in a new file; these lines differ from {file}:\n{}",
        changed.join("\n")
    );
    for sample in samples {
        let bytes = unhex(sample.line.rsplit(' ').next().unwrap());
        assert!((sample.reads)(&bytes), "{}", sample.line);
    }
}

#[test]
fn every_message_encodes_to_its_golden_bytes_and_decodes_from_them() {
    let samples = [peers(), heartbeats(), clients(), servers()].into_iter().flatten().collect();
    check_except("wire-1.txt", EARLIER_PROTOCOL, samples);
}

#[test]
fn a_build_speaks_to_the_last_release_and_to_no_earlier_one() {
    let released = |newest| Versions { oldest: 0, newest };
    assert_eq!(Versions::OURS.common(released(VERSION - 1)), Some(VERSION - 1));
    assert_eq!(released(VERSION - 1).common(Versions::OURS), Some(VERSION - 1));
    assert_eq!(Versions::OURS.common(released(VERSION - 2)), None);
    assert_eq!(released(VERSION - 2).common(Versions::OURS), None);
    assert_eq!(Versions::upto(u16::MAX), Versions::OURS);
    assert_eq!(Versions { oldest: VERSION + 1, newest: VERSION + 2 }.common(Versions::OURS), None);

    let advice =
        "release 0.1.16 cannot work with 0.1.18: upgrade to 0.1.17 first, or stop all hosts and upgrade them together";
    assert_eq!([Versions::OURS.mismatch(released(16)), released(16).mismatch(Versions::OURS)], [advice; 2]);
}
