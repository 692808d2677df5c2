//! Decides which gateway runs which background job, and when. Pure: times are arguments.
//!
//! | part | job |
//! |---|---|
//! | `social::jobs` | finds the jobs in the tables and the log |
//! | [`turns`] | the order of the gateways, and backoff |
//! | [`scheduler`] | what one gateway starts |
//! | `web::jobs` | runs it |
//!
//! No decision here is exclusive: both sides of a partition run a job. Its write has an id that derives from the task, so the
//! effects merge into one. A message to the outside is sent at least once.

mod scheduler;
#[cfg(test)]
mod simulation;
mod turns;

use std::fmt::Display;

use crate::time::Wall;

pub(crate) use crate::social::model::job::{Job, PushKey, PushPolicy, PushSubscription, ScheduledPost, Task};
pub(crate) use scheduler::{Batch, RUN_MAX, Scheduler, begin, fail};
pub(crate) use turns::{Backoff, Turns};

/// Why an attempt failed that is worth repeating.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Retry {
    pub(crate) error: String,
    /// The next attempt is not before this time, whatever the backoff.
    pub(crate) not_before: Wall,
}

impl Retry {
    pub(crate) fn of(error: impl Display) -> Self {
        Self { error: error.to_string(), not_before: Wall(0) }
    }
}
