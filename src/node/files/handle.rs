//! [`Files`]: stores and opens files by content, wherever they are. Gateways use nothing else of this module.
//!
//! A host's connector does the transfers to and from other hosts. While it does not respond, a gateway does them itself.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tempfile::TempDir;
use tokio::sync::Semaphore;

use super::disk;
use super::error::FileError;
use super::peers::Peers;
use super::storage::Storage;
use super::transfer::{Fetches, blocking, on_transfer_thread};
use crate::demo::DemoFolder;
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::limits;
use gaggle_base::topology::{MediaConfig, Role, Settings, Topology};
use gaggle_engine::wire::files::{Content, Copies, FileRequest, FileResponse};
use gaggle_net::Keyring;
use gaggle_protocol::model::media::files::FileRef;

/// A process's access to the cluster's files. Clones share it.
#[derive(Clone)]
pub struct Files(pub(super) Arc<Inner>);

/// The state behind [`Files`].
pub(super) struct Inner {
    pub(super) config: MediaConfig,
    pub(super) host: HostId,
    /// The address of its first process.
    pub(super) address: IpAddr,
    /// Its data folder.
    pub(super) folder: PathBuf,
    /// All hosts, this one included.
    pub(super) hosts: BTreeSet<HostId>,
    pub(super) role: Role,
    /// Whether the site is a practice restore or a copy.
    pub(super) is_drill: AtomicBool,
    pub(super) storage: Storage,
    /// The other hosts. Use them only on the thread for transfers.
    pub(super) peers: Peers,
    /// This host's connectors, unless this process is one.
    connectors: Peers,
    /// The copies that an acknowledgement waits for, without a bucket.
    copies: u32,
    pushes: Semaphore,
    fetches: Fetches,
}

impl Files {
    /// The files as a process sees them; `None` if the topology lacks the process. `base` is the folder of the topology
    /// file. Opens nothing yet.
    pub fn new(topology: &Topology, base: &Path, process: ProcessId, settings: &Settings) -> Option<Self> {
        let own = topology.process(process)?;
        let certs = base.join(&topology.certs);
        let key = Keyring::private_key(&certs, process);
        let (mut here, others): (Vec<_>, Vec<_>) = topology.hosts.iter().cloned().partition(|host| host.id == own.host);
        for host in &mut here {
            host.processes.retain(|other| other.role == Role::Connector && own.role != Role::Connector);
        }
        here.retain(|host| !host.processes.is_empty() && !others.is_empty());
        Some(Self(Arc::new(Inner {
            config: settings.media,
            host: own.host,
            address: topology.host(own.host)?.processes.first()?.addr.ip(),
            folder: base.join(&topology.data).join(own.host.to_string()),
            hosts: topology.hosts.iter().map(|host| host.id).collect(),
            role: own.role,
            is_drill: settings.is_drill.into(),
            storage: Storage::new(topology, base, own.host, settings.bucket.as_ref()),
            peers: Peers::new(others, certs.clone(), key.clone()).in_demo(DemoFolder::find(topology, base), own.host),
            connectors: Peers::new(here, certs, key),
            copies: topology.ack.copies(u32::try_from(topology.hosts.len()).unwrap_or(u32::MAX)),
            pushes: Semaphore::new(limits::FILE_TRANSFERS_MAX),
            fetches: Fetches::default(),
        })))
    }

    /// Applies the settings that change without a restart.
    pub(crate) fn update(&self, settings: &Settings) {
        self.0.is_drill.store(settings.is_drill, Ordering::Relaxed);
    }

    /// The host of this process.
    pub fn host(&self) -> HostId {
        self.0.host
    }

    /// The `[media]` table.
    pub fn config(&self) -> &MediaConfig {
        &self.0.config
    }

    /// A temporary folder on the data disk, if that has space for so many bytes above its reserve.
    pub fn scratch(&self, bytes: u64) -> Result<TempDir, FileError> {
        Ok(self.0.storage.disk.scratch(bytes)?)
    }

    /// Moves a file from a [scratch](Self::scratch) folder into the bucket, or onto as many hosts as a post is on. Returns the
    /// number of copies, which is lower only if hosts are unreachable. A bucket counts as one.
    ///
    /// The file is deleted after the grace period, unless an upload record refers to it by then.
    pub async fn store(&self, path: &Path, content_type: &str) -> Result<(FileRef, u32), FileError> {
        let inner = Arc::clone(&self.0);
        let owned = path.to_owned();
        let content = blocking(move || disk::content_of(&File::open(owned)?)).await?;
        let _permit = self.0.pushes.acquire().await;
        let file = inner.storage.keep(path, content).await.inspect_err(log_bucket_failure)?;
        let wanted = if inner.storage.bucket.is_some() { 0 } else { inner.copies.saturating_sub(1) };
        let mut pushed = Copies::default();
        if wanted > 0 {
            pushed = on_transfer_thread(async move {
                if let Some(FileResponse::Pushed(pushed)) = inner.connectors.delegate(&FileRequest::Push(content)).await
                {
                    return pushed;
                }
                inner.peers.push(file, content, wanted).await
            })
            .await?;
        }
        // A post would get its copy on such a host, so its acknowledgement would overstate the durability of its picture.
        if pushed.synced < wanted && pushed.rejected > 0 {
            return Err(FileError::DiskFull);
        }
        Ok((
            FileRef { hash: content.hash, bytes: content.bytes, content_type: content_type.to_owned() },
            1 + pushed.synced,
        ))
    }

    /// Opens a file. If this host lacks it, fetches and verifies it first: from the bucket, or else from another host.
    pub async fn open(&self, file: &FileRef) -> Result<File, FileError> {
        let content = Content::from(file);
        match self.0.storage.open(content).await {
            Err(FileError::Unavailable) => self.pull(content).await,
            Err(outage @ FileError::Bucket(_)) => self.pull(content).await.map_err(|_| outage),
            result => result,
        }
    }

    /// Fetches a file from another host, and stores it.
    pub(super) async fn pull(&self, content: Content) -> Result<File, FileError> {
        let inner = Arc::clone(&self.0);
        on_transfer_thread(async move {
            let storage = &inner.storage;
            let _turn = inner.fetches.turn(content.hash).await;
            if storage.open_here(content).await?.is_none()
                && inner.connectors.delegate(&FileRequest::Pull(content)).await == Some(FileResponse::Unavailable)
            {
                return Err(FileError::Unavailable);
            }
            if let Some(file) = storage.open_here(content).await? {
                return Ok(file);
            }
            let fetched = inner.peers.fetch(content, &storage.temporary(content).await?).await?;
            storage.keep_fetched(fetched, content).await
        })
        .await?
    }

    /// Copies a file that another process of this host has stored to other hosts.
    pub(super) async fn push(&self, content: Content) -> io::Result<Copies> {
        let inner = Arc::clone(&self.0);
        let file = self.0.storage.open(content).await?;
        on_transfer_thread(async move { inner.peers.push(file, content, inner.copies.saturating_sub(1)).await }).await
    }
}

fn log_bucket_failure(error: &FileError) {
    if let FileError::Bucket(reason) = error {
        tracing::warn!(reason, "cannot store an upload in the media bucket");
    }
}
