//! The ledger: the files that this host has stored, or has seen in use. All calls block.
//!
//! The tables forget a file when retention removes its post, and never learn of one whose upload crashed. Without the
//! ledger, those would look like the pictures of a week that a rollback has lost. It lies beside the store, so it is rolled
//! back too. Losing a record only keeps a file, so nothing is synced.
//!
//! The media folder has a second list in the same format, the *arrivals*, which is not rolled back with the store. It says
//! when each copy was stored. The date of the file cannot say that, because `cp -r` changes it.
//!
//! A record has the first eight bytes of a hash and a time, both big-endian.

use std::collections::BTreeSet;
use std::fs::{File, TryLockError};
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::disk::Disk;
use super::plan::{KnownFiles, LEDGER_RENEWAL};
use crate::store::DataFolder;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::media::files::FileHash;

const RECORD_BYTES: usize = 16;

/// A host's ledger. Its processes share it under a lock.
#[derive(Debug, Clone)]
pub(super) struct Ledger(PathBuf);

fn encode(records: &KnownFiles) -> Vec<u8> {
    records.0.iter().flat_map(|(key, time)| [*key, time.0]).flat_map(u64::to_be_bytes).collect()
}

/// Reads the records that are wanted.
fn decode(mut file: &File, is_wanted: impl Fn(u64, Wall) -> bool) -> io::Result<KnownFiles> {
    let mut bytes = Vec::new();
    let mut known = KnownFiles::default();
    file.read_to_end(&mut bytes)?;
    for record in bytes.as_chunks().0.as_chunks().0 {
        let [key, time] = record.map(u64::from_be_bytes);
        if is_wanted(key, Wall(time)) {
            known.raise(key, Wall(time));
        }
    }
    Ok(known)
}

/// Waits for the lock for a second. A stopped process may hold it, and uploads must continue.
fn lock(file: &File) -> io::Result<()> {
    for _ in 0..200 {
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => std::thread::sleep(Duration::from_millis(5)),
            result => return Ok(result?),
        }
    }
    Err(io::ErrorKind::TimedOut.into())
}

impl Ledger {
    pub(super) fn new(host_folder: &Path) -> Self {
        Self(DataFolder(host_folder.to_owned()).note("media-ledger"))
    }

    /// The arrivals of a media folder.
    pub(super) fn arrivals(disk: &Disk) -> Self {
        Self(disk.root.join("arrivals"))
    }

    /// Runs `work` on the locked file. A full disk must stop neither uploads to a bucket nor deletions, so a failure counts
    /// as an empty ledger.
    fn with_file<T: Default>(&self, work: impl FnOnce(&File) -> io::Result<T>) -> T {
        let file = File::options().read(true).write(true).create(true).truncate(false).open(&self.0);
        let result = file.and_then(|file| lock(&file).and_then(|()| work(&file)));
        result.inspect_err(|error| tracing::debug!(%error, "cannot use the media ledger")).unwrap_or_default()
    }

    /// Appends records. They overwrite a torn one.
    pub(super) fn add(&self, records: &KnownFiles) {
        let size = RECORD_BYTES as u64;
        self.with_file(|file| file.write_all_at(&encode(records), file.metadata()?.len() / size * size));
    }

    /// The records of some files.
    pub(super) fn find(&self, hashes: &[FileHash]) -> KnownFiles {
        let keys = BTreeSet::from_iter(hashes.iter().copied().map(KnownFiles::key));
        self.with_file(|file| decode(file, |key, _| keys.contains(&key)))
    }

    /// All records but those that have missed their renewal twice by the steady clock, because their files are gone.
    /// Rewrites the ledger if that halves it.
    pub(super) fn load(&self, measured: Wall) -> KnownFiles {
        self.with_file(|file| {
            let known = decode(file, |_, time| measured.0.saturating_sub(time.0) < micros(3 * LEDGER_RENEWAL))?;
            let bytes = (known.0.len() * RECORD_BYTES) as u64;
            if 2 * bytes < file.metadata()?.len() {
                file.write_all_at(&encode(&known), 0).and_then(|()| file.set_len(bytes))?;
            }
            Ok(known)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_survive_a_torn_append_and_go_after_ninety_days() {
        let folder = tempfile::tempdir().unwrap();
        let ledger = Ledger(folder.path().join("ledger"));
        let day = |days: u64| Wall(days * 86_400_000_000);
        let record = |byte, days| KnownFiles::of(FileHash([byte; 32]), day(days));
        std::fs::write(&ledger.0, [&[1; 8][..], &[0; 8], b"torn"].concat()).unwrap();
        [50, 20].into_iter().for_each(|days| ledger.add(&record(2, days)));
        assert_eq!(ledger.find(&[FileHash([1; 32])]), record(1, 0));
        assert_eq!(ledger.load(day(89)).0.len(), 2);
        assert_eq!(ledger.load(day(90)), record(2, 50));
        assert_eq!(std::fs::read(&ledger.0).unwrap(), encode(&record(2, 50)));
        let found_while_locked = ledger.with_file(|_| Ok(ledger.find(&[FileHash([2; 32])])));
        assert_eq!(found_while_locked, KnownFiles::default());
    }
}
