//! The retention of remote posts.

use super::*;
use crate::social::tables::remote;

/// Lets two days pass, and expires what is older than one.
pub(super) fn expire(host: &mut Host) {
    host.wall.0 += 2 * DAY;
    expire_before(host, Wall(host.wall.0 - DAY));
}

pub(super) fn expire_before(host: &mut Host, before: Wall) {
    let mut from = Some(Hlc::ZERO);
    while let Some(start) = from {
        from = host.perform(operator_key(), Action::ExpireRemote(start, Hlc::at(before))).unwrap().outcome.next;
    }
}

#[test]
fn only_remote_posts_that_concern_nobody_here_expire() {
    let mut host = connected();
    let own = host.publish(ANN, NewPost::new(text("own")));
    (0..=limits::REMOTE_POSTS_SCANNED).for_each(|number| _ = host.store(EVE, &format!("n{number}"), |_| {}));
    let [liked, saved, answered, pinned, removed, liked_elsewhere] =
        ["liked", "saved", "answered", "pinned", "removed", "elsewhere"].map(|path| host.store(EVE, path, |_| {}));
    host.store(EVE, "mention", |draft| draft.mentions = vec![user(BOB)]);
    host.store(EVE, "reply", |draft| draft.parent = Some(own));
    host.run(ANN, mark(Collection::Like, &liked));
    host.run(BOB, mark(Collection::Bookmark, &saved));
    host.publish(CAT, reply(&answered, Visibility::Direct, "hello"));
    host.receive(EVE, Received::Pins(vec![pinned]));
    host.receive(FAY, Received::Toggle(FAY.url("like"), Toggle::Like(liked_elsewhere)));
    host.run_as_operator(mark(Collection::Remove, &removed));
    expire(&mut host);
    // The removed post must not return when it is fetched again.
    host.store(EVE, "removed", |_| {});
    let mut left = host.sees(ANN, Timeline::Public);
    left.sort();
    assert_eq!(left, ["answered", "liked", "mention", "own", "pinned", "reply", "saved"]);
}

#[test]
fn an_expired_post_loses_its_parts_and_can_return_unless_it_was_deleted() {
    let mut host = connected();
    let content = EVE.content("1", &"x".repeat(20_000));
    let first = host.store_with(EVE, EVE.note("1", "long"), &content);
    let parts = remote::parts_of(&host.rows, &first);
    expire(&mut host);
    let value = |key: &UserId| remote::value(&host.rows, EVE.id(), Collection::RemotePart, &RecordKey::Id(*key));
    assert!(!parts.is_empty() && parts.iter().all(|key| value(key) == Value::Off));
    assert_eq!(host.lookup(&content.uri), None);
    let second = host.store_with(EVE, EVE.note("1", "long"), &content);
    assert_eq!(second, first);
    assert_eq!(host.view(ANN, &second).unwrap().details.remote(), Some(&content));
    expire(&mut host);
    host.receive(EVE, Received::Delete(content.uri.clone()));
    host.receive(EVE, Received::Post(Box::new(EVE.note("1", "long"))));
    assert_eq!(host.lookup(&content.uri), None);
}

#[test]
fn a_post_stays_while_it_has_a_reply_or_a_recent_boost() {
    let mut host = connected();
    let [root, boosted] = ["root", "boosted"].map(|path| host.store(EVE, path, |_| {}));
    let middle = host.store(FAY, "middle", |draft| draft.parent = Some(root));
    let leaf = host.store(EVE, "leaf", |draft| draft.parent = Some(middle));
    host.run(ANN, mark(Collection::Like, &leaf));
    host.wall.0 += 2 * DAY;
    host.receive(FAY, Received::Toggle(FAY.url("boost"), Toggle::Boost(boosted)));
    (0..3).for_each(|_| expire_before(&mut host, Wall(NOW + DAY)));
    assert_eq!(host.sees(ANN, Timeline::Remote), ["root", "boosted", "middle", "leaf"]);
    host.run(ANN, Operation::set_post(Collection::Like, leaf, Value::Off));
    (0..3).for_each(|_| expire(&mut host));
    assert_eq!(host.sees(ANN, Timeline::Remote), [""; 0]);
}

#[test]
fn the_retention_of_an_old_post_counts_from_its_fetch() {
    let mut host = connected();
    let post = host.store(EVE, "old", |draft| draft.backdated = Some(Wall(NOW - 100 * DAY)));
    assert_eq!(host.view(ANN, &post).unwrap().details.created.wall().0 / DAY, NOW / DAY - 100);
    expire_before(&mut host, Wall(NOW - DAY));
    assert!(host.view(ANN, &post).is_some());
    expire(&mut host);
    assert!(host.view(ANN, &post).is_none());
}

#[test]
fn a_host_that_is_cut_off_does_not_expire_what_the_other_side_touches() {
    let mut host = connected();
    let post = host.store(EVE, "1", |_| {});
    let mut other = current("b", Some(&host));
    other.run(ANN, mark(Collection::Bookmark, &post));
    host.rules.is_cut_off = true;
    expire(&mut host);
    merge(&mut host, &mut other);
    assert!(host.view(ANN, &post).is_some());
}
