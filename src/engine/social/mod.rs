//! The microblog: what entries mean, who may write them, and who may read them. Pure: no clock, no I/O, no randomness.
//!
//! | layer | modules | job |
//! |---|---|---|
//! | data | [`gaggle_protocol::model`] | entries, requests and responses |
//! | storage | [`tables`] | rows and indexes; implements the engine's payload trait |
//! | access | [`moderation`], [`viewer`] | the only way from a stored post to a response |
//! | features | one module each, in the folder of its subject | the [`declaration`] of its collections, its rules and its queries |
//!
//! A module's tests are in its `tests.rs`, and use the fixtures in `service/testing`. Tests that span features are in
//! `service/tests`.

pub(crate) mod accounts;
pub(crate) mod admin;
pub(crate) mod admission;
pub(crate) mod auth;
pub(crate) mod blocks;
pub mod compaction;
pub mod context;
pub mod counts;
pub(crate) mod dates;
pub(crate) mod declaration;
pub(crate) mod federation;
pub mod former;
pub(crate) mod graph;
pub mod moderation;
pub(crate) mod notifications;
pub(crate) mod personal;
pub mod posts;
pub mod records;
pub(crate) mod reports;
pub mod search;
pub(crate) mod standing;
pub mod tables;
pub mod timelines;
pub(crate) mod transfer;
pub(crate) mod viewer;
