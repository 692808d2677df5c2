//! Whose limits a request counts against. Keys are free to create, so a limit per key would limit nothing.

use std::net::IpAddr;

use gaggle_base::id::UserId;

/// The unit by which a primary limits concurrent reads, writes and streams.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Share {
    /// An account, with all its devices.
    Account(UserId),
    /// The operators' key, or a key that an operator acts for. Gateways apply their own limits per user.
    Key(UserId),
    /// All keys without an account that connect from one address.
    Address(IpAddr),
}
