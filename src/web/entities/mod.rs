//! The entities of the Mastodon API. Each has all of its documented keys, because strictly typed apps fail on a missing
//! one; the value for an unsupported feature is `null`, `[]` or `false`.
//!
//! These functions only format what the cluster has returned. They do no I/O.

pub mod account;
pub mod admin;
mod approval;
pub mod attachment;
mod content;
pub mod conversation;
pub mod dates;
pub mod emoji;
pub mod filter;
pub mod interaction_policy;
mod markdown;
pub mod notification;
pub mod poll;
pub mod preview;
pub mod relationship;
mod remote;
pub mod role;
pub mod site;
pub mod site_notice;
pub mod status;
pub mod strike;
pub mod tag;
