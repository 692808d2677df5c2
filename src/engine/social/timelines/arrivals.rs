//! The imported and repaired items after a cursor.
//!
//! Lists have them at their original times, but a cursor follows each origin's sequence numbers. So a page takes them from
//! here, each just before the next ordinary item of its origin. A repaired item has the position of its notice.

use std::collections::BTreeMap;

use super::sources::Sources;
use crate::replica::log::{self, LogReader};
use crate::replica::rows::{Table, Walk};
use crate::replica::{entry, keys};
use crate::social::tables::backdated;
use crate::social::tables::item::Item;
use crate::social::tables::scan::{Direction, keys_in};
use crate::social::tables::topic::IMPORTED;
use crate::social::tables::view::View;
use crate::social::timelines::repair_notices;
use gaggle_base::convert::to_usize;
use gaggle_base::id::{EntryId, Origin, Seq, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::payload::Payload;

/// The notices after a cursor, by the timestamp and account of their items.
pub(super) struct Repaired(BTreeMap<(Hlc, UserId), EntryId>);

impl Repaired {
    pub(super) fn after(view: View<'_>, since: &VersionVector) -> Self {
        Self(repair_notices::after(view, since))
    }

    /// The notice of an item that was repaired after the cursor.
    pub(super) fn notice(&self, item: &Item) -> Option<EntryId> {
        self.0.get(&(item.timestamp.hlc, item.user)).copied()
    }

    /// Lowers a cursor below the position of an item.
    pub(super) fn lower(&self, item: &Item, cursor: &mut VersionVector) {
        let Some(EntryId { origin, seq }) = self.notice(item) else { return item.lower(cursor) };
        cursor.set(origin, cursor.get(origin).min(Seq(seq.0.saturating_sub(1))));
    }
}

/// Imported and repaired items, in the order of their arrival.
pub(super) struct Arrivals<'a> {
    items: BTreeMap<(Origin, Seq), Item>,
    repaired: &'a Repaired,
    /// The entries that a page may cover: those of the view, unless there were too many items.
    pub(super) upto: VersionVector,
}

impl<'a> Arrivals<'a> {
    /// The wanted items of these lists that were imported or repaired after a cursor.
    pub(super) fn new(
        view: View<'_>,
        sources: &Sources<'_>,
        since: &VersionVector,
        repaired: &'a Repaired,
        is_wanted: impl Fn(&Item) -> bool,
    ) -> Self {
        let notices = &repaired.0;
        let noticed = notices.keys().next().zip(notices.keys().next_back()).map(|(first, last)| (first.0, last.0));
        let mut found = Self { items: BTreeMap::new(), repaired, upto: view.upto.clone() };
        let listed = |(first, last)| sources.rising(view, first).take_while(move |item| item.timestamp.hlc <= last);
        for item in [span(view, since), noticed].into_iter().flatten().flat_map(listed) {
            let origin = item.timestamp.origin;
            let is_imported = || !item.entries.any_in(since, origin) && item.is_imported(view.rows);
            let position =
                repaired.notice(&item).or_else(|| is_imported().then_some(EntryId { origin, seq: item.entries.seq }));
            let Some(position) = position.filter(|_| is_wanted(&item)) else { continue };
            found.items.insert((position.origin, position.seq), item);
            if found.items.len() > limits::ANSWER_EFFECTS_MAX
                && let Some((_, dropped)) = found.items.pop_last()
            {
                repaired.lower(&dropped, &mut found.upto);
            }
        }
        found
    }

    /// The item that must precede an ordinary one, or without that any item.
    pub(super) fn before(&self, next: Option<&Item>) -> Option<&Item> {
        self.items.get(&self.position_before(next)?)
    }

    /// Removes what [`Self::before`] returns.
    pub(super) fn take_before(&mut self, next: Option<&Item>) -> Option<Item> {
        self.items.remove(&self.position_before(next)?)
    }

    fn position_before(&self, next: Option<&Item>) -> Option<(Origin, Seq)> {
        let Some(Item { timestamp, entries, .. }) = next else { return self.items.keys().next().copied() };
        self.items.range((timestamp.origin, Seq::ZERO)..(timestamp.origin, entries.seq)).map(|(key, _)| *key).next()
    }

    /// The cursor before all items that were not taken.
    pub(super) fn cursor(&self) -> VersionVector {
        let mut cursor = self.upto.clone();
        self.items.values().for_each(|item| self.repaired.lower(item, &mut cursor));
        cursor
    }
}

/// The first and the last original timestamp of what was imported after a cursor.
fn span(view: View<'_>, since: &VersionVector) -> Option<(Hlc, Hlc)> {
    let rows = view.rows;
    let mut span = None::<(Hlc, Hlc)>;
    let mut add = |hlc: Hlc| span = Some(span.map_or((hlc, hlc), |(first, last)| (first.min(hlc), last.max(hlc))));
    let indexes = [&[IMPORTED], backdated::PREFIX];
    let behind: u64 = view.upto.iter().map(|(origin, seq)| seq.0.saturating_sub(since.get(origin).0)).sum();
    // The log and the indexes of all imports both have the answer, so read the shorter.
    let all = indexes
        .iter()
        .flat_map(|prefix| keys_in(rows, Table::Topics, (prefix.to_vec(), keys::end(prefix)), Direction::Ascending));
    let mut all = all.peekable();
    all.peek()?;
    if all.nth(to_usize(behind)).is_some() && log::is_whole(rows, since, view.upto) {
        let entries = LogReader::between(rows, since, view.upto);
        entries.filter_map(|record| entry::backdated(&entry::parse::<Payload>(&record.bytes).ok()?)).for_each(add);
        return span;
    }
    for prefix in indexes {
        rows.ascend(Table::Topics, prefix, &keys::end(prefix), &mut |key, value| {
            let post = || Item::parse(Table::Topics, key, value).map(|item| (item.timestamp, item.entries.seq));
            if let Some((at, seq)) = backdated::parse(key).or_else(post)
                && !since.holds(EntryId { origin: at.origin, seq })
            {
                add(at.hlc);
            }
            Walk::On
        });
    }
    span
}
