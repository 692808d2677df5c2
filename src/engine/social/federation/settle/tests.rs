//! Undos and votes that arrive in any order, and on different sides of a partition.

use crate::service::testing::club::{ANN, lock, merge, text};
use crate::service::testing::federation::{FAY, HOUR, arrive, connected, current, is_on, snapshot_parts, toggles};
use crate::service::testing::host::{Host, user};
use crate::social::federation::arrivals::Arrivals;
use crate::social::tables::follows::Follows;
use crate::social::tables::view::View;
use crate::social::tables::{records, remote};
use gaggle_base::error::ErrorCode;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Activity, Received, Toggle};
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::posts::post::NewPost;
use gaggle_protocol::model::record::{RecordKey, Value, key_of};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::ReadOnes;

/// The follow that a waiting `Reject` names.
fn rejected(host: &Host) -> Option<String> {
    host.outbox().iter().find(|(_, outgoing)| outgoing.activity == Activity::Reject)?;
    remote::value(&host.rows, FAY.id(), Collection::FollowActivity, &RecordKey::Account(user(ANN))).get()
}

#[test]
fn a_late_undo_does_not_end_the_next_activity() {
    let mut first = connected();
    for one in toggles(&mut first) {
        for order in ["aAb", "abA", "Aab", "Aba", "bAa", "baA", "a1b", "ab1", "1ab", "1ba", "b1a", "ba1", "aAbAa"] {
            let mut host = current("b", Some(&first));
            arrive(&mut host, &one.0, order);
            // These orders are indistinguishable from a repeated follow that is undone.
            let is_rejected = one.1 == Collection::Follow && order.starts_with('b');
            let expected = (!is_rejected, is_rejected.then(|| FAY.url("b")));
            assert_eq!((is_on(&host, &one), rejected(&host)), expected, "{:?} {order}", one.1);
            arrive(&mut host, &one.0, "B");
            assert!(!is_on(&host, &one), "{:?} {order}", one.1);
        }
    }
}

#[test]
fn an_undo_with_an_unknown_id_ends_the_toggle_each_time() {
    let mut host = connected();
    for one in toggles(&mut host) {
        let mut host = current("b", Some(&host));
        for order in ["aX", "bX", "cdX"] {
            arrive(&mut host, &one.0, order);
            assert!(!is_on(&host, &one), "{:?} {order}", one.1);
        }
        assert_eq!(rejected(&host), None);
    }
}

#[test]
fn the_sides_of_a_partition_agree_on_what_is_undone() {
    let mut first = connected();
    for one in toggles(&mut first) {
        for (left, right, expected) in [("a", "1", false), ("A", "a", false), ("ab", "A", true), ("ab", "1", true)] {
            for by_snapshot in [false, true] {
                let [mut one_side, mut other] = ["b", "c"].map(|name| current(name, Some(&first)));
                arrive(&mut one_side, &one.0, left);
                other.wall.0 += 1_000_000;
                arrive(&mut other, &one.0, right);
                if by_snapshot {
                    let parts = [snapshot_parts(&one_side), snapshot_parts(&other)];
                    other.apply(&parts[0]);
                    one_side.apply(&parts[1]);
                } else {
                    other.pull(&one_side);
                }
                assert_eq!(is_on(&other, &one), expected, "{:?}: {left} and {right}", one.1);
                merge(&mut one_side, &mut other);
                assert_eq!(is_on(&one_side, &one), expected, "{:?}: {left} and {right}", one.1);
            }
        }
    }
}

#[test]
fn a_new_host_corrects_nothing_while_its_snapshot_lacks_an_undo() {
    let mut host = connected();
    let [.., follow] = toggles(&mut host);
    arrive(&mut host, &follow.0, "a1");
    let mut new = current("b", None);
    new.apply(&snapshot_parts(&host));
    assert_eq!(new.store_state().digest, host.store_state().digest);
    assert!(!is_on(&new, &follow));
}

#[test]
fn a_removed_follower_stays_removed_when_an_undo_is_explained() {
    let mut host = connected();
    let [.., follow] = toggles(&mut host);
    arrive(&mut host, &follow.0, "b");
    host.run(ANN, Operation::RemoveFollower(FAY.handle()));
    arrive(&mut host, &follow.0, "Aa");
    assert!(!is_on(&host, &follow));
}

#[test]
fn the_choices_of_a_vote_count_from_both_sides_of_a_partition() {
    let mut host = connected();
    let poll = Poll { multiple: true, ..Poll::new(&["a", "b", "c"].map(String::from), 600) };
    let post = host.publish(ANN, NewPost { poll: Some(Box::new(poll)), ..NewPost::new(text("which?")) });
    let mut other = current("b", Some(&host));
    for (host, option) in [(&mut host, "a"), (&mut other, "c")] {
        host.receive(FAY, Received::Vote(FAY.url(option), post.clone(), option.into()));
    }
    merge(&mut host, &mut other);
    let poll = other.view(ANN, &post).unwrap().details.poll.unwrap();
    assert_eq!((poll.counts, poll.voters), (Some(vec![1, 0, 1]), 1));
}

