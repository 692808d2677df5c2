//! Tests of the checks on hosts (P1, P3, P5, P6 and P7), and of the final checks for P2 and P8.

use std::collections::BTreeMap;

use gaggle_engine::wire::client::{Response, ServerFrame};
use gaggle_engine::wire::heartbeat::Duty;

use super::super::end::{ClusterState, Shown};
use super::*;

/// A history with one post that is durable on this many hosts.
fn posted_on(hosts: usize) -> (Script, CallFacts, Entry) {
    let mut script = Script::new();
    let asked = script.call(0, "a", post("a"));
    let entry = script.entry(0, &asked, 1);
    for host in 0..hosts {
        assert_eq!(script.commit(host, std::slice::from_ref(&entry)), Ok(()));
    }
    (script, asked, entry)
}

#[test]
fn p1_an_acknowledgement_counts_only_durable_copies() {
    let broken_by = |hosts: usize| {
        let (mut script, _, entry) = posted_on(hosts);
        let result = Ok(Response::Written(script.written(0, &entry)));
        broken(script.history.on_reply(&ServerFrame::Response { number: 1, token: SessionToken::default(), result }, 0))
    };
    assert_eq!(broken_by(2), None);
    assert_eq!(broken_by(1), Some(Guarantee::P1));
}

#[test]
fn p1_acknowledged_writes_survive_to_the_end() {
    let broken_by = |commits: bool| {
        let mut script = Script::new();
        let asked = script.call(0, "a", post("a"));
        let entry = script.entry(0, &asked, 1);
        if commits {
            assert_eq!(script.commit(0, std::slice::from_ref(&entry)), Ok(()));
        }
        assert_eq!(script.acknowledge(0, &asked, &entry), Ok(()));
        broken(script.history.on_end(&[]))
    };
    assert_eq!(broken_by(true), None);
    assert_eq!(broken_by(false), Some(Guarantee::P1));
}

#[test]
fn p1_only_a_lost_disk_excuses_an_entry_without_copies() {
    let mut script = Script::new();
    let asked = script.call(0, "a", post("a"));
    let entry = script.entry(0, &asked, 1);
    let gap = [(entry.id, entry.id)];
    assert_eq!(broken(script.history.on_missing(0, &asked, &gap, 0)), Some(Guarantee::P1));
    assert_eq!(script.commit(0, std::slice::from_ref(&entry)), Ok(()));
    assert_eq!(script.history.on_replaced(0, Facts::default(), 1), Ok(()));
    assert_eq!(script.history.on_missing(0, &asked, &gap, 0), Ok(()));
}

#[test]
fn p1_a_healthy_cluster_acknowledges_with_enough_copies() {
    let broken_by = |copies: u32, sound: bool| {
        let mut script = Script::new();
        let entry = script.write(0, "a", post("a"), 1);
        script.history.sound_since = sound.then_some(0);
        let written = Written { copies, ..script.written(0, &entry) };
        let frame =
            ServerFrame::Response { number: 1, token: SessionToken::default(), result: Ok(Response::Written(written)) };
        broken(script.history.on_reply(&frame, 5_000_000))
    };
    assert_eq!(broken_by(2, true), None);
    assert_eq!(broken_by(1, false), None, "a host may have been away");
    assert_eq!(broken_by(1, true), Some(Guarantee::P1));
}

#[test]
fn p3_a_healthy_cluster_reports_no_stored_entry_as_missing() {
    let broken_by = |sound: bool| {
        let mut script = Script::new();
        let entry = script.write(0, "a", post("a"), 1);
        script.history.sound_since = sound.then_some(0);
        let asked = script.call(0, "timeline", UserOp::Timeline);
        broken(script.history.on_missing(0, &asked, &[(entry.id, entry.id)], 5_000_000))
    };
    assert_eq!(broken_by(false), None, "the host that holds it may be down");
    assert_eq!(broken_by(true), Some(Guarantee::P3(Session::MonotonicReads)));
}

