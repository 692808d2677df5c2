//! One host's replica: a log of entries, and tables that depend only on the set of entries (guarantee P5).
//!
//! The code is pure, and generic over what an entry holds ([`payload::Payload`]), so it does not know what a post is.
//! All state is rows in ordered tables ([`rows::Rows`]), and the same code runs on LMDB, in memory and in the
//! simulator. Its tests run it together with the microblog.
//!
//! # Terms
//!
//! - A *request* is one write of a user, identified by the user and a request id.
//! - An [`entry`] *carries* a request. If a client retries at another host, several entries may carry the same one.
//! - A request has one *effect*, a row such as a post. A *revision* edits or deletes it.
//! - An *origin* identifies one log of one host. An entry is *held* if the replica's version vector covers it.
//! - The *cut* is the point up to which a log is truncated. The *trim* is the timestamp before which posts have
//!   expired.
//!
//! # Where to start
//!
//! [`commit`] is the write path, and [`merge`] explains why replicas converge. [`log`] and [`snapshot`] read data for
//! other hosts. [`digest`] and [`log_digest`] detect divergence, and [`repair`] finds the rows that differ. [`trim`],
//! [`cutoff`] and [`erasure`] remove data in the same way on every host.

pub mod caching;
mod collision;
pub mod commit;
pub mod cutoff;
pub mod digest;
pub mod entry;
pub(crate) mod erasure;
mod expired_ids;
pub(crate) mod fork;
pub mod keys;
pub mod log;
pub mod log_digest;
mod memory_key;
pub mod memory_tables;
pub(crate) mod merge;
pub mod meta;
pub mod payload;
pub mod position;
pub mod repair;
pub(crate) mod request_age;
pub(crate) mod requests;
pub mod rows;
pub mod salvage;
pub mod snapshot;
pub(crate) mod sweep;
pub mod trim;
