//! The post that a request has deleted, so that a retry of the delete gets the first response.
//!
//! A delete leaves no content in the tables, and no copy is kept for this. The content comes from the log while that has the
//! post and its edits.

use crate::replica::entry;
use crate::replica::keys::{self, Timestamp};
use crate::replica::log::{self, LogReader};
use crate::replica::meta;
use crate::replica::payload::Carrier;
use crate::replica::rows::Table;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{given_id, posts};
use crate::social::viewer::{Renderer, Viewer};
use gaggle_base::id::{RequestId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::evidence::Evidence;
use gaggle_protocol::model::posts::post::{Post, PostExtension, PostId};
use gaggle_protocol::model::requests::response::PostView;

/// The viewer's post that this request has deleted, if that is among the site's recent revisions.
pub(crate) fn by_request(viewer: &Viewer<'_>, request: &RequestId) -> Option<PostView> {
    let view = viewer.view;
    let recent = Merged::new(view, &[Source::all(Topic::Revisions)], None).take(limits::ANSWER_EFFECTS_MAX);
    let (id, row, deleted) = recent.filter(|item| item.user == viewer.user).find_map(|item| {
        let id = item.revised_post()?;
        let row = posts::request(view.rows, &id)?;
        let is_it = row.revisions.iter().any(|known| known.request == *request && known.change.is_delete());
        is_it.then_some((id, row, item.timestamp))
    })?;
    let first = row.entries.first()?;
    let created = Timestamp { hlc: given_id::among(view.rows, &id, &row.entries)?, origin: first.origin };
    let mut evidence = Evidence {
        report: UserId::NOBODY,
        parties: [viewer.user; 2],
        created,
        edited: None,
        text: String::new(),
        reply_to: posts::parent_of_deleted(view.rows, &id),
        presentation: None,
        extension: PostExtension { restriction: Post::restriction_in(&row.subject), ..PostExtension::default() },
    };
    if let Some((Post { text, presentation, extension, .. }, edited)) = last_version(view, &id, first, deleted) {
        evidence = Evidence { text: text.into(), presentation, extension, edited: edited.map(|at| at.hlc), ..evidence };
    }
    viewer.reveal(Renderer::new(view).evidence(&id, evidence))
}

/// The post before its delete, and the timestamp of its last edit. `None` if too many entries lie between them.
fn last_version(view: View<'_>, id: &PostId, first: &Carrier, deleted: Timestamp) -> Option<(Post, Option<Timestamp>)> {
    let bytes = view.rows.get(Table::Log, &keys::log(first.id()))?;
    let Payload::Post(mut post) = entry::parse::<Payload>(&bytes).ok()?.payload else { return None };
    // A quiet host's log may have been purged to its end.
    let cut = meta::cut(view.rows);
    let before =
        |(origin, last)| (origin, log::held_before(view.rows, origin, last, first.hlc).unwrap_or(cut.get(origin)));
    let from: VersionVector = view.upto.iter().map(before).collect();
    let mut edited = None;
    for record in LogReader::between(view.rows, &from, view.upto).take(limits::ANSWER_EFFECTS_MAX) {
        let entry = entry::parse::<Payload>(&record.bytes).ok()?;
        if entry.timestamp() >= deleted {
            return Some((post, edited));
        }
        if let Payload::Revision(revision) = &entry.payload
            && revision.post == *id
            && !revision.change.is_delete()
        {
            post = post.revised(&revision.change);
            edited = Some(entry.timestamp());
        }
    }
    None
}
