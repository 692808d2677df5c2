//! The versions of an edited post.

use crate::social::tables::{posts, remote};
use crate::social::timelines::Capacity;
use crate::social::viewer::{Filter, Reader, Viewer};
use gaggle_base::error::Refusal;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::poll::{Poll, PollView};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::requests::response::{PostView, QueryResponse, shown_text};

/// All versions of a post, the oldest first. If they do not fit in one response, the oldest are omitted.
pub(crate) fn read(viewer: &Viewer<'_>, post: &PostId, limit: u32) -> Result<QueryResponse, Refusal> {
    viewer.check_readable(post)?;
    let view = viewer.view;
    let respond = |posts| Ok(QueryResponse::new_posts(posts, false, view.upto.clone()));
    let current = view.post(post).and_then(|item| Reader::new(viewer, Filter::Nothing).read(&item));
    let Some((current, row)) = current.zip(posts::request(view.rows, post)) else { return respond(Vec::new()) };
    // Only the request row of an edited post has its first version.
    let Some(Payload::Post(first)) = row.payload.clone() else { return respond(vec![current]) };
    let mut versions = vec![(first, None)];
    let edits = posts::edits_among(&row, row.distinct_revisions());
    for revision in edits.filter(|revision| view.upto.holds(revision.entry.id())) {
        let next = versions.last().map(|(post, _)| post.clone().revised(&revision.change));
        versions.extend(next.map(|post| (post, Some(revision.entry.hlc))));
    }
    // Versions from two branches of a fork have different exclusions.
    versions.retain(|(version, _)| viewer.may_read(post.author, version.extension.restriction.as_ref()));
    // An app that retries an edit at another gateway sends it under a new request id.
    versions.dedup_by(|(later, _), (earlier, _)| later == earlier);
    let versions = versions.into_iter().rev().map(|(post, edited)| {
        let mut version = current.clone();
        let attachments = post.extension.attachments;
        version.details.syntax =
            post.extension.syntax.map(|syntax| syntax.min(gaggle_protocol::model::text::Syntax::SecondWithHyphens));
        version.details.markup = post.extension.markup;
        let federated = post.extension.federated.map(|one| remote::view(view.rows, &current.post_id(), &one));
        version.details.federated = federated.map(Box::new);
        if post.extension.poll.as_deref() != current.details.poll.as_ref().map(|view| &view.poll) {
            let earlier = |poll: Box<Poll>| PollView {
                ends: poll.end(current.details.created),
                poll: *poll,
                ..PollView::default()
            };
            version.details.poll = post.extension.poll.map(earlier).map(Box::new);
        }
        version.text = shown_text(post.text.as_str(), attachments.as_deref());
        version.details.presentation = post.presentation;
        version.details.attachments = attachments;
        version.details.edited = edited;
        version
    });
    let mut capacity = Capacity::new(limit);
    let mut posts: Vec<PostView> = versions.take_while(|version| capacity.takes(version, 0)).collect();
    posts.reverse();
    respond(if posts.is_empty() { vec![current] } else { posts })
}
