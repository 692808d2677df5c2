//! The replication engine: a log of entries, and tables that are a function of the set of entries (P5).
//!
//! It is pure, and generic over what an entry holds ([`payload::Payload`]), so it does not know what a post is. State is
//! rows in ordered tables ([`rows::Rows`]); the same code runs on LMDB, in memory and in the simulator. Its tests run
//! it together with the microblog, in `service/tests`.

pub mod carved;
mod collision;
pub mod commit;
pub mod cutoff;
pub(crate) mod dependencies;
pub(crate) mod digest;
pub mod entry;
pub(crate) mod erasure;
mod forgotten;
pub(crate) mod fork;
pub mod keys;
pub mod log;
pub mod log_digest;
pub(crate) mod memo;
mod memory_key;
pub(crate) mod memory_tables;
pub(crate) mod merge;
pub mod meta;
pub mod payload;
pub mod repair;
pub(crate) mod request_age;
pub(crate) mod requests;
pub mod rows;
pub mod snapshot;
pub(crate) mod sweep;
pub mod trim;
