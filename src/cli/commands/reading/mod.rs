//! Timelines, threads, notifications and searches.

pub(crate) mod lists;
pub(crate) mod notifications;
pub(crate) mod search;
pub(crate) mod thread;
pub(crate) mod timeline;
