//! The sessions, reads, writes and streams that wait at a primary.

pub(crate) mod director;
pub(crate) mod feeds;
pub(crate) mod pending_acks;
pub(crate) mod person_budget;
pub(crate) mod person_reads;
pub(crate) mod sessions;
pub(crate) mod waiting_requests;
