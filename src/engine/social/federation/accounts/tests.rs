//! Remote accounts expire unless something on this site refers to them, and their history shrinks.

use crate::service::testing::club::{ANN, BOB, lock, merge, reply, text};
use crate::service::testing::federation::{
    DAY, EVE, FAY, NOW, Remote, arrive, connected, current, expire, expire_all, is_on, rows_of_version_11, size,
    snapshot_parts, toggles,
};
use crate::service::testing::host::{Host, user};
use crate::social::counts;
use crate::social::tables::follows::Follows;
use crate::social::tables::view::View;
use crate::social::tables::{records, remote};
use gaggle_base::error::ErrorCode;
use gaggle_base::time::Wall;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{ActorDraft, FederationQuery, Received, Toggle};
use gaggle_protocol::model::job::ScheduledPost;
use gaggle_protocol::model::posts::post::{NewPost, Visibility};
use gaggle_protocol::model::record::{RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::remote::{Body, RemoteContent, RemoteProfile};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::{NotificationKind, QueryResponse};
use gaggle_protocol::model::users::admin::{Classification, Report};
use gaggle_protocol::model::users::personal::Note;

fn is_known(host: &Host, remote: Remote<'_>) -> bool {
    host.lookup(&remote.url("actor")).is_some()
}

/// Stores an account whose profile needs parts.
fn meet_as(host: &mut Host, remote: Remote<'_>, name: &str) {
    let profile = RemoteProfile { uri: remote.url("actor"), note: name.repeat(3_000), ..RemoteProfile::default() };
    let (body, parts) = Body::split(&profile.uri, &profile, 100).unwrap();
    host.store_parts(remote, parts);
    let mut draft = ActorDraft { display_name: Some(text(name)), indexable: false, ..remote.actor() };
    draft.actor.profile = body;
    host.receive(remote, Received::Actor(Box::new(draft)));
}

#[test]
fn expired_remote_accounts_leave_no_rows() {
    let mut host = connected();
    let own = host.publish(ANN, NewPost::new(text("own")));
    let mut after = |numbers: std::ops::Range<usize>| {
        for name in numbers.map(|number| format!("u{number}")) {
            let passer = Remote(&name);
            meet_as(&mut host, passer, "old");
            meet_as(&mut host, passer, "new");
            let content = passer.content("1", &"x".repeat(9_000));
            let post = host.store_with(passer, passer.note("1", "long"), &content);
            host.store(EVE, &name, |draft| draft.mentions = vec![passer.id()]);
            host.receive(passer, Received::Pins(vec![post]));
            host.receive(passer, Received::Delete(content.uri));
            host.receive(passer, Received::Toggle(passer.url("like"), Toggle::Like(own.clone())));
            host.receive(passer, Received::Undo(passer.url("like"), None));
            // The gateway dies before it stores this account.
            let unfinished = Remote(&format!("{name}x")).note("1", "long").set_content(&content_of(&name)).unwrap();
            host.store_parts(Remote(&format!("{name}x")), unfinished);
        }
        expire_all(&mut host);
        expire_all(&mut host);
        size(&host).0
    };
    assert_eq!(after(0..2), after(2..20));
    assert_eq!([EVE, FAY].map(|remote| is_known(&host, remote)), [true, false]);
    assert_eq!(counts::verify(&host.rows), Some(Vec::new()));
    assert_eq!(current("b", Some(&host)).store_state().digest, host.store_state().digest);
    host.meet(FAY);
    host.store(FAY, "back", |draft| draft.mentions = vec![user(BOB)]);
    assert_eq!(host.notifiers(BOB), [(NotificationKind::Mention, FAY.handle())]);
}

fn scheduled(post: NewPost) -> ScheduledPost {
    ScheduledPost { at: Wall(NOW + 90 * DAY), post, media: Vec::new(), created: None, failure: None }
}

fn content_of(name: &str) -> RemoteContent {
    Remote(name).content("1", &"y".repeat(9_000))
}

#[test]
fn an_account_stays_once_a_local_user_has_named_it() {
    let mention = || NewPost::new(text(&format!("hello @{}", FAY.handle())));
    let set = |collection, value| Operation::set_account(collection, FAY.handle(), value);
    let with_id = |collection, value| Operation::set(collection, RecordKey::Id(key_of("1")), value);
    let later = scheduled(mention());
    let report = Report {
        account: FAY.id(),
        posts: Vec::new(),
        comment: "spam".into(),
        classification: Classification::default(),
    };
    for ops in [
        vec![set(Collection::Follow, Value::On), set(Collection::Follow, Value::Off)],
        vec![set(Collection::Mute, Value::On)],
        vec![set(Collection::AccountNote, Value::of(&Note { text: "met at the fair".into() }))],
        vec![Operation::Post(mention())],
        vec![with_id(Collection::Report, Value::of(&report))],
        vec![with_id(Collection::ScheduledPost, Value::of(&later))],
    ] {
        let mut host = connected();
        let what = format!("{ops:?}");
        ops.into_iter().for_each(|op| host.run(ANN, op));
        expire_all(&mut host);
        assert!(is_known(&host, FAY), "{what}");
    }
}

#[test]
fn a_post_stays_for_a_scheduled_reply() {
    let mut host = connected();
    let parent = host.store(FAY, "1", |_| {});
    let later = scheduled(reply(&parent, Visibility::Public, "at last"));
    host.run(ANN, Operation::set(Collection::ScheduledPost, RecordKey::Id(key_of("1")), Value::of(&later)));
    expire_all(&mut host);
    assert!(host.view(ANN, &parent).is_some());
}

#[test]
fn an_account_that_is_used_while_it_expires_is_restored() {
    for (is_followed, by_snapshot) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut host = connected();
        meet_as(&mut host, FAY, "Fay");
        let profile = remote::profile(&host.rows, FAY.id());
        let mut other = current("b", Some(&host));
        expire(&mut host);
        assert!(!is_known(&host, FAY));
        other.wall = host.wall;
        if is_followed {
            other.run(ANN, Operation::follow(FAY.handle()));
        } else {
            other.store(FAY, "1", |draft| draft.mentions = vec![user(BOB)]);
        }
        if by_snapshot {
            other.apply(&snapshot_parts(&host));
        }
        merge(&mut other, &mut host);
        expire_all(&mut host);
        assert_eq!(remote::profile(&host.rows, FAY.id()), profile);
        assert_eq!(Follows::new(View::of_all(&host.rows)).is_pending(user(ANN), FAY.id()), is_followed);
        assert_eq!(host.notifiers(BOB).len(), usize::from(!is_followed));
        assert_eq!(counts::verify(&host.rows), Some(Vec::new()));
    }
}

