//! Tests of a node's responses and notifications to clients.

use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::query::Scope;
use std::net::Ipv4Addr;

use super::*;
use crate::mesh::io::{Input, Rank};
use crate::mesh::share::Share;
use crate::mesh::testing::{at, id, one_of_two, store_state};
use crate::replica::meta::StoreState;
use crate::wire::heartbeat::{Duty, Fitness, Heartbeat, Life, PrimaryStatus};
use gaggle_base::id::FeedId;
use gaggle_base::id::{Origin, PublicKey, UserId};
use gaggle_base::time::{Hlc, Instant};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::requests::export::ExportCursor;
use gaggle_protocol::model::requests::query::StreamKind;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::account::Profile;

fn served(epoch: u64) -> StoreState {
    store_state(epoch, Some(Origin { host: "a".parse().unwrap(), incarnation: 1 }))
}

/// The node W1, which has directed a client to the primary W2.
fn follower() -> Node {
    let mut node = one_of_two("W1");
    let mut give = |ms, input| {
        let mut out = Vec::new();
        node.handle_input(at(ms), input, &mut out);
        assigned_primaries(&out)
    };
    give(1, Input::Sibling { process: id("W2"), life: Life::Up, pid: 2 });
    let StoreState { epoch, vector, digest, entries, disk, .. } = served(4);
    let primary =
        PrimaryStatus { epoch, fitness: Fitness::Ready, sessions: 1, vector, digest, entries, disk_bytes: disk.used };
    let heartbeat = Heartbeat {
        boot_id: 1,
        hlc: Hlc::ZERO,
        duties: vec![Duty::Serve],
        epoch,
        incarnation_settled: true,
        primary: Some(primary),
        number: 0,
        view: None,
    };
    give(2, Input::Heartbeat { from: id("W2"), heartbeat });
    give(3, Input::ClientOpened { client: ClientId(9), key: None, rank: Rank::User, addr: Ipv4Addr::LOCALHOST.into() });
    assert_eq!(give(4, request_from(9, RequestBody::Assign)), [Some(id("W2"))]);
    node
}

fn request_from(client: u64, body: RequestBody) -> Input {
    let request = Request { number: 1, token: SessionToken::default(), key: None, body };
    Input::Client { client: ClientId(client), request }
}

/// The primary named by each assignment in the outputs.
fn assigned_primaries(out: &Outputs) -> Vec<Option<ProcessId>> {
    let frames =
        out.iter().filter_map(|output| if let Output::Reply { frame, .. } = output { Some(frame) } else { None });
    let assignments = frames.filter_map(|frame| {
        if let ServerFrame::Assigned(assignment)
        | ServerFrame::Response { result: Ok(Response::Assigned(assignment)), .. } = frame
        {
            Some(assignment.hosts[0].serving)
        } else {
            None
        }
    });
    assignments.collect()
}

/// A client's clock may be wrong, and codes and request ids expire by the host's time.
#[test]
fn every_response_carries_the_time_of_the_host() {
    let mut node = follower();
    for body in [RequestBody::Assign, RequestBody::PROBE] {
        let mut out = Vec::new();
        node.handle_input(at(5_000), request_from(9, body), &mut out);
        let reported = |output: &Output| {
            let Output::Reply { frame: ServerFrame::Response { token, .. }, .. } = output else { return None };
            Some(token.hlc.wall())
        };
        assert_eq!(out.iter().filter_map(reported).collect::<Vec<_>>(), [at(5_000).wall]);
    }
}

#[test]
fn clients_learn_of_a_successor_but_not_of_a_brief_vacancy() {
    let mut node = follower();
    let mut out = Vec::new();
    node.handle_input(at(10), Input::Sibling { process: id("W2"), life: Life::Dead, pid: 0 }, &mut out);
    assert!(out.contains(&Output::TakeEpoch), "{out:?}");
    assert_eq!(assigned_primaries(&out), []);
    out.clear();
    node.handle_input(at(20), Input::EpochTaken(Ok(served(5))), &mut out);
    node.handle_timeout(at(100), &mut out);
    assert_eq!(assigned_primaries(&out), [Some(id("W1"))]);
}

