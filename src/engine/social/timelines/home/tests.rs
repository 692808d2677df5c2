//! Which posts, replies and boosts the home timeline includes.

use crate::service::testing::host::user;
use crate::service::testing::public_site::three_users;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Timeline;

#[test]
fn home_includes_posts_with_followed_hashtags() {
    let mut host = three_users();
    host.say(3, "before #news", None);
    host.follow_tag(1, Value::On);
    host.say(3, "of a stranger #News", None);
    host.say(2, "of one who is joined #news", None);
    assert_eq!(host.texts(1, Timeline::Home), ["of a stranger #News", "of one who is joined #news"]);
    host.ask(1, Operation::set_account(Collection::Mute, "carl", Value::On));
    assert_eq!(host.texts(1, Timeline::Home), ["of one who is joined #news"]);
    host.follow_tag(1, Value::Off);
    assert_eq!(host.texts(1, Timeline::Home), ["of one who is joined #news"]);
}

#[test]
fn home_includes_boosts_and_omits_replies_to_unfollowed_accounts() {
    let mut host = three_users();
    let unfollowed = host.say(3, "of a stranger", None);
    let own = host.say(1, "mine", None);
    host.say(2, "to a stranger", Some(&unfollowed));
    host.say(2, "to me", Some(&own));
    assert_eq!(host.texts(1, Timeline::Home), ["mine", "to me"]);
    host.set(2, Collection::Boost, &unfollowed, Value::On);
    let timeline = host.posts(1, Timeline::Home);
    assert_eq!(timeline.last().map(|post| (&*post.text, &*post.author)), Some(("of a stranger", "carl")));
    assert_eq!(timeline.last().unwrap().details.boosted_by.as_deref(), Some("bob"));
    assert_eq!(host.texts(1, Timeline::By("bob".into())), ["to a stranger", "to me"]);
    host.set(2, Collection::Boost, &unfollowed, Value::Off);
    assert_eq!(host.texts(1, Timeline::Home), ["mine", "to me"]);
    host.ask(1, Operation::set_account(Collection::Mute, "bob", Value::On));
    assert_eq!(host.texts(1, Timeline::Home), ["mine"]);
    assert_eq!(host.texts(1, Timeline::Public), ["of a stranger", "mine"]);
}

#[test]
fn home_omits_a_boost_soon_after_the_post_or_another_boost() {
    let mut host = three_users();
    host.join(1, "carl");
    let own = host.say(1, "mine", None);
    let joined = host.say(2, "of bob", None);
    let unfollowed = PostId { author: user(4), request: "far".parse().unwrap() };
    host.register(4, "dora");
    host.try_ask(4, "far", Operation::post("of a stranger".parse().unwrap())).unwrap();
    for (who, post) in [(1, &own), (2, &own), (3, &joined), (2, &unfollowed), (3, &unfollowed)] {
        host.set(who, Collection::Boost, post, Value::On);
    }
    assert_eq!(host.texts(1, Timeline::Home), ["mine", "of bob", "of a stranger"]);
    let first = host.posts(1, Timeline::Home).pop().unwrap();
    assert_eq!(first.details.boosted_by.as_deref(), Some("bob"));
    // Much later it is worth showing again.
    host.set(3, Collection::Boost, &joined, Value::Off);
    host.wall.0 += gaggle_base::time::micros(limits::BOOST_APART);
    host.set(3, Collection::Boost, &joined, Value::On);
    assert_eq!(host.texts(1, Timeline::Home), ["mine", "of bob", "of a stranger", "of bob"]);
}
