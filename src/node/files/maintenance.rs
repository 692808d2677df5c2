//! Background work on a host's files: repair, collection, eviction and the scrub. One process of the host does it, under a
//! file lock.
//!
//! Each pass compares the disk or the bucket with the tables and the ledger ([`plan::Survey`]), so a crash at any point
//! loses nothing. Every host maintains the bucket, and hosts that do the same work twice do no harm.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::bucket::Bucket;
use super::error::FileError;
use super::handle::Inner;
use super::peers::Peer;
use super::plan::{self, Survey};
use super::server::{FileServer, read};
use super::storage::Storage;
use super::suspicion::Sign;
use super::transfer::{blocking, on_transfer_thread};
use super::{disk, report};
use gaggle_base::id::VersionVector;
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_base::topology::Role;
use gaggle_engine::replica::meta::Meta;
use gaggle_engine::social::posts::uploads::{self, Needed};
use gaggle_engine::social::tables::files as references;
use gaggle_engine::wire::files::{Content, Proposal};
use gaggle_engine::wire::health::BUCKET_UNCHECKED;
use gaggle_protocol::model::media::files::FileHash;

/// The pause between passes, and what each stored file adds to it, so that large sites spend little time on them.
const PAUSE: Duration = Duration::from_secs(2);
const PAUSE_MICROS_PER_FILE: u64 = 1_000;
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// Each file beyond this number adds more, up to a day, if none is missing. Meanwhile only new references are checked.
const MANY_FILES: u64 = 10_000;
const PAUSE_MICROS_PER_FURTHER_FILE: u64 = 1_000_000;
const NEW_FILES_PAUSE: Duration = Duration::from_secs(10);
/// What each cached file adds to the pause between evictions.
const PAUSE_MICROS_PER_CACHED_FILE: u64 = 100;
/// What each object adds to the pause between listings of the bucket. Providers charge for them.
const PAUSE_MICROS_PER_OBJECT: u64 = 10_000;
/// The longest pause between two checks of a bucket that fails or lacks files.
const RECHECK_PAUSE_MAX: Duration = Duration::from_secs(20);
/// The time for a proposal's entries to reach all hosts. Without it, a busy cluster would hardly ever consent.
const REPLICATION_PAUSE: Duration = Duration::from_millis(500);
/// A file that has been needed for this long is reported as missing even before its repair was tried.
const OVERDUE: Duration = Duration::from_secs(600);
/// The scrub reads this many bytes per microsecond, which is megabytes per second.
const SCRUB_RATE: u64 = 30;

/// A pause that grows with a number of files.
fn pause(least: Duration, files: u64, micros_per_file: u64) -> Duration {
    least + Duration::from_micros(files.saturating_mul(micros_per_file))
}

/// The pause after a check of the bucket. Providers charge for each, so it is short only while an alarm waits to end.
fn bucket_pause(tick: Duration, problems: usize) -> Duration {
    if problems == 0 { tick } else { tick.min(RECHECK_PAUSE_MAX) }
}

/// The pause after so many passes in a row have found no consent to a deletion. The restart of any process withholds that
/// for a moment, and an absent host for weeks.
fn consent_pause(tick: Duration, refusals: u32) -> Duration {
    if refusals == 0 { tick } else { tick.min(PAUSE * 2_u32.saturating_pow(refusals)) }
}

/// The pause of the checks that `scrub_seconds` speeds up.
fn tick(scrub: Duration) -> Duration {
    (scrub / 1_024).clamp(PAUSE, PAUSE_MAX)
}

impl FileServer {
    /// Maintains the host's files whenever no other process does. Never returns.
    pub(crate) async fn maintain(self) {
        self.storage().bucket.iter().for_each(|_| self.status.set_gauge(BUCKET_UNCHECKED, 1));
        loop {
            // Connectors try more often, so that repair's transfers are usually theirs.
            sleep(if self.files.0.role == Role::Connector { PAUSE / 4 } else { PAUSE }).await;
            match self.blocking(Self::try_become_maintainer).await {
                Ok(Some(_lock)) => {
                    let server = self.clone();
                    let work = async move {
                        let (usage, changes) = watch::channel(0);
                        let disk = server.maintain_disk(&usage);
                        let bucket = server.maintain_bucket(changes);
                        tokio::join!(disk, server.scrub(), server.evict(), bucket);
                    };
                    if let Err(error) = on_transfer_thread(work).await {
                        report::failure(self.files.0.host, Some(&error));
                    }
                }
                Ok(None) => self.status.remove_gauge(BUCKET_UNCHECKED),
                Err(error) => tracing::debug!(%error, "cannot maintain the media files"),
            }
        }
    }

