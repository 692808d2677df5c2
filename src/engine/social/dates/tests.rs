//! Dates, deadlines and retention after a host's clock was wrong.

use crate::dispatch::admission::OperationRequest;
use crate::replica::trim::RetentionLimits;
use crate::service::testing::club::{ANN, BOB, CAT, DAN, club, merge, new_post, replica_of};
use crate::service::testing::host::{Host, refused, user};
use crate::service::{Write, WriteOutcome};
use crate::social::tables::calendar;
use crate::social::tables::view::View;
use crate::tasks;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::VersionVector;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::posts::poll::{Poll, Vote};
use gaggle_protocol::model::posts::post::{NewPost, Visibility};
use gaggle_protocol::model::record::{RecordKey, Value, operator_id, operator_key};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{Query, Scope, StreamKind, Timeline};
use gaggle_protocol::model::requests::response::{PostView, QueryResponse, StreamEvent};
use gaggle_protocol::model::users::personal::MuteOptions;

const NOW: u64 = 1_780_000_000_000_000;
const HOUR: u64 = 3_600_000_000;
const DAY: u64 = 24 * HOUR;

fn public(words: &str) -> NewPost {
    new_post(Visibility::Public, words)
}

fn correct(host: &mut Host) -> bool {
    matches!(host.write(Write::CorrectClock(host.wall)), WriteOutcome::ClockCorrected(_))
}

/// A host that has corrected its dates, after another one wrote ten days ahead.
fn corrected(write: impl Fn(&mut Host)) -> Host {
    let mut host = club();
    let mut wrong = replica_of(&host);
    wrong.wall = Wall(NOW + 10 * DAY);
    wrong.publish(ANN, public("ahead"));
    write(&mut wrong);
    host.pull(&wrong);
    host.wall = Wall(NOW);
    assert!(correct(&mut host) && !correct(&mut host));
    merge(&mut host, &mut wrong);
    host
}

fn dates(host: &Host) -> Vec<Wall> {
    host.views(CAT, Timeline::Public).iter().map(PostView::created_at).collect()
}

fn exported(host: &Host) -> Vec<Wall> {
    let response = host.evaluate(operator_id(), Query::Export(Default::default(), Scope::All));
    let Ok(QueryResponse::Exported { items, .. }) = response else { panic!("{response:?}") };
    items.iter().map(|item| item.at.wall()).filter(|at| at.0 >= NOW).collect()
}

#[test]
fn ids_rise_and_dates_are_exact_until_the_clock_has_caught_up_and_after() {
    let mut host = corrected(|_| {});
    let mut expected = vec![Wall(NOW)];
    for later in [1_000, HOUR, 9 * DAY, 10 * DAY + HOUR / 2, 11 * DAY] {
        host.wall = Wall(NOW + later);
        host.publish(ANN, public("later"));
        expected.push(host.wall);
        assert_eq!(calendar::load(&host.rows).timestamp(host.wall).0 / 16, host.store_state().hlc.0 / 16);
        assert!(!correct(&mut host));
    }
    let streamed = host.events(CAT, StreamKind::Public, &VersionVector::new()).into_iter();
    let streamed = streamed.filter_map(StreamEvent::into_post).map(|post| post.listed_at()).collect();
    for found in [dates(&host), dates(&replica_of(&host)), exported(&host), streamed] {
        assert_eq!(found, expected);
    }
    assert_eq!(Some(host.store_state().hlc.wall()), expected.pop(), "timestamps are dates again");
}

#[test]
fn dates_survive_a_second_wrong_clock_and_an_import() {
    let mut host = corrected(|_| {});
    for at in [DAY, 30 * DAY] {
        host.wall = Wall(NOW + at - 1);
        host.publish(ANN, public("later"));
    }
    host.wall = Wall(NOW + 3 * DAY);
    assert!(correct(&mut host));
    host.publish(ANN, NewPost { created: Some(Hlc::at(Wall(NOW + 2 * DAY))), ..public("imported") });
    assert_eq!(dates(&host), [0, 1, 2, 3].map(|days| Wall(NOW + days * DAY)));
}

