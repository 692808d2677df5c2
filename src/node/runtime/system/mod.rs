//! What the runtime needs of the operating system: processes, clocks, cores and the times of files.

pub(super) mod clock;
pub mod cores;
pub(super) mod exec;
pub(super) mod file_times;
pub(super) mod lifeline;
pub(super) mod pids;
