//! The follows of a suspended remote account end as late as possible.

use crate::service::testing::club::{ANN, new_post, text};
use crate::service::testing::federation::{DAY, EVE, FAY, inboxes};
use crate::service::testing::host::{Host, user};
use crate::service::testing::staff::hosts;
use crate::social::tables::records;
use crate::social::tables::view::View;
use gaggle_base::id::VersionVector;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Activity, FederationQuery, Received, Toggle};
use gaggle_protocol::model::job::Task;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::{RecordKey, operator_id, operator_key};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::bulk::Measure;

fn follows(host: &Host) -> bool {
    records::is_on(&host.rows, EVE.id(), Collection::Follow, &RecordKey::Account(user(ANN)))
}

/// Fay follows Ann from the server with this inbox.
fn add_follower(host: &mut Host, inbox: String) {
    let mut draft = FAY.actor();
    draft.actor.inbox = inbox;
    host.receive(FAY, Received::Actor(Box::new(draft)));
    host.receive(FAY, Received::Toggle(FAY.url("follow"), Toggle::Follow(user(ANN))));
    host.drain();
}

#[test]
fn posts_that_her_server_cannot_leak_leave_the_follow_to_an_undo() {
    for (server, visibility) in [(EVE, Visibility::Public), (FAY, Visibility::Private)] {
        let [mut host, _] = hosts();
        add_follower(&mut host, server.url("inbox"));
        let action = host.bulk(None, Measure::Suspend, &[EVE.id()]);
        let post = host.publish(ANN, new_post(visibility, "hello"));
        assert_eq!(host.drain(), [(Activity::Create(post), inboxes(&[server]))]);
        host.undo_bulk(None, action);
        assert!(follows(&host) && host.drain().is_empty());
    }
}

#[test]
fn a_reject_precedes_a_followers_only_post_or_edit_for_her_server() {
    for is_edit in [false, true] {
        let [mut host, _] = hosts();
        let old = host.publish(ANN, new_post(Visibility::Private, "old"));
        add_follower(&mut host, EVE.url("inbox"));
        host.bulk(None, Measure::Suspend, &[EVE.id()]);
        let new = Operation::Post(new_post(Visibility::Private, "secret"));
        host.run(ANN, if is_edit { Operation::edit(old, text("secret")) } else { new });
        let sent = host.drain();
        assert_eq!((&sent[0], sent.len(), follows(&host)), (&(Activity::Reject, inboxes(&[EVE])), 2, false));
    }
}

#[test]
fn a_later_follower_on_her_server_cannot_fetch_the_post_for_her() {
    for (server, found) in [(EVE, 0), (FAY, 1)] {
        let [mut host, _] = hosts();
        host.bulk(None, Measure::Suspend, &[EVE.id()]);
        let post = host.publish(ANN, new_post(Visibility::Private, "secret"));
        add_follower(&mut host, server.url("inbox"));
        let response = host.evaluate(operator_id(), Query::Federation(FederationQuery::Post(FAY.id(), post)));
        assert!(matches!(response, Ok(QueryResponse::Posts { posts, .. }) if posts.len() == found));
    }
}

#[test]
fn a_follow_ends_a_day_after_the_suspension_that_still_holds() {
    let [mut host, _] = hosts();
    let undone = host.bulk(None, Measure::Suspend, &[EVE.id()]);
    let job = |host: &Host| {
        let held = host.store_state().vector;
        let page = crate::tasks::read(View::new(&host.rows, &held), operator_id(), &VersionVector::new(), host.wall);
        let job = page.unwrap().caused.pop().unwrap();
        let Task::EndFollows(user, at) = job.task else { panic!("{job:?}") };
        assert!(job.due.0.abs_diff(host.wall.0 + DAY) < 1_000_000);
        Action::EndFollows(user, at)
    };
    let first = job(&host);
    host.undo_bulk(None, undone);
    host.bulk(None, Measure::Suspend, &[EVE.id()]);
    host.perform(operator_key(), first).unwrap();
    assert!(follows(&host), "the second suspension has its own day");
    host.perform(operator_key(), job(&host)).unwrap();
    assert_eq!((host.drain(), follows(&host)), (vec![(Activity::Reject, inboxes(&[EVE]))], false));
}
