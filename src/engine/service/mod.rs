//! The microblog on a replica: what a store commits, and what a read transaction computes, for either protocol.
//!
//! This joins the replication engine (`replica`) with the microblog (`social`). It is pure, like both: the same code runs
//! on LMDB, in memory and in the simulator. The public modules below keep the paths and signatures of the first release.

mod compat;
pub mod faults;
mod read;
pub mod salvage;
mod write;

#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;

pub use compat::*;
pub(crate) use read::step_from_v1;
