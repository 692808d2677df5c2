//! One host's cache of other servers' files. Its gateways share it, and it is neither replicated nor backed up.
//!
//! An entry is a folder with a processed file and its preview. It appears by one rename, so no reader sees half of it.
//! The folder's modification time is that of its last use. All calls block.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use url::Url;

use crate::entities::attachment::ORIGINAL;
use gaggle_base::id::UserId;
use gaggle_client::v2::key_of;
use gaggle_media::{Format, Purpose};
use gaggle_node::files::disk::{self, found};

/// The name of the cache in a host's data folder.
const FOLDER: &str = "remote-media";
/// Starts the name of an entry's empty file that says which post or profile it was fetched for.
const SOURCE: &str = "source.";
/// An entry's time of last use is this precise, so that most reads write nothing.
const USE_PRECISION: Duration = Duration::from_secs(60);
/// Files and folders take whole blocks, which matters for emoji.
const BLOCK_BYTES: u64 = 4_096;
/// A gateway lists the cache whenever it has added this fraction of the limit, and frees twice as much.
const SCAN_SHARE: u64 = 20;

/// A processed file that enters the cache.
pub(super) struct NewFile {
    /// `original` or `preview`.
    pub(super) variant: &'static str,
    pub(super) format: Format,
    pub(super) path: PathBuf,
}

/// An open file of the cache. It stays readable if its entry is evicted.
pub(super) struct CachedFile {
    pub(super) file: File,
    pub(super) bytes: u64,
    pub(super) format: Format,
    /// Whether it is the requested variant. Otherwise it is the original.
    pub(super) is_exact: bool,
}

pub(super) struct Cache {
    root: PathBuf,
    /// The bytes that this gateway may add before it lists the cache again.
    allowance: Mutex<u64>,
}

impl Cache {
    pub(super) fn new(host_folder: &Path) -> Self {
        Self { root: host_folder.join(FOLDER), allowance: Mutex::new(0) }
    }

    /// The key of a file's entry. Each purpose has its own size.
    pub(super) fn key(purpose: Purpose, url: &Url) -> UserId {
        key_of(format!("{purpose:?} {url}"))
    }

    /// Whether the host has ever cached a file.
    pub(super) fn exists(&self) -> bool {
        self.root.exists()
    }

    /// Deletes an entry, if it exists.
    pub(super) fn remove(&self, key: UserId) -> io::Result<()> {
        found(fs::remove_dir_all(self.root.join(key.to_string()))).map(drop)
    }

    /// The key and the source of each entry. Those of earlier releases have no source, and are omitted.
    pub(super) fn sources(&self) -> io::Result<Vec<(UserId, String)>> {
        let source = |file: fs::DirEntry| Some(file.file_name().to_str()?.strip_prefix(SOURCE)?.to_owned());
        let listed = |entry: fs::DirEntry| {
            entry.file_name().to_str()?.parse().ok().zip(fs::read_dir(entry.path()).ok()?.flatten().find_map(source))
        };
        Ok(fs::read_dir(&self.root)?.flatten().filter_map(listed).collect())
    }

    /// Opens a variant of an entry, or its original if it lacks that variant.
    pub(super) fn open(&self, key: UserId, variant: &str) -> io::Result<Option<CachedFile>> {
        let folder = self.root.join(key.to_string());
        let files = found(fs::read_dir(&folder))?.into_iter().flatten().flatten();
        let names: Vec<String> = files.filter_map(|file| file.file_name().into_string().ok()).collect();
        let named = |variant: &str| names.iter().find_map(|name| Some((name, format_in(name, variant)?)));
        let Some((name, format)) = named(variant).or_else(|| named(ORIGINAL)) else { return Ok(None) };
        let Some(file) = found(File::open(folder.join(name)))? else { return Ok(None) };
        // At worst the entry is evicted early.
        let _ = mark_used(&folder);
        Ok(Some(CachedFile { bytes: file.metadata()?.len(), file, format, is_exact: name.starts_with(variant) }))
    }

