//! The client of the file protocol: pushes files to other hosts, fetches them, and asks for consent to delete them.
//!
//! Each operation opens new connections and uses the hosts in the order in which they respond. It therefore needs no
//! view of the cluster, and never waits for a dead host while a live one will do.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tempfile::NamedTempFile;
use tokio::sync::OnceCell;

use super::error::FileError;
use super::transfer::{self, blocking};
use crate::demo::DemoFolder;
use gaggle_base::id::HostId;
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_base::topology::{HostSpec, Role};
use gaggle_engine::wire::files::{Consent, Content, Copies, FileRequest, FileResponse, Proposal};
use gaggle_net::{ClientEndpoint, Identity, Keyring, Link, RecvStream, SendStream};
use gaggle_protocol::model::media::files::FileHash;

/// How long one process of a host has to respond before the next one is tried as well.
const NEXT_PROCESS_AFTER: Duration = Duration::from_millis(150);
/// How long a connector may work on a transfer. The connection fails much sooner if the connector dies or stops.
const RELAY_TIME_MAX: Duration = Duration::from_secs(1_800);

/// A connection to one host.
pub(super) struct Peer {
    pub(super) host: HostId,
    link: Link,
}

pub(super) fn unexpected(response: FileResponse) -> io::Error {
    io::Error::other(if let FileResponse::Failed(reason) = response {
        reason
    } else {
        "unexpected response".to_owned()
    })
}

impl Peer {
    pub(super) async fn request(&self, request: &FileRequest) -> io::Result<(SendStream, RecvStream)> {
        let (mut out, input) = self.link.open_bi().await.map_err(io::Error::other)?;
        transfer::send(&mut out, request).await?;
        Ok((out, input))
    }

    /// Sends a request that needs no file, and returns the response.
    pub(super) async fn call(&self, request: &FileRequest) -> io::Result<FileResponse> {
        let (_out, mut input) = self.request(request).await?;
        transfer::receive(&mut input).await
    }

    /// Returns when the host has synced the file.
    async fn put(&self, file: &Arc<File>, content: Content) -> io::Result<()> {
        let (mut out, mut input) = self.request(&FileRequest::Put(content)).await?;
        transfer::send_file(&mut out, file, content).await?;
        let response = transfer::receive_after(&mut input, limits::bucket_transfer_time(content.bytes)).await?;
        if response == FileResponse::Stored { Ok(()) } else { Err(unexpected(response)) }
    }

    /// Fetches a file into a temporary file in a folder. `Unavailable` means that another host may do better.
    pub(super) async fn get(&self, content: Content, folder: &Path) -> Result<NamedTempFile, FileError> {
        let fetch = async {
            let (_out, mut input) = self.request(&FileRequest::Get(content)).await?;
            let response = transfer::receive_after(&mut input, limits::bucket_transfer_time(content.bytes)).await?;
            if response != FileResponse::Found {
                return Err(unexpected(response));
            }
            transfer::receive_file(&mut input, folder.to_owned(), content).await
        };
        fetch.await.map_err(|error| {
            tracing::debug!(host = %self.host, file = %content.hash, %error, "cannot fetch a file");
            if error.kind() == io::ErrorKind::StorageFull { FileError::DiskFull } else { FileError::Unavailable }
        })
    }

    /// Whether the host can send a file. The transfer is abandoned as it begins.
    pub(super) async fn has(&self, content: Content) -> io::Result<bool> {
        Ok(self.call(&FileRequest::Get(content)).await? == FileResponse::Found)
    }

    /// The proposed files to whose deletion the host consents.
    pub(super) async fn consent(&self, proposal: &Proposal) -> io::Result<Consent> {
        let response = self.call(&FileRequest::Collect(proposal.clone())).await?;
        if let FileResponse::Consent(consent) = response { Ok(consent) } else { Err(unexpected(response)) }
    }

    /// Until when the host knows each of these files.
    pub(super) async fn known(&self, hashes: &[FileHash]) -> io::Result<Vec<Option<Wall>>> {
        let mut all = Vec::new();
        for chunk in hashes.chunks(limits::FILES_PROPOSED_MAX) {
            let response = self.call(&FileRequest::Known(chunk.to_vec())).await?;
            let FileResponse::Known(known) = response else { return Err(unexpected(response)) };
            all.extend(known);
        }
        Ok(all)
    }
}

/// The hosts to exchange files with, and the process key with which to authenticate to them.
pub struct Peers {
    hosts: Vec<HostSpec>,
    /// The folder of public keys.
    certs: PathBuf,
    /// The file of the private key.
    key: PathBuf,
    identity: OnceLock<Identity>,
    /// The endpoint is bound on first use, and runs on that caller's runtime.
    endpoint: OnceCell<ClientEndpoint>,
    /// In the demo, its folder and this host.
    demo: Option<(DemoFolder, HostId)>,
}

impl Peers {
    /// Creates the client. The key and the socket are opened on first use.
    pub fn new(hosts: Vec<HostSpec>, certs: PathBuf, key: PathBuf) -> Self {
        Self { hosts, certs, key, identity: OnceLock::new(), endpoint: OnceCell::new(), demo: None }
    }

    /// Respects the demo's cut links. Otherwise an isolated host would hand its writes over on a file connection.
    pub(super) fn in_demo(self, folder: Option<DemoFolder>, own: HostId) -> Self {
        Self { demo: folder.map(|folder| (folder, own)), ..self }
    }

