//! Measures packet loss and clock offsets from the heartbeats of other hosts' relays.
//!
//! Heartbeats are numbered and never resent, so gaps in the numbers show the loss. It is measured in windows of a few
//! seconds. A link becomes lossy, or recovers, only after two windows in a row, because a process that was paused for a
//! moment also misses heartbeats.

use std::collections::BTreeMap;

use crate::wire::report::HeardHost;
use gaggle_base::id::HostId;
use gaggle_base::limits;
use gaggle_base::time::{Instant, Now, Wall};

/// A larger jump in the numbers means an outage or a new sender, and restarts the window instead of counting as loss.
const GAP_MAX: u64 = 40;

/// The fewest heartbeats that a window spans. With fewer, a single lost one would weigh too much.
const WINDOW_MIN: u64 = 25;

/// The heartbeats from one host in one period.
#[derive(Debug, Clone, Copy)]
struct Window {
    since: Instant,
    /// The first heartbeat number of the window. `last` is the highest that has arrived.
    first: u64,
    last: u64,
    heard: u64,
    /// The sender's clock minus ours. Network delay lowers each sample, so the highest is the most accurate.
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

/// The measurements of the link from one host.
#[derive(Debug)]
struct Link {
    last: Instant,
    current: Window,
    /// The last two complete windows, newest first.
    before: [Option<Window>; 2],
    is_lossy: bool,
}

impl Link {
    fn on_heartbeat(&mut self, now: Now, number: u64, theirs: Option<Wall>) {
        if number > self.current.last.saturating_add(GAP_MAX) || number.saturating_add(GAP_MAX) < self.current.last {
            self.current = Window::new(now.mono, number);
        }
        self.current.last = self.current.last.max(number);
        self.current.heard += 1;
        self.last = now.mono;

        let micros = |wall: Wall| i64::try_from(wall.0).unwrap_or(i64::MAX);
        let ahead = theirs.map(|theirs| micros(theirs).saturating_sub(micros(now.wall)));
        self.current.clock_us = ahead.map_or(self.current.clock_us, |ahead| ahead.max(self.current.clock_us));

        if now.mono.since(self.current.since) >= limits::HEARING_WINDOW && self.current.sent() >= WINDOW_MIN {
            self.before = [Some(self.current), self.before[0]];
            self.current = Window::new(now.mono, self.current.last + 1);
            self.update_lossy();
        }
    }

    fn update_lossy(&mut self) {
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
        let clock_us = last.clock_us.max(self.current.clock_us);
        Some(HeardHost { host, clock_us: if clock_us == i64::MIN { 0 } else { clock_us }, lost_percent })
    }
}

/// The measurements of this relay's links from all other hosts.
#[derive(Debug, Default)]
pub(crate) struct LinkQuality(BTreeMap<HostId, Link>);

impl LinkQuality {
    /// Records a heartbeat or pulse from a host's relay. `theirs` is the sender's wall time, if it was included.
    pub(crate) fn on_heartbeat(&mut self, now: Now, host: HostId, number: u64, theirs: Option<Wall>) {
        let new =
            || Link { last: now.mono, current: Window::new(now.mono, number), before: [None; 2], is_lossy: false };
        self.0.entry(host).or_insert_with(new).on_heartbeat(now, number, theirs);
    }

    /// The measurements of the hosts that have sent heartbeats recently.
    pub(crate) fn report(&mut self, now: Instant) -> Vec<HeardHost> {
        self.0.retain(|_, heard| now.since(heard.last) <= limits::HEARING_WINDOW * 2);
        self.0.iter().filter_map(|(host, heard)| heard.report(*host)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mesh::testing::at;

    /// Receives ten seconds of heartbeats, except the lost ones, from a host whose clock is `ahead` by that many
    /// microseconds.
    fn receive(
        link_quality: &mut LinkQuality,
        begin: u64,
        ahead: i64,
        is_lost: impl Fn(u64) -> bool,
    ) -> Option<HeardHost> {
        for number in (begin..begin + 400).filter(|number| !is_lost(*number)) {
            let sent = number * 25;
            // Every second heartbeat is delayed by 300 ms.
            let theirs = Wall(u64::try_from(i64::try_from(sent * 1_000).unwrap() + ahead).unwrap());
            link_quality.on_heartbeat(at(sent + number % 2 * 300), "b".parse().unwrap(), number, Some(theirs));
        }
        link_quality.report(at((begin + 400) * 25).mono).first().copied()
    }

    #[test]
    fn only_sustained_loss_is_reported() {
        let lost = |found: Option<HeardHost>| found.unwrap().lost_percent;
        let mut link_quality = LinkQuality::default();
        assert_eq!(lost(receive(&mut link_quality, 1_000, 0, |_| false)), 0);
        assert_eq!(
            lost(receive(&mut link_quality, 1_400, 0, |number| (1_500..1_530).contains(&number))),
            0,
            "for a moment"
        );
        let third = lost(receive(&mut link_quality, 1_800, 0, |number| number % 3 == 0));
        assert!((30..=36).contains(&third), "{third}");
        assert_eq!(lost(receive(&mut link_quality, 2_200, 0, |_| false)), 0);
        assert_eq!(lost(receive(&mut link_quality, 5, 0, |_| false)), 0, "another relay begins to count");
    }

    #[test]
    fn the_clock_offset_ignores_delayed_heartbeats() {
        let mut link_quality = LinkQuality::default();
        let day = 86_400_000_000;
        assert_eq!(receive(&mut link_quality, 1_000, 0, |_| false).unwrap().clock_us, 0);
        assert_eq!(receive(&mut link_quality, 1_400, day, |_| false).unwrap().clock_us, day);
        assert_eq!(receive(&mut link_quality, 1_800, -5_000_000, |_| false).unwrap().clock_us, -5_000_000);
        assert_eq!(link_quality.report(at(900_000).mono), [], "not heard any more");
    }
}
