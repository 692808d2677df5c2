//! Likes, boosts, bookmarks and pins. `posts::publish::check_toggle` says which posts allow them.

#[cfg(test)]
mod tests;

use crate::social::declaration::prelude::*;
use crate::social::tables::{boosts, remote};
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::users::preferences::WebVisibility;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Like, Post, Toggle, Owner(ANY), Public, WithOwner)
        .verb("like", "liked")
        .flags(&[SetByActivities, CountedWhileActive])
        .topics(like_topics)
        .counts(|keys, write| count(keys, write, Count::Likes)),
    declare(Collection::Boost, Post, Toggle, Owner(ANY), Public, WithOwner)
        .verb("boost", "boosted")
        .flags(&[SetByActivities, CountedWhileActive])
        .topics(boost_topics)
        .counts(|keys, write| count(keys, write, Count::Boosts)),
    declare(Collection::BoostVisibility, Post, Text(10), Owner(ANY), Private, WithOwner)
        .verb("boost", "boosted")
        .flags(&[Incidental, NoText]),
    declare(Collection::Bookmark, Post, Toggle, Owner(ANY), Private, WithOwner).verb("bookmark", "bookmarked"),
    declare(Collection::Pin, OwnPost, Toggle, Owner(ANY), Public, WithOwner).verb("pin", "pinned"),
];

fn like_topics(owner: UserId, record: &Record) -> Vec<Topic> {
    let (RecordKey::Post(post), Value::On) = (&record.key, &record.value) else { return Vec::new() };
    [Topic::Marked(owner, Collection::Like)].into_iter().chain(Topic::notifying(post.author, owner)).collect()
}

fn boost_topics(owner: UserId, record: &Record) -> Vec<Topic> {
    let (RecordKey::Post(post), Value::On) = (&record.key, &record.value) else { return vec![Topic::Revisions] };
    [Topic::By(owner), Topic::Boosts].into_iter().chain(Topic::notifying(post.author, owner)).collect()
}

fn count(keys: &mut Keys, write: LastWrite<'_>, count: Count) {
    let (key @ RecordKey::Post(post), Value::On) = (&write.record.key, &write.record.value) else { return };
    let listed = Index::Owners(write.record.collection, key).dated(write.since().hlc, write.owner);
    let is_hidden = write.is_hidden();
    let is_boost = count == Count::Boosts;
    let chosen = is_boost.then(|| boosts::visibility(write.rows, write.owner, key)).flatten();
    let is_excluded = is_hidden || chosen.is_some_and(Visibility::is_restricted);
    keys.push_unless([Index::Post(post).count(count)], || is_excluded);
    keys.push_unless([listed], || is_hidden);
    if is_boost && !is_excluded {
        let veiled = veiled_count(remote::web_visibility(write.rows, write.owner), chosen);
        keys.actual.extend(veiled.map(|count| Index::Post(post).count(count)));
    }
}

/// The count of the boosts that are hidden from visitors, if a boost with this visibility of its own belongs to one.
fn veiled_count(shown: WebVisibility, chosen: Option<Visibility>) -> Option<Count> {
    match (shown, chosen) {
        (WebVisibility::None, _) | (WebVisibility::Public, Some(Visibility::Unlisted)) => Some(Count::VeiledBoosts),
        (WebVisibility::Public, None) => Some(Count::VeiledBoostsIfUnlisted),
        (WebVisibility::Public | WebVisibility::Unlisted, _) => None,
    }
}