    async fn dial(&self, host: &HostSpec) -> io::Result<Peer> {
        if self.demo.as_ref().is_some_and(|(folder, own)| folder.cut(*own, host.id).exists()) {
            return Err(io::ErrorKind::HostUnreachable.into());
        }
        let certs = self.certs.clone();
        let key = self.key.clone();
        let known = self.identity.get().cloned();
        // The public keys are read each time, because an operator may replace one.
        let (keyring, identity) = blocking(move || {
            let identity = known.map_or_else(|| Identity::load(&key), Ok).map_err(io::Error::other)?;
            Ok((Keyring::load(&certs).map_err(io::Error::other)?, identity))
        })
        .await?;
        let identity = self.identity.get_or_init(|| identity);
        let endpoint = self.endpoint.get_or_try_init(|| async { ClientEndpoint::bind() });
        let endpoint = endpoint.await.map_err(io::Error::other)?;
        // Any process can serve files. Connectors come first and workers last, to keep transfers off the primary.
        let mut processes: Vec<_> = host.processes.iter().rev().collect();
        processes.sort_by_key(|process| (process.role == Role::Worker, process.role == Role::Master));
        let mut attempts = FuturesUnordered::new();
        let mut delay = Duration::ZERO;
        for process in processes {
            let (addr, Some(key)) = (process.addr, keyring.key(process.id)) else { continue };
            attempts.push(async move {
                tokio::time::sleep(delay).await;
                endpoint.dial_files(addr, key, identity).await
            });
            delay += NEXT_PROCESS_AFTER;
        }
        let mut failure = io::Error::other("no public key of its processes is known");
        while let Some(attempt) = attempts.next().await {
            match attempt {
                Ok(link) => {
                    link.limit_sent(limits::FILE_WINDOW_BYTES);
                    return Ok(Peer { host: host.id, link });
                }
                Err(error) => failure = io::Error::other(error),
            }
        }
        Err(failure)
    }

    async fn try_dial(&self, host: &HostSpec) -> Option<Peer> {
        self.dial(host).await.inspect_err(|error| tracing::debug!(host = %host.id, %error, "no file connection")).ok()
    }

    /// Connects to the host that responds first, among those that are not in `tried`, and adds it there.
    pub(super) async fn next(&self, tried: &mut BTreeSet<HostId>) -> Option<Peer> {
        let mut attempts = FuturesUnordered::new();
        for host in &self.hosts {
            if !tried.contains(&host.id) {
                attempts.push(self.try_dial(host));
            }
        }
        while let Some(attempt) = attempts.next().await {
            if let Some(peer) = attempt {
                tried.insert(peer.host);
                return Some(peer);
            }
        }
        None
    }

    /// Works with all hosts at once, except those in `skipped`. Returns the results of those where it succeeds.
    pub(super) async fn with_each<T, F: Future<Output = io::Result<T>>>(
        &self,
        skipped: &BTreeSet<HostId>,
        work: impl Fn(Peer) -> F,
    ) -> BTreeMap<HostId, T> {
        let work = &work;
        let mut attempts = Vec::new();
        for host in &self.hosts {
            if !skipped.contains(&host.id) {
                attempts.push(async move { Some((host.id, work(self.try_dial(host).await?).await.ok()?)) });
            }
        }
        futures_util::future::join_all(attempts).await.into_iter().flatten().collect()
    }

    /// Has one of these processes do a transfer. `None` if none responds quickly, or if it fails on the way.
    pub(super) async fn delegate(&self, request: &FileRequest) -> Option<FileResponse> {
        let peer = tokio::time::timeout(NEXT_PROCESS_AFTER, self.next(&mut BTreeSet::new())).await.ok()??;
        let (_out, mut input) = peer.request(request).await.ok()?;
        let response = transfer::receive_after(&mut input, RELAY_TIME_MAX).await;
        tracing::debug!(?request, ?response, "the connector has relayed a file");
        response.ok()
    }

    /// Copies a file to `wanted` hosts, or to all that take it if those are fewer.
    pub async fn push(&self, file: File, content: Content, wanted: u32) -> Copies {
        let file = Arc::new(file);
        let mut tried = BTreeSet::new();
        let mut copies = Copies::default();
        while copies.synced < wanted
            && let Some(peer) = self.next(&mut tried).await
        {
            match peer.put(&file, content).await {
                Ok(()) => copies.synced += 1,
                Err(error) => {
                    tracing::warn!(host = %peer.host, %error, "cannot copy a file to a host");
                    copies.rejected += u32::from(peer.link.close_reason().is_none());
                }
            }
        }
        copies
    }

    /// Fetches a file from any host into a temporary file in a folder, and verifies it.
    pub async fn fetch(&self, content: Content, folder: &Path) -> Result<NamedTempFile, FileError> {
        self.fetch_from_others(&mut BTreeSet::new(), content, folder).await
    }

    /// [`Self::fetch`] from the hosts that are not in `tried`. Adds those that it reaches.
    pub(crate) async fn fetch_from_others(
        &self,
        tried: &mut BTreeSet<HostId>,
        content: Content,
        folder: &Path,
    ) -> Result<NamedTempFile, FileError> {
        while let Some(peer) = self.next(tried).await {
            match peer.get(content, folder).await {
                Err(FileError::Unavailable) => {}
                result => return result,
            }
        }
        Err(FileError::Unavailable)
    }
}
