//! Setting up, running and configuring hosts.

pub(crate) mod cert;
pub(crate) mod config;
pub(crate) mod drain;
pub(crate) mod host;
pub(crate) mod init;
pub(crate) mod keepalived;
pub(crate) mod node;
pub(crate) mod restart;
pub(crate) mod up;
