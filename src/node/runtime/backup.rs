//! Creates, verifies and restores backups of a host.
//!
//! A backup is one read transaction on the host's store, whose processes may keep running. The file gets its final name
//! only after it has been verified.
//!
//! A restore verifies the file again, fills a temporary folder, and moves the new store into place with one rename. So
//! a failure leaves no store behind, only verified media files. A restore refuses to run while a process of the host is
//! running. It checks the pid files for that, and also the ports, because the data folder may be a new one.
//!
//! The file format is in `store/backup.rs`. `tests/it/data/backups.rs` restores hosts of a running cluster.

pub(super) mod backup_stream;
mod media;

use std::fs::{self, DirBuilder, File};
use std::io::{self, BufReader, BufWriter, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;
use tokio_util::sync::CancellationToken;

use super::missing_data::restore_draft;
use super::place::HostPlace;
use super::process::{Occupied, occupied};
use super::settings::{self, BucketUse};
use super::system::clock::Clock;
use crate::files::Content;
use crate::files::EventFolder;
use crate::files::suspicion::Sign;
use crate::store::DataFolder;
use crate::store::{
    BackupHead, BackupReader, CreateError, InvalidBackup, LmdbStore, Media, Progress, RestoreError, SUBFOLDER,
    ShortOfSpace, StoreError, disk_bytes, restore_rows, write_backup_with_files,
};
use crate::streamed::Streamed;
use gaggle_base::limits;
use gaggle_base::topology::BucketConfig;
use gaggle_engine::mesh::node::too_old;
use gaggle_engine::wire::VERSION;
use gaggle_engine::wire::events::{Event, EventKind};
pub use media::{MediaSource, restore_to_bucket};

/// Bytes read or written at once.
pub(super) const BUFFER_BYTES: usize = 1 << 16;

/// The kind of cause that a [`BackupError`] has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Blame {
    /// The caller's request is invalid.
    Request,
    /// A file, a disk or a running process on this machine prevented the operation.
    Machine,
    /// The caller cancelled the operation.
    Interrupted,
}

/// Why a backup was not created, verified or restored.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct BackupError {
    /// The kind of cause.
    pub blame: Blame,
    /// A description of the failure.
    pub message: String,
    /// What the operator can do about it.
    pub hint: String,
}

impl BackupError {
    fn new(blame: Blame, message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { blame, message: message.into(), hint: hint.into() }
    }

    fn machine(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::new(Blame::Machine, message, hint)
    }

    fn interrupted() -> Self {
        Self::new(Blame::Interrupted, "interrupted: nothing was changed", "run the command again")
    }

    pub(super) fn invalid(path: &Path, error: &InvalidBackup) -> Self {
        let hint = match error {
            InvalidBackup::OtherFile => "pass a file created by `gaggle backup create`",
            InvalidBackup::Newer { .. } => "use a newer version of gaggle",
            InvalidBackup::Truncated { .. } | InvalidBackup::Damaged { .. } => {
                "use another copy of the file, or another backup"
            }
            InvalidBackup::Io { .. } => "check the file and its disk",
        };
        Self::machine(format!("{}: {error}", path.display()), hint)
    }

    fn store(place: &HostPlace, error: &StoreError) -> Self {
        let message = format!("{}: {error}", place.folder().display());
        Self::machine(message, "the store is damaged: back up another host")
    }

    pub(super) fn create(place: &HostPlace, path: &Path, error: CreateError) -> Self {
        match error {
            CreateError::Io(error) if error.get_ref().is_some_and(|cause| cause.is::<ShortOfSpace>()) => Self::machine(
                format!("{}: {error}", place.folder().display()),
                "free space on that disk, check `store.max_size`, or use a faster destination",
            ),
            CreateError::Io(error) => Self::io(path, &error),
            CreateError::Store(error) => Self::store(place, &error),
            CreateError::Unfinished => {
                Self::machine(error.to_string(), "wait until `gaggle status` reports healthy, or use another host")
            }
            CreateError::Cancelled => Self::interrupted(),
        }
    }

    /// An invalid backup may be a faithful copy of a store that has lost rows. This reports the store's damage in that case.
    pub(super) fn or_damage(self, place: &HostPlace, store: &LmdbStore) -> Self {
        let found = if self.blame == Blame::Interrupted { None } else { store.verify().err() };
        found.filter(|found| !matches!(found, StoreError::Full(_))).map_or(self, |found| Self::store(place, &found))
    }

