//! Tools for operators: [`backups`], [`doctor`], [`export`], [`import`], [`mirror`], [`bench`](mod@bench) and [`drill`].
//!
//! Nothing here parses arguments or prints. A tool returns data or an [`Error`](error::Error), and sends notices to a
//! [`Reporter`](reporter::Reporter) while it runs. The command line renders all three. The tests on real processes are in
//! `tests/it`.

#![expect(missing_docs, reason = "public only for the other members of the workspace")]

pub mod backups;
pub mod bench;
pub mod clock;
pub mod demo;
pub mod doctor;
pub mod drill;
pub mod error;
pub mod events;
pub mod export;
pub mod federation;
mod file_alarms;
pub mod hosts;
pub mod import;
pub mod keepalived;
pub mod latency;
pub mod media_folder;
pub mod media_move;
pub mod mirror;
pub mod relays;
pub mod reporter;
pub mod settings;
pub mod site_pictures;
mod start_failure;
pub mod temporary_cluster;
pub mod topology_file;

/// Work whose speed matters. An `async fn` is compiled into the crate that awaits it, and the CLI is not optimised.
pub type Work<'a, T> = futures_util::future::LocalBoxFuture<'a, Result<T, error::Error>>;
