//! Sends plans to the cluster, and reads their effects back.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path};
use std::time::Duration;

use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};

use crate::items::{File, OldId};
use crate::writer::plan::{Evidence, Owner, Plan};
use gaggle_base::error::ErrorCode;
use gaggle_base::id::RequestId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_client::ClientError;
use gaggle_client::v2::former::Alias;
use gaggle_client::v2::{Client, FileRef, Operation, Value, reads};
use gaggle_ops::error::Error;
use gaggle_ops::media_folder::MediaFolder;

/// The plans and the files that are sent at once.
const PLANS_IN_FLIGHT: usize = 500;
const FILES_IN_FLIGHT: usize = 4;
/// How often a request is tried, and the pause between attempts. Together they outlast a failover.
const ATTEMPTS: u32 = 30;
const PAUSE: Duration = Duration::from_millis(500);
/// The errors of a request that an earlier run has sent, or that changes nothing.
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

/// What a row lacks in the cluster, or why it is not there.
pub(crate) type Verdict = Result<Vec<String>, String>;

pub(crate) struct Cluster<'a> {
    /// It acts as the operators.
    pub(crate) client: &'a Client,
    pub(crate) media: &'a MediaFolder,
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
    /// Sends plans, each after those of a lower level. The verdicts are in their order.
    pub(crate) async fn send_all(&self, plans: &[Plan]) -> Result<Vec<Verdict>, Error> {
        let mut verdicts = BTreeMap::new();
        for level in BTreeSet::from_iter(plans.iter().map(|plan| plan.level)) {
            let of_level = plans.iter().enumerate().filter(|(_, plan)| plan.level == level);
            let sent =
                stream::iter(of_level).map(async |(index, plan)| Ok::<_, Error>((index, self.send(plan).await?)));
            verdicts.extend(sent.buffer_unordered(PLANS_IN_FLIGHT).try_collect::<Vec<_>>().await?);
        }
        Ok(verdicts.into_values().collect())
    }

    /// Sends a plan, and reads back each of its posts and records.
    pub(crate) async fn send(&self, plan: &Plan) -> Result<Verdict, Error> {
        let mut narrowings = plan.narrowings.clone();
        let mut accepted = Vec::new();
        for (index, write) in plan.writes.iter().enumerate() {
            let Err(reason) = self.write(write.owner, &write.id, &write.op).await? else {
                accepted.extend(&write.evidence);
                continue;
            };
            if let Some(undo) = &write.undo {
                self.write(write.owner, &self.client.new_request_id(), undo).await?.map_err(Error::failed)?;
            }
            if index < plan.essential || write.undo.is_some() {
                return Ok(Err(reason));
            }
            narrowings.push(reason);
        }

        for evidence in accepted {
            if !self.shows(evidence).await? {
                return Err(Error::failed(format!("the cluster has accepted {}, but does not show it", plan.row)));
            }
        }
        Ok(Ok(narrowings))
    }

    /// The inner error is why the cluster has rejected it.
    async fn write(&self, owner: Owner, id: &RequestId, op: &Operation) -> Result<Result<(), String>, Error> {
        let client = owner.map_or_else(|| self.client.clone(), |key| self.client.on_behalf_of(key));
        match patiently(async || client.import(id.clone(), op.clone()).await).await {
            Err(ClientError::Refused(error)) if DONE.contains(&error.code) => Ok(Ok(())),
            Err(ClientError::Refused(error)) if REJECTIONS.contains(&error.code) => Ok(Err(error.to_string())),
            result => Ok(Ok(result.map(drop)?)),
        }
    }

    /// Whether a read finds a write. After a failover, the new host may need a moment.
    async fn shows(&self, evidence: &Evidence) -> Result<bool, Error> {
        let find = async || match evidence {
            Evidence::Post(alias) => {
                Ok(self.client.read(reads::federation::aliases(vec![*alias])).await?.iter().any(Option::is_some))
            }
            Evidence::Record(owner, collection, key) => {
                Ok(self.client.account_record(*owner, *collection, key.clone()).await? != Value::Off)
            }
        };
        for _ in 0..ATTEMPTS {
            if patiently(&find).await? {
                return Ok(true);
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(false)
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

    /// Stores files in the cluster. For each path, the result has the file or why it cannot be read.
    pub(crate) async fn copy(&self, files: &[&File]) -> Result<BTreeMap<String, Result<FileRef, String>>, Error> {
        let types = BTreeMap::from_iter(files.iter().map(|file| (&file.path, &file.content_type)));
        let copy = async |(name, content_type): (&String, &String)| {
            let path = Path::new(name);
            if !path.components().all(|part| matches!(part, Component::Normal(_))) {
                return Ok((name.clone(), Err("it is outside the media folder".to_owned())));
            }
            let copied = self.media.copy(path, content_type).await?;
            Ok((name.clone(), copied.map_err(|error| error.to_string())))
        };
        stream::iter(types).map(copy).buffer_unordered(FILES_IN_FLIGHT).try_collect().await
    }
}
