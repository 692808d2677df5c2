//! Background work on a host's files: repair, collection and the scrub. One process of the host does it, under a file lock.
//!
//! It keeps no state. Each pass compares the disk with the tables ([`plan::Survey`]), so a crash at any point loses nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::sleep;

use super::error::FileError;
use super::handle::{Inner, on_transfer_thread};
use super::plan::{self, Survey};
use super::server::{FileServer, read};
use super::transfer::blocking;
use super::{disk, report};
use crate::limits;
use crate::social::model::files::FileHash;
use crate::social::tables::files as references;
use crate::social::uploads;
use crate::time::micros;
use crate::wire::files::Content;

/// The pause between passes, and what each stored file adds to it, so that large sites spend little time on them.
const PAUSE: Duration = Duration::from_secs(2);
const PAUSE_MICROS_PER_FILE: u64 = 1_000;
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// A file that has been needed for this long is reported as missing even before its repair was tried.
const OVERDUE: Duration = Duration::from_secs(600);
/// The scrub reads this many bytes per microsecond, which is megabytes per second.
const SCRUB_RATE: u64 = 30;

impl FileServer {
    /// Maintains the host's files whenever no other process does. Never returns.
    pub(crate) async fn maintain(self) {
        loop {
            sleep(PAUSE).await;
            let server = self.clone();
            match blocking(move || server.try_become_maintainer()).await {
                Ok(Some(_lock)) => {
                    tokio::join!(self.repair_and_collect(), self.scrub());
                }
                Ok(None) => {}
                Err(error) => tracing::debug!(%error, "cannot maintain the media files"),
            }
        }
    }

    /// A site without media needs no maintainer, and gets no folder.
    fn try_become_maintainer(&self) -> io::Result<Option<File>> {
        let disk = &self.files.0.disk;
        if disk.exists() || read(&*self.store, references::is_in_use)? { disk.try_maintain() } else { Ok(None) }
    }

    async fn repair_and_collect(&self) {
        loop {
            let pause = self.pass().await.unwrap_or_else(|error| {
                report::failure(self.files.0.host, &error);
                PAUSE
            });
            sleep(pause).await;
        }
    }

    /// Returns the pause before the next pass.
    async fn pass(&self) -> io::Result<Duration> {
        let (server, host) = (self.clone(), self.files.0.host);
        let survey = blocking(move || server.survey()).await?;
        report::usage(&survey);
        let overdue_at = disk::now().0.saturating_sub(micros(OVERDUE));
        if survey.missing.iter().any(|(_, file)| file.since.0 < overdue_at) {
            report::missing(host, survey.missing.len(), None);
        }
        let mut missing: Vec<Content> =
            survey.missing.iter().map(|(hash, file)| Content { hash: *hash, bytes: file.bytes }).collect();
        let mut cause = None;
        if !missing.is_empty() {
            let inner = Arc::clone(&self.files.0);
            (missing, cause) = on_transfer_thread(async move { repair(&inner, missing).await }).await?;
        }
        report::missing(host, missing.len(), cause.as_ref());
        let mut removed = 0;
        for unused in survey.unused.chunks(limits::FILES_PROPOSED_MAX) {
            let (server, unused) = (self.clone(), unused.to_vec());
            match on_transfer_thread(async move { server.collect(unused).await }).await? {
                Ok(count) => removed += count,
                Err(error) => {
                    tracing::debug!(%error, "unused files are kept for now");
                    break;
                }
            }
        }
        tracing::debug!(files = survey.files, missing = missing.len(), removed, "checked the media files");
        Ok((PAUSE + Duration::from_micros(survey.files.saturating_mul(PAUSE_MICROS_PER_FILE))).min(PAUSE_MAX))
    }

    /// Compares the disk with the tables, in one short transaction for each shard. Blocks.
    fn survey(&self) -> io::Result<Survey> {
        let (inner, mut survey) = (&self.files.0, Survey::default());
        inner.disk.remove_leftovers()?;
        for shard in 0..=u8::MAX {
            let now = disk::now();
            let needed = read(&*self.store, |rows| uploads::needed(rows, &[shard], now))?;
            survey.add(&needed, &inner.disk.list(shard)?, limits::FILE_GRACE, now);
        }
        Ok(survey)
    }

    /// Deletes the unused files to which all hosts consent, and returns their number.
    async fn collect(&self, unused: Vec<FileHash>) -> io::Result<usize> {
        let inner = Arc::clone(&self.files.0);
        // All connections come first. A host that loses its disk during the round then fails it, instead of consenting
        // for entries that it has forgotten and another host receives only after its own consent.
        let (mut tried, mut peers) = (BTreeSet::from([inner.host]), Vec::new());
        while tried != inner.hosts {
            peers.push(inner.peers.next(&mut tried).await.ok_or_else(|| io::Error::other("a host is unreachable"))?);
        }
        let (store, hosts) = (Arc::clone(&self.store), inner.hosts.clone());
        let (proposal, own) = blocking(move || {
            read(&*store, |rows| {
                let proposal = plan::propose(rows, &hosts, &unused, disk::now());
                let own = plan::consent(rows, &hosts, &proposal, disk::now());
                (proposal, own)
            })
        })
        .await?;
        let mut requests = Vec::new();
        for peer in &peers {
            requests.push(peer.consent(&proposal));
        }
        let others = try_join_all(requests).await?;
        let mut consents: BTreeMap<_, _> = peers.iter().map(|peer| peer.host).zip(others).collect();
        consents.insert(inner.host, own.into_iter().collect());
        let agreed = plan::collectable(&inner.hosts, &proposal, &consents);
        let remove = move |count, hash| Ok(count + usize::from(inner.disk.remove(hash)?));
        blocking(move || agreed.into_iter().try_fold(0, remove)).await
    }

    async fn scrub(&self) {
        let (period, mut last) = (self.files.0.config.scrub, disk::now());
        loop {
            sleep((period / 1_024).clamp(PAUSE, PAUSE_MAX)).await;
            let now = disk::now();
            for shard in plan::shards_to_scrub(period, std::mem::replace(&mut last, now), now) {
                if let Err(error) = self.scrub_shard(shard).await {
                    tracing::warn!(%error, "cannot scrub the media files");
                }
            }
        }
    }

    async fn scrub_shard(&self, shard: u8) -> io::Result<()> {
        let disk = self.files.0.disk.clone();
        for (hash, file) in blocking(move || disk.list(shard)).await? {
            let disk = self.files.0.disk.clone();
            if let Err(error) = blocking(move || disk.scrub(hash)).await {
                tracing::warn!(file = %hash, %error, "cannot scrub a media file");
            }
            sleep(Duration::from_micros(file.bytes / SCRUB_RATE)).await;
        }
        Ok(())
    }
}

/// Fetches files from one host after another. Returns those that are still missing, and why.
async fn repair(inner: &Inner, mut missing: Vec<Content>) -> (Vec<Content>, Option<FileError>) {
    let (mut tried, mut cause) = (BTreeSet::new(), FileError::Unavailable);
    while !missing.is_empty()
        && let Some(peer) = inner.peers.next(&mut tried).await
    {
        for content in std::mem::take(&mut missing) {
            let fetch = async {
                // A gateway may have fetched it since the survey.
                if inner.open_here(content).await?.is_none() {
                    let received = peer.get(content, &inner.temporary(content).await?).await?;
                    inner.install(received, content.hash).await?;
                }
                Ok::<(), FileError>(())
            };
            if let Err(error) = fetch.await {
                missing.push(content);
                if !matches!(error, FileError::Unavailable) {
                    cause = error;
                }
            }
        }
    }
    (missing, Some(cause))
}