    /// Moves the files of a scratch folder into a new entry, after it has made space for them.
    pub(super) fn insert(&self, key: UserId, source: &str, files: &[NewFile], bytes_max: u64) -> io::Result<()> {
        let draft = files.first().ok_or(ErrorKind::InvalidInput)?.path.with_file_name("entry");
        fs::create_dir(&draft)?;
        File::create(draft.join(format!("{SOURCE}{source}")))?;
        for NewFile { variant, format, path } in files {
            // Otherwise a power cut could leave an entry with half a file.
            File::open(path)?.sync_all()?;
            fs::rename(path, draft.join(format!("{variant}.{}", format.content_type().replace('/', "."))))?;
        }
        // Not its parents: a data folder that an operator has moved away must stay away.
        unless_existing(DirBuilder::new().mode(0o700).create(&self.root))?;
        let bytes = entry_bytes(&draft);
        let share = bytes_max / SCAN_SHARE;
        let mut allowance = self.allowance.lock().unwrap_or_else(PoisonError::into_inner);
        *allowance = match allowance.checked_sub(bytes) {
            Some(left) => left,
            None => self.evict(bytes_max.saturating_sub(bytes + 2 * share)).map(|()| share)?,
        };
        unless_existing(fs::rename(draft, self.root.join(key.to_string())))
    }

    /// Removes the least recently used entries until the rest have at most so many bytes.
    fn evict(&self, bytes_max: u64) -> io::Result<()> {
        let listed = |entry: fs::DirEntry| Some((entry.metadata().ok()?.modified().ok()?, entry.path()));
        let mut entries: Vec<_> = fs::read_dir(&self.root)?.flatten().filter_map(listed).collect();
        entries.sort_unstable();
        let mut bytes = 0;
        for (_, entry) in entries.iter().rev() {
            bytes += entry_bytes(entry);
            if bytes > bytes_max {
                found(fs::remove_dir_all(entry))?;
            }
        }
        Ok(())
    }
}

/// The format in a name such as `original.image.png`, if it has this variant.
fn format_in(name: &str, variant: &str) -> Option<Format> {
    Format::of(&name.strip_prefix(variant)?.strip_prefix('.')?.replace('.', "/"))
}

/// Another gateway of the host may have been first.
fn unless_existing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::AlreadyExists | ErrorKind::DirectoryNotEmpty) => Ok(()),
        result => result,
    }
}

/// The disk space of an entry, which another gateway may be removing.
fn entry_bytes(entry: &Path) -> u64 {
    let files = fs::read_dir(entry).into_iter().flatten().flatten().filter_map(|file| file.metadata().ok());
    BLOCK_BYTES + files.map(|file| file.len().next_multiple_of(BLOCK_BYTES)).sum::<u64>()
}

fn mark_used(entry: &Path) -> io::Result<()> {
    let now = SystemTime::UNIX_EPOCH + Duration::from_micros(disk::now().0);
    if entry.metadata()?.modified()? + USE_PRECISION < now { File::open(entry)?.set_modified(now) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_stays_within_its_limit_and_keeps_what_is_used() {
        let host = tempfile::tempdir().unwrap();
        let bytes_max = 400_000;
        let cache = Cache::new(host.path());
        let key = |number: u8| key_of([number]);
        let age = |number: u8| {
            let entry = File::open(cache.root.join(key(number).to_string())).unwrap();
            entry.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(number.into())).unwrap();
        };
        for number in 0..100 {
            let scratch = tempfile::tempdir_in(host.path()).unwrap();
            let file = NewFile { variant: ORIGINAL, format: Format::Png, path: scratch.path().join("output") };
            fs::write(&file.path, vec![number; 8_000]).unwrap();
            cache.insert(key(number), "post", &[file], bytes_max).unwrap();
            age(number);
            let first = cache.open(key(0), "preview").unwrap().unwrap();
            assert_eq!((first.bytes, first.format, first.is_exact), (8_000, Format::Png, false));
            let used: u64 = fs::read_dir(&cache.root).unwrap().map(|entry| entry_bytes(&entry.unwrap().path())).sum();
            assert!(used <= bytes_max, "{used}");
        }
        assert_eq!(
            [1, 50, 80, 99].map(|number| cache.open(key(number), ORIGINAL).unwrap().is_some()),
            [false, false, true, true]
        );
    }
}
