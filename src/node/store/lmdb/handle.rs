//! Transactions on an open store.

use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

use heed::MdbError;
use rustix::io::Errno;

use super::env::{self, Files, Options, StoreEnv, damage_in, is_damaged_page};
use super::history::History;
use super::journal::{self, Journal, Place};
use super::packed::{Lookups, RecentPool};
use super::packing::{PACKING_FREE_BYTES, Packing};
use super::read_ahead::Pager;
use super::rows::{FirstError, Newer, RowError, View, WriteView};
use super::seal::open_value;
use super::tables::{Dbs, KEY_FORMAT};
use super::trap::InStore;
use crate::store::damage::{self, Damage, DataFolder};
use crate::store::interface::{Store, StoreError, disk_bytes};
use crate::store::lease::{self, Lease, Space};
use gaggle_base::id::Epoch;
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_engine::replica::commit::Fenced;
use gaggle_engine::replica::meta;
use gaggle_engine::replica::meta::{StoreDisk, StoreState, WriterMark};
use gaggle_engine::replica::rows::{Rows, RowsMut, Table};
use gaggle_engine::service;
use gaggle_engine::service::{Committed, Write, WriteId, WriteOutcome};

/// So often the journal may begin anew while somebody begins to read. This takes many commits each time, so more often it is
/// damaged.
const READ_ATTEMPTS_MAX: usize = 1_000;

/// A process's handle on its host's store. A process can open a folder only once, and shares the handle.
pub struct LmdbStore {
    pub(super) env: StoreEnv,
    pub(super) dbs: Dbs,
    pub(super) pager: Pager,
    journal: Journal,
    history: History,
    recent: RecentPool,
    options: Options,
    pub(super) files: Files,
    /// The first failure. After it, nothing is written.
    failed: OnceLock<String>,
    /// The first damage that this handle has found. [`StoreError`] carries only its message.
    damage: OnceLock<Damage>,
    /// Whether damage has caused a [`StoreError::Failed`].
    is_unusable: AtomicBool,
    /// The size of the store when dead readers were last cleared.
    cleared_at: AtomicU64,
    /// By how much the file has grown in the last transaction that has grown it.
    last_growth: AtomicU64,
    /// The configured size limit in bytes.
    limit: u64,
    /// The reads that have asked for the reader lock, and those that have passed it.
    reads: [AtomicU64; 2],
}

impl std::fmt::Debug for LmdbStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LmdbStore").field("files", &self.files).field("failed", &self.failed).finish_non_exhaustive()
    }
}

impl LmdbStore {
    /// Whether a data folder has a store.
    pub fn exists(folder: &Path) -> bool {
        env::exists(folder)
    }

    /// Whether any process, be it a backup, ever found a damaged row in this data folder.
    pub fn is_damaged(folder: &Path) -> bool {
        DataFolder(folder.to_owned()).finding().is_some()
    }

    pub(super) fn of(env::Opened { env, dbs, journal, options, files }: env::Opened) -> Self {
        let history = History::default();
        let failed = OnceLock::new();
        let cleared_at = AtomicU64::new(0);
        let limit = options.map as u64;
        let reads = Default::default();
        Self {
            pager: Pager::new(env.clone(), options.cached_bytes),
            env,
            dbs,
            journal,
            history,
            recent: Default::default(),
            options,
            files,
            failed,
            damage: Default::default(),
            is_unusable: Default::default(),
            cleared_at,
            last_growth: AtomicU64::new(0),
            limit,
            reads,
        }
    }

    /// Whether this handle has found damage that makes the whole store unusable.
    pub(crate) fn is_unusable(&self) -> bool {
        self.is_unusable.load(Ordering::Acquire)
    }

    /// If damage has caused an error of this handle, the first damage that it found.
    pub(crate) fn damage_behind(&self, error: &StoreError) -> Option<Damage> {
        let first = self.damage.get()?.clone();
        match error {
            StoreError::Damaged(_) => Some(first),
            StoreError::Failed(_) if self.is_unusable() => Some(Damage::new(StoreError::Failed(first.0))),
            StoreError::Failed(_) | StoreError::Fenced(_) | StoreError::Full(_) => None,
        }
    }

