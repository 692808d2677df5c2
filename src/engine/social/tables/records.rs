//! The table of records, and its inverse index. The lookups here see all rows; [`super::view`] has those as of a vector.
//!
//! Each write of a record is a row under `owner, collection, key, timestamp`. The last one is the value, and the others
//! stay until [compaction](crate::social::compaction) removes them.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::replica::cutoff::Scope;
use crate::replica::digest::Digested;
use crate::replica::keys::{self, Timestamp};
use crate::replica::payload::Cause;
use crate::replica::rows::{self, Rows, RowsMut, Table, Walk};
use crate::social::tables::policy::{Declared, Flag, KeyType};
use gaggle_base::id::UserId;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Record, RecordKey, Value};

/// A row of the table of records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordRow {
    pub cause: Cause,
    pub record: Record,
}

impl RecordRow {
    /// Decodes a row and the timestamp at the end of its key.
    pub(crate) fn parse(key: &[u8], value: &[u8]) -> Option<(Timestamp, Self)> {
        keys::parse_timestamp(key.get(key.len().checked_sub(keys::TIMESTAMP)?..)?).zip(rows::decode(value))
    }

    pub(crate) fn is_on(&self) -> bool {
        self.record.value == Value::On
    }

    /// Whether a code that was written at `written`, with its expiry as the value, is still valid. The writer chooses the
    /// expiry, so it is capped at `longest`.
    pub(crate) fn is_valid_at(&self, written: Wall, longest: Duration, wall: Wall) -> bool {
        let until = self.record.value.clone().into_text().and_then(|until| until.as_str().parse().ok());
        until.is_some_and(|until: u64| wall.0 <= until.min(written.0.saturating_add(micros(longest))))
    }
}

/// The scope of the cutoffs that remove an owner's writes of a record.
pub(crate) fn scope(record: &Record, owner: UserId) -> Scope {
    Scope::Writes(owner, record.key.subject(record.collection))
}

/// Whether retention removes a record with this subject: one whose key is a post, which is older than it; an upload,
/// which has expired long before; the copy of a post in a report; or the cutoff of such a record.
pub(super) fn is_dependent(subject: &[u8]) -> bool {
    Collection::of_key(subject).is_some_and(|collection| {
        collection.has(Flag::Expires) || matches!(collection.policy().key, KeyType::Post | KeyType::OwnPost)
    })
}

/// Updates the inverse index, which lists the owners whose toggle is on for a key. It also has the collections that are
/// [`Flag::Listed`].
pub(super) fn index(rows: &mut Digested<'_>, owner: UserId, subject: &[u8]) {
    let last = last_with_prefix(rows, &keys::join([&owner.0, subject]));
    let listed = last.and_then(|(_, RecordRow { record, .. })| match record.value {
        Value::On => Some(Vec::new()),
        Value::Typed(bytes) if record.collection.has(Flag::ListedWithValue) => Some(bytes),
        Value::Typed(_) if record.collection.has(Flag::Listed) => Some(Vec::new()),
        Value::Off | Value::Text(_) | Value::Typed(_) => None,
    });
    let inverse = keys::join([subject, &owner.0]);
    match (listed, rows.get(Table::SettingsBySubject, &inverse)) {
        (Some(new), None) => rows.put_new(Table::SettingsBySubject, &inverse, &new),
        (Some(new), Some(old)) if new != old => rows.put(Table::SettingsBySubject, &inverse, &new),
        (None, Some(_)) => rows.delete(Table::SettingsBySubject, &inverse),
        (Some(_), Some(_)) | (None, None) => {}
    }
}

/// The prefix of all writes of one record.
pub(crate) fn prefix(owner: UserId, collection: Collection, key: &RecordKey) -> Vec<u8> {
    keys::join([&owner.0, &key.subject(collection)])
}

/// The prefix of all writes of an owner in a collection.
pub(super) fn collection_prefix(owner: UserId, collection: Collection) -> Vec<u8> {
    keys::join([&owner.0, &[collection as u8]])
}

/// The last write of a record.
pub fn last(rows: &dyn Rows, owner: UserId, collection: Collection, key: &RecordKey) -> Option<(Timestamp, RecordRow)> {
    last_with_prefix(rows, &prefix(owner, collection, key))
}

