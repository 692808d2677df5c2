//! Lists the records that one owner has in a collection.

use std::iter::successors;

use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
pub use gaggle_protocol::model::record::Item;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::response::QueryResponse;

/// The keys that one page covers, including deleted ones.
const PAGE_KEYS: usize = 128;

/// All of them, by ascending key.
pub(crate) fn all(view: View<'_>, owner: UserId, collection: Collection) -> impl Iterator<Item = Item> {
    keys(view, owner, collection, None).filter_map(move |key| item(view, owner, collection, key))
}

/// One page after a key, and the key after which the next page starts.
pub(super) fn after(
    view: View<'_>,
    owner: UserId,
    collection: Collection,
    after: Option<&RecordKey>,
) -> (Vec<Item>, Option<RecordKey>) {
    let mut found = Vec::new();
    let mut bytes = 0;
    for (count, key) in (1..).zip(keys(view, owner, collection, after.cloned())) {
        let next = item(view, owner, collection, key.clone());
        if let Some((.., Value::Typed(value))) = &next {
            bytes += value.len();
        }
        found.extend(next);
        if count == PAGE_KEYS || bytes >= gaggle_base::limits::ANSWER_BYTES_MAX {
            return (found, Some(key));
        }
    }
    (found, None)
}

/// [`after`] as a response.
pub fn page(view: View<'_>, owner: UserId, collection: Collection, key: Option<&RecordKey>) -> QueryResponse {
    let (found, next) = after(view, owner, collection, key);
    QueryResponse::Records { found, next }
}

fn keys(view: View<'_>, owner: UserId, of: Collection, after: Option<RecordKey>) -> impl Iterator<Item = RecordKey> {
    successors(view.next_key(owner, of, after.as_ref()), move |key| view.next_key(owner, of, Some(key)))
}

pub(crate) fn item(view: View<'_>, owner: UserId, collection: Collection, key: RecordKey) -> Option<Item> {
    let (at, row) = view.record(owner, collection, &key)?;
    (row.record.value != Value::Off).then_some((key, at.hlc, row.record.value))
}
