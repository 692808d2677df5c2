//! What a microblog is: entries and their canonical bytes, merge rules, and queries over rows.
//!
//! Pure: no clock, no I/O, no randomness. State is a set of rows in named tables ([`rows::Rows`]); the same rules run
//! on LMDB, in memory and in the simulator. Applying entries commutes, associates and absorbs repeats (P5); property tests
//! show that. Each kind of entry is one file (see [`kind`]); the rest is machinery that does not know the kinds.

pub mod admission;
pub mod answer;
pub mod cache;
pub mod commit;
pub mod device;
mod digest;
pub mod entry;
pub mod export;
pub mod feed;
mod feed_source;
mod feed_subscribers;
mod found;
mod hashtags;
mod history;
mod keys;
pub mod kind;
pub mod log;
pub mod log_digest;
mod memory;
pub mod merge;
mod meta;
pub mod names;
mod notifications;
pub(crate) mod operators;
pub mod people;
pub mod post;
pub mod query;
mod reader;
mod records;
pub mod register;
mod related;
pub mod revision;
pub mod rows;
mod search;
pub(crate) mod search_index;
pub mod set;
pub mod snapshot;
mod sweep;
pub mod tables;
pub mod text;
mod thread;
mod timeline;
mod topic;
pub mod trim;
mod view;

#[cfg(test)]
mod tests;

pub use digest::{DigestSum, digest_of};
