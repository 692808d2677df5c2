//! What an item of an inbox stands for. That takes several lookups and is the same for every viewer, so it is cached.

use crate::replica::caching::memo::Cached;
use crate::replica::keys::{self, Timestamp};
use crate::replica::rows::{self, Table};
use crate::social::moderation;
use crate::social::tables::derived::{Derived, Index, parse_post};
use crate::social::tables::item::Item;
use crate::social::tables::names;
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::record::{Record, RecordKey, Value};

/// A post, or a write of a record.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Event {
    /// The name of the item's account; `None` while that is suspended.
    pub(crate) by: Option<String>,
    pub(crate) toggle: Option<Toggle>,
    /// The post, if this is a like. All likes of a post share its entry in the cache of posts.
    pub(crate) liked: Option<Item>,
}

impl Event {
    pub(crate) fn of(view: View<'_>, item: &Item) -> Self {
        if moderation::is_suspended(view.rows, item.user) {
            return Self::default();
        }
        let toggle = Toggle::from_index(view, item).or_else(|| Toggle::of(view, item));
        let liked = match toggle.as_ref().map(|toggle| &toggle.record) {
            Some(Record { collection: Collection::Like, key: RecordKey::Post(post), value: Value::On, .. }) => {
                view.post(post)
            }
            Some(_) | None => None,
        };
        Self { by: Some(names::shown_or_id(view.rows, item.user)), toggle, liked }
    }
}

impl Cached for Event {
    fn heap_bytes(&self) -> usize {
        self.by.as_ref().map_or(0, String::len)
            + self.toggle.as_ref().map_or(0, |toggle| rows::encode(&toggle.record).len())
    }
}

/// The write of an item's record that matters for notifications.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Toggle {
    record: Record,
    /// The one write that may notify: the one that turned a toggle on, or the last write of a value.
    notifying: Timestamp,
}

impl Toggle {
    /// The collection and the key of an item that is a like, a boost or a follow.
    pub(crate) fn subject_of(item: &Item) -> Option<(Collection, RecordKey)> {
        let collection = Collection::of_key(&item.subject).filter(|_| item.kind == Kind::Record)?;
        match (collection, &item.subject[1..]) {
            (Collection::Like | Collection::Boost, key) => Some((collection, RecordKey::Post(parse_post(key)?))),
            (Collection::Follow, key) => Some((collection, RecordKey::Account(keys::parse_user(key)?))),
            (_, _) => None,
        }
    }

    /// A like or a follow that has been on since this item. The recipient's index has all of those together, whereas
    /// each record is on a page of its sender.
    pub(crate) fn from_index(view: View<'_>, item: &Item) -> Option<Self> {
        let (collection, key) = Self::subject_of(item)?;
        let recipient = match (collection, &key) {
            (Collection::Like, RecordKey::Post(post)) => post.author,
            (Collection::Follow, RecordKey::Account(user)) => *user,
            (_, _) => return None,
        };
        let inbox = Topic::Inbox(recipient).key();
        let at = keys::timestamp_of(item.timestamp.hlc);
        let listed =
            Derived::open(view.rows)?.number(Index::Owners(collection, &key), &keys::join([&at, &item.user.0]));
        // The index omits the origin, so it could mean another host's write with the same clock value.
        let ties = (keys::join([&inbox, &at]), keys::join([&inbox, &keys::timestamp(item.timestamp)]));
        let is_first = listed > 0 && !view.rows.has_any(Table::Topics, &ties.0, &ties.1);
        (is_first && view.sees(item.timestamp, &item.entries))
            .then_some(Self { record: Record { collection, key, value: Value::On }, notifying: item.timestamp })
    }

    pub(crate) fn of(view: View<'_>, item: &Item) -> Option<Self> {
        if item.kind != Kind::Record {
            return None;
        }
        let writes = records::newest_writes(view.rows, item.user, &item.subject, 2);
        // Most records are written once.
        if let Ok([(notifying, row)]) = <[_; 1]>::try_from(writes) {
            return view.sees(notifying, &row.cause.entries).then_some(Self { record: row.record, notifying });
        }
        let record = rows::decode::<RecordRow>(&item.row(view.rows)?)?.record;
        let (notifying, row) = match record.value == Value::On {
            true => view.turned_on(item.user, record.collection, &record.key)?,
            false => view.record(item.user, record.collection, &record.key)?,
        };
        Some(Self { record: row.record, notifying })
    }

    /// The record, if this item is the write that notifies.
    pub(crate) fn notifying(&self, item: &Item) -> Option<&Record> {
        (self.notifying == item.timestamp).then_some(&self.record)
    }
}
