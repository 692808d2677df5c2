//! The failure of a background job.

use gaggle_base::time::Wall;
use std::fmt::Display;

/// Why an attempt failed that is worth repeating.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retry {
    pub(crate) error: String,
    /// The next attempt is not before this time, whatever the backoff.
    pub(crate) not_before: Wall,
}

impl Retry {
    pub(crate) fn of(error: impl Display) -> Self {
        Self { error: error.to_string(), not_before: Wall(0) }
    }
}
