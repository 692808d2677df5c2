//! A folder or a bucket, as a store of files that appear whole or not at all. All calls block.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Seek, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use super::format::Checksum;
use crate::error::Error;
use gaggle_base::limits;
use gaggle_base::topology::{BackupTarget, BucketConfig};
use gaggle_node::files::{Content, Objects, disk};
use gaggle_node::runtime::disk_bytes;
use gaggle_node::streamed::Streamed;

const BUCKET_HINT: &str = "check the bucket's URL and its credentials";
const NETWORK_HINT: &str = "check this machine's network, the provider's status and the bucket's URL";
const FOLDER_HINT: &str = "check that the folder is mounted, has free space and belongs to the user that runs Gaggle; \
                           outside /var/backups/gaggle, the packaged service needs ReadWritePaths";

/// Where backups are stored.
pub struct Destination {
    /// The path or URL, which has no secret.
    name: String,
    store: Store,
}

enum Store {
    Folder(PathBuf),
    Bucket(Objects),
}

impl fmt::Display for Destination {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.name)
    }
}

/// The URL of a bucket.
pub(super) fn bucket_url(BucketConfig { endpoint, name, prefix, .. }: &BucketConfig) -> String {
    format!("{}/{name}/{prefix}", endpoint.as_deref().unwrap_or("s3:/")).trim_end_matches('/').to_owned()
}

impl Destination {
    /// Reads a bucket's credentials, and nothing else. Relative paths start from `base`.
    pub fn open(target: &BackupTarget, base: &Path) -> Result<Self, Error> {
        match target {
            BackupTarget::Folder(folder) => {
                let folder = base.join(folder);
                Ok(Self { name: folder.display().to_string(), store: Store::Folder(folder) })
            }
            BackupTarget::Bucket(config) => {
                let name = bucket_url(config);
                let failed = |error| Error::failed(format!("{name}: {error}")).hint(BUCKET_HINT);
                Ok(Self { store: Store::Bucket(Objects::open(config, base).map_err(failed)?), name })
            }
        }
    }

    /// A failure of this destination.
    pub(super) fn error(&self, problem: impl fmt::Display) -> Error {
        let problem = problem.to_string();
        let is_rejected = ["400 Bad", "401 Un", "403 For", "404 Not"].iter().any(|status| problem.contains(status));
        let hint = match self.store {
            Store::Folder(_) => FOLDER_HINT,
            Store::Bucket(_) if is_rejected => BUCKET_HINT,
            Store::Bucket(_) => NETWORK_HINT,
        };
        Error::failed(format!("{self}: {problem}")).hint(hint)
    }

    /// Lists, writes, reads and deletes, as a backup does.
    pub(crate) fn probe(&self) -> Result<(), Error> {
        let key = "gaggle-probe";
        let mut file = tempfile::tempfile().map_err(local_error)?;
        file.write_all(b"gaggle").map_err(local_error)?;
        self.list(key)?;
        self.put(&file, |_| key.to_owned())?;
        self.delete(key)
    }

    /// Fails if this process cannot create files in an existing folder. A bucket treats all processes alike.
    pub(super) fn check_writable(&self, folder: &str) -> Result<(), Error> {
        let Store::Folder(root) = &self.store else { return Ok(()) };
        tempfile::tempfile_in(root.join(folder)).map(drop).map_err(|error| self.error(error))
    }

    /// The sizes of all files below a folder, by their keys relative to it.
    pub(super) fn list(&self, folder: &str) -> Result<BTreeMap<String, u64>, Error> {
        let found = match &self.store {
            Store::Folder(root) => walk(&root.join(folder)),
            Store::Bucket(objects) => objects.list(folder),
        };
        found.map_err(|error| self.error(error))
    }

    /// Stores a file under the key that follows from its checksum.
    pub(super) fn put(&self, mut file: &File, key: impl FnOnce(&Checksum) -> String) -> Result<Checksum, Error> {
        let expected: Checksum = disk::streamed_content_of(file).map_err(local_error)?.into();
        file.rewind().map_err(local_error)?;
        let copy = |out: &mut dyn Write| io::copy(&mut Streamed::new(file), out).map_err(|error| self.error(error));
        let key = key(&expected);
        if self.write(&key, expected.bytes, copy)?.0 == expected {
            return Ok(expected);
        }
        self.delete(&key)?;
        Err(local_error("it has changed while it was copied"))
    }

    /// Stores what `fill` writes durably, and reads it back. A bucket may reject more than `bytes_max`.
    pub(super) fn write<T>(
        &self,
        key: &str,
        bytes_max: u64,
        fill: impl FnOnce(&mut dyn Write) -> Result<T, Error>,
    ) -> Result<(Checksum, T), Error> {
        let failed = |error: io::Error| self.error(error);
        let fill = |out: &mut dyn Write| {
            let mut out = HashingWriter { out, hasher: blake3::Hasher::new(), bytes_max: u64::MAX };
            fill(&mut out).map(|result| (out.checksum(), result))
        };
        let written;
        match &self.store {
            Store::Folder(root) => {
                let mut draft = Draft::create(root, key).map_err(failed)?;
                written = fill(&mut draft)?;
                draft.finish(root, key).map_err(failed)?;
            }
            Store::Bucket(objects) => {
                let mut upload = objects.create(key, bytes_max);
                written = fill(&mut upload)?;
                upload.finish().map_err(failed)?;
            }
        }
        if self.verify(key, &written.0, &mut io::sink())? {
            return Ok(written);
        }
        self.delete(key)?;
        Err(self.error(format!("{key} did not read back as it was written")))
    }

