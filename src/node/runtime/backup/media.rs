//! Finds the media files for a backup, and restores them from one.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::path::PathBuf;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use crate::files::disk::{self, Draft};
use crate::files::{Content, FileError, Peers, Storage, block_on_transfer_thread};
use crate::runtime::place::HostPlace;
use crate::store::{BackupReader, Progress};
use gaggle_protocol::model::media::files::FileHash;

/// After this many consecutive fetches that reach no host, the backup stops trying, because each waits for a timeout.
const FAILED_FETCHES_MAX: u32 = 5;

/// Where a backup gets its files: from the host's machine, from its bucket, or from another host if repair has not
/// brought one yet.
pub struct MediaSource {
    storage: Storage,
    peers: Option<Arc<Peers>>,
    /// The folder of the backup, for fetched files.
    folder: PathBuf,
    failed_fetches: u32,
    /// A file that is released after the rows were read must stay until it is copied.
    _lock: Option<File>,
}

impl MediaSource {
    /// Call this before reading the rows.
    pub(super) fn new(place: &HostPlace, storage: Storage, folder: PathBuf) -> io::Result<Self> {
        let peers = place.peers().map(Arc::new);
        Ok(Self { _lock: storage.disk.prevent_removal()?, storage, peers, folder, failed_fetches: 0 })
    }

    /// A verified copy of a file, positioned at its start.
    pub fn open(&mut self, content: Content) -> io::Result<Option<File>> {
        let own = self.storage.peek(content)?.filter(|file| disk::content_of(file).is_ok_and(|found| found == content));
        if own.is_some() {
            return Ok(own);
        }
        // Nothing is cached, because this may run as another user, and would evict what readers need.
        let storage = self.storage.clone();
        let folder = self.folder.clone();
        match block_on_transfer_thread(async move { storage.download(content, folder).await })? {
            Ok(file) => Ok(Some(file.into_file())),
            Err(FileError::Unavailable) => self.fetch(content),
            // The other hosts may have the credentials that this command lacks. Otherwise most files would be left out.
            Err(outage @ FileError::Bucket(_)) => self.fetch(content)?.map(Some).ok_or_else(|| outage.into()),
            Err(error @ (FileError::DiskFull | FileError::Io(_))) => Err(error.into()),
        }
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
            Err(error @ (FileError::DiskFull | FileError::Bucket(_) | FileError::Io(_))) => Err(error.into()),
        }
    }
}

/// Uploads a verified file to the media bucket, unless that has it. Blocks.
pub fn restore_to_bucket(storage: &Storage, file: File, content: Content) -> io::Result<()> {
    let storage = storage.clone();
    Ok(block_on_transfer_thread(async move { storage.upload_if_absent(file, content).await })??)
}

/// Adds the files of a backup to a host's storage. Stops early if it is cancelled.
pub(super) fn restore(
    storage: &Storage,
    mut reader: BackupReader<impl Read>,
    cancel: &CancellationToken,
) -> io::Result<()> {
    let install = |finished: Option<(FileHash, Draft)>| -> io::Result<()> {
        let Some((hash, draft)) = finished else { return Ok(()) };
        let storage = storage.clone();
        let file = draft.finish(hash)?;
        let content = Content { hash, bytes: file.as_file().metadata()?.len() };
        Ok(block_on_transfer_thread(async move { storage.restore(file, content).await })??)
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
        let mut draft = current.take().map_or_else(|| Draft::in_reserve(&storage.disk), |(_, draft)| Ok(draft))?;
        draft.append(&bytes)?;
        current = Some((hash, draft));
    }
    Ok(())
}
