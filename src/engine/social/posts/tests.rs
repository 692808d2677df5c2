//! Posts from version 6 on: parsing rules, long texts, edits that add mentions, deleted parents and pins.

use crate::replica::rows::Table;
use crate::service::Write;
use crate::service::testing::club::{
    ANN, BOB, CAT, DAN, club, composed, follow_tag, mark, merge, new_post, replica_of, reply, text,
};
use crate::service::testing::host::batch;
use crate::service::testing::host::entry;
use crate::service::testing::host::{Host, refused, user};
use gaggle_base::error::ErrorCode;
use gaggle_base::id::PostText;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Post;
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{StreamKind, Timeline};
use gaggle_protocol::model::requests::response::{NotificationKind, StreamEvent};
use gaggle_protocol::model::text::Part;

#[test]
fn an_edit_that_two_hosts_accept_is_one_version() {
    let mut one = club();
    let post = one.publish(ANN, new_post(Visibility::Public, "helo"));
    let mut other = replica_of(&one);
    for host in [&mut one, &mut other] {
        host.run(ANN, Operation::edit(post.clone(), text("hello")));
    }
    merge(&mut one, &mut other);
    one.run(ANN, Operation::edit(post.clone(), text("helo")));
    assert_eq!(one.sees(BOB, Timeline::Versions(post)), ["helo", "hello", "helo"]);
}

impl Host {
    /// Another host that gets all entries has the same rows.
    fn assert_replicates(&mut self) {
        let mut other = replica_of(self);
        merge(self, &mut other);
    }
}

#[test]
fn a_stored_post_keeps_its_meaning_and_a_new_one_gets_the_current_rules() {
    const TEXT: &str = "@cat.sky.example #col·lecció";
    let mut host = club();
    let stored = Payload::Post(Post::from_parts(composed(TEXT).text, Default::default()));
    host.write(Write::Batch(batch("first", 1, &[entry("first", 1, host.store_state().hlc.0 + 1, ANN, "old", stored)])));
    let digest = host.store_state().digest;
    let topics = host.rows.table(Table::Topics);
    host.request(ANN, "old", Operation::Post(composed(TEXT))).expect("a retry across the upgrade");
    assert_eq!((host.store_state().digest, host.rows.table(Table::Topics)), (digest, topics));

    let old = PostId { author: user(ANN), request: "old".parse().unwrap() };
    let new = host.publish(BOB, composed(TEXT));
    host.request(BOB, new.request.as_str(), Operation::Post(composed(TEXT))).expect("a retry");
    assert_eq!(host.notifiers(CAT), [(NotificationKind::Mention, "ann".into())]);
    assert_eq!([host.tagged("col").len(), host.tagged("col·lecció").len()], [1, 1]);
    assert!(host.view(CAT, &old).unwrap().parts().contains(&Part::Hashtag("#col")));
    assert!(host.view(CAT, &new).unwrap().parts().contains(&Part::Hashtag("#col·lecció")));

    host.run(ANN, Operation::edit(old.clone(), text("#col·lecció")));
    assert_eq!([host.tagged("col").len(), host.tagged("COL·LECCIO").len()], [0, 2]);
    assert!(host.views(CAT, Timeline::Versions(old.clone()))[0].parts().contains(&Part::Hashtag("#col")));
    host.run(ANN, Operation::delete(old));
    host.run(BOB, Operation::delete(new));
    assert!(host.rows.table(Table::Topics).iter().all(|(key, _)| ![4, 5].contains(&key[0])), "no index row is left");
    host.assert_replicates();
}

#[test]
fn a_text_that_all_rules_read_alike_is_stored_as_before() {
    let rows = [club(), club()].map(|mut host| {
        host.wall.0 = 5_000;
        let post = host.publish(ANN, composed("hi @bob, #Crème https://example.org/a."));
        host.run(ANN, Operation::edit(post, text("hi @bob")));
        host.store_state().digest
    });
    assert_eq!(rows[0], rows[1]);
}

#[test]
fn a_hyphen_ends_a_name_unless_an_account_has_it_or_the_post_is_restricted() {
    let mut host = club();
    host.publish(ANN, composed("@cat- hello"));
    let direct = host.publish(ANN, new_post(Visibility::Direct, "@cat- @dan.sky.example @bob"));
    assert_eq!((host.notifiers(CAT).len(), host.readers(&direct)), (1, vec![ANN, BOB]));
    host.register(5, "cat-");
    host.publish(ANN, composed("@cat- hello"));
    assert_eq!([host.notifiers(CAT).len(), host.notifiers(5).len()], [1, 1]);
}

#[test]
fn a_text_is_counted_as_apps_count_it() {
    let mut host = club();
    let long = format!("{} https://example.org/{}", "x".repeat(976), "y".repeat(3_000));
    let short = host.publish(ANN, composed("short"));
    let writes = [
        Operation::Post(composed(&long)),
        Operation::edit(short, composed(&long).text),
        Operation::set_own(Collection::About, Value::Text(composed(&long).text)),
        Operation::set_own(Collection::DisplayName, Value::Text(text(&"❤️".repeat(50)))),
        follow_tag("col·lecció", Value::On),
    ];
    writes.into_iter().for_each(|op| host.run(ANN, op));
    assert_eq!(host.sees(ANN, Timeline::Home), [long.as_str(); 2]);
    host.assert_replicates();

    let excess = PostText::stored(format!("x{long}")).unwrap();
    assert_eq!(refused(host.try_run(ANN, Operation::post(excess))), ErrorCode::BadRequest);
}

