//! Looks for signs that the media belong to another history than this store's.
//!
//! One sign is a number of files that no host knows. The other is the bucket's *mark*: the [`Position`] of the store that
//! last used the bucket. It reveals a rollback that has lost only one picture, or none.
//!
//! A host that is merely behind must raise no alarm, so both count only once every other host has responded.
//!
//! A fresh copy of a site shows neither sign. So a store that finds itself in another folder or at another address leaves
//! the bucket alone for a day. If the original still runs, its next mark gives the copy away.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::sync::atomic::Ordering;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::bucket::Bucket;
use super::disk;
use super::error::FileError;
use super::plan::Survey;
use super::server::{FileServer, read};
use super::suspicion::{Finding, Sign};
use crate::store::DataFolder;
use gaggle_base::id::VersionVector;
use gaggle_base::time::{DAY, Wall, micros};
use gaggle_engine::replica::meta::Meta;
use gaggle_engine::replica::position::{Position, Relation};
use gaggle_protocol::model::payload::Payload;

/// So many unknown files raise no alarm. A power cut can take the ledger's record of an unfinished upload.
const STRAYS_MAX: usize = 5;
/// The longest time between two marks of a store that takes writes. A bucket may keep every version.
const MARK_INTERVAL: Duration = Duration::from_hours(1);
/// The first pause after a mark could not be written. It doubles.
const MARK_RETRY: Duration = Duration::from_secs(1);
/// The note that has the time of the last listing while `media.s3_delete` is off.
const SHARED_BUCKET: &str = "shared-bucket";
/// The note that says where the store is and, if it was elsewhere before, since when.
const LOCATION: &str = "location";

/// The content of the mark, as JSON.
#[derive(Serialize, Deserialize)]
struct Mark {
    time: Wall,
    #[serde(flatten)]
    position: Position,
}

/// When a store came to its present folder and address, by the steady clock; `None` if it has always been there. Blocks.
fn moved_at(folder: &DataFolder, address: IpAddr, now: Wall) -> io::Result<Option<Wall>> {
    let metadata = folder.0.metadata()?;
    // Inode numbers are reused.
    let here = (metadata.ino(), metadata.created().ok(), address);
    let noted = fs::read(folder.note(LOCATION)).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
    let since = match noted {
        Some((place, since)) if here == place => return Ok(since),
        elsewhere => elsewhere.map(|_| now),
    };
    folder.write_note(LOCATION, &serde_json::to_vec(&(here, since))?).map(|()| since)
}

impl FileServer {
    /// Whether the files are this store's to delete: it is not suspect, and nothing suggests that it shares its bucket.
    pub(super) async fn owns_files(&self) -> bool {
        let (inner, Some(health)) = (&self.files.0, self.status.cluster().await) else { return false };
        let Some(bucket) = &inner.storage.bucket else { return !health.is_suspect() };
        let now = health.steady.measured;
        let may_be_copy = self.blocking(move |server| server.may_be_copy(now)).await.unwrap_or(true);
        bucket.config.may_delete && !may_be_copy && health.is_confirmed()
    }

    /// Whether the store is declared to be a copy, or has moved within a day and was not accepted since. Blocks.
    fn may_be_copy(&self, now: Wall) -> io::Result<bool> {
        let inner = &self.files.0;
        let is_recent = |moved: &Wall| now.0 < moved.0.saturating_add(micros(DAY));
        let moved = moved_at(&DataFolder(inner.folder.clone()), inner.address, now)?.filter(is_recent);
        let accepted = || self.suspicion().accepted(Sign::BucketFiles).max(self.suspicion().accepted(Sign::BucketMark));
        Ok(inner.is_drill.load(Ordering::Relaxed) || (moved.is_some() && accepted() < moved))
    }

    /// Records the result of a comparison, and raises or ends the alarm.
    async fn conclude(&self, sign: Sign, finding: Option<Finding>) -> io::Result<()> {
        self.blocking(move |server| {
            server.suspicion().set(sign, finding.as_ref()).map(|()| server.suspicion().report(server.status))
        })
        .await
    }

