//! How this host is, as its primary notices: its disk, its commits, what it has not got. It goes into the host's report, so
//! that every process of the cluster gives the same answer to `gaggle status`.
//!
//! An alarm that comes and goes is as bad as none. So each limit is lower for an alarm to end than to begin, and what may
//! happen for a moment on a busy machine must last before it counts.

use std::collections::VecDeque;
use std::time::Duration;

use crate::service::commit::WriteId;
use crate::wire::report::{DiskSpace, HeardHost, HostHealth};
use gaggle_base::id::{ProcessId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Instant, micros};

/// Commits of which the median counts.
const COMMITS: usize = 9;
/// With fewer, a single bad moment would count.
const COMMITS_MIN: usize = 3;

/// What was noticed.
#[derive(Debug)]
pub(crate) struct Monitor {
    disk_free: u64,
    disk: DiskSpace,
    /// A write found no room a moment ago.
    full_until: Option<Instant>,
    /// The last write that is at the store, and since when the store has finished none.
    busy: Option<(WriteId, Instant)>,
    /// Since when the probe of the disk is overdue.
    probe_late: Option<Instant>,
    /// When the last commits ended, and what they took.
    commits: VecDeque<(Instant, Duration)>,
    is_slow: bool,
    /// What there was, and how much, at a time when this host lacked nothing, or caught up with an earlier goal.
    goal: (VersionVector, u64),
    reached_at: Instant,
    missing: u64,
    /// How the relay hears other hosts, and when it said so.
    heard: (Instant, Vec<HeardHost>),
}

impl Monitor {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            disk_free: 0,
            disk: DiskSpace::Enough,
            full_until: None,
            busy: None,
            probe_late: None,
            commits: VecDeque::with_capacity(COMMITS),
            is_slow: false,
            goal: (VersionVector::new(), 0),
            reached_at: now,
            missing: 0,
            heard: (now, Vec::new()),
        }
    }

    /// The disk was looked at.
    pub(crate) fn on_disk(&mut self, free: u64, size: u64) {
        (self.disk_free, self.disk) = (free, disk_space(self.disk, free, size));
    }

    /// A write is on its way to the store.
    pub(crate) fn on_persist(&mut self, now: Instant, id: WriteId) {
        self.busy = Some((id, self.busy.map_or(now, |(_, since)| since)));
    }

    /// These writes came back. If they were stored, the disk took so long for it: what the machine did besides does not count.
    pub(crate) fn on_persisted(&mut self, now: Instant, writes: &[WriteId], sync: Option<Duration>) {
        self.busy = self.busy.filter(|(last, _)| !writes.contains(last)).map(|(last, _)| (last, now));
        // A slow host is sent much twice, and the second time writes nothing.
        if let Some(sync) = sync.filter(|sync| !sync.is_zero()) {
            if self.commits.len() == COMMITS {
                self.commits.pop_front();
            }
            self.commits.push_back((now, sync));
        }
    }

    pub(crate) fn on_probe_late(&mut self, now: Instant) {
        self.probe_late.get_or_insert(now);
    }

    pub(crate) fn on_probe_done(&mut self) {
        self.probe_late = None;
    }

    /// For how long the store has finished none of its writes, or the probe has been overdue.
    fn busy_for(&self, now: Instant) -> Duration {
        let since = self.busy.map(|(_, since)| since).into_iter().chain(self.probe_late).min();
        since.map_or(Duration::ZERO, |since| now.since(since))
    }

    /// Whether the store has been busy with one commit for so long that nobody should wait for it.
    pub(crate) fn has_hung(&self, now: Instant) -> bool {
        self.busy_for(now) > limits::COMMIT_PATIENCE
    }

    /// A write found no room.
    pub(crate) fn on_full(&mut self, now: Instant) {
        self.full_until = Some(now + limits::DISK_FULL_MEMORY);
    }

    /// Of what all hosts hold that are up, this one holds so much.
    pub(crate) fn on_entries(&mut self, now: Instant, held: (&VersionVector, u64), everything: (VersionVector, u64)) {
        let missing = everything.1.saturating_sub(held.1);
        self.goal = (self.goal.0.common(&everything.0), self.goal.1.min(everything.1));
        if held.0.covers(&self.goal.0) && held.1 >= self.goal.1 {
            (self.goal, self.reached_at) = (everything, now);
        }
        let is_late = now.since(self.reached_at) > limits::MISSING_PATIENCE;
        self.missing = if is_late { missing } else { 0 };
    }

    /// The relay tells how it hears other hosts.
    pub(crate) fn on_heard(&mut self, now: Instant, mut heard: Vec<HeardHost>) {
        heard.truncate(limits::HOSTS_MAX);
        self.heard = (now, heard);
    }

    /// What the report says.
    pub(crate) fn report(&mut self, now: Instant, drained: Vec<ProcessId>) -> HostHealth {
        self.full_until.take_if(|until| now >= *until);
        let commit = self.commit_time(now);
        let max = if self.is_slow { limits::COMMIT_SLOW / 2 } else { limits::COMMIT_SLOW };
        self.is_slow = commit >= max;
        let (heard_at, heard) = &self.heard;
        HostHealth {
            disk_free: self.disk_free,
            disk: if self.full_until.is_some() { DiskSpace::Full } else { self.disk },
            commit_us: micros(commit),
            is_slow: self.is_slow,
            missing: self.missing,
            drained,
            heard: if now.since(*heard_at) <= limits::REPORT_MEMORY { heard.clone() } else { Vec::new() },
        }
    }

    /// The median of the last commits, or the age of one that hangs.
    fn commit_time(&mut self, now: Instant) -> Duration {
        while self.commits.pop_front_if(|(at, _)| now.since(*at) > limits::COMMIT_MEMORY).is_some() {}
        let mut times: Vec<Duration> = self.commits.iter().map(|(_, took)| *took).collect();
        times.sort_unstable();
        let median = if times.len() < COMMITS_MIN { Duration::ZERO } else { times[(times.len() - 1) / 2] };
        let age = self.busy_for(now);
        if age > limits::COMMIT_HANGS { age.max(median) } else { median }
    }
}

