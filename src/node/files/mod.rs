//! Media files: immutable, named by their BLAKE3 hash, and kept outside the log, on every host or in a bucket.
//!
//! | module | job |
//! |---|---|
//! | [`plan`] | decides what to fetch, delete and scrub; pure |
//! | [`disk`], [`bucket`] | the folder of one host, and an S3-compatible store |
//! | [`http_client`] | builds the HTTP client of the bucket, and those of the gateway and the CLI |
//! | [`storage`] | keeps and opens a host's files in either |
//! | [`transfer`], [`peers`], [`server`] | the protocol between hosts, on connections of its own |
//! | [`clone`] | sends a whole store over such a connection |
//! | [`handle`] | what a gateway uses: store with copies, open with fetch on a miss |
//! | [`maintenance`], [`report`] | repair, collection, eviction and the scrub, and what `status` shows of them |
//! | [`ledger`], [`evidence`] | which files belong to this store's history, and whether another store has used the bucket |
//! | [`last_copy`] | whether the removal of a host would lose a file |
//! | [`events`], [`gossip`] | the cluster's history, which is also kept in files and uses the same protocol |
//! | [`suspicion`] | the signs that the store is not the site's newest, and the events that accept them |
//!
//! The tables say which files are needed (`social::posts::uploads`). Nothing here knows what a file contains.

mod bucket;
pub(crate) mod clone;
pub mod disk;
mod error;
mod events;
mod evidence;
mod gossip;
mod handle;
pub(crate) mod handover;
pub mod http_client;
pub mod last_copy;
mod ledger;
mod maintenance;
mod peers;
pub(crate) mod plan;
mod report;
mod roots;
mod server;
mod storage;
pub mod suspicion;
#[cfg(test)]
mod tests;
mod transfer;

pub use bucket::objects::{Objects, Upload};
pub use error::FileError;
pub use events::{EventFolder, parse_event};
pub use handle::Files;
pub use peers::Peers;
pub(crate) use server::FileServer;
pub use storage::Storage;
pub(crate) use transfer::block_on_transfer_thread;

pub use gaggle_engine::wire::events::Recorded;
pub use gaggle_engine::wire::files::Content;
