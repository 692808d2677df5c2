//! Checks that no input makes a decoder panic, and that no client request crashes a process.
//!
//! Random bytes mostly fail at the first field, so valid messages are also mutated in a few places. Those get deep into
//! the decoders, and many still decode. A decoded value is passed on to the node or the store, because forged values
//! must not crash those either. `fuzz/` has targets for longer runs of the same decoders.

#![expect(clippy::unwrap_used, reason = "test code: these values are made here")]

use gaggle_protocol::model::requests::query::PostsQuery;
use std::fmt::Debug;
use std::net::Ipv4Addr;

use gaggle::client::v2;
use gaggle_base::convert;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{ClientId, EntryId, Epoch, FeedId, Origin, PublicKey, Seq, SessionToken, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Instant, Now, Wall};
use gaggle_base::topology::Topology;
use gaggle_engine::mesh::io::{Input, Output, Rank};
use gaggle_engine::mesh::node::{Node, NodeConfig};
use gaggle_engine::replica::log::EntryBatch;
use gaggle_engine::replica::log_digest;
use gaggle_engine::replica::log_digest::{Compared, LogDigest};
use gaggle_engine::replica::meta::WriterMark;
use gaggle_engine::replica::snapshot::Part;
use gaggle_engine::service::{Write, WriteId};
use gaggle_engine::social::tables::schema::Entry;
use gaggle_engine::wire::Versions;
use gaggle_engine::wire::client::{ClientFrame, FeedFrame, Request, RequestBody, Response, ServerFrame};
use gaggle_engine::wire::frame;
use gaggle_engine::wire::heartbeat::{Duty, Fitness, Heartbeat, HostRecord, HostView, PrimaryStatus};
use gaggle_engine::wire::peer::{PeerHello, PeerMessage, ReceiverMessage, SenderMessage};
use gaggle_engine::wire::report::{Difference, HostHealth, HostReport};
use gaggle_node::store::{MemoryStore, Store};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Post;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{Query, StreamKind, Timeline};
use gaggle_protocol::model::users::account::Register;
use proptest::prelude::*;
use serde::Serialize;
use serde::de::DeserializeOwned;

const TOPOLOGY: &str = include_str!("../topology/lenss.toml");

fn origin() -> Origin {
    Origin { host: "lenss3".parse().unwrap(), incarnation: 7 }
}

fn vector() -> VersionVector {
    [(origin(), Seq(9))].into_iter().collect()
}

fn token() -> SessionToken {
    SessionToken { vector: vector(), hlc: Hlc(77) }
}

fn key() -> PublicKey {
    PublicKey([1; 32])
}

fn request(body: RequestBody) -> ClientFrame {
    ClientFrame::Request(Request { number: 3, token: token(), key: None, body })
}

fn entry(seq: u64, payload: Payload) -> Entry {
    let user = UserId::of(&key());
    let id = EntryId { origin: origin(), seq: Seq(seq) };
    Entry {
        id,
        hlc: Hlc(seq),
        user,
        request: format!("r{seq}").parse().unwrap(),
        after: VersionVector::new(),
        payload,
        backdated: None,
        is_late_act: false,
    }
}

fn run() -> EntryBatch {
    let name = "ann".parse().unwrap();
    let text = "hello".parse().unwrap();
    let entries = [
        entry(1, Payload::Register(Register { key: key(), name })),
        entry(2, Payload::Post(Post::from_parts(text, Default::default()))),
    ];
    EntryBatch { origin: origin(), from: Seq(1), entries: entries.iter().map(gaggle_base::convert::encode).collect() }
}

fn view() -> HostView {
    let record = HostRecord {
        host: origin().host,
        version: Hlc(5),
        wall: Wall(6),
        serving: Some("W5".parse().unwrap()),
        relaying: None,
        directing: None,
        epoch: Epoch(2),
        fitness: Fitness::Ready,
        sessions: 1,
        vector: vector(),
        digest: gaggle_base::id::Digest::default(),
        entries: 9,
        disk_bytes: 10,
        topology: 11,
        processes: Vec::new(),
    };
    HostView { record, up: true }
}

fn bytes<T: Serialize>(message: &T) -> Vec<u8> {
    convert::encode(message)
}

