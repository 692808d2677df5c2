//! Reads and checks that work on any collection.

pub(crate) mod checks;
pub mod cluster;
pub mod list;
pub(crate) mod repeated_writes;
