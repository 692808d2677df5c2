//! Tests of behaviour that involves several of a node's state machines.

mod duties;

use std::net::Ipv4Addr;

use std::time::Duration;

use super::*;
use crate::mesh::cluster::membership::ViewSource;
use crate::mesh::io::{Input, Output, Rank};
use crate::mesh::testing::{at, committed, config, id, one_of_two, record, store_state, two_hosts};
use crate::replica::trim::RetentionLimits;
use crate::service::Write;
use crate::wire::client::{Request, RequestBody, ServerFrame};
use crate::wire::heartbeat::HostView;
use crate::wire::heartbeat::{Fitness, HostRecord, Life};
use crate::wire::peer::PeerHello;
use crate::wire::report::{HostHealth, HostReport};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{ClientId, FeedId, Origin, PublicKey, SessionToken, VersionVector};
use gaggle_base::time::Wall;
use gaggle_base::topology::PostsKept;
use gaggle_protocol::model::posts::post::{NewPost, Visibility};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::StreamKind;

/// Two hours after the Unix epoch, in milliseconds, so that an hour can be subtracted.
const LATER: u64 = 2 * 3_600 * 1_000;

/// W1 in a cluster of two hosts with this retention. It has won its election and is taking the epoch.
fn elected(posts: PostsKept) -> Node {
    let config = config(Topology { posts, ..two_hosts() }, "W1");
    let mut node = Node::new(NodeConfig { topology_hash: 7, ..config }, at(LATER));
    node.handle_timeout(at(LATER + 10_000), &mut Vec::new());
    assert!(!node.serving.is_idle());
    node
}

fn newest(count: u64) -> PostsKept {
    PostsKept { max_count: Some(count), max_age: None }
}

fn own(node: &Node) -> Origin {
    Origin { host: node.host, incarnation: 7 }
}

/// Gives the node a view of another host with this clock, topology hash and liveness.
fn set_view(node: &mut Node, host: &str, clock: Now, (topology, up): (u32, bool)) {
    let host: HostId = host.parse().unwrap();
    let version = Hlc(node.members.view(host).map_or(0, |view| view.record.version.0) + 1);
    let record = HostRecord { version, wall: clock.wall, topology, ..record(host, None) };
    node.members.on_view(HostView { record, up }, ViewSource::OwnRelay);
}

/// The limits of the trims that the node requests at this time.
fn trims(node: &mut Node, ms: u64) -> Vec<RetentionLimits> {
    let mut out = Vec::new();
    node.trim_posts(at(ms), &mut out);
    let keep = |output| if let Output::Persist { write: Write::Trim(keep), .. } = output { Some(keep) } else { None };
    out.into_iter().filter_map(keep).collect()
}

fn an_hour_before(ms: u64) -> RetentionLimits {
    RetentionLimits { since: Hlc::at(Wall((ms - 3_600_000) * 1_000)), posts: None, rows_min: 1 }
}

#[test]
fn posts_are_trimmed_only_while_all_hosts_are_up_with_the_same_time_and_topology() {
    let by_count = |_| RetentionLimits { since: Hlc::ZERO, posts: Some(10), rows_min: 1 };
    let an_hour = PostsKept { max_age: Some(Duration::from_secs(3_600)), max_count: None };
    trims_only_by_agreement(an_hour, &an_hour_before);
    // Otherwise one host with such a file would remove all but ten posts of the whole cluster.
    trims_only_by_agreement(newest(10), &by_count);
}

fn trims_only_by_agreement(posts: PostsKept, keep: &dyn Fn(u64) -> RetentionLimits) {
    let mut node = elected(posts);
    // By then its clock has run for an hour.
    let begin = LATER + 3_600_000;
    let origin = own(&node);
    node.serving.on_incarnation_settled();
    node.handle_input(at(begin), Input::EpochTaken(Ok(store_state(1, Some(origin)))), &mut Vec::new());
    let skew = u64::try_from(limits::TRIM_SKEW_MAX.as_millis()).unwrap();
    let mut now = begin;
    let mut check = |prepare: &dyn Fn(&mut Node, u64)| {
        now += 60_000;
        prepare(&mut node, now);
        (now, trims(&mut node, now))
    };
    assert_eq!(check(&|_, _| {}).1, [], "no other host is known");
    assert_eq!(check(&|node, ms| set_view(node, "b", at(ms + skew + 1), (7, true))).1, [], "its clock is ahead");
    assert_eq!(check(&|node, ms| set_view(node, "b", at(ms - skew - 1), (7, true))).1, [], "its clock is behind");
    assert_eq!(check(&|node, ms| set_view(node, "b", at(ms), (8, true))).1, [], "it has read another file");
    for far in [0, skew] {
        let (now, found) = check(&|node, ms| set_view(node, "b", at(ms - far), (7, true)));
        assert_eq!(found, [keep(now)], "{far}");
    }
    assert_eq!(check(&|node, ms| set_view(node, "b", at(ms), (7, false))).1, [], "it is down");
}

