//! The records of any collection.

use super::read::{Read, decoder};
use crate::model::collection::Collection;
use crate::model::record::{Item, RecordKey, Value};
use crate::model::requests::query::Query;
use crate::model::users::personal::PersonalQuery;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::{Hlc, Wall};

/// The value of one of the caller's records.
pub fn value(of: Collection, key: RecordKey<String>) -> Read<Value> {
    Read::new(Query::Record(of, key), decoder!(Value(value) => value))
}

/// One page of the caller's records, and the `after` of the next.
pub fn page(of: Collection, after: Option<RecordKey>) -> Read<(Vec<Item>, Option<RecordKey>)> {
    Read::new(Query::Records(of, after), decoder!(Records { found, next } => (found, next)))
}

/// A record of any account, with the timestamp of its last write. Only for gateways.
pub fn of_account(owner: UserId, of: Collection, key: RecordKey) -> Read<Option<(Hlc, Value)>> {
    Read::new(
        Query::AccountRecord(owner, of, key),
        decoder!(Records { mut found, .. } => found.pop().map(|(_, at, value)| (at, value))),
    )
}

/// One page of the cluster's own records, and the `after` of the next. Only for operators.
pub fn of_cluster(of: Collection, after: Option<UserId>) -> Read<(Vec<ClusterItem>, Option<UserId>)> {
    Read::new(Query::ClusterRecords(of, after), decoder!(ClusterRecords { found, next } => (found, next)))
}

/// Whether a request with this id is stored for the caller or the operators. Only for gateways.
pub fn has_request(id: RequestId) -> Read<bool> {
    Read::tagged(Query::Personal(PersonalQuery::HasRequest(id)))
}

/// When a request of the caller or the operators was stored.
pub fn request_date(id: RequestId) -> Read<Option<Wall>> {
    Read::tagged(Query::Personal(PersonalQuery::RequestDate(id)))
}

/// The key of one of the cluster's records, the timestamp of its last write, and its value.
pub type ClusterItem = (UserId, Hlc, Value);
