//! The microblog: what entries mean, who may write them, and who may read them. Pure: no clock, no I/O, no randomness.
//!
//! | layer | modules | job |
//! |---|---|---|
//! | data | [`model`] | entries, requests and responses |
//! | storage | [`tables`] | rows and indexes; implements the engine's payload trait |
//! | access | [`moderation`], [`viewer`] | the only way from a stored post to a response |
//! | features | one folder each | admission of its writes, and its queries |
//! | dispatch | [`admission`], [`commands`], [`query`] | routes a request to its feature |
//!
//! The tests are in `service/tests`.

pub(crate) mod accounts;
mod admin;
pub mod admission;
mod announcements;
pub(crate) mod auth;
mod blocks;
pub mod cache;
pub mod commands;
pub mod compaction;
pub mod context;
mod conversations;
pub mod counts;
mod dated;
pub(crate) mod dates;
pub(crate) mod declaration;
mod domain_blocks;
pub mod evidence;
pub mod expiry;
mod export;
mod features;
pub(crate) mod federation;
mod filters;
mod graph;
pub mod hosts;
pub(crate) mod implied;
mod imported_ids;
pub mod jobs;
mod lists;
mod marks;
mod moderation;
pub(crate) mod notifications;
mod personal;
mod polls;
mod posts;
pub mod query;
mod quotes;
pub(crate) mod record_admission;
pub mod records;
pub(crate) mod repair_notices;
mod repeats;
mod reports;
pub(crate) mod revealed_posts;
mod roles;
mod sanctions;
mod scheduled;
pub mod search;
mod site;
pub mod streams;
pub mod tables;
mod timelines;
mod trends;
pub mod uploads;
pub(crate) mod viewer;
pub(crate) mod withdrawal;

pub use gaggle_protocol::model;
