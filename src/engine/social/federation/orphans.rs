//! Joins a remote reply to a parent that arrives after it.
//!
//! Until then the reply is listed under the hash of its parent's URI. The first host that holds both writes a revision of
//! the reply that sets only its parent, so threads, counts and expiry treat it like any other reply.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use super::reads;
use crate::replica::commit::Commit;
use crate::replica::fork::Conflict;
use crate::replica::rows::Rows;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{names, remote};
use crate::social::viewer::Viewer;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::federation::RemoteDraft;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Change, Post, PostId, Revision};
use gaggle_protocol::model::record::key_of;
use gaggle_protocol::model::requests::credentials::derived_id;

/// Connects a post that a gateway has stored, now or earlier, to its parent and its replies.
pub(crate) fn after_arrival(commit: &mut Commit<'_, Payload>, author: UserId, draft: &RemoteDraft) {
    if let Some(post) = remote::post_by_key(&commit.rows, draft.post.key).filter(|post| post.author == author) {
        connect(commit, &post, draft.parent.clone());
    }
}

/// Connects the posts that another host has sent, and removes them from the list.
pub(crate) fn after_merge(commit: &mut Commit<'_, Payload>, conflicts: &mut Vec<Conflict>) {
    conflicts.retain(|one| {
        let post = PostId { author: one.user, request: one.request.clone() };
        let is_post = posts::request(&commit.rows, &post).is_some();
        // During a snapshot this is left to the other hosts, which get this host's posts in turn.
        if is_post && commit.is_whole() {
            connect(commit, &post, None);
        }
        !is_post
    });
}

fn connect(commit: &mut Commit<'_, Payload>, id: &PostId, parent: Option<PostId>) {
    let Some((_, row)) = posts::find(&commit.rows, id) else { return };
    let Some(post) = PostRow::decode(&row) else { return };
    let rows = &commit.rows;
    let view = View::of_all(&commit.rows);
    let base = || remote::site_url(rows).unwrap_or_default();
    let awaited = || {
        // An edit from a host that had the parent does not say that it is missing.
        let may_lack_parent = post.is_orphan() || (post.reply_to.is_none() && post.cause.revised);
        let uri = may_lack_parent.then(|| remote::content(rows, id.author, &post))??.parent?;
        reads::lookup(view, &base(), &uri)?.into_post()
    };
    let parent = parent.or_else(awaited).filter(|_| post.reply_to.is_none());
    let remote = post.extension.federated.as_ref().and_then(|federated| federated.remote.as_ref());
    let key = remote.map_or_else(|| key_of(remote::local_post_uri(rows, &base(), id)), |remote| remote.key);
    let replies: Vec<PostId> = Merged::new(view, &[Source::all(Topic::Orphans(key))], None)
        .take(limits::LATE_REPLIES_MAX)
        .filter_map(|item| Some(PostId { author: item.user, request: item.cause(rows)?.request }))
        .collect();
    if let Some(parent) = parent {
        join(commit, &parent, vec![id.clone()]);
    }
    if !replies.is_empty() {
        join(commit, id, replies);
    }
}

fn join(commit: &mut Commit<'_, Payload>, parent: &PostId, replies: Vec<PostId>) {
    // A server can make two posts reply to each other.
    let chain = std::iter::successors(Some(parent.clone()), |id| stored(&commit.rows, id)?.reply_to);
    let above: BTreeSet<PostId> = chain.take(limits::THREAD_POSTS_MAX).collect();
    for id in replies.into_iter().filter(|id| !above.contains(id)) {
        let Some(reply) = stored(&commit.rows, &id).filter(|_| may_reply(&commit.rows, id.author, parent)) else {
            continue;
        };
        let text = Some(reply.text);
        let syntax = reply.extension.syntax;
        let change = Change { text, syntax, parent: Some(parent.clone()), ..Change::default() };
        let author = id.author;
        let request = derived_id("parent", key_of(id.key()));
        if let Err(error) = commit.create_own(author, request, Payload::Revision(Revision { post: id, change })) {
            tracing::warn!(%error, "cannot join a remote reply to its parent");
        }
    }
}

fn stored(rows: &dyn Rows, post: &PostId) -> Option<Post> {
    PostRow::decode(&posts::find(rows, post)?.1)?.into_post()
}

/// As in admission, who may reply to a remote post is for its server to decide.
fn may_reply(rows: &dyn Rows, author: UserId, parent: &PostId) -> bool {
    names::is_remote(rows, parent.author) || Viewer::new(View::of_all(rows), author).check_readable(parent).is_ok()
}
