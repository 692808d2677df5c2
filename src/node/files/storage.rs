//! [`Storage`]: where one host keeps files. That is its disk, or a bucket with a cache on its disk.
//!
//! The cache is a folder of its own, so evicting from it never needs a check. Files that a host stored before it had a
//! bucket stay on its disk, and are served and collected as before, until they are [moved](Storage::move_to_bucket).

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tempfile::NamedTempFile;

use super::bucket::Bucket;
use super::disk::{self, Disk};
use super::error::FileError;
use super::ledger::Ledger;
use super::plan::{KnownFiles, Listed, Survey};
use super::transfer::{Fetches, blocking, on_transfer_thread};
use crate::store::Store;
use gaggle_base::id::HostId;
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_base::topology::{BucketConfig, Topology};
use gaggle_engine::replica::rows::Rows;
use gaggle_engine::social::posts::uploads;
use gaggle_engine::wire::files::Content;
use gaggle_net::tasks::spawn_blocking;
use gaggle_protocol::model::media::files::FileHash;

/// The storage of one host. Clones share it.
#[derive(Clone)]
pub struct Storage {
    pub disk: Disk,
    pub(super) cache: Disk,
    pub(super) bucket: Option<Arc<Bucket>>,
    pub(super) ledger: Ledger,
    downloads: Arc<Fetches>,
}

impl Storage {
    /// `base` is the folder of the topology file. Opens nothing yet.
    pub fn new(topology: &Topology, base: &Path, host: HostId, bucket: Option<&BucketConfig>) -> Self {
        let folder = base.join(&topology.data).join(host.to_string());
        let disk = Disk::new(&folder);
        let ledger = Ledger::new(&folder);
        let bucket = bucket.map(|config| Arc::new(Bucket::new(config, base, &topology.cluster)));
        Self { cache: disk.cache(), disk, bucket, ledger, downloads: Arc::default() }
    }

    /// The same storage for a store that is being restored in another folder, and brings its ledger from there.
    pub(crate) fn for_draft(self, folder: &Path) -> Self {
        Self { ledger: Ledger::new(folder), ..self }
    }

    /// Checks that the bucket, if there is one, accepts the credentials.
    pub async fn check_bucket(&self) -> Result<(), FileError> {
        let Some(bucket) = self.bucket.clone() else { return Ok(()) };
        on_transfer_thread(async move { bucket.find(Content { hash: FileHash([0; 32]), bytes: 0 }).await.map(drop) })
            .await?
    }

    /// The folder in which to receive a file, if the disk has space for it.
    pub(super) async fn temporary(&self, content: Content) -> io::Result<PathBuf> {
        let disk = self.disk.clone();
        blocking(move || disk.temporary(content.bytes)).await
    }

    /// Stores a temporary file durably, and returns it open. It is moved away from `path`.
    pub(super) async fn keep(&self, path: &Path, content: Content) -> Result<File, FileError> {
        let owned = path.to_owned();
        self.upload(blocking(move || File::open(owned)).await?, content).await?;
        Ok(self.install(path, content).await?)
    }

    /// Like [`Self::keep`] for a file that another host has sent for a reader, who gets it even if the bucket is down.
    pub(super) async fn keep_fetched(&self, fetched: NamedTempFile, content: Content) -> Result<File, FileError> {
        match self.keep(fetched.path(), content).await {
            Err(FileError::Bucket(_)) => Ok(self.install(fetched.path(), content).await?),
            result => result,
        }
    }

    /// Records that a file is about to be stored. Every way of storing one begins with this. Blocks.
    fn enter(&self, hash: FileHash) {
        let record = KnownFiles::of(hash, disk::now());
        self.ledger.add(&record);
        if self.bucket.is_none() {
            Ledger::arrivals(&self.disk).add(&record);
        }
    }

    /// Moves a verified file of a backup onto the disk, even if there is a bucket. Blocks.
    pub fn restore_to_disk(&self, path: &Path, hash: FileHash) -> io::Result<()> {
        self.enter(hash);
        self.disk.install(path, hash).map(drop)
    }

    /// Enters a file in the ledger, and then copies it into the bucket, if there is one.
    pub(super) async fn upload(&self, file: File, content: Content) -> Result<(), FileError> {
        let storage = self.clone();
        spawn_blocking(move || storage.enter(content.hash)).await.map_err(io::Error::from)?;
        let Some(bucket) = self.bucket.clone() else { return Ok(()) };
        on_transfer_thread(async move { bucket.put(&Arc::new(file), content).await.map(drop) }).await?
    }

    /// Like [`Self::upload`], unless the bucket lists the file. Use it only on the thread for transfers.
    pub(crate) async fn upload_if_absent(&self, file: File, content: Content) -> Result<(), FileError> {
        let bucket = self.bucket.as_ref().ok_or(FileError::Unavailable)?;
        if bucket.find(content).await?.is_empty() { self.upload(file, content).await } else { Ok(()) }
    }

    /// Moves a temporary file into the cache or, without a bucket, onto the disk.
    async fn install(&self, path: &Path, content: Content) -> io::Result<File> {
        let folder = if self.bucket.is_some() { &self.cache } else { &self.disk }.clone();
        let path = path.to_owned();
        blocking(move || folder.install(&path, content.hash)).await
    }

