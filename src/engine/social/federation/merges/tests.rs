//! What other servers are sent after both sides of a partition have acted on one follow or toggle.

use crate::service::testing::club::{ANN, lock, merge};
use crate::service::testing::federation::{FAY, GIL, HOUR, Remote, connected, current, snapshot_parts};
use crate::service::testing::host::{Host, user};
use crate::social::tables::follows::Follows;
use crate::social::tables::records;
use crate::social::tables::view::View;
use crate::social::viewer::Viewer;
use gaggle_base::error::ErrorCode;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Activity, FederationQuery, Received, Toggle};
use gaggle_protocol::model::numbered::{key, member_key};
use gaggle_protocol::model::record::{RecordKey, Value, key_of};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::account::FollowState;
use gaggle_protocol::model::users::personal::{ListMember, ListSettings};

fn site() -> Host {
    let mut host = connected();
    host.meet(GIL);
    host
}

/// Two hosts that no longer reach each other. The second one acts later.
fn partition(mut first: Host) -> (Host, Host) {
    first.drain();
    let mut second = current("b", None);
    second.wall.0 = first.wall.0 + HOUR / 60;
    second.pull(&first);
    second.requests = 1_000;
    first.rules.is_cut_off = true;
    second.rules.is_cut_off = true;
    (first, second)
}

/// Empties the outbox, and returns what a gateway sends for it, apart from profiles.
fn sent(host: &mut Host) -> Vec<Activity> {
    let queries = host.outbox().into_iter().map(|(_, outgoing)| FederationQuery::Current(Box::new(outgoing)));
    let all = Vec::from_iter(queries.flat_map(|query| host.federation::<Vec<Activity>>(query)));
    host.drain();
    all.into_iter().filter(|one| *one != Activity::UpdateProfile).collect()
}

/// Merges after both hosts have delivered, and returns what they send because of that.
fn heal(first: &mut Host, second: &mut Host) -> Vec<Activity> {
    sent(first);
    sent(second);
    second.pull(first);
    let mut all = sent(second);
    merge(first, second);
    all.extend(sent(first));
    all
}

fn follow(by: Remote<'_>, path: &str) -> Received {
    Received::Toggle(by.url(path), Toggle::Follow(user(ANN)))
}

/// Ann's write about Gil, under a request id.
fn act(host: &mut Host, id: &str, collection: Collection, value: Value) {
    host.request(ANN, id, Operation::set_account(collection, GIL.handle(), value)).unwrap();
}

fn state(host: &Host, follower: Remote<'_>) -> FollowState {
    Follows::new(View::of_all(&host.rows)).state(follower.id(), user(ANN))
}

#[test]
fn a_follow_that_was_accepted_behind_a_lock_is_rejected() {
    let (mut first, mut second) = partition(site());
    first.run(ANN, lock(Value::On));
    second.receive(FAY, follow(FAY, "a"));
    assert_eq!(heal(&mut first, &mut second), [Activity::Reject]);
    assert_eq!(state(&first, FAY), FollowState::None);
}

#[test]
fn a_request_that_an_unlock_has_missed_is_accepted() {
    for unlocks_first in [true, false] {
        let mut host = site();
        host.run(ANN, lock(Value::On));
        let (mut first, mut second) = partition(host);
        let (unlocking, asked) = if unlocks_first { (&mut first, &mut second) } else { (&mut second, &mut first) };
        unlocking.run(ANN, lock(Value::Off));
        asked.receive(FAY, follow(FAY, "a"));
        assert_eq!(heal(&mut first, &mut second), [Activity::Accept], "{unlocks_first}");
    }
}

#[test]
fn a_follow_that_the_other_side_has_ended_is_rejected() {
    let (mut first, mut second) = partition(site());
    first.receive(GIL, follow(GIL, "new"));
    second.receive(GIL, Received::Undo(GIL.url("never-sent"), Some(Toggle::Follow(user(ANN)))));
    assert_eq!(heal(&mut first, &mut second), [Activity::Reject]);
}

#[test]
fn a_block_that_arrives_at_a_lagging_host_ends_the_follow() {
    let (mut first, mut second) = partition(site());
    second.rules.is_cut_off = false;
    act(&mut first, "a", Collection::Follow, Value::On);
    second.receive(GIL, Received::Toggle(GIL.url("block"), Toggle::Block(user(ANN))));
    second.receive(GIL, Received::Undo(GIL.url("block"), None));
    assert_eq!(heal(&mut first, &mut second), [Activity::Undo(key_of("a"), Toggle::Follow(GIL.id()))]);
    assert!(!records::is_on(&first.rows, user(ANN), Collection::Follow, &RecordKey::Account(GIL.id())));
}

