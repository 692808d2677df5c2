//! [`Files`]: stores and opens files by content, wherever they are. Gateways use nothing else of this module, so another
//! kind of storage would replace only what is behind `store` and `open`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, Mutex, PoisonError, Weak};

use tempfile::{NamedTempFile, TempDir};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{Mutex as AsyncMutex, Semaphore};
use tokio_util::task::AbortOnDropHandle;

use super::disk::{self, Disk};
use super::error::FileError;
use super::peers::Peers;
use super::transfer::blocking;
use crate::id::{HostId, ProcessId};
use crate::limits;
use crate::net::Keyring;
use crate::social::model::files::{FileHash, FileRef};
use crate::topology::{MediaConfig, Topology};
use crate::wire::files::Content;

/// Runs the connections that this process opens for files, so that their encryption delays neither the node nor the
/// gateway. Its thread starts with the first transfer.
static TRANSFERS: LazyLock<io::Result<Runtime>> =
    LazyLock::new(|| Builder::new_multi_thread().worker_threads(1).thread_name("files").enable_all().build());

/// Runs work on the thread for transfers. Dropping the future cancels it.
pub(super) async fn on_transfer_thread<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> io::Result<T> {
    Ok(AbortOnDropHandle::new(transfers()?.spawn(work)).await?)
}

/// Runs work on the thread for transfers, and blocks until it is done.
pub(crate) fn block_on_transfer_thread<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> io::Result<T> {
    let (done, result) = std::sync::mpsc::sync_channel(1);
    transfers()?.spawn(async move { done.send(work.await).is_ok() });
    result.recv().map_err(io::Error::other)
}

fn transfers() -> io::Result<&'static Runtime> {
    TRANSFERS.as_ref().map_err(|error| io::Error::other(error.to_string()))
}

impl From<&FileRef> for Content {
    fn from(file: &FileRef) -> Self {
        Self { hash: file.hash, bytes: file.bytes }
    }
}

/// A process's access to the cluster's files. Clones share it.
#[derive(Clone)]
pub(crate) struct Files(pub(super) Arc<Inner>);

/// The state behind [`Files`].
pub(super) struct Inner {
    pub(super) config: MediaConfig,
    pub(super) host: HostId,
    /// All hosts, this one included.
    pub(super) hosts: BTreeSet<HostId>,
    pub(super) disk: Disk,
    /// The other hosts. Use them only on the thread for transfers.
    pub(super) peers: Peers,
    /// The copies that an acknowledgement waits for.
    copies: u32,
    pushes: Semaphore,
    fetches: Semaphore,
    /// A lock for each file that is being fetched, so that many requests cause one transfer.
    fetching: Mutex<BTreeMap<FileHash, Weak<AsyncMutex<()>>>>,
}

impl Files {
    /// The files as a process sees them; `None` if the topology lacks the process. `base` is the folder of the topology
    /// file. Opens nothing yet.
    pub(crate) fn new(topology: &Topology, base: &Path, process: ProcessId, config: MediaConfig) -> Option<Self> {
        let (host, certs) = (topology.process(process)?.host, base.join(&topology.certs));
        let others = topology.hosts.iter().filter(|other| other.id != host).cloned().collect();
        Some(Self(Arc::new(Inner {
            config,
            host,
            hosts: topology.hosts.iter().map(|host| host.id).collect(),
            disk: Disk::new(&base.join(&topology.data).join(host.to_string())),
            peers: Peers::new(others, certs.clone(), Keyring::private_key(&certs, process)),
            copies: topology.ack.copies(u32::try_from(topology.hosts.len()).unwrap_or(u32::MAX)),
            pushes: Semaphore::new(limits::FILE_TRANSFERS_MAX),
            fetches: Semaphore::new(limits::FILE_TRANSFERS_MAX),
            fetching: Mutex::default(),
        })))
    }

    /// The `[media]` table.
    pub(crate) fn config(&self) -> &MediaConfig {
        &self.0.config
    }

    /// A temporary folder on the data disk, if that has space for so many bytes above its reserve.
    pub(crate) fn scratch(&self, bytes: u64) -> Result<TempDir, FileError> {
        Ok(self.0.disk.scratch(bytes)?)
    }

    /// Moves a file from a [scratch](Self::scratch) folder into the store, and copies it to as many hosts as a post is.
    /// Returns the number of hosts that have synced it, which is lower only if some are unreachable.
    ///
    /// The file is deleted after the grace period, unless an upload record refers to it by then.
    pub(crate) async fn store(&self, path: &Path, content_type: &str) -> Result<(FileRef, u32), FileError> {
        let (disk, path) = (self.0.disk.clone(), path.to_owned());
        let (file, content) = blocking(move || {
            let file = File::open(&path)?;
            let content = disk::content_of(&file)?;
            disk.install(&path, content.hash)?;
            Ok((file, content))
        })
        .await?;
        let inner = Arc::clone(&self.0);
        let pushed = on_transfer_thread(async move {
            let _permit = inner.pushes.acquire().await;
            inner.peers.push(file, content, inner.copies.saturating_sub(1)).await
        });
        let pushed = pushed.await?;
        let copies = 1 + pushed.synced;
        // A post would get its copy on such a host, so its acknowledgement would overstate the durability of its picture.
        if copies < self.0.copies && pushed.rejected > 0 {
            return Err(FileError::DiskFull);
        }
        Ok((FileRef { hash: content.hash, bytes: content.bytes, content_type: content_type.to_owned() }, copies))
    }

    /// Opens a file. If this host lacks it, fetches and verifies it first.
    pub(crate) async fn open(&self, file: &FileRef) -> Result<File, FileError> {
        let content = Content::from(file);
        if let Some(file) = self.0.open_here(content).await? {
            return Ok(file);
        }
        let inner = Arc::clone(&self.0);
        on_transfer_thread(async move { inner.fetch(content).await }).await?
    }
}

impl Inner {
    /// Opens a file if this host has it.
    pub(super) async fn open_here(&self, content: Content) -> io::Result<Option<File>> {
        let disk = self.disk.clone();
        blocking(move || disk.open(content)).await
    }

    fn fetch_lock(&self, hash: FileHash) -> Arc<AsyncMutex<()>> {
        let mut locks = self.fetching.lock().unwrap_or_else(PoisonError::into_inner);
        locks.retain(|_, lock| lock.strong_count() > 0);
        let lock = locks.get(&hash).and_then(Weak::upgrade).unwrap_or_default();
        locks.insert(hash, Arc::downgrade(&lock));
        lock
    }

    async fn fetch(&self, content: Content) -> Result<File, FileError> {
        let lock = self.fetch_lock(content.hash);
        let _only_fetch = lock.lock().await;
        let _permit = self.fetches.acquire().await;
        if let Some(file) = self.open_here(content).await? {
            return Ok(file);
        }
        let fetched = self.peers.fetch(content, &self.temporary(content).await?).await?;
        Ok(self.install(fetched, content.hash).await?)
    }

    /// The folder in which to receive a file, if the disk has space for it.
    pub(super) async fn temporary(&self, content: Content) -> io::Result<PathBuf> {
        let disk = self.disk.clone();
        blocking(move || disk.temporary(content.bytes)).await
    }

    /// Moves a received file into place, and returns it open.
    pub(super) async fn install(&self, received: NamedTempFile, hash: FileHash) -> io::Result<File> {
        let disk = self.disk.clone();
        blocking(move || disk.install_received(received, hash)).await
    }
}
