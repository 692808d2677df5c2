//! Automatic backups to a folder or a bucket. `docs/design/backups.md` explains why hosts can share a destination.
//!
//! | module | job |
//! |---|---|
//! | [`format`](mod@format), [`keys`] | what is stored, and its encryption |
//! | [`destination`], [`catalog`] | reads and writes a destination, and lists its backups |
//! | [`plan`] | decides when to back up, what to prune and what to restore; pure |
//! | [`coverage`] | finds out whether a host has the other hosts' writes |
//! | [`history`] | notices backups with writes that the store lacks |
//! | [`create`], [`prune`], [`fetch`] | makes, deletes and reads backups |
//! | [`parallel`] | transfers several media files at once |
//! | [`scheduler`] | runs the daily backup in a child process, and raises alarms |
//! | [`timer`] | raises the alarm about the package's nightly backup to a single file |
//!
//! `hosts::restore` sets a machine up from a backup. The tests on real processes are in `tests/it/setup/backups.rs`.

mod catalog;
mod coverage;
mod create;
mod destination;
mod fetch;
mod format;
mod history;
mod keys;
mod parallel;
mod plan;
mod prune;
pub mod scheduler;
#[cfg(test)]
mod tests;
mod timer;

pub use catalog::list;
pub use coverage::Coverage;
pub use create::{Created, Job};
pub use destination::Destination;
pub use fetch::{Fetched, OnDamagedMedia, Source};
pub(crate) use format::Inventory;
pub use format::{Backup, BackupId, Manifest};
pub use history::{Succession, compare_series, succession};
pub(crate) use keys::Encryption;
pub use keys::Identities;
