//! The error of file operations.

use std::io::{self, ErrorKind};

/// Why a file was not stored or opened.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FileError {
    /// The file would use the space that is reserved for posts, or a host that must hold a copy did not store it.
    #[error("the server has no disk space left for media, or a disk is failing")]
    DiskFull,
    /// The file is not on this host, and no reachable host has it.
    #[error("no reachable host has the file")]
    Unavailable,
    /// A disk or a connection failed.
    #[error(transparent)]
    Io(io::Error),
}

impl From<io::Error> for FileError {
    fn from(error: io::Error) -> Self {
        if error.kind() == ErrorKind::StorageFull { Self::DiskFull } else { Self::Io(error) }
    }
}
