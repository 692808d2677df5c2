//! The imported items after a cursor.
//!
//! Lists have them at their original times, but a cursor follows each origin's sequence numbers. So a page takes them from
//! here, each just before the next ordinary item of its origin.

use std::collections::BTreeMap;

use super::sources::Sources;
use crate::replica::log::{self, LogReader};
use crate::replica::rows::{Table, Walk};
use crate::replica::{entry, keys};
use crate::social::model::payload::Payload;
use crate::social::tables::backdated;
use crate::social::tables::item::Item;
use crate::social::tables::scan::{Direction, keys_in};
use crate::social::tables::topic::IMPORTED;
use crate::social::tables::view::View;
use gaggle_base::convert::to_usize;
use gaggle_base::id::{EntryId, Origin, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;

/// Imported items, in the order of their arrival.
pub(super) struct Arrivals {
    items: BTreeMap<(Origin, Seq), Item>,
    /// The entries that a page may cover: those of the view, unless there were too many items.
    pub(super) upto: VersionVector,
}

impl Arrivals {
    /// The wanted items of these lists that were imported after a cursor.
    pub(super) fn new(
        view: View<'_>,
        sources: &Sources<'_>,
        since: &VersionVector,
        is_wanted: impl Fn(&Item) -> bool,
    ) -> Self {
        let mut found = Self { items: BTreeMap::new(), upto: view.upto.clone() };
        let Some((first, last)) = span(view, since) else { return found };
        let listed = sources.rising(view, first).take_while(|item| item.timestamp.hlc <= last);
        for item in listed.filter(|item| is_wanted(item) && item.is_imported(view.rows)) {
            found.items.insert((item.timestamp.origin, item.entries.seq), item);
            if found.items.len() > limits::ANSWER_EFFECTS_MAX
                && let Some((_, dropped)) = found.items.pop_last()
            {
                dropped.lower(&mut found.upto);
            }
        }
        found
    }

    /// The item that must precede an ordinary one, or without that any item.
    pub(super) fn before(&self, next: Option<&Item>) -> Option<&Item> {
        let Some(Item { timestamp, entries, .. }) = next else { return self.items.values().next() };
        self.items.range((timestamp.origin, Seq::ZERO)..(timestamp.origin, entries.seq)).map(|(_, item)| item).next()
    }

    /// Removes what [`Self::before`] returns.
    pub(super) fn take_before(&mut self, next: Option<&Item>) -> Option<Item> {
        let key = self.before(next).map(|item| (item.timestamp.origin, item.entries.seq))?;
        self.items.remove(&key)
    }

    /// The cursor before all items that were not taken.
    pub(super) fn into_cursor(mut self) -> VersionVector {
        self.items.values().for_each(|item| item.lower(&mut self.upto));
        self.upto
    }
}

/// The first and the last original timestamp of what was imported after a cursor.
fn span(view: View<'_>, since: &VersionVector) -> Option<(Hlc, Hlc)> {
    let (rows, mut span) = (view.rows, None::<(Hlc, Hlc)>);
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