#[test]
fn p3_users_see_no_entry_before_it_has_a_second_copy() {
    let broken_by = |hosts: usize| {
        let (mut script, asked, entry) = posted_on(hosts);
        assert_eq!(script.acknowledge(0, &asked, &entry), Ok(()));
        broken(script.history.on_dark(0, 2))
    };
    assert_eq!(broken_by(2), None);
    assert_eq!(broken_by(1), Some(Guarantee::P3(Session::MonotonicReads)));
}

#[test]
fn p3_a_new_primary_stops_waiting_for_copies_if_no_host_confirms_what_it_inherited() {
    const SECOND: u64 = 1_000_000;
    let broken_by = |confirmed_at: Option<u64>| {
        let (mut script, _, inherited) = posted_on(2);
        script.history.on_promoted(0, 0);
        if let Some(clock) = confirmed_at {
            script.history.on_confirmed(0, &[(inherited.id.origin, inherited.id.seq)].into_iter().collect(), clock);
        }
        let asked = script.call(0, "b", post("b"));
        let entry = script.entry(0, &asked, 2);
        assert_eq!(script.history.on_entries(0, std::slice::from_ref(&entry), SECOND), Ok(()));
        assert_eq!(script.commit(0, std::slice::from_ref(&entry)), Ok(()));
        assert_eq!(script.acknowledge(0, &asked, &entry), Ok(()));
        broken(script.history.on_dark(0, SECOND + 1))
    };
    assert_eq!(broken_by(None), None);
    assert_eq!(broken_by(Some(1)), Some(Guarantee::P3(Session::MonotonicReads)));
}

/// The guarantee that breaks if the posts "a" and "b" are on all hosts, and their author's final timeline is `ids`.
fn shows(ids: &[&str]) -> Option<Guarantee> {
    let mut script = Script::new();
    script.write(0, "a", post("a"), 1);
    script.write(0, "b", post("b"), 2);
    let timeline = Ok(ids.iter().map(|id| request(id)).collect());
    let shown = Shown { host: 1, timelines: BTreeMap::from([(0, timeline)]), ..Shown::default() };
    broken(script.history.on_end(&[shown]))
}

#[test]
fn p2_the_final_timeline_contains_each_post_once() {
    assert_eq!(shows(&["a", "b"]), None);
    assert_eq!(shows(&["a", "a", "b"]), Some(Guarantee::P2));
    assert_eq!(shows(&["a"]), Some(Guarantee::P2));
}

/// User 0 edits a post twice, and user 1 likes it and then does `then`. Returns the guarantee that breaks if a host
/// finally shows the post with this text and number of likes.
fn shows_edited(text: &str, likes: u32, then: Option<UserOp>) -> Option<Guarantee> {
    let mut script = Script::new();
    script.write(0, "a", post("a"), 1);
    for (seq, text) in [(2, "b"), (3, "c")] {
        script.write(0, text, UserOp::Edit { post: request("a"), text: text.to_owned() }, seq);
    }
    script.write(1, "like", UserOp::Like(request("a")), 4);
    if let Some(want) = then {
        script.write(1, "then", want, 5);
    }
    let posts = BTreeMap::from([(script.post_id(&request("a")), (text.to_owned(), likes))]);
    broken(script.history.on_end(&[Shown { host: 1, posts, ..Shown::default() }]))
}

#[test]
fn p5_the_last_edit_wins() {
    assert_eq!(shows_edited("c", 1, None), None);
    assert_eq!(shows_edited("b", 1, None), Some(Guarantee::P5));
    assert_eq!(shows_edited("a", 1, None), Some(Guarantee::P5));
}

#[test]
fn p5_likes_are_counted_until_they_are_taken_back() {
    let unlike = || Some(UserOp::Unlike(request("a")));
    assert_eq!(shows_edited("c", 0, None), Some(Guarantee::P5));
    assert_eq!(shows_edited("c", 0, unlike()), None);
    assert_eq!(shows_edited("c", 1, unlike()), Some(Guarantee::P5));
}

