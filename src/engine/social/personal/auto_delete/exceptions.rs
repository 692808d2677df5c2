//! Decides whether an exception keeps a post.
//!
//! An import turns a poll into text, and a long post into a thread. Exceptions apply to what the post was before. Both
//! are recognised by their shape, which also covers the imports of earlier releases. A mistake only keeps a post.

use crate::replica::rows::Walk;
use crate::social::tables::item::Item;
use crate::social::tables::posts::PostRow;
use crate::social::tables::records;
use crate::social::tables::view::View;
use crate::social::viewer::Viewer;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::response::PostView;
use gaggle_protocol::model::users::auto_delete::{Exception, Policy};

/// An import dates the parts of a long post a microsecond apart, and makes at most 200.
const PARTS_SPAN_MICROS: u64 = 1_000;

/// A post, or all parts of an imported long one.
pub(super) struct WholePost {
    parts: Vec<PostView>,
    is_imported: bool,
}

impl WholePost {
    pub(super) fn starting_at(viewer: &Viewer<'_>, item: &Item) -> Option<Self> {
        Some(Self { parts: vec![viewer.peek(item)?], is_imported: item.is_imported(viewer.view.rows) })
    }

    /// Adds the author's next item if it is a further part.
    pub(super) fn try_add(&mut self, viewer: &Viewer<'_>, item: &Item) -> bool {
        let span = item.timestamp.hlc.wall().0.abs_diff(self.parts[0].timestamp.hlc.wall().0);
        let is_near = self.is_imported && item.kind == Kind::Post && span < PARTS_SPAN_MICROS;
        let is_reply = |row: Vec<u8>| PostRow::decode(&row).is_some_and(|post| post.reply_to.is_some());
        let part = (is_near && item.row(viewer.view.rows).is_some_and(is_reply)).then(|| viewer.peek(item)).flatten();
        part.map(|part| self.parts.push(part)).is_some()
    }

    /// Its parts, or none if an exception applies to any of them.
    pub(super) fn unless_kept(&self, view: View<'_>, policy: &Policy) -> Vec<PostId> {
        let is_kept = self.parts.iter().any(|part| self.is_kept_by(view, policy, part));
        if is_kept { Vec::new() } else { self.parts.iter().map(PostView::post_id).collect() }
    }

    fn is_kept_by(&self, view: View<'_>, policy: &Policy, part: &PostView) -> bool {
        let key = RecordKey::Post(part.post_id());
        let has = |collection| view.is_on(part.details.user, collection, &key);
        let applies = |exception: &Exception| match exception {
            Exception::Direct => part.visibility() == Visibility::Direct,
            Exception::Pinned => has(Collection::Pin),
            Exception::Liked => has(Collection::Like),
            Exception::Bookmarked => has(Collection::Bookmark),
            Exception::Polls => part.details.poll.is_some() || (self.is_imported && part.text.lines().any(is_option)),
            Exception::Media => !part.attachments().is_empty(),
        };
        // Unlike in the post's counts, suspended accounts are included: a mistaken block of a server must not delete posts.
        let reaches = |collection, min: u32| {
            let mut count = 0;
            records::each_owner(view.rows, collection, &key, &mut |_| {
                count += 1;
                if count < min { Walk::On } else { Walk::Stop }
            });
            count >= min
        };
        policy.keep.iter().any(applies)
            || policy.min_likes.is_some_and(|min| reaches(Collection::Like, min))
            || policy.min_boosts.is_some_and(|min| reaches(Collection::Boost, min))
    }
}

/// Whether a line is an option of a poll as an import writes it, such as `- Tea (12)`.
fn is_option(line: &str) -> bool {
    let parts = line.strip_prefix("- ").and_then(|rest| rest.strip_suffix(')')?.rsplit_once(" ("));
    parts.is_some_and(|(_, votes)| votes.parse::<u64>().is_ok())
}