    /// The same store with another size limit, if one is given.
    pub(crate) fn with_limit(self, limit: Option<u64>) -> Self {
        Self { limit: limit.unwrap_or(self.limit), ..self }
    }

    /// The size in bytes at which the store is full.
    pub(crate) fn limit(&self) -> u64 {
        let _in_store = InStore::enter();
        self.limit.min(self.env.info().map_size as u64)
    }

    /// If a read is waiting for the reader lock, the number of reads that have passed it.
    pub(crate) fn waiting_read(&self) -> Option<u64> {
        let [asked, passed] = self.reads.each_ref().map(|count| count.load(Ordering::Relaxed));
        (asked > passed).then_some(passed)
    }

    /// Fails if a table that has rows yields no intact first row. LMDB can take a page of garbage for one without the key, so a
    /// lookup in such a table reports no error.
    pub(crate) fn check_roots(&self) -> Result<(), StoreError> {
        let _in_store = InStore::enter();
        let txn = self.read_txn()?;
        self.check_catalogue(&txn)?;
        let layout = self.dbs.layout(&txn).map_err(|error| self.classify(error))?;
        for (table, db) in Table::ALL.into_iter().zip(&self.dbs.plain) {
            let is_intact = db.first(&txn).and_then(|first| match first {
                Some((key, stored)) => Ok(open_value(table, key, stored).is_some()),
                None => db.is_empty(&txn),
            });
            let places = self.dbs.places(&layout, table);
            let has_blocks = places.packed_rows == 0 || places.packed.has_blocks(&txn).unwrap_or(false);
            if !is_intact.unwrap_or(false) || !has_blocks {
                return Err(self.damaged(&Damage(format!("the table {table:?} cannot be read"))));
            }
        }
        Ok(())
    }

    /// Fails if a row that every store has is not found. With LMDB's list of databases overwritten, all tables look empty.
    fn check_catalogue(&self, txn: &heed::RoTxn<'_>) -> Result<(), StoreError> {
        match self.dbs.identity.get(txn, KEY_FORMAT) {
            Ok(Some(_)) => Ok(()),
            // Nothing can be served, so the process must not continue.
            Ok(None) | Err(_) => {
                let damage = Damage::new("its tables cannot be found");
                self.note(&damage);
                Err(self.unusable(&damage))
            }
        }
    }

    /// Whether the journal's file has lost commits. Processes keep them in memory, so only the next start would notice.
    pub(crate) fn is_journal_damaged(&self) -> bool {
        let _in_store = InStore::enter();
        let Ok((txn, place)) = self.begin_read() else { return false };
        // The journal starts over after each transaction of LMDB.
        !self.journal.reaches(&place) && self.read_txn().is_ok_and(|later| later.id() == txn.id())
    }

    /// Writes the journal's rows from memory into the tables, after which its file is not needed.
    pub(crate) fn rewrite_journal(&self) -> Result<(), StoreError> {
        let _in_store = InStore::enter();
        let txn = self.env.write_txn().map_err(|error| self.classify(error))?;
        self.check_not_failed()?;
        self.files.check()?;
        let last = self.journal.last(txn.id() - 1).map_err(|_| self.damaged(&journal::damage()))?;
        self.history.push(last.version(), last.version_in_tables(), &[]);
        self.fill_tables(txn, &last.newer).inspect_err(|error| self.on_failed_write(error))
    }

    /// Removes all earlier commits from the journal's file, where a quiet site would keep deleted text indefinitely.
    pub(crate) fn erase_journal(&self) -> Result<(), StoreError> {
        let _in_store = InStore::enter();
        let lock = || {
            let txn = self.env.write_txn().map_err(|error| self.classify(error))?;
            self.check_not_failed()?;
            self.files.check()?;
            let last = self.journal.last(txn.id() - 1).map_err(|error| self.journal_error(&error))?;
            Ok::<_, StoreError>((txn, last))
        };
        let (txn, last) = lock()?;
        if last.is_within(0) {
            txn.abort();
        } else {
            self.history.push(last.version(), last.version_in_tables(), &[]);
            self.fill_tables(txn, &last.newer).inspect_err(|error| self.on_failed_write(error))?;
        }
        let (_txn, last) = lock()?;
        self.journal.erase_after(&last).map_err(|error| self.classify(error.into()))
    }

