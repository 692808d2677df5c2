//! Opens a data folder: the LMDB environment and its databases.
//!
//! The environment is in `store/` below the data folder. It has one database for each table, and one named `identity`
//! with the disk format, the cluster, the host and the [packed rows](super::tables). Opening an existing store takes no
//! write lock, because a stopped process may hold it.
//!
//! Never open `lock.mdb` by other means while the environment is open: closing any descriptor of it drops all POSIX
//! locks that this process has on it, and with them the slots of its readers.

use std::fs::{DirBuilder, File};
use std::io::Write as _;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use heed::types::Bytes;
use heed::{CommitOrAbort, DatabaseOpener, Env, EnvFlags, EnvOpenOptions, MdbError, RoTxn, WithoutTls};
use rustix::fs::{AtFlags, CWD, StatxFlags, statx};

use super::journal::{JOURNAL, Journal, SYNCED};
use super::tables::{Db, Dbs, FORMAT_PACKED, KEY_FORMAT};
use super::trap::InStore;
use crate::store::damage::{Damage, SUBFOLDER};
use crate::store::interface::{OpenError, StoreError, disk_bytes};
use gaggle_base::id::HostId;
use gaggle_base::limits;
use gaggle_engine::replica::rows::Table;

/// The disk format of a store without packed rows. Backups always have it.
pub(in crate::store) const FORMAT: u32 = 1;
/// Read transactions that a host can have at the same time. Each needs a slot of 64 bytes in `lock.mdb`.
const READERS_MAX: u32 = 4_096;
/// The slots, and a page for the header. LMDB uses as many slots as the file has room for.
const LOCK_FILE_BYTES: usize = 64 * (READERS_MAX as usize) + 4_096;
/// The widest map, and so the highest effective size limit.
const MAP_BYTES_MAX: usize = 1 << 42;
/// Named databases. There are fewer now, so that a later format can add some.
const DATABASES_MAX: u32 = 32;

const IDENTITY: &str = "identity";
const KEY_CLUSTER: &[u8] = b"cluster";
pub(super) const KEY_HOST: &[u8] = b"host";
/// Records that the store has a journal, and is incomplete without that file.
const KEY_JOURNAL: &[u8] = b"journal";

/// Its read transactions may move between threads, and one thread may have several.
pub(super) type StoreEnv = Env<WithoutTls>;

/// The owner of a data folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreIdentity {
    /// The cluster's name in the topology.
    pub cluster: String,
    /// The host.
    pub host: HostId,
}

impl std::fmt::Display for StoreIdentity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.cluster, self.host)
    }
}

/// Distinguishes a file from another one that has had the same path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct FileId {
    device: (u32, u32),
    inode: u64,
}

/// The store's files, as they were when it was opened.
#[derive(Debug)]
pub(super) struct Files {
    folder: PathBuf,
    opened: [FileId; Self::ALL.len()],
}

impl Files {
    pub(super) const DATA: &str = "data.mdb";
    pub(super) const LOCK: &str = "lock.mdb";
    const ALL: [&str; 3] = [Self::DATA, Self::LOCK, JOURNAL];

    fn find(folder: PathBuf) -> std::io::Result<Self> {
        let (opened, _) = Self::look(&folder)?;
        Ok(Self { folder, opened })
    }

    /// The files at the paths, and the size of the first.
    fn look(folder: &Path) -> std::io::Result<([FileId; Self::ALL.len()], u64)> {
        let [data, lock, journal] = Self::ALL.map(|name| file_id(&folder.join(name)));
        let (data, bytes) = data?;
        Ok(([data, lock?.0, journal?.0], bytes))
    }

    /// The environment's folder.
    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    /// The size of the data file. Fails if the paths no longer lead to the files that are open: another process would
    /// then take another write lock, and what this one commits would be lost.
    pub(super) fn check(&self) -> Result<u64, StoreError> {
        let replaced =
            |why: String| StoreError::Failed(format!("the data folder was replaced while it was in use: {why}"));
        let (found, bytes) = Self::look(&self.folder).map_err(|error| replaced(error.to_string()))?;
        match found == self.opened {
            true => Ok(bytes),
            false => Err(replaced(format!("the files in {} have changed", self.folder.display()))),
        }
    }
}

