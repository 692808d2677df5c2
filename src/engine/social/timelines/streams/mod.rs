//! Streams: the changes to a timeline between two cursors, each post once, in the order of arrival.
//!
//! A post may arrive as several entries with one request id, which two hosts accepted during a partition. A stream
//! delivers it at the first of them. Its cursor then holds that entry, so the others are known as retries at every host.
//! Only apps get events for those, because they identify the post by the timestamp of one entry.
//!
//! One entry may give a stream several events. A client that continues from any but the last gets all of them again.

mod index;
mod source;
mod stepping;
mod subscribers;
mod walk;

#[cfg(test)]
mod tests;

pub use index::{LiveRead, StreamIndex};
#[cfg(test)]
pub(crate) use stepping::StepLimits;
pub use stepping::StreamStep;
use stepping::{STEP_LIMITS, walk_entries};
pub use subscribers::StreamSubscription;
use subscribers::Subscribers;

use crate::replica::rows::Rows;
use crate::social::tables::view::View;
use gaggle_base::id::VersionVector;

/// Advances all streams that are at one cursor towards the high watermark. Returns the steps of those that have something
/// new, and the cursor that all of them have reached. One step covers at most `FEED_ENTRIES_MAX` entries and
/// `FEED_BYTES_MAX` bytes, so the cursor may fall short of the high watermark.
pub fn advance_streams(
    rows: &dyn Rows,
    from: &VersionVector,
    high_watermark: &VersionVector,
    streams: &[StreamSubscription],
) -> (Vec<StreamStep>, VersionVector) {
    let mut live = Subscribers::default();
    let mut ended = Vec::new();
    for (slot, stream) in (0..).zip(streams) {
        match stream.resolve(View::new(rows, high_watermark)) {
            Ok(subscriber) => live.insert(slot, subscriber),
            Err(error) => ended.push(StreamStep { feed: stream.feed, events: Err(error) }),
        }
    }
    if live.all.is_empty() && !ended.is_empty() {
        // Do not read the log if every stream was rejected. Keys cost nothing, so any client could cause that work.
        return (ended, from.clone());
    }
    let (steps, reached) = walk_entries(STEP_LIMITS, rows, from, high_watermark, &live);
    (ended.into_iter().chain(steps).collect(), reached)
}

/// [`advance_streams`] for authenticated streams, within the given limits.
#[cfg(test)]
pub(crate) fn step(
    max: StepLimits,
    rows: &dyn Rows,
    from: &VersionVector,
    high_watermark: &VersionVector,
    streams: &[StreamSubscription],
) -> (Vec<StreamStep>, VersionVector) {
    let mut subscribers = Subscribers::default();
    for (slot, stream) in (0..).zip(streams) {
        subscribers.insert(slot, stream.for_account(View::new(rows, high_watermark), stream.user));
    }
    walk_entries(max, rows, from, high_watermark, &subscribers)
}
