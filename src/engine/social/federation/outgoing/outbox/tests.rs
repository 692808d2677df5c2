//! Which writes leave the site, and for which inboxes (P12, P14).

use crate::dispatch::query::QueryRequest;
use crate::service::testing::club::{ANN, BOB, lock, mark, new_post, reply, text};
use crate::service::testing::federation::newest;
use crate::service::testing::federation::{BASE, DAY, EVE, FAY, NOW, connected, inboxes};
use crate::service::testing::host::{Host, refused, user};
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::time::Wall;
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{
    Activity, FederationQuery, Object, Outgoing, Page, Received, Toggle, post_uri,
};
use gaggle_protocol::model::posts::post::{Change, NewPost, PostId, Revision, Visibility};
use gaggle_protocol::model::record::{RecordKey, Value, operator_id};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::QueryResponse;

fn can_fetch(host: &Host, reader: UserId, post: &PostId) -> bool {
    let response = host.evaluate(operator_id(), Query::Federation(FederationQuery::Post(reader, post.clone())));
    matches!(response.unwrap(), QueryResponse::Posts { posts, .. } if !posts.is_empty())
}

#[test]
fn a_post_its_edit_and_its_delete_go_only_to_its_audience() {
    for (visibility, words, restriction) in [
        (Visibility::Public, "hello", &[EVE][..]),
        (Visibility::Unlisted, "hello @fay@fay.example", &[EVE, FAY]),
        (Visibility::Private, "hello", &[EVE]),
        (Visibility::Private, "hello @fay@fay.example", &[EVE, FAY]),
        (Visibility::Direct, "hello @fay@fay.example", &[FAY]),
        (Visibility::Direct, "hello @bob", &[]),
    ] {
        let mut host = connected();
        let post = host.publish(ANN, new_post(visibility, words));
        for reader in [EVE.id(), FAY.id(), UserId::NOBODY] {
            let may_read = !visibility.is_restricted() || restriction.iter().any(|remote| remote.id() == reader);
            assert_eq!(can_fetch(&host, reader, &post), may_read, "{visibility:?} {words}");
        }
        host.run(ANN, Operation::edit(post.clone(), text(&format!("{words} again"))));
        host.run(ANN, Operation::delete(post.clone()));
        let all =
            [Activity::Create, Activity::Update, Activity::Delete].map(|of| (of(post.clone()), inboxes(restriction)));
        assert_eq!(host.drain(), if restriction.is_empty() { &[][..] } else { &all }, "{visibility:?} {words}");
    }
}

#[test]
fn a_local_post_does_not_exist_for_other_servers_until_its_author_shares_it() {
    let mut host = newest(connected());
    let local = |visibility, words| NewPost { local_only: Some(true), ..new_post(visibility, words) };
    let chosen = host.publish(ANN, local(Visibility::Public, "here, @eve@eve.example"));
    let below = host.publish(ANN, reply(&chosen, Visibility::Public, "below"));
    host.run_as_operator(Operation::set_own(Collection::Federating, Value::Off));
    let earlier = host.publish(ANN, new_post(Visibility::Private, "earlier"));
    host.run_as_operator(Operation::set_own(Collection::Federating, Value::On));
    for post in [&chosen, &below, &earlier] {
        host.run(ANN, Operation::edit(post.clone(), text("edited")));
        [Collection::Boost, Collection::Pin].into_iter().for_each(|toggle| host.run(ANN, mark(toggle, post)));
        let uris: Vec<Option<String>> = host.federation(FederationQuery::Uris(vec![Object::Post(post.clone())]));
        assert_eq!(
            (host.lookup(&post_uri(BASE, post)), uris, can_fetch(&host, EVE.id(), post)),
            (None, vec![None], false)
        );
    }
    host.run(ANN, Operation::delete(below));
    let unreachable = Operation::Post(local(Visibility::Direct, "@eve@eve.example"));
    assert_eq!((refused(host.try_run(ANN, unreachable)), host.drain()), (ErrorCode::BadRequest, Vec::new()));
    let change = Change { text: Some(text("edited")), federated: Some(Box::default()), ..Change::default() };
    host.run(ANN, Operation::Revision(Revision { post: earlier.clone(), change }));
    assert_eq!(host.drain(), [(Activity::Create(earlier), inboxes(&[EVE]))]);
}

