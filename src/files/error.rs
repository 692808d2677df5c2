//! The error of file operations.

use std::io::{self, ErrorKind};

/// Why a file was not stored or opened.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FileError {
    /// The file would use the space that is reserved for posts.
    #[error("the server's disk has no space left for media")]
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
