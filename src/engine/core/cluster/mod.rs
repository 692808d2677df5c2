//! Which processes are alive, and which of them has each duty.

pub(crate) mod blockers;
pub(crate) mod detector;
pub(crate) mod duties;
pub(crate) mod election;
pub(crate) mod membership;
