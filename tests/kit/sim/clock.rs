//! A host's clocks, which run fast or slow and jump.

use gaggle_base::time::{Instant, Wall};

/// Wall time when a simulation begins.
const WALL_START: u64 = 1_700_000_000_000_000;
/// Parts per million.
const MILLION: i128 = 1_000_000;

/// The monotonic clock and the wall clock of one host, as functions of the simulator's true time.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Clocks {
    /// The true time when the rate changed last, and what the clocks had counted by then.
    since: (u64, u64),
    /// How much faster than true time both clocks run, in parts per million. It must be above -1,000,000.
    rate: i64,
    /// The offset of the wall clock, in microseconds. The monotonic clock never jumps.
    offset: i64,
}

impl Clocks {
    /// What the clocks have counted at a true time.
    fn counted(&self, clock: u64) -> u64 {
        let elapsed = clock.saturating_sub(self.since.0);
        if self.rate == 0 {
            // Most clocks do not drift, so this skips the division below.
            return self.since.1 + elapsed;
        }
        let elapsed = i128::from(elapsed);
        self.since.1 + u64::try_from(elapsed * (MILLION + i128::from(self.rate)) / MILLION).unwrap_or(0)
    }

    /// The inverse of [`Self::counted`]. It rounds up, so that a timer never fires early.
    fn when(&self, counted: u64) -> u64 {
        let elapsed = counted.saturating_sub(self.since.1);
        if self.rate == 0 {
            return self.since.0 + elapsed;
        }
        let elapsed = i128::from(elapsed);
        let rate = MILLION + i128::from(self.rate);
        self.since.0 + u64::try_from((elapsed * MILLION + rate - 1) / rate).unwrap_or(0)
    }

    pub(crate) fn mono(&self, clock: u64, offset: u64) -> Instant {
        Instant::from_micros(self.counted(clock) + offset)
    }

    /// The true time at which the monotonic clock reaches `mono`.
    pub(crate) fn when_mono(&self, mono: Instant, offset: u64) -> u64 {
        self.when(mono.as_micros().saturating_sub(offset))
    }

    pub(crate) fn wall(&self, clock: u64) -> Wall {
        Wall((WALL_START + self.counted(clock)).saturating_add_signed(self.offset))
    }

    /// Replaces the wall clock's offset. Any drift so far remains.
    pub(crate) fn jump(&mut self, offset: i64) {
        self.offset = offset;
    }

    /// Changes the rate of both clocks from the true time `clock` on.
    pub(crate) fn run_at(&mut self, rate: i64, clock: u64) {
        self.since = (clock, self.counted(clock));
        self.rate = rate;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_changes_never_move_a_clock_backwards() {
        let mut clocks = Clocks::default();
        assert_eq!(clocks.counted(1_000_000), 1_000_000);
        clocks.run_at(50_000, 1_000_000);
        assert_eq!(clocks.counted(2_000_000), 2_050_000);
        clocks.run_at(-50_000, 2_000_000);
        assert_eq!(clocks.counted(2_000_000), 2_050_000);
        assert_eq!(clocks.counted(3_000_000), 3_000_000);
    }

    #[test]
    fn a_timer_is_never_early() {
        for rate in [-50_000, -500, -1, 0, 1, 499, 50_000] {
            let mut clocks = Clocks::default();
            clocks.run_at(rate, 12_345);
            for counted in (12_345..2_000_000).step_by(7_919) {
                let at = clocks.when(counted);
                assert!(clocks.counted(at) >= counted, "{rate} {counted}");
                assert!(at == 12_345 || clocks.counted(at - 1) < counted, "{rate} {counted}");
            }
        }
    }
}