#[test]
fn a_reject_that_still_waits_does_not_end_the_next_follow() {
    let mut host = connected();
    let [.., follow] = toggles(&mut host);
    arrive(&mut host, &follow.0, "baA");
    let (_, reject) = host.outbox().into_iter().find(|(_, one)| one.activity == Activity::Reject).unwrap();
    assert_eq!(host.inboxes(&reject), [FAY.url("inbox")]);
    arrive(&mut host, &follow.0, "c");
    assert!(is_on(&host, &follow) && host.inboxes(&reject).is_empty());
}

#[test]
fn a_repeated_request_is_the_one_that_an_undo_names() {
    let mut host = connected();
    let [.., follow] = toggles(&mut host);
    host.run(ANN, lock(Value::On));
    arrive(&mut host, &follow.0, "ba");
    host.run(ANN, Operation::approve_follower(FAY.handle()));
    arrive(&mut host, &follow.0, "1");
    assert!(!is_on(&host, &follow));
}

#[test]
fn a_rejection_does_not_end_a_concurrent_follow() {
    let mut host = connected();
    let [.., follow] = toggles(&mut host);
    arrive(&mut host, &follow.0, "ba");
    let mut other = current("b", Some(&host));
    arrive(&mut other, &follow.0, "c");
    host.wall.0 += 1_000_000;
    arrive(&mut host, &follow.0, "A");
    merge(&mut host, &mut other);
    assert!(is_on(&host, &follow));
    arrive(&mut host, &follow.0, "C");
    assert!(!is_on(&host, &follow));
}

/// Some servers derive the id from the two accounts, or from the account and the post.
#[test]
fn an_id_counts_again_once_it_cannot_be_a_retry() {
    let mut first = connected();
    for one in toggles(&mut first) {
        for (order, expected) in [
            ("A.a", false),
            ("a.Aa", true),
            ("aA.a", true),
            ("Aa.a", true),
            ("a.1a1", false),
            ("aA.aA.a", true),
            ("a.a.aA", false),
            ("A:a", true),
            ("A:a1", false),
        ] {
            let mut host = current("b", Some(&first));
            arrive(&mut host, &one.0, order);
            assert_eq!(is_on(&host, &one), expected, "{:?} {order}", one.1);
            assert_eq!(current("c", Some(&host)).store_state().digest, host.store_state().digest);
        }
    }
}

#[test]
fn an_id_counts_again_right_after_its_undo() {
    let mut first = connected();
    for one in toggles(&mut first) {
        let [on, off] = [["aAa", "a1a", "aAaAa", "AaAa"], ["Aa", "Aaa", "aAaA", "aAaa1"]];
        for order in on.into_iter().chain(off) {
            let mut host = current("b", Some(&first));
            arrive(&mut host, &one.0, order);
            assert_eq!(is_on(&host, &one), on.contains(&order), "{:?} {order}", one.1);
        }
    }
}

#[test]
fn a_late_repeat_does_not_notify_again() {
    let mut first = connected();
    for one in toggles(&mut first) {
        let mut host = current("b", Some(&first));
        let written = |host: &Host| records::history(&host.rows, FAY.id(), one.1, &one.2).len();
        arrive(&mut host, &one.0, "a.a.a");
        assert_eq!((is_on(&host, &one), written(&host)), (true, 1), "{:?}", one.1);
    }
}

#[test]
fn a_removed_follower_can_follow_again_under_the_same_id() {
    let mut host = connected();
    let [.., follow] = toggles(&mut host);
    arrive(&mut host, &follow.0, "a");
    host.run(ANN, Operation::RemoveFollower(FAY.handle()));
    assert!(!is_on(&host, &follow));
    host.drain();
    arrive(&mut host, &follow.0, ".a");
    assert!(is_on(&host, &follow));
    assert_eq!(host.drain(), [(Activity::Accept, vec![FAY.url("inbox")])]);
}

#[test]
fn a_rejected_follow_can_be_sent_and_rejected_again() {
    let mut host = connected();
    let [.., follow] = toggles(&mut host);
    for (order, expected) in [("baA", false), (".b", true), (".cC", false)] {
        arrive(&mut host, &follow.0, order);
        merge(&mut current("b", Some(&host)), &mut host);
        assert_eq!(is_on(&host, &follow), expected, "{order}");
    }
}

#[test]
fn an_undo_counts_at_a_host_that_lacks_the_repeated_follow() {
    let mut host = connected();
    let [.., follow] = toggles(&mut host);
    arrive(&mut host, &follow.0, "a.A");
    let mut other = current("b", Some(&host));
    arrive(&mut host, &follow.0, "a");
    other.wall.0 += 60_000_000;
    arrive(&mut other, &follow.0, "A");
    merge(&mut other, &mut host);
    assert!(!is_on(&host, &follow));
}

