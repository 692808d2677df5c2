//! The rows as of a version vector.
//!
//! An effect is visible as soon as the vector holds any entry that carries its request. So a retry that two hosts
//! accepted during a partition is one effect, whichever entry arrived first.

use std::cell::Cell;
use std::fmt::Debug;

use crate::replica::caching::memo::{Cached, Key, Memo};
use crate::replica::keys::{self, Timestamp};
use crate::replica::payload::{Carriers, Cause};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, Table, Walk};
use crate::social::tables::cards::Carded;
use crate::social::tables::item::Item;
use crate::social::tables::names::{self, UserRow};
use crate::social::tables::posts;
use crate::social::tables::records::{self, RecordRow};
use gaggle_base::id::{EntryId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{Record, RecordKey, Value};

/// A scan steps over so many writes of one record. After that, a seek to the last write is cheaper.
const WRITES_SCANNED: usize = 16;

/// Whether a view ends at its vector.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Bound {
    Vector,
    None,
}

/// The rows as of a version vector.
#[derive(Clone, Copy)]
pub struct View<'a> {
    pub rows: &'a dyn Rows,
    pub upto: &'a VersionVector,
    /// A cache that is valid for these rows.
    pub(crate) memo: Option<&'a Memo<'a>>,
    /// The host's time in a query. It is zero elsewhere, and for cached values.
    pub(crate) now: Wall,
    bound: Bound,
    /// Set as soon as a result may differ in a later view of the same rows.
    is_provisional: Option<&'a Cell<bool>>,
}

/// A cached value that holds in every view with at least these entries.
#[derive(Debug)]
struct AsOf<V>(VersionVector, V);

impl<V: Cached> Cached for AsOf<V> {
    fn heap_bytes(&self) -> usize {
        self.1.heap_bytes() + self.0.len() * size_of::<EntryId>()
    }
}

impl<'a> View<'a> {
    pub fn new(rows: &'a dyn Rows, upto: &'a VersionVector) -> Self {
        Self { rows, upto, memo: None, now: Wall(0), bound: Bound::Vector, is_provisional: None }
    }

    /// [`Self::unbounded`], for code that has no vector.
    pub(crate) fn of_all(rows: &'a dyn Rows) -> Self {
        static EMPTY: VersionVector = VersionVector::new();
        Self::new(rows, &EMPTY).unbounded()
    }

    /// The view of every stored row, also of entries that readers do not see yet.
    pub(crate) fn unbounded(self) -> Self {
        Self { bound: Bound::None, ..self }
    }

    /// Whether the effect with these entries is visible.
    pub(crate) fn sees(&self, at: Timestamp, entries: &Carriers) -> bool {
        if let Some(is_provisional) = self.is_provisional
            && (!entries.also.is_empty() || !entries.any_in(self.upto, at.origin))
        {
            is_provisional.set(true);
        }
        self.bound == Bound::None || entries.any_in(self.upto, at.origin)
    }

