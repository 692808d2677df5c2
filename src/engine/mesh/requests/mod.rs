//! The sessions, reads, writes and streams that wait at a primary.

pub(crate) mod account_quota;
pub(crate) mod account_reads;
pub(crate) mod director;
pub(crate) mod feeds;
pub(crate) mod pending_acks;
pub(crate) mod sessions;
pub(crate) mod waiting_requests;