/// Does not open the file, as the module documentation demands. Does not ask for its times either, as `std::fs::metadata` would: Linux
/// 6.13 and later then record the exact time of the next write, and its sync takes half as long again.
fn file_id(path: &Path) -> std::io::Result<(FileId, u64)> {
    let found = statx(CWD, path, AtFlags::empty(), StatxFlags::INO | StatxFlags::SIZE)?;
    Ok((FileId { device: (found.stx_dev_major, found.stx_dev_minor), inode: found.stx_ino }, found.stx_size))
}

/// An opened data folder.
pub(super) struct Opened {
    pub(super) env: StoreEnv,
    pub(super) dbs: Dbs,
    pub(super) journal: Journal,
    pub(super) options: Options,
    pub(super) files: Files,
}

/// Whether an error means that a page is not what the tree expects.
pub(super) fn is_damaged_page(error: &heed::Error) -> bool {
    use MdbError::{BadDbi, Corrupted, CursorFull, Incompatible, PageFull, PageNotFound};
    matches!(error, heed::Error::Mdb(BadDbi | Corrupted | PageNotFound | CursorFull | PageFull | Incompatible))
}

/// The damage that an LMDB error reveals, if any.
pub(super) fn damage_in(error: &heed::Error) -> Option<Damage> {
    let is_damaged_header = matches!(error, heed::Error::Mdb(MdbError::Invalid | MdbError::VersionMismatch));
    (is_damaged_page(error) || is_damaged_header).then(|| Damage::new(error))
}

/// Why a data folder was not opened. Unlike the public [`OpenError`], it distinguishes damage, which starts a repair.
#[derive(Debug)]
pub(crate) enum OpenFailure {
    Damaged { path: String, damage: Damage },
    Other(OpenError),
}

impl OpenFailure {
    pub(super) fn damaged(folder: &Path, damage: Damage) -> Self {
        Self::Damaged { path: folder.display().to_string(), damage }
    }

    pub(super) fn unusable(folder: &Path, reason: impl std::fmt::Display) -> Self {
        Self::Other(OpenError::Unusable { path: folder.display().to_string(), reason: reason.to_string() })
    }
}

impl From<OpenFailure> for OpenError {
    fn from(failure: OpenFailure) -> Self {
        match failure {
            OpenFailure::Damaged { path, damage } => Self::Unusable { path, reason: damage.to_string() },
            OpenFailure::Other(error) => error,
        }
    }
}

/// What a data folder contains.
pub(super) enum Found {
    /// A store with the current tables.
    Current(Box<Opened>),
    /// A store with the tables of the [early layout](crate::store::early). Nothing was written to it.
    Early(StoreEnv),
}

/// Why databases cannot be opened.
enum DatabaseError {
    Lmdb(heed::Error),
    Refused(OpenFailure),
}

impl From<std::io::Error> for DatabaseError {
    fn from(error: std::io::Error) -> Self {
        Self::Lmdb(error.into())
    }
}

impl From<heed::Error> for DatabaseError {
    fn from(error: heed::Error) -> Self {
        Self::Lmdb(error)
    }
}

/// How a store is kept.
#[derive(Debug, Clone, Copy)]
pub(in crate::store) struct Options {
    /// Bytes of the map. The store is full when the map is.
    pub(in crate::store) map: usize,
    /// Bytes of the journal, if it is made now.
    pub(in crate::store) journal: usize,
    /// The version of the cluster since which commits go to the journal: an older process of the host would not see them.
    pub(in crate::store) journal_since: u16,
    /// The cluster version since which rows are packed, for the same reason.
    pub(in crate::store) packed_since: u16,
    /// A table with more rows is packed.
    pub(in crate::store) plain_rows: u64,
    /// The size up to which the store is expected to stay in the page cache.
    pub(in crate::store) cached_bytes: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            map: limits::STORE_BYTES_MAX,
            journal: limits::JOURNAL_BYTES,
            journal_since: 2,
            packed_since: 13,
            plain_rows: limits::PLAIN_ROWS,
            // On a small machine, the processes take half of the memory, and media files need some of the rest.
            cached_bytes: crate::machine::memory_bytes() / 3,
        }
    }
}

