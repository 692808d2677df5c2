//! Silenced and warned accounts, and the count of removed posts.

use crate::service::Write;
use crate::service::testing::club::{ANN, BOB, CAT, DAN, club, new_post, reply};
use crate::service::testing::host::{Host, refused, user};
use gaggle_base::error::ErrorCode;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{DirectoryOrder, Query, StreamKind, Timeline};
use gaggle_protocol::model::requests::response::{NotificationKind, QueryResponse, StreamEvent};
use gaggle_protocol::model::users::admin::{Sanction, Warning};

#[test]
fn a_silenced_account_reaches_only_its_followers_and_those_who_look_it_up() {
    let mut host = club();
    host.run(CAT, Operation::set(Collection::FollowTag, RecordKey::Tag("ad".parse().unwrap()), Value::On));
    let root = host.publish(DAN, new_post(Visibility::Unlisted, "root"));
    host.run_as_operator(Operation::set_account(Collection::Silence, "ann", Value::On));
    let since = host.store_state().vector;
    let post = host.publish(ANN, new_post(Visibility::Public, "buy #ad @bob @dan"));
    for of in [Timeline::Public, Timeline::Home, Timeline::searched("#ad"), Timeline::searched("buy")] {
        assert_eq!([ANN, BOB, CAT].map(|who| host.sees(who, of.clone()).len()), [1, 1, 0], "{of:?}");
    }
    for kind in [StreamKind::Public, StreamKind::Home, StreamKind::Hashtag("ad".into())] {
        let is_quiet = |who| host.events(who, kind.clone(), &since).is_empty();
        assert_eq!([BOB, CAT, DAN].map(is_quiet), [false, true, true], "{kind:?}");
    }
    let is_notified = |host: &Host, who| host.notifiers(who).contains(&(NotificationKind::Mention, "ann".into()));
    assert_eq!([BOB, DAN].map(|who| is_notified(&host, who)), [true, false]);
    assert_eq!((host.readers(&post).len(), host.sees(CAT, Timeline::Profile("ann".into())).len()), (5, 1));
    let directory = host.response(CAT, Query::Directory { order: DirectoryOrder::New, offset: 0, limit: 9 });
    assert!(matches!(directory, QueryResponse::Profiles { profiles, .. } if profiles.len() == 3));
    host.publish(ANN, reply(&root, Visibility::Unlisted, "reply"));
    assert_eq!([BOB, CAT].map(|who| host.sees(who, Timeline::Thread(root.clone())).len()), [2, 1]);

    host.run_as_operator(Operation::set_account(Collection::Silence, "ann", Value::Off));
    assert!(is_notified(&host, DAN) && host.sees(CAT, Timeline::Public).len() == 1);
}

#[test]
fn a_warning_reaches_only_its_account() {
    let mut host = club();
    let warning = Warning { account: user(CAT), sanction: Sanction::None, text: "No ads".into() };
    let op = Operation::set(Collection::Warning, RecordKey::Id(user(7)), Value::of(&warning));
    let since = host.store_state().vector;
    assert_eq!(refused(host.try_run(DAN, op.clone())), ErrorCode::NotOperator);
    host.run_as_operator(op);
    assert_eq!([CAT, DAN].map(|who| host.notifiers(who)), [vec![(NotificationKind::Warning, "cat".into())], vec![]]);
    let events = |who| host.events(who, StreamKind::Home, &since);
    let delivered = events(CAT);
    let [StreamEvent::Notification { notification, .. }] = &delivered[..] else { panic!("{delivered:?}") };
    assert_eq!(notification.warning.as_deref(), Some(&warning));
    assert!(events(DAN).is_empty());
}

#[test]
fn a_profile_does_not_count_removed_posts() {
    for index_steps in [0, 20] {
        let mut host = club();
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
