//! Noticing wrong clocks, and correcting their dates.

pub(crate) mod clock_correction;
pub(crate) mod clock_error;
