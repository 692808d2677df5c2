//! The store on disk: LMDB through heed, shared by all processes of a host.
//!
//! LMDB's write lock is a robust mutex: if its holder dies, the next process gets it, and nobody ever sees what the
//! dead one had not committed. A commit is on disk when it returns, and does not wait for readers.
//!
//! Every write checks that the files are still those that other processes find. After a failure other than a full disk,
//! this handle writes nothing more: once a sync has failed, a later one that succeeds proves nothing.

mod carve;
mod copy;
mod env;
mod format2;
mod handle;
mod history;
mod journal;
mod open;
mod packed;
mod packing;
mod pages;
mod read_ahead;
mod rows;
mod seal;
mod shrink;
mod tables;
#[cfg(test)]
mod testing;
mod trap;
mod verify;

pub(crate) use carve::{carve, carve_requests};
pub(crate) use copy::Draft;
pub(super) use env::FORMAT;
pub(crate) use env::OpenFailure;
pub use env::StoreIdentity;
#[cfg(test)]
pub(super) use env::{Options, create_early};
pub use handle::LmdbStore;
pub(crate) use packing::Packing;
pub(crate) use trap::on_crash;
