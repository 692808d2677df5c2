//! Hashtags match whatever their case.

use crate::service::testing::public_site::three_users;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Timeline;

/// The lowercase form of `İ` has a combining dot, which is not a letter.
#[test]
fn a_hashtag_in_capitals_of_any_language_is_found_and_followed() {
    let mut host = three_users();
    let tag = RecordKey::Tag("istanbul".parse().unwrap());
    host.ask(1, Operation::Record(Record { collection: Collection::FollowTag, key: tag, value: Value::On }));
    host.say(3, "#İstanbul", None);
    for tag in ["istanbul", "#İSTANBUL", "i\u{307}stanbul"] {
        assert_eq!(host.texts(1, Timeline::Hashtag(tag.into())), ["#İstanbul"], "{tag}");
    }
    assert_eq!(host.texts(1, Timeline::Home), ["#İstanbul"]);
}
