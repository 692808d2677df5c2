//! The entries between two cursors, by timestamp: what streams walk over.
//!
//! They are read from the log. If that was truncated, they are rebuilt from the tables, but only those that matter to the
//! streams: their lists, all revisions, and their accounts' follows. A stream delivers the same either way, and can
//! switch at any cursor. The tables have no order of all entries, so each step reads every one of those lists. That is
//! slow but rare, and runs on the thread for long reads.

use std::collections::{BTreeMap, BTreeSet};

use super::subscribers::Subscribers;
use crate::replica::entry;
use crate::replica::keys::{self, Timestamp};
use crate::replica::log::{self, LogReader};
use crate::replica::requests::RequestRow;
use crate::replica::rows::Walk;
use crate::social::tables::item::Item;
use crate::social::tables::lists::Source;
use crate::social::tables::schema::Entry;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{records, spellings};
use crate::social::timelines::repair_notices;
use gaggle_base::id::{EntryId, Seq, UserId, VersionVector};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{RecordKey, operator_id};

/// The entries between two cursors.
pub(super) enum Entries<'a> {
    Log(LogReader<'a>),
    Tables(TableReader<'a>),
}

impl<'a> Entries<'a> {
    /// The entries from a cursor to the end of a view: at least `max` of them, if there are that many.
    pub(super) fn new(view: View<'a>, from: &'a VersionVector, max: usize, subscribers: &Subscribers) -> Self {
        if log::is_whole(view.rows, from, view.upto) {
            Self::Log(LogReader::between(view.rows, from, view.upto))
        } else {
            Self::Tables(TableReader::new(view, from, max, subscribers))
        }
    }

    pub(super) fn next(&mut self) -> Option<Entry> {
        match self {
            Self::Log(reader) => reader.find_map(|record| entry::parse(&record.bytes).ok()),
            Self::Tables(reader) => reader.next(),
        }
    }

    /// What a cursor holds after the last entry, including the entries that matter to no stream.
    pub(super) fn end(&self) -> VersionVector {
        match self {
            Self::Tables(reader) if !reader.is_truncated => reader.view.upto.clone(),
            Self::Log(_) | Self::Tables(_) => VersionVector::new(),
        }
    }
}

/// Rebuilds entries from the tables.
pub(super) struct TableReader<'a> {
    view: View<'a>,
    from: &'a VersionVector,
    /// The first `max` entries, by timestamp: each one's sequence number, and the effect of its request.
    entries: BTreeMap<Timestamp, (Seq, Item)>,
    max: usize,
    /// Whether later entries were dropped for the limit.
    is_truncated: bool,
}

impl<'a> TableReader<'a> {
    fn new(view: View<'a>, from: &'a VersionVector, max: usize, subscribers: &Subscribers) -> Self {
        let mut reader = Self { view, from, entries: BTreeMap::new(), max, is_truncated: false };
        let mut followed: BTreeSet<Topic> = subscribers.homes.keys().copied().map(Topic::By).collect();
        for user in subscribers.homes.keys() {
            for collection in [Collection::Follow, Collection::FollowTag] {
                followed.extend(reader.take_writes(*user, collection).into_iter().flat_map(|key| match key {
                    RecordKey::Account(followee) => vec![Topic::By(followee)],
                    RecordKey::Tag(tag) => spellings::topics(view.rows, tag.as_str()).collect(),
                    RecordKey::Own | RecordKey::Post(_) | RecordKey::Id(_) => Vec::new(),
                }));
            }
            reader.take_writes(*user, Collection::Mute);
        }
        // The streams' own accounts are among these.
        for topic in &followed {
            if let Topic::By(author) = topic {
                for collection in [Collection::Block, Collection::Locked, Collection::FollowApproval] {
                    reader.take_writes(*author, collection);
                }
            }
        }
        reader.take_writes(operator_id(), Collection::RepairNotice);
        let lists = followed.into_iter().map(Some).chain(subscribers.lists(view.rows));
        let first = keys::timestamp_of(repair_notices::first_clock_after(view, from));
        for topic in lists.chain([Some(Topic::Revisions)]) {
            let (table, list) = Source { topic, after: None }.place();
            view.rows.ascend(table, &[&list[..], &first].concat(), &keys::end(&list), &mut |key, value| {
                let Some(item) = view.item(table, key, value) else { return Walk::On };
                let timestamp = item.timestamp;
                reader.take_all(item);
                // Every later item has a larger timestamp, and so has each of its retries.
                if reader.is_beyond(timestamp) { Walk::Stop } else { Walk::On }
            });
        }
        reader
    }

    /// Takes an owner's new writes in a collection. Returns the keys of all writes, also of old ones.
    fn take_writes(&mut self, owner: UserId, collection: Collection) -> Vec<RecordKey> {
        let mut written = Vec::new();
        records::each_write(self.view.rows, owner, collection, &mut |at, row| {
            written.push(row.record.key.clone());
            self.take_all(Item::of_record(owner, at, row));
        });
        written
    }

    /// Takes the new entries among those that carry an item's request.
    fn take_all(&mut self, item: Item) {
        if !item.entries.also.is_empty() {
            let rows = self.view.rows;
            let row = item.cause(rows).and_then(|cause| RequestRow::<Payload>::get(rows, item.user, &cause.request));
            for entry in row.iter().flat_map(|row| &row.entries) {
                self.take(entry.timestamp(), entry.seq, item.clone());
            }
        }
        self.take(item.timestamp, item.entries.seq, item);
    }

    fn take(&mut self, timestamp: Timestamp, seq: Seq, item: Item) {
        let id = EntryId { origin: timestamp.origin, seq };
        if self.from.holds(id) || !self.view.upto.holds(id) || item.is_imported(self.view.rows) {
            return;
        }
        self.entries.insert(timestamp, (seq, item));
        if self.entries.len() > self.max {
            self.entries.pop_last();
            self.is_truncated = true;
        }
    }

    fn is_beyond(&self, timestamp: Timestamp) -> bool {
        self.is_truncated && self.entries.last_key_value().is_some_and(|(last, _)| timestamp > *last)
    }

    fn next(&mut self) -> Option<Entry> {
        while let Some((timestamp, (seq, item))) = self.entries.pop_first() {
            let id = EntryId { origin: timestamp.origin, seq };
            if let Some((request, payload)) = item.entry(self.view.rows, id) {
                return Some(Entry {
                    id,
                    hlc: timestamp.hlc,
                    user: item.user,
                    request,
                    after: VersionVector::new(),
                    payload,
                    backdated: None,
                    is_late_act: false,
                });
            }
        }
        None
    }
}
