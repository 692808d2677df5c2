//! The stream of a list of accounts.

use crate::service::testing::club::{ANN, BOB, DAN, club, mark, new_post};
use crate::service::testing::host::user;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::numbered;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::StreamKind;
use gaggle_protocol::model::requests::response::StreamEvent;
use gaggle_protocol::model::users::personal::{ListMember, ListSettings};

#[test]
fn the_stream_of_a_list_reports_an_undone_boost() {
    let mut host = club();
    let list = ListSettings { title: "geese".into(), ..ListSettings::default() };
    let member = ListMember { account: user(BOB) };
    host.run(DAN, Operation::set(Collection::List, numbered::key(1, 0), Value::of(&list)));
    host.run(DAN, Operation::set(Collection::ListMember, numbered::member_key(1, user(BOB)), Value::of(&member)));
    let post = host.publish(ANN, new_post(Visibility::Public, "news"));
    let boost = host.try_run(BOB, mark(Collection::Boost, &post)).unwrap();
    let since = host.store_state().vector;
    host.run(BOB, Operation::set_post(Collection::Boost, post, Value::Off));
    let gone = StreamEvent::Gone { created: boost.hlc, cursor: host.store_state().vector };
    assert_eq!(host.events(DAN, StreamKind::List(1), &since), [gone]);
}
