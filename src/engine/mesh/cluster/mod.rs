//! Which processes are alive, and which of them has each duty.
//!
//! [`detector`] turns missing heartbeats into suspicions. [`membership`] combines those with the kernel's reports into
//! the health of each process. [`election`] uses that to fill one duty, and [`duties`] runs all three elections.
//! [`blockers`] kills processes that would keep the winner from using the store.

pub(crate) mod blockers;
pub(crate) mod detector;
pub(crate) mod duties;
pub(crate) mod election;
pub(crate) mod membership;
