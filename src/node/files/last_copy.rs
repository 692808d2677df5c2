//! Finds out whether the removal of a host would lose a media file.
//!
//! A new host has all rows minutes after it has joined, but its files may take hours. So the rows say nothing about that.

use std::collections::BTreeSet;
use std::io;

use super::disk;
use super::peers::{Peer, Peers};
use super::server::read;
use super::storage::Storage;
use super::transfer::on_transfer_thread;
use crate::store::LmdbStore;
use gaggle_base::id::HostId;
use gaggle_engine::social::posts::uploads;
use gaggle_engine::wire::files::Content;

/// Whether a host has the last copy of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LastCopy {
    No,
    Yes,
    /// No other host has some file, and this one cannot be asked.
    Possibly,
}

/// Looks for each file that a store needs in its own storage, and then at its peers. Only a command may call this, because it
/// blocks the thread for transfers.
pub(crate) async fn find(store: LmdbStore, storage: Storage, peers: Peers, leaving: HostId) -> io::Result<LastCopy> {
    on_transfer_thread(async move {
        let missing = missing(&store, &storage).await?;
        if missing.is_empty() {
            return Ok(LastCopy::No);
        }
        let mut staying = peers.with_each(&BTreeSet::new(), |peer| async { Ok(peer) }).await;
        let leaving = staying.remove(&leaving);
        let staying = Vec::from_iter(staying.into_values());
        for content in missing {
            match &leaving {
                _ if has_any(&staying, content).await? => {}
                None => return Ok(LastCopy::Possibly),
                Some(peer) if peer.has(content).await? => return Ok(LastCopy::Yes),
                // It is lost already.
                Some(_) => {}
            }
        }
        Ok(LastCopy::No)
    })
    .await?
}

async fn has_any(peers: &[Peer], content: Content) -> io::Result<bool> {
    for peer in peers {
        if peer.has(content).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The needed files that are neither on the disk nor in the bucket.
async fn missing(store: &LmdbStore, storage: &Storage) -> io::Result<Vec<Content>> {
    let mut listing = storage.bucket.as_deref().map(|bucket| bucket.list()).transpose()?;
    let mut missing = Vec::new();
    for shard in 0..=u8::MAX {
        let mut needed = read(store, |rows| uploads::needed(rows, &[shard], disk::now()))?;
        if let Some(listing) = &mut listing {
            for object in listing.shard(shard).await? {
                needed.remove(&object.hash);
            }
        }
        let files = needed.into_iter().map(|(hash, file)| Content { hash, bytes: file.bytes });
        missing.extend(files.filter(|file| !matches!(storage.disk.open(*file), Ok(Some(_)))));
    }
    Ok(missing)
}
