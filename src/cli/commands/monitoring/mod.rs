//! Watching and testing a cluster.

pub(crate) mod alerts;
pub(crate) mod bench;
pub(crate) mod doctor;
pub(crate) mod drill;
pub(crate) mod events;
pub(crate) mod status;
