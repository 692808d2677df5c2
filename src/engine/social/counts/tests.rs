//! Counts and lists beyond the sizes at which a scan would stop.

use crate::replica::caching::cache::Cache;
use crate::service::testing::scale::{OPERATOR, Site, mark, name, poll, quote, relate, text, user, with_poll};
use crate::service::{Write, WriteOutcome};
use crate::social::counts::Counter;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::{NewPost, Visibility};
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{PostsQuery, Query, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;

#[test]
fn a_suspension_or_an_unlock_of_a_large_account_is_counted_in_bounded_steps() {
    let mut site = Site::new(401);
    site.run(0, Operation::set_own(Collection::Locked, Value::On));
    site.run_all((1..=400).map(|who| (who, Operation::follow(name(0)))));
    let following =
        |site: &Site| (1..=400).map(|who| Counter::new(&site.host.rows).account(user(who)).following).sum::<u32>();
    let steps = [
        (0, Operation::set_own(Collection::Locked, Value::Off), 400),
        (OPERATOR, relate(Collection::Suspend, 0), 0),
        (OPERATOR, Operation::set_account(Collection::Suspend, name(0), Value::Off), 400),
    ];
    for (who, op, expected) in steps {
        site.run(who, op);
        assert!((1..400).contains(&following(&site)), "the write updates only some follows");
        site.settle();
        assert_eq!(following(&site), expected);
    }
    // Further changes arrive while an update is pending.
    site.run(OPERATOR, relate(Collection::Suspend, 0));
    site.commit(vec![Write::Index], 100);
    site.run_all((1..=50).map(|who| (who, Operation::unfollow(name(0)))));
    site.run(OPERATOR, Operation::set_account(Collection::Suspend, name(0), Value::Off));
    site.settle();
    assert_eq!((following(&site), Counter::new(&site.host.rows).followers(user(0))), (350, 350));
    site.assert_exact();
}

#[test]
fn counts_omit_suspended_accounts_and_restricted_replies_at_once() {
    let mut site = Site::new(3);
    let post = site.run(0, with_poll());
    for who in [1, 2] {
        let reply = NewPost { reply_to: Some(post.clone()), ..NewPost::new(text("so")) };
        let restricted = NewPost { visibility: Some(Visibility::Private), ..reply.clone() };
        let marks = [
            mark(Collection::Like, &post),
            mark(Collection::Boost, &post),
            Operation::vote(post.clone(), &poll(), [1]),
        ];
        let posts = [Operation::Post(reply), Operation::Post(restricted), quote(&post)];
        site.run_all(marks.into_iter().chain(posts).map(|op| (who, op)));
    }
    for (value, expected) in [(Value::On, 1), (Value::Off, 2)] {
        site.run(OPERATOR, Operation::set_account(Collection::Suspend, name(1), value));
        let shown = site.posts(0, Timeline::One(post.clone())).remove(0).details;
        assert_eq!([shown.likes, shown.boosts, shown.replies, shown.quotes.unwrap()], [expected; 4]);
        assert_eq!(shown.poll.unwrap().counts, Some(vec![0, expected]));
    }
}

#[test]
fn a_thread_finds_the_replies_between_floods_without_scanning_them() {
    let mut site = Site::new(3);
    let post = site.run(0, Operation::post(text("first")));
    let flood = |site: &mut Site, count| site.run_all(vec![(1, Operation::reply(post.clone(), text("flood"))); count]);
    flood(&mut site, 100);
    let between = site.run(2, Operation::reply(post.clone(), text("between")));
    site.run(0, Operation::reply(between, text("below")));
    site.run(0, relate(Collection::Mute, 1));
    let costs = [(); 2].map(|()| {
        flood(&mut site, 400);
        let texts = Vec::from_iter(site.posts(0, Timeline::Thread(post.clone())).into_iter().map(|post| post.text));
        assert_eq!(texts, ["first", "between", "below"]);
        let request = site.request(0, Query::Posts(PostsQuery::newest(Timeline::Thread(post.clone()), 40)));
        site.measure(&request, &mut Cache::default()).1
    });
    assert_eq!(costs[0], costs[1]);
}

#[test]
fn a_long_conversation_hides_no_other_and_keeps_their_order() {
    let mut site = Site::new(5);
    for (who, count) in [(3, 1), (1, 1), (4, 1), (2, 200)] {
        site.run_all(vec![(who, Operation::direct(vec![name(0)], text("hello"))); count]);
    }
    let QueryResponse::Conversations { found, next: None, .. } = site.read(0, Query::conversations(3)) else {
        panic!()
    };
    assert_eq!(Vec::from_iter(found.into_iter().map(|one| one.last.author)), [2, 4, 1].map(name));
}

#[test]
fn a_revocation_ends_earlier_codes_and_the_last_device_stays() {
    let mut site = Site::new(1);
    let offer = |code| (0, Operation::offer_code(code, gaggle_base::time::Wall(60_000_000)).unwrap());
    let log_in = |who, code| (who, Operation::add_device(name(0), text(code)));
    site.run_all([offer("one"), log_in(1, "one"), offer("two"), (0, Operation::revoke_device(user(1)))]);
    for (who, op) in [log_in(2, "two"), (0, Operation::revoke_device(user(0)))] {
        let write = site.write(who, op);
        assert!(matches!(site.host.write(write), WriteOutcome::Request(Err(_))));
    }
    site.run_all([offer("three"), log_in(3, "three")]);
    let QueryResponse::Devices(devices) = site.read(0, Query::Devices) else { panic!("not devices") };
    assert_eq!(Vec::from_iter(devices.iter().map(|device| device.key)), [user(0), user(3)]);
}

#[test]
fn a_limit_counts_the_records_that_exist() {
    let mut site = Site::new(1);
    let max = limits::FEATURED_TAGS_MAX;
    let feature = |number: usize, value| {
        Operation::set(Collection::FeaturedTag, RecordKey::Tag(format!("tag{number}").parse().unwrap()), value)
    };
    site.run_all((0..max).map(|number| (0, feature(number, Value::On))));
    let write = site.write(0, feature(max, Value::On));
    assert!(matches!(site.host.write(write), WriteOutcome::Request(Err(_))));
    site.run_all([(0, feature(0, Value::Off)), (0, feature(max, Value::On))]);
}
