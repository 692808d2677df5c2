//! Likes, bookmarks and pins.

use crate::service::testing::host::refused;
use crate::service::testing::public_site::three_users;
use gaggle_base::error::ErrorCode;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Timeline;

#[test]
fn likes_are_counted_and_bookmarks_are_kept() {
    let mut host = three_users();
    let post = host.say(2, "hello", None);
    host.set(1, Collection::Like, &post, Value::On);
    host.set(3, Collection::Like, &post, Value::On);
    host.set(1, Collection::Bookmark, &post, Value::On);
    let again = Operation::set_post(Collection::Like, post.clone(), Value::On);
    assert_eq!(refused(host.try_ask(1, "i", again)), ErrorCode::AlreadyJoined);
    let pin = Operation::set_post(Collection::Pin, post.clone(), Value::On);
    assert_eq!(refused(host.try_ask(1, "i", pin)), ErrorCode::NotAuthor, "somebody else's post");
    assert_eq!(host.posts(1, Timeline::Marked(Collection::Bookmark))[0].details.likes, 2);
    assert_eq!(host.texts(3, Timeline::Marked(Collection::Bookmark)), [""; 0]);
    host.set(3, Collection::Like, &post, Value::Off);
    assert_eq!(host.posts(2, Timeline::Home)[0].details.likes, 1);
}