    pub(super) fn io(path: &Path, error: &io::Error) -> Self {
        if error.kind() == ErrorKind::NotConnected {
            return Self::machine(error.to_string(), "check the store, and `s3` and the credentials under [media]");
        }
        let hint = match error.kind() == ErrorKind::StorageFull {
            true => "free some space, or choose another location",
            false => "check the path and its owner",
        };
        Self::machine(format!("{}: {error}", path.display()), hint)
    }
}

/// What a backup holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupSummary {
    /// Its header.
    pub head: BackupHead,
    /// The number of rows.
    pub rows: u64,
    /// The size of the file in bytes.
    pub bytes: u64,
}

/// What a backup holds, including its media.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupContents {
    /// What the backup holds, apart from media files.
    pub summary: BackupSummary,
    /// The number of media files.
    pub files: u64,
    /// The needed files that no reachable host had when the backup was created.
    pub missing_files: u64,
}

/// Creates a backup of a host, whose processes may run. Blocks.
pub fn create_backup(place: &HostPlace, path: &Path, cancel: &CancellationToken) -> Result<BackupSummary, BackupError> {
    create(place, None, path, cancel).map(|contents| contents.summary)
}

/// Like [`create_backup`], but also reports on the media files.
pub fn create(
    place: &HostPlace,
    bucket: Option<&BucketConfig>,
    path: &Path,
    cancel: &CancellationToken,
) -> Result<BackupContents, BackupError> {
    if path.symlink_metadata().is_ok() {
        return Err(already_exists(path));
    }
    let (store, mut source) = open_host(place, bucket, parent(path))?;
    let mut open = |hash, bytes| source.open(Content { hash, bytes });
    let contents = save(place, &store, Media::Include(&mut open), path, cancel)?;
    record(place, "a backup was requested", format!("wrote {} rows to {}", contents.summary.rows, path.display()));
    Ok(contents)
}

/// Opens the store and the media source for a backup. `scratch` is a folder for temporary files.
pub(super) fn open_host(
    place: &HostPlace,
    bucket: Option<&BucketConfig>,
    scratch: PathBuf,
) -> Result<(LmdbStore, MediaSource), BackupError> {
    if let Some(finding) = place.suspicion().open(Sign::NoData) {
        return Err(BackupError::machine(finding.text, "a backup would lack the site's data: see `gaggle status`"));
    }
    let store = place.open_existing().map_err(|error| {
        BackupError::machine(
            error.to_string(),
            "run this command on the host's machine, as the user that runs its processes",
        )
    })?;
    let source = MediaSource::new(place, place.storage(bucket), scratch);
    Ok((store, source.map_err(|error| BackupError::io(&place.folder(), &error))?))
}

/// Writes and verifies a draft, and then names it `path`.
fn save(
    place: &HostPlace,
    store: &LmdbStore,
    media: Media<'_>,
    path: &Path,
    cancel: &CancellationToken,
) -> Result<BackupContents, BackupError> {
    let failed = |error: io::Error| BackupError::io(path, &error);
    let file = NamedTempFile::with_prefix_in(draft_prefix(), parent(path)).map_err(failed)?;
    write(place, media, store, file.as_file(), path, cancel)?;
    file.as_file().sync_all().map_err(failed)?;
    // Check what is on disk, not what was meant to be written.
    let contents = verify(file.path(), path, cancel).map_err(|error| error.or_damage(place, store))?;
    file.persist_noclobber(path).map_err(|error| match error.error.kind() == ErrorKind::AlreadyExists {
        true => already_exists(path),
        false => failed(error.error),
    })?;
    sync_folder(&parent(path)).map_err(failed)?;
    Ok(contents)
}

fn draft_prefix() -> String {
    format!(".gaggle-backup-{}-", std::process::id())
}

/// Removes this process's temporary files for the backup at `path`. No destructor runs after a crash in the store.
pub fn remove_drafts(path: &Path) {
    for file in std::fs::read_dir(parent(path)).into_iter().flatten().flatten() {
        if file.file_name().to_string_lossy().starts_with(&draft_prefix()) {
            // The crash is the error to report.
            let _ = std::fs::remove_file(file.path());
        }
    }
}

fn write(
    place: &HostPlace,
    media: Media<'_>,
    store: &LmdbStore,
    file: &File,
    path: &Path,
    cancel: &CancellationToken,
) -> Result<(), BackupError> {
    let failed = |error: io::Error| BackupError::io(path, &error);
    let out = SparingFile::new(file, parent(path), &place.folder()).map_err(failed)?;
    let out = BufWriter::with_capacity(BUFFER_BYTES, out);
    let made = Clock::start().now().wall;
    let written = write_backup_with_files(store, &place.identity(), made, out, media, &|| cancel.is_cancelled());
    // Writing a backup also flushes it.
    written.map(drop).map_err(|error| BackupError::create(place, path, error))
}

