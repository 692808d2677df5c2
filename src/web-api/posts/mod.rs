//! Statuses, with what they contain and what users do with them.

pub(crate) mod interactions;
pub(crate) mod media;
pub(crate) mod polls;
pub(crate) mod quotes;
pub(crate) mod reply_limits;
pub(crate) mod scheduled;
pub(crate) mod statuses;
pub(crate) mod threads;
pub(crate) mod translation;
