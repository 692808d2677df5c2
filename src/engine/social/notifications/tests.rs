//! Which notifications a user gets, and what a page of them costs.

use crate::service::admission::WriteOp;
use crate::service::entry::Timestamp;
use crate::service::query::{Answer, NotificationKind, Query, Question, ReadOnes};
use crate::service::rows::Limited;
use crate::service::set::{Setting, Value};
use crate::service::testing::host::{Host, origin, refused, user};
use crate::service::testing::v1::{answer, three_users};
use gaggle_base::error::ErrorCode;
use gaggle_base::limits;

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
    host.set(1, Setting::Like, &post, Value::On);
    host.set(3, Setting::Like, &post, Value::On);
    host.set(3, Setting::Like, &post, Value::Off);
    host.set(3, Setting::Boost, &post, Value::On);
    let all = [
        (NotificationKind::Boost, "carl".to_owned()),
        (NotificationKind::Like, "ann".to_owned()),
        (NotificationKind::Mention, "carl".to_owned()),
        (NotificationKind::Reply, "ann".to_owned()),
        (NotificationKind::Join, "ann".to_owned()),
    ];
    assert_eq!(host.notifications(2, ReadOnes::LeftOut), all);
    let read = host.store_state().hlc.0.to_string();
    host.ask(2, WriteOp::set_own(Setting::NotificationsRead, Value::Text(read.parse().unwrap())));
    assert_eq!(host.notifications(2, ReadOnes::LeftOut), []);
    host.ask(2, WriteOp::set_person(Setting::Block, "carl", Value::On));
    host.say(3, "@bob!", None);
    assert_eq!(host.notifications(2, ReadOnes::LeftOut), []);
    assert_eq!(host.notifications(2, ReadOnes::Included).len(), 3);
    assert_eq!(refused(host.try_ask(3, "i", WriteOp::join("bob"))), ErrorCode::Blocked);
    assert_eq!(refused(host.try_ask(2, "i", WriteOp::join("carl"))), ErrorCode::Blocked);
    let post = host.say(2, "hello", None);
    let ops = [WriteOp::set_post(Setting::Like, post.clone(), Value::On), WriteOp::reply(post, "hi".parse().unwrap())];
    for op in ops {
        assert_eq!(refused(host.try_ask(3, "i", op)), ErrorCode::Blocked);
    }
}

/// Notifications that are muted or undone must not use up the space of earlier ones.
#[test]
fn a_flood_from_a_muted_account_does_not_displace_earlier_notifications() {
    let mut host = three_users();
    let post = host.say(2, "hello", None);
    host.set(1, Setting::Like, &post, Value::On);
    for _ in 0..limits::ANSWER_EFFECTS_MAX / 2 {
        host.set(3, Setting::Like, &post, Value::On);
        host.set(3, Setting::Like, &post, Value::Off);
        host.say(3, "@bob", None);
    }
    host.ask(2, WriteOp::set_person(Setting::Mute, "carl", Value::On));
    let mut returned = Vec::new();
    let mut before = None;
    loop {
        let question = Question::Notifications { read: ReadOnes::Included, before, limit: 100 };
        let answer = host.read(&Query { user: user(2), question }).unwrap();
        let Answer::FirstNotifications { found, upto, .. } = answer else {
            let Answer::Notifications { found, .. } = answer else { panic!("not notifications") };
            returned.extend(found.into_iter().map(|one| (one.kind, one.by)));
            break;
        };
        returned.extend(found.into_iter().map(|one| (one.kind, one.by)));
        before = Some(Timestamp { hlc: upto, origin: origin("-") });
    }
    assert_eq!(returned, [(NotificationKind::Like, "ann".to_owned()), (NotificationKind::Join, "ann".to_owned())]);
}

#[test]
fn a_page_of_notifications_of_one_post_counts_its_likes_once() {
    let mut host = three_users();
    let post = host.say(1, "hello", None);
    for who in 10..110 {
        host.register(who, &format!("fan{who}"));
        host.set(who, Setting::Like, &post, Value::On);
    }
    let rows = Limited::new(&host.rows, 5_000);
    let question = Question::Notifications { read: ReadOnes::Included, before: None, limit: 100 };
    let answered = answer(&rows, &host.store_state().vector, &Query { user: user(1), question });
    assert!(matches!(answered, Ok(Answer::Notifications { .. })) && !rows.is_spent(), "{answered:?}");
}
