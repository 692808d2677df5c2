//! Reads the files of a zip or tar.gz archive by name. No name from an archive ever becomes a path.
//!
//! A tar.gz file can only be read in order, so it is unpacked into one temporary file first.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::Path;

use flate2::read::MultiGzDecoder;
use tempfile::NamedTempFile;
use zip::ZipArchive;

use super::allowance::{Allowance, Metered};
use super::report::Error;
use gaggle_base::limits;

/// The bytes of a zip file's directory, and of the headers of one file in a tar file. The libraries hold them in memory.
const ZIP_DIRECTORY_BYTES_MAX: u64 = 16 << 20;
const TAR_HEADER_BYTES_MAX: u64 = 1 << 20;
const NAME_BYTES_MAX: usize = 255;
/// Mastodon's folder of media, below which paths are kept.
const MASTODON_MEDIA: &str = "media_attachments/";

/// The format of an archive.
#[derive(Debug, Clone, Copy)]
pub(super) enum Format {
    Zip,
    TarGz,
}

impl Format {
    pub(super) fn of(file: &File) -> Option<Self> {
        let mut head = [0; 4];
        file.read_exact_at(&mut head, 0).ok()?;
        match head {
            [b'P', b'K', 3, 4] | [b'P', b'K', 5, 6] => Some(Self::Zip),
            [0x1f, 0x8b, ..] => Some(Self::TarGz),
            _ => None,
        }
    }
}

enum Content {
    Zip(ZipArchive<Metered<BufReader<File>>>),
    Unpacked(File),
}

/// The files of an archive.
#[derive(Default)]
struct Index {
    /// By [`key`]: the number in the zip file or the offset in the unpacked one, and the size.
    files: BTreeMap<String, (u64, u64)>,
    count: usize,
    bytes: u64,
}

impl Index {
    /// Adds a file before it is read, and fails at the limits.
    fn add(&mut self, path: &str, place: u64, bytes: u64) -> Result<(), Error> {
        (self.count, self.bytes) = (self.count + 1, self.bytes.saturating_add(bytes));
        if self.bytes > limits::ARCHIVE_BYTES_MAX {
            let max = limits::ARCHIVE_BYTES_MAX >> 30;
            return Err(Error::Invalid(format!("the archive expands to more than the limit of {max} GiB")));
        }
        if self.count > limits::ARCHIVE_FILES_MAX {
            let max = limits::ARCHIVE_FILES_MAX;
            return Err(Error::Invalid(format!("the archive has more than the limit of {max} files")));
        }
        if path.len() <= NAME_BYTES_MAX {
            self.files.entry(key(path)).or_insert((place, bytes));
        }
        Ok(())
    }
}

/// What identifies a file, in whichever folder a user has packed it again. Mastodon's URLs may have a prefix too.
fn key(path: &str) -> String {
    let path = path.replace('\\', "/");
    let start = path.find(MASTODON_MEDIA).or_else(|| path.rfind('/').map(|slash| slash + 1));
    path[start.unwrap_or(0)..].to_owned()
}

/// An open archive.
pub(super) struct Container {
    content: Content,
    index: Index,
}

impl Container {
    pub(super) fn open(file: File, format: Format, scratch: &Path) -> Result<Self, Error> {
        match format {
            Format::Zip => Self::open_zip(file),
            Format::TarGz => Self::unpack(file, scratch),
        }
    }

    fn open_zip(file: File) -> Result<Self, Error> {
        let allowance = Allowance::default();
        let mut index = Index::default();
        allowance.set(ZIP_DIRECTORY_BYTES_MAX);
        let mut zip = ZipArchive::new(allowance.meter(BufReader::new(file))).map_err(Error::damaged)?;
        allowance.set(u64::MAX);
        for number in 0..zip.len() {
            let entry = zip.by_index_raw(number).map_err(Error::damaged)?;
            index.add(&String::from_utf8_lossy(entry.name_raw()), number as u64, entry.size())?;
        }
        Ok(Self { content: Content::Zip(zip), index })
    }

    fn unpack(mut file: File, scratch: &Path) -> Result<Self, Error> {
        file.rewind().map_err(Error::damaged)?;
        let allowance = Allowance::default();
        let mut index = Index::default();
        let mut unpacked = tempfile::tempfile_in(scratch).map_err(Error::scratch)?;
        let mut tar = tar::Archive::new(allowance.meter(MultiGzDecoder::new(file)));
        allowance.set(TAR_HEADER_BYTES_MAX);
        for entry in tar.entries().map_err(Error::damaged)? {
            let mut entry = entry.map_err(Error::damaged)?;
            let offset = index.bytes;
            let bytes = entry.size();
            index.add(&String::from_utf8_lossy(&entry.path_bytes()), offset, bytes)?;
            allowance.set(bytes + TAR_HEADER_BYTES_MAX);
            copy(&mut entry, &mut unpacked, bytes)?;
        }
        Ok(Self { content: Content::Unpacked(unpacked), index })
    }

    /// The [keys](key) of all files, sorted.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.index.files.keys().map(String::as_str)
    }

    pub(super) fn has(&self, path: &str) -> bool {
        self.index.files.contains_key(&key(path))
    }

    /// A reader of one file, which ends at the size that the archive declares, and that size.
    pub(super) fn read(&mut self, path: &str) -> Result<(Box<dyn Read + '_>, u64), Error> {
        let (place, bytes) = *self.index.files.get(&key(path)).ok_or_else(|| Error::damaged("a file is missing"))?;
        let reader: Box<dyn Read + '_> = match &mut self.content {
            Content::Zip(zip) => {
                let file = zip.by_index(gaggle_base::convert::to_usize(place)).map_err(|error| {
                    Error::Invalid(format!(
                        "cannot read {path} ({error}): unpack the archive and zip it without a password"
                    ))
                })?;
                // One more byte makes the library reach the end, where it verifies the checksum.
                Box::new(file.take(bytes + 1))
            }
            Content::Unpacked(file) => {
                file.seek(SeekFrom::Start(place)).map_err(Error::scratch)?;
                Box::new(file.take(bytes))
            }
        };
        Ok((reader, bytes))
    }

    /// Copies one file into a temporary one.
    pub(super) fn extract(&mut self, path: &str, scratch: &Path) -> Result<NamedTempFile, Error> {
        let mut file = NamedTempFile::new_in(scratch).map_err(Error::scratch)?;
        let (mut reader, bytes) = self.read(path)?;
        copy(&mut reader, file.as_file_mut(), bytes)?;
        Ok(file)
    }
}

/// Appends a file of this size to a temporary one.
fn copy(from: &mut impl Read, to: &mut File, bytes: u64) -> Result<(), Error> {
    check_space(to, bytes)?;
    match io::copy(from, to).map_err(Error::of_copy)? == bytes {
        true => Ok(()),
        false => Err(Error::damaged("a file does not have its declared size")),
    }
}

/// Fails if so many more bytes in a temporary file would use the space that is reserved for posts.
pub(super) fn check_space(file: &File, bytes: u64) -> Result<(), Error> {
    let disk = rustix::fs::fstatvfs(file).map_err(Error::scratch)?;
    match disk.f_bavail.saturating_mul(disk.f_frsize).saturating_sub(bytes) < limits::FILES_DISK_RESERVE {
        true => Err(Error::scratch("the disk is nearly full")),
        false => Ok(()),
    }
}
