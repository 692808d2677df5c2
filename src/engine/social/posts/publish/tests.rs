//! The audience that a post gets, and what may be done with a restricted post.

use crate::service::testing::club::{
    ANN, ANONYMOUS, BOB, CAT, DAN, club, lock, mark, merge, new_post, replica_of, reply, text,
};
use crate::service::testing::host::{Host, refused, user};
use crate::service::{Write, WriteOutcome};
use gaggle_base::error::ErrorCode;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::{NewPost, PostId, Visibility};
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{Query, Timeline};
use gaggle_protocol::model::requests::response::NotificationKind;

#[test]
fn each_visibility_has_its_readers() {
    let mut host = club();
    let everybody = vec![ANN, BOB, CAT, DAN, ANONYMOUS];
    for (visibility, words, readers) in [
        (Visibility::Public, "public", everybody.clone()),
        (Visibility::Unlisted, "unlisted", everybody),
        (Visibility::Private, "private", vec![ANN, BOB]),
        (Visibility::Private, "private @cat", vec![ANN, BOB, CAT]),
        (Visibility::Direct, "direct @CAT @nobody", vec![ANN, CAT]),
        (Visibility::Direct, "a note to myself", vec![ANN]),
    ] {
        let post = host.publish(ANN, new_post(visibility, words));
        assert_eq!(host.readers(&post), readers, "{words}");
        assert_eq!(host.view(ANN, &post).unwrap().visibility(), visibility);
    }
    assert_eq!(host.sees(BOB, Timeline::Public), ["public"]);
    assert_eq!(host.sees(BOB, Timeline::Home), ["public", "unlisted", "private", "private @cat"]);
    assert_eq!(host.notifiers(CAT), vec![(NotificationKind::Mention, "ann".to_owned()); 2]);
}

#[test]
fn recipients_are_the_accounts_that_had_the_names_when_the_post_was_written() {
    let mut host = club();
    let post = host.publish(ANN, NewPost { to: vec!["dan".into()], ..new_post(Visibility::Direct, "hello @eve") });
    host.register(ANONYMOUS, "eve");
    assert_eq!(host.readers(&post), [ANN, DAN]);
    assert_eq!(host.notifiers(ANONYMOUS), []);
    assert_eq!(host.notifiers(DAN), [(NotificationKind::Mention, "ann".to_owned())]);
    assert_eq!(refused(host.try_run(ANN, Operation::direct(vec!["fay".into()], text("hi")))), ErrorCode::UnknownUser);
}

#[test]
fn a_post_has_a_limited_number_of_recipients() {
    let mut host = club();
    let names: Vec<String> = (0..=limits::POST_RECIPIENTS_MAX).map(|number| format!("u{number}")).collect();
    for (who, name) in (20..).zip(&names) {
        host.register(who, name);
    }
    host.run(ANN, Operation::direct(names[1..].to_vec(), text("hi")));
    assert_eq!(refused(host.try_run(ANN, Operation::direct(names, text("hi")))), ErrorCode::BadRequest);
}

#[test]
fn a_post_without_a_visibility_gets_the_narrower_of_the_default_and_its_parents() {
    let mut host = club();
    let direct = host.publish(CAT, new_post(Visibility::Direct, "@ann psst"));
    let public = host.publish(CAT, new_post(Visibility::Public, "hello"));
    host.run(ANN, Operation::set_default_visibility(Visibility::Private));
    for (parent, expected) in
        [(None, Visibility::Private), (Some(public), Visibility::Private), (Some(direct), Visibility::Direct)]
    {
        let post = host.publish(ANN, NewPost { reply_to: parent, ..NewPost::new(text("hi")) });
        assert_eq!(host.view(ANN, &post).unwrap().visibility(), expected);
    }
}

#[test]
fn a_retry_keeps_the_first_audience() {
    let mut host = club();
    let op = Operation::Post(new_post(Visibility::Direct, "@cat @eve hi"));
    let first = host.request(ANN, "once", op.clone()).unwrap();
    host.register(ANONYMOUS, "eve");
    assert_eq!(host.request(ANN, "once", op).unwrap(), first);
    assert_eq!(host.readers(&PostId { author: user(ANN), request: "once".parse().unwrap() }), [ANN, CAT]);
    let as_public = Operation::Post(new_post(Visibility::Public, "@cat @eve hi"));
    assert_eq!(refused(host.request(ANN, "once", as_public)), ErrorCode::IdReused);
}

