//! The guard for long read transactions.
//!
//! While a read transaction is open, commits reuse no pages, so a write grows the store by about 18 kB instead of one. A
//! backup that waits for a slow bucket could fill the disk that way. So whoever reads the whole store in one transaction
//! holds a [`Lease`], which is a locked file beside the store.
//!
//! The store's writer revokes a lease by deleting its file. It is the right one to watch, because only its commits grow the
//! store, and it runs even if the reader hangs. A process that ignores the revocation, as after Ctrl-Z, is killed.
//!
//! Snapshots, exports and the mirror need no lease: they read each page in a transaction that ends before the page is sent.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::{FlockOperation, fcntl_lock};
use rustix::process::{Flock, FlockType, Signal, fcntl_getlk, kill_process};
use tempfile::NamedTempFile;

use gaggle_base::limits;

/// The start of the name of a lease. The number of its transaction follows, so the file needs no space on a full disk.
const PREFIX: &str = "reader-";
/// How often a reader that waits checks its lease.
pub(crate) const LEASE_POLL: Duration = Duration::from_millis(10);
/// How long a process has to end its transaction before it is killed.
const GRACE: Duration = Duration::from_secs(3);

/// The right to keep a read transaction open. The default one is never revoked.
#[derive(Debug, Default)]
pub struct Lease(Option<(PathBuf, File)>);

impl Lease {
    /// Takes a lease in a store's folder. A disk that allows no new file must still allow a backup, which is then unguarded.
    pub(super) fn take(folder: &Path, transaction: u64) -> Self {
        let create = || -> io::Result<_> {
            let draft = NamedTempFile::new_in(folder)?;
            // The reader may be root.
            draft.as_file().set_permissions(Permissions::from_mode(0o644))?;
            // The first lock shows that the reader lives, also to its own process. The second names its process to others.
            draft.as_file().lock_shared()?;
            fcntl_lock(&draft, FlockOperation::NonBlockingLockShared)?;
            let unique = draft.path().file_name().unwrap_or_default().display();
            let path = folder.join(format!("{PREFIX}{transaction}{unique}"));
            Ok((path.clone(), draft.persist(path)?))
        };
        Self(create().inspect_err(|error| tracing::warn!(%error, "cannot guard a long read of the store")).ok())
    }

    /// Fails once the reader must end its transaction.
    pub(crate) fn check(&self) -> io::Result<()> {
        if self.0.as_ref().is_none_or(|(path, _)| path.exists()) { Ok(()) } else { Err(short_of_space()) }
    }

    /// The folder of its store.
    pub(super) fn folder(&self) -> Option<&Path> {
        self.0.as_ref()?.0.parent()
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        // Otherwise the writer removes it.
        let _ = self.0.as_ref().map(|(path, _)| fs::remove_file(path));
    }
}

/// Why a long read has given up.
#[derive(Debug, thiserror::Error)]
#[error("the store ran short of space while it was being read")]
pub(crate) struct ShortOfSpace;

pub(super) fn short_of_space() -> io::Error {
    io::Error::new(io::ErrorKind::StorageFull, ShortOfSpace)
}

/// The space of a store after a transaction of its writer, in bytes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Space {
    /// The size of its file.
    pub(super) file: u64,
    /// The part of that which has rows.
    pub(super) taken: u64,
    /// The free space of its disk.
    pub(super) free: u64,
    /// Its `store.max_size`.
    pub(super) limit: u64,
    /// By how much this transaction has grown the file.
    pub(super) growth: u64,
    /// The same for the last one that has grown it.
    pub(super) last_growth: u64,
}

impl Space {
    fn unused(self) -> u64 {
        self.file.saturating_sub(self.taken)
    }

    /// The unused pages that readers may leave in the file: half of what uploads, posts and a shrink can spare. It does not
    /// depend on the size of the file, so a backup that is retried gets no second half.
    fn allowance(self) -> u64 {
        let available = self.free.saturating_add(self.unused());
        let for_posts = 2 * limits::DISK_RESERVE;
        // A disk that is too full for uploads, or for a shrink, must still get its backups.
        let reserve = if available > limits::FILES_DISK_RESERVE { limits::FILES_DISK_RESERVE } else { for_posts };
        let needs_no_shrink = limits::SHRINK_BYTES_MIN.max(self.taken / 8);
        let by_disk = available.saturating_sub(reserve) / 2;
        let by_shrink = needs_no_shrink.max(available.saturating_sub(self.taken + for_posts) / 2);
        let by_limit = self.limit.saturating_sub(self.taken + for_posts) / 2;
        let by_size = limits::READER_GROWTH_MAX.max(4 * self.taken);
        by_disk.min(by_shrink).min(by_limit).min(by_size)
    }