/// Each arrival reads all that is stored for its id.
#[test]
fn few_requests_are_stored_for_one_id() {
    let mut host = connected();
    let stored = |host: &Host, path| Arrivals::load(&host.rows, FAY.id(), key_of(FAY.url(path))).subjects().count();
    for name in 'b'..='k' {
        let [like, ..] = toggles(&mut host);
        arrive(&mut host, &like.0, &format!("{name}X"));
        assert!(!is_on(&host, &like));
    }
    assert_eq!(stored(&host, "x"), 1);
    let [like, boost, ..] = toggles(&mut host);
    arrive(&mut host, &like.0, &("a.".repeat(40) + &"A".repeat(40) + &".aA".repeat(16)));
    assert_eq!((is_on(&host, &like), stored(&host, "a")), (false, limits::ACTIVITY_REPEATS_MAX * 5 / 2));
    host.wall.0 += HOUR;
    for (path, toggle) in [("a", like.0), ("b", boost.0)] {
        let error = host.perform(FAY.key(), Action::Receive(Received::Toggle(FAY.url(path), toggle))).unwrap_err();
        assert_eq!(error.code, ErrorCode::BadRequest);
    }
}

fn repeat(host: &mut Host, toggle: &Toggle, number: usize) {
    host.receive(FAY, Received::Toggle(FAY.url(&format!("repeat/{number}")), toggle.clone()));
}

#[test]
fn an_approved_follower_stays_one_however_often_the_follow_is_repeated() {
    let mut host = connected();
    let [.., follow] = toggles(&mut host);
    host.run(ANN, lock(Value::On));
    arrive(&mut host, &follow.0, "a");
    host.run(ANN, Operation::approve_follower(FAY.handle()));
    let mut other = current("b", Some(&host));
    for number in 0..2 * limits::TOGGLE_REPEATS_MAX {
        repeat(&mut host, &follow.0, number);
        repeat(&mut other, &follow.0, 1_000 + number);
    }
    assert_eq!(records::history(&host.rows, FAY.id(), follow.1, &follow.2).len(), limits::TOGGLE_REPEATS_MAX);
    host.pull(&other);
    other.pull(&host);
    merge(&mut host, &mut other);
    while !host.drain().is_empty() {}
    other.pull(&host);
    for number in [2_000, 2_001, 2_000] {
        repeat(&mut host, &follow.0, number);
        assert_eq!(host.drain(), [(Activity::Accept, vec![FAY.url("inbox")])]);
    }
    let undo = |number| Received::Undo(FAY.url(&format!("repeat/{number}")), None);
    host.receive(FAY, undo(2_000));
    assert!(Follows::new(View::of_all(&host.rows)).is_following(FAY.id(), user(ANN)));
    other.wall.0 += 1_000_000;
    other.receive(FAY, undo(2_001));
    let before = Host { rows: other.rows.clone(), ..Host::new("b", other.wall.0) };
    other.pull(&host);
    host.pull(&before);
    assert_eq!([&host, &other].map(|host| is_on(host, &follow)), [false, false]);
    repeat(&mut host, &follow.0, 2_002);
    assert!(is_on(&host, &follow));
}

#[test]
fn a_repeat_under_a_new_id_does_not_notify_again() {
    let mut first = connected();
    for one in toggles(&mut first).into_iter().filter(|one| one.1 != Collection::Block) {
        let mut host = current("b", Some(&first));
        let times =
            |host: &Host| Vec::from_iter(host.notified(ANN, ReadOnes::Included).iter().map(|one| one.timestamp));
        arrive(&mut host, &one.0, "a");
        let before = times(&host);
        arrive(&mut host, &one.0, "b.c");
        assert_eq!(times(&host), before, "{:?}", one.1);
        arrive(&mut host, &one.0, "ABCd");
        assert!(times(&host).len() == before.len() && times(&host) != before, "{:?}", one.1);
    }
}

#[test]
fn a_merge_rejects_a_request_only_if_it_was_accepted() {
    for (there, here, is_rejected) in [("A", "b", true), ("Ab", "", false)] {
        let mut host = connected();
        let [.., follow] = toggles(&mut host);
        host.run(ANN, lock(Value::On));
        arrive(&mut host, &follow.0, "a");
        host.run(ANN, Operation::approve_follower(FAY.handle()));
        let [mut other, mut host] = [current("b", Some(&host)), host];
        arrive(&mut other, &follow.0, there);
        host.wall.0 += 1_000_000;
        arrive(&mut host, &follow.0, here);
        host.pull(&other);
        assert_eq!((is_on(&host, &follow), rejected(&host)), (!is_rejected, is_rejected.then(|| FAY.url("b"))));
    }
}