    /// Like [`Self::keep`], but caches nothing: no maintainer evicts while a backup is restored.
    pub(crate) async fn restore(&self, file: NamedTempFile, content: Content) -> Result<(), FileError> {
        match self.bucket {
            Some(_) => self.upload(file.into_file(), content).await,
            None => self.keep(file.path(), content).await.map(drop),
        }
    }

    /// Opens a file if this machine has it, without counting that as a use. Blocks.
    pub(crate) fn peek(&self, content: Content) -> io::Result<Option<File>> {
        self.disk.open(content)?.map_or_else(|| self.cache.open(content), |file| Ok(Some(file)))
    }

    /// Opens a file if this machine has it. Blocks.
    fn find(&self, content: Content) -> io::Result<Option<File>> {
        match self.disk.open(content)? {
            None if self.bucket.is_some() => Ok(self.cache.open(content)?.inspect(disk::mark_used)),
            found => Ok(found),
        }
    }

    /// Opens a file if this machine has it.
    pub(super) async fn open_here(&self, content: Content) -> io::Result<Option<File>> {
        let storage = self.clone();
        blocking(move || storage.find(content)).await
    }

    /// Opens a file, after downloading it into the cache if only the bucket has it. Asks no other host.
    pub(super) async fn open(&self, content: Content) -> Result<File, FileError> {
        let here = self.open_here(content).await?;
        if here.is_some() || self.bucket.is_none() {
            return here.ok_or(FileError::Unavailable);
        }
        let _turn = self.downloads.turn(content.hash).await;
        if let Some(file) = self.open_here(content).await? {
            return Ok(file);
        }
        let downloaded = self.download(content, self.temporary(content).await?).await?;
        Ok(self.install(downloaded.path(), content).await?)
    }

    /// Downloads and verifies a file, into a temporary file in a folder. `Unavailable` without a bucket.
    pub async fn download(&self, content: Content, folder: PathBuf) -> Result<NamedTempFile, FileError> {
        let bucket = self.bucket.clone().ok_or(FileError::Unavailable)?;
        on_transfer_thread(async move { bucket.fetch(content, &folder).await }).await?
    }

    /// Sets this machine's copies of a file aside if they are damaged.
    pub(super) async fn scrub(&self, hash: FileHash) -> io::Result<()> {
        let storage = self.clone();
        blocking(move || storage.disk.scrub(hash).and_then(|()| storage.cache.scrub(hash))).await
    }

    /// Begins a survey of the bucket, at a time of the steady clock. Blocks.
    pub(super) fn bucket_survey(&self, measured: Wall) -> Survey {
        Survey { ledger: self.ledger.load(measured), ..Survey::default() }
    }

    /// The same for the disk.
    pub(super) fn disk_survey(&self, measured: Wall) -> Survey {
        // Before the ledger, which gets each record first.
        let arrivals = Ledger::arrivals(&self.disk).load(measured);
        Survey { arrivals, dated_since: self.disk.dated_since(), ..self.bucket_survey(measured) }
    }

    /// The files on the disk that the history of a store knows. Blocks.
    pub(crate) fn known_on_disk(&self, store: &dyn Store) -> io::Result<BTreeSet<FileHash>> {
        let mut survey = self.disk_survey(Wall(0));
        let mut known = BTreeSet::new();
        for shard in 0..=u8::MAX {
            let listed = self.disk.list(shard)?;
            let hashes = Vec::from_iter(listed.keys().copied());
            let now = disk::now();
            let mut compare = |rows: &dyn Rows| {
                survey.add(&uploads::needed(rows, &[shard], now), &listed, limits::FILE_GRACE, now);
                survey.explain(&hashes, &survey.ledger.with_tables(rows, &hashes));
            };
            store.read(&mut compare).map_err(io::Error::other)?;
            known.extend(hashes.into_iter().filter(|hash| !survey.unknown.contains_key(hash)));
        }
        Ok(known)
    }

    /// Removes a file from the disk, once the bucket has returned its content. Uploads it first if necessary.
    /// `Unavailable` if neither has an intact copy.
    ///
    /// The ledger learns of the new copy only if the file is among the `known` ones. Moving the pictures of a lost week must
    /// not make them this store's to delete.
    pub async fn move_to_bucket(
        &self,
        hash: FileHash,
        listed: Listed,
        known: &BTreeSet<FileHash>,
    ) -> Result<(), FileError> {
        let storage = self.clone();
        let content = Content { hash, bytes: listed.bytes };
        let is_known = known.contains(&hash);
        let bucket = self.bucket.clone().ok_or(FileError::Unavailable)?;
        on_transfer_thread(async move {
            // A full disk is a reason to move files, so this may use the reserve.
            let folder = storage.disk.temporary_in_reserve()?;
            let newest = bucket.find(content).await?.into_iter().next();
            let object = match newest.filter(|object| object.replaces(&listed)) {
                Some(object) if bucket.get(object, &folder).await?.is_some() => object,
                Some(_) | None => {
                    let file = storage.disk.open(content)?.ok_or(FileError::Unavailable)?;
                    if is_known {
                        storage.enter(hash);
                    }
                    let object = bucket.put(&Arc::new(file), content).await?;
                    let returned = bucket.get(object, &folder).await?;
                    returned.map(|_| object).ok_or_else(|| FileError::Bucket("it returns other bytes".to_owned()))?
                }
            };
            Ok(blocking(move || storage.disk.discard(hash, object.stored.max(listed.stored))).await?)
        })
        .await?
    }
}
