//! Whom a request is counted for. Keys cost nothing, so a limit for each key would be none.

use std::net::IpAddr;

use gaggle_base::id::UserId;

/// Who may have only so many reads, writes and feeds at a primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Share {
    /// A person, with all devices.
    Person(UserId),
    /// The operators, or one key that they name: a front door has its own budgets for people.
    Key(UserId),
    /// All keys without a name that come from one address.
    Address(IpAddr),
}
