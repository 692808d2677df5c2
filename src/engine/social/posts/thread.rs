//! Threads: a post with its ancestors and all replies to them.
//!
//! A thread ends at a post outside the viewer's audience. Posts beyond it would reveal that it exists. It continues across a
//! deleted post, whose delete records what it replied to.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::replica::keys::{self, Timestamp};
use crate::replica::rows::Table;
use crate::social::moderation::Hidden;
use crate::social::tables::by_time;
use crate::social::tables::derived::Derived;
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::names;
use crate::social::tables::posts::PostRow;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::timelines;
use crate::social::viewer::{Filter, Interests, Reader, Viewer};
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::post_selection::Omitted;
use gaggle_protocol::model::requests::query::PostsQuery;
use gaggle_protocol::model::requests::response::{PostView, QueryResponse};

/// After so many replies beyond their authors' shares, the index by author is cheaper than scanning on.
const SKIPS_WITH_INDEX: usize = 32;

/// So many posts above and below the opened one come first, so that a reader can move on through a thread of long posts.
const NEAREST: usize = 8;

/// The thread of a post, the oldest first. If it does not fit, the nearest ancestors come first and then authors take
/// turns, so that nobody fills a thread alone. Accounts that the viewer hides take no space.
pub(crate) fn read(viewer: &Viewer<'_>, post: &PostId, limit: u32) -> Result<QueryResponse, Refusal> {
    read_below(viewer, post, usize::MAX, limit)
}

/// [`read`] for the post with a timestamp, without the other replies to its ancestors.
pub(crate) fn context(viewer: &Viewer<'_>, at: Hlc, query: &PostsQuery) -> Result<QueryResponse, Refusal> {
    let view = viewer.view;
    let read = || {
        let item = by_time::items_at(view, at).into_iter().find(|item| item.kind == Kind::Post)?;
        let row = item.row(view.rows)?;
        let row = PostRow::decode(&row)?;
        let post = PostId { author: item.user, request: row.cause.request.clone() };
        if !query.selection().omits(Omitted::LonePost) || !is_lone(view, &post, &row) {
            return read_below(viewer, &post, 1, query.limit).ok();
        }
        let is_readable = viewer.may_read(post.author, None)
            && viewer.admits(post.author, row.presentation.as_deref(), row.extension.members_only)
            && !Hidden::new(view.rows).has_post(&post);
        is_readable.then(|| QueryResponse::new_posts(Vec::new(), false, view.upto.clone()))
    };
    // The other error would name the id of a post that the viewer may not know.
    read().ok_or_else(timelines::no_such_post)
}

/// Whether a post is local and unrestricted, and has neither a parent nor replies.
fn is_lone(view: View<'_>, post: &PostId, row: &PostRow<'_>) -> bool {
    let is_empty = |list: Topic| {
        let list = list.key();
        !view.rows.has_any(Table::Topics, &list, &keys::end(&list))
    };
    row.reply_to.is_none()
        && row.extension.restriction.is_none()
        && !row.extension.is_remote()
        && is_empty(Topic::RepliesTo(post.clone()))
        && is_empty(Topic::DeletedReplies(post.clone()))
}

