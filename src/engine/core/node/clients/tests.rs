//! What clients are told.

use std::net::Ipv4Addr;

use super::*;
use crate::core::io::{Input, Rank};
use crate::core::share::Share;
use crate::core::testing::{at, id, one_of_two, store_state};
use crate::service::commit::StoreState;
use crate::service::export::ExportCursor;
use crate::service::query::{Answer, LiveList, Profile};
use crate::service::set::Setting;
use crate::wire::heartbeat::{Duty, Fitness, Heartbeat, Life, PrimaryStatus};
use gaggle_base::id::{Origin, PublicKey, UserId};
use gaggle_base::time::{Hlc, Instant};

fn served(epoch: u64) -> StoreState {
    store_state(epoch, Some(Origin { host: "a".parse().unwrap(), incarnation: 1 }))
}

/// W1, of which a client has asked the way to W2, the primary.
fn followed() -> Node {
    let mut node = one_of_two("W1");
    let mut give = |ms, input| {
        let mut out = Vec::new();
        node.handle_input(at(ms), input, &mut out);
        told(&out)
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
    give(
        3,
        Input::ClientOpened { client: ClientId(9), key: None, rank: Rank::Person, addr: Ipv4Addr::LOCALHOST.into() },
    );
    assert_eq!(give(4, asks(9, RequestBody::Assign)), [Some(id("W2"))]);
    node
}

fn asks(client: u64, body: RequestBody) -> Input {
    let request = Request { number: 1, token: SessionToken::default(), key: None, body };
    Input::Client { client: ClientId(client), request }
}

/// Who serves, as clients are told.
fn told(out: &Outputs) -> Vec<Option<ProcessId>> {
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

/// Their own clocks may be wrong, and codes and ids count by the time of the host.
#[test]
fn every_answer_tells_the_time_of_the_host() {
    let mut node = followed();
    for body in [RequestBody::Assign, RequestBody::PROBE] {
        let mut out = Vec::new();
        node.handle_input(at(5_000), asks(9, body), &mut out);
        let told = |output: &Output| {
            let Output::Reply { frame: ServerFrame::Response { token, .. }, .. } = output else { return None };
            Some(token.hlc.wall())
        };
        assert_eq!(out.iter().filter_map(told).collect::<Vec<_>>(), [at(5_000).wall]);
    }
}

#[test]
fn clients_hear_of_a_successor_and_not_of_the_vacancy_before_it() {
    let mut node = followed();
    let mut out = Vec::new();
    node.handle_input(at(10), Input::Sibling { process: id("W2"), life: Life::Dead, pid: 0 }, &mut out);
    assert!(out.contains(&Output::TakeEpoch), "{out:?}");
    assert_eq!(told(&out), []);
    out.clear();
    node.handle_input(at(20), Input::EpochTaken(Ok(served(5))), &mut out);
    node.handle_timeout(at(100), &mut out);
    assert_eq!(told(&out), [Some(id("W1"))]);
}

#[test]
fn clients_hear_of_a_vacancy_that_lasts() {
    let mut node = followed();
    let mut out = Vec::new();
    node.handle_input(at(10), Input::Sibling { process: id("W2"), life: Life::Dead, pid: 0 }, &mut out);
    assert!(node.poll_timeout().is_some_and(|at| at <= Instant::from_micros(50_000)));
    node.handle_timeout(at(49), &mut out);
    assert_eq!(told(&out), []);
    node.handle_timeout(at(50), &mut out);
    node.handle_timeout(at(60), &mut out);
    assert_eq!(told(&out), [None]);
}

/// What a node does when a client of this rank asks.
fn answers(rank: Rank, body: RequestBody) -> Outputs {
    let (mut node, mut out) = (followed(), Vec::new());
    let addr = Ipv4Addr::LOCALHOST.into();
    node.handle_input(at(5), Input::ClientOpened { client: ClientId(10), key: None, rank, addr }, &mut out);
    out.clear();
    node.handle_input(at(6), asks(10, body), &mut out);
    out
}

#[test]
fn only_an_operator_drains() {
    let drain = |rank| {
        let out = answers(rank, RequestBody::Drain { process: id("W2") });
        out.contains(&Output::Send { to: id("W2"), message: PeerMessage::Drain })
    };
    assert_eq!((drain(Rank::Person), drain(Rank::Operator)), (false, true));
}

#[test]
fn only_an_operator_learns_of_machines() {
    let told = |rank| {
        let status = answers(rank, RequestBody::Status).into_iter().find_map(|output| {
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
    assert_eq!((told(Rank::Person), told(Rank::Operator) > 0), (0, true));
}

/// W1 after it has taken over, and a client of this rank.
fn serving(rank: Rank) -> Node {
    let (mut node, mut out) = (followed(), Vec::new());
    node.handle_input(at(10), Input::Sibling { process: id("W2"), life: Life::Dead, pid: 0 }, &mut out);
    node.handle_input(at(20), Input::EpochTaken(Ok(served(5))), &mut out);
    let (key, addr) = (Some(PublicKey([1; 32])), Ipv4Addr::LOCALHOST.into());
    node.handle_input(at(21), Input::ClientOpened { client: ClientId(10), key, rank, addr }, &mut out);
    node
}

/// Anybody can make keys, and a member can add devices.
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
    let mut node = serving(Rank::Person);
    let mut number = 10;
    // How many of 100 new keys are refused a long read, and how many a feed.
    let mut refused = |person: Option<UserId>, addr: [u8; 4]| {
        let (mut reads, mut feeds) = (Vec::new(), Vec::new());
        for _ in 0..100 {
            number += 1;
            let (client, key) = (ClientId(number), Some(PublicKey(blake3::hash(&number.to_le_bytes()).into())));
            node.handle_input(
                at(22),
                Input::ClientOpened { client, key, rank: Rank::Person, addr: addr.into() },
                &mut reads,
            );
            let share = person.map_or(Share::Address(addr.into()), Share::Person);
            node.handle_input(at(22), Input::ClientIdentified { client, share }, &mut reads);
            node.handle_input(at(22), asks(number, RequestBody::Ask(Question::Devices)), &mut reads);
            let (feed, list, token, since) =
                (FeedId(number), LiveList::Everybody.into(), SessionToken::default(), VersionVector::new());
            node.handle_input(at(22), Input::FeedOpened { client, feed, list, token, since }, &mut feeds);
        }
        [reads, feeds].map(|out| out.into_iter().filter(is_busy).count())
    };
    let over = [100 - limits::PERSON_LONG_READS_MAX, 100 - limits::PERSON_FEEDS_MAX];
    let (ann, bob, home, away) = (Some(UserId([1; 16])), Some(UserId([2; 16])), [10, 0, 0, 1], [10, 0, 0, 2]);
    assert_eq!([refused(ann, home), refused(ann, away), refused(bob, home)], [over, [100, 100], over]);
    assert_eq!([refused(None, home), refused(None, home), refused(None, away)], [over, [100, 100], over]);
}

/// Thousands of requests may wait, and a short one can name 30,000 people or logs.
#[test]
fn no_request_keeps_more_than_is_answered() {
    let ask = |question| {
        let mut out = Vec::new();
        serving(Rank::Person).handle_input(at(22), asks(10, RequestBody::Ask(question)), &mut out);
        out.pop()
    };
    let names = || vec![String::new(); 30_000];
    for question in [Question::Profiles(names()), Question::Relations(names())] {
        let Some(Output::Query { query, .. }) = ask(question) else { panic!("not asked") };
        let (Question::Profiles(names) | Question::Relations(names)) = query.question else { panic!("no names") };
        assert_eq!(names.capacity(), limits::ANSWER_PEOPLE_MAX);
    }
    for question in [Question::Export(ExportCursor::default()), Question::Own(Setting::Password)] {
        let Some(Output::Reply { frame: ServerFrame::Response { result: Err(refusal), .. }, .. }) = ask(question)
        else {
            panic!("not refused at once")
        };
        assert_eq!(refusal.code, ErrorCode::NotOperator);
    }
}

/// They say how somebody's next posts are to be.
#[test]
fn only_front_doors_are_told_the_preferences_of_people() {
    let profile = Profile {
        user: UserId([9; 16]),
        name: "ann".into(),
        display_name: String::new(),
        about: String::new(),
        preferences: "{}".into(),
        last_post: None,
        posts: 0,
        joined: 0,
        joined_by: 0,
        since: Hlc(500),
    };
    let told = |rank| {
        let (mut node, mut out) = (serving(rank), Vec::new());
        let result = Ok(Answer::People { people: vec![profile.clone()], next: None });
        let done = Input::QueryDone { client: ClientId(10), number: 1, epoch: Epoch(5), result };
        node.handle_input(at(22), done, &mut out);
        let [Output::Reply { frame: ServerFrame::Response { result: Ok(Response::Answer(answer)), .. }, .. }] =
            &out[..]
        else {
            panic!("{out:?}")
        };
        let Answer::People { people, .. } = answer else { panic!("{answer:?}") };
        people[0].preferences.clone()
    };
    assert_eq!([told(Rank::Person), told(Rank::Operator)], ["", "{}"]);
}

#[test]
fn clients_are_told_once_when_a_process_begins_and_ceases_to_serve() {
    let serving = |out: &Outputs| -> Vec<(bool, Epoch)> {
        let frames = out.iter().filter_map(|output| {
            let Output::Reply { frame: ServerFrame::Serving { serving, epoch }, .. } = output else { return None };
            Some((*serving, *epoch))
        });
        frames.collect()
    };
    let (mut node, mut out) = (followed(), Vec::new());
    node.handle_input(at(10), Input::Sibling { process: id("W2"), life: Life::Dead, pid: 0 }, &mut out);
    node.handle_input(at(20), Input::EpochTaken(Ok(served(5))), &mut out);
    node.handle_timeout(at(100), &mut out);
    assert_eq!(serving(&out), [(true, Epoch(5))]);
    out.clear();
    let coordinator = PeerMessage::Coordinator { duty: Duty::Serve, epoch: Epoch(6) };
    node.handle_input(at(110), Input::Peer { from: id("W2"), message: coordinator }, &mut out);
    assert_eq!(serving(&out), [(false, Epoch(6))]);
}