#[test]
fn writes_that_replicate_in_order_send_nothing_further() {
    let (mut first, mut second) = partition(site());
    second.wall = first.wall;
    for step in 0..5 {
        match step {
            0 => first.run(ANN, lock(Value::On)),
            1 => first.receive(GIL, follow(GIL, "a")),
            2 => first.run(ANN, Operation::approve_follower(GIL.handle())),
            3 => first.receive(GIL, Received::Undo(GIL.url("a"), None)),
            _ => first.run(ANN, lock(Value::Off)),
        }
        assert_eq!(heal(&mut first, &mut second), [], "{step}");
        std::mem::swap(&mut first, &mut second);
    }
}

#[test]
fn a_merge_by_snapshot_sends_the_same_corrections() {
    let (mut first, mut second) = partition(site());
    first.run(ANN, lock(Value::On));
    act(&mut first, "a", Collection::Block, Value::On);
    second.receive(FAY, follow(FAY, "a"));
    act(&mut second, "b", Collection::Block, Value::On);
    act(&mut second, "B", Collection::Block, Value::Off);
    [&mut first, &mut second].into_iter().for_each(|host| _ = host.drain());
    second.apply(&snapshot_parts(&first));
    let all = sent(&mut second);
    assert!(all.contains(&Activity::Undo(key_of("a"), Toggle::Block(GIL.id()))), "{all:?}");
    assert_eq!(state(&second, FAY), FollowState::None);
}

#[test]
fn the_approval_of_an_ended_follow_does_not_cover_the_next_request() {
    let mut host = site();
    let member = Value::of(&ListMember { account: GIL.id() });
    act(&mut host, "a", Collection::Follow, Value::On);
    let list = ListSettings::titled("geese");
    host.run(ANN, Operation::set(Collection::List, key(1, 0), Value::of(&list)));
    let (mut first, mut second) = partition(host);
    act(&mut first, "A", Collection::Follow, Value::Off);
    act(&mut first, "b", Collection::Follow, Value::On);
    first.run(ANN, Operation::set(Collection::ListMember, member_key(1, GIL.id()), member));
    second.receive(GIL, Received::Accept(user(ANN)));
    assert!(matches!(heal(&mut first, &mut second)[..], [.., Activity::Toggle(_, Toggle::Follow(_))]));
    let state = |host: &Host| Follows::new(View::of_all(&host.rows)).state(user(ANN), GIL.id());
    assert_eq!(state(&first), FollowState::Requested);
    first.receive(GIL, Received::Accept(user(ANN)));
    assert_eq!(state(&first), FollowState::Following);
    assert!(Viewer::new(View::of_all(&first.rows), user(ANN)).preferences.is_member(1, GIL.id()));
}

/// The other Gaggle takes its repeat for approved, because it has not got the `Reject` yet.
#[test]
fn a_reject_that_waits_is_still_sent_after_a_repeat_of_the_follow() {
    for (follower, expected) in [(GIL, vec![Activity::Reject]), (FAY, vec![])] {
        let mut host = site();
        host.run(ANN, lock(Value::On));
        host.receive(follower, follow(follower, "a"));
        host.run(ANN, Operation::approve_follower(follower.handle()));
        host.drain();
        host.run(ANN, Operation::RemoveFollower(follower.handle()));
        host.receive(follower, follow(follower, "b"));
        assert_eq!(sent(&mut host), expected);
    }
}

#[test]
fn an_undo_by_another_gaggle_is_final_even_in_a_partition() {
    let (mut first, mut second) = partition(site());
    let block = || Received::Toggle(GIL.url("a"), Toggle::Block(user(ANN)));
    let is_on = |host: &Host| records::is_on(&host.rows, GIL.id(), Collection::Block, &RecordKey::Account(user(ANN)));
    first.receive(GIL, block());
    first.receive(GIL, Received::Undo(GIL.url("a"), None));
    second.wall.0 += HOUR;
    second.receive(GIL, block());
    heal(&mut first, &mut second);
    assert!(!is_on(&first));
    first.wall.0 += 2 * HOUR;
    first.receive(GIL, block());
    assert!(!is_on(&first));
}

#[test]
fn repeated_decisions_are_stored_only_up_to_a_limit_while_a_host_is_down() {
    let mut host = site();
    act(&mut host, "a", Collection::Follow, Value::On);
    host.rules.is_cut_off = true;
    for (by, decision) in [(GIL, Received::Accept(user(ANN))), (FAY, Received::Reject(user(ANN)))] {
        (0..limits::ACT_REPEATS_MAX).for_each(|_| host.receive(by, decision.clone()));
        let before = host.store_state().vector;
        let error = host.perform(by.key(), Action::Receive(decision)).unwrap_err();
        assert_eq!((error.code, host.store_state().vector), (ErrorCode::NotJoined, before));
    }
    // A decision that changes something still counts.
    host.receive(GIL, Received::Reject(user(ANN)));
    act(&mut host, "b", Collection::Follow, Value::On);
    host.receive(GIL, Received::Accept(user(ANN)));
    assert!(Follows::new(View::of_all(&host.rows)).is_following(user(ANN), GIL.id()));
    host.receive(FAY, Received::Toggle(FAY.url("block"), Toggle::Block(user(ANN))));
}