#[test]
fn trimming_waits_until_the_incarnation_is_settled() {
    let mut node = elected(newest(5));
    let begin = LATER + 10_001;
    let origin = own(&node);
    node.handle_input(at(begin), Input::EpochTaken(Ok(store_state(1, Some(origin)))), &mut Vec::new());
    let due = begin + 1_000;
    set_view(&mut node, "b", at(due), (7, true));
    assert_eq!(trims(&mut node, due), []);
    let message = PeerMessage::VectorResponse { vector: store_state(1, Some(origin)).vector };
    node.handle_input(at(due + 1), Input::Peer { from: id("W2"), message }, &mut Vec::new());
    let keep = RetentionLimits { since: Hlc::ZERO, posts: Some(5), rows_min: 1 };
    assert_eq!(trims(&mut node, due + 2), [keep], "it was put off, not left out");
    assert_eq!(trims(&mut node, due + 3), []);
}

#[test]
fn a_new_peer_is_sent_a_report() {
    let reports = |versions| {
        let mut node = one_of_two("W1");
        let mut out = Outputs::new();
        node.handle_timeout(at(400), &mut out);
        let state = store_state(5, Some(own(&node)));
        node.handle_input(at(500), Input::EpochTaken(Ok(state)), &mut out);
        node.handle_input(at(510), Input::Sibling { process: id("W2"), life: Life::Up, pid: 2 }, &mut out);
        let hello = PeerHello { versions, cluster: "test".into(), boot_id: 2 };
        node.handle_input(at(520), Input::PeerUp { peer: id("W2"), hello }, &mut out);
        node.handle_timeout(at(2_000), &mut out);
        let is_report = |output: &Output| matches!(output, Output::Send { message: PeerMessage::Report(_), .. });
        out.iter().filter(|output| is_report(output)).count()
    };
    assert_eq!(reports(Versions::OURS), 2, "at once, and at the interval");
}

#[test]
fn only_authoritative_processes_may_describe_a_host() {
    let node = elected(PostsKept::default());
    let own_host = node.host;
    let of = |host: &str| -> HostId { host.parse().unwrap() };
    assert!(node.may_describe(id("W2"), of("b")), "itself");
    assert!(!node.may_describe(id("W2"), own_host) && !node.may_describe(id("W9"), of("b")));
    let mut node_of_two = one_of_two("W1");
    assert!(!node_of_two.may_describe(id("W2"), own_host), "it neither serves nor relays");
    node_of_two.handle_input(at(1), Input::Sibling { process: id("W2"), life: Life::Up, pid: 2 }, &mut Vec::new());
    let message = PeerMessage::Coordinator { duty: Duty::Serve, epoch: Epoch(9) };
    node_of_two.handle_input(at(2), Input::Peer { from: id("W2"), message }, &mut Vec::new());
    assert!(node_of_two.may_describe(id("W2"), own_host));
}

#[test]
fn the_cluster_version_rises_once_every_process_supports_it() {
    let raised = |others: &[Versions]| {
        let mut node = one_of_two("W1");
        let mut out = Outputs::new();
        node.handle_timeout(at(400), &mut out);
        let state = StoreState { version: 0, ..store_state(5, Some(own(&node))) };
        node.handle_input(at(500), Input::EpochTaken(Ok(state)), &mut out);
        for (place, versions) in others.iter().enumerate() {
            let hello = PeerHello { versions: *versions, cluster: "test".into(), boot_id: 2 };
            node.handle_input(at(510), Input::PeerUp { peer: id("W2"), hello }, &mut out);
            node.handle_timeout(at(2_000 * (place as u64 + 1)), &mut out);
        }
        node.handle_timeout(at(20_000), &mut out);
        let raised = out.iter().filter_map(|output| {
            let Output::Persist { write: Write::RaiseVersion(version), .. } = output else { return None };
            Some(*version)
        });
        raised.collect::<Vec<_>>()
    };
    assert_eq!(raised(&[]), [0; 0], "W2 has said nothing, and may be old");
    assert_eq!(raised(&[Versions::upto(0)]), [0; 0]);
    let newest = Versions::OURS.newest;
    assert_eq!(raised(&[Versions::upto(0), Versions::OURS]), [newest; 3], "at once, and until the store has done it");
}