    fn check_not_failed(&self) -> Result<(), StoreError> {
        self.failed.get().map_or(Ok(()), |reason| Err(StoreError::Failed(format!("it failed earlier: {reason}"))))
    }

    fn on_failed_write(&self, error: &StoreError) {
        self.history.clear();
        self.remember(error);
    }

    /// Runs a batch in a write transaction, and returns its result with what the store has of its disk.
    pub(in crate::store) fn write<T>(
        &self,
        batch: impl FnOnce(&mut dyn RowsMut) -> Result<T, Fenced>,
    ) -> Result<(T, StoreDisk), StoreError> {
        self.write_within(self.journal.bytes_for_commits(), |rows| batch(rows))
    }

    /// The same, with the journal up to this place.
    fn write_within<T>(
        &self,
        journal_end: u64,
        batch: impl FnOnce(&mut WriteView<'_>) -> Result<T, Fenced>,
    ) -> Result<(T, StoreDisk), StoreError> {
        self.check_not_failed()?;
        self.transact(journal_end, batch).inspect_err(|error| self.on_failed_write(error))
    }

    fn transact<T>(
        &self,
        journal_end: u64,
        batch: impl FnOnce(&mut WriteView<'_>) -> Result<T, Fenced>,
    ) -> Result<(T, StoreDisk), StoreError> {
        let _in_store = InStore::enter();
        // The write lock, which no other process gets before the end.
        let txn = self.env.write_txn().map_err(|error| self.classify(error))?;
        // Inside the transaction, because the files may have been replaced while this process waited for the lock.
        self.files.check()?;
        self.check_catalogue(&txn)?;
        let mut last = self.journal.last(txn.id() - 1).map_err(|error| self.journal_error(&error))?;
        let error = FirstError::default();
        // As the tables have it: that is all that an older program would see.
        let tables = View::new(&self.dbs, &txn, &error);
        let version = last.version();
        let history = &self.history;
        let has_journal = meta::version(&tables) >= self.options.journal_since;
        let mut view = tables.under(std::mem::take(&mut last.newer));
        view.lookups = self.lookups(txn.id() - 1);
        let mut rows = WriteView { view, record: Vec::new() };
        let outcome = batch(&mut rows);
        let WriteView { view: View { newer, lookups, .. }, record } = rows;
        self.recent.give_back(txn.id() - 1, lookups.recent);
        // Before the outcome, which may be wrong if a row could not be read. Returning here changes nothing.
        if let Some(error) = error.take() {
            return Err(self.row_error(error));
        }
        let value = outcome?;
        #[expect(clippy::disallowed_methods, reason = "measures the disk, and decides nothing")]
        let begun = Instant::now();
        match last.then(&record, newer) {
            next if record.is_empty() => {
                last.newer = next.newer;
                self.journal.keep(last);
                txn.abort();
            }
            next if has_journal && next.is_within(journal_end) => {
                history.push(version, next.version(), &record);
                self.journal.append(&last, &next, &record).map_err(|error| self.classify(error.into()))?;
                self.journal.sync(next).map_err(|error| self.journal_error(&error))?;
                txn.abort();
            }
            next => {
                history.push(version, next.version_in_tables(), &record);
                self.fill_tables(txn, &next.newer)?;
            }
        }
        let sync = if record.is_empty() { Default::default() } else { begun.elapsed() };
        let bytes = self.files.check()?;
        self.clear_dead_readers_after_growth(bytes);
        Ok((value, StoreDisk { used: bytes, free: self.room(bytes), sync }))
    }

    /// Gives a copy of a store to another host, so that a benchmark fills only one. No process may have served it.
    pub fn reassign(self, host: gaggle_base::id::HostId) -> Result<(), StoreError> {
        let mut txn = self.env.write_txn().map_err(|error| self.classify(error))?;
        let last = self.journal.last(txn.id() - 1).map_err(|error| self.journal_error(&error))?;
        self.dbs
            .identity
            .put(&mut txn, env::KEY_HOST, host.to_string().as_bytes())
            .map_err(|error| self.classify(error))?;
        self.fill_tables(txn, &last.newer)
    }

    /// Takes newer rows into the tables, after which the journal begins anew.
    fn fill_tables(&self, mut txn: heed::RwTxn<'_>, newer: &Newer) -> Result<(), StoreError> {
        let plain_rows = self.plain_rows_max(&txn, newer.clone()).filter(|_| self.has_space_to_pack());
        if self.pager.is_on_disk() {
            self.dbs.fetch_blocks(&txn, newer.keys()).map_err(|error| self.classify(error))?;
        }
        let before = self.files.check()?;
        let number = txn.id() as u64;
        newer
            .write(&self.dbs, &mut txn, plain_rows)
            .and_then(|()| txn.commit())
            .map_err(|error| self.classify(error))?;
        let file = self.files.check()?;
        self.enforce_leases(number, file, file.saturating_sub(before));
        Ok(())
    }

    /// Ends the long reads for which there is no space after a transaction.
    fn enforce_leases(&self, transaction: u64, file: u64, growth: u64) {
        if growth > 0 {
            self.last_growth.store(growth, Ordering::Relaxed);
        }
        lease::enforce(self.files.folder(), transaction, || {
            let last_growth = self.last_growth.load(Ordering::Relaxed);
            Some(Space {
                file,
                taken: self.taken().ok()?,
                free: self.free_bytes()?,
                limit: self.limit(),
                growth,
                last_growth,
            })
        });
    }

    /// The size from which a table is packed, once the cluster version allows that. One that cannot be read counts as 0.
    fn plain_rows_max(&self, txn: &heed::RoTxn<'_>, newer: Newer) -> Option<u64> {
        let version = meta::version(&View::new(&self.dbs, txn, &FirstError::default()).under(newer));
        (version >= self.options.packed_since).then_some(self.options.plain_rows)
    }

    fn has_space_to_pack(&self) -> bool {
        self.free_bytes().is_none_or(|free| free >= PACKING_FREE_BYTES)
    }

    /// Packs some older rows, so that a migration also ends on a quiet site.
    pub(crate) fn pack(&self) -> Result<Packing, StoreError> {
        let _in_store = InStore::enter();
        let (txn, place) = self.begin_read()?;
        let plain_rows = self.plain_rows_max(&txn, place.newer);
        let before = self.dbs.layout(&txn).ok();
        if !self.dbs.is_packing_due(&txn, plain_rows).map_err(|error| self.classify(error))? {
            return Ok(Packing::Done);
        }
        drop(txn);
        if !self.has_space_to_pack() {
            return Ok(Packing::LacksSpace(PACKING_FREE_BYTES));
        }
        plain_rows.map_or(Ok(()), |_| self.rewrite_journal())?;
        let txn = self.read_txn()?;
        Ok(if self.dbs.layout(&txn).ok() == before { Packing::Stalled } else { Packing::Advanced })
    }

    /// The share of the rows that are packed, in percent, among the tables whose packing has begun.
    pub(crate) fn packed_percent(&self) -> Option<u64> {
        let _in_store = InStore::enter();
        let txn = self.read_txn().ok()?;
        let layout = self.dbs.layout(&txn).ok()?;
        let mut packed = 0;
        let mut all = 0;
        for places in Table::ALL.map(|table| self.dbs.places(&layout, table)).iter().filter(|one| one.packed_rows > 0) {
            (packed, all) = (packed + places.packed_rows, all + places.count(&txn).ok()?);
        }
        u64::checked_div(packed * 100, all)
    }

    /// A killed backup leaves a reader slot behind, and is no process of the host whose death anybody reports.
    fn clear_dead_readers_after_growth(&self, bytes: u64) {
        if bytes.saturating_sub(self.cleared_at.load(Ordering::Relaxed)) > limits::STALE_READER_GROWTH_MAX {
            self.clear_dead_readers();
            self.cleared_at.store(bytes, Ordering::Relaxed);
        }
    }

    /// A failure ends all writes through this handle. A fence or a full disk does not.
    fn remember(&self, error: &StoreError) {
        if let StoreError::Failed(reason) = error {
            self.failed.get_or_init(|| reason.clone());
        }
    }

    fn row_error(&self, error: RowError) -> StoreError {
        match error {
            RowError::Lmdb(error) => self.classify(error),
            RowError::Damaged(damage) => self.damaged(&damage),
        }
    }

    /// Records damage for all processes.
    fn note(&self, damage: &Damage) {
        // The path may already lead to its replacement.
        if self.files.check().is_ok() {
            damage::note(self.files.folder(), damage);
        }
    }

    /// The error for damage that leaves the rest of the store usable.
    pub(super) fn damaged(&self, damage: &Damage) -> StoreError {
        self.note(damage);
        self.damage.get_or_init(|| damage.clone());
        StoreError::Damaged(damage.to_string())
    }

    /// The error for damage after which the process must end.
    fn unusable(&self, damage: &Damage) -> StoreError {
        self.damage.get_or_init(|| damage.clone());
        self.is_unusable.store(true, Ordering::Release);
        StoreError::Failed(damage.to_string())
    }

    /// The error for a failure of the journal, after which the state of the disk is unknown.
    fn journal_error(&self, error: &std::io::Error) -> StoreError {
        let is_truncated = error.kind() == std::io::ErrorKind::UnexpectedEof;
        match is_truncated.then(journal::damage).or_else(|| Damage::in_io(error)) {
            Some(damage) => self.unusable(&damage),
            None => StoreError::Failed(error.to_string()),
        }
    }

    /// Tells a full disk from a damaged and from a failed one.
    fn classify(&self, error: heed::Error) -> StoreError {
        if let Some(damage) = damage_in(&error) {
            return if is_damaged_page(&error) { self.damaged(&damage) } else { self.unusable(&damage) };
        }
        let full = match &error {
            heed::Error::Mdb(error) => *error == MdbError::MapFull,
            heed::Error::Io(error) => match error.raw_os_error().map(Errno::from_raw_os_error) {
                Some(Errno::NOSPC | Errno::DQUOT) => true,
                // LMDB reports an incomplete write so.
                Some(Errno::IO) => self.free_bytes().is_some_and(|bytes| bytes < limits::DISK_FULL_BYTES),
                Some(_) | None => false,
            },
            heed::Error::Encoding(_) | heed::Error::Decoding(_) | heed::Error::EnvAlreadyOpened => false,
        };
        match full {
            true => StoreError::Full(error.to_string()),
            false => StoreError::Failed(error.to_string()),
        }
    }

    /// By how much the rows can still grow. An open file never shrinks: what is removed leaves free pages in it, which are counted
    /// only when it matters.
    fn room(&self, bytes: u64) -> u64 {
        let map = self.limit().saturating_sub(bytes);
        let grows = self.free_bytes().unwrap_or(u64::MAX).min(map);
        let is_short = grows < limits::DISK_RESERVE * 2;
        let taken = if is_short { self.taken().unwrap_or(bytes) } else { bytes };
        grows.saturating_add(bytes.saturating_sub(taken)).saturating_sub(self.journal.waiting_bytes())
    }

    /// Bytes of the pages that have rows.
    pub(crate) fn taken(&self) -> Result<u64, StoreError> {
        let _in_store = InStore::enter();
        let txn = self.read_txn()?;
        let mut bytes = 0;
        for db in self.dbs.all() {
            let stat = db.stat(&txn).map_err(|error| self.classify(error))?;
            let pages = stat.branch_pages + stat.leaf_pages + stat.overflow_pages;
            bytes += pages as u64 * u64::from(stat.page_size);
        }
        Ok(bytes)
    }

    /// Free space on the disk.
    fn free_bytes(&self) -> Option<u64> {
        disk_bytes(self.files.folder()).ok().map(|(free, _)| free)
    }

    fn lookups(&self, txn: usize) -> Lookups<'_> {
        Lookups { recent: self.recent.take(txn), pager: Some(&self.pager) }
    }

    fn read_view(&self, reader: impl FnOnce(&mut View<'_>)) -> Result<(), StoreError> {
        match self.inspect(reader)? {
            Some(error) => Err(self.row_error(error)).inspect_err(|error| self.remember(error)),
            None => Ok(()),
        }
    }

    /// Runs a read transaction, and returns the first row error without recording it as damage.
    pub(super) fn inspect(&self, reader: impl FnOnce(&mut View<'_>)) -> Result<Option<RowError>, StoreError> {
        let _in_store = InStore::enter();
        let (txn, place) = self.begin_read()?;
        self.check_catalogue(&txn)?;
        let version = place.version();
        let error = FirstError::default();
        let mut view = View::new(&self.dbs, &txn, &error).under(place.newer);
        view.history = Some((version, &self.history));
        view.lookups = self.lookups(txn.id());
        reader(&mut view);
        self.recent.give_back(txn.id(), view.lookups.recent);
        Ok(error.take())
    }

    /// Begins a read transaction, with the rows that belong over it.
    pub(super) fn begin_read(&self) -> Result<(heed::RoTxn<'_, heed::WithoutTls>, Place), StoreError> {
        for _ in 0..READ_ATTEMPTS_MAX {
            let txn = self.read_txn()?;
            let place = self
                .journal
                .over(txn.id())
                .map_err(|error| self.journal_error(&error))
                .inspect_err(|error| self.remember(error))?;
            if let Some(place) = place {
                return Ok((txn, place));
            }
        }
        Err(self.unusable(&journal::damage())).inspect_err(|error| self.remember(error))
    }

    /// Begins a read transaction. If dead processes hold all reader slots, it frees those first.
    fn read_txn(&self) -> Result<heed::RoTxn<'_, heed::WithoutTls>, StoreError> {
        let [asked, passed] = &self.reads;
        asked.fetch_add(1, Ordering::Relaxed);
        let begun = self.env.read_txn().or_else(|error| {
            if !matches!(error, heed::Error::Mdb(MdbError::ReadersFull)) {
                return Err(error);
            }
            self.env.clear_stale_readers()?;
            self.env.read_txn()
        });
        passed.fetch_add(1, Ordering::Relaxed);
        begun.map_err(|error| self.classify(error)).inspect_err(|error| self.remember(error))
    }
}

impl Store for LmdbStore {
    fn take_epoch(&self, writer: &WriterMark) -> Result<StoreState, StoreError> {
        let _in_store = InStore::enter();
        // A stopped process may hold the lock that each read needs for a moment. Here it is waited for as the write lock is, and who holds
        // it is ended.
        drop(self.read_txn()?);
        let lock = self.env.write_txn().map_err(|error| self.classify(error))?;
        self.journal.forget_failure();
        lock.abort();
        let (store_state, disk) =
            self.write_within(self.journal.bytes(), |rows| Ok(service::take_epoch(rows, writer)))?;
        Ok(StoreState { disk, ..store_state })
    }

    fn commit(&self, epoch: Epoch, wall: Wall, writes: Vec<(WriteId, Write)>) -> Result<Committed, StoreError> {
        let end = self.journal.bytes_for_commits();
        let commit = |writes: &[_]| self.write_within(end, |view| service::commit(view, epoch, wall, writes));
        let (mut committed, disk) = match commit(&writes) {
            Err(StoreError::Damaged(reason)) => {
                let (refused, others): (Vec<_>, Vec<_>) = writes.into_iter().partition(|(_, write)| write.is_retried());
                let (mut committed, disk) = commit(&others)?;
                let refused = refused.into_iter().map(|(id, _)| (id, WriteOutcome::Refused(reason.clone())));
                committed.outcomes.extend(refused);
                committed.outcomes.sort_by_key(|(id, _)| *id);
                (committed, disk)
            }
            result => result?,
        };
        committed.store_state.disk = disk;
        Ok(committed)
    }

    fn read(&self, reader: &mut dyn FnMut(&dyn Rows)) -> Result<(), StoreError> {
        self.read_view(|view| reader(view))
    }

    fn lease(&self) -> Lease {
        let _in_store = InStore::enter();
        Lease::take(self.files.folder(), self.env.info().last_txn_id as u64)
    }

    fn clear_dead_readers(&self) {
        if let Err(error) = self.env.clear_stale_readers() {
            tracing::warn!(%error, "cannot clear the reader slots of dead processes: the store may grow");
        }
    }

    fn is_on_disk(&self) -> bool {
        let _in_store = InStore::enter();
        self.pager.is_on_disk()
    }

    fn check(&self) -> Result<(), StoreError> {
        // A read in the background may have found that the whole store is unusable.
        if let Some(reason) = self.failed.get().filter(|_| self.is_unusable()) {
            return Err(StoreError::Failed(reason.clone()));
        }
        self.files.check().map(drop)
    }
}
