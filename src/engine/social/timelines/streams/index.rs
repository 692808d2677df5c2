//! The subscribers of the streams that keep up, kept between reads so that a write costs only what its audience needs.
//!
//! A stream is authenticated, and its lists are looked up, when it is added and whenever a row that this depended on
//! changes. That happens before the step and in its transaction, so a revocation applies at once, and the result equals
//! that of [`advance_streams`](super::advance_streams). `index/tests.rs` compares the two.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use super::stepping::{STEP_LIMITS, StreamStep, walk_entries};
use super::subscribers::{Slot, StreamSubscription, Subscribers};
use crate::replica::caching::dependencies::Dependencies;
use crate::replica::meta::Meta;
use crate::replica::rows::{Changed, Rows, RowsVersion};
use crate::social::tables::view::View;
use gaggle_base::id::{Epoch, FeedId, VersionVector};
use gaggle_protocol::model::requests::query::StreamKind;

/// One step of the streams that keep up, and how that set has changed since the previous step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LiveRead {
    /// The primary's epoch. Each begins without streams.
    pub epoch: Epoch,
    /// The streams that have ended or fallen behind.
    pub removed: Vec<FeedId>,
    /// The streams that have caught up. They may be among the removed ones.
    pub added: Vec<StreamSubscription>,
    /// The cursor of all streams.
    pub from: VersionVector,
    /// How far they may advance.
    pub high_watermark: VersionVector,
}

/// The state that performs a node's [`LiveRead`]s. It must get all of them, in order.
#[derive(Debug, Default)]
pub struct StreamIndex {
    epoch: Option<Epoch>,
    streams: BTreeMap<Slot, StreamSubscription>,
    subscribers: Subscribers,
    dependencies: Dependencies,
    /// The version of the rows for which the subscribers are valid.
    version: Option<RowsVersion>,
    /// Streams whose lists may depend on rows that readers do not see yet, each with a vector that holds those rows. They
    /// are resolved at every step until the high watermark covers it, because no row changes when it does.
    unsettled: BTreeMap<Slot, VersionVector>,
}

impl StreamIndex {
    /// Returns the steps of the streams that have something new, and the cursor that all streams have reached.
    pub fn advance(&mut self, rows: &dyn Rows, read: &LiveRead) -> (Vec<StreamStep>, VersionVector) {
        if self.epoch != Some(read.epoch) {
            *self = Self { epoch: Some(read.epoch), ..Self::default() };
        }
        read.removed.iter().for_each(|feed| self.remove(feed.0));
        self.streams.extend(read.added.iter().map(|stream| (stream.feed.0, stream.clone())));
        let mut outdated = self.outdated(rows);
        outdated.extend(read.added.iter().map(|stream| stream.feed.0));
        let mut steps = self.resolve(View::new(rows, &read.high_watermark), &outdated);
        let (events, cursor) = walk_entries(STEP_LIMITS, rows, &read.from, &read.high_watermark, &self.subscribers);
        steps.extend(events);
        self.version = rows.version();
        (steps, cursor)
    }

    /// The streams that the last step was for.
    pub fn streams(&self) -> impl Iterator<Item = &StreamSubscription> {
        self.streams.values()
    }

    fn remove(&mut self, slot: Slot) {
        self.streams.remove(&slot);
        self.subscribers.remove(slot);
        self.dependencies.remove(slot);
        self.unsettled.remove(&slot);
    }

    /// The streams that depend on a changed row; all of them if the store does not know what has changed.
    fn outdated(&self, rows: &dyn Rows) -> BTreeSet<Slot> {
        let mut outdated = BTreeSet::new();
        let note = &mut |table, key: &[u8]| outdated.extend(self.dependencies.affected_by(table, key));
        if self.version.is_none_or(|since| rows.changed(since, note) == Changed::Unknown) {
            return self.streams.keys().copied().collect();
        }
        outdated
    }

    /// Resolves the outdated and the unsettled streams again. Returns the errors of those that end.
    fn resolve(&mut self, view: View<'_>, outdated: &BTreeSet<Slot>) -> Vec<StreamStep> {
        let mut unsettled = std::mem::take(&mut self.unsettled);
        let slots: BTreeSet<Slot> = outdated.iter().chain(unsettled.keys()).copied().collect();
        let mut ended = Vec::new();
        let mut stored = None;
        for slot in slots {
            let Some(stream) = self.streams.get(&slot) else { continue };
            let (result, reads_other_rows) =
                self.dependencies.track(slot, view.rows, |rows| stream.resolve(View::new(rows, view.upto)));
            if depends_on_high_watermark(&stream.kind) {
                let stored = stored.get_or_insert_with(|| stored_entries(view.rows));
                let earlier = unsettled.remove(&slot).filter(|_| !reads_other_rows && !outdated.contains(&slot));
                let awaited = earlier.map_or_else(|| stored.clone(), |earlier| earlier.common(stored));
                self.unsettled.extend((!view.upto.covers(&awaited)).then_some((slot, awaited)));
            }
            match result {
                Ok(subscriber) => self.subscribers.insert(slot, subscriber),
                Err(error) => {
                    ended.push(StreamStep { feed: stream.feed, events: Err(error) });
                    self.remove(slot);
                }
            }
        }
        ended
    }
}

/// Whether the lists of such a stream depend on what readers see. Authentication always reads every stored row.
fn depends_on_high_watermark(kind: &StreamKind) -> bool {
    match kind {
        StreamKind::By(_) | StreamKind::List(_) => true,
        StreamKind::Home | StreamKind::Notifications | StreamKind::Direct => false,
        StreamKind::Public | StreamKind::Hashtag(_) | StreamKind::Marked(_) => false,
    }
}

/// The entries that may have rows here, including those of an unfinished snapshot.
fn stored_entries(rows: &dyn Rows) -> VersionVector {
    let mut meta = Meta::load(rows);
    meta.vector.merge(&meta.unheld.vector);
    meta.vector
}