    fn storage(&self) -> &Storage {
        &self.files.0.storage
    }

    /// A site without media or a bucket needs no maintainer, and gets no folder.
    fn try_become_maintainer(&self) -> io::Result<Option<File>> {
        let Storage { disk, bucket, .. } = self.storage();
        let is_needed = bucket.is_some() || disk.exists() || read(&*self.store, references::is_in_use)?;
        if is_needed { disk.try_maintain() } else { Ok(None) }
    }

    fn tick(&self) -> Duration {
        tick(self.files.0.config.scrub)
    }

    /// The needed files of a shard, in one short transaction. Blocks.
    fn needed(&self, shard: u8) -> io::Result<BTreeMap<FileHash, Needed>> {
        read(&*self.store, |rows| uploads::needed(rows, &[shard], disk::now()))
    }

    async fn new_survey(&self, begin: fn(&Storage, Wall) -> Survey) -> io::Result<Survey> {
        let measured = self.status.expiry_time().await.measured;
        self.blocking(move |server| Ok(begin(server.storage(), measured))).await
    }

    async fn maintain_disk(&self, usage: &watch::Sender<u64>) {
        loop {
            let files = self.disk_pass(usage).await.unwrap_or_else(|error| {
                report::failure(self.files.0.host, Some(&error));
                0
            });
            sleep(pause(PAUSE, files, PAUSE_MICROS_PER_FILE).min(PAUSE_MAX)).await;
        }
    }

    /// Returns the number of files on the disk and in the cache.
    async fn disk_pass(&self, usage: &watch::Sender<u64>) -> io::Result<u64> {
        let cursor = self.blocking(|server| read(&*server.store, |rows| Meta::load(rows).vector)).await?;
        let survey = self.new_survey(Storage::disk_survey).await?;
        let (mut survey, cached) = self.blocking(|server| server.survey_disk(survey)).await?;
        usage.send_if_modified(|last| std::mem::replace(last, survey.usage) != survey.usage);
        let is_compared = self.compare_files(Sign::DiskFiles, &mut survey).await?;
        report::failure(self.files.0.host, None);
        report::usage(&survey);
        if self.storage().bucket.is_none() {
            self.repair(&self.files.0.host.to_string(), &survey).await;
        }
        for unused in survey.released().chunks(limits::FILES_PROPOSED_MAX) {
            let Some(agreed) = self.agreed(unused).await else { break };
            let disk = self.storage().disk.clone();
            blocking(move || agreed.into_iter().try_for_each(|hash| disk.remove(hash).map(drop))).await?;
        }
        tracing::debug!(files = survey.files, unused = survey.unused.len(), "checked the media files");
        let files = survey.files + cached;
        let rest = pause(Duration::ZERO, files.saturating_sub(MANY_FILES), PAUSE_MICROS_PER_FURTHER_FILE);
        if !rest.is_zero() && survey.missing.is_empty() && is_compared && self.owns_files().await {
            drop(survey);
            timeout(rest.min(limits::DAY), self.fetch_new_files(cursor, usage)).await.unwrap_or(Ok(()))?;
        }
        Ok(files)
    }

    /// Those of some files that the disk should have and lacks. Blocks.
    fn missing(&self, needed: BTreeMap<FileHash, Needed>) -> Vec<Content> {
        let Storage { disk, bucket, .. } = self.storage();
        let files = needed.into_iter().map(|(hash, file)| Content { hash, bytes: file.bytes });
        files.filter(|file| bucket.is_none() && !matches!(disk.open(*file), Ok(Some(_)))).collect()
    }

