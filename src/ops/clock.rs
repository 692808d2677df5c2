//! This machine's clocks, for measurements and deadlines, and the text form of a timestamp.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use gaggle_base::time::{Hlc, Wall};

/// The monotonic clock.
#[expect(clippy::disallowed_methods, reason = "measures and waits in real time, outside the state machines")]
pub fn now() -> Instant {
    Instant::now()
}

/// The wall clock, as the time since the Unix epoch.
#[expect(clippy::disallowed_methods, reason = "this machine's clock is what the caller checks")]
pub(super) fn unix_time() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Formats a time as RFC 3339 in UTC, with microseconds.
pub fn rfc3339(wall: Wall) -> String {
    format!("{:.6}", timestamp(wall))
}

/// The inverse of [`rfc3339`], for times that a timestamp can hold.
pub(crate) fn parse_rfc3339(text: &str) -> Option<Wall> {
    let wall = Wall(text.parse::<jiff::Timestamp>().ok()?.as_microsecond().try_into().ok()?);
    (wall <= Hlc(u64::MAX).wall()).then_some(wall)
}

/// Converts a time for formatting. A time after the year 9999 comes from a broken clock, and is clamped.
pub fn timestamp(wall: Wall) -> jiff::Timestamp {
    i64::try_from(wall.0)
        .ok()
        .and_then(|micros| jiff::Timestamp::from_microsecond(micros).ok())
        .unwrap_or(jiff::Timestamp::MAX)
}
