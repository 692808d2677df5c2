//! The steady clock, by which data expires.
//!
//! A machine that starts with its clock a year ahead must not erase today's posts as a year old. So expiry follows the
//! wall clock only as fast as time has really passed, and accepts a jump once the clock has kept to it for a day.

use std::time::Duration;

use crate::limits;
use crate::time::{Hlc, Instant, Now, Wall, micros};

/// A measured time may gain one part in so many, to catch up after the site was down.
const CATCH_UP: u32 = 10;

/// A measured time after `elapsed` has really passed. It follows the wall clock `now`, but never jumps or goes back.
pub fn advance(measured: Wall, elapsed: Duration, now: Wall) -> Wall {
    now.clamp(measured, Wall(measured.0.saturating_add(micros(elapsed + elapsed / CATCH_UP))))
}

/// A reading of the [`SteadyClock`]. By the default one, nothing has expired.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SteadyTime {
    wall: Wall,
    /// The latest time that has certainly come. It is never after the wall clock.
    pub measured: Wall,
    /// How long this process has seen the wall clock run without a jump.
    pub steady_for: Duration,
}

impl SteadyTime {
    /// The date before which things are at least so old.
    pub fn cutoff(self, age: Duration) -> Wall {
        // Whatever precedes the last jump has reached that age since then, even if the jump was wrong.
        let now = if self.steady_for >= age { self.wall } else { self.measured };
        Wall(now.0.saturating_sub(micros(age)))
    }
}

/// Compares the wall clock with the boot clock, which cannot be set.
#[derive(Debug)]
pub struct SteadyClock {
    /// When the wall clock last jumped, or this clock started.
    since: Instant,
    /// The wall clock's offset from the boot clock at that moment.
    ahead: i64,
    measured: Wall,
    read_at: Instant,
}

impl SteadyClock {
    /// Continues from a time that has certainly come.
    pub fn new(now: Now, measured: Wall) -> Self {
        Self { since: now.boot, ahead: now.ahead(now.wall), measured, read_at: now.boot }
    }

    /// The clock of a host that has saved no time. It starts at the store's newest entry, if there is one.
    pub fn from_newest_entry(now: Now, newest: Hlc) -> Self {
        Self::new(now, if newest == Hlc::ZERO { now.wall } else { newest.wall().min(now.wall) })
    }

    /// Advances the clock. A jump is noticed only if it lasts until the next call.
    pub fn read(&mut self, now: Now) -> SteadyTime {
        self.measured = advance(self.measured, now.boot.since(self.read_at), now.wall);
        self.read_at = now.boot;
        if now.ahead(now.wall).abs_diff(self.ahead) > micros(limits::TRIM_SKEW_MAX) {
            *self = Self::new(now, self.measured);
        }
        let steady_for = now.boot.since(self.since);
        if steady_for >= limits::TRIM_CLOCK_STEADY {
            self.measured = now.wall;
        }
        SteadyTime { wall: now.wall, measured: self.measured.min(now.wall), steady_for }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const YEAR: u64 = 525_600;

    fn minute(number: u64) -> Wall {
        Wall(micros(Duration::from_mins(number)))
    }

    fn now(boot: u64, wall: u64) -> Now {
        Now { boot: Instant::from_micros(minute(boot).0), wall: minute(wall), ..Now::default() }
    }

    #[test]
    fn a_measured_time_follows_the_wall_clock_only_as_fast_as_time_passes() {
        for (now, expected) in [(160, 160), (165, 165), (167, 166), (YEAR, 166), (1, 100)] {
            assert_eq!(advance(minute(100), Duration::from_hours(1), minute(now)), minute(expected), "{now}");
        }
    }

    #[test]
    fn a_jump_counts_once_it_has_lasted_for_a_day_or_for_the_age_in_question() {
        let mut clock = SteadyClock::new(now(0, YEAR), minute(100));
        let hour = Duration::from_hours(1);
        let mut after = |minutes| clock.read(now(minutes, YEAR + minutes));
        assert_eq!([after(50).cutoff(hour), after(60).cutoff(hour)], [minute(95), minute(YEAR)]);
        assert_eq!([after(1_430).measured, after(1_440).measured], [minute(1_673), minute(YEAR + 1_440)]);
        let corrected = clock.read(now(1_441, 1_541));
        assert_eq!((corrected.measured, corrected.steady_for), (minute(1_541), Duration::ZERO));
    }

    #[test]
    fn a_machine_that_is_off_for_an_hour_each_night_does_not_fall_behind() {
        let mut measured = minute(0);
        for day in 1..=30 {
            let mut clock = SteadyClock::new(now(0, day * 1_440 - 1_380), measured);
            measured = clock.read(now(1_380, day * 1_440)).measured;
        }
        assert_eq!(measured, minute(30 * 1_440));
    }
}