    /// Whether a reader that is so many transactions old must end. Beyond the allowance, it may only use up unused pages.
    fn ends_reader(self, age: u64) -> bool {
        // LMDB frees a page two transactions after its last reader.
        let is_about_to_grow = self.growth > 0 || (age + 3).saturating_mul(self.last_growth) > self.unused();
        // A reader of one of the last two states has cost nothing yet.
        age > 1 && is_about_to_grow && self.unused() + self.last_growth > self.allowance()
    }
}

/// Revokes the leases for which a store has no space, and removes those of dead readers. The writer calls it after each
/// transaction.
pub(super) fn enforce(folder: &Path, transaction: u64, space: impl Fn() -> Option<Space>) {
    let begun = |path: &Path| path.file_stem()?.to_str()?.strip_prefix(PREFIX)?.parse::<u64>().ok();
    for path in fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
        let Some(age) = begun(&path).map(|begun| transaction.saturating_sub(begun)) else { continue };
        let Ok(file) = File::open(&path) else { continue };
        if file.try_lock().is_ok() {
            let _ = fs::remove_file(path);
        } else if space().is_some_and(|space| space.ends_reader(age)) && fs::remove_file(path).is_ok() {
            tracing::warn!("ending a long read of the store, because it makes the store grow too much");
            // Without the thread, every reader ends that is not stopped.
            let _ = std::thread::Builder::new().name("lease".into()).spawn(move || kill_after_grace(&file));
        }
    }
}

/// Kills the process that still holds a revoked lease. The kernel names neither this one nor one in another container.
fn kill_after_grace(lease: &File) {
    std::thread::sleep(GRACE);
    if let Ok(Some(Flock { pid: Some(pid), .. })) = fcntl_getlk(lease, &FlockType::WriteLock.into()) {
        let result = kill_process(pid, Signal::KILL);
        tracing::warn!(pid = pid.as_raw_nonzero(), ?result, "killing a process whose read of the store hangs");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// The size of the file after a hundred readers have hung, one after another. Each transaction replaces 2 MiB of pages.
    fn size_after_retries(taken: u64, free: u64, limit: u64) -> u64 {
        let [taken, free, limit] = [taken, free, limit].map(|mib| mib * MIB);
        let mut space = Space { file: taken, taken, free, limit, growth: 0, last_growth: 0 };
        for _ in 0..100 {
            for age in 1.. {
                space.growth = (age * 2 * MIB).saturating_sub(space.unused());
                space.last_growth = space.last_growth.max(space.growth);
                space.file += space.growth;
                space.free -= space.growth;
                if space.ends_reader(age) {
                    break;
                }
            }
        }
        space.file / MIB
    }

    #[test]
    fn readers_leave_space_for_uploads_posts_and_a_shrink_however_often_they_are_retried() {
        for (what, taken, free, limit, size) in [
            ("uploads", 50, 316, 64_000, 80),
            ("posts", 50, 200, 64_000, 86),
            ("a shrink", 2_000, 3_128, 64_000, 2_500),
            ("no space for a shrink anyway", 8_000, 4_000, 64_000, 9_000),
            ("the size limit", 50, 90_000, 278, 100),
            ("a large disk", 50, 90_000, 64_000, 1_074),
        ] {
            assert_eq!(size_after_retries(taken, free, limit), size, "{what}");
        }
    }

    #[test]
    fn a_store_that_is_bloated_already_can_be_read_while_its_unused_pages_last() {
        let space = Space { file: 350 * MIB, taken: 50 * MIB, free: 0, limit: u64::MAX, growth: 0, last_growth: MIB };
        assert_eq!([297, 298].map(|age| space.ends_reader(age)), [false, true]);
    }
}
