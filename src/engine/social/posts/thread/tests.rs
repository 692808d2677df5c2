//! Which replies a thread includes, despite deletes, mutes and floods.

use crate::service::testing::host::{Host, refused, user};
use crate::service::testing::public_site::{newest_posts, three_users};
use gaggle_base::error::ErrorCode;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Timeline;
use gaggle_protocol::model::requests::response::QueryResponse;

#[test]
fn a_thread_is_read_from_any_of_its_posts() {
    let mut host = three_users();
    let first = host.say(2, "who is there?", None);
    let answer = host.say(3, "me", Some(&first));
    host.say(1, "something else", None);
    let last = host.say(2, "fine", Some(&answer));
    host.say(1, "me, too", Some(&first));
    for post in [&first, &answer, &last] {
        let thread = host.texts(1, Timeline::Thread(post.clone()));
        assert_eq!(thread, ["who is there?", "me", "fine", "me, too"]);
    }
    assert_eq!(host.posts(1, Timeline::Thread(first.clone()))[0].details.replies, 2);
    host.ask(3, Operation::delete(answer));
    assert_eq!(host.texts(1, Timeline::Thread(first)), ["who is there?", "fine", "me, too"]);
    let gone = Operation::reply(PostId { author: user(2), request: "none".parse().unwrap() }, "x".parse().unwrap());
    assert_eq!(refused(host.try_ask(1, "i", gone)), ErrorCode::UnknownPost);
}

#[test]
fn replies_to_a_muted_account_stay_in_the_thread() {
    let mut host = three_users();
    let first = host.say(2, "first", None);
    let muted = host.say(3, "muted", Some(&first));
    let asked = host.say(2, "asked", Some(&muted));
    host.say(2, "answer", Some(&asked));
    host.ask(1, Operation::set_account(Collection::Mute, "carl", Value::On));
    assert_eq!(host.texts(1, Timeline::Thread(asked)), ["first", "asked", "answer"]);
    assert_eq!(host.texts(1, Timeline::Thread(muted)), ["first", "muted", "asked", "answer"], "it was asked for");
    assert_eq!(host.texts(1, Timeline::Thread(first.clone())), ["first", "asked", "answer"]);
    host.set(3, Collection::Boost, &first, Value::On);
    assert_eq!(host.texts(1, Timeline::Profile("carl".into())), ["muted", "first"], "it was asked for");
}

#[test]
fn many_replies_do_not_displace_the_root_of_a_thread() {
    let mut host = three_users();
    let first = host.say(2, "first", None);
    for _ in 0..limits::THREAD_POSTS_MAX / 2 {
        (1..=3).for_each(|who| drop(host.say(who, "answer", Some(&first))));
    }
    let user = user(1);
    let of = Timeline::Thread(first);
    let limit = limits::ANSWER_POSTS_MAX;
    let query = (user, newest_posts(of, limit));
    let QueryResponse::Posts { posts, .. } = host.read(&query).unwrap() else { panic!("not posts") };
    assert_eq!(posts[0].text, "first");
}

#[test]
fn long_replies_by_one_account_do_not_displace_the_others() {
    let mut host = three_users();
    let first = host.say(2, "first", None);
    let asked = host.say(1, "asked", Some(&first));
    host.say(2, "answer", Some(&asked));
    let long = "\u{1f9a2}".repeat(limits::POST_CHARS_MAX);
    (0..300).for_each(|_| drop(host.say(3, &long, Some(&asked))));
    let texts = host.texts(1, Timeline::Thread(asked));
    assert!(["first", "asked", "answer"].iter().all(|text| texts.iter().any(|one| one == text)), "{}", texts.len());
}

#[test]
fn replies_before_and_after_a_flood_stay_in_the_thread() {
    let mut host = three_users();
    let first = host.say(2, "first", None);
    host.say(1, "before", Some(&first));
    (0..limits::ANSWER_EFFECTS_MAX + 100).for_each(|_| drop(host.say(3, "flood", Some(&first))));
    host.say(1, "after", Some(&first));
    let texts = |host: &Host| host.texts(2, Timeline::Thread(first.clone()));
    let shown = texts(&host);
    assert!(["first", "before", "after"].iter().all(|text| shown.iter().any(|one| one == text)), "{}", shown.len());
    host.ask(2, Operation::set_account(Collection::Mute, "carl", Value::On));
    assert_eq!(texts(&host), ["first", "before", "after"]);
}

#[test]
fn replies_between_two_floods_stay_in_the_thread() {
    let mut host = three_users();
    let first = host.say(1, "first", None);
    let flood = |host: &mut Host, to: &PostId, count| (0..count).for_each(|_| drop(host.say(3, "flood", Some(to))));
    flood(&mut host, &first, limits::THREAD_REPLIES_MAX / 2);
    let between = host.say(2, "between", Some(&first));
    host.say(1, "below", Some(&between));
    flood(&mut host, &first, limits::THREAD_REPLIES_MAX / 2);
    let mut texts = host.texts(1, Timeline::Thread(first));
    texts.retain(|text| text != "flood");
    assert_eq!(texts, ["first", "between", "below"]);
}
