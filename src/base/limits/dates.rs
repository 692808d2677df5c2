//! Wrong clocks, and jobs during a partition.

use std::time::Duration;

/// Dates are corrected if they are further ahead than this. Two clocks that are both accepted can differ by as much.
pub const DATE_LEAD_MAX: Duration = Duration::from_secs(120);
/// The newest corrections that apply. Entries under an older one show the time in their timestamp.
pub const CLOCK_CORRECTIONS_MAX: usize = 256;
/// The expired posts with corrected dates that one commit deletes.
pub const EXPIRED_AT_ONCE: usize = 2_048;
/// How long an irreversible job waits at a host that does not reach most hosts.
pub const ISOLATED_JOB_WAIT: Duration = Duration::from_secs(300);
