//! The entities of the Mastodon API. Each has all of its documented keys, because strictly typed apps fail on a missing
//! one; the value for an unsupported feature is `null`, `[]` or `false`.
//!
//! These functions only format what the cluster has returned. They do no I/O.

pub(crate) mod account;
pub(crate) mod admin;
mod approval;
pub(crate) mod attachment;
mod content;
pub(crate) mod conversation;
pub(crate) mod dates;
pub(crate) mod emoji;
pub(crate) mod filter;
mod markdown;
pub(crate) mod notification;
pub(crate) mod poll;
pub(crate) mod preview;
pub(crate) mod relationship;
mod remote;
pub(crate) mod role;
pub(crate) mod site;
pub(crate) mod status;
pub(crate) mod tag;
