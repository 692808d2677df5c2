//! Moving entries between hosts, and deciding when old ones may go.
//!
//! The primary hands new entries to the relay, which saves a read. Entries are never sent before their local sync.

pub(crate) mod compaction;
pub(crate) mod relay;
pub(crate) mod repair;
pub(crate) mod replica_progress;
pub(crate) mod replication_receiver;
pub(crate) mod replication_sender;
pub(crate) mod retention;
pub(crate) mod stability;
