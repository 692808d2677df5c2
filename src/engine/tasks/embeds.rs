//! The jobs that posts and votes cause: the end of a poll, the preview of a link, and the search for animations.

use crate::social::dates;
use crate::social::posts::links;
use crate::social::posts::polls;
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use crate::social::tables::{names, posts, records, remote};
use crate::social::viewer::embeds;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::activity_id;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{PostId, Revision};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::remote::ENDLESS_POLL_SECONDS;

/// The jobs of an entry.
///
/// Each vote has a job of its own, because it may arrive after the end, from the other side of a partition. The author's end
/// starts one for each voter too, because an edit may have moved the end since. So does the early end of a remote poll.
pub(super) fn jobs(view: View<'_>, entry: &Entry) -> Vec<Job> {
    let of_post = |post: &PostId, has_poll: bool, text: &str| {
        if is_remote(view, post) {
            return of_remote(view, entry, post);
        }
        let end = has_poll.then(|| end(view, entry, post, post.author)).flatten();
        end.into_iter().chain(text.contains("://").then(|| preview(view, entry, post)).flatten()).collect()
    };
    match &entry.payload {
        Payload::Post(post) => {
            let id = PostId { author: entry.user, request: entry.request.clone() };
            of_post(&id, post.extension.poll.is_some(), post.source().as_str())
        }
        Payload::Revision(Revision { post, change, .. }) => {
            let source = change.markup.as_ref().map(|markup| &markup.source).or(change.text.as_ref());
            of_post(post, change.poll.is_some(), source.map_or("", |text| text.as_str()))
        }
        Payload::Record(Record {
            collection: Collection::Boost, key: RecordKey::Post(post), value: Value::On, ..
        }) if is_remote(view, post) => preview(view, entry, post).into_iter().chain(loops(view, entry, post)).collect(),
        Payload::Record(Record { collection: Collection::Vote, key: RecordKey::Post(post), .. }) => {
            Vec::from_iter(end(view, entry, post, entry.user))
        }
        Payload::Record(Record { collection, key: key @ RecordKey::Post(post), .. })
            if (*collection == Collection::PollEnd && entry.user == post.author)
                || (*collection == Collection::RemoteTally && embeds::early_end(view.rows, post).is_some()) =>
        {
            let voters = records::owners(view.rows, &[Collection::Vote], key).into_iter();
            voters.filter_map(|voter| end(view, entry, post, voter)).collect()
        }
        Payload::Record(_) | Payload::Register(_) | Payload::Trim(_) => Vec::new(),
    }
}

fn is_remote(view: View<'_>, post: &PostId) -> bool {
    activity_id::parse(&post.request).is_some() && names::is_remote(view.rows, post.author)
}

/// The jobs for a remote post. Relays and threads bring many posts that no local user reads, and a job would outlast
/// them. So a poll ends only for its local voters. A link gets its preview now only if the author is followed or the
/// post mentions a local user, and otherwise when a user opens the post.
fn of_remote(view: View<'_>, entry: &Entry, post: &PostId) -> Vec<Job> {
    let rows = view.rows;
    let is_wanted = records::has_owner(rows, Collection::Follow, &RecordKey::Account(post.author))
        || remote::federated(rows, post)
            .is_some_and(|one| one.mentions.iter().any(|user| !names::is_remote(rows, *user)));
    let voters = records::owners(rows, &[Collection::Vote], &RecordKey::Post(post.clone())).into_iter();
    voters
        .filter_map(|voter| end(view, entry, post, voter))
        .chain(is_wanted.then(|| preview(view, entry, post)).flatten())
        .chain(is_wanted.then(|| loops(view, entry, post)).flatten())
        .collect()
}

/// The job that notifies an account of the end of a poll, unless that is done.
fn end(view: View<'_>, entry: &Entry, post: &PostId, user: UserId) -> Option<Job> {
    let is_done = view.is_on(user, Collection::PollEnd, &RecordKey::Post(post.clone()));
    let (_, end) = polls::find(view.rows, post).filter(|(poll, _)| !is_done && poll.seconds != ENDLESS_POLL_SECONDS)?;
    let due = if embeds::is_poll_closed(view.rows, post) { end.min(dates::of(view.rows, entry.hlc)) } else { end };
    Some(Job::new(Task::EndPoll(post.clone(), user, due, entry.hlc), due))
}

fn preview(view: View<'_>, entry: &Entry, post: &PostId) -> Option<Job> {
    let link =
        links::previewed(view.rows, post).filter(|link| embeds::link_preview(view.rows, post, link).is_none())?;
    Some(Job::new(Task::Preview(post.clone(), link, entry.hlc), dates::of(view.rows, entry.hlc)))
}

/// The job that looks at the videos of a remote post. Its timestamp is that of the post's version, so boosts share one.
fn loops(view: View<'_>, entry: &Entry, post: &PostId) -> Option<Job> {
    let rows = view.rows;
    let content = remote::view(rows, post, remote::federated(rows, post)?.as_ref()).remote?;
    let version = posts::last_edit(rows, post).unwrap_or(Hlc::ZERO);
    let has_video = content.media.iter().any(|media| media.kind == "video");
    has_video.then(|| Job::new(Task::FindLoops(post.clone(), version), dates::of(rows, entry.hlc)))
}