#[test]
fn a_process_that_is_too_old_for_its_store_does_not_serve() {
    let mut node = one_of_two("W1");
    let mut out = Outputs::new();
    node.handle_timeout(at(400), &mut out);
    out.clear();
    let version = Versions::OURS.newest + 1;
    let state = StoreState { version, ..store_state(5, Some(own(&node))) };
    node.handle_input(at(500), Input::EpochTaken(Ok(state)), &mut out);
    assert_eq!(out, [Output::Exit { failure: Some(too_old(version, Versions::OURS.newest)) }]);
}

/// Otherwise one client could push the whole cluster's timestamps to their maximum.
#[test]
fn the_clock_does_not_follow_what_clients_send() {
    let mut node = one_of_two("W1");
    let mut out = Outputs::new();
    node.handle_timeout(at(400), &mut out);
    let state = store_state(5, Some(own(&node)));
    node.handle_input(at(500), Input::EpochTaken(Ok(state)), &mut out);
    node.handle_input(at(510), Input::Sibling { process: id("W2"), life: Life::Up, pid: 2 }, &mut out);
    let client = ClientId(1);
    let token = SessionToken { hlc: Hlc(u64::MAX), ..SessionToken::default() };
    let request = Request { number: 1, token: token.clone(), key: None, body: RequestBody::PROBE };
    let opened = Input::ClientOpened {
        client,
        key: Some(PublicKey([1; 32])),
        rank: Rank::User,
        addr: Ipv4Addr::LOCALHOST.into(),
    };
    let feed = Input::StreamOpened {
        client,
        feed: FeedId(1),
        key: None,
        kind: StreamKind::Home,
        token,
        since: VersionVector::new(),
    };
    for input in [opened, Input::Client { client, request }, feed] {
        node.handle_input(at(520), input, &mut out);
    }
    assert!(out.iter().any(|output| matches!(output, Output::Evaluate { .. })), "the request is taken: {out:?}");
    out.clear();
    node.handle_timeout(at(1_000), &mut out);
    let sent =
        |output: &Output| if let Output::Heartbeat { heartbeat, .. } = output { Some(heartbeat.hlc) } else { None };
    let clocks: Vec<Hlc> = out.iter().filter_map(sent).collect();
    assert!(!clocks.is_empty() && clocks.iter().all(|clock| *clock <= Hlc::at(at(1_001).wall)), "{clocks:?}");
}

/// Returns a primary, the time at which it began to serve, and a connected client.
fn primary_with_client() -> (Node, u64, ClientId) {
    let mut node = elected(PostsKept::default());
    let begin = LATER + 10_001;
    let origin = own(&node);
    let client = ClientId(1);
    node.serving.on_incarnation_settled();
    node.handle_input(at(begin), Input::EpochTaken(Ok(store_state(1, Some(origin)))), &mut Vec::new());
    let key = Some(PublicKey([1; 32]));
    let rank = Rank::User;
    let opened = Input::ClientOpened { client, key, rank, addr: Ipv4Addr::LOCALHOST.into() };
    node.handle_input(at(begin), opened, &mut Vec::new());
    (node, begin, client)
}

#[test]
fn a_write_is_marked_as_cut_off_while_another_host_is_down() {
    let (mut node, begin, client) = primary_with_client();
    let mut is_cut_off = |up| {
        set_view(&mut node, "b", at(begin), (7, up));
        let body = RequestBody::Execute { id: "x".parse().unwrap(), op: Operation::unfollow("bob"), ack: None };
        let request = Request { number: 1, token: SessionToken::default(), key: None, body };
        let mut out = Vec::new();
        node.handle_input(at(begin), Input::Client { client, request }, &mut out);
        let asked = |output: &Output| {
            let Output::Persist { write: Write::Operation(asked), .. } = output else { return None };
            Some(asked.rules.is_cut_off)
        };
        out.iter().find_map(asked).unwrap()
    };
    assert_eq!([true, false].map(&mut is_cut_off), [false, true]);
}

