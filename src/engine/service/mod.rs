//! The microblog on a replica: what a store commits, and what a read transaction computes.
//!
//! This joins the replication engine (`replica`) with the microblog (`social`). It is pure, like both: the same code runs
//! on LMDB, in memory and in the simulator.

pub mod faults;
mod read;
pub mod salvage;
mod write;

#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;

pub use crate::social::auth::devices::named_speaker;
pub use read::{read_chunk, read_log, read_missed, store_state};
pub use write::{
    AdmissionResult, Committed, Write, WriteId, WriteOutcome, commit, commit_in_blocks, forget_origin, take_epoch,
};
