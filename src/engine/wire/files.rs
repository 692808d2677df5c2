//! The file protocol between hosts. It has connections of its own, so its transfers share no queue with the log.
//!
//! Each bidirectional stream carries one [`FileRequest`] and one [`FileResponse`]. A message is a four-byte big-endian
//! length and tagged fields. A file's bytes follow [`FileRequest::Put`] and [`FileResponse::Found`] unframed, and
//! [`ClonePart`]s follow [`FileResponse::Clone`] as further messages.

use minicbor::{Decode, Encode};

use crate::replica::repair::{Finding, RepairRequest};
use crate::wire::events::EventExchange;
use crate::wire::repair::Handover;
use gaggle_base::id::VersionVector;
use gaggle_base::time::Wall;
use gaggle_protocol::model::media::files::{FileHash, FileRef};
pub use gaggle_protocol::wire::ALPN_FILES;

/// Identifies a file's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Content {
    /// The hash of the content.
    #[n(0)]
    pub hash: FileHash,
    /// Its size.
    #[n(1)]
    pub bytes: u64,
}

/// What other hosts did with a pushed file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Copies {
    /// The hosts that have stored it durably.
    #[n(0)]
    pub synced: u32,
    /// The hosts that are reachable and did not store it.
    #[n(1)]
    pub rejected: u32,
}

/// A host's proposal to delete its copies of some files.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Proposal {
    /// The names of all hosts in the proposer's topology, sorted.
    #[n(0)]
    pub hosts: Vec<String>,
    /// The entries that the proposer holds. They include those that released the files.
    #[n(1)]
    pub held: VersionVector,
    /// Each file, with the fingerprint of its released references.
    #[n(2)]
    pub files: Vec<(FileHash, u64)>,
}

/// A host's response to a [`Proposal`].
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Consent {
    /// The proposed files that the host has released too.
    #[n(0)]
    pub files: Vec<FileHash>,
    /// The entries that it holds. They include those that released the files there.
    #[n(1)]
    pub held: VersionVector,
}

/// The state of a host's store, for a host whose own is damaged or missing.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Replica {
    /// The entries that it holds.
    #[n(0)]
    pub held: VersionVector,
    /// Whether it has no known damage, and is not being filled.
    #[n(1)]
    pub is_intact: bool,
    /// Whether it serves nobody until it is filled.
    #[n(2)]
    pub is_unfilled: Option<bool>,
}

/// The start of a clone of a store.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct CloneHead {
    /// The space that the rows take at the donor.
    #[n(0)]
    pub bytes: u64,
    /// The number of rows in all parts together.
    #[n(1)]
    pub rows: u64,
    /// The rows that are newer than those, as one record of the store's journal.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub journal: Vec<u8>,
}

/// Consecutive rows of one of the store's databases, as they are on disk.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ClonePart {
    /// The number of a table, or the next number for the database of packed rows.
    #[n(0)]
    pub database: u8,
    /// The number of rows.
    #[n(1)]
    pub rows: u64,
    /// The key and the value of each row, as byte strings of postcard.
    #[cbor(n(2), with = "minicbor::bytes")]
    pub bytes: Vec<u8>,
}

/// What one process asks of another.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum FileRequest {
    /// Store the file that follows.
    #[n(0)]
    Put(#[n(0)] Content),
    /// Send this file.
    #[n(1)]
    Get(#[n(0)] Content),
    /// Say which of these files may be deleted.
    #[n(2)]
    Collect(#[n(0)] Proposal),
    /// From a process of the same host: copy this stored file to other hosts.
    #[n(3)]
    Push(#[n(0)] Content),
    /// From a process of the same host: fetch this file from another host, and store it.
    #[n(4)]
    Pull(#[n(0)] Content),
    /// Store these events, and send those that the sender lacks.
    #[n(130)]
    Events(#[n(0)] EventExchange),
    /// Describe the host's store.
    #[n(131)]
    Replica,
    /// Read this in the host's store.
    #[n(170)]
    Repair(#[n(0)] RepairRequest),
    /// Pass these writes on to the primary.
    #[n(171)]
    Handover(#[n(0)] Handover),
    /// Say until when the host's history knows each of these files.
    #[n(180)]
    Known(#[n(0)] Vec<FileHash>),
    /// Send the whole store.
    #[n(181)]
    Clone,
}

/// The response to a [`FileRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum FileResponse {
    /// The file is verified and synced.
    #[n(0)]
    Stored,
    /// The file follows.
    #[n(1)]
    Found,
    /// The response to a proposal.
    #[n(2)]
    Consent(#[n(0)] Consent),
    /// Why the request failed.
    #[n(3)]
    Failed(#[n(0)] String),
    /// The result of a push.
    #[n(4)]
    Pushed(#[n(0)] Copies),
    /// No reachable host has the file to pull.
    #[n(5)]
    Unavailable,
    /// The events that the sender of the request lacks.
    #[n(130)]
    Events(#[n(0)] EventExchange),
    /// The state of the host's store.
    #[n(131)]
    Replica(#[n(0)] Replica),
    /// The result of a read for a repair.
    #[n(170)]
    Finding(#[n(0)] Finding),
    /// A handover is on its way to the primary, which may still drop it.
    #[n(171)]
    Forwarded,
    /// For each file of the request, the latest time at which a copy can have been stored for this history.
    #[n(180)]
    Known(#[n(0)] Vec<Option<Wall>>),
    /// The parts of the store follow.
    #[n(181)]
    Clone(#[n(0)] CloneHead),
    /// The next part. `Failed` in its place ends the clone.
    #[n(182)]
    ClonePart(#[n(0)] ClonePart),
}

impl From<&FileRef> for Content {
    fn from(file: &FileRef) -> Self {
        Self { hash: file.hash, bytes: file.bytes }
    }
}
