//! Hashtags match whatever their case.

use crate::service::admission::WriteOp;
use crate::service::query::PostList;
use crate::service::set::{Set, Setting, Subject, Value};
use crate::service::testing::v1::three_users;

/// The lowercase form of `İ` has a combining dot, which is not a letter.
#[test]
fn a_hashtag_in_capitals_of_any_language_is_found_and_followed() {
    let mut host = three_users();
    let tag = Subject::Tag("istanbul".parse().unwrap());
    host.ask(1, WriteOp::Set(Set { setting: Setting::FollowTag, subject: tag, value: Value::On }));
    host.say(3, "#İstanbul", None);
    for tag in ["istanbul", "#İSTANBUL", "i\u{307}stanbul"] {
        assert_eq!(host.texts(1, PostList::Hashtag(tag.into())), ["#İstanbul"], "{tag}");
    }
    assert_eq!(host.texts(1, PostList::Home), ["#İstanbul"]);
}
