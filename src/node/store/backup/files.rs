//! The media files in a backup, since format 2. They follow the rows, in the order of their hashes.
//!
//! A frame's body is its kind, the file's hash and the next part of its content. A file ends where the hash changes.
//! A needed file of which no good copy was found has one frame of another kind, with only its hash.

use std::fs::File;
use std::io::{self, Read};

use gaggle_base::limits;
use gaggle_engine::wire::files::Content;
use gaggle_protocol::model::media::files::FileHash;

/// The kind of a frame with a part of a file.
pub(super) const FILE: u8 = 3;
/// The kind of a frame that names a missing file.
pub(super) const MISSING: u8 = 4;

/// Opens a file with this hash and size for a backup, after verifying it; `None` if there is no good copy.
pub(crate) type OpenFile<'a> = dyn FnMut(FileHash, u64) -> io::Result<Option<File>> + 'a;

/// What a backup does with the media files that its rows need.
pub(crate) enum Media<'a> {
    /// Nothing.
    Omit,
    /// It contains them.
    Include(&'a mut OpenFile<'a>),
    /// It adds them to this list, for a caller that stores them separately.
    List(&'a mut Vec<Content>),
}

/// Gets each part of each file.
pub(crate) type VisitFile<'a> = dyn FnMut(FileHash, &[u8]) + 'a;

/// Passes the bodies of a file's frames to `write`. An empty or missing file has one frame.
pub(super) fn frames(
    hash: FileHash,
    file: Option<&File>,
    mut write: impl FnMut(&[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let Some(file) = file else { return write(&[&[MISSING][..], &hash.0].concat()) };
    loop {
        let mut body = [&[FILE][..], &hash.0].concat();
        let read = file.take(limits::BACKUP_CHUNK_BYTES as u64).read_to_end(&mut body)?;
        write(&body)?;
        if read < limits::BACKUP_CHUNK_BYTES {
            return Ok(());
        }
    }
}

/// What is wrong with a frame of a file.
#[derive(Debug, thiserror::Error)]
pub(super) enum FileError {
    #[error("the hash of a file is missing")]
    NoHash,
    #[error("its files are not in order")]
    Unordered,
    #[error("the hash of a missing file is invalid")]
    InvalidHash,
    #[error("the file {0} does not match its hash")]
    Mismatch(FileHash),
}

/// Checks the files of a backup against their hashes.
#[derive(Debug, Default)]
pub(super) struct FileChecker {
    current: Option<(FileHash, blake3::Hasher)>,
    /// The files that have begun.
    pub(super) count: u64,
    /// The files that are named as missing.
    pub(super) missing: u64,
}

impl FileChecker {
    /// Reads the body of a frame after its kind.
    pub(super) fn part(&mut self, body: &[u8], visit: &mut VisitFile<'_>) -> Result<(), FileError> {
        let (hash, part) = body.split_first_chunk().ok_or(FileError::NoHash)?;
        let hash = FileHash(*hash);
        let last = self.current.as_ref().map(|(last, _)| *last);
        if last > Some(hash) {
            return Err(FileError::Unordered);
        }
        if last != Some(hash) {
            self.finish()?;
            self.count += 1;
        }
        self.current.get_or_insert_with(|| (hash, blake3::Hasher::new())).1.update(part);
        visit(hash, part);
        Ok(())
    }

    /// Reads the body of a frame that names a missing file, after its kind.
    pub(super) fn note_missing(&mut self, body: &[u8]) -> Result<(), FileError> {
        self.missing += 1;
        if body.len() == size_of::<FileHash>() { Ok(()) } else { Err(FileError::InvalidHash) }
    }

    /// Ends the current file.
    pub(super) fn finish(&mut self) -> Result<(), FileError> {
        match self.current.take() {
            Some((hash, hasher)) if hash != hasher.finalize().into() => Err(FileError::Mismatch(hash)),
            Some(_) | None => Ok(()),
        }
    }
}
