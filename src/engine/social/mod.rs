//! The microblog: what entries mean, who may write them, and who may read them. Pure: no clock, no I/O, no randomness.
//!
//! | layer | modules | job |
//! |---|---|---|
//! | data | [`gaggle_protocol::model`] | entries, requests and responses |
//! | storage | [`tables`] | rows and indexes; implements the engine's payload trait |
//! | access | [`moderation`], [`viewer`] | the only way from a stored post to a response |
//! | features | one folder each | the [`declaration`] of its collections, its rules and its queries |
//!
//! A module's tests are in its `tests.rs`, and use the fixtures in `service/testing`. Tests that span features are in
//! `service/tests`.

pub(crate) mod accounts;
pub(crate) mod admin;
pub(crate) mod announcements;
pub(crate) mod auth;
pub(crate) mod auto_delete;
pub(crate) mod blocks;
pub(crate) mod bulk;
pub mod compaction;
pub mod context;
pub(crate) mod conversations;
pub mod counts;
pub(crate) mod dated;
pub(crate) mod dates;
pub(crate) mod declaration;
pub(crate) mod domain_blocks;
pub(crate) mod entrance;
pub mod evidence;
pub mod expiry;
pub(crate) mod export;
pub(crate) mod federation;
pub(crate) mod filters;
pub mod former;
pub(crate) mod graph;
pub(crate) mod implied;
pub(crate) mod imported_ids;
pub(crate) mod lists;
pub(crate) mod marks;
pub(crate) mod moderation;
pub(crate) mod newcomers;
pub(crate) mod notifications;
pub(crate) mod personal;
pub(crate) mod polls;
pub(crate) mod posts;
pub(crate) mod quotes;
pub(crate) mod record_admission;
pub mod records;
pub(crate) mod repair_notices;
pub(crate) mod repeats;
pub(crate) mod reports;
pub(crate) mod revealed_posts;
pub(crate) mod roles;
pub(crate) mod sanctions;
pub(crate) mod scheduled;
pub mod search;
pub(crate) mod site;
pub(crate) mod standing;
pub mod streams;
pub mod tables;
pub(crate) mod timelines;
pub(crate) mod trends;
pub mod uploads;
pub(crate) mod viewer;
pub(crate) mod waves;
pub(crate) mod withdrawal;
