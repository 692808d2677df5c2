//! Streams: the changes to a timeline between two cursors, each post once, in the order of arrival.
//!
//! A post may arrive as several entries with one request id, which two hosts accepted during a partition. A stream
//! delivers it at the first of them. Its cursor then holds that entry, so the others are known as retries at every host.
//!
//! One entry may give a stream several events. A client that continues from any but the last gets all of them again.

mod source;
mod subscribers;
mod walk;

pub use subscribers::StreamSubscription;

use crate::replica::rows::{Limited, Rows};
use crate::social::auth::devices;
use crate::social::model::query::StreamKind;
use crate::social::model::response::StreamEvent;
use crate::social::tables::view::View;
use gaggle_base::error::Refusal;
use gaggle_base::id::{FeedId, VersionVector};
use gaggle_base::limits;
use gaggle_base::topology::Readers;

/// What is new in one stream.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct StreamStep {
    /// The stream.
    pub feed: FeedId,
    /// Its events in the order of arrival, or why it ends.
    pub events: Result<Vec<StreamEvent>, Refusal>,
}

/// The limits of one step.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StepLimits {
    pub(crate) entries: usize,
    /// No further entry is read after so many lookups.
    pub(crate) lookups: usize,
}

/// Advances all streams that are at one cursor towards the high watermark. Returns the steps of those that have something
/// new, and the cursor that all of them have reached. One step covers at most `FEED_ENTRIES_MAX` entries and
/// `FEED_BYTES_MAX` bytes, so the cursor may fall short of the high watermark.
pub fn advance_streams(
    rows: &dyn Rows,
    from: &VersionVector,
    high_watermark: &VersionVector,
    streams: &[StreamSubscription],
) -> (Vec<StreamStep>, VersionVector) {
    let (mut live, mut ended) = (Vec::new(), Vec::new());
    for stream in streams {
        // Only a registered account has a home timeline, notifications or messages.
        let is_personal = matches!(
            stream.kind,
            StreamKind::Home | StreamKind::Notifications | StreamKind::Direct | StreamKind::List(_)
        );
        let readers = if is_personal { Readers::People } else { stream.readers };
        let is_same = |user| {
            if stream.account.is_none_or(|account| account == user) { Ok(user) } else { Err(devices::revoked()) }
        };
        match devices::authenticate_reader(rows, stream.user, readers).and_then(is_same) {
            Ok(user) => live.push(StreamSubscription { user, ..stream.clone() }),
            Err(error) => ended.push(StreamStep { feed: stream.feed, events: Err(error) }),
        }
    }
    if live.is_empty() && !ended.is_empty() {
        // Anybody can generate keys, and must not have the log read for nothing.
        return (ended, from.clone());
    }
    let limits = StepLimits { entries: limits::FEED_ENTRIES_MAX, lookups: limits::FEED_LOOKS_MAX };
    let (steps, reached) = step(limits, rows, from, high_watermark, &live);
    (ended.into_iter().chain(steps).collect(), reached)
}

/// [`advance_streams`] for authenticated streams, within the given limits.
pub(crate) fn step(
    max: StepLimits,
    rows: &dyn Rows,
    from: &VersionVector,
    high_watermark: &VersionVector,
    streams: &[StreamSubscription],
) -> (Vec<StreamStep>, VersionVector) {
    // This only counts: an entry is always passed whole.
    let counted = Limited::new(rows, usize::MAX);
    let mut walk = walk::Walk::new(View::new(&counted, high_watermark), from, streams);
    let before = counted.left();
    let mut source = source::Entries::new(View::new(rows, high_watermark), from, max.entries, &walk.subscribers);
    let mut bytes = 0;
    for _ in 0..max.entries {
        let Some(entry) = source.next() else {
            walk.reached.merge(&source.end());
            break;
        };
        bytes += walk.pass(&entry);
        if bytes >= limits::FEED_BYTES_MAX
            || walk.delivered >= limits::FEEDS_ITEMS_MAX
            || before - counted.left() >= max.lookups
        {
            break;
        }
    }
    let steps = streams.iter().zip(walk.events).filter(|(_, events)| !events.is_empty());
    (steps.map(|(stream, events)| StreamStep { feed: stream.feed, events: Ok(events) }).collect(), walk.reached)
}
