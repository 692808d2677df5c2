//! The cursor of a stream as apps get it: a version vector, and the posts that were delivered beyond it.
//!
//! One entry can cause several events, such as a post and its notification. Only the vector of the last holds the entry, so
//! a stream that resumes from the first would deliver that again.

use gaggle_base::convert;
use gaggle_base::id::{EntryId, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_client::v2::{PostView, StreamEvent};

/// The most posts that a cursor names. Beyond it, the oldest may be delivered again.
const DELIVERED_MAX: usize = 8;

/// The posts that an app has got, although its vector does not hold their entries. Each has its entry, once that is known.
#[derive(Debug, Default)]
pub(super) struct Delivered(Vec<(Hlc, Option<EntryId>)>);

impl Delivered {
    /// Parses a cursor: the vector, and then each post's id after a dot.
    pub(super) fn parse(text: &str) -> Option<(VersionVector, Self)> {
        let mut parts = text.split('.');
        let vector = convert::from_text(parts.next()?)?;
        let posts = parts.take(DELIVERED_MAX).map(|id| Some((Hlc(id.parse().ok()?), None)));
        Some((vector, Self(posts.collect::<Option<_>>()?)))
    }

    /// The cursor of a stream that has reached this vector.
    pub(super) fn cursor(&self, vector: &VersionVector) -> String {
        self.0.iter().fold(convert::to_text(vector), |text, (id, _)| format!("{text}.{}", id.0))
    }

    /// Notes an event. Returns whether it is new to the app.
    pub(super) fn pass(&mut self, event: &StreamEvent) -> bool {
        let mut is_new = true;
        if let StreamEvent::Post(post) = event {
            is_new = self.0.extract_if(.., |(id, _)| *id == id_of(post)).count() == 0;
            self.0.push((id_of(post), Some(EntryId { origin: post.timestamp.origin, seq: post.seq })));
        }
        self.0.retain(|(_, entry)| entry.is_none_or(|entry| !event.cursor().holds(entry)));
        self.0.drain(..self.0.len().saturating_sub(DELIVERED_MAX));
        is_new
    }
}

fn id_of(post: &PostView) -> Hlc {
    if post.details.boosted_by.is_some() { post.timestamp.hlc } else { post.details.created }
}
