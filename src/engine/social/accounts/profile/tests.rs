//! The display name and the counts of a profile.

use crate::service::testing::host::{refused, user};
use crate::service::testing::public_site::three_users;
use gaggle_base::error::ErrorCode;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{Query, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;

#[test]
fn a_profile_has_a_validated_display_name_and_counts() {
    let mut host = three_users();
    host.say(2, "hello", None);
    host.ask(2, Operation::set_own(Collection::DisplayName, Value::Text("Bob the Builder".parse().unwrap())));
    let unseen = Operation::set_own(Collection::DisplayName, Value::Text("\u{200d} \u{302}".parse().unwrap()));
    assert_eq!(refused(host.try_ask(2, "unseen", unseen)), ErrorCode::BadRequest);
    let long = Operation::set_own(Collection::DisplayName, Value::Text("x".repeat(101).parse().unwrap()));
    assert_eq!(host.try_ask(2, "long", long).unwrap_err().message, "a display name may have up to 100 characters");
    let hidden = Operation::set_own(Collection::DisplayName, Value::Text("ann\u{200b}".parse().unwrap()));
    assert_eq!(host.try_ask(2, "hidden", hidden).unwrap_err().code, ErrorCode::BadRequest);
    for text in ["BO", "the build"] {
        let question = Query::SearchAccounts { text: text.into(), after: String::new() };
        let QueryResponse::Profiles { profiles: people, next: None } = host.read(&(user(1), question)).unwrap() else {
            panic!("not all people")
        };
        let found: Vec<_> = people.iter().map(|it| (&*it.name, &*it.display_name, it.posts, it.followers)).collect();
        assert_eq!(found, [("bob", "Bob the Builder", 1, 1)]);
    }
}

/// Such a display name could push the real name out of view, and impersonate another account.
#[test]
fn a_display_name_cannot_contain_a_local_mention_or_padding() {
    let mut host = three_users();
    let named = |name: &str| Operation::set_own(Collection::DisplayName, Value::Text(name.parse().unwrap()));
    for name in ["Bob @bob", "Bob @\u{200d}bob", "Bob\u{2003}\u{2003}."] {
        assert_eq!(refused(host.try_ask(3, "n", named(name))), ErrorCode::BadRequest, "{name}");
    }
    host.ask(3, named("Carl @ home, @carl@elsewhere.example"));
}

#[test]
fn the_post_count_is_not_capped_and_omits_boosts() {
    let mut host = three_users();
    host.post(2, "hello");
    let post = host.posts(1, Timeline::Public)[0].post_id();
    host.ask(1, Operation::set_post(Collection::Boost, post, Value::On));
    (0..10_001).for_each(|_| drop(host.post(1, "again")));
    let question = Query::Profiles(vec!["ann".into()]);
    let Ok(QueryResponse::Profiles { profiles: people, .. }) = host.read(&(user(1), question)) else {
        panic!("no people")
    };
    assert_eq!(people[0].posts, 10_001);
}
