//! Ann blocks the server of Eve, who follows her. Fay is at another server.

use crate::service::testing::club::{ANN, BOB, new_post};
use crate::service::testing::federation::{EVE, FAY, connected, current};
use crate::service::testing::host::{Host, user};
use gaggle_base::error::ErrorCode;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Received, Toggle};
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::{RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{StreamKind, Timeline};

fn set(value: Value) -> Operation {
    Operation::set(Collection::DomainBlock, RecordKey::Id(key_of("eve.example")), value)
}

fn blocked() -> Host {
    let mut host = connected();
    host.run(ANN, set(Value::of(&"eve.example")));
    host
}

#[test]
fn it_hides_posts_and_notifications_from_its_owner_until_it_is_lifted() {
    let mut host = blocked();
    let since = host.store_state().vector;
    for remote in [EVE, FAY] {
        host.store(remote, "hello", |draft| draft.mentions = vec![user(ANN)]);
    }
    let authors =
        |host: &Host, who| Vec::from_iter(host.views(who, Timeline::Public).into_iter().map(|post| post.author));
    assert_eq!(authors(&host, ANN), [FAY.handle()]);
    assert_eq!(authors(&host, BOB), [EVE.handle(), FAY.handle()]);
    assert_eq!(Vec::from_iter(host.notifiers(ANN).into_iter().map(|(_, by)| by)), [FAY.handle()]);
    assert_eq!(host.events(ANN, StreamKind::Notifications, &since).len(), 1);

    let mut replica = current("b", None);
    replica.pull(&host);
    assert_eq!(authors(&replica, ANN), [FAY.handle()]);

    host.run(ANN, set(Value::Off));
    assert_eq!(authors(&host, ANN), [EVE.handle(), FAY.handle()]);
}

#[test]
fn it_prevents_follows_in_both_directions() {
    let mut host = blocked();
    host.run(ANN, Operation::RemoveFollower(EVE.handle()));
    let follow = Action::Receive(Received::Toggle(EVE.url("again"), Toggle::Follow(user(ANN))));
    assert_eq!(host.perform(EVE.key(), follow).unwrap_err().code, ErrorCode::Blocked);
    assert_eq!(host.try_run(ANN, Operation::follow(EVE.handle())).unwrap_err().code, ErrorCode::Blocked);
}

#[test]
fn a_follower_who_is_not_removed_yet_gets_no_private_post() {
    let mut host = blocked();
    let post = host.publish(ANN, new_post(Visibility::Private, "secret"));
    let fetch = gaggle_protocol::reads::federation::post(EVE.id(), post.clone());
    assert_eq!((fetch.decode)(host.evaluate(operator_id(), fetch.query).unwrap()), Some(None));
    let like = Action::Receive(Received::Toggle(EVE.url("like"), Toggle::Like(post)));
    assert_eq!(host.perform(EVE.key(), like).unwrap_err().code, ErrorCode::Blocked);
    assert_eq!(Vec::from_iter(host.drain().into_iter().flat_map(|(_, inboxes)| inboxes)), [""; 0]);
}

#[test]
fn it_needs_a_domain_that_matches_its_key() {
    assert_eq!(blocked().try_run(ANN, set(Value::of(&"fay.example"))).unwrap_err().code, ErrorCode::BadRequest);
}
