//! Edits that arrive twice, and boosts that are undone.

use super::*;
use gaggle_protocol::model::numbered;
use gaggle_protocol::model::users::personal::{ListMember, ListSettings};

#[test]
fn an_edit_that_two_hosts_accept_is_one_version() {
    let mut one = club();
    let post = one.publish(ANN, new_post(Visibility::Public, "helo"));
    let mut other = replica_of(&one);
    for host in [&mut one, &mut other] {
        host.run(ANN, Operation::edit(post.clone(), text("hello")));
    }
    merge(&mut one, &mut other);
    one.run(ANN, Operation::edit(post.clone(), text("helo")));
    assert_eq!(one.sees(BOB, Timeline::Versions(post)), ["helo", "hello", "helo"]);
}

#[test]
fn the_stream_of_a_list_reports_an_undone_boost() {
    let mut host = current_club();
    let (list, member) =
        (ListSettings { title: "geese".into(), ..ListSettings::default() }, ListMember { account: user(BOB) });
    host.run(DAN, Operation::set(Collection::List, numbered::key(1, 0), Value::of(&list)));
    host.run(DAN, Operation::set(Collection::ListMember, numbered::member_key(1, user(BOB)), Value::of(&member)));
    let post = host.publish(ANN, new_post(Visibility::Public, "news"));
    let boost = host.try_run(BOB, mark(Collection::Boost, &post)).unwrap();
    let since = host.store_state().vector;
    host.run(BOB, Operation::set_post(Collection::Boost, post, Value::Off));
    let gone = StreamEvent::new_gone(boost.hlc, host.store_state().vector);
    assert_eq!(host.events(DAN, Scope::All, StreamKind::List(1), &since), [gone]);
}