/// What to do if the folder has no store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IfMissing {
    Create,
    /// Fail, and leave the folder as it is.
    Fail,
}

/// Whether a data folder has a store.
pub(super) fn exists(folder: &Path) -> bool {
    let place = folder.join(SUBFOLDER);
    [Files::DATA, Files::LOCK].iter().all(|file| place.join(file).is_file()) || has_lost_tables(&place)
}

/// Whether something was committed here, and the file of the tables is missing or empty.
fn has_lost_tables(place: &Path) -> bool {
    let has_bytes = |name| place.join(name).metadata().is_ok_and(|file| file.len() > 0);
    // In this order, because another process may be making the store.
    has_bytes(SYNCED) && !has_bytes(Files::DATA)
}

/// What a folder is opened with.
struct Opener<'a> {
    folder: &'a Path,
    identity: &'a StoreIdentity,
    journal_bytes: usize,
    if_missing: IfMissing,
}

/// Opens a data folder.
pub(super) fn open(
    folder: &Path,
    identity: &StoreIdentity,
    options: Options,
    if_missing: IfMissing,
) -> Result<Found, OpenFailure> {
    let _in_store = InStore::enter();
    let opener = Opener { folder, identity, journal_bytes: options.journal, if_missing };
    let place = folder.join(SUBFOLDER);
    // LMDB would create an empty store.
    if has_lost_tables(&place) {
        return Err(opener.damaged(format!("{} is missing", Files::DATA)));
    }
    match if_missing {
        IfMissing::Create => {
            DirBuilder::new().recursive(true).mode(0o700).create(&place).map_err(|error| opener.unusable(error))?;
            allocate_lock_file(&place).map_err(|error| opener.unusable(error))?;
        }
        // LMDB would create the files.
        IfMissing::Fail if !exists(folder) => return Err(opener.unusable("it has no store")),
        IfMissing::Fail => {}
    }
    let env = open_widest(&place, options.map).map_err(|error| opener.lmdb_failure(&error))?;
    if is_cut_short(&env).map_err(|error| opener.unusable(error))? {
        return Err(opener.damaged(format!("{} is truncated", Files::DATA)));
    }
    let dbs = opener.databases(&env).map_err(|error| match error {
        DatabaseError::Lmdb(error) => opener.lmdb_failure(&error),
        DatabaseError::Refused(error) => error,
    })?;
    let Some(dbs) = dbs else { return Ok(Found::Early(env)) };
    // As readers see it: LMDB's own count runs ahead of them while another process syncs a transaction.
    let last = env.read_txn().map_err(|error| opener.lmdb_failure(&error))?.id();
    let journal = Journal::open(&place, last).map_err(|error| {
        let context = "its journal cannot be read";
        match Damage::in_io(&error) {
            Some(damage) => OpenFailure::damaged(folder, damage.context(context)),
            None => opener.unusable(format!("{context}: {error}")),
        }
    })?;
    // LMDB syncs its files, but not the folder entries that lead to them after a power failure.
    [place.as_path(), folder]
        .into_iter()
        .try_for_each(|named| File::open(named)?.sync_all())
        .map_err(|error| opener.unusable(error))?;
    let files = Files::find(place).map_err(|error| opener.unusable(error))?;
    Ok(Found::Current(Box::new(Opened { env, dbs, journal, options, files })))
}

