//! Which notifications a user gets, and what a page of them costs.

use crate::replica::rows::Limited;
use crate::service::testing::host::{Host, origin, refused, user};
use crate::service::testing::public_site::{answer, three_users};
use gaggle_base::error::ErrorCode;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{Query, ReadOnes};
use gaggle_protocol::model::requests::response::{NotificationKind, QueryResponse};
use gaggle_protocol::order::Timestamp;

impl Host {
    fn notifications(&self, who: u8, read: ReadOnes) -> Vec<(NotificationKind, String)> {
        self.notified(who, read).into_iter().map(|notification| (notification.kind, notification.by)).collect()
    }
}

#[test]
fn notifications_respect_the_read_marker_and_blocks() {
    let mut host = three_users();
    let post = host.say(2, "hello", None);
    host.say(1, "hi, @Bob and @bobby", Some(&post));
    host.say(3, "@bob?", None);
    host.set(1, Collection::Like, &post, Value::On);
    host.set(3, Collection::Like, &post, Value::On);
    host.set(3, Collection::Like, &post, Value::Off);
    host.set(3, Collection::Boost, &post, Value::On);
    let all = [
        (NotificationKind::Boost, "carl".to_owned()),
        (NotificationKind::Like, "ann".to_owned()),
        (NotificationKind::Mention, "carl".to_owned()),
        (NotificationKind::Reply, "ann".to_owned()),
        (NotificationKind::Follow, "ann".to_owned()),
    ];
    assert_eq!(host.notifications(2, ReadOnes::LeftOut), all);
    let read = host.store_state().hlc.0.to_string();
    host.ask(2, Operation::set_own(Collection::NotificationsRead, Value::Text(read.parse().unwrap())));
    assert_eq!(host.notifications(2, ReadOnes::LeftOut), []);
    host.ask(2, Operation::set_account(Collection::Block, "carl", Value::On));
    host.say(3, "@bob!", None);
    assert_eq!(host.notifications(2, ReadOnes::LeftOut), []);
    assert_eq!(host.notifications(2, ReadOnes::Included).len(), 3);
    assert_eq!(refused(host.try_ask(3, "i", Operation::follow("bob"))), ErrorCode::Blocked);
    assert_eq!(refused(host.try_ask(2, "i", Operation::follow("carl"))), ErrorCode::Blocked);
    let post = host.say(2, "hello", None);
    let ops =
        [Operation::set_post(Collection::Like, post.clone(), Value::On), Operation::reply(post, "hi".parse().unwrap())];
    for op in ops {
        assert_eq!(refused(host.try_ask(3, "i", op)), ErrorCode::Blocked);
    }
}

/// Notifications that are muted or undone must not use up the space of earlier ones.
#[test]
fn a_flood_from_a_muted_account_does_not_displace_earlier_notifications() {
    let mut host = three_users();
    let post = host.say(2, "hello", None);
    host.set(1, Collection::Like, &post, Value::On);
    for _ in 0..limits::ANSWER_EFFECTS_MAX / 2 {
        host.set(3, Collection::Like, &post, Value::On);
        host.set(3, Collection::Like, &post, Value::Off);
        host.say(3, "@bob", None);
    }
    host.ask(2, Operation::set_account(Collection::Mute, "carl", Value::On));
    let mut returned = Vec::new();
    let mut before = None;
    loop {
        let question = Query::Notifications { read: ReadOnes::Included, before, limit: 100 };
        let answer = host.read(&(user(2), question)).unwrap();
        let QueryResponse::Notifications { found, next, .. } = answer else { panic!("not notifications") };
        returned.extend(found.into_iter().map(|one| (one.kind, one.by)));
        let Some(upto) = next else { break };
        before = Some(Timestamp { hlc: upto, origin: origin("-") });
    }
    assert_eq!(returned, [(NotificationKind::Like, "ann".to_owned()), (NotificationKind::Follow, "ann".to_owned())]);
}

#[test]
fn a_page_of_notifications_of_one_post_counts_its_likes_once() {
    let mut host = three_users();
    let post = host.say(1, "hello", None);
    for who in 10..110 {
        host.register(who, &format!("fan{who}"));
        host.set(who, Collection::Like, &post, Value::On);
    }
    let rows = Limited::new(&host.rows, 5_000);
    let question = Query::Notifications { read: ReadOnes::Included, before: None, limit: 100 };
    let answered = answer(&rows, &host.store_state().vector, &(user(1), question));
    assert!(matches!(answered, Ok(QueryResponse::Notifications { .. })) && !rows.is_spent(), "{answered:?}");
}
