//! Decides whose followers get a remote author's activity from this site (ActivityPub, section 7.1.2).
//!
//! Ann boosts Bob's post to her follower Cy, on a third server. Bob's server does not know Cy, so only this site can tell
//! Cy's that the post is deleted. The same holds for Bob's reply to Ann, without which Cy sees half a thread.
//!
//! This is decided again before each attempt, so a block, a removal or a later edit also stops what waits. No
//! block or suspension stops a delete, because the other servers would keep what they got from this site before.

use std::collections::BTreeSet;

use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::scan::Ids;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{names, records, remote};
use crate::social::viewer::{Filter, Reader, Viewer, reach};
use crate::social::{blocks, moderation};
use gaggle_base::id::UserId;
use gaggle_base::limits::FEDERATION_ACCOUNTS_SCANNED as SCANNED;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::Forward;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, operator_id};

/// The account in whose name a new activity is forwarded. `None` if it has been queued before, or nobody would get it.
pub(crate) fn signer(view: View<'_>, forward: &Forward) -> Option<UserId> {
    let rows = view.rows;
    if records::last(rows, operator_id(), Collection::Forwarded, &RecordKey::Id(forward.marker())).is_some() {
        return None;
    }
    spreaders(view, forward).into_iter().find(|user| {
        records::has_owner(rows, Collection::Follow, &RecordKey::Account(*user))
            || view.has_written(*user, Collection::FormerFollower)
    })
}

/// The local accounts whose followers get an activity now. The author of the post's parent comes first.
pub(crate) fn spreaders(view: View<'_>, forward: &Forward) -> Vec<UserId> {
    let rows = view.rows;
    let post = &forward.post;
    if !is_in_effect(view, forward) || posts::restriction(rows, post).is_some() {
        return Vec::new();
    }

    let is_stopped = |user: UserId| {
        moderation::is_suspended(rows, post.author)
            || moderation::is_suspended(rows, user)
            || blocks::is_blocking(view, user, post.author)
    };
    let mut all = Vec::from_iter(host_of_reply(view, forward).into_iter().chain(sharers(view, post)));
    all.retain(|user| !names::is_remote(rows, *user) && (forward.is_delete || !is_stopped(*user)));
    all
}

/// Whether the site has the post as the activity leaves it.
fn is_in_effect(view: View<'_>, Forward { post, is_delete, updated }: &Forward) -> bool {
    if *is_delete {
        return posts::request(view.rows, post).is_some_and(|row| row.is_deleted() && !row.entries.is_empty());
    }
    let stored = remote::federated(view.rows, post).and_then(|federated| federated.remote);
    stored.is_some_and(|stored| stored.updated == *updated) && Viewer::anonymous(view).check_readable(post).is_ok()
}

/// The author of the public parent of a reply, unless the reply is held back from that author.
fn host_of_reply(view: View<'_>, forward: &Forward) -> Option<UserId> {
    let parent = match posts::find(view.rows, &forward.post) {
        Some((_, row)) => PostRow::decode(&row)?.reply_to?,
        None => posts::parent_of_deleted(view.rows, &forward.post)?,
    };
    if posts::restriction(view.rows, &parent).is_some() {
        return None;
    }
    if forward.is_delete {
        return Some(parent.author);
    }
    let viewer = Viewer::new(view, parent.author);
    let reply = Reader::new(&viewer, Filter::Nothing).read(&view.post(&forward.post)?)?;
    reach::delivers(&viewer, reply.timestamp, &reply.details).then_some(parent.author)
}

/// The accounts that have ever boosted a post, or have quoted or answered it in public.
fn sharers(view: View<'_>, post: &PostId) -> BTreeSet<UserId> {
    let key = RecordKey::Post(post.clone());
    let mut all =
        BTreeSet::from_iter(Ids::owners_of(view.rows, Collection::Boost, &key).descending(None).take(SCANNED));
    // Only the author's inbox still has the boosts that were undone.
    let boost = key.subject(Collection::Boost);
    let received = Merged::new(view, &[Source::all(Topic::Inbox(post.author))], None).take(SCANNED);
    all.extend(received.filter(|item| item.subject == boost).map(|item| item.user));
    let lists = [Topic::RepliesTo, Topic::QuotesOf].map(|list| Source::all(list(post.clone())));
    for item in Merged::new(view, &lists, None).take(SCANNED).filter(|item| item.subject.is_empty()) {
        let federated = item.row(view.rows).and_then(|row| PostRow::decode(&row)?.extension.federated);
        all.extend(federated.map(|_| item.user));
    }
    all
}