    /// What `make` makes of this view, from a memo if possible. It may use the vector only through this type's methods.
    pub(crate) fn memoized<K: Key, V: Cached + Clone + PartialEq + Debug>(
        &self,
        key: K,
        make: impl Fn(View<'_>) -> V,
    ) -> V {
        let Some(memo) = self.memo.filter(|_| self.bound == Bound::Vector) else { return make(*self) };
        let is_provisional = Cell::new(false);
        memo.get_with(
            self.rows,
            key,
            |AsOf(since, value): &AsOf<V>| self.upto.covers(since).then(|| value.clone()),
            // The value then depends on one card instead of on each absent record.
            |rows| make(View { is_provisional: Some(&is_provisional), ..View::new(&Carded::new(rows), self.upto) }),
            |value| (!is_provisional.get()).then(|| AsOf(self.upto.clone(), value.clone())),
        )
    }

    fn visible(&self, key: &[u8], value: &[u8]) -> Option<(Timestamp, RecordRow)> {
        RecordRow::parse(key, value).filter(|(at, row)| self.sees(*at, &row.cause.entries))
    }

    /// Decodes a row of a list, if its effect is visible.
    pub fn item(&self, table: Table, key: &[u8], value: &[u8]) -> Option<Item> {
        Item::parse(table, key, value).filter(|item| self.sees(item.timestamp, &item.entries))
    }

    /// The item of a post, if the post exists and is visible.
    pub fn post(&self, post: &PostId) -> Option<Item> {
        let item = Item::of_request(post.author, &post.request, &posts::request(self.rows, post)?)?;
        (self.sees(item.timestamp, &item.entries) && item.row(self.rows).is_some()).then_some(item)
    }

    /// The last write of a record.
    pub fn record(&self, owner: UserId, collection: Collection, key: &RecordKey) -> Option<(Timestamp, RecordRow)> {
        self.record_before(owner, collection, key, None)
    }

    /// The last write of a record before a timestamp.
    pub(crate) fn record_before(
        &self,
        owner: UserId,
        collection: Collection,
        key: &RecordKey,
        before: Option<Timestamp>,
    ) -> Option<(Timestamp, RecordRow)> {
        let prefix = records::prefix(owner, collection, key);
        let mut found = None;
        self.rows.descend(Table::Settings, &prefix, &end_of_writes(&prefix, before), &mut |key, value| {
            found = self.visible(key, value);
            if found.is_some() { Walk::Stop } else { Walk::On }
        });
        found
    }

    /// The timestamp of the first write after `after` that gave an owner's record this key and value.
    pub(crate) fn first_write_after(&self, owner: UserId, record: &Record, after: Timestamp) -> Option<Timestamp> {
        let prefix = records::prefix(owner, record.collection, &record.key);
        let from = keys::after(&[&prefix[..], &keys::timestamp(after)].concat());
        let mut found = None;
        self.rows.ascend(Table::Settings, &from, &keys::end(&prefix), &mut |key, value| {
            found = self.visible(key, value).filter(|(_, row)| row.record.value == record.value).map(|(at, _)| at);
            if found.is_some() { Walk::Stop } else { Walk::On }
        });
        found
    }

    /// The value of a record; the tombstone if it has none.
    pub fn value(&self, owner: UserId, collection: Collection, key: &RecordKey) -> Value {
        self.record(owner, collection, key).map_or(Value::Off, |(_, row)| row.record.value)
    }

    /// The text of an owner's only record in a collection; empty if it has none.
    pub fn text(&self, owner: UserId, collection: Collection) -> String {
        self.value(owner, collection, &RecordKey::Own).into_text().map(String::from).unwrap_or_default()
    }

    /// Whether a toggle is on.
    pub(crate) fn is_on(&self, owner: UserId, collection: Collection, key: &RecordKey) -> bool {
        self.value(owner, collection, key) == Value::On
    }

    /// Whether an owner has ever written to a collection.
    pub(crate) fn has_written(&self, owner: UserId, collection: Collection) -> bool {
        let prefix = records::collection_prefix(owner, collection);
        self.rows.has_any(Table::Settings, &prefix, &keys::end(&prefix))
    }

    /// Whether an owner has ever written to a collection from `first` to `last`.
    pub(crate) fn has_written_between(&self, owner: UserId, first: Collection, last: Collection) -> bool {
        let [first, last] = [first, last].map(|collection| records::collection_prefix(owner, collection));
        self.rows.has_any(Table::Settings, &first, &keys::end(&last))
    }

    /// Since when a toggle is on.
    pub(crate) fn on_since(&self, owner: UserId, collection: Collection, key: &RecordKey) -> Option<Timestamp> {
        self.turned_on(owner, collection, key).map(|(at, row)| self.first_seen(owner, at, &row.cause))
    }

    /// The write that turned a toggle on. A user, another server or the other side of a partition may have repeated it. Only
    /// the first write is listed and notifies.
    pub(crate) fn turned_on(
        &self,
        owner: UserId,
        collection: Collection,
        key: &RecordKey,
    ) -> Option<(Timestamp, RecordRow)> {
        self.turned_on_before(owner, collection, key, None)
    }

    /// [`Self::turned_on`] among the writes before a timestamp.
    pub(crate) fn turned_on_before(
        &self,
        owner: UserId,
        collection: Collection,
        key: &RecordKey,
        before: Option<Timestamp>,
    ) -> Option<(Timestamp, RecordRow)> {
        let prefix = records::prefix(owner, collection, key);
        let mut first = None;
        let mut writes = 0;
        // Mutes and blocks can be repeated without limit, and their start only orders a list.
        let max = limits::HOSTS_MAX
            * if matches!(collection, Collection::Mute | Collection::Block) { 1 } else { limits::ACT_REPEATS_MAX };
        self.rows.descend(Table::Settings, &prefix, &end_of_writes(&prefix, before), &mut |key, value| {
            match self.visible(key, value) {
                Some((_, row)) if !row.is_on() => return Walk::Stop,
                Some(write) => (first, writes) = (Some(write), writes + 1),
                None => {}
            }
            // The inbox limits the repeats of a remote account.
            if writes == max && !names::is_remote(self.rows, owner) { Walk::Stop } else { Walk::On }
        });
        first
    }

    /// The smallest timestamp among the visible entries of an effect.
    pub(crate) fn first_seen(&self, user: UserId, at: Timestamp, cause: &Cause) -> Timestamp {
        if cause.entries.also.is_empty() || self.bound == Bound::None {
            return at;
        }
        RequestRow::<Payload>::get(self.rows, user, &cause.request)
            .and_then(|row| row.first_in(self.upto))
            .unwrap_or(at)
    }

    /// The timestamp that an item had when only this view's entries were known.
    pub(crate) fn timestamp_of(&self, item: &Item) -> Timestamp {
        let cause = (!item.entries.also.is_empty()).then(|| item.cause(self.rows)).flatten();
        cause.map_or(item.timestamp, |cause| self.first_seen(item.user, item.timestamp, &cause))
    }

    /// The accounts for which an owner's toggle is on, each with the timestamp since when.
    pub(crate) fn accounts_on(&self, owner: UserId, collection: Collection) -> Vec<(UserId, Timestamp)> {
        let account = |(key, since)| if let RecordKey::Account(user) = key { Some((user, since)) } else { None };
        self.keys_on(owner, collection).into_iter().filter_map(account).collect()
    }

    /// The keys for which an owner's toggle is on, each with the timestamp since when. A record with thousands of writes
    /// costs only a few lookups.
    pub(crate) fn keys_on(&self, owner: UserId, collection: Collection) -> Vec<(RecordKey, Timestamp)> {
        let prefix = records::collection_prefix(owner, collection);
        let mut from = Some(prefix.clone());
        let to = keys::end(&prefix);
        let mut last: Vec<(RecordKey, Timestamp, Value)> = Vec::new();
        while let Some(start) = from.take() {
            let mut writes = 0;
            self.rows.ascend(Table::Settings, &start, &to, &mut |row_key, value| {
                if let Some((at, RecordRow { cause, record: Record { key, value, .. } })) = self.visible(row_key, value)
                {
                    let before = last.pop_if(|(before, ..)| *before == key);
                    writes = if before.is_some() { writes + 1 } else { 0 };
                    let earlier = before.filter(|(.., before)| *before == Value::On).map(|(_, since, _)| since);
                    last.push((key, earlier.unwrap_or_else(|| self.first_seen(owner, at, &cause)), value));
                }
                if writes < WRITES_SCANNED {
                    return Walk::On;
                }
                from = row_key.len().checked_sub(keys::TIMESTAMP).map(|end| keys::end(&row_key[..end]));
                Walk::Stop
            });
            if from.is_some()
                && let Some((key, ..)) = last.pop()
                && let Some(since) = self.on_since(owner, collection, &key)
            {
                last.push((key, since, Value::On));
            }
        }
        last.retain(|(.., value)| *value == Value::On);
        last.into_iter().map(|(key, at, _)| (key, at)).collect()
    }

    /// The first key after `after` that an owner has ever written in a collection.
    pub fn next_key(&self, owner: UserId, collection: Collection, after: Option<&RecordKey>) -> Option<RecordKey> {
        let prefix = records::collection_prefix(owner, collection);
        let from = after.map_or_else(|| prefix.clone(), |key| keys::end(&records::prefix(owner, collection, key)));
        let mut found = None;
        self.rows.ascend(Table::Settings, &from, &keys::end(&prefix), &mut |key, value| {
            found = RecordRow::parse(key, value).map(|(_, row)| row.record.key);
            Walk::Stop
        });
        found
    }

    /// The number of an owner's keys in a collection, with tombstones, up to `max`. All other writes wait meanwhile,
    /// so this decodes no values and skips long histories.
    pub(crate) fn count_keys(&self, owner: UserId, collection: Collection, max: usize) -> usize {
        let prefix = records::collection_prefix(owner, collection);
        let mut from = Some(prefix.clone());
        let to = keys::end(&prefix);
        let mut count = 0;
        let mut last = Vec::new();
        while let Some(start) = from.take() {
            let mut writes = 0;
            self.rows.ascend(Table::Settings, &start, &to, &mut |key, _| {
                let record = &key[..key.len().saturating_sub(keys::TIMESTAMP)];
                if record == last {
                    writes += 1;
                } else {
                    count += 1;
                    writes = 0;
                    last.clear();
                    last.extend_from_slice(record);
                }
                from = (writes == WRITES_SCANNED).then(|| keys::end(record));
                if from.is_none() && count < max { Walk::On } else { Walk::Stop }
            });
        }
        count
    }

    /// The first visible registration of an account.
    pub fn registration(&self, user: UserId) -> Option<(Timestamp, UserRow)> {
        let mut found = None;
        self.rows.ascend(Table::Users, &user.0, &keys::end(&user.0), &mut |key, value| {
            let row = names::parse_user_key(key).map(|(_, at)| at).zip(rows::decode::<UserRow>(value));
            found = row.filter(|(at, row)| self.sees(*at, &row.cause.entries));
            if found.is_some() { Walk::Stop } else { Walk::On }
        });
        found
    }
}

/// The end of the range that has a record's writes before a timestamp, or all of them.
fn end_of_writes(prefix: &[u8], before: Option<Timestamp>) -> Vec<u8> {
    before.map_or_else(|| keys::end(prefix), |before| [prefix, &keys::timestamp(before)].concat())
}