    /// Fetches the files that entries after a cursor need, until that fails or the log has a gap.
    async fn fetch_new_files(&self, mut cursor: VersionVector, usage: &watch::Sender<u64>) -> io::Result<()> {
        loop {
            let usage = usage.clone();
            let found = self.blocking(move |server| {
                let needed = read(&*server.store, |rows| uploads::needed_after(rows, &mut cursor, disk::now()))?;
                let Some((needed, has_more)) = needed else { return Ok(None) };
                usage.send_if_modified(|_| !needed.is_empty());
                Ok(Some((server.missing(needed), cursor, has_more)))
            });
            let Some((missing, next, has_more)) = found.await? else { return Ok(()) };
            if !repair(&self.files.0, missing).await.0.is_empty() {
                return Ok(());
            }
            cursor = next;
            if !has_more {
                sleep(NEW_FILES_PAUSE).await;
            }
        }
    }

    /// Compares the disk with the tables. Also removes unused files from the cache, and counts its files. Blocks.
    fn survey_disk(&self, mut survey: Survey) -> io::Result<(Survey, u64)> {
        let Storage { disk, cache, .. } = self.storage();
        let mut cached = 0;
        disk.remove_leftovers()?;
        for shard in 0..=u8::MAX {
            let now = disk::now();
            let needed = self.needed(shard)?;
            survey.add(&needed, &disk.list(shard)?, limits::FILE_GRACE, now);
            for hash in cache.list(shard)?.into_keys() {
                cached += u64::from(needed.contains_key(&hash) || !cache.remove(hash)?);
            }
        }
        Ok((survey, cached))
    }

