//! Who works and what moves: elections, serving, replication, directing clients, and the node that joins them.
//!
//! No part of this room does I/O. Each machine takes the time and an input, and appends to an ordered list of outputs. A
//! shell performs those: the runtime on QUIC and LMDB, the simulator on its own network and disk. Nothing is shown to anybody
//! before the store has said `Persisted`.

mod alarms;
mod blockers;
mod clock_correction;
mod clock_error;
mod clones;
mod compaction;
#[doc(hidden)]
pub mod damage;
mod detector;
mod director;
mod duties;
mod election;
mod feeds;
mod health;
mod hearing;
pub mod io;
mod membership;
pub mod node;
mod pending_acks;
mod person_budget;
mod person_reads;
mod primary;
mod process_reports;
mod relay;
mod repair;
mod replica_progress;
mod replication_receiver;
mod replication_sender;
mod reports;
mod retention;
mod serving;
mod sessions;
pub mod share;
mod stability;
mod status;
#[cfg(any(test, feature = "testing"))]
#[doc(hidden)]
pub mod testing;
mod transitions;
mod waiting_requests;