/// A backup file that leaves free space if it shares a disk with the host's data. On a full disk, the host would reject
/// posts.
struct SparingFile<'a> {
    file: Streamed<&'a File>,
    folder: PathBuf,
    /// Bytes that stay free.
    spared: u64,
}

impl<'a> SparingFile<'a> {
    fn new(file: &'a File, folder: PathBuf, data: &Path) -> io::Result<Self> {
        let is_same_disk = file.metadata()?.dev() == fs::metadata(data)?.dev();
        let (_, size) = disk_bytes(&folder)?;
        let spared = if is_same_disk { limits::disk_low_bytes(size) } else { 0 };
        Ok(Self { file: Streamed::new(file), folder, spared })
    }
}

impl Write for SparingFile<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let (free, _) = disk_bytes(&self.folder)?;
        if free < self.spared {
            let message = format!("the last {} MiB of this disk are reserved for the host's data", self.spared >> 20);
            return Err(io::Error::new(ErrorKind::StorageFull, message));
        }
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

fn already_exists(path: &Path) -> BackupError {
    BackupError::machine(format!("{} already exists", path.display()), "choose another name, or move the existing file")
}

fn parent(path: &Path) -> PathBuf {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent.to_owned(),
        Some(_) | None => PathBuf::from("."),
    }
}

/// Reads and checks a whole backup. Blocks.
pub fn verify_backup(path: &Path, cancel: &CancellationToken) -> Result<BackupSummary, BackupError> {
    verify(path, path, cancel).map(|contents| contents.summary)
}

fn open(path: &Path, name: &Path) -> Result<BackupReader<BufReader<Streamed<File>>>, BackupError> {
    let file = File::open(path).map_err(|error| BackupError::io(name, &error))?;
    BackupReader::open(BufReader::with_capacity(BUFFER_BYTES, Streamed::new(file)))
        .map_err(|error| BackupError::invalid(name, &error))
}

/// Reads only the header of a backup. Blocks.
pub fn read_head(path: &Path) -> Result<BackupHead, BackupError> {
    Ok(open(path, path)?.head().clone())
}

/// Like [`verify_backup`], but also reports on the media files. Errors call the file `name`.
pub fn verify(path: &Path, name: &Path, cancel: &CancellationToken) -> Result<BackupContents, BackupError> {
    read_to_end(open(path, name)?, name, cancel)
}

pub(super) fn read_to_end(
    mut reader: BackupReader<impl io::Read>,
    name: &Path,
    cancel: &CancellationToken,
) -> Result<BackupContents, BackupError> {
    while reader.step(&mut |_, _, _| {}).map_err(|error| BackupError::invalid(name, &error))? == Progress::More {
        if cancel.is_cancelled() {
            return Err(BackupError::interrupted());
        }
    }
    if reader.version() > VERSION {
        let message = format!("{}: {}", name.display(), too_old(reader.version(), VERSION));
        return Err(BackupError::new(Blame::Request, message, "use the version of gaggle that created it"));
    }
    let summary = BackupSummary { head: reader.head().clone(), rows: reader.rows(), bytes: reader.bytes() };
    Ok(BackupContents { summary, files: reader.files(), missing_files: reader.missing_files() })
}

/// Restores the store of a host that has none. If it fails, the host still has none. Blocks.
pub fn restore_backup(
    place: &HostPlace,
    path: &Path,
    cancel: &CancellationToken,
) -> Result<BackupSummary, BackupError> {
    // This function does not get the topology file, so it must assume that the file names a bucket.
    restore_host(place, None, BucketUse::Possible, path, cancel).map(|contents| contents.summary)
}

/// Like [`restore_backup`], but also reports on the media files.
pub fn restore(
    place: &HostPlace,
    bucket: Option<&BucketConfig>,
    path: &Path,
    cancel: &CancellationToken,
) -> Result<BackupContents, BackupError> {
    let usage = if bucket.is_some() { BucketUse::Possible } else { BucketUse::AsStored };
    restore_host(place, bucket, usage, path, cancel)
}

