//! Accepts TCP and TLS connections, also across a restart.

pub(crate) mod connection;
pub(crate) mod listener;
pub mod restart;
pub(crate) mod tls;