/// A post and its ancestors, with the replies to the first `expanded` of those.
fn read_below(viewer: &Viewer<'_>, post: &PostId, expanded: usize, limit: u32) -> Result<QueryResponse, Refusal> {
    viewer.check_readable(post)?;
    let view = viewer.view;
    let ids: Vec<PostId> = viewer.with_ancestors(post).collect();
    let interests = Interests::new(view, viewer.user);
    let hidden = Hidden::new(view.rows);
    let mut blockers = Blockers::new(viewer, ids.last().unwrap_or(post).author);
    let parents_above = ids.iter().skip(1).map(Some).chain([None]);
    let wanted = ids.iter().zip(parents_above).filter_map(|(id, parent)| {
        let item = view.post(id)?;
        let is_hidden = interests.hides(id.author) || parent.is_some_and(|parent| blockers.ban(parent, &item));
        (id == post || !is_hidden).then_some(item)
    });
    let above: BTreeSet<Item> = wanted.collect();
    let mut parents: BTreeMap<PostId, PostId> = ids.iter().cloned().zip(ids.iter().skip(1).cloned()).collect();
    let mut deleted_left = limits::THREAD_REPLIES_MAX;
    // Hidden posts are expanded too, because others may have replied to them. They come last: their authors may have
    // replied to themselves without end.
    let mut queue = VecDeque::from_iter(ids.into_iter().take(expanded));
    let mut last_queue = VecDeque::new();
    let mut turns = Turns { derived: Derived::open(view.rows), ..Turns::default() };
    let mut below = BTreeSet::new();
    while let Some(id) =
        queue.pop_front().or_else(|| last_queue.pop_front()).filter(|_| turns.taken < limits::ANSWER_EFFECTS_MAX)
    {
        let deletes = Merged::new(view, &[Source::all(Topic::DeletedReplies(id.clone()))], None);
        // Half of what is left, so that a flood leaves some for other posts.
        for deleted in deletes.take(deleted_left.div_ceil(2)).filter_map(|delete| delete.revised_post()) {
            deleted_left -= 1;
            if viewer.may_know_post(&deleted) && parents.insert(deleted.clone(), id.clone()).is_none() {
                queue.push_back(deleted);
            }
        }
        for (turn, reply) in replies(viewer, id.clone(), &above, &mut turns) {
            if !viewer.may_know_listed(&reply) {
                continue;
            }
            // The viewer has opened this author's post, or is in the audience of a restricted reply.
            let is_sought = reply.user == post.author || !reply.subject.is_empty();
            let is_hidden = interests.hides(reply.user)
                || hidden.has_account(reply.user)
                || blockers.ban(&id, &reply)
                || (!is_sought && interests.is_limited(reply.user));
            let reply_id = reply.cause(view.rows).map(|cause| PostId { author: reply.user, request: cause.request });
            parents.extend(reply_id.clone().map(|reply| (reply, id.clone())));
            if is_hidden {
                last_queue.extend(reply_id);
            } else {
                queue.extend(reply_id);
                below.insert((turn, reply));
            }
        }
    }
    let mut in_turn = Vec::from_iter(above.into_iter().rev());
    let farther = in_turn.split_off(in_turn.len().min(NEAREST));
    let mut replies = below.into_iter().map(|(_, reply)| reply);
    in_turn.extend(replies.by_ref().take(NEAREST));
    let in_turn = in_turn.into_iter().chain(farther).chain(replies);
    let mut response = timelines::first_that_fit(&mut Reader::new(viewer, Filter::Nothing), in_turn, limit);
    if let QueryResponse::Posts { posts, .. } = &mut response {
        bridge_gaps(posts, &parents);
    }
    Ok(response)
}

/// The members whose blocks of accounts take replies out of a thread for every reader: the author of its first post, and
/// that of a reply's parent. Another server's user does not decide what members read here.
struct Blockers<'a> {
    view: View<'a>,
    viewer: UserId,
    first: UserId,
    /// Whether each author is a member who has ever blocked. Few have, and the replies to the others need no lookup.
    has_blocked: BTreeMap<UserId, bool>,
}

impl<'a> Blockers<'a> {
    fn new(viewer: &Viewer<'a>, first: UserId) -> Self {
        Self { view: viewer.view, viewer: viewer.user, first, has_blocked: BTreeMap::new() }
    }

    fn ban(&mut self, parent: &PostId, reply: &Item) -> bool {
        // A restricted reply is no part of what others read, and a block must not cut it from its own conversation.
        // Whoever began the thread stays in it.
        if !reply.subject.is_empty() || [self.viewer, self.first].contains(&reply.user) {
            return false;
        }
        let view = self.view;
        [self.first, parent.author].into_iter().any(|author| {
            let has_blocked = || view.has_written(author, Collection::Block) && !names::is_remote(view.rows, author);
            *self.has_blocked.entry(author).or_insert_with(has_blocked)
                && view.value(author, Collection::Block, &RecordKey::Account(reply.user)) != Value::Off
        })
    }
}

