//! The state machines of one process: elections, replication and the handling of clients.
//!
//! A cluster consists of hosts, and each host has a full replica in one store, which its processes share. Those
//! processes are each other's *siblings*. They elect a *primary*, which serves clients and writes the store, and a
//! *relay*, which sends the host's log to the primaries of the other hosts. Every host accepts writes, and the replicas
//! converge because merges commute. A third duty, the *director*, assigns clients to primaries.
//!
//! Nothing here performs I/O. Each state machine takes the time and an input, and appends to an ordered list of
//! outputs. A *shell* performs the outputs: the runtime on QUIC and LMDB, or the simulator on a virtual network and
//! disk. No client or peer sees a write before the store has reported it as `Persisted`.
//!
//! A good order for reading:
//!
//! 1. [`io`] lists the inputs and outputs, and [`node`] routes them to the other modules.
//! 2. `cluster` detects failures and runs the bully elections.
//! 3. `serving` turns the winner of an election into a `primary`, which handles `requests`.
//! 4. `replication` moves entries between hosts, and repairs replicas that have diverged.
//! 5. `monitoring`, `clocks` and `damage` deal with bad disks, bad links and wrong clocks.

mod clocks;
pub mod cloning;
mod cluster;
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
pub mod testing;
