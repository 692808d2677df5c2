//! The failure detector: suspects a peer whose heartbeat is overdue.
//!
//! A peer is trusted until [`Detector::suspect_at`], suspected from then on, and trusted again as soon as a message
//! from it arrives. A false suspicion costs milliseconds and never data, so the timeout can be short. On overloaded
//! machines, however, false suspicions cause elections and handshakes, which delay heartbeats even more. The timeout
//! therefore adapts to twice the worst recent delay.
//!
//! The idea comes from the eventually perfect detector of Chandra and Toueg (1996), which lengthens its timeout after
//! every mistake. Unlike theirs, this timeout has an upper limit (`SILENCE_MAX`) and shrinks again (the remembered
//! delay halves after every `SILENCE_MEMORY`), so that failovers are fast again after an overload.

use std::time::Duration;

use gaggle_base::limits;
use gaggle_base::time::Instant;

/// Monitors the heartbeats of one process, or of whichever process is another host's relay.
#[derive(Debug, Clone)]
pub(crate) struct Detector {
    /// The boot id of the last heartbeat's sender. A boot id is drawn at random whenever a process starts.
    sender: Option<u64>,
    /// When the next heartbeat is expected.
    due: Instant,
    interval: Duration,
    /// The worst recent delay of a heartbeat.
    worst_delay: Duration,
    /// When `worst_delay` was last raised or halved.
    worst_delay_at: Instant,
    /// The delay that is always tolerated.
    tolerance_min: Duration,
    /// No silence is suspicious before this time.
    trusted_until: Instant,
}

impl Detector {
    /// Creates a detector that expects the first heartbeat within `interval`.
    pub(crate) fn new(now: Instant, interval: Duration, tolerance_min: Duration) -> Self {
        Self {
            sender: None,
            due: now + interval,
            interval,
            worst_delay: Duration::ZERO,
            worst_delay_at: now,
            tolerance_min,
            trusted_until: now,
        }
    }

    /// Tolerates any silence until a time.
    pub(crate) fn trust_until(&mut self, end: Instant) {
        self.trusted_until = end;
    }

    /// Whether the last heartbeat came from the process with this boot id.
    pub(crate) fn knows(&self, sender: u64) -> bool {
        self.sender == Some(sender)
    }

    /// Records a heartbeat from the process with boot id `sender`, which will send the next one after `interval`.
    pub(crate) fn on_heard(&mut self, now: Instant, sender: u64, interval: Duration) {
        // Learn only from ordinary delays. A new sender means a failover, and a long gap means a partition or a stop.
        let delay = self.lateness(now);
        if self.knows(sender) && delay < limits::SILENCE_MAX {
            self.learn_delay(now, delay);
        }

        self.sender = Some(sender);
        self.interval = interval;
        self.restart_timeout(now);
    }

    /// Remembers a delay if it is the worst, and slowly forgets earlier ones.
    fn learn_delay(&mut self, now: Instant, delay: Duration) {
        if now >= self.worst_delay_at + limits::SILENCE_MEMORY {
            self.worst_delay /= 2;
            self.worst_delay_at = now;
        }
        if delay >= self.worst_delay {
            self.worst_delay = delay;
            self.worst_delay_at = now;
        }
    }

    /// Restarts the timeout without recording a delay. Use this when another kind of message arrives, or after this
    /// process was paused: neither shows how punctual the heartbeats are.
    pub(crate) fn restart_timeout(&mut self, now: Instant) {
        self.due = now + self.interval;
    }

    /// How long the next heartbeat is overdue.
    pub(crate) fn lateness(&self, now: Instant) -> Duration {
        now.since(self.due)
    }

    /// When the peer becomes suspected, unless a message arrives first.
    pub(crate) fn suspect_at(&self) -> Instant {
        // Tolerate one lost heartbeat, even if the interval is long.
        let lost = if self.sender.is_some() { self.interval * 3 / 2 } else { Duration::ZERO };
        let tolerance = (self.worst_delay * 2).max(lost).clamp(self.tolerance_min, limits::SILENCE_MAX);
        self.trusted_until.max(self.due + tolerance)
    }

    /// Whether the peer is suspected of having failed.
    pub(crate) fn suspects(&self, now: Instant) -> bool {
        now >= self.suspect_at()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BEAT: Duration = Duration::from_millis(25);
    const LEAST: Duration = limits::HOST_TIMEOUT_MIN;

    /// Delivers heartbeats, each given as its delay and sender. Returns the delay that is tolerated afterwards.
    fn deliver(link: &mut Detector, now: &mut Instant, heartbeats: &[(Duration, u64)]) -> Duration {
        for (late, sender) in heartbeats {
            *now = link.due + *late;
            link.on_heard(*now, *sender, BEAT);
        }
        link.suspect_at().since(link.due)
    }

    #[test]
    fn a_late_heartbeat_lengthens_the_timeout_for_a_while() {
        let mut now = Instant::from_micros(0);
        let mut link = Detector::new(now, BEAT, LEAST);
        let on_time = (Duration::ZERO, 1);
        assert_eq!(deliver(&mut link, &mut now, &[on_time; 100]), LEAST);
        assert_eq!(deliver(&mut link, &mut now, &[(LEAST * 3, 1)]), LEAST * 6);
        let over = now + limits::SILENCE_MEMORY;
        while now < over + limits::SILENCE_MEMORY / 2 {
            let tolerance = deliver(&mut link, &mut now, &[on_time]);
            assert_eq!(tolerance, LEAST * if now < over { 6 } else { 3 });
        }
    }

    #[test]
    fn one_lost_heartbeat_of_an_idle_host_is_tolerated() {
        let now = Instant::from_micros(0);
        let rare = limits::HEARTBEAT;
        let mut link = Detector::new(now, rare, LEAST);
        link.on_heard(now, 1, rare);
        assert_eq!([2, 3].map(|beats| link.suspects(now + rare * beats)), [false, true]);
    }

    #[test]
    fn failovers_and_long_gaps_do_not_lengthen_the_timeout() {
        let mut now = Instant::from_micros(0);
        let mut link = Detector::new(now, BEAT, LEAST);
        for heartbeat in [(Duration::ZERO, 1), (LEAST * 3, 2), (limits::SILENCE_MAX, 2), (Duration::ZERO, 2)] {
            assert_eq!(deliver(&mut link, &mut now, &[heartbeat]), LEAST);
        }
    }
}
