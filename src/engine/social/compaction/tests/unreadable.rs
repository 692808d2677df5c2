//! Text that no reader can get leaves every host, whatever its id, and nothing else does.

use super::purge::has_text_after;
use super::*;
use crate::replica::keys;
use crate::replica::rows::Walk;
use crate::social::tables::follows::Follows;
use gaggle_base::time::Wall;
use gaggle_protocol::model::federation::Received;
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::posts::preview::LinkPreview;
use gaggle_protocol::model::remote::RemoteContent;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::users::admin::{Report, Triage};
use gaggle_protocol::model::users::strike::{Appeal, Decision, Measure, Strike};

fn text(words: &str) -> gaggle_base::id::PostText {
    words.parse().unwrap()
}

fn bio(words: &str) -> Operation {
    Operation::set_own(Collection::About, Value::Text(text(words)))
}

/// Each host gets a snapshot of the other, and both must then agree.
fn exchange(one: &mut Host, other: &mut Host) {
    one.write(Write::Snapshot(snapshot_of(other)));
    other.write(Write::Snapshot(snapshot_of(one)));
    assert_eq!(one.store_state().digest, other.store_state().digest);
}

#[test]
fn an_overwritten_text_leaves_whatever_its_id_and_a_host_that_was_away_does_not_bring_it_back() {
    let fast_clock = uuid_at(NOW + 60_000_000, 0).to_string();
    for id in ["a-bots-key", &uuid_at(NOW, 0).to_string(), &fast_clock].map(|id| id.parse::<RequestId>().unwrap()) {
        let [mut host, mut away, _] = current();
        request(&mut host, BOB, &id, bio("regret")).unwrap();
        away.pull(&host);
        run(&mut host, BOB, bio("final"));
        assert!(has_text_after(&mut host, 5) && !has_text_after(&mut host, 2), "{id}");

        assert!(request(&mut host, BOB, &id, bio("regret")).is_err(), "{id}");
        exchange(&mut host, &mut away);
        assert!(!has_text_after(&mut host, 0) && !has_text_after(&mut away, 7), "{id}");
        let last = records::last(&away.rows, user(BOB), Collection::About, &RecordKey::Own).unwrap();
        assert_eq!(last.1.record.value, Value::Text(text("final")));
    }
}

#[test]
fn a_text_that_changes_often_needs_one_cutoff() {
    let [mut host, ..] = current();
    let before = host.rows.count(Table::Requests);
    (0..limits::COMPACTION_WRITES_MAX + 9)
        .for_each(|number| drop(run(&mut host, BOB, bio(&format!("regret {number}")))));
    run(&mut host, BOB, bio("final"));
    assert!(!has_text_after(&mut host, 7));
    assert_eq!(host.rows.count(Table::Requests), before + 2);
}

#[test]
fn a_deleted_account_leaves_only_its_name_and_hides_no_post_of_another() {
    let [mut host, mut away, _] = current();
    run(&mut host, BOB, Operation::follow("ann"));
    run(&mut host, BOB, Operation::unfollow("ann"));
    let private = NewPost { visibility: Some(Visibility::Private), ..NewPost::new(text("for followers")) };
    let private = PostId { author: user(ANN), request: run(&mut host, ANN, Operation::Post(private)) };
    request(&mut host, BOB, &"chosen".parse().unwrap(), mark(Collection::Bookmark, Value::On)).unwrap();
    for number in 0..=limits::COMPACTION_WRITES_MAX {
        run(&mut host, BOB, marker(number));
    }
    away.pull(&host);
    away.wall = Wall(host.wall.0 + 1_000_000);
    run(&mut away, BOB, Operation::set(Collection::FollowTag, RecordKey::Tag("regret".parse().unwrap()), Value::On));
    run(&mut host, BOB, Operation::set_account(Collection::Suspend, "bob", Value::On));
    let left = |host: &Host| {
        let mut collections = Vec::new();
        host.rows.ascend(Table::Settings, &user(BOB).0, &keys::end(&user(BOB).0), &mut |key, _| {
            collections.extend(Collection::of_key(&key[keys::USER..]));
            Walk::On
        });
        collections
    };

    has_text_after(&mut host, 5);
    assert!(left(&host).len() > limits::COMPACTION_WRITES_MAX);
    has_text_after(&mut host, 2);
    exchange(&mut host, &mut away);
    assert!(!has_text_after(&mut away, 7));
    for host in [&host, &away] {
        assert_eq!(left(host), [Collection::Suspend]);
        assert!(host.view(ANN, &private).is_some());
        assert_eq!(counts::verify(&host.rows), Some(Vec::new()));
    }
}

#[test]
fn a_preview_ends_with_its_post_and_with_the_post_that_it_shows() {
    for deletes_own in [true, false] {
        let [mut host, ..] = current();
        let shown = PostId { author: user(ANN), request: run(&mut host, ANN, post()) };
        let url = format!("https://site.test/@ann/{}", shown.slug());
        let own = PostId { author: user(BOB), request: run(&mut host, BOB, Operation::Post(NewPost::new(text(&url)))) };
        let preview = LinkPreview { url, title: "regret".into(), ..LinkPreview::default() };
        host.run_as_operator(Operation::set_post(Collection::LinkPreview, own.clone(), Value::of(&preview)));
        assert!(has_text_after(&mut host, 30));

        let (author, post) = if deletes_own { (BOB, own) } else { (ANN, shown) };
        run(&mut host, author, Operation::delete(post));
        assert!(has_text_after(&mut host, 5) && !has_text_after(&mut host, 2));
    }
}

