//! The files of one host: `media/AB/HASH` in its data folder, where `AB` is the start of the hash. All calls block.
//!
//! A file gets its name by a rename, after its content is verified and synced, so a name never stands for a part of a
//! file. The processes of a host share the folder. They hold a shared lock on it to add a file or to make a backup, and an
//! exclusive one to remove a file.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, Metadata, TryLockError};
use std::io::{self, BufRead, BufReader, ErrorKind, Seek, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use tempfile::{NamedTempFile, TempDir};

use super::plan::Listed;
use crate::store::disk_bytes;
use crate::streamed::Streamed;
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_engine::wire::files::Content;
use gaggle_protocol::model::media::files::FileHash;

/// The name of the folder in a host's data folder.
const FOLDER: &str = "media";
/// The file that the maintainer locks. It is never written, so it keeps its first date.
const MAINTAINER: &str = "maintainer";
/// The name of the cache of a bucket, in the media folder. It has the same layout.
const CACHE: &str = "cache";
/// A cached file's time of last use is this precise, so that most reads write nothing.
const USE_PRECISION: Duration = Duration::from_secs(60);
/// The extension of a file whose content does not match its name. It is kept until a good copy replaces it.
const DAMAGED: &str = "damaged";
/// Bytes that are read at once to hash a file.
const READ_BYTES: usize = 128 << 10;
/// A draft is synced after so many bytes. One large sync would hold up the journal's on the same disk.
const SYNC_BYTES: u64 = 256 << 10;
/// A temporary file of this age was left by a crash.
const LEFTOVER_AGE: Duration = Duration::from_secs(6 * 3_600);

#[expect(clippy::disallowed_methods, reason = "the only reading of the clock that dates files")]
fn system_now() -> SystemTime {
    SystemTime::now()
}

fn wall(time: SystemTime) -> Wall {
    Wall(time.duration_since(SystemTime::UNIX_EPOCH).map_or(0, micros))
}

/// The time by the clock that dates files.
pub fn now() -> Wall {
    wall(system_now())
}

/// Turns "not found" into `None`.
pub fn found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Creates a folder, but not its parent: a data folder that an operator has moved away must stay away.
fn create_folder(path: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        result => result,
    }
}

fn try_lock(file: File) -> io::Result<Option<File>> {
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

fn listed(metadata: &Metadata, path: &Path) -> io::Result<Listed> {
    Ok(Listed { bytes: metadata.len(), stored: wall(metadata.modified()?), is_damaged: path.extension().is_some() })
}

/// Fails if so many more bytes would leave less than the reserve on the disk of a folder.
fn check_space(folder: &Path, bytes: u64) -> io::Result<()> {
    let (free, _) = disk_bytes(folder)?;
    if free.saturating_sub(bytes) < limits::FILES_DISK_RESERVE {
        let message = format!("the last {} MiB of the disk are reserved for posts", limits::FILES_DISK_RESERVE >> 20);
        return Err(io::Error::new(ErrorKind::StorageFull, message));
    }
    Ok(())
}

/// Dates a cached file by its use, which decides the order of eviction.
pub(super) fn mark_used(file: &File) {
    let used = file.metadata().and_then(|metadata| metadata.modified());
    if used.is_ok_and(|used| used + USE_PRECISION < system_now()) {
        // At worst the file is evicted early.
        let _ = file.set_modified(system_now());
    }
}

/// The hash and size of a whole file. Leaves its position at the start.
pub fn content_of(file: &File) -> io::Result<Content> {
    content_through(file, file)
}

/// [`content_of`] for a file that should not stay in the page cache.
pub fn streamed_content_of(file: &File) -> io::Result<Content> {
    content_through(file, Streamed::new(file))
}

fn content_through(mut file: &File, reader: impl io::Read) -> io::Result<Content> {
    let mut hasher = blake3::Hasher::new();
    file.rewind()?;
    let mut reader = BufReader::with_capacity(READ_BYTES, reader);
    while let chunk @ [_, ..] = reader.fill_buf()? {
        let length = chunk.len();
        hasher.update(chunk);
        reader.consume(length);
    }
    file.rewind()?;
    Ok(Content { hash: hasher.finalize().into(), bytes: hasher.count() })
}

/// A file that is being received. Dropping it removes the file.
pub(crate) struct Draft {
    file: NamedTempFile,
    hasher: blake3::Hasher,
    may_use_reserve: bool,
}

impl Draft {
    /// An empty draft in a folder.
    pub(crate) fn new(folder: &Path) -> io::Result<Self> {
        Ok(Self { file: NamedTempFile::new_in(folder)?, hasher: blake3::Hasher::new(), may_use_reserve: false })
    }

    /// An empty draft for a restore, which must succeed on any disk that has held the same files.
    pub(crate) fn in_reserve(disk: &Disk) -> io::Result<Self> {
        Ok(Self { may_use_reserve: true, ..Self::new(&disk.temporary_in_reserve()?)? })
    }

    /// Adds bytes at the end.
    pub(crate) fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let before = self.hasher.count();
        self.hasher.update(bytes);
        self.file.write_all(bytes)?;
        if before / SYNC_BYTES < self.hasher.count() / SYNC_BYTES {
            self.file.as_file().sync_data()?;
            // Other transfers may have used the space meanwhile.
            if !self.may_use_reserve {
                check_space(self.file.path(), 0)?;
            }
        }
        Ok(())
    }

    /// The file, positioned at its start, if it has the expected hash.
    pub(crate) fn finish(mut self, expected: FileHash) -> io::Result<NamedTempFile> {
        if FileHash::from(self.hasher.finalize()) != expected {
            return Err(io::Error::new(
                ErrorKind::InvalidData,
                format!("the content does not match the hash {expected}"),
            ));
        }
        self.file.rewind()?;
        Ok(self.file)
    }
}