/// Valid encodings of each kind of message, including variants that carry data.
fn samples() -> Vec<Vec<u8>> {
    let refusal = Refusal::new(ErrorCode::Busy, "in a moment");
    let write = Operation::post("hello".parse().unwrap());
    let body = RequestBody::Execute { id: "r1".parse().unwrap(), op: write, ack: None };
    let direct = v2::Operation::direct(vec!["bob".into()], "hello".parse().unwrap());
    let timeline = RequestBody::Query(Query::Posts(PostsQuery {
        of: Timeline::By("ann".into()),
        limit: 20,
        since: Some(vector()),
        before: None,
        after: None,
        floor: None,
        selection: None,
    }));
    let status = PrimaryStatus {
        epoch: Epoch(2),
        fitness: Fitness::Ready,
        sessions: 1,
        vector: vector(),
        digest: gaggle_base::id::Digest::default(),
        entries: 9,
        disk_bytes: 10,
    };
    let gaps = vec![(EntryId { origin: origin(), seq: Seq(1) }, EntryId { origin: origin(), seq: Seq(2) })];
    let response = ServerFrame::Response { number: 1, token: token(), result: Ok(Response::Missing { gaps }) };
    let beat = Heartbeat {
        boot_id: 1,
        hlc: Hlc(2),
        duties: vec![Duty::Serve],
        epoch: Epoch(2),
        incarnation_settled: true,
        primary: Some(status),
        number: 7,
        view: Some(view()),
    };
    let digest = LogDigest { upto: EntryId { origin: origin(), seq: Seq(1_024) }, digest: gaggle_base::id::Digest(7) };
    let differing = vec![Difference { upto: digest.upto, with: "lenss4".parse().unwrap() }];
    let hello = PeerHello { versions: Versions::OURS, cluster: "lenss".into(), boot_id: 1 };
    vec![
        bytes(&request(body)),
        bytes(&request(timeline)),
        bytes(&ClientFrame::Subscribe { key: None, kind: StreamKind::Home, token: token(), since: vector() }),
        bytes(&request(RequestBody::Execute { id: "r2".parse().unwrap(), op: direct, ack: None })),
        bytes(&request(RequestBody::Query(v2::Query::conversations(20)))),
        bytes(&ClientFrame::Subscribe { key: None, kind: v2::StreamKind::Direct, token: token(), since: vector() }),
        bytes(&response),
        bytes(&ServerFrame::Serving { serving: true, epoch: Epoch(3) }),
        bytes(&FeedFrame::Events { events: Vec::new(), cursor: vector(), token: token() }),
        bytes(&FeedFrame::Ended(refusal)),
        bytes(&hello),
        bytes(&beat),
        bytes(&PeerMessage::HostChanged(view())),
        bytes(&from_receiver(ReceiverMessage::Held(vector()))),
        bytes(&from_sender(SenderMessage::Batch { hlc: Hlc(2), batches: vec![run()] })),
        bytes(&from_sender(SenderMessage::SnapshotOffer { cut: vector() })),
        bytes(&PeerMessage::Report(HostReport {
            host: origin().host,
            at: Hlc(1),
            wire: 1,
            trimmed_before: Hlc(2),
            differing,
            health: HostHealth::default(),
        })),
        bytes(&from_sender(SenderMessage::Digests(vec![digest]))),
        bytes(&from_receiver(ReceiverMessage::SnapshotRequest(vec![7; 20]))),
        bytes(&from_sender(SenderMessage::SnapshotPart(part(snapshot(), vector())))),
        run().entries.remove(0),
        snapshot(),
        TOPOLOGY.as_bytes().to_vec(),
    ]
}

fn store() -> MemoryStore {
    let store = MemoryStore::new();
    let store_state = store.take_epoch(&WriterMark { process: "W5".parse().unwrap(), pid: 1, version: 1 }).unwrap();
    assert_eq!(store_state.epoch, Epoch(1));
    store
}

fn commit(store: &MemoryStore, write: Write) {
    store.commit(Epoch(1), Wall(1), vec![(WriteId(1), write)]).unwrap();
}

/// A chunk of a small host's tables.
fn snapshot() -> Vec<u8> {
    let store = store();
    commit(&store, Write::Batch(run()));
    let mut chunk = Vec::new();
    store.read(&mut |rows| chunk = gaggle_engine::service::read_chunk(rows, &[], 1 << 20).bytes).unwrap();
    chunk
}

fn from_sender(message: SenderMessage) -> PeerMessage {
    PeerMessage::FromSender { stream: 1, message }
}

fn from_receiver(message: ReceiverMessage) -> PeerMessage {
    PeerMessage::FromReceiver { stream: 1, message }
}

/// A snapshot that consists of a single part.
fn part(bytes: Vec<u8>, vector: VersionVector) -> Part {
    Part { at: Vec::new(), bytes, next: None, vector }
}

/// Decodes a message and, if that succeeds, checks that it survives a round trip.
fn decode<T: Serialize + DeserializeOwned + PartialEq + Debug>(bytes: &[u8]) -> Option<T> {
    let message: T = frame::decode_body(bytes).ok()?;
    assert_eq!(frame::decode_body::<T>(&self::bytes(&message)).as_ref(), Ok(&message));
    Some(message)
}

