//! The journal: commits that are on disk, and whose rows are not in the tables yet.
//!
//! LMDB writes every page that a commit changes, all over its file, and syncs twice. So a commit is appended to this
//! file instead, with one sync. A commit that does not fit moves the journal's rows into the tables, and resets the
//! journal. Both happen under LMDB's write lock. Readers overlay the journal's rows on the tables ([`super::rows`]).
//!
//! A record is a checksum, a length and the rows. Each checksum covers the one before it, and the first one the LMDB
//! transaction that the journal follows. So the journal ends at a record that is incomplete or predates the last reset.
//!
//! A second file records how far the journal is synced, so that readers see only durable rows. It need not survive a
//! power failure, because a process syncs the journal when it opens the store or takes the lock. A journal that ends
//! before its synced position is damaged, and nothing more is written.

use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::rows::Newer;
use crate::store::damage::Damage;
use gaggle_base::convert::to_usize;
use gaggle_engine::replica::rows::RowsVersion;

/// The file's name.
pub(super) const JOURNAL: &str = "journal";
/// The name of the file that says how far it is synced.
pub(super) const SYNCED: &str = "journal.synced";
/// Bytes of a checksum.
const SUM_BYTES: usize = 16;
/// Bytes before the rows of a record: the checksum and their length.
const HEAD_BYTES: usize = SUM_BYTES + 4;

/// A place in the journal, and what this process knows up to there.
#[derive(Debug, Clone)]
pub(super) struct Place {
    /// The LMDB transaction that the journal follows.
    txn: u64,
    /// Where the next record begins.
    end: u64,
    /// The checksum of the last record.
    sum: [u8; SUM_BYTES],
    /// The rows of all records.
    pub(super) newer: Newer,
}

impl Place {
    fn after(txn: u64) -> Self {
        let mut sum = [0; SUM_BYTES];
        sum[..8].copy_from_slice(&txn.to_le_bytes());
        Self { txn, end: 0, sum, newer: Newer::default() }
    }

    /// The version of the rows at this position.
    pub(super) fn version(&self) -> RowsVersion {
        RowsVersion(self.txn, self.end)
    }

    /// The version that the rows have once they are moved into the tables.
    pub(super) fn version_in_tables(&self) -> RowsVersion {
        RowsVersion(self.txn + 1, 0)
    }

    /// Whether a journal of so many bytes reaches as far as this.
    pub(super) fn is_within(&self, bytes: u64) -> bool {
        self.end <= bytes
    }

    /// The place after a record.
    pub(super) fn then(&self, rows: &[u8], newer: Newer) -> Self {
        let mut sum = [0; SUM_BYTES];
        sum.copy_from_slice(&blake3::Hasher::new().update(&self.sum).update(rows).finalize().as_bytes()[..SUM_BYTES]);
        Self { txn: self.txn, end: self.end + (HEAD_BYTES + rows.len()) as u64, sum, newer }
    }
}

/// The damage to report when durable commits are missing.
pub(super) fn damage() -> Damage {
    Damage::new("the journal is damaged")
}

fn damaged() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, damage())
}

/// Visits the records of a damaged store's journal whose checksums match, also those after a damaged one.
pub(super) fn each_intact_record(folder: &Path, mut visit: impl FnMut(&[u8])) {
    let read = |name| std::fs::read(folder.join(name)).unwrap_or_default();
    let bytes = read(JOURNAL);
    let txn = read(SYNCED).first_chunk().map_or(0, |txn| u64::from_le_bytes(*txn));
    let mut rest = &bytes[..];
    let mut place = Place::after(txn);
    while let Some((sum, after)) = rest.split_first_chunk()
        && let Some((length, after)) = after.split_first_chunk()
        && let Some((rows, after)) = after.split_at_checked(to_usize(u32::from_le_bytes(*length)))
    {
        if !rows.is_empty() && place.then(rows, Newer::default()).sum == *sum {
            visit(rows);
        }
        rest = after;
        place.sum = *sum;
    }
}