pub(crate) fn last_with_prefix(rows: &dyn Rows, prefix: &[u8]) -> Option<(Timestamp, RecordRow)> {
    let mut last = None;
    rows.descend(Table::Settings, prefix, &keys::end(prefix), &mut |key, value| {
        last = RecordRow::parse(key, value);
        Walk::Stop
    });
    last
}

/// All writes of a record, the oldest first.
pub(crate) fn history(
    rows: &dyn Rows,
    owner: UserId,
    collection: Collection,
    key: &RecordKey,
) -> Vec<(Timestamp, Value)> {
    let writes = newest_writes(rows, owner, &key.subject(collection), usize::MAX);
    writes.into_iter().rev().map(|(at, row)| (at, row.record.value)).collect()
}

/// Up to `limit` writes of the record with this subject, the newest first.
pub(crate) fn newest_writes(
    rows: &dyn Rows,
    owner: UserId,
    subject: &[u8],
    limit: usize,
) -> Vec<(Timestamp, RecordRow)> {
    let prefix = keys::join([&owner.0, subject]);
    let mut writes = Vec::new();
    rows.descend(Table::Settings, &prefix, &keys::end(&prefix), &mut |key, row| {
        writes.extend(RecordRow::parse(key, row));
        if writes.len() < limit { Walk::On } else { Walk::Stop }
    });
    writes
}

/// Whether any write of a record has this value.
pub(crate) fn has_had(rows: &dyn Rows, owner: UserId, collection: Collection, key: &RecordKey, value: &Value) -> bool {
    let prefix = prefix(owner, collection, key);
    let mut found = false;
    rows.descend(Table::Settings, &prefix, &keys::end(&prefix), &mut |key, row| {
        found = RecordRow::parse(key, row).is_some_and(|(_, row)| row.record.value == *value);
        if found { Walk::Stop } else { Walk::On }
    });
    found
}

/// Visits all writes of an owner in a collection, by key and then by timestamp.
pub(crate) fn each_write(
    rows: &dyn Rows,
    owner: UserId,
    collection: Collection,
    visit: &mut dyn FnMut(Timestamp, RecordRow),
) {
    let prefix = collection_prefix(owner, collection);
    rows.ascend(Table::Settings, &prefix, &keys::end(&prefix), &mut |key, value| {
        if let Some((at, row)) = RecordRow::parse(key, value) {
            visit(at, row);
        }
        Walk::On
    });
}

/// Visits the owners whose toggle is on for a key.
pub(crate) fn each_owner(
    rows: &dyn Rows,
    collection: Collection,
    key: &RecordKey,
    visit: &mut dyn FnMut(UserId) -> Walk,
) {
    let prefix = key.subject(collection);
    rows.ascend(Table::SettingsBySubject, &prefix, &keys::end(&prefix), &mut |key, _| {
        key.get(prefix.len()..).and_then(keys::parse_user).map_or(Walk::On, &mut *visit)
    });
}

/// The owners whose toggle is on for a key in any of these collections.
pub(crate) fn owners(rows: &dyn Rows, collections: &[Collection], key: &RecordKey) -> BTreeSet<UserId> {
    let mut found = BTreeSet::new();
    for collection in collections {
        each_owner(rows, *collection, key, &mut |owner| {
            found.insert(owner);
            Walk::On
        });
    }
    found
}

/// Whether any owner's toggle is on for a key.
pub(crate) fn has_owner(rows: &dyn Rows, collection: Collection, key: &RecordKey) -> bool {
    let prefix = key.subject(collection);
    rows.has_any(Table::SettingsBySubject, &prefix, &keys::end(&prefix))
}

/// Whether any toggle of a collection is on.
pub fn is_in_use(rows: &dyn Rows, collection: Collection) -> bool {
    has_owner(rows, collection, &RecordKey::Own)
}

/// Whether an owner's toggle is on.
pub(crate) fn is_on(rows: &dyn Rows, owner: UserId, collection: Collection, key: &RecordKey) -> bool {
    rows.get(Table::SettingsBySubject, &keys::join([&key.subject(collection), &owner.0])).is_some()
}
