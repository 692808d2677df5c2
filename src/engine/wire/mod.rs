//! The messages between processes, beside those of [the client protocol](gaggle_protocol::wire), whose rules they follow.
//!
//! The tests in `golden` pin the bytes of both.

pub mod files;
pub mod peer;
pub mod repair;
pub(crate) mod v1_entry;

#[cfg(test)]
mod golden;

pub(crate) use gaggle_protocol::wire::v1;
pub use gaggle_protocol::wire::{
    ALPN_CLIENT, ALPN_PEER, VERSION, VERSION_OLDEST, Versions, client, frame, health, heartbeat, report,
};
pub use gaggle_protocol::wire::{TAGGED_SINCE, events, multiplex};
