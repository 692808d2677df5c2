//! The tasks that own the connections to clients and to other processes.

pub(super) mod clients;
pub(super) mod inbound;
pub(super) mod links;
pub(super) mod shared;
