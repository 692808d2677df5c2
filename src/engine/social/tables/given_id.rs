//! Which of its timestamps apps know a post by.
//!
//! A post that two hosts have accepted has two entries. The merge places it at the earlier one, but its author was given
//! the timestamp of the attempt that was *acknowledged*, which is usually the last. So readers get that one as the post's
//! id, and all of them still resolve. This is derived at each read from the request's entries and their
//! [`PostAttempt`](Collection::PostAttempt) records, so it needs no merge rule and is the same at every host.
//!
//! Earlier releases showed every post under its first timestamp, and their posts keep that id. One further record per author
//! says from when on the last attempt with a key counts.

use crate::replica::payload::Carrier;
use crate::replica::rows::Rows;
use crate::social::tables::{posts, records};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::act::{Attempt, KEYED_PREFIX};

/// The id of a post among all of its stored entries.
pub(crate) fn of(rows: &dyn Rows, post: &PostId) -> Option<Hlc> {
    among(rows, post, &posts::request(rows, post)?.entries)
}

/// The id of a post that has these entries, the earliest first.
pub(crate) fn among(rows: &dyn Rows, post: &PostId, entries: &[Carrier]) -> Option<Hlc> {
    let first = entries.first()?.hlc;
    if entries.len() == 1 {
        return Some(first);
    }
    let marks = records::history(rows, post.author, Collection::PostAttempt, &RecordKey::Post(post.clone()));
    let attempt = |entry: &Carrier| {
        marks.iter().rfind(|(at, _)| at.origin == entry.origin).and_then(|(_, value)| value.get()).unwrap_or_default()
    };
    // An app that retries with its key has had no response, and no gateway knows that it is a retry.
    let keyed_since = is_keyed(post).then(|| keyed_since(rows, post.author)).flatten();
    let rank = |entry: &Carrier| match attempt(entry) {
        // A stalled host may give the abandoned attempt a slightly later timestamp.
        Attempt::Resend => Some(Wall(entry.hlc.wall().0.saturating_add(micros(limits::POST_RESEND_LEAD)))),
        Attempt::First => keyed_since.filter(|since| *since <= entry.hlc).map(|_| entry.hlc.wall()),
        Attempt::Recovery => None,
    };
    let last = entries.iter().filter_map(|entry| Some((rank(entry)?, entry.hlc))).max();
    Some(last.map_or(first, |(_, id)| id))
}

/// The key of the record that must precede the entry of this attempt, if any.
pub(crate) fn mark_key(rows: &dyn Rows, post: PostId, attempt: Attempt) -> Option<RecordKey> {
    match attempt {
        Attempt::Resend | Attempt::Recovery => Some(RecordKey::Post(post)),
        Attempt::First if is_keyed(&post) && keyed_since(rows, post.author).is_none() => since_key(post.author),
        Attempt::First => None,
    }
}

fn is_keyed(post: &PostId) -> bool {
    post.request.as_str().starts_with(KEYED_PREFIX)
}

/// When an author first sent a post with a key as an act.
fn keyed_since(rows: &dyn Rows, author: UserId) -> Option<Hlc> {
    records::history(rows, author, Collection::PostAttempt, &since_key(author)?).first().map(|(at, _)| at.hlc)
}

fn since_key(author: UserId) -> Option<RecordKey> {
    Some(RecordKey::Post(PostId { author, request: KEYED_PREFIX.parse().ok()? }))
}
