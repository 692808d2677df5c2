//! Whatever the order of deliveries, the last one says what is true.

use crate::service::testing::club::{ANN, BOB, mark, new_post, text};
use crate::service::testing::federation::{EVE, FAY, HOUR, connected, current};
use crate::service::testing::host::{Host, user};
use gaggle_protocol::model::collection::Collection::{self, Block, Follow, Pin};
use gaggle_protocol::model::federation::{Activity, FederationQuery, Received, Toggle};
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::{Value, key_of};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;

/// Ann turns a toggle about Fay on with each lowercase request id, and off with each uppercase one.
fn act(host: &mut Host, collection: Collection, ids: &str) {
    for id in ids.chars() {
        let value = if id.is_lowercase() { Value::On } else { Value::Off };
        host.request(ANN, &id.to_string(), Operation::set_account(collection, FAY.handle(), value)).unwrap();
    }
}

/// Empties the outbox, and returns what a gateway sends for it.
fn sent(host: &mut Host) -> Vec<Activity> {
    let queries = host.outbox().into_iter().map(|(_, outgoing)| FederationQuery::Current(Box::new(outgoing)));
    let all = queries.flat_map(|query| host.federation::<Vec<Activity>>(query)).collect();
    host.drain();
    all
}

/// Two hosts that no longer reach each other. The second one acts later.
fn partition() -> (Host, Host) {
    let first = connected();
    let mut second = current("b", Some(&first));
    second.wall.0 += HOUR / 3_600;
    (first, second)
}

#[test]
fn a_follow_that_waited_through_a_partition_is_not_sent_after_its_undo() {
    let (mut first, mut second) = partition();
    act(&mut second, Follow, "a");
    let (_, delayed) = second.outbox().remove(0);
    second.drain();
    first.pull(&second);
    assert_eq!(first.inboxes(&delayed), [FAY.url("inbox")]);
    act(&mut first, Follow, "A");
    assert_eq!(sent(&mut first), [Activity::Undo(key_of("a"), Toggle::Follow(FAY.id()))]);
    assert_eq!(first.inboxes(&delayed), [""; 0]);
}

#[test]
fn each_queued_activity_ends_with_the_present_state() {
    let mut host = connected();
    act(&mut host, Follow, "aAb");
    assert_eq!(sent(&mut host), [Activity::Toggle(key_of("b"), Toggle::Follow(FAY.id()))]);
    act(&mut host, Block, "cCd");
    let [undo, block] =
        [Activity::Undo(key_of("c"), Toggle::Block(FAY.id())), Activity::Toggle(key_of("d"), Toggle::Block(FAY.id()))];
    assert_eq!(sent(&mut host), [Activity::Reject, undo, block.clone(), block]);

    host.receive(EVE, Received::Toggle(EVE.url("other"), Toggle::Follow(user(BOB))));
    host.run(BOB, Operation::RemoveFollower(EVE.handle()));
    assert_eq!(sent(&mut host), [Activity::Reject]);

    let post = host.publish(ANN, new_post(Visibility::Public, "hello"));
    for value in [Value::On, Value::Off] {
        host.run(ANN, Operation::set_post(Pin, post.clone(), value));
    }
    assert_eq!(sent(&mut host), [Activity::Create(post.clone()), Activity::Unpin(post)]);
}

#[test]
fn an_undo_names_the_ids_of_both_sides_of_a_partition() {
    for (collection, toggle) in [(Follow, Toggle::Follow(FAY.id())), (Block, Toggle::Block(FAY.id()))] {
        let (mut first, mut second) = partition();
        for (host, ids) in [(&mut first, "a"), (&mut second, "b")] {
            act(host, collection, ids);
            host.drain();
        }
        second.pull(&first);
        act(&mut second, collection, "B");
        assert_eq!(sent(&mut second), ["a", "b"].map(|id| Activity::Undo(key_of(id), toggle.clone())));
    }
}

#[test]
fn a_merge_corrects_what_the_losing_side_has_sent() {
    let follow = Toggle::Follow(FAY.id());
    for (earlier, later, correction) in
        [("a", "bB", Activity::Undo(key_of("a"), follow.clone())), ("aA", "b", Activity::Toggle(key_of("b"), follow))]
    {
        let (mut first, mut second) = partition();
        for (host, ids) in [(&mut first, earlier), (&mut second, later)] {
            act(host, Follow, ids);
            host.drain();
        }
        second.pull(&first);
        assert_eq!(sent(&mut second), [correction]);
        first.pull(&second);
        assert_eq!(sent(&mut first), []);
    }
}

#[test]
fn a_rejected_follow_is_undone_once() {
    let mut host = connected();
    act(&mut host, Follow, "a");
    host.drain();
    (0..2).for_each(|_| host.receive(FAY, Received::Reject(user(ANN))));
    assert_eq!(sent(&mut host), [Activity::Undo(key_of("a"), Toggle::Follow(FAY.id()))]);
}

#[test]
fn a_fetcher_on_the_other_side_of_a_partition_gets_the_changes_after_the_merge() {
    let (mut first, mut second) = partition();
    let [edited, deleted, kept] = ["a", "b", "c"].map(|words| first.publish(BOB, new_post(Visibility::Public, words)));
    second.pull(&first);
    first.run(BOB, Operation::edit(edited.clone(), text("again")));
    first.run(BOB, Operation::delete(deleted.clone()));
    assert!(first.drain().iter().all(|(_, inboxes)| inboxes.is_empty()));
    first.wall.0 += HOUR;
    for (post, change) in [
        (&edited, Some(Activity::Update(edited.clone()))),
        (&deleted, Some(Activity::Delete(deleted.clone()))),
        (&kept, None),
    ] {
        second.perform(FAY.key(), Action::Operations(vec![mark(Collection::Fetched, post)])).unwrap();
        first.pull(&second);
        assert_eq!(first.drain(), Vec::from_iter(change.map(|change| (change, vec![FAY.url("inbox")]))));
    }
}