/// The journal of a store.
#[derive(Debug)]
pub(super) struct Journal {
    file: File,
    bytes: u64,
    synced: File,
    /// How far the readers of this process know it.
    known: Mutex<Place>,
    /// Where its last commit has ended. The writer has rows of its own, because it would have to copy shared ones at each commit.
    written: Mutex<Option<Place>>,
}

impl Journal {
    /// Creates an empty journal. Its blocks are allocated now, so that a sync writes only the records.
    pub(super) fn create(folder: &Path, bytes: usize) -> io::Result<()> {
        let create =
            |name| OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(folder.join(name));
        create(SYNCED)?;
        let mut file = create(JOURNAL)?;
        file.write_all(&vec![0; bytes])?;
        file.sync_all()
    }

    /// Opens the journal of a store whose last LMDB transaction is this one.
    pub(super) fn open(folder: &Path, txn: usize) -> io::Result<Self> {
        let open = |name| {
            let opened = OpenOptions::new().read(true).write(true).open(folder.join(name));
            opened.map_err(|error| if error.kind() == ErrorKind::NotFound { damaged() } else { error })
        };
        let file = open(JOURNAL)?;
        let bytes = file.metadata()?.len();
        let synced = open(SYNCED)?;
        let journal =
            Self { file, bytes, synced, known: Mutex::new(Place::after(txn as u64)), written: Mutex::default() };
        journal.catch_up(&mut journal.known(), journal.bytes)?;
        journal.file.sync_data()?;
        Ok(journal)
    }

    fn known(&self) -> MutexGuard<'_, Place> {
        // Every update leaves a valid position, so a poisoned lock is harmless.
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn written(&self) -> MutexGuard<'_, Option<Place>> {
        self.written.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The rows to overlay on the tables of this transaction. Returns `None` if synced records are unreadable, or if
    /// the journal has been reset since, in which case only a later transaction sees its former rows.
    pub(super) fn over(&self, txn: usize) -> io::Result<Option<Place>> {
        let txn = txn as u64;
        let mut known = self.known();
        let (synced_txn, end) = self.synced()?;
        if known.txn > txn || synced_txn > txn {
            return Ok(None);
        }
        if known.txn < txn {
            *known = Place::after(txn);
        }
        if synced_txn == txn && known.end < end {
            self.catch_up(&mut known, end)?;
            if known.end < end {
                // If the file is damaged, the process that wrote it still has the rows.
                let Some(written) = self.written().clone().filter(|last| (last.txn, last.end) == (txn, end)) else {
                    return Ok(None);
                };
                *known = written;
            }
        }
        Ok(Some(known.clone()))
    }

    /// The end of the journal after this transaction. The caller must hold the write lock.
    pub(super) fn last(&self, txn: usize) -> io::Result<Place> {
        let written = self.written().take();
        // A new primary's readers need the same records next, and clients wait for both.
        let written = if written.is_some() { written } else { self.over(txn)? };
        let mut known = written.unwrap_or_else(|| self.known().clone());
        if known.txn != txn as u64 {
            known = Place::after(txn as u64);
        }
        self.catch_up(&mut known, self.bytes)?;
        let (synced_txn, synced_end) = self.synced()?;
        let from = if synced_txn == known.txn { synced_end } else { 0 };
        let Some(unsynced) = known.end.checked_sub(from) else { return Err(damaged()) };
        if unsynced > 0 {
            // Another process wrote it, and was killed before it had synced, or its sync failed. After a failure Linux counts the
            // pages as written, and the next sync does nothing for them. So they are written again.
            let mut bytes = vec![0; to_usize(unsynced)];
            self.file.read_exact_at(&mut bytes, from)?;
            self.file.write_all_at(&bytes, from)?;
            self.file.sync_data()?;
            self.publish(&known)?;
        }
        Ok(known)
    }

