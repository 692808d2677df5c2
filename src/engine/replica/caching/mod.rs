//! Keeps results that were computed from rows, and notices when those rows change.

pub mod cache;
pub(crate) mod dependencies;
pub mod memo;
pub(super) mod read_tracking;
pub(super) mod recent_changes;