#[test]
fn a_block_an_unfollow_or_a_suspension_stops_a_private_post_that_waits() {
    let changes: [fn(&mut Host); 4] = [
        |host| host.run(ANN, Operation::set_account(Collection::Block, EVE.handle(), Value::On)),
        |host| host.run(ANN, Operation::RemoveFollower(EVE.handle())),
        |host| host.receive(EVE, Received::Undo(EVE.url("follow"), None)),
        |host| host.run_as_operator(Operation::set_account(Collection::Suspend, EVE.handle(), Value::On)),
    ];
    for change in changes {
        let mut host = connected();
        host.publish(ANN, new_post(Visibility::Private, "hello"));
        let (_, waiting) = host.outbox().remove(0);
        assert_eq!(host.inboxes(&waiting), inboxes(&[EVE]));
        change(&mut host);
        assert_eq!(host.inboxes(&waiting), inboxes(&[]));
    }
}

#[test]
fn a_request_to_follow_a_locked_account_gets_nothing_until_it_is_approved() {
    let mut host = connected();
    host.run(BOB, lock(Value::On));
    host.drain();
    host.receive(FAY, Received::Toggle(FAY.url("follow"), Toggle::Follow(user(BOB))));
    let post = host.publish(BOB, new_post(Visibility::Private, "hello"));
    assert_eq!(host.drain(), [(Activity::Create(post), Vec::new())]);
    host.run(BOB, Operation::approve_follower(FAY.handle()));
    assert_eq!(host.drain(), [(Activity::Accept, inboxes(&[FAY]))]);
}

#[test]
fn an_undo_has_the_id_of_its_toggle_and_a_retry_adds_nothing() {
    let mut host = connected();
    let post = host.store(FAY, "1", |_| {});
    let mut sent = Vec::new();
    for (id, value) in [("on", Value::On), ("on", Value::On), ("off", Value::Off)] {
        host.request(ANN, id, Operation::set_post(Collection::Like, post.clone(), value)).unwrap();
        sent.extend(host.drain());
    }
    let id = gaggle_protocol::model::record::key_of("on");
    let expected = [Activity::Toggle, Activity::Undo].map(|of| (of(id, Toggle::Like(post.clone())), inboxes(&[FAY])));
    assert_eq!(sent, expected);
}

#[test]
fn an_activity_is_not_listed_before_its_post_is_visible() {
    let mut host = connected();
    host.publish(ANN, NewPost::new(text("hello")));
    let mut high_watermark = VersionVector::new();
    high_watermark.raise(host.origin, gaggle_base::id::Seq(host.store_state().vector.get(host.origin).0 - 1));
    let key = operator_id();
    let query = Query::Federation(FederationQuery::Outbox(None));
    let request = QueryRequest::new(key, query, Readers::Everybody, high_watermark);
    let empty = Page::<(UserId, Outgoing)> { items: Vec::new(), next: None };
    assert_eq!(request.evaluate(&host.rows), Ok(QueryResponse::Value(Value::of(&empty))));
    assert_eq!(host.outbox().len(), 1);
}

#[test]
fn a_delete_also_reaches_boosters_and_formerly_mentioned_accounts() {
    let mut host = connected();
    let post = host.publish(BOB, new_post(Visibility::Public, "hello @fay@fay.example"));
    host.receive(EVE, Received::Toggle(EVE.url("boost"), Toggle::Boost(post.clone())));
    host.run(BOB, Operation::edit(post.clone(), text("hello")));
    host.run(BOB, Operation::delete(post.clone()));
    assert_eq!(host.drain().pop(), Some((Activity::Delete(post), inboxes(&[EVE, FAY]))));
}

#[test]
fn a_scheduled_post_that_is_cancelled_in_a_partition_is_deleted_at_other_servers() {
    use gaggle_protocol::model::job::{ScheduledPost, Task};
    for is_cut_off in [false, true] {
        let mut host = connected();
        let key = UserId([7; 16]);
        let post = new_post(Visibility::Public, "later");
        let scheduled = ScheduledPost { at: Wall(NOW + DAY), post, media: Vec::new(), created: None, failure: None };
        host.run(ANN, Operation::set(Collection::ScheduledPost, RecordKey::Id(key), Value::of(&scheduled)));
        host.rules.is_cut_off = is_cut_off;
        host.run(ANN, Operation::set(Collection::ScheduledPost, RecordKey::Id(key), Value::Off));
        let published = PostId { author: user(ANN), request: Task::Publish(user(ANN), key).request_id() };
        assert_eq!(host.drain(), Vec::from_iter(is_cut_off.then(|| (Activity::Delete(published), inboxes(&[EVE])))));
    }
}