    /// Whether the file still has all records up to a place.
    pub(super) fn reaches(&self, place: &Place) -> bool {
        let mut read = Place::after(place.txn);
        self.catch_up(&mut read, place.end).is_ok() && read.sum == place.sum
    }

    /// Keeps the end of the journal for the next commit, which would otherwise read up to there again.
    pub(super) fn keep(&self, last: Place) {
        *self.written() = Some(last);
    }

    /// Clears a write error of the previous primary, which Linux reports once to each process that had the file open.
    /// That write was never acknowledged and is written again, so its error must not end the successor too.
    pub(super) fn forget_failure(&self) {
        if let Err(error) = self.file.sync_data() {
            tracing::warn!(%error, "the previous primary had a disk error");
        }
    }

    /// The bytes that have not been moved into the tables yet.
    pub(super) fn waiting_bytes(&self) -> u64 {
        self.written().as_ref().map_or(0, |last| last.end)
    }

    /// Its length.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The capacity for ordinary commits. The rest is reserved so that a new primary can take its epoch on a full disk,
    /// where the journal cannot be moved into the tables.
    pub(super) fn bytes_for_commits(&self) -> u64 {
        self.bytes - self.bytes / 16
    }

    /// Writes the record between two places. If this fails, there is no such record.
    pub(super) fn append(&self, last: &Place, next: &Place, rows: &[u8]) -> io::Result<()> {
        let length = u32::try_from(rows.len()).map_err(|_| ErrorKind::FileTooLarge)?;
        self.file.write_all_at(&[&next.sum[..], &length.to_le_bytes(), rows].concat(), last.end)
    }

    /// Syncs the journal up to a place, and shows it to readers. If this fails, nobody knows whether the last record is there.
    pub(super) fn sync(&self, next: Place) -> io::Result<()> {
        self.file.sync_data()?;
        self.publish(&next)?;
        self.keep(next);
        Ok(())
    }

    /// Overwrites the outdated records after the last one. The caller must hold the write lock.
    pub(super) fn erase_after(&self, last: &Place) -> io::Result<()> {
        // This needs no sync: the system writes it soon, and the writer erases again after a restart.
        self.file.write_all_at(&vec![0; to_usize(self.bytes - last.end)], last.end)
    }

    /// Reads on until this place, or the end.
    fn catch_up(&self, known: &mut Place, end: u64) -> io::Result<()> {
        loop {
            let from = known.end + HEAD_BYTES as u64;
            if from > end {
                return Ok(());
            }
            let mut head = [0; HEAD_BYTES];
            self.file.read_exact_at(&mut head, known.end)?;
            let (sum, length) = head.split_at(SUM_BYTES);
            let length = length.iter().rev().fold(0, |sum, byte| sum << 8 | u64::from(*byte));
            if length == 0 || from + length > end {
                return Ok(());
            }
            let mut rows = vec![0; to_usize(length)];
            self.file.read_exact_at(&mut rows, from)?;
            let mut next = known.then(&rows, Newer::default());
            if next.sum != sum {
                return Ok(());
            }
            next.newer = std::mem::take(&mut known.newer);
            next.newer.add(&rows).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
            *known = next;
        }
    }

    fn publish(&self, place: &Place) -> io::Result<()> {
        // A read of the file is not atomic.
        let _readers = self.known();
        self.synced.write_all_at(&[place.txn.to_le_bytes(), place.end.to_le_bytes()].concat(), 0)
    }

