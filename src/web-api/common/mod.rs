//! Queries, writes and pagination that several resources share.

pub(super) mod attachments;
pub(crate) mod commands;
pub(crate) mod deletion;
pub(super) mod domain;
pub(crate) mod expiry;
pub(super) mod formats;
pub(super) mod inbox;
pub(super) mod paging;
pub(super) mod posts;
pub(super) mod users;
pub(super) mod writes;