    async fn evict(&self) {
        loop {
            let storage = self.storage().clone();
            let files = blocking(move || trim_cache(&storage)).await.unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot trim the media cache");
                0
            });
            // Nothing fills the cache of a host that no longer has a bucket.
            if self.storage().bucket.is_none() {
                return;
            }
            sleep(pause(PAUSE, files, PAUSE_MICROS_PER_CACHED_FILE)).await;
        }
    }

    async fn maintain_bucket(&self, usage: watch::Receiver<u64>) {
        let Some(bucket) = &self.storage().bucket else { return };
        self.status.set_gauge(BUCKET_UNCHECKED, 1);
        let probes = async {
            let mut has_worked = false;
            loop {
                // Writes are rare, because a bucket may keep every version.
                let probe = if has_worked { bucket.probe_read().await } else { bucket.probe_write().await };
                has_worked = probe.is_ok();
                report::bucket(self.files.0.host, probe.err());
                sleep(bucket_pause(self.tick(), usize::from(!has_worked))).await;
            }
        };
        let passes = async {
            let mut refusals = 0;
            loop {
                let next = self.bucket_pass(bucket, &mut refusals).await.unwrap_or_else(|error| {
                    tracing::warn!(error = %io::Error::from(error), "cannot check the media bucket");
                    bucket_pause(self.tick(), 1)
                });
                sleep(next).await;
            }
        };
        tokio::join!(probes, passes, self.keep_marking(bucket, usage));
    }

    /// Returns the pause before the next pass.
    async fn bucket_pass(&self, bucket: &Bucket, refusals: &mut u32) -> Result<Duration, FileError> {
        let mut survey = self.new_survey(Storage::bucket_survey).await?;
        let mut listing = bucket.list()?;
        for shard in 0..=u8::MAX {
            let server = self.clone();
            let now = disk::now();
            let objects = listing.shard(shard).await?;
            survey.add_objects(&blocking(move || server.needed(shard)).await?, objects, limits::FILE_GRACE, now);
        }
        report::bucket_usage(&survey);
        self.blocking(Self::note_sharing).await?;
        let is_compared = self.compare_mark(bucket).await? & self.compare_files(Sign::BucketFiles, &mut survey).await?;
        if is_compared {
            self.status.remove_gauge(BUCKET_UNCHECKED);
        }
        let mut waiting = self.repair("the bucket", &survey).await + usize::from(!is_compared);
        if !bucket.config.may_delete {
            report::undeleted(survey.unused.len());
        } else if is_compared && self.owns_files().await {
            *refusals = if self.collect_objects(bucket, &survey).await? == 0 { 0 } else { *refusals + 1 };
        } else {
            *refusals = 0;
            waiting += survey.unused.len();
        }
        // An alarm ends only with a pass, and the host that has the files may be starting.
        Ok(pause(bucket_pause(consent_pause(self.tick(), *refusals), waiting), survey.files, PAUSE_MICROS_PER_OBJECT))
    }

    /// Deletes the objects that have a newer copy, and the unused ones to which all hosts consent. Counts the others.
    async fn collect_objects(&self, bucket: &Bucket, survey: &Survey) -> Result<usize, FileError> {
        for object in &survey.superseded {
            bucket.delete(*object).await?;
        }
        let released = survey.released();
        let mut deleted = 0;
        for unused in released.chunks(limits::FILES_PROPOSED_MAX) {
            let Some(agreed) = self.agreed(unused).await else { break };
            deleted += agreed.len();
            for hash in agreed {
                if let Some(object) = survey.unused_objects.get(&hash) {
                    bucket.delete(*object).await?;
                }
            }
        }
        Ok(released.len() - deleted)
    }

    /// Copies the missing files to their holder, which is this host or the bucket. Reports and counts those that remain.
    async fn repair(&self, holder: &str, survey: &Survey) -> usize {
        let inner = &self.files.0;
        let overdue_at = disk::now().0.saturating_sub(micros(OVERDUE));
        if survey.missing.iter().any(|(_, file)| file.since.0 < overdue_at) {
            report::missing(holder, survey.missing.len(), None);
        }
        let mut missing: Vec<Content> =
            survey.missing.iter().map(|(hash, file)| Content { hash: *hash, bytes: file.bytes }).collect();
        // Hosts that fill one bucket start at different files.
        missing.rotate_left(survey.missing.len() * inner.hosts.range(..inner.host).count() / inner.hosts.len());
        let (missing, cause) = repair(inner, missing).await;
        report::missing(holder, missing.len(), Some(&cause));
        missing.len()
    }

    /// The unused files to whose deletion all hosts consent; `None` if one cannot be asked.
    async fn agreed(&self, unused: &[FileHash]) -> Option<Vec<FileHash>> {
        self.owns_files().await.then_some(())?;
        let round = self.ask_all(unused.to_vec()).await;
        round.inspect_err(|error| tracing::debug!(%error, "unused files are kept for now")).ok()
    }

    async fn ask_all(&self, unused: Vec<FileHash>) -> io::Result<Vec<FileHash>> {
        let inner = &self.files.0;
        // All connections come first. A host that loses its disk during the round then fails it, instead of consenting
        // for entries that it has forgotten and another host receives only after its own consent.
        let mut tried = BTreeSet::from([inner.host]);
        let mut peers = Vec::new();
        while tried != inner.hosts {
            peers.push(inner.peers.next(&mut tried).await.ok_or_else(|| io::Error::other("a host is unreachable"))?);
        }
        let store = Arc::clone(&self.store);
        let hosts = inner.hosts.clone();
        let proposal =
            blocking(move || read(&*store, |rows| plan::propose(rows, &hosts, &unused, disk::now()))).await?;
        let confirmed = self.round(&peers, self.round(&peers, proposal).await?).await?;
        Ok(confirmed.files.into_iter().map(|(hash, _)| hash).collect())
    }

    /// Asks all hosts once, and returns what they agree to.
    async fn round(&self, peers: &[Peer], proposal: Proposal) -> io::Result<Proposal> {
        if proposal.files.is_empty() {
            return Ok(proposal);
        }
        sleep(REPLICATION_PAUSE).await;
        let mut requests = Vec::new();
        for peer in peers {
            requests.push(peer.consent(&proposal));
        }
        let others = try_join_all(requests).await?;
        let mut consents: BTreeMap<_, _> = peers.iter().map(|peer| peer.host).zip(others).collect();
        consents.insert(self.files.0.host, self.consent(proposal.clone()).await?);
        Ok(plan::agreed(&self.files.0.hosts, proposal, &consents))
    }

    async fn scrub(&self) {
        let period = self.files.0.config.scrub;
        let mut last = disk::now();
        loop {
            sleep(self.tick()).await;
            let now = disk::now();
            for shard in plan::shards_to_scrub(period, std::mem::replace(&mut last, now), now) {
                if let Err(error) = self.scrub_shard(shard).await {
                    tracing::warn!(%error, "cannot scrub the media files");
                }
            }
        }
    }

    async fn scrub_shard(&self, shard: u8) -> io::Result<()> {
        let Storage { disk, cache, .. } = self.storage().clone();
        let files = blocking(move || Ok(disk.list(shard)?.into_iter().chain(cache.list(shard)?))).await?;
        for (hash, file) in files {
            if let Err(error) = self.storage().scrub(hash).await {
                tracing::warn!(file = %hash, %error, "cannot scrub a media file");
            }
            sleep(Duration::from_micros(file.bytes / SCRUB_RATE)).await;
        }
        // On a large site, the next survey may be a day away.
        repair(&self.files.0, self.blocking(move |server| Ok(server.missing(server.needed(shard)?))).await?).await;
        Ok(())
    }
}

