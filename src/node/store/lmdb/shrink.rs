//! Gives a store's free pages back to the file system, as after a migration or a shorter retention.
//!
//! LMDB never shrinks a file, so this copies the rows into a new store and exchanges the two with one atomic rename. Other
//! processes would keep the old files, so only the first process of a starting host does it, while the others wait.

use std::cmp::Ordering;
use std::error::Error;
use std::fs::{self, File};
use std::ops::Bound;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use heed::PutFlags;
use rustix::fs::{CWD, FlockOperation, RenameFlags, fcntl_lock, renameat_with};

use super::env::{self, Files, Found, IfMissing, Options, StoreIdentity};
use super::handle::LmdbStore;
use super::packing::Packing;
use super::read_ahead::ReadAhead;
use super::trap::InStore;
use crate::store::damage::{DataFolder, SUBFOLDER};
use crate::store::interface::{OpenError, disk_bytes};
use crate::store::scrub::Scrub;
use gaggle_base::limits;

/// The subfolder of the data folder that has the copy.
const DRAFT: &str = "shrinking";
/// The bytes of one transaction of the copy, which are in memory.
const BATCH_BYTES: usize = 16 << 20;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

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
        let _ = fs::remove_dir_all(folder.join(DRAFT));
    }
}

/// Every process that has the store open holds a lock on LMDB's lock file.
fn is_unused(folder: &Path) -> bool {
    // If this process had it open, closing that file would release its locks.
    let place = folder.join(SUBFOLDER).canonicalize().ok().filter(|place| heed::env_closing_event(place).is_none());
    let file = place.and_then(|place| File::options().write(true).open(place.join(Files::LOCK)).ok());
    file.is_some_and(|file| fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive).is_ok())
}

fn open(folder: &Path, identity: &StoreIdentity, if_missing: IfMissing) -> Result<LmdbStore> {
    match env::open(folder, identity, Options::default(), if_missing).map_err(OpenError::from)? {
        Found::Current(opened) => Ok(LmdbStore::of(*opened)),
        Found::Early(_) => Err("it has the early layout".into()),
    }
}

/// Replaces the store by a copy, unless its rows take more than `taken_max` bytes.
fn replace(folder: &Path, identity: &StoreIdentity, taken_max: u64) -> Result<()> {
    let _in_store = InStore::enter();
    let (old, draft) = (open(folder, identity, IfMissing::Fail)?, folder.join(DRAFT));
    let taken = old.taken()?;
    // A store that is still being packed would have to be copied twice. One with early tables must keep them.
    if taken > taken_max || old.pack()? == Packing::Advanced || env::early_tables(&old.env)?.is_some() {
        return Ok(());
    }
    let place = folder.join(SUBFOLDER).symlink_metadata()?;
    if !place.is_dir() || place.dev() != folder.metadata()?.dev() {
        return Err("its folder is a link or a mount point".into());
    }
    if disk_bytes(folder)?.0 < taken + 2 * limits::DISK_RESERVE {
        return Err(format!("the disk has no space for a copy of {} MB", taken / 1_000_000).into());
    }
    tracing::info!("shrinking the store to {} MB", taken / 1_000_000);
    old.rewrite_journal()?;
    let new = open(&draft, identity, IfMissing::Create)?;
    copy(&old, &new)?;
    Scrub::load(&folder.join(SUBFOLDER)).save(&draft.join(SUBFOLDER))?;
    drop((old, new));
    DataFolder(folder.to_owned()).copy_notes(&DataFolder(draft.clone()))?;
    renameat_with(CWD, draft.join(SUBFOLDER), CWD, folder.join(SUBFOLDER), RenameFlags::EXCHANGE)?;
    Ok(File::open(folder)?.sync_all()?)
}

/// Copies all databases. It fails if a damaged page hides rows, which salvage could then no longer find.
fn copy(old: &LmdbStore, new: &LmdbStore) -> Result<()> {
    let source = old.env.read_txn()?;
    for (from, to) in old.dbs.all().zip(new.dbs.all()) {
        let (mut txn, mut bytes) = (new.env.write_txn()?, 0);
        to.clear(&mut txn)?;
        let mut ahead = ReadAhead::new(Some(&old.pager), &[], Ordering::Less);
        for row in from.iter(&source)? {
            let (key, value) = row?;
            match std::ptr::eq(from, &old.dbs.identity) {
                true => ahead.at_block(value, || from.range(&source, &(Bound::Excluded(key), Bound::Unbounded)))?,
                false => ahead.at_row(key),
            }
            to.put_with_flags(&mut txn, PutFlags::APPEND, key, value)?;
            bytes += key.len() + value.len();
            if bytes >= BATCH_BYTES {
                txn.commit()?;
                (txn, bytes) = (new.env.write_txn()?, 0);
            }
        }
        if to.len(&txn)? != from.len(&source)? {
            return Err("some of its rows cannot be read".into());
        }
        txn.commit()?;
    }
    Ok(())
}
