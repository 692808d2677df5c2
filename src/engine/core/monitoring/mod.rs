//! What processes report about themselves, and the status and alarms that follow.

pub(crate) mod alarms;
pub(crate) mod clones;
pub(crate) mod health;
pub(crate) mod hearing;
pub(crate) mod process_reports;
pub(crate) mod reports;
pub(crate) mod status;
pub(crate) mod transitions;
