//! Locked accounts and follow requests, also across a partition.

use crate::service::testing::club::{ANN, ANONYMOUS, BOB, CAT, DAN, club, lock, merge, new_post, replica_of, text};
use crate::service::testing::host::{Host, refused, user};
use gaggle_base::error::ErrorCode;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{Query, Related, StreamKind, Timeline};
use gaggle_protocol::model::requests::response::{NotificationKind, QueryResponse};
use gaggle_protocol::model::users::account::FollowState;

impl Host {
    fn follow_state(&self, who: u8) -> FollowState {
        let QueryResponse::Relationships(found) = self.response(who, Query::Relationships(vec!["ann".into()])) else {
            panic!()
        };
        found[0].outgoing
    }

    fn follow_requests(&self) -> Vec<String> {
        let QueryResponse::Profiles { profiles, .. } = self.response(ANN, Query::related(Related::FollowRequests, 40))
        else {
            panic!()
        };
        profiles.into_iter().map(|profile| profile.name).collect()
    }
}

/// Ann's account is locked and has a private post. Cat asks to follow it.
fn requested() -> (Host, PostId) {
    let mut host = club();
    host.run(ANN, lock(Value::On));
    let post = host.publish(ANN, new_post(Visibility::Private, "private"));
    host.run(CAT, Operation::follow("ann"));
    (host, post)
}

#[test]
fn a_follow_of_a_locked_account_waits_for_approval() {
    let (mut host, post) = requested();
    assert_eq!((host.follow_state(BOB), host.follow_state(CAT)), (FollowState::Following, FollowState::Requested));
    assert_eq!(host.follow_requests(), ["cat"]);
    assert!(host.notifiers(ANN).contains(&(NotificationKind::FollowRequest, "cat".to_owned())));
    assert_eq!(host.readers(&post), [ANN, BOB]);
    assert!(host.sees(CAT, Timeline::HomeWithHistory).is_empty());
    host.run(ANN, Operation::approve_follower("cat"));
    assert_eq!((host.follow_state(CAT), host.follow_requests().len()), (FollowState::Following, 0));
    assert_eq!(host.sees(CAT, Timeline::HomeWithHistory), ["private"]);
    assert!(host.sees(CAT, Timeline::Home).is_empty(), "the plain timeline starts at the follow");
}

#[test]
fn an_approval_does_not_outlast_its_follow() {
    for (who, end) in [(CAT, Operation::unfollow("ann")), (ANN, Operation::RemoveFollower("cat".into()))] {
        let (mut host, post) = requested();
        host.run(ANN, Operation::approve_follower("cat"));
        host.run(who, end);
        assert_eq!((host.follow_state(CAT), host.readers(&post)), (FollowState::None, vec![ANN, BOB]));
        host.run(CAT, Operation::follow("ann"));
        assert_eq!((host.follow_state(CAT), host.readers(&post)), (FollowState::Requested, vec![ANN, BOB]));
        host.run(ANN, Operation::approve_follower("cat"));
        assert_eq!(host.readers(&post), [ANN, BOB, CAT]);
    }
}

#[test]
fn a_rejected_request_is_gone_and_unlocking_approves_the_others() {
    let (mut host, post) = requested();
    host.run(DAN, Operation::follow("ann"));
    host.run(ANN, Operation::RemoveFollower("dan".into()));
    assert_eq!(host.follow_requests(), ["cat"]);
    assert_eq!(refused(host.try_run(ANN, Operation::approve_follower("dan"))), ErrorCode::NotJoined);
    host.run(ANN, lock(Value::Off));
    host.run(ANN, lock(Value::On));
    assert_eq!(host.readers(&post), [ANN, BOB, CAT]);
}

#[test]
fn a_follow_that_missed_the_lock_in_a_partition_becomes_a_request() {
    let mut one = club();
    let mut other = replica_of(&one);
    one.run(ANN, lock(Value::On));
    let post = one.publish(ANN, new_post(Visibility::Private, "after the lock"));
    other.run(CAT, Operation::follow("ann"));
    assert_eq!(other.follow_state(CAT), FollowState::Following);
    merge(&mut one, &mut other);
    for host in [one, other] {
        assert_eq!((host.follow_requests(), host.readers(&post)), (vec!["cat".to_owned()], vec![ANN, BOB]));
    }
}

#[test]
fn a_removal_holds_on_the_other_side_of_a_partition_from_the_merge_on() {
    let mut one = club();
    let earlier = one.publish(ANN, new_post(Visibility::Private, "earlier"));
    let mut other = replica_of(&one);
    one.run(ANN, Operation::RemoveFollower("bob".into()));
    let later = one.publish(ANN, new_post(Visibility::Private, "later"));
    assert_eq!((one.readers(&earlier), other.readers(&earlier)), (vec![ANN], vec![ANN, BOB]));
    let since = other.store_state().vector;
    merge(&mut one, &mut other);
    assert_eq!((other.readers(&earlier), other.readers(&later)), (vec![ANN], vec![ANN]));
    assert_eq!(other.events(BOB, StreamKind::By("ann".into()), &since), []);
}

/// A random operation of an account, on the posts so far.
fn operation(kind: u8, detail: u8, posts: &[PostId]) -> Operation {
    let name = ["ann", "bob", "cat", "dan"][usize::from(detail % 4)];
    let post = posts[usize::from(detail) % posts.len()].clone();
    let value = if detail & 4 == 0 { Value::On } else { Value::Off };
    match kind {
        0 => Operation::Post(new_post(Visibility::Private, "#tag hi")),
        1 => Operation::Post(new_post(Visibility::Direct, &format!("@{name} hi"))),
        2 => Operation::Post(new_post(Visibility::Public, "#tag hi")),
        3 => Operation::reply(post, text(&format!("@{name} re"))),
        4 => Operation::delete(post),
        5 => Operation::edit(post, text("#other edited")),
        6 => Operation::set_post(Collection::Like, post, value),
        7 => Operation::set_account(Collection::Follow, name, value),
        8 => Operation::approve_follower(name),
        9 => Operation::RemoveFollower(name.into()),
        _ => lock(value),
    }
}

proptest::proptest! {
    #![proptest_config(proptest::prelude::ProptestConfig::with_cases(96))]

    /// Request ids collide on purpose, so one id can name a public post on one side and a restricted one on the other.
    #[test]
    fn both_sides_of_a_partition_agree_on_every_audience_after_the_merge(
        steps in proptest::collection::vec((0..2_usize, ANN..=DAN, 0..12_u8, 0..11_u8, 0..8_u8), 1..60),
    ) {
        let mut one = club();
        let mut posts = vec![one.publish(ANN, new_post(Visibility::Private, "first"))];
        let other = replica_of(&one);
        let mut hosts = [one, other];
        for (side, who, id, kind, detail) in steps {
            let id = format!("r{id}");
            let op = operation(kind, detail, &posts);
            if hosts[side].request(who, &id, op.clone()).is_ok() && matches!(op, Operation::Post(_)) {
                posts.push(PostId { author: user(who), request: id.parse().unwrap() });
            }
        }
        let [one, other] = &mut hosts;
        merge(one, other);
        assert_eq!(one.follow_requests(), other.follow_requests());
        for post in &posts {
            assert_eq!(one.readers(post), other.readers(post));
        }
        for of in [Timeline::Public, Timeline::Readable, Timeline::searched("#tag"), Timeline::searched("hi")] {
            assert!(one.views(ANONYMOUS, of).iter().all(|post| !post.visibility().is_restricted()));
        }
    }
}