/// Evicts files until the cache is within its limit, and returns how many it had. Blocks.
fn trim_cache(storage: &Storage) -> io::Result<u64> {
    let mut cached = Vec::new();
    for shard in 0..=u8::MAX {
        cached.extend(storage.cache.list(shard)?);
    }
    let files = cached.len() as u64;
    let mut bytes = cached.iter().map(|(_, file)| file.bytes).sum::<u64>();
    // On a small disk, a full cache must leave space for the next upload or download.
    let space = (bytes + storage.disk.free_bytes()?).saturating_sub(2 * limits::FILES_DISK_RESERVE);
    let limit = storage.bucket.as_ref().map_or(0, |bucket| bucket.config.cache_bytes.min(space));
    for (hash, file) in plan::evictions(cached, limit) {
        storage.cache.discard(hash, file.stored)?;
        bytes -= file.bytes;
    }
    if storage.bucket.is_some() {
        report::cache_usage(bytes);
    }
    Ok(files)
}

/// Repairs a file without other hosts. `Unavailable` if that is not possible.
async fn repair_here(storage: &Storage, content: Content) -> Result<(), FileError> {
    // A gateway or another host may have stored it since the survey.
    if let Some(bucket) = &storage.bucket
        && !bucket.find(content).await?.is_empty()
    {
        return Ok(());
    }
    storage.upload(storage.open_here(content).await?.ok_or(FileError::Unavailable)?, content).await
}

/// Takes files from this machine, and then from one host after another. Returns those that are still missing, and why.
async fn repair(inner: &Inner, mut missing: Vec<Content>) -> (Vec<Content>, FileError) {
    let storage = &inner.storage;
    let mut tried = BTreeSet::new();
    let mut peer = None::<Peer>;
    let mut cause = FileError::Unavailable;
    loop {
        for content in std::mem::take(&mut missing) {
            let result = match (repair_here(storage, content).await, &peer) {
                (Err(FileError::Unavailable | FileError::Io(_)), Some(peer)) => {
                    repair_from(storage, peer, content).await
                }
                (result, _) => result,
            };
            if let Err(error) = result {
                missing.push(content);
                if !matches!(error, FileError::Unavailable) {
                    cause = error;
                }
            }
        }
        peer = if missing.is_empty() { None } else { inner.peers.next(&mut tried).await };
        if peer.is_none() {
            return (missing, cause);
        }
    }
}

async fn repair_from(storage: &Storage, peer: &Peer, content: Content) -> Result<(), FileError> {
    let received = peer.get(content, &storage.temporary(content).await?).await?;
    storage.keep(received.path(), content).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::topology::MediaConfig;

    #[test]
    fn a_bucket_is_probed_every_five_minutes_unless_it_fails() {
        let tick = tick(MediaConfig::default().scrub);
        assert_eq!([0, 1].map(|problems| bucket_pause(tick, problems).as_secs()), [300, 20]);
        assert_eq!([0, 1, 2, 8, 99].map(|refusals| consent_pause(tick, refusals).as_secs()), [300, 4, 8, 300, 300]);
    }
}
