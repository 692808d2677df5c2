//! Pages of a timeline, each post with the cursor after it.
//!
//! A post's cursor is a vector that holds the items up to it and none of the later ones. From the end of the timeline
//! backwards, each item lowers the cursor below every entry that carries its request. That is exact, because within an
//! origin sequence numbers and timestamps rise together. In one case a cursor repeats an item, but it never skips one:
//! if two hosts accepted a post and only the later entry is visible yet, the cursor cannot hold the earlier one.
//! Imported and repaired posts are in pages by time, and after a cursor by their [arrival](super::arrivals).

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use super::arrivals::{Arrivals, Repaired};
use super::sources::Sources;
use crate::replica::log;
use crate::social::tables::item::Item;
use crate::social::tables::lists::Stretch;
use crate::social::tables::view::View;
use crate::social::timelines::repair_notices;
use crate::social::viewer::Reader;
use gaggle_base::convert::to_usize;
use gaggle_base::id::{Origin, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::requests::query::PostsQuery;
use gaggle_protocol::model::requests::response::{PostView, QueryResponse};
use gaggle_protocol::model::tagged::PAGE_RESERVED_MAX;

/// Items after a page that are scanned for one of each origin.
const LATER_ITEMS: usize = 256;

/// The most bytes that a post takes in a response, with this much content and a cursor of so many origins.
pub(crate) fn item_bytes(content: usize, origins: usize) -> usize {
    content + 512 + origins * 40
}

/// What one response can still take.
pub(crate) struct Capacity {
    posts: usize,
    bytes: usize,
}

impl Capacity {
    pub(crate) fn new(limit: u32) -> Self {
        Self { posts: to_usize(limit.min(limits::ANSWER_POSTS_MAX)), bytes: limits::ANSWER_BYTES_MAX }
    }

    /// Reserves space for a post with a cursor of so many origins, if there is enough.
    pub(crate) fn takes(&mut self, post: &PostView, origins: usize) -> bool {
        let bytes = item_bytes(post.content_bytes(), origins);
        let fits = self.posts > 0 && self.bytes >= bytes;
        if fits {
            self.posts -= 1;
            self.bytes -= bytes;
        }
        fits
    }
}

/// The first `limit` posts after a timestamp.
pub(super) fn first_after(reader: &mut Reader<'_>, sources: &Sources<'_>, after: Hlc, limit: u32) -> QueryResponse {
    let view = reader.viewer.view;
    let mut scanned = 0;
    let mut last = after;
    let stretch = Stretch::rising(Hlc(after.0.saturating_add(1)));
    let items = sources.items(view, stretch, to_usize(limit)).take(limits::ANSWER_EFFECTS_MAX);
    let posts = items.filter_map(|item| {
        scanned += 1;
        last = item.timestamp.hlc;
        reader.read(&item)
    });
    // Bots may take a short page for the last one, so 500 ordinary posts must always fit.
    let mut capacity =
        Capacity { bytes: limits::FRAME_BYTES_MAX - limits::ANSWER_BYTES_MAX / 2, ..Capacity::new(limit) };
    let mut more = false;
    let posts = Vec::from_iter(posts.take(capacity.posts).take_while(|post| {
        more = !capacity.takes(post, 0);
        !more
    }));
    if scanned == limits::ANSWER_EFFECTS_MAX && posts.is_empty() {
        return QueryResponse::OnlyHidden { upto: last };
    }
    QueryResponse::new_posts(posts, more || scanned == limits::ANSWER_EFFECTS_MAX, view.upto.clone())
}

/// The newest `limit` posts before a timestamp.
pub(super) fn newest(
    reader: &mut Reader<'_>,
    sources: &Sources<'_>,
    &PostsQuery { before, limit, floor, .. }: &PostsQuery,
) -> QueryResponse {
    let view = reader.viewer.view;
    let mut cursor = view.upto.clone();
    if before.and(floor).is_some() {
        cursor = VersionVector::new();
    } else if let Some(before) = before {
        // Earlier pages have delivered the items from there on.
        let later = sources.rising(view, before.hlc).filter(|item| item.timestamp >= before);
        let later = later.take(limits::ANSWER_EFFECTS_MAX).filter(|item| reader.viewer.may_know_item(item));
        let later = later.filter(|item| !item.is_imported(view.rows));
        lower_below(view, later, &VersionVector::new(), &mut cursor);
    }
    let stretch = Stretch { from: floor.unwrap_or_default(), ..Stretch::newest(before) };
    let items = sources.items(view, stretch, to_usize(limit)).take(reader.items_max());
    newest_of(reader, items, cursor, limit)
}

/// The first `limit` posts of items that come newest first. `cursor` is that of the response.
pub(crate) fn newest_of(
    reader: &mut Reader<'_>,
    items: impl Iterator<Item = Item>,
    cursor: VersionVector,
    limit: u32,
) -> QueryResponse {
    let origins = reader.viewer.view.upto.len();
    let mut capacity = Capacity::new(limit);
    let mut more = false;
    let mut posts = Vec::with_capacity(to_usize(limit).min(PAGE_RESERVED_MAX));
    let mut below = cursor.clone();
    let mut scanned = 0;
    let mut last = Hlc::ZERO;
    let readable = items.take(limits::ANSWER_EFFECTS_MAX).filter_map(|item| {
        scanned += 1;
        last = item.timestamp.hlc;
        reader.read(&item).map(|post| (item, post))
    });
    for (item, mut post) in readable.take(to_usize(limit)) {
        more = !capacity.takes(&post, origins);
        if more {
            break;
        }
        post.cursor = below.clone();
        posts.push(post);
        item.lower(&mut below);
    }
    if scanned == limits::ANSWER_EFFECTS_MAX && posts.is_empty() {
        return QueryResponse::OnlyHidden { upto: last };
    }
    more |= scanned == limits::ANSWER_EFFECTS_MAX;
    posts.reverse();
    QueryResponse::new_posts(posts, more, cursor)
}

/// As many of these items' posts as fit in one response, sorted by timestamp. There is no next page, so long cursors are
/// left empty rather than displace posts. An empty cursor skips nothing.
pub(crate) fn first_that_fit(reader: &mut Reader<'_>, items: impl Iterator<Item = Item>, limit: u32) -> QueryResponse {
    let upto = reader.viewer.view.upto;
    // Forty of the longest posts must fit. With their cursors, that is still well within a frame.
    let mut capacity = Capacity { bytes: 2 * limits::ANSWER_BYTES_MAX, ..Capacity::new(limit) };
    let mut more = false;
    let mut page: Vec<(Item, PostView)> = Vec::new();
    for (item, post) in items.filter_map(|item| reader.read(&item).map(|post| (item, post))) {
        more = !capacity.takes(&post, 0);
        if more {
            break;
        }
        page.push((item, post));
    }
    page.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
    let has_space = page.len() * item_bytes(0, upto.len()) <= limits::ANSWER_BYTES_MAX;
    let mut below = if has_space { upto.clone() } else { VersionVector::new() };
    for (item, post) in page.iter_mut().rev() {
        post.cursor = below.clone();
        item.lower(&mut below);
    }
    QueryResponse::new_posts(page.into_iter().map(|(_, post)| post).collect(), more, upto.clone())
}

/// Lowers a cursor below these items, which come oldest first and belong to other pages. `held` holds none of them.
fn lower_below(view: View<'_>, later: impl Iterator<Item = Item>, held: &VersionVector, cursor: &mut VersionVector) {
    let mut later = later.peekable();
    let Some(first) = later.peek().map(|first| first.timestamp.hlc) else { return };
    // Only the first item of an origin can lower the cursor.
    let has_later = |origin: &Origin| log::last_hlc(view.rows, *origin).is_none_or(|last| last >= first);
    let new = view.upto.iter().filter(|(origin, seq)| held.get(*origin) < *seq).map(|(origin, _)| origin);
    let mut left: BTreeSet<Origin> = new.filter(has_later).collect();
    for scanned in 0..limits::ANSWER_EFFECTS_MAX {
        if scanned == LATER_ITEMS {
            // These origins have little or nothing in the lists. Their logs give the position too, unless they are truncated.
            left.retain(|origin| {
                let before = log::held_before(view.rows, *origin, view.upto.get(*origin), first);
                before.is_none_or(|before| {
                    cursor.set(*origin, cursor.get(*origin).min(before.max(held.get(*origin))));
                    false
                })
            });
        }
        let Some(item) = later.next().filter(|_| !left.is_empty()) else { return };
        item.lower(cursor);
        left.remove(&item.timestamp.origin);
    }
}

/// The first posts after a cursor, by timestamp.
pub(super) fn after_cursor(
    reader: &mut Reader<'_>,
    sources: &Sources<'_>,
    since: &VersionVector,
    query: &PostsQuery,
) -> QueryResponse {
    let viewer = reader.viewer;
    let view = reader.viewer.view;
    let new = sources.rising(view, repair_notices::first_clock_after(view, since));
    let is_new = |item: &Item| !item.entries.any_in(since, item.timestamp.origin) && viewer.may_know_item(item);
    let is_in_time = |item: &&Item| query.before.is_none_or(|before| item.timestamp < before);
    let repaired = Repaired::after(view, since);
    let mut arrivals =
        Arrivals::new(view, sources, since, &repaired, |item| viewer.may_know_item(item) && is_in_time(&item));
    let upto = arrivals.upto.clone();
    let new = new.filter(|item| is_new(item) && item.entries.any_in(&upto, item.timestamp.origin));
    let mut new = new.filter(|item| repaired.notice(item).is_none() && !item.is_imported(view.rows)).peekable();
    let mut capacity = Capacity::new(query.limit);
    let mut more = false;
    let mut passed = Vec::new();
    let mut count = 0;
    while count < query.limit
        && let next = new.peek().filter(is_in_time)
        && let Some(item) = arrivals.before(next).or(next)
    {
        let post = reader.read(item);
        if let Some(post) = &post {
            more = !capacity.takes(post, view.upto.len() + since.len());
            if more {
                break;
            }
            count += 1;
        }
        passed.extend(arrivals.take_before(next).or_else(|| new.next()).map(|item| (item, post)));
    }
    more |= count < query.limit && upto != *view.upto;
    let mut cursor = arrivals.cursor();
    cursor.merge(since);
    lower_below(view, new, since, &mut cursor);
    let reached = cursor.clone();
    let mut posts = Vec::new();
    for (item, post) in passed.into_iter().rev() {
        if let Some(mut post) = post {
            post.cursor = cursor.clone();
            posts.push(post);
        }
        repaired.lower(&item, &mut cursor);
    }
    posts.reverse();
    QueryResponse::new_posts(posts, more, reached)
}
