//! How a host's relay hears those of other hosts: what is lost on the way, and what their clocks say.
//!
//! Heartbeats are numbered, and nobody repeats a lost one. Windows of some seconds are judged, two in a row, because a
//! process that did not run for a moment has lost heartbeats as well.

use std::collections::BTreeMap;

use crate::wire::report::HeardHost;
use gaggle_base::id::HostId;
use gaggle_base::limits;
use gaggle_base::time::{Instant, Now, Wall};

/// A longer gap is a silence, or another sender. Whether a host is down is not judged here.
const GAP_MAX: u64 = 40;

/// So many heartbeats make a window: of fewer, one that is lost would count too much.
const WINDOW_MIN: u64 = 25;

/// What was heard of one host since a certain time.
#[derive(Debug, Clone, Copy)]
struct Window {
    since: Instant,
    /// The first number that belongs here, and the highest that came.
    first: u64,
    last: u64,
    heard: u64,
    /// Their clock less ours. A packet that takes long makes it seem lower, so the highest is the best.
    clock_us: i64,
}

impl Window {
    fn new(now: Instant, first: u64) -> Self {
        Self { since: now, first, last: first, heard: 0, clock_us: i64::MIN }
    }

    fn sent(&self) -> u64 {
        self.last.saturating_sub(self.first).saturating_add(1)
    }

    fn lost_percent(&self) -> u8 {
        let sent = self.sent();
        u8::try_from(sent.saturating_sub(self.heard).saturating_mul(100) / sent).unwrap_or(100)
    }
}

#[derive(Debug)]
struct Heard {
    last: Instant,
    now: Window,
    /// The window before, and the one before that.
    before: [Option<Window>; 2],
    is_lossy: bool,
}

impl Heard {
    fn on_heartbeat(&mut self, now: Now, number: u64, theirs: Option<Wall>) {
        if number > self.now.last.saturating_add(GAP_MAX) || number.saturating_add(GAP_MAX) < self.now.last {
            self.now = Window::new(now.mono, number);
        }
        self.now.last = self.now.last.max(number);
        self.now.heard += 1;
        self.last = now.mono;
        let micros = |wall: Wall| i64::try_from(wall.0).unwrap_or(i64::MAX);
        let ahead = theirs.map(|theirs| micros(theirs).saturating_sub(micros(now.wall)));
        self.now.clock_us = ahead.map_or(self.now.clock_us, |ahead| ahead.max(self.now.clock_us));
        if now.mono.since(self.now.since) >= limits::HEARING_WINDOW && self.now.sent() >= WINDOW_MIN {
            self.before = [Some(self.now), self.before[0]];
            self.now = Window::new(now.mono, self.now.last + 1);
            self.judge();
        }
    }

    fn judge(&mut self) {
        let [Some(last), Some(before)] = self.before.map(|window| window.map(|window| window.lost_percent())) else {
            return;
        };
        self.is_lossy = if self.is_lossy {
            last.max(before) >= limits::LOSS_PERCENT / 2
        } else {
            last.min(before) >= limits::LOSS_PERCENT
        };
    }

    fn report(&self, host: HostId) -> Option<HeardHost> {
        let last = self.before[0]?;
        let lost_percent = if self.is_lossy { last.lost_percent().max(1) } else { 0 };
        let clock_us = last.clock_us.max(self.now.clock_us);
        Some(HeardHost { host, clock_us: if clock_us == i64::MIN { 0 } else { clock_us }, lost_percent })
    }
}

/// All other hosts, as this relay hears them.
#[derive(Debug, Default)]
pub(crate) struct Hearing(BTreeMap<HostId, Heard>);

impl Hearing {
    /// A heartbeat of that host's relay, with its number, and its clock unless there was no room for that.
    pub(crate) fn on_heartbeat(&mut self, now: Now, host: HostId, number: u64, theirs: Option<Wall>) {
        let new = || Heard { last: now.mono, now: Window::new(now.mono, number), before: [None; 2], is_lossy: false };
        self.0.entry(host).or_insert_with(new).on_heartbeat(now, number, theirs);
    }

    /// What is known of those that were heard lately.
    pub(crate) fn report(&mut self, now: Instant) -> Vec<HeardHost> {
        self.0.retain(|_, heard| now.since(heard.last) <= limits::HEARING_WINDOW * 2);
        self.0.iter().filter_map(|(host, heard)| heard.report(*host)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::testing::at;

    /// Hears a host whose clock is off for ten seconds, but not the heartbeats of these numbers.
    fn hear(hearing: &mut Hearing, begin: u64, ahead: i64, is_lost: impl Fn(u64) -> bool) -> Option<HeardHost> {
        for number in (begin..begin + 400).filter(|number| !is_lost(*number)) {
            let sent = number * 25;
            // Every other one is on its way for 300 ms.
            let theirs = Wall(u64::try_from(i64::try_from(sent * 1_000).unwrap() + ahead).unwrap());
            hearing.on_heartbeat(at(sent + number % 2 * 300), "b".parse().unwrap(), number, Some(theirs));
        }
        hearing.report(at((begin + 400) * 25).mono).first().copied()
    }

    #[test]
    fn lost_heartbeats_count_if_they_go_on() {
        let lost = |found: Option<HeardHost>| found.unwrap().lost_percent;
        let mut hearing = Hearing::default();
        assert_eq!(lost(hear(&mut hearing, 1_000, 0, |_| false)), 0);
        assert_eq!(lost(hear(&mut hearing, 1_400, 0, |number| (1_500..1_530).contains(&number))), 0, "for a moment");
        let third = lost(hear(&mut hearing, 1_800, 0, |number| number % 3 == 0));
        assert!((30..=36).contains(&third), "{third}");
        assert_eq!(lost(hear(&mut hearing, 2_200, 0, |_| false)), 0);
        assert_eq!(lost(hear(&mut hearing, 5, 0, |_| false)), 0, "another relay begins to count");
    }

    #[test]
    fn a_clock_is_compared_without_the_time_on_the_way() {
        let (mut hearing, day) = (Hearing::default(), 86_400_000_000);
        assert_eq!(hear(&mut hearing, 1_000, 0, |_| false).unwrap().clock_us, 0);
        assert_eq!(hear(&mut hearing, 1_400, day, |_| false).unwrap().clock_us, day);
        assert_eq!(hear(&mut hearing, 1_800, -5_000_000, |_| false).unwrap().clock_us, -5_000_000);
        assert_eq!(hearing.report(at(900_000).mono), [], "not heard any more");
    }
}
