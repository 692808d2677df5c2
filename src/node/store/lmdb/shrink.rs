//! Gives a store's free pages back to the file system, as after a migration or a shorter retention.
//!
//! LMDB never shrinks a file, so this copies the rows into a new store and exchanges the two with one atomic rename. Other
//! processes would keep the old files, so only the first process of a starting host does it, while the others wait.

use std::fs::{self, File};
use std::path::Path;

use rustix::fs::{FlockOperation, fcntl_lock};

use super::copy::{Draft, Result, open};
use super::env::{self, Files, IfMissing, StoreIdentity};
use super::handle::LmdbStore;
use super::packing::Packing;
use super::trap::InStore;
use crate::store::damage::{DataFolder, SUBFOLDER};
use crate::store::scrub::Scrub;

/// The subfolder of the data folder that has the copy.
const DRAFT: &str = "shrinking";

impl LmdbStore {
    /// Shrinks a store that no process has open, if a third of its file is free, and at least `gain_min` bytes. A failure
    /// leaves the store as it was.
    pub(crate) fn shrink(folder: &Path, identity: &StoreIdentity, gain_min: u64) {
        // Processes hold a shared lock on the folder while they open the store.
        let Some(_lock) = File::open(folder).ok().filter(|file| file.try_lock().is_ok()) else { return };
        // After an attempt that was killed, the host should serve first.
        let was_interrupted = fs::remove_dir_all(folder.join(DRAFT)).is_ok();
        let bytes = folder.join(SUBFOLDER).join(Files::DATA).metadata().map_or(0, |file| file.len());
        if was_interrupted || bytes <= gain_min || Self::is_damaged(folder) || !is_unused(folder) {
            return;
        }
        if let Err(error) = replace(folder, identity, bytes - gain_min.max(bytes / 3)) {
            tracing::warn!(%error, "cannot shrink the store");
        }
    }
}

/// Every process that has the store open holds a lock on LMDB's lock file.
fn is_unused(folder: &Path) -> bool {
    // If this process had it open, closing that file would release its locks.
    let place = folder.join(SUBFOLDER).canonicalize().ok().filter(|place| heed::env_closing_event(place).is_none());
    let file = place.and_then(|place| File::options().write(true).open(place.join(Files::LOCK)).ok());
    file.is_some_and(|file| fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive).is_ok())
}

/// Replaces the store by a copy, unless its rows take more than `taken_max` bytes.
fn replace(folder: &Path, identity: &StoreIdentity, taken_max: u64) -> Result<()> {
    let _in_store = InStore::enter();
    let old = open(folder, identity, IfMissing::Fail)?;
    let draft = folder.join(DRAFT);
    let taken = old.taken()?;
    // A store that is still being packed would have to be copied twice. One with early tables must keep them.
    if taken > taken_max || old.pack()? == Packing::Advanced || env::early_tables(&old.env)?.is_some() {
        return Ok(());
    }
    let original = old.original()?;
    // It may use the reserve, because nobody writes meanwhile, and a full disk is when it is needed most.
    let mut new = Draft::leaving(0, &DataFolder(folder.to_owned()), draft.clone(), identity, &original.head)?;
    tracing::info!("shrinking the store to {} MB", taken / 1_000_000);
    original.each_part(|part| new.append(part))?;
    Scrub::load(&folder.join(SUBFOLDER)).save(&draft.join(SUBFOLDER))?;
    drop(old);
    new.replace_original()
}