#[test]
fn a_post_that_both_sides_of_a_partition_accept_keeps_its_id_and_both_timestamps() {
    let mut one = club();
    let mut other = replica_of(&one);
    let op = Operation::Post(new_post(Visibility::Private, "twice"));
    let timestamps = [&mut one, &mut other].map(|host| host.request(ANN, "once", op.clone()).unwrap().hlc);
    assert_ne!(timestamps[0], timestamps[1]);
    merge(&mut one, &mut other);
    for host in [&mut one, &mut other] {
        host.write(Write::Truncate(host.store_state().vector));
        assert_eq!(host.sees(BOB, Timeline::Home), ["twice"]);
        assert_eq!(host.readers(&PostId { author: user(ANN), request: "once".parse().unwrap() }), [ANN, BOB]);
        for timestamp in timestamps {
            assert_eq!(host.sees(BOB, Timeline::At(timestamp)), ["twice"]);
            assert!(host.sees(CAT, Timeline::At(timestamp)).is_empty());
        }
    }
}

#[test]
fn an_edit_cannot_widen_the_audience() {
    let mut host = club();
    let post = host.publish(ANN, new_post(Visibility::Direct, "@cat hi"));
    assert_eq!(refused(host.try_run(ANN, Operation::edit(post.clone(), text("@dan hi")))), ErrorCode::BadRequest);
    host.run(ANN, Operation::edit(post.clone(), text("no mention")));
    assert_eq!(host.readers(&post), [ANN, CAT]);
}

#[test]
fn only_the_author_boosts_a_private_post_and_nobody_boosts_or_pins_a_direct_one() {
    let mut host = club();
    let private = host.publish(ANN, new_post(Visibility::Private, "private"));
    let direct = host.publish(ANN, new_post(Visibility::Direct, "@bob direct"));
    for (who, op) in [
        (BOB, mark(Collection::Boost, &private)),
        (BOB, mark(Collection::Boost, &direct)),
        (ANN, mark(Collection::Boost, &direct)),
        (ANN, mark(Collection::Pin, &direct)),
    ] {
        assert_eq!(refused(host.try_run(who, op)), ErrorCode::BadRequest);
    }
    host.run(ANN, mark(Collection::Boost, &private));
    host.run(ANN, mark(Collection::Pin, &private));
    assert_eq!(host.sees(BOB, Timeline::PinnedBy("ann".into())), ["private"]);
}

#[test]
fn a_snapshot_carries_audiences_locks_and_conversations() {
    let mut host = club();
    host.run(ANN, lock(Value::On));
    host.run(CAT, Operation::follow("ann"));
    let private = host.publish(ANN, new_post(Visibility::Private, "private"));
    let direct = host.publish(ANN, new_post(Visibility::Direct, "@dan direct"));
    let mut fresh = Host::new("b", 5_000);
    let mut at = Some(Vec::new());
    let vector = host.store_state().vector;
    while let Some(from) = at {
        let chunk = crate::service::read_chunk(&host.rows, &from, 200);
        at = chunk.next.clone();
        let part =
            crate::replica::snapshot::Part { at: from, bytes: chunk.bytes, next: chunk.next, vector: vector.clone() };
        assert_eq!(fresh.write(Write::Snapshot(part)), WriteOutcome::Done);
    }
    assert_eq!(fresh.store_state().digest, host.store_state().digest);
    assert_eq!((fresh.readers(&private), fresh.readers(&direct)), (vec![ANN, BOB], vec![ANN, DAN]));
    assert_eq!(fresh.response(DAN, Query::conversations(9)), host.response(DAN, Query::conversations(9)));
}

#[test]
fn a_retry_of_a_reply_to_a_restricted_post_is_recognized() {
    let mut host = club();
    let parent = host.publish(ANN, new_post(Visibility::Private, "private"));
    for visibility in [Visibility::Public, Visibility::Direct] {
        let op = Operation::Post(reply(&parent, visibility, "@ann hi"));
        let first = host.request(BOB, visibility.name(), op.clone()).unwrap();
        assert_eq!(host.request(BOB, visibility.name(), op).unwrap(), first);
    }
}
