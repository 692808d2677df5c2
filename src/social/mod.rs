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
pub(crate) mod admission;
pub(crate) mod auth;
pub(crate) mod cache;
pub(crate) mod commands;
pub(crate) mod context;
mod conversations;
mod dated;
pub(crate) mod evidence;
mod export;
mod graph;
pub(crate) mod hosts;
pub(crate) mod implied;
pub(crate) mod jobs;
pub(crate) mod model;
mod moderation;
mod notifications;
mod personal;
mod posts;
pub(crate) mod query;
pub(crate) mod records;
mod reports;
mod roles;
mod scheduled;
pub(crate) mod search;
mod site;
pub(crate) mod streams;
pub(crate) mod tables;
mod timelines;
mod trends;
pub(crate) mod uploads;
mod viewer;
