//! Bounds this machine's wall clock by the clocks of the other hosts.
//!
//! Timestamps never decrease, so a single one that is ten years ahead pushes all later ones ahead too, and their dates
//! then need a correction. To prevent that:
//!
//! - A host that knows two or more other clocks overrides its own if a majority contradicts it.
//! - A host that knows at most one trusts its own, unless that is far ahead of the other clock and of all entries.
//! - The only host of a cluster always trusts its clock, because nothing could ever confirm it.
//!
//! Other clocks are stored as offsets from the boot clock, which cannot be set, and the local clock is checked against
//! them at every reading. Setting it, rightly or wrongly, is therefore noticed at once, even while peers are silent.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::mesh::io::{Output, Outputs};
use crate::wire::heartbeat::HostView;
use gaggle_base::id::HostId;
use gaggle_base::limits;
use gaggle_base::time::{ClockBounds, Hlc, Instant, Now, Wall, micros};

/// Changes below this many microseconds are attributed to network jitter, and do not update the bounds.
const JITTER: u64 = 1_000_000;
/// A delayed heartbeat makes its sender's clock seem behind, so a step back is accepted only if it lasts this long.
const LATE_MAX: Duration = Duration::from_secs(5);

/// Another host's wall clock, as an offset in microseconds from the local boot clock.
#[derive(Debug, Clone, Copy)]
struct PeerClock {
    ahead: i64,
    /// Since when heartbeats have shown a smaller offset.
    behind: Option<Instant>,
}

impl PeerClock {
    fn observe(&mut self, now: Now, ahead: i64) {
        if ahead.saturating_add_unsigned(JITTER) >= self.ahead {
            *self = Self { ahead: ahead.max(self.ahead), behind: None };
        } else if now.boot.since(*self.behind.get_or_insert(now.boot)) > LATE_MAX {
            *self = Self { ahead, behind: None };
        }
    }
}

/// What is known of the other hosts' clocks.
#[derive(Debug, Default)]
pub(crate) struct ClockError {
    /// The time of the newest known entry, as an offset from the boot clock.
    newest: Option<i64>,
    /// The number of hosts in the cluster.
    hosts: usize,
    others: BTreeMap<HostId, PeerClock>,
    bounds: ClockBounds,
    /// The clock error that was last logged.
    logged: i64,
}

impl ClockError {
    /// Starts with no peer clocks. `newest` is the timestamp of the store's newest entry.
    pub(crate) fn new(now: Now, newest: Hlc, hosts: usize) -> Self {
        let mut new = Self { hosts, ..Self::default() };
        new.on_newest(now, newest);
        new
    }

    fn on_newest(&mut self, now: Now, newest: Hlc) {
        let known = Some(newest.wall()).filter(|wall| self.hosts != 1 && *wall > Wall(0)).map(|wall| now.ahead(wall));
        self.newest = self.newest.max(known);
        self.bounds = self.find_bounds();
    }

    /// Passes the bounds to the store when this process becomes the primary.
    pub(crate) fn on_epoch_taken(&mut self, now: Now, newest: Hlc, out: &mut Outputs) {
        self.on_newest(now, newest);
        out.push(Output::BoundClock(self.bounds));
    }

    fn find_bounds(&self) -> ClockBounds {
        let mut others: Vec<i64> = self.others.values().map(|peer| peer.ahead).collect();
        others.sort_unstable();

        // These are the medians. A clock outside them is contradicted by more than half of the known clocks.
        if let Some(low) = others.len().checked_sub(2).map(|others| others / 2) {
            return ClockBounds { low: others[low], high: others[others.len() - 1 - low], ..ClockBounds::default() };
        }

        // With at most one other clock, only a leap beyond it and beyond all entries counts as an error.
        let Some(newest) = self.newest else { return ClockBounds::default() };
        let high = others.into_iter().fold(newest, i64::max);
        ClockBounds { high, tolerance: limits::CLOCK_LEAP_MAX, ..ClockBounds::default() }
    }

    /// Records the clock in another host's record, and emits the bounds if they have changed.
    pub(crate) fn on_view(&mut self, now: Now, view: &HostView, out: &mut Outputs) {
        // The last record of a host that is down is old.
        if !view.up {
            return;
        }

        let ahead = now.ahead(view.record.wall);
        self.others.entry(view.record.host).or_insert(PeerClock { ahead, behind: None }).observe(now, ahead);

        let bounds = self.find_bounds();
        let is_near = |one: i64, other: i64| one.abs_diff(other) < JITTER;
        let is_same = is_near(bounds.low, self.bounds.low) && is_near(bounds.high, self.bounds.high);
        if !is_same || bounds.tolerance != self.bounds.tolerance {
            self.bounds = bounds;
            out.push(Output::BoundClock(bounds));
        }

        let error = self.bounds.error(now);
        if error.abs_diff(self.logged) > micros(limits::CLOCK_ERROR_MAX) {
            tracing::warn!(ahead_s = error / 1_000_000, "this machine's clock differs from most hosts");
            self.logged = error;
        }
    }