/// Gives each post whose parent is missing from the list its nearest ancestor in it.
fn bridge_gaps(posts: &mut [PostView], parents: &BTreeMap<PostId, PostId>) {
    let listed: BTreeSet<PostId> = posts.iter().map(PostView::post_id).collect();
    for post in posts {
        let Some(missing) = parents.get(&post.post_id()).filter(|parent| !listed.contains(parent)) else { continue };
        let mut ancestors = std::iter::successors(Some(missing), |id| parents.get(id)).take(limits::THREAD_POSTS_MAX);
        post.details.nearest_ancestor = ancestors.find(|id| listed.contains(id)).cloned();
    }
}

/// How many replies of each author a thread has taken.
#[derive(Default)]
struct Turns<'a> {
    derived: Option<Derived<'a>>,
    of: BTreeMap<UserId, usize>,
    taken: usize,
    /// Replies beyond their author's share. They are counted separately, or one flood would use up the scan for everybody.
    skipped: usize,
}

impl Turns<'_> {
    /// The first replies that are within their authors' shares, each with its turn, and the timestamp of the last one
    /// scanned if there may be more. It uses half of the remaining skips, so that a flood leaves some for other replies.
    fn take(&mut self, replies: impl Iterator<Item = Item>) -> (Vec<(usize, Item)>, Option<Timestamp>) {
        let skips = limits::THREAD_PASSED_MAX.saturating_sub(self.skipped) / 2;
        let skipped_max = self.skipped + if self.derived.is_some() { skips.min(SKIPS_WITH_INDEX) } else { skips };
        let mut taken = Vec::new();
        for reply in replies {
            let at = reply.timestamp;
            taken.extend(self.next_of(reply.user).map(|turn| (turn, reply)));
            if taken.len() == limits::THREAD_REPLIES_MAX / 2 || self.skipped > skipped_max {
                return (taken, Some(at));
            }
        }
        (taken, None)
    }

    /// Takes an author's next turn, if that is within the author's share.
    fn next_of(&mut self, author: UserId) -> Option<usize> {
        let turn = self.of.entry(author).or_default();
        if *turn == limits::THREAD_AUTHOR_POSTS_MAX {
            self.skipped += 1;
            return None;
        }
        *turn += 1;
        self.taken += 1;
        Some(*turn)
    }

    /// Takes the replies between two timestamps from one author after another, so that no flood has to be scanned.
    fn take_by_author(
        &mut self,
        view: View<'_>,
        post: &PostId,
        between: [Timestamp; 2],
        known: &BTreeSet<Item>,
    ) -> Vec<(usize, Item)> {
        let Some(derived) = self.derived else { return Vec::new() };
        let list = Topic::RepliesTo(post.clone()).key();
        let mut taken = Vec::new();
        let mut waiting = VecDeque::new();
        let mut authors = derived.repliers(post).map(|author| (author, derived.replies_by(post, author, between)));
        while taken.len() < limits::THREAD_POSTS_MAX
            && let Some((author, mut replies)) = authors.next().or_else(|| waiting.pop_front())
        {
            let load = |at| {
                let key = keys::listed(&list, at, author);
                view.item(Table::Topics, &key, &view.rows.get(Table::Topics, &key)?)
                    .filter(|item| !known.contains(item))
            };
            if let Some(reply) = replies.find_map(load)
                && let Some(turn) = self.next_of(author)
            {
                taken.push((turn, reply));
                waiting.push_back((author, replies));
            }
        }
        taken
    }
}

/// The replies to a post that are not in `known`. Of very many, the newest, the oldest and some of each author.
fn replies(viewer: &Viewer<'_>, post: PostId, known: &BTreeSet<Item>, turns: &mut Turns<'_>) -> Vec<(usize, Item)> {
    let sources = [Source::all(Topic::RepliesTo(post.clone()))];
    let is_new = |reply: &Item| !known.contains(reply);
    let (mut replies, last) = turns.take(Merged::new(viewer.view, &sources, None).filter(is_new));
    if let Some(last) = last {
        let oldest = Merged::rising(viewer.view, &sources, Hlc::ZERO).take_while(|reply| reply.timestamp < last);
        let (oldest, first) = turns.take(oldest.filter(is_new));
        replies.extend(oldest);
        if let Some(first) = first {
            replies.extend(turns.take_by_author(viewer.view, &post, [first, last], known));
        }
    }
    replies
}