/// Makes sure that `lock.mdb` has all its blocks on disk. LMDB would create a sparse file, and on a full disk a read
/// that needs a slot in a missing block kills the process with SIGBUS.
fn allocate_lock_file(place: &Path) -> std::io::Result<()> {
    let lock = place.join(Files::LOCK);
    if lock.try_exists()? {
        return Ok(());
    }
    let mut file = tempfile::NamedTempFile::new_in(place)?;
    file.write_all(&vec![0; LOCK_FILE_BYTES])?;
    // If another process was faster, its file is used. If the file system cannot do this, LMDB creates a sparse file.
    // The descriptor is closed before the file gets its name: see the module documentation.
    let _ = file.into_temp_path().persist_noclobber(lock);
    Ok(())
}

/// Extends the default map to the size of the disk, if the address space allows. Every command can then open or restore a
/// store, whatever its configured limit.
fn open_widest(place: &Path, map_bytes: usize) -> heed::Result<StoreEnv> {
    let disk = disk_bytes(place).ok().and_then(|(_, size)| usize::try_from(size).ok()?.checked_next_power_of_two());
    let wider = disk.filter(|disk| map_bytes == limits::STORE_BYTES_MAX && *disk > map_bytes);
    let opened = wider.and_then(|bytes| open_environment(place, bytes.min(MAP_BYTES_MAX)).ok());
    opened.map_or_else(|| open_environment(place, map_bytes), Ok)
}

/// Opens the environment. Every commit is synced, and the map is read-only.
///
/// A page fault reads only its own page (`MADV_RANDOM`). Neighbours in the file are rarely neighbours in a table, so in a store
/// that is larger than memory, the kernel's read-ahead would evict hundreds of useful pages for each one that it needs.
#[expect(unsafe_code, reason = "LMDB maps a file that only its own locks protect")]
fn open_environment(place: &Path, map_bytes: usize) -> heed::Result<StoreEnv> {
    let mut options = EnvOpenOptions::new().read_txn_without_tls();
    options.map_size(map_bytes).max_readers(READERS_MAX).max_dbs(DATABASES_MAX);
    // SAFETY: The map is sound as long as only LMDB changes the files. Only their owner can enter the folder. Every
    // process that opens them runs this program, takes LMDB's locks (no flag turns them off), and does not write to the
    // files by other means. heed refuses to open them twice in one process.
    unsafe { options.flags(EnvFlags::NO_READ_AHEAD).open(place) }
}

/// Whether the data file is truncated. LMDB does not check, and reading a missing page kills the process with SIGBUS.
fn is_cut_short(env: &StoreEnv) -> heed::Result<bool> {
    let page_bytes = u64::from(env.unnamed_database_stat().page_size);
    // Read this before the file's size: other processes may grow the file, and write pages before they count them.
    let wanted = (env.info().last_page_number as u64 + 1) * page_bytes;
    // LMDB counts pages that a transaction allocated and freed, but does not write them. They are few, and may be the
    // last. Rejecting an intact store would be worse than accepting a truncated one.
    let unwritten = wanted / 8 + 16 * page_bytes;
    Ok(env.real_disk_size()? + unwritten < wanted)
}

