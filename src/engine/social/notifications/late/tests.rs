//! Notifications that arrive below the position from which an app polls.

use crate::dispatch::commands::stored::CommandRequest;
use crate::dispatch::query::QueryRequest;
use crate::service::testing::club::{ANN, BOB, club, new_post};
use crate::service::testing::host::{Host, key};
use crate::service::{Write, WriteOutcome};
use crate::social::context::{AdmissionRules, Source};
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::topology::Readers;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::personal::PersonalQuery;

/// Three replicas. The first has the latest clock, and the last the earliest.
fn hosts() -> [Host; 3] {
    let mut first = club();
    let mut others = [("b", 30_000), ("c", 20_000)].map(|(name, wall)| Host::new(name, wall));
    others.iter_mut().for_each(|other| other.pull(&first));
    first.wall = Wall(40_000);
    let [second, third] = others;
    [first, second, third]
}

fn mention(host: &mut Host, id: &str) {
    host.request(BOB, id, Operation::Post(new_post(Visibility::Public, "@ann hello"))).unwrap();
}

fn checkpoint_command(host: &mut Host) -> Write {
    let id = host.fresh_id().parse().unwrap();
    let command = Action::CheckpointInbox(Hlc::ZERO).into();
    let rules = AdmissionRules { source: Source::Gateway, ..host.rules.clone() };
    Write::Command(CommandRequest { site: Default::default(), key: key(ANN), id, command, rules, terms: None })
}

fn checkpoint(host: &mut Host) {
    let command = checkpoint_command(host);
    let outcome = host.write(command);
    assert!(matches!(outcome, WriteOutcome::Command(Ok(_))), "{outcome:?}");
}

/// The request ids of the posts in Ann's notifications, the newest first.
fn mentions(host: &Host, query: Query) -> Vec<String> {
    let QueryResponse::Notifications { found, .. } = host.response(ANN, query) else { panic!("not notifications") };
    found.into_iter().filter_map(|one| Some(one.post?.id.to_string())).collect()
}

fn app_page(host: &Host) -> Vec<String> {
    mentions(host, Query::Personal(PersonalQuery::InboxPage(None, 40, None)))
}

#[test]
fn an_item_that_arrives_between_a_checkpoint_and_its_page_is_shown_only_after_its_move() {
    let [mut here, mut there, _] = hosts();
    mention(&mut there, "late");
    mention(&mut here, "first");
    checkpoint(&mut here);
    here.pull(&there);
    assert_eq!(app_page(&here), ["first"]);
    assert_eq!(mentions(&here, Query::notifications(40)), ["first", "late"], "other clients store no checkpoints");
    checkpoint(&mut here);
    assert_eq!(app_page(&here), ["late", "first"]);
}

#[test]
fn a_moved_post_stays_at_its_notice_when_an_earlier_attempt_arrives() {
    let [mut here, mut retried, mut abandoned] = hosts();
    mention(&mut abandoned, "late");
    mention(&mut retried, "late");
    mention(&mut here, "first");
    checkpoint(&mut here);
    here.pull(&retried);
    checkpoint(&mut here);
    here.pull(&abandoned);
    assert_eq!(app_page(&here), ["late", "first"]);
    checkpoint(&mut here);
    assert_eq!(app_page(&here), ["late", "first"]);
}

#[test]
fn a_checkpoint_moves_the_late_items_of_its_own_commit() {
    let [mut here, mut there, _] = hosts();
    mention(&mut there, "late");
    mention(&mut here, "first");
    checkpoint(&mut here);
    mention(&mut here, "second");
    let writes = [here.missing_batches(&there), vec![checkpoint_command(&mut here)]].concat();
    here.commit(writes);
    assert_eq!(app_page(&here), ["late", "second", "first"]);
}

#[test]
fn the_first_page_says_whether_it_needs_a_checkpoint() {
    let needs_checkpoint = |host: &Host, before, stable| {
        let query = Query::Personal(PersonalQuery::InboxPage(before, 40, None));
        let request = QueryRequest::new(UserId::of(&key(ANN)), query, Readers::Everybody, host.store_state().vector);
        let page = QueryRequest { stable, ..request }.evaluate(&host.rows);
        let Ok(QueryResponse::Notifications { inbox, .. }) = page else { panic!("{page:?}") };
        inbox.map(|state| state.needs_checkpoint)
    };
    let [mut here, mut there, _] = hosts();
    let end = Hlc(u64::MAX);
    mention(&mut there, "late");
    mention(&mut here, "first");
    assert_eq!(needs_checkpoint(&here, Some(end), end), None);
    assert_eq!([Hlc::ZERO, end].map(|stable| needs_checkpoint(&here, None, stable)), [Some(true), Some(false)]);
    checkpoint(&mut here);
    assert_eq!(needs_checkpoint(&here, None, Hlc::ZERO), Some(false));
    here.pull(&there);
    assert_eq!(needs_checkpoint(&here, None, Hlc::ZERO), Some(true));
}