#[test]
fn clocks_that_are_behind_redate_no_history_and_expire_nothing() {
    let mut host = club();
    for day in 0..5 {
        host.wall = Wall(NOW + day * DAY);
        host.publish(ANN, public("history"));
    }
    let before = dates(&host);
    host.wall = Wall(NOW - DAY);
    assert_eq!(host.write(Write::CorrectClock(Wall(DAY))), WriteOutcome::Done, "1970");
    assert!(correct(&mut host));
    assert_eq!(dates(&host), before);
    host.wall = Wall(NOW);
    host.publish(ANN, public("looks old"));
    host.wall = Wall(NOW + 5 * DAY);
    host.write(Write::Trim(RetentionLimits { since: Hlc::at(Wall(before[4].0 + 1)), posts: None, rows_min: 1 }));
    assert_eq!(host.sees(CAT, Timeline::Public), ["looks old"]);
}

#[test]
fn polls_and_mutes_end_on_time() {
    let mut host = corrected(|_| {});
    let poll = Poll { options: vec!["a".into(), "b".into()], seconds: 3_600, ..Poll::default() };
    let vote = Value::of(&Vote { poll: poll.fingerprint(), choices: vec![0] });
    let post = host.publish(ANN, NewPost { poll: Some(poll.into()), ..public("which?") });
    let end = Wall(host.wall.0 + HOUR);
    assert_eq!(host.view(BOB, &post).unwrap().details.poll.unwrap().ends, end);
    host.run(CAT, Operation::set_account(Collection::Mute, "ann", Value::On));
    let options = Value::of(&MuteOptions { expires: Some(end), ..MuteOptions::default() });
    host.run(CAT, Operation::set_account(Collection::MuteOptions, "ann", options));
    let vote = Operation::set_post(Collection::Vote, post, vote);
    host.run(BOB, vote.clone());
    assert_eq!(dates(&host), []);
    host.wall = end;
    assert_eq!(refused(host.try_run(DAN, vote)), ErrorCode::BadRequest);
    host.publish(ANN, public("again"));
    assert_eq!(dates(&host).len(), 3);
}

#[test]
fn a_job_that_a_fast_clock_stored_runs_on_time() {
    let host = corrected(|wrong| {
        let job = Job::new(Task::DeleteAccount(user(DAN)), Wall(wrong.wall.0 + HOUR));
        let op = Operation::set(Collection::Job, RecordKey::Id(job.task.key()), Value::of(&job));
        let key = operator_key();
        let id = job.task.enqueue_id();
        let rules = wrong.rules.clone();
        wrong.write(Write::Operation(OperationRequest::from_parts(key, id, op, rules)));
    });
    let held = host.store_state().vector;
    let due =
        |later| tasks::read(View::new(&host.rows, &held), operator_id(), &held, Wall(NOW + later)).unwrap().due.len();
    assert_eq!([HOUR / 2, HOUR].map(due), [0, 1]);
}

#[test]
fn retention_follows_the_dates_and_forgets_no_current_id() {
    let mut host = corrected(|_| {});
    for (hours, words) in [(1, "old"), (3, "excess"), (4, "kept")] {
        host.wall = Wall(NOW + hours * HOUR);
        host.publish(ANN, public(words));
    }
    let keep = RetentionLimits { since: Hlc::at(Wall(NOW + 2 * HOUR)), posts: None, rows_min: 1 };
    host.write(Write::Trim(keep));
    assert_eq!(host.sees(CAT, Timeline::Public), ["excess", "kept"]);
    host.write(Write::Trim(RetentionLimits { posts: Some(1), ..keep }));
    assert_eq!(host.sees(CAT, Timeline::Public), ["kept"]);
    assert_eq!((exported(&host), host.store_state().trim), (dates(&host), Hlc::ZERO));
}
