//! Threads: a post with all that led to it and all that answers it, whoever wrote it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::id::UserId;
use crate::limits;
use crate::service::found::Found;
use crate::service::operators::Hidden;
use crate::service::post::{self, PostId, PostRow};
use crate::service::query::QueryResult;
use crate::service::reader::{Audience, Filter, Reader};
use crate::service::records;
use crate::service::timeline::{self, Merged, Source};
use crate::service::topic::Topic;
use crate::service::view::View;
use crate::time::Hlc;

/// The thread of any of its posts, oldest first. If not all fits, what led to the post comes first, and then authors take turns: nobody
/// fills a thread alone, and whom the reader has hidden takes no place in it.
pub(super) fn read(view: View<'_>, user: UserId, post: &PostId, limit: u32) -> QueryResult {
    post::check_shown(view.rows, post)?;
    let ids = with_ancestors(view, post);
    let (audience, hidden) = (Audience::new(view, user), Hidden::new(view.rows));
    let shown = ids.iter().filter(|id| *id == post || !audience.hides(id.author));
    let above: BTreeSet<Found> = shown.filter_map(|id| Found::post(view, id)).collect();
    // All of them: a post may stand below one that the reader has hidden.
    let mut unread = VecDeque::from(ids);
    // What stands below hidden people comes last: they may have answered themselves without end.
    let mut muted = VecDeque::new();
    let (mut turns, mut below, mut looked) = (BTreeMap::<UserId, usize>::new(), BTreeSet::new(), 0);
    while let Some(id) =
        unread.pop_front().or_else(|| muted.pop_front()).filter(|_| looked < limits::ANSWER_EFFECTS_MAX)
    {
        for reply in replies(view, id) {
            looked += 1;
            if above.contains(&reply) {
                continue;
            }
            let turn = turns.entry(reply.author).or_default();
            if *turn >= limits::THREAD_AUTHOR_POSTS_MAX {
                continue;
            }
            *turn += 1;
            let queue = if audience.hides(reply.author) { &mut muted } else { &mut unread };
            queue.extend(reply.row(view).and_then(|row| {
                let request = records::decode::<PostRow<'_>>(&row)?.cause.request;
                Some(PostId { author: reply.author, request })
            }));
            // Others may have answered there.
            if !audience.hides(reply.author) && !hidden.has_all_of(reply.author) {
                below.insert((*turn, reply));
            }
        }
    }
    let in_turn = above.into_iter().chain(below.into_iter().map(|(_, reply)| reply));
    Ok(timeline::first_that_fit(view, &mut Reader::new(view, user, Filter::Nothing), in_turn, limit))
}

/// The answers to a post, newest first. Of very many, the newest and the oldest: a flood of them hides neither those before nor those after it.
fn replies(view: View<'_>, post: PostId) -> Vec<Found> {
    let (sources, max) = ([Source::all(Topic::RepliesTo(post))], limits::THREAD_REPLIES_MAX / 2);
    let mut replies: Vec<Found> = Merged::new(view, &sources, None).take(max).collect();
    if let Some(last) = replies.get(max - 1).map(|last| last.timestamp) {
        let oldest = Merged::rising(view, &sources, Hlc::ZERO).take(max);
        replies.extend(oldest.take_while(|reply| reply.timestamp < last));
    }
    replies
}

/// The post, what it answers, and so on up to the first one. If that was deleted, its id still leads to the answers.
fn with_ancestors(view: View<'_>, post: &PostId) -> Vec<PostId> {
    let mut ids = vec![post.clone()];
    while let Some(last) = ids.last().filter(|_| ids.len() < limits::THREAD_POSTS_MAX / 2) {
        let row = post::find(view.rows, last);
        let before = row.and_then(|(_, row)| records::decode::<PostRow<'_>>(&row)?.reply_to);
        let Some(before) = before else { break };
        ids.push(before);
    }
    ids
}
