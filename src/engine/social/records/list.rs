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

const _: () = assert!(PAGE_KEYS * gaggle_base::limits::LARGE_RECORD_BYTES_MAX < gaggle_base::limits::ANSWER_BYTES_MAX);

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
    let keys: Vec<RecordKey> = keys(view, owner, collection, after.cloned()).take(PAGE_KEYS).collect();
    let next = keys.get(PAGE_KEYS - 1).cloned();
    (keys.into_iter().filter_map(|key| item(view, owner, collection, key)).collect(), next)
}

/// [`after`] as a response.
pub fn page(view: View<'_>, owner: UserId, collection: Collection, key: Option<&RecordKey>) -> QueryResponse {
    let (found, next) = after(view, owner, collection, key);
    QueryResponse::new_records(found, next)
}

fn keys(view: View<'_>, owner: UserId, of: Collection, after: Option<RecordKey>) -> impl Iterator<Item = RecordKey> {
    successors(view.next_key(owner, of, after.as_ref()), move |key| view.next_key(owner, of, Some(key)))
}

pub(crate) fn item(view: View<'_>, owner: UserId, collection: Collection, key: RecordKey) -> Option<Item> {
    let (at, row) = view.record(owner, collection, &key)?;
    (row.record.value != Value::Off).then_some((key, at.hlc, row.record.value))
}
