//! What blocks, mutes and removals hide, and what they must not.

use super::*;
use gaggle_protocol::model::users::personal::FollowOptions;

#[test]
fn a_blocked_user_adds_no_text_below_the_blockers_post() {
    for visibility in [Visibility::Public, Visibility::Private] {
        let mut host = current_club();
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
        let mut host = current_club();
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
    let mut host = current_club();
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
fn a_profile_does_not_count_removed_posts() {
    for index_steps in [0, 20] {
        let mut host = current_club();
        let posts = [Visibility::Public, Visibility::Private].map(|to| host.publish(ANN, new_post(to, "@cat")));
        (0..index_steps).for_each(|_| _ = host.write(Write::Index));
        for (value, expected) in [(Value::On, [0; 3]), (Value::Off, [2, 2, 1])] {
            posts.iter().for_each(|post| {
                host.run_as_operator(Operation::set_post(Collection::Remove, post.clone(), value.clone()))
            });
            let count = |who| {
                let response = host.response(who, Query::Profile(Some("ann".into())));
                let QueryResponse::Profiles { profiles, .. } = response else { panic!("{response:?}") };
                profiles[0].posts
            };
            assert_eq!([BOB, CAT, DAN].map(count), expected);
            assert!(index_steps == 0 || crate::social::counts::verify(&host.rows) == Some(Vec::new()));
        }
    }
}
