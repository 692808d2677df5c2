//! The display name and the counts of a profile.

use crate::service::admission::WriteOp;
use crate::service::query::{Answer, PostList, Query, Question};
use crate::service::set::{Setting, Value};
use crate::service::testing::host::{refused, user};
use crate::service::testing::v1::three_users;
use gaggle_base::error::ErrorCode;
use gaggle_base::limits;

#[test]
fn a_profile_has_a_validated_display_name_and_counts() {
    let mut host = three_users();
    host.say(2, "hello", None);
    host.ask(2, WriteOp::set_own(Setting::DisplayName, Value::Text("Bob the Builder".parse().unwrap())));
    let unseen = WriteOp::set_own(Setting::DisplayName, Value::Text("\u{200d} \u{302}".parse().unwrap()));
    assert_eq!(refused(host.try_ask(2, "unseen", unseen)), ErrorCode::BadRequest);
    let long = WriteOp::set_own(Setting::DisplayName, Value::Text("x".repeat(51).parse().unwrap()));
    assert_eq!(host.try_ask(2, "long", long).unwrap_err().message, "a display name may have up to 50 characters");
    let hidden = WriteOp::set_own(Setting::DisplayName, Value::Text("ann\u{200b}".parse().unwrap()));
    assert_eq!(host.try_ask(2, "hidden", hidden).unwrap_err().code, ErrorCode::BadRequest);
    for text in ["BO", "the build"] {
        let question = Question::People { text: text.into(), after: String::new() };
        let Answer::People { people, next: None } = host.read(&Query { user: user(1), question }).unwrap() else {
            panic!("not all people")
        };
        let found: Vec<_> = people.iter().map(|it| (&*it.name, &*it.display_name, it.posts, it.joined_by)).collect();
        assert_eq!(found, [("bob", "Bob the Builder", 1, 1)]);
    }
}

/// Such a display name could push the real name out of view, and impersonate another account.
#[test]
fn a_display_name_cannot_contain_a_local_mention_or_padding() {
    let mut host = three_users();
    let named = |name: &str| WriteOp::set_own(Setting::DisplayName, Value::Text(name.parse().unwrap()));
    for name in ["Bob @bob", "Bob @\u{200d}bob", "Bob\u{2003}\u{2003}."] {
        assert_eq!(refused(host.try_ask(3, "n", named(name))), ErrorCode::BadRequest, "{name}");
    }
    host.ask(3, named("Carl @ home, @carl@elsewhere.example"));
}

#[test]
fn the_post_count_is_not_capped_and_omits_boosts() {
    let mut host = three_users();
    host.post(2, "hello");
    let post = host.posts(1, PostList::Everybody)[0].post_id();
    host.ask(1, WriteOp::set_post(Setting::Boost, post, Value::On));
    (0..limits::COUNT_MAX + 1).for_each(|_| drop(host.post(1, "again")));
    let question = Question::Profiles(vec!["ann".into()]);
    let Ok(Answer::People { people, .. }) = host.read(&Query { user: user(1), question }) else { panic!("no people") };
    assert_eq!(people[0].posts, limits::COUNT_MAX + 1);
}
