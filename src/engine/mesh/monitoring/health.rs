//! Measures this host's health at its primary: free space, commit latency and missing entries.
//!
//! The result goes into the host's report, so every process of the cluster gives the same response to `gaggle status`.
//! An alarm that flaps is useless. So the thresholds have hysteresis, and a condition that is briefly normal on a busy
//! machine must last before it counts.

use std::collections::VecDeque;
use std::time::Duration;

use crate::service::WriteId;
use crate::wire::report::{DiskSpace, HeardHost, HostHealth};
use gaggle_base::id::{ProcessId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Instant, micros};

/// The number of recent commits whose median latency is reported.
const COMMITS: usize = 9;
/// The fewest commits that give a median. With fewer, a single slow one could raise an alarm.
const COMMITS_MIN: usize = 3;

/// The recent measurements of this host.
#[derive(Debug)]
pub(crate) struct Monitor {
    disk_free: u64,
    disk: DiskSpace,
    /// Until when the disk is reported as full, after a write failed for lack of space.
    full_until: Option<Instant>,
    /// The newest unfinished write, and since when the store has made no progress.
    busy: Option<(WriteId, Instant)>,
    /// Since when the probe of the disk is overdue.
    probe_late: Option<Instant>,
    /// The end time and the sync duration of each recent commit.
    commits: VecDeque<(Instant, Duration)>,
    /// The durations of the last two probes.
    probes: [Duration; 2],
    is_slow: bool,
    /// The cluster's entries and their number at `reached_at`, when this host reached its previous goal.
    goal: (VersionVector, u64),
    reached_at: Instant,
    missing: u64,
    /// The relay's last report on its links to other hosts, and when it arrived.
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
            probes: [Duration::MAX; 2],
            is_slow: false,
            goal: (VersionVector::new(), 0),
            reached_at: now,
            missing: 0,
            heard: (now, Vec::new()),
        }
    }

    /// Records the disk's free space and capacity.
    pub(crate) fn on_disk(&mut self, free: u64, size: u64) {
        (self.disk_free, self.disk) = (free, disk_space(self.disk, free, size));
    }

    /// Records that a write was passed to the store.
    pub(crate) fn on_persist(&mut self, now: Instant, id: WriteId) {
        self.busy = Some((id, self.busy.map_or(now, |(_, since)| since)));
    }

    /// Records finished writes. `sync` is the time that the disk took if they were stored, which excludes other load on
    /// the machine.
    pub(crate) fn on_persisted(&mut self, now: Instant, writes: &[WriteId], sync: Option<Duration>) {
        self.busy = self.busy.filter(|(last, _)| !writes.contains(last)).map(|(last, _)| (last, now));
        // Skip commits that wrote nothing. A slow host receives many duplicates, which would make its disk seem fast.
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

    pub(crate) fn on_probed(&mut self, took: Duration) {
        self.probes = [self.probes[1], took];
    }

    pub(crate) fn on_probe_done(&mut self) {
        self.probe_late = None;
    }

    /// For how long the store has finished none of its writes, or the probe has been overdue.
    fn busy_for(&self, now: Instant) -> Duration {
        let since = self.busy.map(|(_, since)| since).into_iter().chain(self.probe_late).min();
        since.map_or(Duration::ZERO, |since| now.since(since))
    }

    /// Whether a commit or the disk probe has taken so long that clients should stop waiting.
    pub(crate) fn has_hung(&self, now: Instant) -> bool {
        self.busy_for(now) > limits::COMMIT_PATIENCE
    }

    /// Records that a write failed for lack of space.
    pub(crate) fn on_full(&mut self, now: Instant) {
        self.full_until = Some(now + limits::DISK_FULL_MEMORY);
    }

    /// Compares this host's entries with those of all reachable hosts, each given as a vector and a count.
    ///
    /// A busy host always lacks the newest entries. So they count as missing only if it takes longer than
    /// `MISSING_PATIENCE` to reach what the cluster held earlier.
    pub(crate) fn on_entries(&mut self, now: Instant, held: (&VersionVector, u64), everything: (VersionVector, u64)) {
        let missing = everything.1.saturating_sub(held.1);
        self.goal = (self.goal.0.common(&everything.0), self.goal.1.min(everything.1));
        if held.0.covers(&self.goal.0) && held.1 >= self.goal.1 {
            self.goal = everything;
            self.reached_at = now;
        }
        let is_late = now.since(self.reached_at) > limits::MISSING_PATIENCE;
        self.missing = if is_late { missing } else { 0 };
    }

    /// Records the relay's report on its links to other hosts.
    pub(crate) fn on_heard(&mut self, now: Instant, mut heard: Vec<HeardHost>) {
        heard.truncate(limits::HOSTS_MAX);
        self.heard = (now, heard);
    }

    /// The host's current health, for its report.
    pub(crate) fn report(&mut self, now: Instant, drained: Vec<ProcessId>) -> HostHealth {
        self.full_until.take_if(|until| now >= *until);

        let commit = self.commit_time(now);
        let max = if self.is_slow { limits::COMMIT_SLOW / 2 } else { limits::COMMIT_SLOW };
        // The commits of an import are slow on any disk, and a quiet site has no later ones. So the probe must agree. It syncs
        // once, and a commit up to twice.
        let is_confirmed = self.probes.iter().all(|took| *took >= max / 2) || self.busy_for(now) > limits::COMMIT_HANGS;
        self.is_slow = commit >= max && is_confirmed;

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

/// Classifies the free space. Leaving the state `before` needs a quarter more space than its threshold.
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
    use crate::mesh::testing::at;
    use gaggle_base::id::{Origin, Seq};

    /// Runs one commit per second with these durations in milliseconds. Returns whether the disk is slow after each.
    fn slow_after(monitor: &mut Monitor, begin: u64, times: &[u64]) -> Vec<bool> {
        let of = |(place, took): (usize, &u64)| {
            let id = WriteId(begin + place as u64);
            let start = begin + 1_000 * place as u64;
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
    fn slow_commits_are_an_alarm_only_while_the_probe_is_slow_too() {
        let mut monitor = Monitor::new(at(0).mono);
        monitor.on_probed(Duration::from_micros(300));
        assert_eq!(slow_after(&mut monitor, 0, &[109; 9]), [false; 9], "large batches");
        let alarms = [49, 50, 50, 25, 24].map(|ms| {
            monitor.on_probed(Duration::from_millis(ms));
            monitor.report(at(10_000).mono, Vec::new()).is_slow
        });
        assert_eq!(alarms, [false, false, true, true, false]);
    }

    #[test]
    fn a_hanging_commit_is_reported_before_it_ends() {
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
        let gib = 1 << 30;
        let mib = 1 << 20;
        let mut space = DiskSpace::Enough;
        let mut measure = |free, size| {
            space = disk_space(space, free, size);
            space
        };
        assert_eq!(measure(3 * gib, 100 * gib), DiskSpace::Enough);
        assert_eq!(measure(2 * gib - 1, 100 * gib), DiskSpace::Low);
        assert_eq!(measure(2 * gib + mib, 100 * gib), DiskSpace::Low);
        assert_eq!(measure(0, 100 * gib), DiskSpace::Full);
        assert_eq!(measure(3 * gib, 100 * gib), DiskSpace::Enough);
        assert_eq!(measure(15 * mib, 16 * mib), DiskSpace::Enough, "a small disk may be as empty as it can");
        assert_eq!(measure(0, 0), DiskSpace::Enough, "not known");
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
        let mut measure = |ms, held, everything| {
            let [held_vector, all] = [held, everything].map(|seq| [of(seq)].into_iter().collect());
            monitor.on_entries(at(ms).mono, (&held_vector, held), (all, everything));
            monitor.report(at(ms).mono, Vec::new()).missing
        };
        for second in 0..20 {
            assert_eq!(measure(1_000 * second, 100 * second, 100 * second + 90), 0, "many posts, a second late");
        }
        assert_eq!(measure(25_000, 1_900, 2_000), 100, "it stays where it was");
        assert_eq!(measure(26_000, 1_900, 1_900), 0, "the host that held more is down");
        assert_eq!(measure(27_000, 1_900, 2_000), 0);
    }

    #[test]
    fn a_single_entry_is_missing_though_others_come_all_the_time() {
        let mut monitor = Monitor::new(at(0).mono);
        let [a, b] = ["a", "b"].map(|host| Origin { host: host.parse().unwrap(), incarnation: 1 });
        let mut measure = |second: u64| {
            let held = [(a, Seq(4)), (b, Seq(100 * second))].into_iter().collect();
            let everything = [(a, Seq(5)), (b, Seq(100 * second))].into_iter().collect();
            monitor.on_entries(at(1_000 * second).mono, (&held, 4 + 100 * second), (everything, 5 + 100 * second));
            monitor.report(at(1_000 * second).mono, Vec::new()).missing
        };
        let missing: Vec<u64> = (1..20).map(&mut measure).collect();
        assert_eq!((missing[0], missing[18]), (0, 1), "{missing:?}");
    }
}
