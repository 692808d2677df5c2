//! Calls about the cluster itself: its health, and the records that only its processes and operators may use.

use std::sync::atomic::Ordering;

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::id::ProcessId;
use gaggle_base::id::UserId;
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::record::{OperatorRecord, RecordKey, Stored, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::reads;
use gaggle_protocol::rejection::needs_upgrade;
use gaggle_protocol::wire::client::{ClusterStatus, RequestBody, Response, Written};
use gaggle_protocol::wire::health::ClusterHealth;

impl Client {
    /// The state of the cluster, as one process knows it.
    pub async fn status(&self) -> Result<ClusterStatus, ClientError> {
        let take = |response| if let Response::Status(status) = response { Some(*status) } else { None };
        self.call(RequestBody::Status, self.deadline(), take).await
    }

    /// The status as one process sees it. In a partition, each side has its own.
    pub async fn status_at(&self, process: ProcessId) -> Result<ClusterStatus, ClientError> {
        let mut client = self.clone();
        client.process = Some(process);
        client.status().await
    }

    /// The cluster's status, and what its processes report.
    pub async fn health(&self) -> Result<(ClusterStatus, ClusterHealth), ClientError> {
        let take = |response| {
            if let Response::Health(status, health) = response { Some((*status, health)) } else { None }
        };
        self.call(RequestBody::Health, self.deadline(), take).await
    }

    /// Moves a process's duties and clients to other processes. Only for operators.
    pub async fn drain(&self, process: ProcessId) -> Result<(), ClientError> {
        let take = |response| matches!(response, Response::Draining).then_some(());
        self.call(RequestBody::Drain { process }, self.deadline(), take).await
    }
}

impl Client {
    /// Whether the cluster has a [capability](gaggle_base::capability). Its version only rises, so this asks the primary
    /// only until the result has been `true` once.
    pub async fn supports(&self, capability: u16) -> Result<bool, ClientError> {
        let known = &self.session.version;
        let is_primary_older = || self.session.shared.read(|now| now.wire_version.is_some_and(|own| own < capability));
        if known.load(Ordering::Relaxed) < capability && !is_primary_older() {
            let version = Box::pin(self.as_process().read(reads::site::version())).await?;
            known.fetch_max(version, Ordering::Relaxed);
        }
        Ok(known.load(Ordering::Relaxed) >= capability)
    }

    /// Fails unless the cluster [supports](Self::supports) a capability.
    pub async fn require(&self, capability: u16) -> Result<(), ClientError> {
        if self.supports(capability).await? { Ok(()) } else { Err(needs_upgrade().into()) }
    }

    /// The values of all records of a type, by ascending key.
    pub async fn values<T: OperatorRecord>(&self) -> Result<Vec<T>, ClientError> {
        Ok(self.records::<T>().await?.into_iter().map(|record| record.value).collect())
    }

    /// Writes a record, and waits for every reachable host.
    pub async fn put_record<T: OperatorRecord>(&self, key: UserId, value: &T) -> Result<Written, ClientError> {
        self.write(Operation::set(T::COLLECTION, RecordKey::Id(key), Value::of(value))).ack(AckLevel::All).await
    }

    /// The value of one record of a small collection.
    pub async fn record<T: OperatorRecord>(&self, key: UserId) -> Result<Option<T>, ClientError> {
        Ok(self.records::<T>().await?.into_iter().find(|record| record.key == key).map(|record| record.value))
    }

    /// All records of a type, by ascending key.
    pub async fn records<T: OperatorRecord>(&self) -> Result<Vec<Stored<T>>, ClientError> {
        let mut all = Vec::new();
        let mut after = None;
        loop {
            let (found, next) = self.read(reads::records::of_cluster(T::COLLECTION, after)).await?;
            all.extend(found.into_iter().filter_map(Stored::decode));
            after = next;
            if after.is_none() {
                return Ok(all);
            }
        }
    }
}
