//! Threads: a post with all that led to it and all that answers it, whoever wrote it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::id::UserId;
use crate::limits;
use crate::service::entry::Timestamp;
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
    let (mut turns, mut below) = (Turns::default(), BTreeSet::new());
    while let Some(id) =
        unread.pop_front().or_else(|| muted.pop_front()).filter(|_| turns.taken < limits::ANSWER_EFFECTS_MAX)
    {
        for (turn, reply) in replies(view, id, &above, &mut turns) {
            let is_hidden = audience.hides(reply.author) || hidden.has_all_of(reply.author);
            // Others may have answered there.
            let queue = if is_hidden { &mut muted } else { &mut unread };
            queue.extend(reply.row(view).and_then(|row| {
                let request = records::decode::<PostRow<'_>>(&row)?.cause.request;
                Some(PostId { author: reply.author, request })
            }));
            if !is_hidden {
                below.insert((turn, reply));
            }
        }
    }
    let in_turn = above.into_iter().chain(below.into_iter().map(|(_, reply)| reply));
    Ok(timeline::first_that_fit(view, &mut Reader::new(view, user, Filter::Nothing), in_turn, limit))
}

/// How many answers of each author a thread has taken.
#[derive(Default)]
struct Turns {
    of: BTreeMap<UserId, usize>,
    taken: usize,
    /// Answers beyond their author's share. They are counted apart, or one flood would use up the looks for all.
    passed: usize,
}

impl Turns {
    /// The first of these answers that are within their authors' shares, each with its turn. And the time of the last one that was looked
    /// at, if there may be more. It uses half of the passes that are left, so that a flood leaves some for other answers.
    fn take(&mut self, replies: impl Iterator<Item = Found>) -> (Vec<(usize, Found)>, Option<Timestamp>) {
        let (mut taken, passed_max) =
            (Vec::new(), self.passed + limits::THREAD_PASSED_MAX.saturating_sub(self.passed) / 2);
        for reply in replies {
            let (turn, at) = (self.of.entry(reply.author).or_default(), reply.timestamp);
            if *turn < limits::THREAD_AUTHOR_POSTS_MAX {
                (*turn, self.taken) = (*turn + 1, self.taken + 1);
                taken.push((*turn, reply));
            } else {
                self.passed += 1;
            }
            if taken.len() == limits::THREAD_REPLIES_MAX / 2 || self.passed > passed_max {
                return (taken, Some(at));
            }
        }
        (taken, None)
    }
}

/// The answers to a post that are not known yet. Of very many, the newest and the oldest: a crowd hides neither those before nor those after it.
fn replies(view: View<'_>, post: PostId, known: &BTreeSet<Found>, turns: &mut Turns) -> Vec<(usize, Found)> {
    let (sources, is_new) = ([Source::all(Topic::RepliesTo(post))], |reply: &Found| !known.contains(reply));
    let (mut replies, last) = turns.take(Merged::new(view, &sources, None).filter(is_new));
    if let Some(last) = last {
        let oldest = Merged::rising(view, &sources, Hlc::ZERO).take_while(|reply| reply.timestamp < last);
        replies.extend(turns.take(oldest.filter(is_new)).0);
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
