//! The failure of a background job.

use gaggle_base::time::Wall;
use gaggle_engine::jobs::ServiceFailure;
use std::fmt::Display;

/// Why an attempt failed that is worth repeating.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retry {
    pub(crate) error: String,
    /// The next attempt is not before this time, whatever the backoff.
    pub(crate) not_before: Wall,
    /// How the SMTP server has failed. Only the runner knows for how long the job has been tried.
    pub(crate) of_mail: Option<Box<ServiceFailure>>,
}

impl Retry {
    pub(crate) fn of(error: impl Display) -> Self {
        Self { error: error.to_string(), not_before: Wall(0), of_mail: None }
    }

    pub(crate) fn of_mail(failure: ServiceFailure) -> Self {
        let retry = Self::of(&failure.answer);
        Self { of_mail: Some(Box::new(failure)), ..retry }
    }
}
