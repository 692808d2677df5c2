//! Moves entries between hosts, and decides when old ones may be removed.
//!
//! Each host numbers the entries that it creates in a log, which is identified by an *origin*. A version vector, with
//! the highest sequence number held from each origin, therefore describes a whole replica. A write travels like this:
//!
//! 1. The primary commits the entry and hands it to the [`relay`], which saves a read of the log. No entry is sent
//!    before it is synced locally.
//! 2. The relay's [`replication_sender`] sends it to the primary of every other host.
//! 3. There the [`replication_receiver`] commits it, and acknowledges with its version vector.
//! 4. The relay passes that vector to its own primary, whose [`replica_progress`] counts the copies. Once there are
//!    enough, the client gets its response and readers see the entry.
//!
//! [`repair`] reconciles replicas that differ in ways that their vectors do not show. [`retention`] and [`compaction`]
//! remove old data, and [`stability`] finds the timestamp before which no more entries can arrive.

pub(crate) mod compaction;
pub(crate) mod relay;
pub(crate) mod repair;
pub(crate) mod replica_progress;
pub(crate) mod replication_receiver;
pub(crate) mod replication_sender;
pub(crate) mod retention;
pub(crate) mod stability;