#[test]
fn an_activity_of_an_account_that_has_just_expired_can_be_retried() {
    let mut host = connected();
    expire(&mut host);
    let error = host.perform(FAY.key(), Action::Receive(Received::Post(Box::new(FAY.note("1", "hello")))));
    assert_eq!(error.unwrap_err().code, ErrorCode::Busy);
}

#[test]
fn the_history_of_a_toggle_shrinks_and_its_undo_still_works() {
    let mut first = connected();
    for one in toggles(&mut first) {
        for (round, end, expected, undo) in
            [("aA.", "", false, ""), ("aA.", "a", true, "1"), ("a.", "", true, "A"), ("aAbB.", "cde", true, "CDE")]
        {
            let sizes = [2, 9].map(|rounds| {
                let mut host = current("b", Some(&first));
                arrive(&mut host, &one.0, &(round.repeat(rounds) + end));
                host.drain();
                expire_all(&mut host);
                assert_eq!(is_on(&host, &one), expected, "{:?} {round} {end}", one.1);
                let mut own = 0;
                for collection in [one.1, Collection::FollowActivity] {
                    records::each_write(&host.rows, FAY.id(), collection, &mut |_, _| own += 1);
                }
                host.meet(FAY);
                arrive(&mut host, &one.0, undo);
                assert!(!is_on(&host, &one), "{:?} {round} {end}", one.1);
                arrive(&mut host, &one.0, ".a");
                assert!(is_on(&host, &one), "{:?} {round} {end}", one.1);
                own
            });
            assert_eq!(sizes[0], sizes[1], "{:?} {round} {end}", one.1);
        }
    }
}

#[test]
fn an_approved_follower_keeps_older_private_posts_when_the_history_shrinks() {
    let mut host = connected();
    let [.., follow] = toggles(&mut host);
    host.run(ANN, lock(Value::On));
    arrive(&mut host, &follow.0, "aA");
    let post = host.publish(ANN, NewPost { visibility: Some(Visibility::Private), ..NewPost::new(text("ours")) });
    arrive(&mut host, &follow.0, "bBc");
    host.run(ANN, Operation::approve_follower(FAY.handle()));
    arrive(&mut host, &follow.0, "def");
    expire_all(&mut host);
    assert_eq!(records::history(&host.rows, FAY.id(), follow.1, &follow.2).len(), 3);
    let response = host.evaluate(operator_id(), Query::Federation(FederationQuery::Post(FAY.id(), post)));
    assert!(matches!(response, Ok(QueryResponse::Posts { posts, .. }) if posts.len() == 1));
}

#[test]
fn an_account_that_an_earlier_process_may_have_named_stays() {
    let mut host = Host { rows: rows_of_version_11(), requests: 1_000, ..Host::new("a", NOW + DAY) };
    host.take_epoch();
    host.meet(Remote("hal"));
    expire_all(&mut host);
    assert_eq!(["fay", "hal"].map(|name| is_known(&host, Remote(name))), [true, false]);
}