#[test]
fn the_parts_of_a_deleted_remote_post_and_the_profile_of_a_deleted_remote_account_leave() {
    let mut host = newest(connected());
    let content = RemoteContent { html: "regret ".repeat(5_000), ..EVE.content("long", "words") };
    host.store_with(EVE, EVE.note("long", "words"), &content);
    assert!(has_text_after(&mut host, 7));
    host.receive(EVE, Received::Delete(EVE.url("long")));
    assert!(!has_text_after(&mut host, 7));

    let mut actor = EVE.actor();
    actor.about = Some(text("regret"));
    actor.actor.profile.head = b"regret".to_vec();
    host.receive(EVE, Received::Actor(Box::new(actor)));
    assert!(has_text_after(&mut host, 7));
    host.perform(EVE.key(), Action::DeleteAccount).unwrap();
    assert!(!has_text_after(&mut host, 7));
}

/// A host with an open report, whose copy is all that is left of Ann's post.
fn with_reported_post() -> Host {
    let [mut host, ..] = current();
    let reported =
        PostId { author: user(ANN), request: run(&mut host, ANN, Operation::Post(NewPost::new(text("regret")))) };
    let report = Report {
        account: user(ANN),
        posts: vec![reported.clone()],
        comment: String::new(),
        classification: Default::default(),
    };
    run(&mut host, BOB, Operation::set(Collection::Report, RecordKey::Id(user(9)), Value::of(&report)));
    run(&mut host, ANN, Operation::delete(reported));
    run(&mut host, BOB, Operation::set_account(Collection::Suspend, "bob", Value::On));
    host
}

fn resolve_report(host: &mut Host) {
    let triage = Triage { resolved: Some((user(ANN), Hlc::at(host.wall))), ..Triage::default() };
    let key = RecordKey::Id(Triage::key(user(BOB), user(9)));
    host.run_as_operator(Operation::set(Collection::ReportTriage, key, Value::of(&triage)));
}

#[test]
fn the_copy_in_a_report_stays_while_that_is_open_and_for_an_appeal() {
    let mut host = with_reported_post();
    assert!(has_text_after(&mut host, 100));
    resolve_report(&mut host);
    assert!(has_text_after(&mut host, 35) && !has_text_after(&mut host, 2));
}

#[test]
fn the_copy_in_a_report_stays_until_an_appeal_is_decided() {
    let mut host = with_reported_post();
    resolve_report(&mut host);
    let store = |host: &mut Host, collection, value| {
        host.run_as_operator(Operation::set(collection, RecordKey::Id(Strike::key(user(ANN), "warning")), value));
    };
    store(&mut host, Collection::Strike, Value::of(&Strike::new(user(ANN), Measure::Warn, "rude")));
    store(&mut host, Collection::Appeal, Value::of(&Appeal { account: user(ANN), text: "it was a joke".into() }));
    assert!(has_text_after(&mut host, 100));

    store(
        &mut host,
        Collection::AppealDecision,
        Value::of(&Decision { is_approved: false, base: "https://site.test".into() }),
    );
    assert!(!has_text_after(&mut host, 1));
}

#[test]
fn a_post_that_another_host_has_accepted_ends_with_its_account() {
    let [mut host, mut away, _] = current();
    run(&mut away, BOB, Operation::Post(NewPost::new(text("regret"))));
    host.wall.0 += 1_000_000;
    run(&mut host, BOB, Operation::set_account(Collection::Suspend, "bob", Value::On));
    host.pull(&away);
    assert!(has_text_after(&mut host, 1) && !has_text_after(&mut host, 7));
}

#[test]
fn a_remote_account_can_be_deleted_again_after_its_first_job_has_left() {
    let mut host = newest(connected());
    let post = host.store(EVE, "regret", |_| {});
    let job = Job::new(Task::DeleteAccount(EVE.id()), host.wall);
    let key = RecordKey::Id(job.task.key());
    let store = Operation::set(Collection::Job, key.clone(), Value::of(&job));
    let stored = OperationRequest::from_parts(operator_key(), job.task.enqueue_id(), store, host.rules.clone());
    assert!(matches!(host.write(Write::Operation(stored)), WriteOutcome::Request(Ok(_))));
    host.wall.0 += 1_000_000;
    host.run_as_operator(Operation::set(Collection::Job, key, Value::Off));
    purge_after(&mut host, 9);

    host.perform(EVE.key(), Action::DeleteAccount).unwrap();
    assert!(host.view(ANN, &post).is_none());
}

#[test]
fn an_open_report_keeps_all_of_a_long_remote_post() {
    let mut host = newest(connected());
    let content = RemoteContent { html: "word ".repeat(2_000) + "regret", ..EVE.content("long", "words") };
    let post = host.store_with(EVE, EVE.note("long", "words"), &content);
    let report =
        Report { account: EVE.id(), posts: vec![post], comment: String::new(), classification: Default::default() };
    run(&mut host, BOB, Operation::set(Collection::Report, RecordKey::Id(user(9)), Value::of(&report)));
    host.receive(EVE, Received::Delete(EVE.url("long")));
    assert!(has_text_after(&mut host, 30));
}

#[test]
fn a_request_to_follow_a_deleted_account_does_not_become_a_follow() {
    let [mut host, ..] = current();
    run(&mut host, ANN, Operation::set_own(Collection::Locked, Value::On));
    run(&mut host, BOB, Operation::follow("ann"));
    run(&mut host, ANN, Operation::set_account(Collection::Suspend, "ann", Value::On));
    purge_after(&mut host, 9);
    let follows = Follows::new(View::of_all(&host.rows));
    assert!(follows.requested_at(user(BOB), user(ANN)).is_some() && follows.since(user(BOB), user(ANN)).is_none());
}
