//! Runs one process: it connects the pure engine to the store, the network and the operating system. It also supervises
//! child processes.
//!
//! A process has a single async thread, because ten processes may share a machine with few cores. One further thread
//! writes to the store, and a few [read](reads::reader) for users. The async tasks are:
//!
//! - the [`driver`], which owns the node and performs its outputs in order;
//! - one for each outgoing connection to a peer ([`network::links`]), and one for each incoming connection
//!   ([`network::inbound`]);
//! - one for each client and each live stream ([`clients`](network::clients));
//! - one that watches the host's other processes ([`siblings`]), one for signals, and one that restarts this process
//!   ([`restart`]);
//! - those that check the store and replace it if it is damaged ([`repair`]).
//!
//! For example, a client's task decodes a write and sends it to the driver. The node outputs `Persist`, which the
//! driver queues for the writer thread. After the sync, that thread sends `Persisted` back. Once enough hosts hold the
//! write, the node outputs `Reply`, which the driver queues for the client's task.
//!
//! Every channel is bounded by [`gaggle_base::limits`]. The runtime makes no decisions about the domain, so its tests
//! cover what only a real process has: threads, pids, signals and connections.

mod backup;
mod commit_size;
mod driver;
pub mod embedded;
mod event;
mod lanes;
mod missing_data;
mod monitoring;
mod multiplex;
mod network;
mod notes;
mod outcome;
mod place;
mod process;
mod reads;
mod repair;
mod restart;
mod settings;
mod siblings;
pub mod supervise;
pub mod system;
mod tasks;
#[cfg(test)]
mod testing;
mod upgrade;
mod writer;

pub use backup::backup_stream::{RowsBackup, RowsSource};
pub use backup::{BackupContents, MediaSource, create, read_head, remove_drafts, restore, restore_to_bucket, verify};
pub use backup::{BackupError, BackupSummary, Blame, create_backup, restore_backup, verify_backup};
pub use missing_data::{FIRST_INVITE, relations, restore_draft};
pub use notes::measured_time;
pub use place::{HostPlace, check_no_host_is_renamed, hosts_here};
pub use process::run_node_with;
pub use process::{NodeOptions, Occupied, RunError, check_data, check_node, occupied, run_node, tell_removed};
pub use repair::crash::{exit_on_crash, exit_on_crash_below};
pub use restart::{LocalNode, RUNNING_GATEWAY};
pub use settings::{count_expiring, store_bytes};
pub use system::file_times::FileTimes;

/// The header of a backup.
pub use crate::store::BackupHead;
pub use crate::store::disk_bytes;

pub use gaggle_net::{effective_topology, lookup, parse_topology};