    /// The transaction and the end that were published last.
    fn synced(&self) -> io::Result<(u64, u64)> {
        let mut numbers = [[0; 8]; 2];
        match self.synced.read_exact_at(numbers.as_flattened_mut(), 0) {
            // Nothing was published yet.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok((0, 0)),
            read => read.map(|()| (u64::from_le_bytes(numbers[0]), u64::from_le_bytes(numbers[1]))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::convert::encode;
    use gaggle_engine::replica::rows::Table;

    const BYTES: usize = 1_000;

    fn journal(folder: &Path) -> Journal {
        Journal::create(folder, BYTES).unwrap();
        Journal::open(folder, 5).unwrap()
    }

    /// A record with one row.
    fn record(number: u8) -> Vec<u8> {
        encode(&(Table::Users as u8, &[number][..], Some(&vec![number; 50][..])))
    }

    fn append(journal: &Journal, txn: usize, number: u8) -> Place {
        let last = journal.last(txn).unwrap();
        let rows = record(number);
        let mut newer = last.newer.clone();
        newer.add(&rows).unwrap();
        let next = last.then(&rows, newer);
        assert!(next.is_within(journal.bytes()));
        journal.append(&last, &next, &rows).unwrap();
        next
    }

    #[test]
    fn a_journal_ends_where_a_record_is_not_whole() {
        let folder = tempfile::tempdir().unwrap();
        let journal = journal(folder.path());
        let mut places = vec![journal.last(5).unwrap()];
        for number in 0..5 {
            places.push(append(&journal, 5, number));
            journal.sync(places.last().unwrap().clone()).unwrap();
        }
        let path = folder.path().join(JOURNAL);
        let whole = std::fs::read(&path).unwrap();
        for at in 0..=to_usize(places.last().unwrap().end) {
            let mut torn = whole.clone();
            torn[at..].fill(0xaa);
            std::fs::write(&path, torn).unwrap();
            let expected = places.iter().rfind(|place| to_usize(place.end) <= at).unwrap();
            let last = || Journal::open(folder.path(), 5).unwrap().last(5);
            // It was synced up to its end.
            assert_eq!(last().is_err(), expected.end < places.last().unwrap().end, "torn at {at}");
            // It was synced up to here.
            journal.publish(expected).unwrap();
            let found = last().unwrap();
            assert_eq!((found.end, found.newer), (expected.end, expected.newer.clone()), "torn at {at}");
            journal.publish(places.last().unwrap()).unwrap();
        }
        std::fs::write(&path, whole).unwrap();
        // Records that followed an earlier transaction are in the tables.
        assert_eq!(Journal::open(folder.path(), 6).unwrap().last(6).unwrap().end, 0);
    }

    #[test]
    fn what_may_not_be_on_disk_is_written_again_before_it_is_synced() {
        let folder = tempfile::tempdir().unwrap();
        let writer = journal(folder.path());
        writer.sync(append(&writer, 5, 1)).unwrap();
        append(&writer, 5, 2);
        // The sync of the second record failed, and the process ended.
        let next = Journal::open(folder.path(), 5).unwrap();
        let is_written = || {
            next.file.set_modified(std::time::UNIX_EPOCH).unwrap();
            next.last(5).unwrap();
            next.file.metadata().unwrap().modified().unwrap() != std::time::UNIX_EPOCH
        };
        assert_eq!((is_written(), is_written()), (true, false));
    }

    #[test]
    fn a_reader_sees_only_synced_records_and_retries_after_a_reset() {
        let folder = tempfile::tempdir().unwrap();
        let writer = journal(folder.path());
        let reader = Journal::open(folder.path(), 5).unwrap();
        let over = |txn| reader.over(txn).unwrap().map(|place| place.newer);
        let first = append(&writer, 5, 1);
        assert_eq!(over(5), Some(Newer::default()), "it is written, but not synced");
        writer.sync(first.clone()).unwrap();
        assert_eq!(over(5), Some(first.newer.clone()));
        let second = append(&writer, 5, 2);
        // The writer was killed. The next holder of the lock continues after its records.
        assert_eq!(reader.last(5).unwrap().newer, second.newer);
        assert_eq!(over(5), Some(second.newer));
        // Transaction 6 has moved all rows into the tables.
        let anew = append(&writer, 6, 3);
        writer.sync(anew.clone()).unwrap();
        assert_eq!(over(5), None);
        assert_eq!(over(6), Some(anew.newer));
    }
}
