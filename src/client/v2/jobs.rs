//! The calls with which gateways find, store and finish background jobs.

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::cluster::alert::Incident;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{Job, JobPage, ScheduledPost, Task, job_key};
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::reads;

impl Client {
    /// The same session, for a job that writes as an account. It cannot read.
    pub fn as_account(&self, user: UserId) -> Self {
        self.on_behalf_of(job_key(user))
    }

    /// A record of any account. Only for processes of the cluster.
    pub async fn account_record(
        &self,
        owner: UserId,
        collection: Collection,
        key: RecordKey,
    ) -> Result<Value, ClientError> {
        Ok(self.dated_account_record(owner, collection, key).await?.map_or(Value::Off, |(_, value)| value))
    }

    /// The same with the timestamp of its last write; `None` if it is deleted.
    pub async fn dated_account_record(
        &self,
        owner: UserId,
        collection: Collection,
        key: RecordKey,
    ) -> Result<Option<(Hlc, Value)>, ClientError> {
        self.read(reads::records::of_account(owner, collection, key)).await
    }

    /// The latest incident with each key.
    pub async fn incidents(&self) -> Result<Vec<Incident>, ClientError> {
        self.values().await
    }

    /// The jobs that are due, and those of the entries after `scanned`.
    pub async fn jobs(&self, scanned: VersionVector) -> Result<JobPage, ClientError> {
        self.read(reads::site::jobs(scanned, self.cluster_time())).await
    }

    /// Stores a job that is due now, unless its task was ever stored.
    pub async fn enqueue(&self, task: Task) -> Result<(), ClientError> {
        self.enqueue_job(&Job::new(task, self.cluster_time())).await
    }

    /// Stores a job, unless its task was ever stored.
    pub async fn enqueue_job(&self, job: &Job) -> Result<(), ClientError> {
        let op = Operation::set(Collection::Job, RecordKey::Id(job.task.key()), Value::of(job));
        match self.write(op).id(job.task.enqueue_id()).await {
            Err(ClientError::Refused(error)) if error.code == ErrorCode::IdReused => Ok(()),
            result => result.map(drop),
        }
    }

    /// Cancels one of the caller's scheduled posts. The post that replaces it may have the same attachments, which then stay.
    pub async fn cancel_scheduled(&self, key: UserId, mut post: ScheduledPost) -> Result<(), ClientError> {
        if !post.media.is_empty() {
            let all = self.own_records(Collection::ScheduledPost).await?.into_iter();
            let others = all.filter(|(other, ..)| *other != RecordKey::Id(key));
            for other in others.filter_map(|(.., value)| value.get::<ScheduledPost>()) {
                post.media.retain(|id| !other.media.contains(id));
            }
        }
        self.remove_scheduled(key, &post).await
    }

    /// Removes one of the caller's scheduled posts. Its attachments go first, because only the record leads to them.
    pub async fn remove_scheduled(&self, key: UserId, post: &ScheduledPost) -> Result<(), ClientError> {
        let media = post.media.iter().map(|id| Operation::set(Collection::ScheduledMedia, id.key(), Value::Off));
        self.write_all(
            media.chain([Operation::set(Collection::ScheduledPost, RecordKey::Id(key), Value::Off)]).collect(),
        )
        .await
    }
}