/// Passes the bytes to every decoder, and what they decode to a node or a store.
fn feed_decoders(bytes: &[u8]) {
    if let Some(frame) = decode::<ClientFrame>(bytes) {
        drop(run_node(frame));
    }
    decode::<ServerFrame>(bytes);
    decode::<FeedFrame>(bytes);
    decode::<PeerHello>(bytes);
    decode::<Heartbeat>(bytes);
    let store = store();
    commit(&store, Write::Batch(run()));
    match decode::<PeerMessage>(bytes) {
        Some(PeerMessage::FromSender { message: SenderMessage::Batch { batches, .. }, .. }) => {
            batches.into_iter().for_each(|batch| commit(&store, Write::Batch(batch)));
        }
        Some(PeerMessage::FromSender { message: SenderMessage::SnapshotPart(part), .. }) => {
            commit(&store, Write::Snapshot(part));
        }
        Some(PeerMessage::FromSender { message: SenderMessage::Digests(digests), .. }) => {
            store.read(&mut |rows| assert_eq!(log_digest::compare(rows, &digests), Compared::default())).unwrap();
        }
        Some(PeerMessage::FromReceiver { message: ReceiverMessage::Held(vector), .. }) => {
            commit(&store, Write::Snapshot(part(Vec::new(), vector.clone())));
            commit(&store, Write::Truncate(vector));
        }
        _ => {}
    }
    if let Ok(entry) = gaggle_engine::replica::entry::decode::<Payload>(bytes) {
        let run = EntryBatch { origin: entry.id.origin, from: entry.id.seq, entries: vec![bytes.to_vec()] };
        commit(&store, Write::Batch(run));
    }
    commit(&store, Write::Snapshot(part(bytes.to_vec(), VersionVector::new())));
    let _ = Topology::parse(&String::from_utf8_lossy(bytes), "lenss.toml");
}

/// Passes a client's frame to a primary, runs its timers for a few simulated seconds, and returns its outputs.
fn run_node(frame: ClientFrame) -> Vec<Output> {
    let at = |ms: u64| {
        let mono = Instant::from_micros(ms * 1_000);
        Now { mono, boot: mono, wall: Wall(1_700_000_000_000_000 + ms * 1_000) }
    };
    let topology = Topology::parse(TOPOLOGY, "lenss.toml").unwrap();
    let me = "W5".parse().unwrap();
    let versions = Versions::OURS;
    let mut node = Node::new(
        NodeConfig {
            topology,
            topology_hash: 0,
            me,
            boot_id: 1,
            pid: 1,
            seed: 1,
            versions,
            block: 4,
            newest: Hlc::ZERO,
        },
        at(0),
    );
    let mut out = Vec::new();
    node.handle_timeout(at(400), &mut out);
    let store_state = store().take_epoch(&WriterMark { process: me, pid: 1, version: 1 }).unwrap();
    node.handle_input(at(500), Input::EpochTaken(Ok(store_state)), &mut out);
    let client = ClientId(1);
    node.handle_input(
        at(500),
        Input::ClientOpened { client, key: Some(key()), rank: Rank::User, addr: Ipv4Addr::LOCALHOST.into() },
        &mut out,
    );
    for ms in [600, 2_000, 5_000] {
        match frame.clone() {
            ClientFrame::Hello { .. } | ClientFrame::Multiplex => {}
            ClientFrame::Act(request, terms) => {
                node.handle_input(at(ms), Input::Act { client, request, terms }, &mut out)
            }
            ClientFrame::Request(request) => node.handle_input(at(ms), Input::Client { client, request }, &mut out),
            ClientFrame::Retired(never) => match never {},
            ClientFrame::Subscribe { key, kind, token, since } => {
                let feed = FeedId(ms);
                node.handle_input(at(ms), Input::StreamOpened { client, feed, key, kind, token, since }, &mut out);
            }
        }
        for later in 1..4 {
            node.handle_timeout(at(ms + later * 400), &mut out);
        }
        node.check_invariants();
    }
    out
}

#[test]
fn every_sample_is_valid() {
    let samples = samples();
    let decoded = samples.iter().filter(|bytes| {
        frame::decode_body::<ClientFrame>(bytes).is_ok()
            || frame::decode_body::<ServerFrame>(bytes).is_ok()
            || frame::decode_body::<FeedFrame>(bytes).is_ok()
            || frame::decode_body::<PeerHello>(bytes).is_ok()
            || frame::decode_body::<Heartbeat>(bytes).is_ok()
            || frame::decode_body::<PeerMessage>(bytes).is_ok()
            || gaggle_engine::replica::entry::decode::<Payload>(bytes).is_ok()
            || Topology::parse(&String::from_utf8_lossy(bytes), "lenss.toml").is_ok()
            || **bytes == snapshot()
    });
    assert_eq!(decoded.count(), samples.len());
    samples.iter().for_each(|bytes| feed_decoders(bytes));
}

