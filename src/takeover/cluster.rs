//! Sends the requests of a pass to the cluster in batches, and erases those of earlier passes.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use crate::items::OldId;
use crate::journal::Name;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_client::v2::former::Alias;
use gaggle_client::v2::{Action, Client, Outcome, reads, tagged};
use gaggle_client::{Barrier, ClientError};
use gaggle_ops::error::Error;
use gaggle_protocol::model::requests::takeover::{FormerBatch, FormerRequest};

/// The most requests and bytes in one batch. A host commits nothing else meanwhile.
pub(crate) const BATCH_REQUESTS_MAX: usize = 2_000;
const BATCH_BYTES_MAX: usize = limits::WIDE_BODY_BYTES_MAX - 256;
/// How often a request is tried, and the pause between attempts. Together they outlast a failover.
const ATTEMPTS: u32 = 30;
const PAUSE: Duration = Duration::from_millis(500);
/// The errors of a request that another row has sent, or that changes nothing.
const DONE: [ErrorCode; 3] = [ErrorCode::AlreadyJoined, ErrorCode::NotJoined, ErrorCode::IdReused];
/// The errors that a row causes, and not the state of the cluster.
const REJECTIONS: [ErrorCode; 9] = [
    ErrorCode::BadRequest,
    ErrorCode::Blocked,
    ErrorCode::NameTaken,
    ErrorCode::NotAuthor,
    ErrorCode::NotRegistered,
    ErrorCode::Oneself,
    ErrorCode::OtherName,
    ErrorCode::UnknownPost,
    ErrorCode::UnknownUser,
];

#[derive(Clone, Copy)]
pub(crate) struct Cluster<'a> {
    /// It acts as the operators.
    pub(crate) client: &'a Client,
    pub(crate) hosts: u32,
    /// The id of this pass.
    pub(crate) pass: UserId,
    /// The entries that the cluster has acknowledged to it.
    pub(crate) acknowledged: &'a RefCell<VersionVector>,
}

/// Repeats a call while its error may pass.
pub(crate) async fn patiently<T>(call: impl AsyncFn() -> Result<T, ClientError>) -> Result<T, ClientError> {
    let may_pass = |error: &ClientError| {
        let transient = [ErrorCode::NotServing, ErrorCode::Behind, ErrorCode::Busy, ErrorCode::NeedsUpgrade];
        matches!(error, ClientError::OutcomeUnknown { .. })
            || matches!(error, ClientError::Refused(error) if transient.contains(&error.code))
    };
    for _ in 1..ATTEMPTS {
        match call().await {
            Err(error) if may_pass(&error) => tokio::time::sleep(PAUSE).await,
            result => return result,
        }
    }
    call().await
}

impl Cluster<'_> {
    /// Imports requests in their order. For each one, the result has why the cluster has rejected it, if it has.
    pub(crate) async fn import(&self, requests: &[&FormerRequest]) -> Result<Vec<Option<String>>, Error> {
        let mut verdicts = Vec::new();
        let mut batch = Vec::new();
        let mut bytes = 0;
        for request in requests {
            let size = tagged::encode(request).len();
            if bytes + size > BATCH_BYTES_MAX || batch.len() == BATCH_REQUESTS_MAX {
                verdicts.extend(self.import_batch(std::mem::take(&mut batch)).await?);
                bytes = 0;
            }
            if size > BATCH_BYTES_MAX {
                verdicts.push(Some("it is too large".to_owned()));
            } else {
                batch.push((*request).clone());
                bytes += size;
            }
        }
        verdicts.extend(self.import_batch(batch).await?);
        Ok(verdicts)
    }

    async fn import_batch(&self, requests: Vec<FormerRequest>) -> Result<Vec<Option<String>>, Error> {
        let mut verdicts = vec![None; requests.len()];
        if requests.is_empty() {
            return Ok(verdicts);
        }
        let outcome = self.commit(FormerBatch::Import(requests)).await?;
        for (index, refusal) in outcome.rejected.into_iter().flatten() {
            if let Some(verdict) = verdicts.get_mut(index).filter(|_| !DONE.contains(&refusal.code)) {
                *verdict = Some(refusal.to_string());
            }
        }
        Ok(verdicts)
    }

    /// Erases requests, as far as this session has seen their entries.
    pub(crate) async fn erase(&self, names: &[Name]) -> Result<(), Error> {
        for names in names.chunks(BATCH_REQUESTS_MAX) {
            self.commit(FormerBatch::Erase(names.to_vec(), self.client.token().vector)).await?;
        }
        Ok(())
    }

    /// Commits a batch on as many hosts as the topology asks for. The journal will rely on that.
    async fn commit(&self, batch: FormerBatch) -> Result<Outcome, Error> {
        let action = Action::TakeOver(self.pass, batch);
        let attempt = async || {
            let (written, outcome) = self.client.perform_as(self.client.new_request_id(), action.clone(), None).await?;
            let mut refusals = outcome.rejected.iter().flatten().map(|(_, refusal)| refusal);
            match refusals.find(|refusal| !DONE.contains(&refusal.code) && !REJECTIONS.contains(&refusal.code)) {
                Some(refusal) => Err(refusal.clone().into()),
                None => Ok((written, outcome)),
            }
        };
        for _ in 0..ATTEMPTS {
            let (written, outcome) = patiently(attempt).await?;
            let Some(written) = written else { return Ok(outcome) };
            if !written.lacks_copies(self.hosts) {
                self.acknowledged.borrow_mut().raise(written.accepted.entry.origin, written.accepted.entry.seq);
                return Ok(outcome);
            }
            tokio::time::sleep(PAUSE).await;
        }
        Err(Error::failed("too few hosts have the data, because some are down"))
    }

    /// Waits until this session has seen the entries of every host. A batch that was sent again after a failover has
    /// entries at two hosts, and one that is missed would bring an erased post back.
    pub(crate) async fn hear_all_hosts(&self) -> Result<(), Error> {
        let mut missing = Vec::new();
        for _ in 0..ATTEMPTS {
            let reached = patiently(async || self.client.wait_at(Barrier::CURRENT).await).await?;
            missing = Vec::from_iter(reached.missing().map(|host| host.to_string()));
            if missing.is_empty() {
                return Ok(());
            }
            if !reached.absent.is_empty() {
                break;
            }
        }
        Err(Error::failed(format!("replacing earlier writes needs every host, and {} is missing", missing.join(", ")))
            .hint("start that host, or remove it from the cluster"))
    }

    /// The timestamps of those of some posts that the cluster has.
    pub(crate) async fn timestamps(&self, posts: &[&str]) -> Result<BTreeMap<OldId, Hlc>, Error> {
        let mut found = BTreeMap::new();
        for ids in posts.chunks(limits::ANSWER_PEOPLE_MAX) {
            let keys = Vec::from_iter(ids.iter().map(|id| Alias::Post.key(id)));
            let texts = patiently(async || self.client.read(reads::federation::aliases(keys.clone())).await).await?;
            let timestamp = |(id, text): (&&str, Option<String>)| Some(((*id).to_owned(), Hlc(text?.parse().ok()?)));
            found.extend(ids.iter().zip(texts).filter_map(timestamp));
        }
        Ok(found)
    }
}