fn restore_host(
    place: &HostPlace,
    bucket: Option<&BucketConfig>,
    usage: BucketUse,
    path: &Path,
    cancel: &CancellationToken,
) -> Result<BackupContents, BackupError> {
    let found = open(path, path)?.head().identity();
    let wanted = place.identity();
    if found != wanted {
        let message = format!("{} is a backup of {found}, not of {wanted}", path.display());
        let hint = "run this command on the machine of the backup's host, with that host's name and its cluster's topology file; if the host was removed, add it to the file again";
        return Err(BackupError::new(Blame::Request, message, hint));
    }
    check_stopped(place)?;
    check_empty(place)?;
    let contents = verify(path, path, cancel)?;

    let folder = place.folder();
    let failed = |error: &io::Error| BackupError::io(&folder, error);
    DirBuilder::new().recursive(true).mode(0o700).create(&folder).map_err(|error| failed(&error))?;
    let draft = restore_draft(&folder).map_err(|error| failed(&error))?;
    restore_rows(draft.path(), open(path, path)?, &|| cancel.is_cancelled()).map_err(|error| match error {
        RestoreError::Backup(error) => BackupError::invalid(path, &error),
        RestoreError::Open(error) => BackupError::machine(error.to_string(), "check the folder and its owner"),
        RestoreError::Store(error) => BackupError::machine(
            format!("{}: {error}", folder.display()),
            "nothing was restored: free some space or repair the disk, then run the command again",
        ),
        RestoreError::Cancelled => BackupError::interrupted(),
    })?;
    if contents.files > 0 {
        media::restore(&place.storage(bucket).for_draft(draft.path()), open(path, path)?, cancel)
            .map_err(|error| failed(&error))?;
    }
    if cancel.is_cancelled() {
        return Err(BackupError::interrupted());
    }
    // A process that was started meanwhile has created a store. Then the rename fails.
    check_stopped(place)?;
    let certs = place.base.join(&place.topology.certs);
    settings::protect_bucket(place, draft.path(), usage).map_err(|error| BackupError::io(&certs, &error))?;
    DataFolder(folder.clone()).abandon_repairs().map_err(|error| failed(&error))?;
    let moved = fs::rename(draft.path().join(SUBFOLDER), folder.join(SUBFOLDER));
    moved.map_err(|error| match error.kind() == ErrorKind::DirectoryNotEmpty {
        true => has_store(&folder),
        false => failed(&error),
    })?;
    sync_folder(&folder).and_then(|()| sync_folder(&parent(&folder))).map_err(|error| failed(&error))?;
    if let Err(error) = settings::recover(place) {
        tracing::warn!(%error, "cannot save the restored settings: the host tries again when it runs");
    }
    record(place, "a restore was requested", format!("read {} rows from {}", contents.summary.rows, path.display()));
    Ok(contents)
}

/// Adds an event to the host's history. Its primary passes it on.
fn record(place: &HostPlace, found: &str, done: String) {
    EventFolder::new(&place.folder(), place.host).record(&Event::new(EventKind::Backup, found, done), None);
}

/// Fails if a process of the host is running. It would lose its writes, or have its open store replaced.
fn check_stopped(place: &HostPlace) -> Result<(), BackupError> {
    let HostPlace { topology, base, host } = place;
    let hint = "stop all processes of the host, then run the command again";
    let message = match occupied(topology, base, *host).map_err(|error| BackupError::io(&place.folder(), &error))? {
        None => return Ok(()),
        // No process would open a store on this machine, and the cluster would start empty.
        Some(Occupied::Elsewhere(id, addr)) => {
            let message = format!("{addr}, the address of {id} of {host}, is not an address of this machine");
            return Err(BackupError::new(Blame::Request, message, format!("restore it on the machine of {host}")));
        }
        // A busy HTTP or metrics port does not show that the host is running. Only its mesh address does.
        Some(Occupied::InUse(id, addr)) if topology.process(id).is_some_and(|one| one.addr != addr) => return Ok(()),
        Some(Occupied::Running(running)) => {
            let running: Vec<String> = running.iter().map(|(id, pid)| format!("{id} (pid {pid})")).collect();
            format!("processes of {host} are running: {}", running.join(", "))
        }
        Some(Occupied::InUse(id, addr)) => format!("{addr}, the address of {id} of {host}, is in use"),
    };
    Err(BackupError::machine(message, hint))
}

fn has_store(folder: &Path) -> BackupError {
    let message = format!("{} already has a store", folder.display());
    BackupError::machine(message, format!("move it aside first: mv {0} {0}.old", folder.display()))
}

fn check_empty(place: &HostPlace) -> Result<(), BackupError> {
    let folder = place.folder();
    match fs::read_dir(folder.join(SUBFOLDER)).map(|mut found| found.next().is_some()) {
        Ok(false) => Ok(()),
        Ok(true) => Err(has_store(&folder)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(BackupError::io(&folder, &error)),
    }
}

#[cfg(test)]
mod tests;
