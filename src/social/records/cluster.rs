//! Reads of the cluster's own records, which operators own and no user may see.

use std::iter::successors;

use crate::error::{ErrorCode, Refusal};
use crate::id::UserId;
use crate::social::context::bad_request;
use crate::social::model::collection::Collection;
use crate::social::model::record::{OperatorRecord, RecordKey, Stored, Value, operator_id};
use crate::social::model::response::QueryResponse;
use crate::social::tables::view::View;
use crate::time::Hlc;

/// The keys that one page covers, including deleted ones.
const PAGE_KEYS: usize = 128;

const _: () = assert!(PAGE_KEYS * crate::limits::RECORD_BYTES_MAX < crate::limits::ANSWER_BYTES_MAX);

/// One page of a collection. `user` is the account that the request acts for, so a gateway cannot read it for a user.
pub(crate) fn read(
    view: View<'_>,
    user: UserId,
    collection: Collection,
    after: Option<UserId>,
) -> Result<QueryResponse, Refusal> {
    if user != operator_id() {
        return Err(Refusal::new(ErrorCode::NotOperator, "only operators may read the cluster's own records"));
    }
    if !collection.is_of_cluster() {
        return Err(bad_request("this collection cannot be listed"));
    }
    let keys: Vec<UserId> = keys(view, collection, after).take(PAGE_KEYS).collect();
    let found = keys.iter().filter_map(|key| item(view, collection, *key)).collect();
    Ok(QueryResponse::ClusterRecords { found, next: keys.get(PAGE_KEYS - 1).copied() })
}

/// All records of a type, by ascending key.
pub(crate) fn list<T: OperatorRecord>(view: View<'_>) -> Vec<Stored<T>> {
    keys(view, T::COLLECTION, None).filter_map(|key| Stored::decode(item(view, T::COLLECTION, key)?)).collect()
}

fn keys(view: View<'_>, collection: Collection, after: Option<UserId>) -> impl Iterator<Item = UserId> {
    let next = move |after: Option<UserId>| {
        let key = view.next_key(operator_id(), collection, after.map(RecordKey::Id).as_ref())?;
        if let RecordKey::Id(id) = key { Some(id) } else { None }
    };
    successors(next(after), move |key| next(Some(*key)))
}

fn item(view: View<'_>, collection: Collection, key: UserId) -> Option<(UserId, Hlc, Value)> {
    let (at, row) = view.record(operator_id(), collection, &RecordKey::Id(key))?;
    (row.record.value != Value::Off).then_some((key, at.hlc, row.record.value))
}