#[test]
fn p5_hosts_with_the_same_entries_have_the_same_state() {
    let broken_by = |seq: u64, digest: u128| {
        let mut script = Script::new();
        assert_eq!(script.history.on_durable(0, &store_state(2, 7), None, 0), Ok(()));
        broken(script.history.on_durable(1, &store_state(seq, digest), None, 0))
    };
    assert_eq!(broken_by(2, 7), None);
    assert_eq!(broken_by(1, 8), None);
    assert_eq!(broken_by(2, 8), Some(Guarantee::P5));
}

#[test]
fn p5_an_entry_id_is_never_reused() {
    let mut script = Script::new();
    let first = script.call(0, "a", post("a"));
    let second = script.call(0, "b", post("b"));
    let entry = script.entry(0, &first, 1);
    let other = script.entry(0, &second, 1);
    assert_eq!(script.commit(0, std::slice::from_ref(&entry)), Ok(()));
    assert_eq!(script.history.on_entries(1, &[entry], 0), Ok(()));
    assert_eq!(broken(script.history.on_entries(1, &[other], 0)), Some(Guarantee::P5));
}

#[test]
fn p5_hosts_decide_a_contested_name_alike() {
    // Both users claim one name, and user 0 is first.
    let broken_by = |names: [(&str, &str); 2]| {
        let mut script = Script::new();
        script.history.people[1].name = "person0".to_owned();
        script.write(0, "first", UserOp::Register, 1);
        script.write(1, "second", UserOp::Register, 2);
        let shown = |(host, (first, second)): (usize, (&str, &str))| {
            let names = [first, second].map(|name| (name.to_owned(), "person0".to_owned()));
            Shown { host, names: names.into_iter().enumerate().collect(), ..Shown::default() }
        };
        let shown: Vec<Shown> = names.into_iter().enumerate().map(shown).collect();
        broken(script.history.on_end(&shown))
    };
    let right = ("person0", "person0~3f2a");
    let wrong = ("person0~17c0", "person0");
    assert_eq!(broken_by([right, right]), None);
    assert_eq!(broken_by([right, wrong]), Some(Guarantee::P5));
}

#[test]
fn p6_only_the_owner_of_an_epoch_commits_under_it() {
    let mut script = Script::new();
    let first = (0, 1);
    let second = (1, 1);
    assert_eq!(script.history.on_taken(0, first, Epoch(1)), Ok(()));
    assert_eq!(script.history.on_commit(0, first, Epoch(1)), Ok(()));
    assert_eq!(broken(script.history.on_commit(0, second, Epoch(1))), Some(Guarantee::P6));
    // After a restart, the same process is a different writer.
    assert_eq!(broken(script.history.on_commit(0, (0, 2), Epoch(1))), Some(Guarantee::P6));
}

#[test]
fn p6_a_deposed_primary_never_commits() {
    let mut script = Script::new();
    let first = (0, 1);
    let second = (1, 1);
    assert_eq!(script.history.on_taken(0, first, Epoch(1)), Ok(()));
    assert_eq!(script.history.on_commit(0, first, Epoch(1)), Ok(()));
    assert_eq!(script.history.on_taken(0, second, Epoch(2)), Ok(()));
    assert_eq!(script.history.on_commit(0, second, Epoch(2)), Ok(()));
    assert_eq!(broken(script.history.on_commit(0, first, Epoch(1))), Some(Guarantee::P6));
    // Each host has its own epochs.
    assert_eq!(script.history.on_taken(1, first, Epoch(1)), Ok(()));
    assert_eq!(script.history.on_commit(1, first, Epoch(1)), Ok(()));
}

#[test]
fn p6_no_epoch_is_taken_twice() {
    let mut script = Script::new();
    assert_eq!(script.history.on_taken(0, (0, 1), Epoch(1)), Ok(()));
    assert_eq!(broken(script.history.on_taken(0, (1, 1), Epoch(1))), Some(Guarantee::P6));
    assert_eq!(script.history.on_taken(0, (1, 1), Epoch(2)), Ok(()));
}

/// The state of a healthy cluster.
fn healthy() -> ClusterState {
    let held = vec![Some((vector(2), Digest(2))); 2];
    let duties = vec![("host 0".to_owned(), Duty::Serve, vec!["W1".parse().unwrap()])];
    ClusterState { down: Vec::new(), duties, unwilling: Vec::new(), waiting: Vec::new(), held }
}