/// The media folder of a host. It is created when it is first needed.
#[derive(Debug, Clone)]
pub struct Disk {
    pub(super) root: PathBuf,
}

impl Disk {
    /// The media folder in a host's data folder.
    pub(crate) fn new(host_folder: &Path) -> Self {
        Self { root: host_folder.join(FOLDER) }
    }

    /// The cache in this media folder.
    pub(super) fn cache(&self) -> Self {
        Self { root: self.root.join(CACHE) }
    }

    /// The free bytes of the folder's disk.
    pub(super) fn free_bytes(&self) -> io::Result<u64> {
        Ok(disk_bytes(&self.root)?.0)
    }

    /// Whether the folder exists.
    pub fn exists(&self) -> bool {
        self.root.exists()
    }

    fn shard(&self, shard: u8) -> PathBuf {
        self.root.join(format!("{shard:02x}"))
    }

    fn path(&self, hash: FileHash) -> PathBuf {
        self.shard(hash.0[0]).join(hash.to_string())
    }

    /// The folder for temporary files, if the disk has space for so many bytes.
    pub(crate) fn temporary(&self, bytes: u64) -> io::Result<PathBuf> {
        let folder = self.temporary_in_reserve()?;
        check_space(&folder, bytes)?;
        Ok(folder)
    }

    /// The folder for temporary files.
    pub(super) fn temporary_in_reserve(&self) -> io::Result<PathBuf> {
        let folder = self.root.join("tmp");
        create_folder(&self.root)?;
        create_folder(&folder)?;
        Ok(folder)
    }

    /// A new temporary folder, if the disk has space for so many bytes.
    pub fn scratch(&self, bytes: u64) -> io::Result<TempDir> {
        TempDir::new_in(self.temporary(bytes)?)
    }

    /// Keeps all processes from removing files until the result is dropped.
    pub(crate) fn prevent_removal(&self) -> io::Result<Option<File>> {
        let Some(folder) = found(File::open(&self.root))? else { return Ok(None) };
        folder.lock_shared()?;
        Ok(Some(folder))
    }

    /// Whether a backup is running, or a file is being added just now.
    pub(super) fn is_removal_prevented(&self) -> io::Result<bool> {
        found(File::open(&self.root))?.map_or(Ok(false), |folder| Ok(try_lock(folder)?.is_none()))
    }

    /// Makes this process the host's maintainer until the result is dropped, unless another process is.
    pub(crate) fn try_maintain(&self) -> io::Result<Option<File>> {
        create_folder(&self.root)?;
        try_lock(File::options().append(true).create(true).open(self.root.join(MAINTAINER))?)
    }

    /// When the folder came into use, or was last copied without its dates.
    pub(super) fn dated_since(&self) -> Wall {
        self.root.join(MAINTAINER).metadata().and_then(|file| file.modified()).map_or_else(|_| now(), wall)
    }

