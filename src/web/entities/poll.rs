//! The `Poll` entity. A poll has the id of its status.

use serde_json::{Value, json};

use crate::entities::{dates, emoji, remote};
use crate::ids;
use gaggle_base::time::Hlc;
use gaggle_client::v2::remote::ENDLESS_POLL_SECONDS;
use gaggle_client::v2::{PostView, SitePictures};

/// The poll of a post. As in Mastodon, its author counts as having voted, so that apps show the results.
pub fn of_post(post: &PostView, site: &SitePictures, base: &str) -> Option<Value> {
    let view = post.details.poll.as_deref()?;
    let option = |(index, title): (usize, &String)| json!({"title": title, "votes_count": view.counts.as_ref().and_then(|counts| counts.get(index))});
    let emojis = match post.details.remote() {
        Some(content) => remote::emojis(&content.emojis, &post.post_id().slug(), base),
        None => emoji::used_in(view.poll.options.iter().map(String::as_str), site, base),
    };
    Some(json!({
        "id": ids::of_timestamp(post.details.created),
        "expires_at": (view.poll.seconds != ENDLESS_POLL_SECONDS).then(|| dates::time(Hlc::at(view.ends))),
        "expired": view.has_ended(dates::now()),
        "multiple": view.poll.multiple,
        "votes_count": view.votes,
        "voters_count": view.voters,
        "options": view.poll.options.iter().enumerate().map(option).collect::<Vec<_>>(),
        "emojis": emojis,
        "voted": view.is_own || !view.own_choices.is_empty(),
        "own_votes": view.own_choices,
    }))
}