#[test]
fn p7_all_run_and_each_duty_has_one_holder() {
    let history = Script::new().history;
    let group = |holders: &[&str]| {
        let holders = holders.iter().map(|id| id.parse().unwrap()).collect();
        vec![("host 0".to_owned(), Duty::Serve, holders)]
    };
    assert_eq!(history.on_moment(&healthy()), Ok(()));
    for holders in [&[] as &[&str], &["W1", "W2"]] {
        let moment = ClusterState { duties: group(holders), ..healthy() };
        assert_eq!(broken(history.on_moment(&moment)), Some(Guarantee::P7), "{holders:?}");
    }
    let moment = ClusterState { down: vec![("W1".parse().unwrap(), "Dead".to_owned())], ..healthy() };
    assert_eq!(broken(history.on_moment(&moment)), Some(Guarantee::P7));
    let moment = ClusterState { unwilling: vec![("W1".parse().unwrap(), Duty::Serve)], ..healthy() };
    assert_eq!(broken(history.on_moment(&moment)), Some(Guarantee::P7));
}

#[test]
fn p7_every_call_is_answered() {
    let history = Script::new().history;
    let moment = ClusterState { waiting: vec![call("a")], ..healthy() };
    assert_eq!(broken(history.on_moment(&moment)), Some(Guarantee::P7));
}

/// A pending call of user 0.
fn call(id: &str) -> (usize, RequestId, String) {
    (0, id.parse().unwrap(), "its timeline".to_owned())
}

#[test]
fn p7_pending_calls_complete_under_load() {
    let waits = |id: &str| ClusterState { waiting: vec![call(id)], ..healthy() };
    let mark = waits("a").mark();
    assert_eq!(waits("b").fulfils(&mark), Ok(()));
    assert_eq!(broken(waits("a").fulfils(&mark)), Some(Guarantee::P7));
}

#[test]
fn p7_entries_reach_every_host_under_load() {
    let moment = |first, second| {
        let held = |seq| Some((vector(seq), Digest(u128::from(seq))));
        ClusterState { held: vec![held(first), held(second)], ..healthy() }
    };
    let mark = moment(2, 3).mark();
    assert_eq!(moment(3, 4).fulfils(&mark), Ok(()));
    assert_eq!(broken(moment(2, 4).fulfils(&mark)), Some(Guarantee::P7));
    let none = ClusterState { held: vec![None, Some((vector(4), Digest(4)))], ..healthy() };
    assert_eq!(broken(none.fulfils(&mark)), Some(Guarantee::P7));
}

#[test]
fn p7_every_host_catches_up_and_p5_to_the_same_state() {
    let history = Script::new().history;
    let second = |second: Option<(VersionVector, Digest)>| {
        let moment = ClusterState { held: vec![Some((vector(2), Digest(2))), second], ..healthy() };
        broken(history.on_moment(&moment))
    };
    assert_eq!(second(Some((vector(2), Digest(2)))), None);
    assert_eq!(second(Some((vector(1), Digest(1)))), Some(Guarantee::P7));
    assert_eq!(second(None), Some(Guarantee::P7));
    assert_eq!(second(Some((vector(2), Digest(3)))), Some(Guarantee::P5));
}

#[test]
fn p8_a_feed_has_no_gap() {
    let broken_by = |delivered: &[usize]| {
        let mut script = Script::new();
        script.history.on_feed_begun(0, &[], &vector(0));
        let entries = [script.write(0, "a", post("a"), 1), script.write(0, "b", post("b"), 2)];
        let posts: Vec<PostView> = delivered.iter().map(|index| script.shown(0, &entries[*index])).collect();
        assert_eq!(script.deliver(0, &posts, 2), Ok(()));
        broken(script.history.on_moment(&healthy()))
    };
    assert_eq!(broken_by(&[0, 1]), None);
    assert_eq!(broken_by(&[1]), Some(Guarantee::P8));
}