#[test]
fn clients_learn_of_a_lasting_vacancy() {
    let mut node = follower();
    let mut out = Vec::new();
    node.handle_input(at(10), Input::Sibling { process: id("W2"), life: Life::Dead, pid: 0 }, &mut out);
    assert!(node.poll_timeout().is_some_and(|at| at <= Instant::from_micros(50_000)));
    node.handle_timeout(at(49), &mut out);
    assert_eq!(assigned_primaries(&out), []);
    node.handle_timeout(at(50), &mut out);
    node.handle_timeout(at(60), &mut out);
    assert_eq!(assigned_primaries(&out), [None]);
}

/// A node's outputs for a request from a client of this rank.
fn outputs_for(rank: Rank, body: RequestBody) -> Outputs {
    let mut node = follower();
    let mut out = Vec::new();
    let addr = Ipv4Addr::LOCALHOST.into();
    node.handle_input(at(5), Input::ClientOpened { client: ClientId(10), key: None, rank, addr }, &mut out);
    out.clear();
    node.handle_input(at(6), request_from(10, body), &mut out);
    out
}

#[test]
fn only_an_operator_drains() {
    let drain = |rank| {
        let out = outputs_for(rank, RequestBody::Drain { process: id("W2") });
        out.contains(&Output::Send { to: id("W2"), message: PeerMessage::Drain })
    };
    assert_eq!((drain(Rank::User), drain(Rank::Operator)), (false, true));
}

#[test]
fn only_an_operator_sees_addresses_and_pids() {
    let reported = |rank| {
        let status = outputs_for(rank, RequestBody::Status).into_iter().find_map(|output| {
            let Output::Reply { frame: ServerFrame::Response { result: Ok(Response::Status(status)), .. }, .. } =
                output
            else {
                return None;
            };
            Some(status)
        });
        let processes = status.unwrap().hosts.into_iter().flat_map(|host| host.processes);
        processes.filter(|process| process.addr.is_some() || process.pid != 0).count()
    };
    assert_eq!((reported(Rank::User), reported(Rank::Operator) > 0), (0, true));
}

/// W1 after it has taken over, and a client of this rank.
fn serving(rank: Rank) -> Node {
    let mut node = follower();
    let mut out = Vec::new();
    node.handle_input(at(10), Input::Sibling { process: id("W2"), life: Life::Dead, pid: 0 }, &mut out);
    node.handle_input(at(20), Input::EpochTaken(Ok(served(5))), &mut out);
    let key = Some(PublicKey([1; 32]));
    let addr = Ipv4Addr::LOCALHOST.into();
    node.handle_input(at(21), Input::ClientOpened { client: ClientId(10), key, rank, addr }, &mut out);
    node
}

/// Keys are free to create, and a user can add devices, so limits cannot be per key.
#[test]
fn further_keys_bring_no_further_reads_or_feeds() {
    let is_busy = |output: &Output| {
        let (Output::Reply { frame: ServerFrame::Response { result: Err(refusal), .. }, .. }
        | Output::Feed { frame: FeedFrame::Ended(refusal), .. }) = output
        else {
            return false;
        };
        refusal.code == ErrorCode::Busy
    };
    let mut node = serving(Rank::User);
    let mut number = 10;
    // Counts how many of 100 new keys are denied a long read, and how many a feed.
    let mut refused = |person: Option<UserId>, addr: [u8; 4]| {
        let mut reads = Vec::new();
        let mut feeds = Vec::new();
        for _ in 0..100 {
            number += 1;
            let client = ClientId(number);
            let key = Some(PublicKey(blake3::hash(&number.to_le_bytes()).into()));
            node.handle_input(
                at(22),
                Input::ClientOpened { client, key, rank: Rank::User, addr: addr.into() },
                &mut reads,
            );
            let share = person.map_or(Share::Address(addr.into()), Share::Account);
            node.handle_input(at(22), Input::ClientIdentified { client, share }, &mut reads);
            node.handle_input(at(22), request_from(number, RequestBody::Query(Query::Devices)), &mut reads);
            let feed = FeedId(number);
            let token = SessionToken::default();
            let since = VersionVector::new();
            node.handle_input(
                at(22),
                Input::StreamOpened { client, feed, key: None, kind: StreamKind::Public, token, since },
                &mut feeds,
            );
        }
        [reads, feeds].map(|out| out.into_iter().filter(is_busy).count())
    };
    let over = [100 - limits::ACCOUNT_LONG_READS_MAX, 100 - limits::ACCOUNT_FEEDS_MAX];
    let ann = Some(UserId([1; 16]));
    let bob = Some(UserId([2; 16]));
    let home = [10, 0, 0, 1];
    let away = [10, 0, 0, 2];
    assert_eq!([refused(ann, home), refused(ann, away), refused(bob, home)], [over, [100, 100], over]);
    assert_eq!([refused(None, home), refused(None, home), refused(None, away)], [over, [100, 100], over]);
}

