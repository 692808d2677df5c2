//! Decides when an app's write is sent, so that it cannot undo what its user did later.
//!
//! The primary decides from its data whether a write may have been overtaken. The gateway adds what only it knows: when the
//! user can have acted, and whether the app still waits.
//!
//! | the request | before its first attempt | if the primary returns it |
//! |---|---|---|
//! | can undo nothing | | it is sent again |
//! | was read promptly, and its app waits | | it is sent again, and is then the last to be acknowledged |
//! | was read late, and its app waits | the host catches up | it fails if a later act conflicts |
//! | was abandoned | the host catches up | it is dropped |
//!
//! To catch up, the gateway asks every host what it holds. If one does not respond in time, the write takes effect at the time
//! when its user acted, and so loses to whatever later act a merge brings.
//!
//! [`Attempts`] makes these decisions without I/O, for the gateway and for the simulator.

use std::time::Duration;

use gaggle_base::error::Reason;
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::wire::client::{ActTerms, Attempt};

/// How a request relates to its user's other acts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Timing {
    /// It can undo none of them, as with a new post or an upload.
    Independent,
    /// The gateway read it when it arrived, on an open connection.
    Prompt,
    /// It lay unread, or arrived on a closed connection, so later acts may exist.
    Late,
}

/// The attempts of one write.
#[derive(Debug, Clone, Copy)]
pub struct Attempts {
    timing: Timing,
    /// The timing of the request's first write.
    first_timing: Timing,
    attempt: Attempt,
    /// Whether a later act on the same thing rejects the next attempt.
    is_conditional: bool,
    /// How far the next attempt may be displaced.
    tolerance: Duration,
    /// How long a late request whose app still waits may wait for the other hosts, however young it is.
    late_wait_min: Duration,
}

impl Attempts {
    /// The state before the first attempt.
    pub fn new(timing: Timing) -> Self {
        let is_conditional = timing != Timing::Independent;
        let tolerance = limits::ACT_DISPLACEMENT_MAX;
        let late_wait_min = Duration::ZERO;
        Self { timing, first_timing: timing, attempt: Attempt::First, is_conditional, tolerance, late_wait_min }
    }

    /// The same for a write whose timestamp is its place in timelines. Apps that poll by id would miss it if it were
    /// backdated, so even a young request gives slow hosts time to respond.
    pub(crate) fn of_timeline_item(timing: Timing) -> Self {
        Self { late_wait_min: limits::LATE_ACT_WAIT / 2, ..Self::new(timing) }
    }

    /// The same for a further write of a request, which must not stop halfway.
    pub(crate) fn of_further_write(first_timing: Timing) -> Self {
        Self { first_timing, ..Self::new(Timing::Independent) }
    }

    /// The longest that a request of this age waits for its host to receive the acts of other hosts. Links recover from a short
    /// outage quickly, so a young request waits less.
    pub fn catch_up_wait(&self, age: Duration, is_waiting: impl FnOnce() -> bool) -> Duration {
        match (self.timing, is_waiting()) {
            (Timing::Independent, _) | (Timing::Prompt, true) => Duration::ZERO,
            (Timing::Late, true) => age.clamp(self.late_wait_min, limits::LATE_ACT_WAIT),
            // Its retry may be queued behind it.
            (Timing::Prompt, false) => age.min(limits::ACK_WAIT),
            (Timing::Late, false) => (age * 4).min(limits::ABANDONED_ACT_WAIT),
        }
    }

    /// The terms of the next attempt of a request of this age.
    pub fn terms(&self, now: Wall, age: Duration, is_waiting: impl FnOnce() -> bool) -> ActTerms {
        let is_waiting = is_waiting();
        let is_late = self.first_timing == Timing::Late || (self.first_timing == Timing::Prompt && !is_waiting);
        let acted_at = Wall(now.0.saturating_sub(micros(age)));

        let attempt = if is_waiting { self.attempt } else { Attempt::Recovery };
        let mut terms = ActTerms::new(Some(Wall(now.0.saturating_add(micros(self.tolerance)))), attempt);
        terms.sent_at = Some(now);
        terms.acted_at = self.is_conditional.then_some(acted_at);
        terms.effect_at = is_late.then_some(acted_at);
        terms
    }

    /// The primary has returned an attempt after the time `took`. Returns whether to make another.
    pub fn on_returned(&mut self, reason: Reason, took: Duration, is_waiting: impl FnOnce() -> bool) -> bool {
        let is_overtaken = reason == Reason::Overtaken;
        // The session may have sent it to another host before.
        self.attempt = Attempt::Resend;
        self.is_conditional &= !is_overtaken;
        self.tolerance = self.tolerance.max(took).saturating_mul(2);
        match self.timing {
            Timing::Independent => true,
            // Clocks differ, so the other act may well be the earlier one.
            Timing::Prompt => is_waiting(),
            Timing::Late => !is_overtaken && is_waiting(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_waiting_app_gets_an_error_only_for_a_late_request_that_conflicts() {
        for (timing, is_waiting, expected) in [
            (Timing::Independent, true, [true, true]),
            (Timing::Independent, false, [true, true]),
            (Timing::Prompt, true, [true, true]),
            (Timing::Prompt, false, [false, false]),
            (Timing::Late, true, [true, false]),
            (Timing::Late, false, [false, false]),
        ] {
            let is_sent_again = |reason| Attempts::new(timing).on_returned(reason, SECOND, || is_waiting);
            assert_eq!(
                [Reason::LeaseExpired, Reason::Overtaken].map(is_sent_again),
                expected,
                "{timing:?} {is_waiting}"
            );
        }
    }

    #[test]
    fn only_a_late_timeline_item_waits_longer_than_its_age() {
        let ages = [SECOND / 2, 2 * SECOND, 60 * SECOND];
        let waits = |attempts: Attempts| ages.map(|age| attempts.catch_up_wait(age, || true));
        assert_eq!(waits(Attempts::new(Timing::Late)), [SECOND / 2, 2 * SECOND, limits::LATE_ACT_WAIT]);
        assert_eq!(
            waits(Attempts::of_timeline_item(Timing::Late)),
            [SECOND * 3 / 2, 2 * SECOND, limits::LATE_ACT_WAIT]
        );
        assert_eq!(waits(Attempts::of_timeline_item(Timing::Prompt)), [Duration::ZERO; 3]);
    }

    #[test]
    fn a_second_attempt_allows_for_the_delay_of_the_first() {
        let mut attempts = Attempts::new(Timing::Prompt);
        assert_eq!(attempts.catch_up_wait(SECOND, || true), Duration::ZERO);
        attempts.on_returned(Reason::Overtaken, 3 * SECOND, || true);
        let terms = attempts.terms(Wall(0), SECOND, || true);
        assert_eq!((terms.not_after, terms.acted_at, terms.attempt), (Some(Wall(6_000_000)), None, Attempt::Resend));
    }
}
