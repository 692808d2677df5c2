//! The error of file operations.

use std::io::{self, ErrorKind};

/// Why a file was not stored or opened.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// The file would use the space that is reserved for posts, or a host that must hold a copy did not store it.
    #[error("the server has no disk space left for media, or a disk is failing")]
    DiskFull,
    /// The file is not on this host, and no reachable host has it.
    #[error("no reachable host has the file")]
    Unavailable,
    /// The bucket failed. The reason is for operators, so the message omits it.
    #[error("the media storage is unavailable: try again later")]
    Bucket(String),
    /// A disk or a connection failed.
    #[error(transparent)]
    Io(io::Error),
}

impl From<io::Error> for FileError {
    fn from(error: io::Error) -> Self {
        if error.kind() == ErrorKind::StorageFull { Self::DiskFull } else { Self::Io(error) }
    }
}

/// The error as operators see it. A failure of the bucket has the kind `NotConnected`.
impl From<FileError> for io::Error {
    fn from(error: FileError) -> Self {
        match error {
            FileError::DiskFull => Self::new(ErrorKind::StorageFull, error),
            FileError::Unavailable => Self::other(error),
            FileError::Bucket(reason) => {
                Self::new(ErrorKind::NotConnected, format!("cannot use the media bucket: {reason}"))
            }
            FileError::Io(error) => error,
        }
    }
}