    /// The time, if more than half of the cluster's hosts are known to agree on it.
    pub(crate) fn agreed_time(&self, now: Now) -> Option<Wall> {
        let time = self.wall(now);
        let clocks = self.others.values().map(|peer| peer.ahead).chain([now.ahead(now.wall)]);
        let agreeing = clocks.filter(|clock| clock.abs_diff(now.ahead(time)) <= micros(limits::CLOCK_ERROR_MAX));
        (agreeing.count() * 2 > self.hosts).then_some(time)
    }

    /// The local wall time, corrected if it is too far outside the bounds.
    pub(crate) fn wall(&self, now: Now) -> Wall {
        self.bounds.wall(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mesh::testing::{at, record};
    use crate::wire::heartbeat::HostRecord;

    const HOUR: i64 = 3_600 * 1_000_000;
    /// Some fifty-seven years after 1970.
    const START: u64 = 1_800_000_000_000;

    /// The liveness of another host in a view.
    #[derive(PartialEq, Eq)]
    enum Liveness {
        Up,
        Down,
    }

    /// A host, and by how much its clock is ahead.
    #[derive(Default)]
    struct Host {
        clock: ClockError,
        hosts: usize,
        emitted: ClockBounds,
        ahead: i64,
        /// Milliseconds since `START`.
        ms: u64,
    }

    impl Host {
        fn right(&self) -> Now {
            at(START + self.ms)
        }

        fn now(&self) -> Now {
            Now { wall: self.right().wall.less(-self.ahead), ..self.right() }
        }

        /// Becomes the primary of a store whose newest entry is `off` microseconds old.
        fn begin(&mut self, off: i64) {
            let newest = Hlc::at(self.right().wall.less(off));
            self.clock = ClockError::new(self.now(), newest, self.hosts);
            let mut out = Outputs::new();
            self.clock.on_epoch_taken(self.now(), newest, &mut out);
            let [Output::BoundClock(bounds)] = out[..] else { panic!("{out:?}") };
            self.emitted = bounds;
        }

        /// Receives views of other hosts whose clocks have these errors.
        fn observe(&mut self, others: &[i64]) {
            others.iter().zip(["b", "c", "d", "e"]).for_each(|(ahead, name)| self.take(name, *ahead, Liveness::Up));
        }

        fn take(&mut self, name: &str, ahead: i64, liveness: Liveness) {
            let wall = self.right().wall.less(-ahead);
            let record = HostRecord { wall, ..record(name.parse().unwrap(), None) };
            let mut out = Outputs::new();
            self.clock.on_view(self.now(), &HostView { record, up: liveness == Liveness::Up }, &mut out);
            for output in out {
                let Output::BoundClock(bounds) = output else { panic!("{output:?}") };
                assert_ne!(self.emitted, bounds, "bounds are emitted once");
                self.emitted = bounds;
            }
        }

        /// The error of the time with which this host would date a post.
        fn dates(&self) -> i64 {
            let right = self.right().wall;
            let dated = self.emitted.wall(self.now());
            assert_eq!(dated, self.clock.wall(self.now()));
            i64::try_from(dated.0).unwrap() - i64::try_from(right.0).unwrap()
        }
    }

    #[test]
    fn a_clock_is_trusted_unless_most_hosts_contradict_it() {
        let dates = |ahead: i64, others: &[i64]| {
            let mut host = Host { ahead, ..Host::default() };
            host.observe(others);
            host.dates()
        };
        let minute = i64::try_from(micros(limits::CLOCK_ERROR_MAX)).unwrap();
        assert_eq!(dates(HOUR, &[]), HOUR, "it is alone");
        assert_eq!(dates(HOUR, &[0]), HOUR, "one of two is wrong");
        assert_eq!(dates(0, &[0, HOUR]), 0, "the other one is wrong");
        assert_eq!(dates(0, &[HOUR, HOUR + 5]), HOUR, "this clock is behind");
        assert_eq!(dates(0, &[-3, 0, -HOUR, HOUR]), 0);
        assert_eq!(dates(0, &[-HOUR, -HOUR, 0]), 0, "two against two");
        assert_eq!(dates(0, &[-HOUR, -HOUR, -HOUR, 0]), -HOUR, "this clock is ahead");
        assert_eq!(dates(0, &[minute, minute]), 0, "it is a little wrong");
    }

    #[test]
    fn a_time_is_agreed_only_by_more_than_half_of_the_cluster() {
        let is_agreed = |hosts, ahead, others: &[i64]| {
            let mut host = Host { hosts, ahead, ..Host::default() };
            host.begin(0);
            host.observe(others);
            host.clock.agreed_time(host.now()).inspect(|time| assert_eq!(*time, host.right().wall)).is_some()
        };
        assert!(is_agreed(1, 0, &[]) && is_agreed(3, 0, &[0]) && is_agreed(3, -HOUR, &[0, 0]));
        assert!(!is_agreed(3, -HOUR, &[]) && !is_agreed(2, -HOUR, &[0]) && !is_agreed(4, 0, &[0]));
    }

    #[test]
    fn a_clock_change_is_checked_even_while_peers_are_silent() {
        let mut host = Host { ahead: -5 * HOUR, ..Host::default() };
        host.observe(&[0, 0]);
        for ahead in [-5 * HOUR, 0, 3 * HOUR, 0] {
            host.ahead = ahead;
            assert_eq!(host.dates(), 0, "{ahead}");
        }
        ["b", "c"].iter().for_each(|name| host.take(name, HOUR, Liveness::Down));
        assert_eq!(host.dates(), 0, "what is said of a host that is down is old");
    }

    /// One entry dated 2067 would push all later timestamps to that year, on every host.
    #[test]
    fn an_isolated_host_distrusts_a_clock_far_ahead_of_all_entries() {
        let day = 24 * HOUR;
        let off = 3 * HOUR;
        let dates = |ahead: i64, off: i64, others: &[i64]| {
            let mut host = Host { ahead, ..Host::default() };
            host.begin(off);
            host.observe(others);
            host.dates()
        };
        assert_eq!(dates(41 * 365 * day, off, &[]), -off, "it continues from the newest entry");
        assert_eq!(dates(30 * day, off, &[]), -off);
        assert_eq!(dates(10 * day, off, &[]), 10 * day, "all may have been off for so long");
        assert_eq!(
            dates(-56 * 365 * day, off, &[]),
            -56 * 365 * day,
            "no clock goes back: an entry is above all others"
        );
        assert_eq!(dates(41 * 365 * day, off, &[0]), 0, "another one contradicts it");
        let long = 60 * day;
        assert_eq!(dates(0, long, &[]), -long, "all were off for two months, and this one is alone");
        assert_eq!(dates(0, long, &[-HOUR]), 0, "another one agrees");
        assert_eq!(dates(0, long, &[41 * 365 * day]), 0);
        assert_eq!(dates(41 * 365 * day, long, &[0, 0]), 0);
        let mut only = Host { hosts: 1, ..Host::default() };
        only.begin(long);
        assert_eq!(only.dates(), 0, "no peer could ever confirm it");
    }

    /// Heartbeats that were queued while this process was stopped carry old times.
    #[test]
    fn late_heartbeats_put_no_clock_back() {
        let mut host = Host::default();
        host.observe(&[0, 0]);
        for (ms, dates) in [(1_000, 0), (5_000, 0), (6_001, -HOUR)] {
            host.ms = ms;
            host.observe(&[-HOUR, -HOUR]);
            assert_eq!(host.dates(), dates, "{ms}");
        }
        host.observe(&[0, 0]);
        assert_eq!(host.dates(), 0);
    }

    #[test]
    fn clocks_that_were_all_wrong_are_set_right_one_after_the_other() {
        let behind = -2 * HOUR;
        let mut clocks = [behind; 3];
        let mut hosts = [Host::default(), Host::default(), Host::default()];
        for right in 0..=3 {
            for (place, host) in hosts.iter_mut().enumerate() {
                host.ahead = clocks[place];
                let others: Vec<i64> = (0..3).filter(|other| *other != place).map(|other| clocks[other]).collect();
                assert!((behind..=0).contains(&host.dates()), "{clocks:?}");
                host.observe(&others);
                assert_eq!(host.dates(), if right < 2 { behind } else { 0 }, "{clocks:?}");
            }
            clocks.iter_mut().take(right + 1).for_each(|clock| *clock = 0);
        }
    }
}
