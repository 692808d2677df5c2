//! Who works and what moves: elections, serving, replication, directing clients, and the node that joins them.
//!
//! No part of this room does I/O. Each machine takes the time and an input, and appends to an ordered list of outputs. A
//! shell performs those: the runtime on QUIC and LMDB, the simulator on its own network and disk. Nothing is shown to anybody
//! before the store has said `Persisted`.

mod clocks;
mod cluster;
#[doc(hidden)]
pub mod damage;
pub mod io;
mod monitoring;
pub mod node;
mod primary;
mod replication;
mod requests;
mod serving;
pub mod share;
#[cfg(any(test, feature = "testing"))]
#[doc(hidden)]
pub mod testing;
