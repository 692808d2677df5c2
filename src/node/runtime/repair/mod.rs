//! Finds damage in the host's store, and replaces the store from its peers. [`gaggle_engine::mesh::damage`] decides.
//!
//! | module | job |
//! |---|---|
//! | [`upkeep`] | the scrub, the probe write and the size alarm |
//! | [`crash`] | survives a crash inside LMDB |
//! | [`host`] | sets a damaged store aside, at the start or while it serves |
//! | [`last_replica`] | fills other hosts from a damaged store, if no host is intact |
//! | [`cloning`] | replaces an empty store by a copy of another host's |
//! | [`refill`] | follows the refill, and commits what only the damaged files had |
//! | [`isolation`] | hands over the writes of a machine that no host connects to |
//! | [`watchdog`] | frees the store from a stopped process that blocks its readers |
//!
//! `tests/it/faults/damage.rs` damages the files of real processes.

pub(super) mod cloning;
pub(super) mod crash;
pub(super) mod host;
pub(super) mod isolation;
pub(super) mod last_replica;
pub(super) mod refill;
pub(super) mod upkeep;
pub(super) mod watchdog;