#[test]
fn a_mention_that_an_edit_adds_notifies_once_at_the_time_of_the_edit() {
    let mut host = club();
    let post = host.publish(ANN, composed("hello @bob"));
    host.run(DAN, Operation::follow("cat"));
    let before = host.store_state().vector;
    for _retry in 0..2 {
        host.request(ANN, "edit", Operation::edit(post.clone(), text("hello @bob @cat @ann"))).unwrap();
    }
    let both = [(NotificationKind::Mention, "ann".to_owned()), (NotificationKind::Follow, "dan".to_owned())];
    assert_eq!([host.notifiers(CAT), host.notifiers(BOB)], [both.to_vec(), both.to_vec()]);

    host.run(ANN, Operation::edit(post.clone(), text("hello")));
    assert_eq!(host.notifiers(CAT), both[1..]);
    host.run(ANN, Operation::edit(post.clone(), text("again @cat @bob")));
    assert_eq!(host.notifiers(CAT), both);
    host.assert_replicates();
    for is_truncated in [false, true] {
        if is_truncated {
            host.write(Write::Truncate(host.store_state().vector));
        }
        let notified = |who| {
            let events = host.events(who, StreamKind::Notifications, &before);
            events.iter().filter(|event| matches!(event, StreamEvent::Notification { .. })).count()
        };
        assert_eq!([CAT, BOB].map(notified), [1, 0]);
    }
    host.run(ANN, Operation::delete(post));
    assert_eq!(host.notifiers(CAT), both[1..]);
}

#[test]
fn an_edit_notifies_nobody_who_may_not_read_the_post_or_has_muted_its_author() {
    let mut host = club();
    let [open, private] = [Visibility::Public, Visibility::Private].map(|to| host.publish(ANN, new_post(to, "hi")));
    assert_eq!(refused(host.try_run(ANN, Operation::edit(private.clone(), text("@cat")))), ErrorCode::BadRequest);
    host.run(ANN, Operation::edit(private.clone(), text("@cat- @cat.example")));
    assert_eq!(host.readers(&private), [ANN, BOB]);

    host.run(ANN, Operation::set_account(Collection::Block, "cat", Value::On));
    host.run(DAN, Operation::set_account(Collection::Mute, "ann", Value::On));
    let before = host.store_state().vector;
    host.run(ANN, Operation::edit(open, text("@cat @dan")));
    for who in [CAT, DAN] {
        assert_eq!(host.notifiers(who), []);
        assert_eq!(host.events(who, StreamKind::Notifications, &before), []);
    }
}

#[test]
fn the_same_mention_added_on_both_sides_of_a_partition_notifies_once() {
    let mut one = club();
    let post = one.publish(ANN, composed("hello"));
    let mut other = replica_of(&one);
    one.run(ANN, Operation::edit(post.clone(), text("hello @cat")));
    other.run(ANN, Operation::edit(post, text("hi @cat")));
    merge(&mut one, &mut other);
    assert_eq!([one.notifiers(CAT).len(), other.notifiers(CAT).len()], [1, 1]);
}

#[test]
fn a_thread_continues_across_deleted_posts_but_not_across_one_outside_the_audience() {
    let mut host = club();
    let mut chain = vec![host.publish(ANN, composed("root"))];
    for (who, words) in [(BOB, "second"), (CAT, "third"), (DAN, "fourth")] {
        chain.push(host.publish(who, reply(chain.last().unwrap(), Visibility::Public, words)));
    }
    let private = host.publish(ANN, reply(&chain[0], Visibility::Private, "private"));
    let beyond = host.publish(BOB, reply(&private, Visibility::Public, "beyond"));
    for (who, post) in [(BOB, &chain[1]), (CAT, &chain[2]), (ANN, &private)] {
        host.run(who, Operation::delete(post.clone()));
    }
    for post in [&chain[0], &chain[3]] {
        assert_eq!(host.sees(CAT, Timeline::Thread(post.clone())), ["root", "fourth"]);
        assert_eq!(host.sees(BOB, Timeline::Thread(post.clone())), ["root", "fourth", "beyond"]);
    }
    assert_eq!(host.sees(CAT, Timeline::Thread(beyond)), ["beyond"]);
    let thread = host.views(CAT, Timeline::Thread(chain[0].clone()));
    assert_eq!((thread[0].details.replies, &thread[1].details.nearest_ancestor), (0, &Some(chain[0].clone())));
    host.assert_replicates();
}

#[test]
fn the_stated_number_of_pinned_posts_applies() {
    let mut host = club();
    let posts: Vec<PostId> = (0..=limits::PINNED_MAX).map(|_| host.publish(ANN, composed("pin"))).collect();
    posts[1..].iter().for_each(|post| host.run(ANN, mark(Collection::Pin, post)));
    assert_eq!(refused(host.try_run(ANN, mark(Collection::Pin, &posts[0]))), ErrorCode::BadRequest);
    host.run(ANN, Operation::delete(posts[1].clone()));
    host.run(ANN, mark(Collection::Pin, &posts[0]));
}
