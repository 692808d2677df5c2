//! The paths by which the other members and the tests reach the engine's private modules.

pub use crate::replica::digest::{DigestSum, digest_of, digests_are_comparable};
pub use crate::social::search::index as search_index;
pub use gaggle_protocol::model::text;

/// How a write request becomes an entry.
pub mod admission {
    pub use crate::dispatch::admission::{Accepted, AdmissionContext, OperationRequest};
    pub use crate::dispatch::commands::stored::{CommandRequest, Performed};
    pub use crate::service::write::{Admission, AdmissionResult, WriteRequest, accepted, admit};
    pub use crate::social::compaction::CompactionStep;
    pub use crate::social::context::{AdmissionRules, Source};
    pub use crate::wire::v1::write::WriteOp;
}

/// Evaluating queries.
pub mod answer {
    pub use crate::dispatch::query::QueryRequest;
    pub use crate::service::read::answer;
}

/// The cache for home timelines.
pub mod cache {
    pub use crate::replica::caching::cache::Cache;
}

/// Committing writes to a store.
pub mod commit {
    pub use crate::replica::commit::Fenced;
    pub use crate::replica::log::{EntryBatch, LogRead};
    pub use crate::replica::meta::{StoreDisk, StoreState, WriterMark, epoch, version, writer};
    pub use crate::service::read::store_state;
    pub use crate::service::write::{
        Committed, Write, WriteId, WriteOutcome, commit, commit_in_blocks, forget_origin, take_epoch,
    };
}

/// The keys that act for an account.
pub mod device {
    pub use crate::social::auth::devices::named_speaker;
    pub use gaggle_protocol::model::requests::credentials::{GRANT, token_key};
    pub use gaggle_protocol::model::users::account::Device;
}

/// Entries of the log.
pub mod entry {
    pub use crate::replica::entry::{Entry as LogEntry, EntryError, HLC_MAX};
    pub use crate::replica::keys::Timestamp;
    pub use crate::wire::v1_entry::Entry;
}

/// The items of an export.
pub mod export {
    pub use crate::wire::v1::write::Exported;
    pub use gaggle_protocol::model::requests::export::{ExportCursor, TablePlace};
}

/// Advancing streams.
pub mod feed {
    pub use crate::service::read::{FeedStep, Subscription, advance};
    pub use crate::social::timelines::streams::{
        LiveRead, StreamIndex, StreamStep, StreamSubscription, advance_streams,
    };
}

/// The kinds of version 1 entries and requests.
pub mod kind {
    pub use crate::wire::v1::write::{Never, Payload, WriteOp};
}

/// Reading the log.
pub mod log {
    pub use crate::replica::log::is_whole;
    pub use crate::service::read::read_log;
}

/// Digests of blocks of the log.
pub mod log_digest {
    pub use crate::replica::log_digest::{Compared, LogDigest, compare, digests};
}

/// The names of accounts.
pub mod names {
    pub use crate::social::tables::names::{resolve_name, shown_name};
}

/// Version 1 posts.
pub mod post {
    pub use crate::wire::v1::write::Post;
    pub use gaggle_protocol::model::posts::post::{PostId, Presentation};
}

/// Version 1 queries and responses.
pub mod query {
    pub use crate::wire::v1::read::*;
    pub use gaggle_protocol::model::requests::query::{ListPart, ReadOnes};
}

/// Registration.
pub mod register {
    pub use crate::social::context::{AdmissionRules, Source};
    pub use gaggle_protocol::model::users::account::{Login, Register};
}

/// Repair between replicas.
pub mod repair {
    pub use crate::replica::log::missing_entries;
    pub use crate::replica::repair::{Finding, RepairQuery, RepairRequest, Span};
}

/// Version 1 edits and deletes.
pub mod revision {
    pub use crate::wire::v1::write::Revision;
}

/// What a replica needs of a store.
pub mod rows {
    pub use crate::replica::rows::{Changed, Limited, Rows, RowsMut, RowsVersion, Table, Walk};
    pub use crate::replica::rows::{KEY_BYTES_MAX, KeyRange, key_range};
}

/// Version 1 records.
pub mod set {
    pub use crate::wire::v1::setting::Setting;
    pub use crate::wire::v1::write::{Set, Subject, Value};
}

/// Snapshots of the tables.
pub mod snapshot {
    pub use crate::replica::meta::Cursor;
    pub use crate::replica::snapshot::{Chunk, Part};
    pub use crate::service::read::{read_chunk, read_missed};
}

/// Tables in memory.
pub mod tables {
    pub use crate::replica::memory_tables::{Changes, Tables, Transaction};
}

/// Retention.
pub mod trim {
    pub use crate::replica::trim::{RetentionLimits, Trim};
}