#[test]
fn while_the_disk_hangs_another_host_serves() {
    let (mut node, begin, client) = primary_with_client();
    let body = RequestBody::Execute { id: "x".parse().unwrap(), op: Operation::post("x".parse().unwrap()), ack: None };
    let request = Request { number: 1, token: SessionToken::default(), key: None, body };
    let mut out = Vec::new();
    node.handle_input(at(begin), Input::Client { client, request }, &mut out);
    let persisted = |output: &Output| if let Output::Persist { id, .. } = output { Some(*id) } else { None };
    let write = out.iter().find_map(persisted).unwrap();

    let sent = |node: &mut Node, ms: u64| {
        let mut out = Vec::new();
        node.handle_timeout(at(begin + ms), &mut out);
        let frames = out.into_iter().filter_map(|output| {
            let Output::Reply { frame, .. } = output else { return None };
            Some(match frame {
                ServerFrame::Serving { serving, .. } => format!("serving: {serving}"),
                ServerFrame::Response { result, .. } => result.unwrap_err().code.name().to_owned(),
                ServerFrame::Hello { .. } | ServerFrame::Assigned(_) => format!("{frame:?}"),
            })
        });
        frames.collect::<Vec<_>>()
    };
    assert_eq!(sent(&mut node, 2_100), [""; 0], "no other host serves");
    let b = |version| HostRecord { version: Hlc(version), ..record("b".parse().unwrap(), Some(id("W2"))) };
    node.members.on_view(HostView { record: b(1), up: true }, ViewSource::OwnRelay);
    assert_eq!(sent(&mut node, 2_200), ["not-serving", "serving: false"]);
    assert_eq!(sent(&mut node, 2_300), [""; 0]);
    let b = HostRecord { fitness: Fitness::CatchingUp, ..b(2) };
    node.members.on_view(HostView { record: b, up: true }, ViewSource::OwnRelay);
    assert_eq!(sent(&mut node, 2_350), ["serving: true"], "if both hang, both answer what can be read");
    let done = committed(vec![], store_state(1, Some(own(&node))));
    node.handle_input(at(begin + 2_400), Input::Persisted { writes: vec![write], result: Ok(done) }, &mut Vec::new());
    assert_eq!(sent(&mut node, 2_500), [""; 0]);
    assert!(!node.monitor.has_hung(at(begin + 9_000).mono));
}

/// A host that has been away must not report a new account as unknown, or a new access token as invalid.
#[test]
fn a_lagging_host_redirects_instead_of_reporting_not_found() {
    let (mut node, begin, client) = primary_with_client();
    let answer = |node: &mut Node, input| {
        let mut out = Vec::new();
        node.handle_input(at(begin), input, &mut out);
        out.into_iter().find_map(|output| {
            let Output::Reply { frame: ServerFrame::Response { result, .. }, .. } = output else { return None };
            Some(result.unwrap_err().code)
        })
    };
    let found = |node: &mut Node, code| {
        let result = Err(Refusal::new(code, "x"));
        answer(node, Input::Evaluated { client, number: 1, epoch: Epoch(1), result }).unwrap()
    };
    let writes = |node: &mut Node, op| {
        let body = RequestBody::Execute { id: "x".parse().unwrap(), op, ack: None };
        let request = Request { number: 1, token: SessionToken::default(), key: None, body };
        answer(node, Input::Client { client, request })
    };
    let registers = |node: &mut Node| writes(node, Operation::register("ann".parse().unwrap()));
    let mut clock = 0;
    let mut lacks = |node: &mut Node, host: &str, missing| {
        clock += 1;
        let health = HostHealth { missing, ..HostHealth::default() };
        let host = host.parse().unwrap();
        let at_hlc = Hlc(u64::MAX / 2 + clock);
        let report = HostReport { host, at: at_hlc, wire: 1, trimmed_before: Hlc::ZERO, differing: Vec::new(), health };
        node.reports.on_report(at(begin).mono, report);
    };
    let b = HostRecord { version: Hlc(1), ..record("b".parse().unwrap(), Some(id("W2"))) };
    node.members.on_view(HostView { record: b.clone(), up: true }, ViewSource::OwnRelay);
    assert_eq!(found(&mut node, ErrorCode::UnknownUser), ErrorCode::UnknownUser, "it lacks nothing");
    lacks(&mut node, "a", 1);
    assert_eq!(found(&mut node, ErrorCode::UnknownUser), ErrorCode::Behind);
    assert_eq!(found(&mut node, ErrorCode::NotRegistered), ErrorCode::Behind);
    assert_eq!(found(&mut node, ErrorCode::Blocked), ErrorCode::Blocked, "this is known");
    assert_eq!(registers(&mut node), Some(ErrorCode::Behind), "the name may be taken");
    assert_eq!(
        writes(&mut node, Operation::set_password("x").unwrap()),
        Some(ErrorCode::Behind),
        "the key may be revoked"
    );
    let public = NewPost { visibility: Some(Visibility::Public), ..NewPost::new("hello".parse().unwrap()) };
    assert_eq!(writes(&mut node, Operation::Post(public)), None);
    lacks(&mut node, "b", 1);
    assert_eq!(found(&mut node, ErrorCode::UnknownUser), ErrorCode::UnknownUser, "each lacks something");
    assert_eq!(registers(&mut node), None);
    lacks(&mut node, "b", 0);
    assert_eq!(found(&mut node, ErrorCode::UnknownUser), ErrorCode::Behind);
    let b = HostRecord { version: Hlc(2), ..b };
    node.members.on_view(HostView { record: b, up: false }, ViewSource::OwnRelay);
    assert_eq!(found(&mut node, ErrorCode::UnknownUser), ErrorCode::UnknownUser, "no other host is up");
}
