//! One step of the streams at a cursor, within limits.

use super::subscribers::Subscribers;
use super::{source, walk};
use crate::replica::rows::{Limited, Rows};
use crate::social::dates::Annotate;
use crate::social::tables::calendar;
use crate::social::tables::view::View;
use gaggle_base::error::Refusal;
use gaggle_base::id::{FeedId, VersionVector};
use gaggle_base::limits;
use gaggle_protocol::model::requests::response::StreamEvent;

/// What is new in one stream.
#[derive(Debug, Clone, PartialEq, Eq)]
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

pub(super) const STEP_LIMITS: StepLimits =
    StepLimits { entries: limits::FEED_ENTRIES_MAX, lookups: limits::FEED_LOOKS_MAX };

/// Passes the entries after a cursor, until the high watermark or a limit is reached.
pub(super) fn walk_entries(
    max: StepLimits,
    rows: &dyn Rows,
    from: &VersionVector,
    high_watermark: &VersionVector,
    streams: &Subscribers,
) -> (Vec<StreamStep>, VersionVector) {
    // This only counts: an entry is always passed whole.
    let counted = Limited::new(rows, usize::MAX);
    let mut walk = walk::Walk::new(View::new(&counted, high_watermark), from, streams);
    let before = counted.left();
    let mut source = source::Entries::new(View::new(rows, high_watermark), from, max.entries, streams);
    let mut bytes = 0;
    for _ in 0..max.entries {
        let Some(entry) = source.next() else {
            walk.reached.merge(&source.end());
            break;
        };
        bytes += walk.pass(&entry);
        if bytes >= limits::FEED_BYTES_MAX
            || walk.delivered >= walk.scaled(limits::FEEDS_ITEMS_MAX)
            || before - counted.left() >= max.lookups
        {
            break;
        }
    }
    let calendar = calendar::load(rows);
    walk.events.values_mut().flatten().for_each(|event| event.annotate(&calendar));
    // A stream that ends loses this step, so its client resumes before it.
    let errors = walk.viewers.errors();
    walk.events.retain(|slot, _| !errors.contains_key(slot));
    let events = walk.events.into_iter().map(|(slot, events)| (slot, Ok(events)));
    let results = events.chain(errors.into_iter().map(|(slot, error)| (slot, Err(error))));
    (results.map(|(slot, events)| StreamStep { feed: streams.all[&slot].feed, events }).collect(), walk.reached)
}
