//! What blocks and mutes hide, and what they must not hide.

use crate::service::testing::club::{ANN, BOB, CAT, DAN, club, mark, new_post, reply, text};
use crate::service::testing::host::refused;
use gaggle_base::error::ErrorCode;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Timeline;
use gaggle_protocol::model::users::personal::FollowOptions;

#[test]
fn a_blocked_user_adds_no_text_below_the_blockers_post() {
    for visibility in [Visibility::Public, Visibility::Private] {
        let mut host = club();
        let root = host.publish(ANN, new_post(visibility, "root"));
        let first = host.publish(BOB, reply(&root, Visibility::Public, "first"));
        let second = host.publish(BOB, reply(&first, Visibility::Public, "second"));
        let elsewhere = host.publish(BOB, new_post(Visibility::Public, "elsewhere"));
        host.run(ANN, Operation::set_account(Collection::Block, "bob", Value::On));
        let additions = |post: &PostId| {
            [Operation::edit(post.clone(), text("rude")), Operation::Post(reply(post, Visibility::Public, "rude"))]
        };
        for post in [first, second] {
            assert_eq!(additions(&post).map(|op| refused(host.try_run(BOB, op))), [ErrorCode::Blocked; 2]);
            host.run(BOB, Operation::delete(post));
        }
        additions(&elsewhere).into_iter().for_each(|op| host.run(BOB, op));
    }
}

#[test]
fn a_boost_that_home_omits_does_not_suppress_another() {
    let no_boosts = Value::of(&FollowOptions { hides_boosts: true, languages: Vec::new() });
    for (who, op) in [
        (BOB, Operation::set_account(Collection::Block, "dan", Value::On)),
        (DAN, Operation::set_account(Collection::Block, "bob", Value::On)),
        (DAN, Operation::set_account(Collection::FollowOptions, "bob", no_boosts)),
    ] {
        let mut host = club();
        host.run(DAN, Operation::follow("cat"));
        host.run(who, op);
        let post = host.publish(ANN, new_post(Visibility::Public, "news"));
        [BOB, CAT].into_iter().for_each(|booster| host.run(booster, mark(Collection::Boost, &post)));
        let boosters = host.views(DAN, Timeline::Home).into_iter().filter_map(|post| post.details.boosted_by);
        assert_eq!(Vec::from_iter(boosters), ["cat"]);
    }
}

#[test]
fn a_muted_profile_shows_its_posts_and_a_blocked_one_does_not() {
    let mut host = club();
    let other = host.publish(ANN, new_post(Visibility::Public, "other"));
    host.publish(BOB, new_post(Visibility::Public, "own"));
    host.run(BOB, mark(Collection::Boost, &other));
    for (collection, name, expected) in
        [(Collection::Mute, "bob", "own other"), (Collection::Mute, "ann", "own"), (Collection::Block, "bob", "")]
    {
        host.run(CAT, Operation::set_account(collection, name, Value::On));
        assert_eq!(host.sees(CAT, Timeline::Profile("bob".into())).join(" "), expected);
    }
}

#[test]
fn a_blocked_account_reads_nothing_of_the_blocker() {
    let mut host = club();
    let posts = [Visibility::Public, Visibility::Private, Visibility::Direct]
        .map(|visibility| host.publish(ANN, new_post(visibility, "@bob hi")));
    host.run(ANN, Operation::set_account(Collection::Block, "bob", Value::On));
    assert!(posts.iter().all(|post| host.view(BOB, post).is_none()));
    for of in [Timeline::Home, Timeline::Public, Timeline::By("ann".into()), Timeline::Direct, Timeline::searched("hi")]
    {
        assert!(host.sees(BOB, of).is_empty());
    }
    host.run(ANN, Operation::set_account(Collection::Block, "bob", Value::Off));
    assert!(posts.iter().all(|post| host.view(BOB, post).is_some()));
}
