//! The entries between two cursors, the smallest timestamp first: what a feed walks over.
//!
//! They are read from the log. If that was cut, they are read from the tables, which keep the effect and the name of every
//! entry. The tables give only what matters to the feeds: the lists that they tell, all edits and deletes, and whom and what
//! their people follow. So a feed tells the same either way and in the same order, and can continue at any cursor by the
//! other way.
//!
//! Tables have no order of all entries, so each step looks into each of these lists. That is slow, but rare: what is new is in
//! the log. The driver does it on a thread of its own, so that nobody else waits.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::{EntryId, Seq, UserId, VersionVector};
use crate::service::entry::{Entry, Timestamp};
use crate::service::feed_subscribers::Subscribers;
use crate::service::found::Found;
use crate::service::keys;
use crate::service::kind::KindId;
use crate::service::log::{self, LogReader};
use crate::service::records::{self, Cause};
use crate::service::rows::{Rows, Table, Walk};
use crate::service::set::{self, SetRow, Setting, Subject};
use crate::service::timeline::Source;
use crate::service::topic::Topic;
use crate::service::view::View;

/// The entries between two cursors.
pub(super) enum FeedSource<'a> {
    Log(LogReader<'a>),
    Tables(TableReader<'a>),
}

impl<'a> FeedSource<'a> {
    /// At least `entries_max` entries, if there are that many, for these feeds.
    pub(super) fn new(
        rows: &'a dyn Rows,
        from: &'a VersionVector,
        upto: &'a VersionVector,
        entries_max: usize,
        subscribers: &Subscribers,
    ) -> Self {
        if log::is_whole(rows, from, upto) {
            Self::Log(LogReader::between(rows, from, upto))
        } else {
            Self::Tables(TableReader::new(View::new(rows, upto), from, entries_max, subscribers))
        }
    }

    pub(super) fn next(&mut self) -> Option<Entry> {
        match self {
            Self::Log(reader) => reader.find_map(|record| postcard::from_bytes(&record.bytes).ok()),
            Self::Tables(reader) => reader.next(),
        }
    }

    /// What is held by whoever has walked over every entry: also those that matter to nobody.
    pub(super) fn end(&self) -> VersionVector {
        match self {
            Self::Tables(reader) if reader.extent == Extent::Whole => reader.view.upto.clone(),
            Self::Log(_) | Self::Tables(_) => VersionVector::new(),
        }
    }
}

/// Whether all that matters was taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Extent {
    Whole,
    Part,
}

/// The entries that matter to some feeds, out of the tables.
pub(super) struct TableReader<'a> {
    view: View<'a>,
    from: &'a VersionVector,
    /// The first so many entries, by their timestamps: the seq, and the effect of the request.
    entries: BTreeMap<Timestamp, (Seq, Found)>,
    entries_max: usize,
    extent: Extent,
}

impl<'a> TableReader<'a> {
    fn new(view: View<'a>, from: &'a VersionVector, entries_max: usize, subscribers: &Subscribers) -> Self {
        let mut reader = Self { view, from, entries: BTreeMap::new(), entries_max, extent: Extent::Whole };
        let mut followed: BTreeSet<Topic> = subscribers.homes.keys().copied().map(Topic::By).collect();
        for user in subscribers.homes.keys() {
            for setting in [Setting::Join, Setting::FollowTag] {
                followed.extend(reader.take_changes(*user, setting).into_iter().filter_map(|subject| match subject {
                    Subject::Person(person) => Some(Topic::By(person)),
                    Subject::Tag(tag) => Some(Topic::Hashtag(tag.as_str().to_owned())),
                    Subject::Oneself | Subject::Post(_) | Subject::Key(_) => None,
                }));
            }
            reader.take_changes(*user, Setting::Mute);
        }
        // The readers are among them.
        for topic in &followed {
            if let Topic::By(person) = topic {
                reader.take_changes(*person, Setting::Block);
            }
        }
        let lists = followed.into_iter().map(Some).chain(subscribers.lists(view.rows));
        let first = keys::timestamp_of(log::first_clock_after(view.rows, from));
        for topic in lists.chain([Some(Topic::Revisions)]) {
            let (table, list) = Source { topic, after: None }.place();
            view.rows.ascend(table, &[&list[..], &first].concat(), &keys::end(&list), &mut |key, value| {
                let Some(found) = Found::read(view, table, key, value) else { return Walk::On };
                let timestamp = found.timestamp;
                reader.take_all(found);
                // Whatever follows has a larger timestamp, and so has each of its repeats.
                if reader.is_beyond(timestamp) { Walk::Stop } else { Walk::On }
            });
        }
        reader
    }

    /// Takes the new changes of a person's setting. Returns all that it was ever about.
    fn take_changes(&mut self, author: UserId, setting: Setting) -> Vec<Subject> {
        let (prefix, mut subjects) = ([&author.0[..], &[setting as u8]].concat(), Vec::new());
        self.view.rows.ascend(Table::Settings, &prefix, &keys::end(&prefix), &mut |key, value| {
            if let Some((timestamp, row)) = set::parse_timestamp(key).zip(records::decode::<SetRow>(value)) {
                let (entries, subject) = (row.cause.entries, set::subject(setting, &row.set.subject));
                self.take_all(Found { timestamp, author, entries, kind: KindId::Set, subject });
                subjects.push(row.set.subject);
            }
            Walk::On
        });
        subjects
    }

    /// Takes the new ones among the entries that carry the request of an effect.
    fn take_all(&mut self, effect: Found) {
        if !effect.entries.also.is_empty() {
            let cause = effect.row(self.view).and_then(|row| records::decode_first::<Cause>(&row));
            let row = cause.and_then(|cause| records::request(self.view.rows, effect.author, &cause.request));
            for entry in row.iter().flat_map(|row| &row.entries) {
                self.take(entry.timestamp(), entry.seq, effect.clone());
            }
        }
        self.take(effect.timestamp, effect.entries.seq, effect);
    }

    fn take(&mut self, timestamp: Timestamp, seq: Seq, effect: Found) {
        let id = EntryId { origin: timestamp.origin, seq };
        if self.from.holds(id) || !self.view.upto.holds(id) {
            return;
        }
        self.entries.insert(timestamp, (seq, effect));
        if self.entries.len() > self.entries_max {
            self.entries.pop_last();
            self.extent = Extent::Part;
        }
    }

    fn is_beyond(&self, timestamp: Timestamp) -> bool {
        self.extent == Extent::Part && self.entries.last_key_value().is_some_and(|(last, _)| timestamp > *last)
    }

    fn next(&mut self) -> Option<Entry> {
        while let Some((timestamp, (seq, effect))) = self.entries.pop_first() {
            let id = EntryId { origin: timestamp.origin, seq };
            if let Some((request, payload)) = effect.done(self.view, id) {
                let (user, after) = (effect.author, VersionVector::new());
                return Some(Entry { id, hlc: timestamp.hlc, user, request, after, payload });
            }
        }
        None
    }
}
