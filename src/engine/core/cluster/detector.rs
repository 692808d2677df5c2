//! The detector of failures: who is silent for too long is taken for dead.
//!
//! A wrong suspicion costs milliseconds, never data, so the bound may be tight. But where machines have too much to do,
//! wrong suspicions make more work: elections, handshakes, and then more silence. So it is remembered for a while how late
//! heartbeats came, and only twice as much is suspicious again (as in Chandra and Toueg 1996, where the patience grows with
//! each mistake).

use std::time::Duration;

use gaggle_base::limits;
use gaggle_base::time::Instant;

/// How one other process, or whoever speaks for another host, sounds.
#[derive(Debug, Clone)]
pub(crate) struct Detector {
    /// The boot id of who was heard last.
    speaker: Option<u64>,
    /// When the next heartbeat should come, and how often they do.
    due: Instant,
    interval: Duration,
    /// By how much one came too late at most, of late, and when that was.
    latest: (Duration, Instant),
    /// One may always come so much too late.
    least: Duration,
}

impl Detector {
    /// One that begins to listen.
    pub(crate) fn new(now: Instant, interval: Duration, least: Duration) -> Self {
        Self { speaker: None, due: now + interval, interval, latest: (Duration::ZERO, now), least }
    }

    /// Whether the process with this boot id was heard last.
    pub(crate) fn knows(&self, speaker: u64) -> bool {
        self.speaker == Some(speaker)
    }

    /// A heartbeat came from a process with this boot id, which sends the next one after `interval`.
    pub(crate) fn on_heard(&mut self, now: Instant, speaker: u64, interval: Duration) {
        let late = now.since(self.due);
        // Between two speakers there was a death, and who was away for long was cut off or stopped: that is no rhythm.
        if self.speaker.replace(speaker) == Some(speaker) && late < limits::SILENCE_MAX {
            if now >= self.latest.1 + limits::SILENCE_MEMORY {
                self.latest = (self.latest.0 / 2, now);
            }
            if late >= self.latest.0 {
                self.latest = (late, now);
            }
        }
        self.interval = interval;
        self.listen_anew(now);
    }

    /// Listens anew: something else than a heartbeat came, or the listener itself was away. That says nothing about the
    /// rhythm.
    pub(crate) fn listen_anew(&mut self, now: Instant) {
        self.due = now + self.interval;
    }

    /// How long ago a heartbeat should have come.
    pub(crate) fn lateness(&self, now: Instant) -> Duration {
        now.since(self.due)
    }

    /// When the silence becomes suspicious, if nothing is heard until then.
    pub(crate) fn suspect_at(&self) -> Instant {
        // However rare heartbeats are, one that is lost is no death.
        let lost = if self.speaker.is_some() { self.interval * 3 / 2 } else { Duration::ZERO };
        self.due + (self.latest.0 * 2).max(lost).clamp(self.least, limits::SILENCE_MAX)
    }

    /// Whether the silence is suspicious.
    pub(crate) fn suspects(&self, now: Instant) -> bool {
        now >= self.suspect_at()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BEAT: Duration = Duration::from_millis(25);
    const LEAST: Duration = limits::HOST_TIMEOUT_MIN;

    /// Hears heartbeats that come so much too late, each with its speaker. Returns how late the next one may come.
    fn hear(link: &mut Detector, now: &mut Instant, heartbeats: &[(Duration, u64)]) -> Duration {
        for (late, speaker) in heartbeats {
            *now = link.due + *late;
            link.on_heard(*now, *speaker, BEAT);
        }
        link.suspect_at().since(link.due)
    }

    #[test]
    fn a_lateness_that_was_no_death_is_remembered_for_a_while() {
        let mut now = Instant::from_micros(0);
        let mut link = Detector::new(now, BEAT, LEAST);
        let on_time = (Duration::ZERO, 1);
        assert_eq!(hear(&mut link, &mut now, &[on_time; 100]), LEAST);
        assert_eq!(hear(&mut link, &mut now, &[(LEAST * 3, 1)]), LEAST * 6);
        let over = now + limits::SILENCE_MEMORY;
        while now < over + limits::SILENCE_MEMORY / 2 {
            let patience = hear(&mut link, &mut now, &[on_time]);
            assert_eq!(patience, LEAST * if now < over { 6 } else { 3 });
        }
    }

    #[test]
    fn one_lost_heartbeat_of_an_idle_host_is_no_death() {
        let (now, rare) = (Instant::from_micros(0), limits::HEARTBEAT);
        let mut link = Detector::new(now, rare, LEAST);
        link.on_heard(now, 1, rare);
        assert_eq!([2, 3].map(|beats| link.suspects(now + rare * beats)), [false, true]);
    }

    #[test]
    fn deaths_and_long_absences_are_no_rhythm() {
        let mut now = Instant::from_micros(0);
        let mut link = Detector::new(now, BEAT, LEAST);
        for heartbeat in [(Duration::ZERO, 1), (LEAST * 3, 2), (limits::SILENCE_MAX, 2), (Duration::ZERO, 2)] {
            assert_eq!(hear(&mut link, &mut now, &[heartbeat]), LEAST);
        }
    }
}
