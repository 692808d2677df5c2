//! Finds the media files for a backup, and restores them from one.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use crate::files::disk::{self, Disk, Draft};
use crate::files::{Content, FileError, Peers, block_on_transfer_thread};
use crate::net::Keyring;
use crate::runtime::place::HostPlace;
use crate::social::model::files::FileHash;
use crate::store::{BackupReader, Progress};

/// After so many fetches in a row that reached no host, the other hosts are taken to be down. Each attempt waits for a timeout.
const FAILED_FETCHES_MAX: u32 = 5;

/// Where a backup gets its files: from the host's disk, or from another host if repair has not brought one yet.
pub(super) struct MediaSource {
    disk: Disk,
    peers: Option<Arc<Peers>>,
    /// The folder of the backup, for fetched files.
    folder: PathBuf,
    failed_fetches: u32,
    /// A file that is released after the rows were read must stay until it is copied.
    _lock: Option<File>,
}

impl MediaSource {
    /// Call this before reading the rows.
    pub(super) fn new(place: &HostPlace, folder: PathBuf) -> io::Result<Self> {
        let (disk, certs) = (Disk::new(&place.folder()), place.base.join(&place.topology.certs));
        let own = place.topology.processes().filter(|process| process.host == place.host);
        let key = own.map(|process| Keyring::private_key(&certs, process.id)).find(|key| key.exists());
        let others = place.topology.hosts.iter().filter(|host| host.id != place.host).cloned().collect();
        let peers = key.map(|key| Arc::new(Peers::new(others, certs, key)));
        Ok(Self { _lock: disk.prevent_removal()?, disk, peers, folder, failed_fetches: 0 })
    }

    /// A verified copy of a file, positioned at its start.
    pub(super) fn open(&mut self, content: Content) -> io::Result<Option<File>> {
        let own = self.disk.open(content)?.filter(|file| disk::content_of(file).is_ok_and(|found| found == content));
        if own.is_some() { Ok(own) } else { self.fetch(content) }
    }

    fn fetch(&mut self, content: Content) -> io::Result<Option<File>> {
        let Some(peers) = self.peers.clone().filter(|_| self.failed_fetches < FAILED_FETCHES_MAX) else {
            return Ok(None);
        };
        let folder = self.folder.clone();
        let (fetched, reached) = block_on_transfer_thread(async move {
            let mut reached = BTreeSet::new();
            (peers.fetch_from_others(&mut reached, content, &folder).await, reached)
        })?;
        self.failed_fetches = if reached.is_empty() { self.failed_fetches + 1 } else { 0 };
        match fetched {
            Ok(file) => Ok(Some(file.into_file())),
            Err(FileError::Unavailable) => Ok(None),
            Err(FileError::DiskFull) => Err(io::ErrorKind::StorageFull.into()),
            Err(FileError::Io(error)) => Err(error),
        }
    }
}

/// Adds the files of a backup to a host's data folder. Stops early if it is cancelled.
pub(super) fn restore(
    folder: &Path,
    mut reader: BackupReader<impl Read>,
    cancel: &CancellationToken,
) -> io::Result<()> {
    let disk = Disk::new(folder);
    let install = |finished: Option<(FileHash, Draft)>| match finished {
        Some((hash, draft)) => disk.install_received(draft.finish(hash)?, hash).map(drop),
        None => Ok(()),
    };
    let mut current: Option<(FileHash, Draft)> = None;
    while !cancel.is_cancelled() {
        let mut part = None;
        let progress =
            reader.step_with_files(&mut |_, _, _| {}, &mut |hash, bytes| part = Some((hash, bytes.to_vec())));
        if progress.map_err(io::Error::other)? == Progress::Done {
            return install(current);
        }
        let Some((hash, bytes)) = part else { continue };
        install(current.take_if(|(last, _)| *last != hash))?;
        let mut draft = current.take().map_or_else(|| Draft::new(&disk.temporary(0)?), |(_, draft)| Ok(draft))?;
        draft.append(&bytes)?;
        current = Some((hash, draft));
    }
    Ok(())
}
