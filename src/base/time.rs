//! Time as data. The core and the service read no clock; they get the time as an argument.
//!
//! [`Instant`] counts microseconds, because std's cannot be built from a number and the simulator's clock starts at
//! zero. [`Hlc`] is the hybrid logical clock of Kulkarni et al. (2014): wall-clock microseconds in the upper 52 bits
//! and a counter in the lower 12. Timestamps never decrease, and stay close to the time that users see.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::limits;

/// A day, without leap seconds.
pub const DAY: Duration = limits::DAY;

/// Whole microseconds. A duration of more than 584,000 years becomes the largest number.
pub fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

/// Monotonic time in microseconds since the start of the process or the simulation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Instant(u64);

impl Instant {
    /// From microseconds since the start.
    pub const fn from_micros(micros: u64) -> Self {
        Self(micros)
    }

    /// Microseconds since the start.
    pub const fn as_micros(self) -> u64 {
        self.0
    }

    /// The time since `earlier`, or zero if that is later.
    pub const fn since(self, earlier: Self) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }
}

impl std::ops::Add<Duration> for Instant {
    type Output = Self;
    fn add(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(micros(duration)))
    }
}

impl std::ops::Sub<Duration> for Instant {
    type Output = Self;
    fn sub(self, duration: Duration) -> Self {
        Self(self.0.saturating_sub(micros(duration)))
    }
}

/// The mean and deviation of a repeated measurement, estimated as TCP does for its round trips (Jacobson 1988, RFC
/// 6298). In whole microseconds, because floats could differ between machines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Estimate {
    mean_us: u64,
    deviation_us: u64,
}

impl Estimate {
    /// Starts with one measurement, or with an expected value.
    pub fn new(first: Duration) -> Self {
        let mean_us = bounded_micros(first);
        Self { mean_us, deviation_us: mean_us / 2 }
    }

    /// Adds a measurement.
    pub fn measure(&mut self, measured: Duration) {
        let measured_us = bounded_micros(measured);
        let error_us = measured_us.abs_diff(self.mean_us);
        self.deviation_us = (self.deviation_us * 3 + error_us) / 4;
        self.mean_us = (self.mean_us * 7 + measured_us) / 8;
    }

    /// Adds an upper bound. It counts only if it is below the mean, and can only make the deviation smaller.
    pub fn bound(&mut self, most: Duration) {
        let most_us = bounded_micros(most);
        if let Some(error_us) = self.mean_us.checked_sub(most_us) {
            self.deviation_us = (self.deviation_us * 3 + error_us.min(self.deviation_us)) / 4;
            self.mean_us = (self.mean_us * 7 + most_us) / 8;
        }
    }

    /// The mean plus this many deviations.
    pub fn above(self, deviations: u64) -> Duration {
        Duration::from_micros(self.mean_us.saturating_add(deviations.saturating_mul(self.deviation_us)))
    }
}

/// Far above any limit, and small enough that sums cannot overflow.
const MICROS_MAX: u64 = u32::MAX as u64;

fn bounded_micros(time: Duration) -> u64 {
    micros(time).min(MICROS_MAX)
}

/// Wall time in microseconds since the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Wall(pub u64);

impl Wall {
    /// Subtracts a number of microseconds, which may be negative.
    #[must_use]
    pub const fn less(self, micros: i64) -> Self {
        Self(self.0.saturating_add_signed(micros.saturating_neg()))
    }
}

/// All clocks. The runtime reads them once for each input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Now {
    /// The clock for timeouts. It excludes the time in which the process did not run.
    pub mono: Instant,
    /// The time since the machine started. It never pauses and cannot be set, so it reveals jumps of the wall clock.
    pub boot: Instant,
    /// The clock for timestamps.
    pub wall: Wall,
}

impl Now {
    /// The time until the wall clock reaches the next multiple of `interval`. If all processes of a host align their
    /// periodic work in this way, each wakes up only once per interval.
    pub fn until_beat(&self, interval: Duration) -> Duration {
        let interval = micros(interval).max(1);
        Duration::from_micros(interval - self.wall.0 % interval)
    }

    /// The offset of a wall time from [`Self::boot`], in microseconds.
    pub fn ahead(self, clock: Wall) -> i64 {
        let micros = |micros| i64::try_from(micros).unwrap_or(i64::MAX);
        micros(clock.0) - micros(self.boot.as_micros())
    }
}

/// The range in which most hosts expect this machine's wall clock, as offsets from [`Now::boot`] in microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockBounds {
    /// The lowest expected offset.
    pub low: i64,
    /// The highest expected offset.
    pub high: i64,
    /// How far a clock may be outside the range and still be trusted.
    pub tolerance: Duration,
}

impl Default for ClockBounds {
    /// Bounds that trust every clock.
    fn default() -> Self {
        Self { low: i64::MIN, high: i64::MAX, tolerance: limits::CLOCK_ERROR_MAX }
    }
}

impl ClockBounds {
    /// The machine's wall time if it is trusted, and otherwise the nearest time within the bounds.
    pub fn wall(self, now: Now) -> Wall {
        now.wall.less(self.error(now))
    }

    /// The microseconds by which the machine's clock is ahead of the bounds: negative if behind, and 0 if it is
    /// trusted.
    pub fn error(self, now: Now) -> i64 {
        let own = now.ahead(now.wall);
        let error = own.saturating_sub(own.clamp(self.low, self.high));
        if error.unsigned_abs() > micros(self.tolerance) { error } else { 0 }
    }
}

/// A hybrid logical clock: the first half of a timestamp.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Hlc(pub u64);

/// The bits of the counter below the microseconds.
const COUNTER_BITS: u32 = 12;

impl Hlc {
    /// Earlier than every timestamp.
    pub const ZERO: Self = Self(0);

    /// The earliest timestamp at this wall time.
    pub const fn at(wall: Wall) -> Self {
        Self(wall.0 << COUNTER_BITS)
    }

    /// The timestamp for a new entry: above this one, and not below the wall clock. It saturates, because a bad
    /// timestamp in a message must not crash the process.
    #[must_use]
    pub fn tick(self, wall: Wall) -> Self {
        Self(self.0.saturating_add(1)).max(Self::at(wall))
    }

    /// The time to show to users.
    pub const fn wall(self) -> Wall {
        Wall(self.0 >> COUNTER_BITS)
    }
}

impl fmt::Debug for Hlc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{}", self.wall().0, self.0 & ((1 << COUNTER_BITS) - 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_never_decrease_when_the_wall_clock_does() {
        let first = Hlc::ZERO.tick(Wall(1_000));
        let second = first.tick(Wall(10));
        assert!(second > first);
        assert_eq!(second.wall(), Wall(1_000));
        assert_eq!(second.tick(Wall(2_000)), Hlc::at(Wall(2_000)));
    }

    #[test]
    fn an_estimate_follows_measurements_and_bounds_only_lower_it() {
        let ms = Duration::from_millis;
        let mut trip = Estimate::new(ms(2));
        trip.bound(ms(500));
        assert_eq!(trip, Estimate::new(ms(2)), "a bound above the mean changes nothing");
        trip.measure(ms(200));
        assert!(trip.above(4) > ms(200), "one long measurement counts at once: {trip:?}");
        for _ in 0..50 {
            trip.measure(ms(200));
        }
        assert!(trip.above(4) > ms(195) && trip.above(4) < ms(210), "{trip:?}");
        for _ in 0..50 {
            let before = trip.above(4);
            trip.bound(ms(2));
            assert!(trip.above(4) <= before, "{trip:?}");
        }
        assert!(trip.above(4) < ms(10), "{trip:?}");
    }
}