    /// Leaves only those files in `survey.unknown` for which no host has evidence. Returns false if a host is missing to
    /// decide whether they are a sign.
    pub(super) async fn compare_files(&self, sign: Sign, survey: &mut Survey) -> io::Result<bool> {
        let inner = &self.files.0;
        let renewed = std::mem::take(&mut survey.renewed);
        let has_unknown = !survey.unknown.is_empty();
        let accepted = self.blocking(move |server| {
            server.files.0.storage.ledger.add(&renewed);
            Ok(has_unknown.then(|| server.suspicion().accepted(sign)).flatten())
        });
        let accepted = accepted.await?;
        survey.unknown.retain(|_, stored| Some(*stored) > accepted);
        if has_unknown {
            let hashes = Vec::from_iter(survey.unknown.keys().copied());
            survey.explain(&hashes, &self.known(hashes.clone()).await?);
        }
        if survey.unknown.len() > STRAYS_MAX {
            let hashes = &Vec::from_iter(survey.unknown.keys().copied());
            let others = inner.peers.with_each(&BTreeSet::new(), |peer| async move { peer.known(hashes).await }).await;
            others.values().for_each(|known| survey.explain(hashes, known));
            if survey.unknown.len() > STRAYS_MAX && others.len() + 1 < inner.hosts.len() {
                return Ok(false);
            }
        }
        let holder = if sign == Sign::DiskFiles { inner.host.to_string() } else { "the bucket".to_owned() };
        let text = format!("{holder} has {} media files that this store has never heard of", survey.unknown.len());
        let newest = survey.unknown.values().max().filter(|_| survey.unknown.len() > STRAYS_MAX);
        self.conclude(sign, newest.map(|newest| Finding::new(text, *newest))).await.map(|()| true)
    }

    /// Compares the bucket's mark with the store. Returns false if another host has the marked writes, or may have them.
    pub(super) async fn compare_mark(&self, bucket: &Bucket) -> Result<bool, FileError> {
        let mut finding = None;
        if let Ok(Mark { time, position }) = serde_json::from_slice(&bucket.read_mark().await?) {
            let marked = position.clone();
            let compare = self.blocking(move |server| {
                let relation = read(&*server.store, |rows| marked.relation::<Payload>(rows))?;
                Ok((relation, relation.is_unknown(|| server.suspicion().open(Sign::BucketMark).is_some())))
            });
            let (relation, is_unknown) = compare.await?;
            if relation == Relation::Ahead {
                let peers = self.held_by_peers().await;
                let is_elsewhere = peers.iter().any(|held| Position::from(held).covers(&position));
                if is_elsewhere || peers.len() + 1 < self.files.0.hosts.len() {
                    return Ok(false);
                }
            }
            let text = "the media bucket was used by a store with writes that this one lacks";
            finding = is_unknown.then(|| Finding::new(text, time));
        }
        Ok(self.conclude(Sign::BucketMark, finding).await.map(|()| true)?)
    }

    async fn held_by_peers(&self) -> Vec<VersionVector> {
        self.files.peer_replicas().await.into_iter().map(|peer| peer.held).collect()
    }

    /// Marks the bucket whenever the use of files changes, and hourly. Never returns.
    pub(super) async fn keep_marking(&self, bucket: &Bucket, mut usage: watch::Receiver<u64>) {
        let mut marked = VersionVector::new();
        let mut retry = MARK_RETRY;
        loop {
            while !self.owns_files().await {
                sleep(MARK_RETRY).await;
            }
            // The probe reports a bucket that fails.
            let is_done = self.try_mark(bucket, &mut marked).await.unwrap_or(false);
            let _ = timeout(if is_done { MARK_INTERVAL } else { retry }, usage.changed()).await;
            retry = if is_done { MARK_RETRY } else { MARK_INTERVAL.min(retry * 2) };
        }
    }

    /// Writes the mark, unless that would replace another history's. Returns whether `marked` is current.
    async fn try_mark(&self, bucket: &Bucket, marked: &mut VersionVector) -> Result<bool, FileError> {
        let own = self.blocking(|server| {
            read(&*server.store, |rows| {
                let held = Meta::load(rows).vector;
                (Position::at::<Payload>(rows, &held), held)
            })
        });
        let (position, held) = own.await?;
        if held == *marked {
            return Ok(true);
        }
        let is_ours = self.compare_mark(bucket).await? && self.owns_files().await;
        // Otherwise the loss of this one host would leave the mark ahead of all others.
        if !is_ours || (self.files.0.hosts.len() > 1 && !self.held_by_peers().await.iter().any(|one| one.covers(&held)))
        {
            return Ok(false);
        }
        bucket.write_mark(serde_json::to_vec(&Mark { time: disk::now(), position }).map_err(io::Error::from)?).await?;
        *marked = held;
        Ok(true)
    }

    /// Turning `media.s3_delete` back on accepts what is in the bucket: the operator has confirmed that loss. A rolled-back
    /// store sees that change a second time, so it covers only what this store had listed. Call it after a listing. Blocks.
    pub(super) fn note_sharing(&self) -> io::Result<()> {
        let folder = DataFolder(self.files.0.folder.clone());
        if self.files.0.storage.bucket.as_ref().is_some_and(|bucket| !bucket.config.may_delete) {
            return folder.write_note(SHARED_BUCKET, &serde_json::to_vec(&disk::now())?);
        }
        let Some(note) = disk::found(fs::read(folder.note(SHARED_BUCKET)))? else { return Ok(()) };
        if let Ok(listed) = serde_json::from_slice(&note) {
            for sign in [Sign::BucketFiles, Sign::BucketMark] {
                self.suspicion().accept_until(sign, "media.s3_delete was turned on", listed);
            }
        }
        fs::remove_file(folder.note(SHARED_BUCKET))
    }
}
