//! What processes report about themselves, and the status and alarms that follow.
//!
//! [`health`] measures this host, while [`link_quality`] and [`clones`] examine other hosts' heartbeats. [`reports`]
//! and [`process_reports`] spread the findings to every process. From those, [`status`] and [`alarms`] build the
//! response to `gaggle status`. [`transitions`] records elections and outages as events.

pub(crate) mod alarms;
pub(crate) mod clones;
pub(crate) mod health;
pub(crate) mod link_quality;
pub(crate) mod process_reports;
pub(crate) mod reports;
pub(crate) mod status;
pub(crate) mod transitions;