/// Thousands of requests may wait, and a small one can list 30,000 accounts or origins.
#[test]
fn oversized_and_forbidden_queries_are_not_queued_whole() {
    let ask = |question| {
        let mut out = Vec::new();
        serving(Rank::User).handle_input(at(22), request_from(10, RequestBody::Query(question)), &mut out);
        out.pop()
    };
    let names = || vec![String::new(); 30_000];
    for question in [Query::Profiles(names()), Query::Relationships(names())] {
        let Some(Output::Evaluate { request, .. }) = ask(question) else { panic!("not asked") };
        let (Query::Profiles(names) | Query::Relationships(names)) = request.query else { panic!("no names") };
        assert_eq!(names.capacity(), limits::ANSWER_PEOPLE_MAX);
    }
    for question in
        [Query::Export(ExportCursor::default(), Scope::Public), Query::Record(Collection::Password, RecordKey::Own)]
    {
        let Some(Output::Reply { frame: ServerFrame::Response { result: Err(refusal), .. }, .. }) = ask(question)
        else {
            panic!("not refused at once")
        };
        assert_eq!(refusal.code, ErrorCode::NotOperator);
    }
}

/// Preferences are private: they hold the defaults for a user's future posts.
#[test]
fn only_gateways_receive_the_preferences_of_users() {
    let profile = Profile {
        user: UserId([9; 16]),
        name: "ann".into(),
        display_name: String::new(),
        about: String::new(),
        preferences: "{}".into(),
        last_post: None,
        posts: 0,
        following: 0,
        followers: 0,
        since: Hlc(500),
        ..Default::default()
    };
    let reported = |rank| {
        let mut node = serving(rank);
        let query = RequestBody::Query(Query::Profiles(vec!["ann".into()]));
        node.handle_input(at(22), request_from(10, query), &mut Vec::new());
        let mut out = Vec::new();
        let result = Ok(QueryResponse::Profiles { profiles: vec![profile.clone()], next: None });
        let done = Input::Evaluated { client: ClientId(10), number: 1, epoch: Epoch(5), result };
        node.handle_input(at(22), done, &mut out);
        let [Output::Reply { frame: ServerFrame::Response { result: Ok(Response::Queried(answer)), .. }, .. }] =
            &out[..]
        else {
            panic!("{out:?}")
        };
        let QueryResponse::Profiles { profiles: people, .. } = answer else { panic!("{answer:?}") };
        people[0].preferences.clone()
    };
    assert_eq!([reported(Rank::User), reported(Rank::Operator)], ["", "{}"]);
}

#[test]
fn clients_are_notified_once_when_a_process_starts_or_stops_serving() {
    let serving = |out: &Outputs| -> Vec<(bool, Epoch)> {
        let frames = out.iter().filter_map(|output| {
            let Output::Reply { frame: ServerFrame::Serving { serving, epoch }, .. } = output else { return None };
            Some((*serving, *epoch))
        });
        frames.collect()
    };
    let mut node = follower();
    let mut out = Vec::new();
    node.handle_input(at(10), Input::Sibling { process: id("W2"), life: Life::Dead, pid: 0 }, &mut out);
    node.handle_input(at(20), Input::EpochTaken(Ok(served(5))), &mut out);
    node.handle_timeout(at(100), &mut out);
    assert_eq!(serving(&out), [(true, Epoch(5))]);
    out.clear();
    let coordinator = PeerMessage::Coordinator { duty: Duty::Serve, epoch: Epoch(6) };
    node.handle_input(at(110), Input::Peer { from: id("W2"), message: coordinator }, &mut out);
    assert_eq!(serving(&out), [(false, Epoch(6))]);
}