impl Opener<'_> {
    fn path(&self) -> String {
        self.folder.display().to_string()
    }

    fn unusable(&self, reason: impl std::fmt::Display) -> OpenFailure {
        OpenFailure::unusable(self.folder, reason)
    }

    fn damaged(&self, finding: impl std::fmt::Display) -> OpenFailure {
        OpenFailure::damaged(self.folder, Damage::new(finding))
    }

    fn lmdb_failure(&self, error: &heed::Error) -> OpenFailure {
        damage_in(error).map_or_else(|| self.unusable(error), |damage| OpenFailure::damaged(self.folder, damage))
    }

    /// Opens the databases. Only a new folder needs a write transaction, which creates them. None: the early layout.
    fn databases(&self, env: &StoreEnv) -> Result<Option<Dbs>, DatabaseError> {
        // Before the transaction, because another process may be creating the store.
        let has_commits = self.folder.join(SUBFOLDER).join(SYNCED).metadata().is_ok_and(|file| file.len() > 0);
        let found = env.open_databases_and_commit(env.read_txn()?, |opener, txn| {
            let Some(identity) = opener.open_database::<Bytes, Bytes>(txn, Some(IDENTITY))? else {
                return Ok(CommitOrAbort::Abort(()));
            };
            // First, because another format may have other tables.
            self.check_identity(identity, txn)?;
            if identity.get(txn, KEY_JOURNAL)?.is_none() {
                return Ok(CommitOrAbort::Abort(()));
            }
            self.open_tables(opener, txn).map(|plain| CommitOrAbort::Commit((plain, identity)))
        })?;
        match found {
            CommitOrAbort::Commit((plain, identity)) => Ok(Some(Dbs { plain, identity })),
            CommitOrAbort::Abort(()) if early_tables(env)?.is_some() => Ok(None),
            // Creating the tables would turn a damaged store into an empty one.
            CommitOrAbort::Abort(()) if has_commits => Err(self.missing(Table::Meta)),
            CommitOrAbort::Abort(()) => match self.if_missing {
                IfMissing::Create => self.create(env).map(Some),
                IfMissing::Fail => Err(DatabaseError::Refused(
                    self.unusable("its store is not initialised yet: start its processes first"),
                )),
            },
        }
    }

    fn open_tables<'e>(
        &self,
        opener: &DatabaseOpener<'e, WithoutTls>,
        txn: &RoTxn<'e, WithoutTls>,
    ) -> Result<[Db<'e>; Table::ALL.len()], DatabaseError> {
        let mut dbs = Vec::with_capacity(Table::ALL.len());
        for table in Table::ALL {
            let db = opener.open_database::<Bytes, Bytes>(txn, Some(name(table)))?;
            dbs.push(db.ok_or_else(|| self.missing(table))?);
        }
        dbs.try_into().map_err(|_| self.missing(Table::Meta))
    }

    fn missing(&self, table: Table) -> DatabaseError {
        DatabaseError::Refused(self.damaged(format!("the table {} is missing", name(table))))
    }

    /// Creates the databases. Another process may have done so meanwhile, so the identity is checked again.
    fn create(&self, env: &StoreEnv) -> Result<Dbs, DatabaseError> {
        let created = env.create_databases_and_commit(env.write_txn()?, |opener, txn| {
            let identity = opener.create_database::<Bytes, Bytes>(txn, Some(IDENTITY))?;
            if identity.is_empty(txn)? {
                identity.put(txn, KEY_FORMAT, &FORMAT.to_be_bytes())?;
                identity.put(txn, KEY_CLUSTER, self.identity.cluster.as_bytes())?;
                identity.put(txn, KEY_HOST, self.identity.host.to_string().as_bytes())?;
            }
            self.check_identity(identity, txn)?;
            if identity.get(txn, KEY_JOURNAL)?.is_none() {
                Journal::create(&self.folder.join(SUBFOLDER), self.journal_bytes)?;
                identity.put(txn, KEY_JOURNAL, &[])?;
            }
            let mut dbs = Vec::with_capacity(Table::ALL.len());
            for table in Table::ALL {
                dbs.push(opener.create_database::<Bytes, Bytes>(txn, Some(name(table)))?);
            }
            let dbs: [Db<'_>; Table::ALL.len()] = dbs.try_into().map_err(|_| self.missing(Table::Meta))?;
            Ok::<_, DatabaseError>(CommitOrAbort::Commit((dbs, identity)))
        })?;
        match created {
            CommitOrAbort::Commit((plain, identity)) => Ok(Dbs { plain, identity }),
            CommitOrAbort::Abort(()) => Err(self.missing(Table::Meta)),
        }
    }

    /// Refuses the folder of a newer version, another cluster or another host.
    fn check_identity(&self, db: Db<'_>, txn: &RoTxn<'_>) -> Result<(), DatabaseError> {
        let text = |key: &[u8]| -> Result<String, DatabaseError> {
            Ok(String::from_utf8_lossy(db.get(txn, key)?.unwrap_or_default()).into_owned())
        };
        let format = db.get(txn, KEY_FORMAT)?.unwrap_or_default();
        let Ok(format) = format.try_into().map(u32::from_be_bytes) else {
            return Err(DatabaseError::Refused(self.damaged("its disk format number is invalid")));
        };
        let refuse = |error| Err(DatabaseError::Refused(OpenFailure::Other(error)));
        if format > FORMAT_PACKED {
            return refuse(OpenError::Newer { path: self.path(), found: format, newest: FORMAT_PACKED });
        }
        let found = format!("{}/{}", text(KEY_CLUSTER)?, text(KEY_HOST)?);
        let wanted = self.identity.to_string();
        match found == wanted {
            true => Ok(()),
            false => refuse(OpenError::Foreign { path: self.path(), found, wanted }),
        }
    }
}

