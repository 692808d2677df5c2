//! The `[failover]` table: how the floating address moves where a provider routes it.

use std::fmt;

use serde::Deserialize;

/// A `[failover]` table that has a command.
#[derive(Clone, PartialEq, Eq)]
pub struct Failover {
    /// A shell command that moves the floating address to the machine that runs it.
    pub command: String,
    /// A secret for the command's environment.
    pub token: Option<String>,
}

impl fmt::Debug for Failover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Failover").finish_non_exhaustive()
    }
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct RawFailover {
    command: Option<String>,
    token: Option<String>,
}

impl RawFailover {
    /// `None` without a command.
    pub(super) fn config(&self) -> Option<Failover> {
        let command = self.command.clone().filter(|command| !command.trim().is_empty())?;
        Some(Failover { command, token: self.token.clone().filter(|token| !token.is_empty()) })
    }
}
