//! Detects a wrong wall clock, and corrects the dates that it has produced.

pub(crate) mod clock_correction;
pub(crate) mod clock_error;
