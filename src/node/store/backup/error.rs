//! Why a backup cannot be written, read or restored.

use std::io;

use crate::store::interface::{OpenError, StoreError};

/// What is wrong with a backup.
#[derive(Debug, thiserror::Error)]
pub enum InvalidBackup {
    /// It is another kind of file.
    #[error("it is not a Gaggle backup")]
    OtherFile,
    /// A newer version made it.
    #[error("it has {what} {found}, and this version reads up to {newest}")]
    Newer {
        /// Which format.
        what: &'static str,
        /// Its number.
        found: u32,
        /// The newest that this version reads.
        newest: u32,
    },
    /// Its end is missing.
    #[error("it is truncated: the frame at byte {at} is incomplete")]
    Truncated {
        /// Where that part begins.
        at: u64,
    },
    /// It was changed, or written wrongly.
    #[error("it is damaged in the frame at byte {at}: {what}")]
    Damaged {
        /// Where that part begins.
        at: u64,
        /// What is wrong.
        what: String,
    },
    /// The file cannot be read.
    #[error("it cannot be read at byte {at}: {source}")]
    Io {
        /// Where.
        at: u64,
        /// Why.
        source: io::Error,
    },
}

/// Why a backup was not made.
#[derive(Debug, thiserror::Error)]
pub enum CreateError {
    /// The store cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The file cannot be written.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The host has a part of a snapshot: nobody could complete a backup of it.
    #[error("this host is still receiving a snapshot from another host")]
    Unfinished,
    /// The caller cancelled it.
    #[error("interrupted")]
    Cancelled,
}

/// Why a backup was not restored.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The backup is invalid.
    #[error(transparent)]
    Backup(#[from] InvalidBackup),
    /// No store can be made in the folder.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The store cannot be written.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The caller cancelled it.
    #[error("interrupted")]
    Cancelled,
}
