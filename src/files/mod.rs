//! Media files: immutable, named by their BLAKE3 hash, and kept on every host outside the log.
//!
//! | module | job |
//! |---|---|
//! | [`plan`] | decides what to fetch, delete and scrub; pure |
//! | [`disk`] | the folder of one host |
//! | [`transfer`], [`peers`], [`server`] | the protocol between hosts, on connections of its own |
//! | [`handle`] | what a gateway uses: store with copies, open with fetch on a miss |
//! | [`maintenance`], [`report`] | repair, collection and the scrub, and what `status` shows of them |
//!
//! The tables say which files are needed (`social::uploads`). Nothing here knows what a file contains.

pub(crate) mod disk;
mod error;
mod handle;
mod maintenance;
mod peers;
pub(crate) mod plan;
mod report;
mod server;
#[cfg(test)]
mod tests;
mod transfer;

pub(crate) use error::FileError;
pub(crate) use handle::{Files, block_on_transfer_thread};
pub(crate) use peers::Peers;
pub(crate) use server::FileServer;

pub(crate) use crate::wire::files::Content;
