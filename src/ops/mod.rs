//! Tools for operators: [`doctor`], [`export`], [`import`], [`mirror`], [`bench`](mod@bench) and [`drill`].
//!
//! Nothing here parses arguments or prints. A tool returns data or an [`Error`](error::Error), and sends notices to a
//! [`Reporter`](reporter::Reporter) while it runs. The command line renders all three. The tests on real processes are in
//! `tests/it`.

pub(crate) mod bench;
pub(crate) mod clock;
pub(crate) mod doctor;
pub(crate) mod drill;
pub(crate) mod error;
pub(crate) mod export;
mod file_alarms;
pub(crate) mod hosts;
pub(crate) mod import;
pub(crate) mod keepalived;
pub(crate) mod latency;
pub(crate) mod media_folder;
pub(crate) mod media_move;
pub(crate) mod mirror;
pub(crate) mod reporter;
pub(crate) mod site_pictures;
pub(crate) mod temporary_cluster;
pub(crate) mod topology_file;
