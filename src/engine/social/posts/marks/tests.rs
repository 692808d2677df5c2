//! Likes, bookmarks and pins.

use crate::service::admission::WriteOp;
use crate::service::query::PostList;
use crate::service::set::{Setting, Value};
use crate::service::testing::host::refused;
use crate::service::testing::v1::three_users;
use gaggle_base::error::ErrorCode;

#[test]
fn likes_are_counted_and_bookmarks_are_kept() {
    let mut host = three_users();
    let post = host.say(2, "hello", None);
    host.set(1, Setting::Like, &post, Value::On);
    host.set(3, Setting::Like, &post, Value::On);
    host.set(1, Setting::Bookmark, &post, Value::On);
    let again = WriteOp::set_post(Setting::Like, post.clone(), Value::On);
    assert_eq!(refused(host.try_ask(1, "i", again)), ErrorCode::AlreadyJoined);
    let pin = WriteOp::set_post(Setting::Pin, post.clone(), Value::On);
    assert_eq!(refused(host.try_ask(1, "i", pin)), ErrorCode::NotAuthor, "somebody else's post");
    assert_eq!(host.posts(1, PostList::Marked(Setting::Bookmark))[0].details.likes, 2);
    assert_eq!(host.texts(3, PostList::Marked(Setting::Bookmark)), [""; 0]);
    host.set(3, Setting::Like, &post, Value::Off);
    assert_eq!(host.posts(2, PostList::Home)[0].details.likes, 1);
}
