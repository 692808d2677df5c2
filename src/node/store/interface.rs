//! The [`Store`] trait, its errors, and the free space of a store's disk.

use std::path::Path;

use super::lease::Lease;
use gaggle_base::id::Epoch;
use gaggle_base::time::Wall;
use gaggle_engine::replica::commit::Fenced;
use gaggle_engine::replica::meta::{StoreState, WriterMark};
use gaggle_engine::replica::rows::Rows;
use gaggle_engine::service::{Committed, Write, WriteId};

/// Why a store did not do what was asked. Nothing of the batch was stored, unless stated otherwise.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// A newer primary has taken over.
    #[error(transparent)]
    Fenced(#[from] Fenced),
    /// There is no space. Reads still work, and writes will when there is space again.
    #[error("the disk or the store's map is full: {0}")]
    Full(String),
    /// A row or a page is damaged. What else is stored can still be read, and written until the journal has rows for such a page.
    #[error("{0}")]
    Damaged(String),
    /// The disk failed. Nobody knows what is left of the batch, so the process must end.
    #[error("the store failed: {0}")]
    Failed(String),
}

/// Why a data folder cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The folder belongs to another cluster or host.
    #[error("{path} belongs to {found}, not to {wanted}: use another data folder, or correct the topology file")]
    Foreign {
        /// The folder.
        path: String,
        /// Its owner, as `cluster/host`.
        found: String,
        /// The owner that was expected.
        wanted: String,
    },
    /// A newer version wrote the folder.
    #[error("{path} has disk format {found}, and this version reads formats up to {newest}: run a newer gaggle")]
    Newer {
        /// The folder.
        path: String,
        /// Its format.
        found: u32,
        /// The newest format that this version reads.
        newest: u32,
    },
    /// The folder cannot be used.
    #[error("{path}: {reason}")]
    Unusable {
        /// The folder.
        path: String,
        /// Why.
        reason: String,
    },
}

/// What a process needs of its host's store. All calls block. Only one thread of a process writes.
pub trait Store: Send + Sync + 'static {
    /// Waits for the write lock, however long that takes, and begins a new epoch, durably.
    fn take_epoch(&self, writer: &WriterMark) -> Result<StoreState, StoreError>;

    /// Commits a batch under an epoch, durably, in one transaction.
    fn commit(&self, epoch: Epoch, wall: Wall, writes: Vec<(WriteId, Write)>) -> Result<Committed, StoreError>;

    /// Runs a short read transaction.
    fn read(&self, reader: &mut dyn FnMut(&dyn Rows)) -> Result<(), StoreError>;

    /// Announces a long read transaction, which must end when the result is revoked.
    fn lease(&self) -> Lease {
        Lease::default()
    }

    /// Releases what dead processes still hold: a dead reader keeps freed pages from being used again.
    fn clear_dead_readers(&self);

    /// Whether reads are likely to wait for the disk.
    fn is_on_disk(&self) -> bool {
        false
    }

    /// Fails if this is no longer the store that other processes of the host find.
    fn check(&self) -> Result<(), StoreError> {
        Ok(())
    }
}

/// Free and all bytes of the disk that has this folder.
pub fn disk_bytes(folder: &Path) -> std::io::Result<(u64, u64)> {
    let found = rustix::fs::statvfs(folder)?;
    let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
    Ok((bytes(found.f_bavail), bytes(found.f_blocks)))
}