    /// Moves a temporary file with this hash into place, durably. It replaces an older copy, whose grace period so begins
    /// again. Returns the open file.
    pub(super) fn install(&self, temporary: &Path, hash: FileHash) -> io::Result<File> {
        let file = File::open(temporary)?;
        let path = self.path(hash);
        file.set_modified(system_now())?;
        file.sync_all()?;
        create_folder(&self.root)?;
        create_folder(&self.shard(hash.0[0]))?;
        let lock = self.prevent_removal()?;
        fs::rename(temporary, &path)?;
        found(fs::remove_file(path.with_extension(DAMAGED)))?;
        drop(lock);
        // Another process may have created the shard or the media folder, and not synced its parent yet.
        path.ancestors().skip(1).take(3).try_for_each(|folder| File::open(folder)?.sync_all())?;
        Ok(file)
    }

    /// Opens a file, unless it is missing or has the wrong size.
    pub fn open(&self, content: Content) -> io::Result<Option<File>> {
        let Some(file) = found(File::open(self.path(content.hash)))? else { return Ok(None) };
        Ok((file.metadata()?.len() == content.bytes).then_some(file))
    }

    /// The files of one shard.
    pub fn list(&self, shard: u8) -> io::Result<BTreeMap<FileHash, Listed>> {
        let mut files = BTreeMap::new();
        for entry in found(fs::read_dir(self.shard(shard)))?.into_iter().flatten() {
            let path = entry?.path();
            let is_ours = path.extension().is_none_or(|extension| extension == DAMAGED);
            let hash = path.file_stem().and_then(|name| name.to_str()?.parse::<FileHash>().ok()).filter(|_| is_ours);
            if let Some((hash, metadata)) = hash.zip(found(path.metadata())?) {
                let file = listed(&metadata, &path)?;
                // After a crash, a good copy may have the damaged one beside it.
                if !file.is_damaged || !files.contains_key(&hash) {
                    files.insert(hash, file);
                }
            }
        }
        Ok(files)
    }

    /// Removes a file, unless it was stored within the grace period or a backup is running. Returns whether it did.
    pub fn remove(&self, hash: FileHash) -> io::Result<bool> {
        let Some(_lock) = try_lock(File::open(&self.root)?)? else { return Ok(false) };
        self.remove_if(hash, |file| file.is_past(limits::FILE_GRACE, now()))
    }

    /// Removes a copy that the bucket makes redundant, unless it was stored or used after a time. Waits for a backup.
    pub(super) fn discard(&self, hash: FileHash, stored_by: Wall) -> io::Result<()> {
        let folder = File::open(&self.root)?;
        folder.lock()?;
        self.remove_if(hash, |file| file.stored <= stored_by).map(drop)
    }

    /// The caller holds the exclusive lock.
    fn remove_if(&self, hash: FileHash, is_old: impl Fn(Listed) -> bool) -> io::Result<bool> {
        let mut is_removed = false;
        for path in [self.path(hash), self.path(hash).with_extension(DAMAGED)] {
            if let Some(metadata) = found(path.metadata())?
                && is_old(listed(&metadata, &path)?)
            {
                fs::remove_file(&path)?;
                is_removed = true;
            }
        }
        Ok(is_removed)
    }

    /// Reads a file, and sets it aside if it is damaged or unreadable, so that repair replaces it. Brings back one that was set
    /// aside and now matches its hash, as after a passing read error.
    pub(crate) fn scrub(&self, hash: FileHash) -> io::Result<()> {
        let path = self.path(hash);
        let is_intact = |file: &File| content_of(file).is_ok_and(|content| content.hash == hash);
        let Some(file) = found(File::open(&path))? else {
            let aside = path.with_extension(DAMAGED);
            let is_good = found(File::open(&aside))?.as_ref().is_some_and(is_intact);
            return if is_good { found(self.install(&aside, hash)).map(drop) } else { Ok(()) };
        };
        if is_intact(&file) {
            return Ok(());
        }
        let folder = File::open(&self.root)?;
        folder.lock()?;
        // A good copy may have replaced it meanwhile.
        if found(path.metadata())?.map(|named| named.ino()) == Some(file.metadata()?.ino()) {
            tracing::warn!(path = %path.display(), "a media file is damaged: fetching it from another host");
            fs::rename(&path, path.with_extension(DAMAGED))?;
        }
        Ok(())
    }

    /// Removes the temporary files that crashes have left.
    pub(crate) fn remove_leftovers(&self) -> io::Result<()> {
        for entry in found(fs::read_dir(self.root.join("tmp")))?.into_iter().flatten() {
            let path = entry?.path();
            if let Some(metadata) = found(path.symlink_metadata())?
                && listed(&metadata, &path)?.is_past(LEFTOVER_AGE, now())
            {
                found(if metadata.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) })?;
            }
        }
        Ok(())
    }
}
