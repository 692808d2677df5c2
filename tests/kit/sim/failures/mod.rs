//! The faults that damage or lose a host's data, or move its clock.

pub(super) mod clock_leaps;
pub(super) mod damage;
pub(super) mod drains;
#[cfg(test)]
pub(super) mod host_loss;
pub(super) mod losses;
pub(super) mod rollbacks;
