//! Reads of the cluster's own records, which operators own and no user may see.

use super::list;
use crate::replica::rows::Rows;
use crate::social::context::bad_request;
use crate::social::tables::policy::Declared;
use crate::social::tables::view::View;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{OperatorRecord, RecordKey, Stored, Value, operator_id};
use gaggle_protocol::model::requests::response::QueryResponse;

/// One page of a collection. `user` is the account that the request acts for, so a gateway cannot read it for a user.
pub fn read(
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
    let (found, next) = list::after(view, user, collection, after.map(RecordKey::Id).as_ref());
    let found = found.into_iter().filter_map(with_id).collect();
    Ok(QueryResponse::ClusterRecords { found, next: next.as_ref().and_then(id) })
}

/// All records of a type, by ascending key.
pub fn list<T: OperatorRecord>(view: View<'_>) -> Vec<Stored<T>> {
    list::all(view, operator_id(), T::COLLECTION).filter_map(|item| Stored::decode(with_id(item)?)).collect()
}

/// [`list()`] of everything that a store holds, also of entries that readers do not see yet.
pub fn stored<T: OperatorRecord>(rows: &dyn Rows) -> Vec<Stored<T>> {
    list(View::of_all(rows))
}

fn id(key: &RecordKey) -> Option<UserId> {
    if let RecordKey::Id(id) = key { Some(*id) } else { None }
}

fn with_id((key, written, value): list::Item) -> Option<(UserId, Hlc, Value)> {
    Some((id(&key)?, written, value))
}
