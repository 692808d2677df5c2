//! Imported posts, which keep their original time.
//!
//! The entry of such a post has the timestamp of the import, so logs and cursors advance as usual. Its effect has the
//! original time, which orders it in every list, is its id in the API, and decides when retention removes it.

use std::iter::successors;

use crate::replica::keys;
use crate::replica::payload::Carrier;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::context::{Context, bad_request};
use crate::social::tables::calendar;
use crate::social::tables::lists::Source;
use crate::social::tables::topic::Topic;
use crate::social::tables::{backdated, posts};
use gaggle_base::error::Refusal;
use gaggle_base::id::Origin;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::posts::post::Post;

/// The start of 1990. The API takes much smaller ids for dates in Mastodon's format.
const EARLIEST: Hlc = Hlc::at(Wall(631_152_000_000_000));
/// The microseconds that are tried for one original time.
const ATTEMPTS_MAX: usize = 256;

/// The entry that a post is about to become.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NextEntry {
    pub hlc: Hlc,
    pub origin: Origin,
    /// Posts before this timestamp are not kept.
    pub trim: Hlc,
}

/// Turns the requested time of a post into a timestamp that no other post or boost has. It is in this host's lane, so no
/// other host can choose it.
///
/// An operator's import loses no post: one whose time cannot be kept gets that of the import.
pub(crate) fn place(cx: Context<'_>, entry: NextEntry, post: &mut Post) -> Result<(), Refusal> {
    let Some(requested) = post.extension.created else { return Ok(()) };
    let found = free_timestamp(cx.rows, entry, requested.wall());
    if cx.is_remote() {
        // A thread lists each reply after its parent.
        let parent = post.reply_to.as_ref().and_then(|parent| posts::find(cx.rows, parent));
        post.extension.created = found.ok().filter(|found| parent.is_none_or(|(at, _)| at.hlc < *found));
        return Ok(());
    }
    if cx.is_import() {
        post.extension.created = found.ok();
        return Ok(());
    }
    if post.reply_to.as_ref().is_some_and(|parent| parent.author != cx.user) {
        return Err(bad_request("an imported post can only reply to your own posts"));
    }
    post.extension.created = Some(found.map_err(bad_request)?);
    Ok(())
}

/// An unused timestamp for an original time. Writes of one microsecond keep the order in which they are imported.
pub(crate) fn free_timestamp(rows: &dyn Rows, entry: NextEntry, time: Wall) -> Result<Hlc, &'static str> {
    let lists =
        [Source::POSTS.place(), Source::all(Topic::Boosts).place(), (Table::Topics, backdated::PREFIX.to_vec())];
    // The last timestamp in use from this one to the end of its microsecond.
    let last_used = |hlc: Hlc| {
        let end = Hlc(Hlc::at(hlc.wall()).0.saturating_add(Hlc::at(Wall(1)).0));
        let mut last = None;
        for (table, list) in &lists {
            let [from, to] = [hlc, end].map(|bound| [&list[..], &keys::timestamp_of(bound)].concat());
            rows.descend(*table, &from, &to, &mut |key, _| {
                last = last.max(key.get(list.len()..list.len() + keys::TIMESTAMP).and_then(keys::parse_timestamp));
                Walk::Stop
            });
        }
        last.map(|at| at.hlc)
    };
    let after = |hlc: Hlc| hlc.tick_at(time, entry.origin);
    let attempts = successors(Some(after(calendar::load(rows).floor(time))), |hlc| last_used(*hlc).map(after))
        .take(ATTEMPTS_MAX + 1);
    match attempts.enumerate().last().and_then(|(attempt, hlc)| (attempt < ATTEMPTS_MAX).then_some(hlc)) {
        None => Err("too many posts have exactly its date"),
        Some(hlc) if hlc < EARLIEST => Err("its date is before 1990"),
        Some(hlc) if hlc >= entry.hlc => Err("its date is in the future"),
        Some(hlc) if hlc < entry.trim => Err("it is older than the posts that this site keeps"),
        Some(hlc) => Ok(hlc),
    }
}

/// What these earlier entries may hold, if they were this post: each may have kept its time or not.
pub(crate) fn as_stored(post: Post, entries: &[Carrier]) -> impl Iterator<Item = Post> {
    let times = entries.iter().map(|entry| Some(entry.hlc));
    [None].into_iter().chain(times).map(move |created| {
        let mut post = post.clone();
        post.extension.created = created;
        post
    })
}
