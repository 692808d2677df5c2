//! The durable log and tables. Each host has one store, which all its processes open: one writes, all read.
//!
//! A [`Store`] commits a batch of writes whole and durably, or not at all. It checks the epoch inside the same
//! transaction ([`gaggle_engine::service::commit`] does that), so a deposed primary commits nothing. A reader sees one
//! committed state, and never anything that is not yet on disk. The store does not know what its rows mean.
//!
//! [`LmdbStore`] is on disk, and [`MemoryStore`] is for tests. The `suite` module checks these guarantees on both. The
//! simulator has its own disk, which can fail and lose unsynced writes.

mod backup;
mod damage;
mod early;
mod interface;
mod lease;
mod lmdb;
mod memory;
mod scrub;
mod spool;
#[cfg(test)]
mod suite;

pub use backup::{
    BackupHead, BackupReader, CreateError, InvalidBackup, Progress, RestoreError, restore_rows, write_backup,
};
pub(crate) use backup::{Media, write_backup_with_files};
pub(crate) use damage::{DONORS, Damage, DataFolder, SUBFOLDER, SetAside, StoreId};
pub use interface::{OpenError, Store, StoreError, disk_bytes};
pub(crate) use lease::{LEASE_POLL, ShortOfSpace};
pub(crate) use lmdb::{Draft, OpenFailure, Packing, carve, carve_requests, on_crash};
pub use lmdb::{LmdbStore, StoreIdentity};
pub use memory::MemoryStore;
pub(crate) use scrub::Scrub;