    /// Copies a file to `out`, and returns whether it exists and has this checksum.
    pub(super) fn verify(&self, key: &str, checksum: &Checksum, out: &mut dyn Write) -> Result<bool, Error> {
        Ok(self.get(key, checksum.bytes, out)?.as_ref() == Some(checksum))
    }

    /// A whole file; `None` if it is missing or too large.
    pub(super) fn read(&self, key: &str, bytes_max: usize) -> Result<Option<Vec<u8>>, Error> {
        let mut bytes = Vec::new();
        Ok(self.get(key, bytes_max as u64, &mut bytes)?.map(|_| bytes))
    }

    fn get(&self, key: &str, bytes_max: u64, out: &mut dyn Write) -> Result<Option<Checksum>, Error> {
        let mut out = HashingWriter { out, hasher: blake3::Hasher::new(), bytes_max };
        let copied = match &self.store {
            Store::Folder(root) => {
                File::open(root.join(key)).and_then(|file| io::copy(&mut Streamed::new(file), &mut out).map(drop))
            }
            Store::Bucket(objects) => objects.get(key, &mut out),
        };
        match copied {
            Ok(()) => Ok(Some(out.checksum())),
            Err(error) if error.kind() == ErrorKind::NotFound || out.hasher.count() > bytes_max => Ok(None),
            Err(error) if error.kind() == ErrorKind::StorageFull => Err(local_error(error)),
            Err(error) => Err(self.error(error)),
        }
    }

    /// Deletes a file, if it exists.
    pub(super) fn delete(&self, key: &str) -> Result<(), Error> {
        let deleted = match &self.store {
            Store::Folder(root) => disk::found(fs::remove_file(root.join(key))).map(drop),
            Store::Bucket(objects) => objects.delete(key),
        };
        deleted.map_err(|error| self.error(error))
    }
}

/// A failure of this machine's temporary files.
pub(super) fn local_error(error: impl fmt::Display) -> Error {
    Error::failed(format!("cannot use a temporary file: {error}")).hint("check this machine's disk and its free space")
}

/// Fails if so many more bytes would nearly fill a folder's disk, which may also hold a host's data.
pub(super) fn check_space(folder: &Path, bytes: u64) -> io::Result<()> {
    let (free, size) = disk_bytes(folder)?;
    if free.saturating_sub(bytes) < limits::disk_low_bytes(size) {
        return Err(io::Error::new(ErrorKind::StorageFull, "the disk is nearly full"));
    }
    Ok(())
}

fn walk(folder: &Path) -> io::Result<BTreeMap<String, u64>> {
    let mut found = BTreeMap::new();
    for entry in disk::found(fs::read_dir(folder))?.into_iter().flatten() {
        let entry = entry?;
        let (Ok(name), Some(metadata)) = (entry.file_name().into_string(), disk::found(entry.metadata())?) else {
            continue;
        };
        if metadata.is_dir() {
            found.extend(walk(&entry.path())?.into_iter().map(|(key, bytes)| (format!("{name}/{key}"), bytes)));
        } else {
            found.insert(name, metadata.len());
        }
    }
    Ok(found)
}

/// A file that is being written to a folder. Its name starts with the final one, so what a crash leaves is pruned with it.
struct Draft {
    file: Streamed<NamedTempFile>,
    folder: PathBuf,
    /// The bytes that may be written before the free space is checked again.
    allowance: usize,
}

impl Draft {
    fn create(root: &Path, key: &str) -> io::Result<Self> {
        let (folder, name) = key.rsplit_once('/').unwrap_or(("", key));
        let folder = root.join(folder);
        DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
        check_space(&folder, 0)?;
        Ok(Self {
            file: Streamed::new(NamedTempFile::with_prefix_in(format!("{name}."), &folder)?),
            folder,
            allowance: 0,
        })
    }

    fn finish(self, root: &Path, key: &str) -> io::Result<()> {
        let file = self.file.into_inner();
        file.as_file().sync_all()?;
        file.persist(root.join(key))?;
        self.folder.ancestors().take_while(|one| one.starts_with(root)).try_for_each(|one| File::open(one)?.sync_all())
    }
}

impl Write for Draft {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.allowance = match self.allowance.checked_sub(bytes.len()) {
            Some(rest) => rest,
            None => check_space(&self.folder, bytes.len() as u64).map(|()| 1 << 20)?,
        };
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Hashes what it passes on, and fails beyond a size.
struct HashingWriter<'a> {
    out: &'a mut dyn Write,
    hasher: blake3::Hasher,
    bytes_max: u64,
}

impl HashingWriter<'_> {
    fn checksum(&self) -> Checksum {
        Content { hash: self.hasher.finalize().into(), bytes: self.hasher.count() }.into()
    }
}

impl Write for HashingWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.hasher.update(bytes).count() > self.bytes_max {
            return Err(ErrorKind::FileTooLarge.into());
        }
        self.out.write_all(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}
