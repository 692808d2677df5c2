//! The messages between processes, beside those of [the client protocol](gaggle_protocol::wire), whose rules they follow.
//!
//! The tests in `golden` pin the bytes of both.

pub mod files;
pub mod peer;
pub mod repair;

#[cfg(test)]
mod golden;

pub use gaggle_protocol::wire::{
    ALPN_CLIENT, ALPN_PEER, Retired, VERSION, VERSION_OLDEST, Versions, client, frame, health, heartbeat, report,
};
pub use gaggle_protocol::wire::{events, multiplex, previous};
