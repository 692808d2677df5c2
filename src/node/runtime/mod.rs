//! Runs one process: joins core, store and net, and supervises child processes.
//!
//! A process has one async thread, because ten processes may share a machine with few cores, one thread that writes to the store,
//! and a few that [read](reader) for users. The tasks are:
//!
//! - the [`driver`], which owns the node and performs its outputs in order;
//! - one for each peer that this process connects to ([`links`]), and for each that connects to it ([`inbound`]);
//! - one for each client and each live feed ([`clients`]);
//! - one that watches the other processes of the host ([`siblings`]), one for signals, and one that starts this process again
//!   ([`restart`]);
//! - those that check the store and replace it if it is damaged ([`repair`]).
//!
//! Every channel is bounded by [`gaggle_base::limits`]. Nothing here decides anything about the domain, so the tests are
//! about what only a real process has: threads, pids, signals and connections.

mod backup;
mod clients;
mod clock;
#[doc(hidden)]
pub mod cores;
mod driver;
pub mod embedded;
mod event;
mod inbound;
mod inline_reads;
mod lanes;
mod links;
mod monitoring;
mod multiplex;
mod outcome;
mod pids;
mod place;
mod pool;
mod process;
mod reader;
mod repair;
mod restart;
mod settings;
mod shared;
mod siblings;
pub mod supervise;
mod tasks;
#[cfg(test)]
mod testing;
mod writer;

#[doc(hidden)]
pub use backup::{
    BackupContents, MediaSource, RowsBackup, create, create_rows, remove_drafts, restore, restore_to_bucket, verify,
};
pub use backup::{BackupError, BackupSummary, Blame, create_backup, restore_backup, verify_backup};
pub use place::{HostPlace, check_no_host_is_renamed, hosts_here};
#[doc(hidden)]
pub use process::run_node_with;
pub use process::{NodeOptions, Occupied, RunError, check_data, check_node, occupied, run_node, tell_removed};
#[doc(hidden)]
pub use repair::crash::{exit_on_crash, exit_on_crash_below};
pub use restart::{LocalNode, OPEN_DOOR};
#[doc(hidden)]
pub use settings::{count_expiring, store_bytes};

/// The header of a backup.
pub use crate::store::BackupHead;
pub use crate::store::disk_bytes;

#[doc(hidden)]
pub use gaggle_net::{effective_topology, lookup, parse_topology};