#[test]
fn the_maximum_timestamp_in_a_token_does_not_panic() {
    let token = SessionToken { vector: VersionVector::new(), hlc: Hlc(u64::MAX) };
    let follow =
        ClientFrame::Subscribe { key: None, kind: StreamKind::Home, token: token.clone(), since: VersionVector::new() };
    drop(run_node(follow));
    drop(run_node(ClientFrame::Request(Request { number: u64::MAX, token, key: None, body: RequestBody::Status })));
}

#[test]
fn the_maximum_sequence_number_does_not_panic() {
    let far: VersionVector = [(origin(), Seq(u64::MAX))].into_iter().collect();
    drop(run_node(ClientFrame::Subscribe {
        key: None,
        kind: StreamKind::Home,
        token: SessionToken { vector: far.clone(), hlc: Hlc::ZERO },
        since: far.clone(),
    }));
    let body = RequestBody::PROBE;
    drop(run_node(ClientFrame::Request(Request {
        number: 0,
        token: SessionToken { vector: far, hlc: Hlc::ZERO },
        key: None,
        body,
    })));
}

/// A vector with `count` origins that the node does not know.
fn origins(count: usize) -> VersionVector {
    let host = origin().host;
    (0..count).map(|n| (Origin { host, incarnation: u32::try_from(n).unwrap() }, Seq(1))).collect()
}

/// Whether the node rejects the frame as a bad request.
fn is_refused(frame: ClientFrame) -> bool {
    run_node(frame).iter().any(|output| {
        if let Output::Reply { frame: ServerFrame::Response { result: Err(refusal), .. }, .. }
        | Output::Feed { frame: FeedFrame::Ended(refusal), .. } = output
        {
            refusal.code == ErrorCode::BadRequest
        } else {
            false
        }
    })
}

#[test]
fn a_token_or_cursor_of_more_origins_than_a_cluster_has_is_refused() {
    for (count, refused) in [(limits::TOKEN_ORIGINS_MAX, false), (limits::TOKEN_ORIGINS_MAX + 1, true)] {
        let long = SessionToken { vector: origins(count), hlc: Hlc::ZERO };
        let none = SessionToken::default();
        let asked = |token: &SessionToken, body| {
            ClientFrame::Request(Request { number: 1, token: token.clone(), key: None, body })
        };
        let since = Some(origins(count));
        let timeline = RequestBody::Query(Query::Posts(PostsQuery {
            of: Timeline::Home,
            limit: 20,
            since,
            before: None,
            after: None,
            floor: None,
            selection: None,
        }));
        let frames = [
            asked(&long, RequestBody::PROBE),
            asked(&none, timeline),
            ClientFrame::Subscribe {
                key: None,
                kind: StreamKind::Home,
                token: long.clone(),
                since: VersionVector::new(),
            },
            ClientFrame::Subscribe { key: None, kind: StreamKind::Home, token: none.clone(), since: origins(count) },
        ];
        for frame in frames {
            assert!(bytes(&frame).len() <= limits::CLIENT_FRAME_BYTES_MAX);
            assert_eq!(is_refused(frame), refused, "{count}");
        }
    }
}

/// Mutates bytes by truncating, inserting, removing or overwriting. Each change is `(position, kind, value)`.
fn mutated(mut bytes: Vec<u8>, changes: &[(prop::sample::Index, u8, u8)]) -> Vec<u8> {
    for (at, kind, value) in changes {
        let at = at.index(bytes.len() + 1);
        match kind {
            0 => bytes.truncate(at),
            1 | 2 => bytes.insert(at, *value),
            3 if at < bytes.len() => drop(bytes.remove(at)),
            // Flip a varint's continuation bit.
            4 | 5 if at < bytes.len() => bytes[at] ^= 0x80,
            _ if at < bytes.len() => bytes[at] = *value,
            _ => {}
        }
    }
    bytes
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn arbitrary_bytes_are_refused_or_read(bytes in prop::collection::vec(any::<u8>(), 0..400)) {
        feed_decoders(&bytes);
    }

    #[test]
    fn messages_with_a_few_changes_are_refused_or_read(
        which in any::<prop::sample::Index>(),
        changes in prop::collection::vec((any::<prop::sample::Index>(), 0_u8..12, any::<u8>()), 1..6),
    ) {
        feed_decoders(&mutated(which.get(&samples()).clone(), &changes));
    }
}