/// Whether so many free bytes are enough on a disk of this size.
fn disk_space(before: DiskSpace, free: u64, size: u64) -> DiskSpace {
    let is_below = |min: u64, was: bool| free < if was { min + min / 4 } else { min };
    if is_below(limits::DISK_FULL_BYTES.min(size / 100), before == DiskSpace::Full) {
        DiskSpace::Full
    } else if is_below(limits::disk_low_bytes(size), before != DiskSpace::Enough) {
        DiskSpace::Low
    } else {
        DiskSpace::Enough
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::testing::at;
    use gaggle_base::id::{Origin, Seq};

    /// Commits that begin every second and take so long, in milliseconds; what is reported after each.
    fn slow_after(monitor: &mut Monitor, begin: u64, times: &[u64]) -> Vec<bool> {
        let of = |(place, took): (usize, &u64)| {
            let (id, start) = (WriteId(begin + place as u64), begin + 1_000 * place as u64);
            monitor.on_persist(at(start).mono, id);
            monitor.on_persisted(at(start + took).mono, &[id], Some(Duration::from_millis(*took)));
            monitor.report(at(start + took).mono, Vec::new()).is_slow
        };
        times.iter().enumerate().map(of).collect()
    }

    #[test]
    fn a_disk_is_slow_if_most_commits_are() {
        let mut monitor = Monitor::new(at(0).mono);
        assert_eq!(slow_after(&mut monitor, 0, &[900, 900, 900]), [false, false, true]);
        let mut monitor = Monitor::new(at(0).mono);
        let busy = slow_after(&mut monitor, 0, &[2, 900, 2, 900, 2, 900, 2, 2]);
        assert_eq!(busy, [false; 8], "a machine that is busy for a moment");
        assert!(slow_after(&mut monitor, 10_000, &[900; 9])[8]);
        assert_eq!(slow_after(&mut monitor, 20_000, &[2; 9]), [[true; 4].as_slice(), &[false; 5]].concat());
    }

    #[test]
    fn a_commit_that_hangs_is_told_before_it_ends() {
        let mut monitor = Monitor::new(at(0).mono);
        monitor.on_persist(at(0).mono, WriteId(1));
        assert!(!monitor.report(at(1_000).mono, Vec::new()).is_slow);
        assert_eq!([2_000, 2_001].map(|ms| monitor.has_hung(at(ms).mono)), [false, true]);
        assert!(monitor.report(at(4_000).mono, Vec::new()).is_slow);
        monitor.on_persist(at(4_000).mono, WriteId(2));
        monitor.on_persisted(at(4_500).mono, &[WriteId(1)], None);
        let hangs = [6_500, 6_501].map(|ms| monitor.has_hung(at(ms).mono));
        assert_eq!(hangs, [false, true], "the next one counts from when the store began it");
        monitor.on_persisted(at(7_000).mono, &[WriteId(2)], None);
        assert!(!monitor.has_hung(at(9_000).mono));
    }

    #[test]
    fn a_disk_is_low_before_it_is_full_and_neither_flickers() {
        let (gib, mib) = (1 << 30, 1 << 20);
        let mut space = DiskSpace::Enough;
        let mut look = |free, size| {
            space = disk_space(space, free, size);
            space
        };
        assert_eq!(look(3 * gib, 100 * gib), DiskSpace::Enough);
        assert_eq!(look(2 * gib - 1, 100 * gib), DiskSpace::Low);
        assert_eq!(look(2 * gib + mib, 100 * gib), DiskSpace::Low);
        assert_eq!(look(0, 100 * gib), DiskSpace::Full);
        assert_eq!(look(3 * gib, 100 * gib), DiskSpace::Enough);
        assert_eq!(look(15 * mib, 16 * mib), DiskSpace::Enough, "a small disk may be as empty as it can");
        assert_eq!(look(0, 0), DiskSpace::Enough, "not known");
    }

    #[test]
    fn a_disk_that_refused_a_write_is_full_for_a_while() {
        let mut monitor = Monitor::new(at(0).mono);
        monitor.on_disk(90, 100);
        monitor.on_full(at(0).mono);
        assert_eq!(monitor.report(at(3_000).mono, Vec::new()).disk, DiskSpace::Full);
        assert_eq!(monitor.report(at(6_000).mono, Vec::new()).disk, DiskSpace::Enough);
    }

    #[test]
    fn entries_are_missing_if_they_do_not_come_for_seconds() {
        let mut monitor = Monitor::new(at(0).mono);
        let of = |seq| (Origin { host: "a".parse().unwrap(), incarnation: 1 }, Seq(seq));
        let mut look = |ms, held, everything| {
            let [held_vector, all] = [held, everything].map(|seq| [of(seq)].into_iter().collect());
            monitor.on_entries(at(ms).mono, (&held_vector, held), (all, everything));
            monitor.report(at(ms).mono, Vec::new()).missing
        };
        for second in 0..20 {
            assert_eq!(look(1_000 * second, 100 * second, 100 * second + 90), 0, "many posts, a second late");
        }
        assert_eq!(look(25_000, 1_900, 2_000), 100, "it stays where it was");
        assert_eq!(look(26_000, 1_900, 1_900), 0, "whoever held more is down");
        assert_eq!(look(27_000, 1_900, 2_000), 0);
    }

    #[test]
    fn a_single_entry_is_missing_though_others_come_all_the_time() {
        let mut monitor = Monitor::new(at(0).mono);
        let [a, b] = ["a", "b"].map(|host| Origin { host: host.parse().unwrap(), incarnation: 1 });
        let mut look = |second: u64| {
            let held = [(a, Seq(4)), (b, Seq(100 * second))].into_iter().collect();
            let everything = [(a, Seq(5)), (b, Seq(100 * second))].into_iter().collect();
            monitor.on_entries(at(1_000 * second).mono, (&held, 4 + 100 * second), (everything, 5 + 100 * second));
            monitor.report(at(1_000 * second).mono, Vec::new()).missing
        };
        let missing: Vec<u64> = (1..20).map(&mut look).collect();
        assert_eq!((missing[0], missing[18]), (0, 1), "{missing:?}");
    }
}