/// The table's name on disk.
fn name(table: Table) -> &'static str {
    match table {
        Table::Meta => "meta",
        Table::Log => "log",
        Table::Users => "users",
        Table::Names => "names",
        Table::Requests => "requests",
        Table::Posts => "posts",
        Table::Topics => "topics",
        Table::Settings => "settings",
        Table::SettingsBySubject => "settings_by_subject",
    }
}

/// The name on disk of the early layout's table with the same number. It has one table fewer.
fn early_name(table: Table) -> &'static str {
    match table {
        Table::Topics => "edges",
        Table::Settings | Table::SettingsBySubject => "joined_by",
        Table::Meta | Table::Log | Table::Users | Table::Names | Table::Requests | Table::Posts => name(table),
    }
}

/// The tables of the early layout, if the environment has them.
pub(super) fn early_tables(env: &StoreEnv) -> heed::Result<Option<Dbs>> {
    let found = env.open_databases_and_commit(env.read_txn()?, |opener, txn| -> heed::Result<_> {
        let mut dbs = Vec::with_capacity(Table::ALL.len());
        for table in Table::ALL {
            dbs.extend(opener.open_database::<Bytes, Bytes>(txn, Some(early_name(table)))?);
        }
        let identity = opener.open_database::<Bytes, Bytes>(txn, Some(IDENTITY))?;
        Ok(<[Db<'_>; Table::ALL.len()]>::try_from(dbs)
            .ok()
            .zip(identity)
            .map_or(CommitOrAbort::Abort(()), CommitOrAbort::Commit))
    })?;
    Ok(match found {
        CommitOrAbort::Commit((plain, identity)) => Some(Dbs { plain, identity }),
        CommitOrAbort::Abort(()) => None,
    })
}

/// Creates a store of the early layout from rows that have their checksums.
#[cfg(test)]
pub(in crate::store) fn create_early(folder: &Path, identity: &StoreIdentity, rows: &[(Table, Vec<u8>, Vec<u8>)]) {
    let place = folder.join(SUBFOLDER);
    std::fs::create_dir_all(&place).unwrap();
    let env = open_environment(&place, 1 << 24).unwrap();
    let done = env.create_databases_and_commit(env.write_txn().unwrap(), |opener, txn| -> heed::Result<_> {
        for table in Table::ALL {
            let db = opener.create_database::<Bytes, Bytes>(txn, Some(early_name(table)))?;
            rows.iter().filter(|row| row.0 == table).try_for_each(|(_, key, value)| db.put(txn, key, value))?;
        }
        let db = opener.create_database::<Bytes, Bytes>(txn, Some(IDENTITY))?;
        db.put(txn, KEY_FORMAT, &1_u32.to_be_bytes())?;
        db.put(txn, KEY_CLUSTER, identity.cluster.as_bytes())?;
        db.put(txn, KEY_HOST, identity.host.to_string().as_bytes())?;
        Ok(CommitOrAbort::<_, ()>::Commit(db))
    });
    done.unwrap();
}
