//! Calls about the cluster itself: its health, and the records that only its processes and operators may use.

use super::compat::if_upgraded;
use super::handle::Client;
use crate::error::ClientError;
use crate::handle;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::UserId;
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::record::{OperatorRecord, RecordKey, Stored, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::reads;
use gaggle_protocol::rejection::needs_upgrade;
use gaggle_protocol::wire::client::{ClusterStatus, RequestBody, Response, Written};
use gaggle_protocol::wire::health::ClusterHealth;

impl handle::Client {
    /// The cluster's status, and what its processes report. The latter is empty if the server is older than version 5.
    pub async fn health(&self) -> Result<(ClusterStatus, ClusterHealth), ClientError> {
        let take = |response| {
            if let Response::Health(status, health) = response { Some((*status, health)) } else { None }
        };
        match if_upgraded(self.call(RequestBody::Health, self.deadline(), take).await)? {
            Some(both) => Ok(both),
            None => Ok((self.status().await?, ClusterHealth::default())),
        }
    }
}

impl Client {
    /// Writes a record, and waits for every reachable host.
    #[doc(hidden)]
    pub async fn put_record<T: OperatorRecord>(&self, key: UserId, value: &T) -> Result<Written, ClientError> {
        self.write(Operation::set(T::COLLECTION, RecordKey::Id(key), Value::of(value))).ack(AckLevel::All).await
    }

    /// The value of one record of a small collection.
    #[doc(hidden)]
    pub async fn record<T: OperatorRecord>(&self, key: UserId) -> Result<Option<T>, ClientError> {
        Ok(self.records::<T>().await?.into_iter().find(|record| record.key == key).map(|record| record.value))
    }

    /// All records of a type, by ascending key.
    #[doc(hidden)]
    pub async fn records<T: OperatorRecord>(&self) -> Result<Vec<Stored<T>>, ClientError> {
        let mut all = Vec::new();
        let mut after = None;
        loop {
            let (found, next) = match self.read(reads::records::of_cluster(T::COLLECTION, after)).await {
                // A version 4 server cannot decode the query.
                Err(ClientError::Refused(error)) if error.code == ErrorCode::BadRequest => Err(needs_upgrade())?,
                page => page?,
            };
            all.extend(found.into_iter().filter_map(Stored::decode));
            after = next;
            if after.is_none() {
                return Ok(all);
            }
        }
    }
}
