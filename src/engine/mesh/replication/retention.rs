//! Decides when a primary truncates the log, and when it removes posts that are too old or too many.
//!
//! [`Retention`] truncates (*cuts*) each origin's log below what all hosts hold, and beyond a maximum length even if a
//! host lags. That host then needs a snapshot (see [`crate::mesh::replication::replication_sender`]), so a cut costs
//! time but never data. The primary checks after each commit, and cuts in small steps, so that none holds the store's
//! write lock for long.
//!
//! [`Trimming`] schedules the removal of posts. A *trim* is a replicated entry (see [`crate::replica::trim`]) that any
//! primary may create. Duplicates are harmless. To keep them rare, each host checks at a different interval, which
//! restarts when a trim arrives from any host.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::replica::trim::RetentionLimits;
use gaggle_base::convert::to_usize;
use gaggle_base::id::{HostId, Origin, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Instant, Now, Wall, micros};
use gaggle_base::topology::PostsKept;

/// The configured limits on the number of entries in each origin's log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Retention {
    /// This many entries are kept even if every host has them, so that a brief absence needs no snapshot.
    pub(crate) kept: u64,
    /// Entries beyond this many are cut even if a host lacks them.
    pub(crate) max: u64,
}

impl Retention {
    /// How far to cut each origin's log now, or `None` if that is not worth a transaction.
    ///
    /// `cut` is the current truncation point, and `hosts` is the size of the cluster. A host that is missing from
    /// `others` is assumed to hold nothing. A log that `has_ended` keeps no reserve, because no newer entries would
    /// ever push out the text of deleted posts.
    pub(crate) fn next_cut(
        self,
        own: &VersionVector,
        cut: &VersionVector,
        others: &BTreeMap<HostId, VersionVector>,
        hosts: u32,
        has_ended: impl Fn(Origin) -> bool,
    ) -> Option<VersionVector> {
        let all_known = u32::try_from(others.len()).is_ok_and(|known| known + 1 >= hosts);
        let mut next = VersionVector::new();
        for (origin, held) in own.iter() {
            let common = if all_known { common(held, origin, others) } else { 0 };
            let (kept, step) = if has_ended(origin) { (0, 1) } else { (self.kept, self.step()) };
            let enough = common.min(held.0.saturating_sub(kept));
            let target = enough.max(held.0.saturating_sub(self.max));

            let from = cut.get(origin).0;
            if target >= from.saturating_add(step) {
                next.set(origin, Seq(target.min(from + limits::CUT_ENTRIES_MAX)));
            }
        }
        (!next.is_empty()).then_some(next)
    }

    /// The fewest entries that are worth a cut. A log that is configured to be short is cut in short steps.
    fn step(self) -> u64 {
        (self.kept / 8).clamp(1, limits::CUT_ENTRIES_MAX / 8)
    }
}

/// The highest sequence number of an origin that all hosts hold.
fn common(own: Seq, origin: Origin, others: &BTreeMap<HostId, VersionVector>) -> u64 {
    others.values().map(|vector| vector.get(origin)).fold(own, Seq::min).0
}

/// Whether the hosts agree enough for posts to be removed. Removal is irreversible on all of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Agreement {
    /// Every host of the topology is up, with the same time and the same topology file.
    All,
    /// A host is down, or disagrees: nothing is removed, whether by age or by count.
    NotAll,
    /// The hosts agree, but one has not applied the last trim yet. Further trims would pile up there, and make each of
    /// its commits slower than the one before.
    NotYet,
}

/// Whether this host has requested a trim in the current interval.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Requested {
    No,
    Yes,
}

/// The schedule on which a primary checks for posts to remove.
#[derive(Debug)]
pub(crate) struct Trimming {
    kept: PostsKept,
    every: Duration,
    next: Instant,
    trim: Hlc,
    requested: Requested,
    rows_min: usize,
}

impl Trimming {
    /// Creates the schedule. `place` is the host's index, which scales its interval, and `trim` is the current cutoff.
    pub(crate) fn new(now: Instant, kept: PostsKept, place: u32, trim: Hlc) -> Self {
        let of_age = kept.max_age.map(|age| (age / 64).clamp(Duration::from_secs(1), limits::TRIM_INTERVAL_MAX));
        let of_count = kept.max_count.map(|_| limits::TRIM_INTERVAL_COUNT);
        let every = of_age.into_iter().chain(of_count).min().unwrap_or(limits::TRIM_INTERVAL_MAX) * (place + 1);
        let mut trimming = Self { kept, every, next: now, trim, requested: Requested::No, rows_min: 0 };
        trimming.restart_interval(now);
        trimming
    }

    /// Schedules the next check after a full interval.
    fn restart_interval(&mut self, now: Instant) {
        self.next = now + self.every;
        self.requested = Requested::No;
        // Wait until a fraction of the limit can be removed, so that steady posting causes few trims.
        let share = if self.kept.max_age.is_none() { self.kept.max_count.unwrap_or(0) / 1_024 } else { 0 };
        self.rows_min = to_usize(share).clamp(1, limits::TRIM_ROWS_MAX);
    }

    /// Records the store's cutoff after a commit, and returns whether it has advanced.
    pub(crate) fn on_committed(&mut self, now: Instant, trim: Hlc) -> bool {
        if trim <= self.trim {
            return false;
        }
        self.trim = trim;
        tracing::info!(before = ?trim.wall(), "trimmed old posts");
        match self.requested {
            Requested::No => self.restart_interval(now),
            // One trim removes a limited number of rows, so check again soon.
            Requested::Yes => {
                self.restart_interval(now);
                self.next = now + limits::TRIM_PAUSE;
                self.rows_min = limits::TRIM_ROWS_MAX;
            }
        }
        true
    }

    /// When the next check is due, or `None` if all posts are kept.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        (self.kept != PostsKept::default()).then_some(self.next)
    }

    /// Whether a check is due.
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        self.poll_timeout().is_some_and(|next| now >= next)
    }

    /// Returns the limits to enforce, if a check is due and the hosts agree. The age limit applies only if the clock
    /// has been `steady` for long enough.
    pub(crate) fn on_timeout(&mut self, now: Now, agreement: Agreement, steady: Duration) -> Option<RetentionLimits> {
        if !self.is_due(now.mono) {
            return None;
        }
        if agreement == Agreement::NotYet {
            self.next = now.mono + limits::TRIM_PAUSE;
            return None;
        }

        let rows_min = self.rows_min;
        self.restart_interval(now.mono);
        if agreement == Agreement::NotAll {
            return None;
        }

        let age = self.kept.max_age.filter(|age| steady >= limits::TRIM_CLOCK_STEADY.min(*age));
        let since = age.map_or(Hlc::ZERO, |age| Hlc::at(Wall(now.wall.0.saturating_sub(micros(age)))));
        self.requested = Requested::Yes;
        Some(RetentionLimits { since, posts: self.kept.max_count, rows_min })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mesh::testing::upto;
    use gaggle_base::steady::SteadyClock;

    const HOUR: Duration = Duration::from_secs(3_600);

    fn at(seconds: u64) -> Now {
        let micros = seconds * 1_000_000;
        Now { mono: Instant::from_micros(micros), wall: Wall((1 << 50) + micros), ..Now::default() }
    }

    fn since(seconds: u64) -> Hlc {
        Hlc::at(Wall((1 << 50) + seconds * 1_000_000))
    }

    #[test]
    fn no_posts_are_trimmed_by_default() {
        let mut trimming = Trimming::new(at(0).mono, PostsKept::default(), 0, Hlc::ZERO);
        assert_eq!(trimming.poll_timeout(), None);
        assert_eq!(trimming.on_timeout(at(9_000_000), Agreement::All, HOUR), None);
    }

    #[test]
    fn posts_are_trimmed_only_while_all_hosts_agree() {
        let by_age = PostsKept { max_age: Some(HOUR), max_count: None };
        let by_count = PostsKept { max_age: None, max_count: Some(1 << 20) };
        let older = Hlc::at(Wall((1 << 50) - 3_300_000_000));
        for (kept, keep) in [
            (by_age, RetentionLimits { since: older, posts: None, rows_min: 1 }),
            (by_count, RetentionLimits { since: Hlc::ZERO, posts: Some(1 << 20), rows_min: 1 << 10 }),
        ] {
            let mut trimming = Trimming::new(at(0).mono, kept, 0, Hlc::ZERO);
            assert_eq!(trimming.on_timeout(at(0), Agreement::All, HOUR), None, "not due");
            assert_eq!(trimming.on_timeout(at(200), Agreement::NotAll, HOUR), None);
            assert_eq!(trimming.on_timeout(at(300), Agreement::All, HOUR), Some(keep));
        }
    }

    #[test]
    fn a_clock_jump_suspends_trimming_by_age() {
        let kept = PostsKept { max_age: Some(10 * HOUR), max_count: Some(5) };
        let mut clock = SteadyClock::new(at(0), at(0).wall);
        let mut looks = |seconds: u64, set_s: u64| {
            let now = at(seconds);
            let now = Now { boot: now.mono, wall: Wall(now.wall.0 + set_s * 1_000_000), ..now };
            let steady = clock.read(now).steady_for;
            let keep = Trimming::new(at(0).mono, kept, 0, Hlc::ZERO).on_timeout(now, Agreement::All, steady);
            keep.is_some_and(|keep| keep.posts == Some(5) && keep.since > Hlc::ZERO)
        };
        assert_eq!([looks(35_999, 0), looks(36_000, 0)], [false, true]);
        assert_eq!([looks(36_001, 9_000_000), looks(36_004, 0)], [false; 2], "for three seconds, it was wrong");
        assert_eq!([looks(72_003, 1), looks(72_004, 2)], [false, true]);
    }

    #[test]
    fn the_host_that_trimmed_checks_again_soon_and_the_others_restart_their_interval() {
        let kept = PostsKept { max_age: None, max_count: Some(5) };
        let mut first = Trimming::new(at(0).mono, kept, 0, Hlc::ZERO);
        let mut second = Trimming::new(at(0).mono, kept, 1, Hlc::ZERO);
        assert!(first.on_timeout(at(5), Agreement::All, HOUR).is_some());
        first.on_committed(at(5).mono, since(1));
        assert_eq!(first.poll_timeout(), Some(at(5).mono + limits::TRIM_PAUSE));
        assert_eq!(first.on_timeout(at(6), Agreement::NotYet, HOUR), None);
        assert_eq!(first.poll_timeout(), Some(at(6).mono + limits::TRIM_PAUSE), "another host is slower");
        let keep = RetentionLimits { since: Hlc::ZERO, posts: Some(5), rows_min: limits::TRIM_ROWS_MAX };
        assert_eq!(first.on_timeout(at(7), Agreement::All, HOUR), Some(keep));
        first.on_committed(at(7).mono, since(1));
        assert_eq!(first.poll_timeout(), Some(at(8).mono), "nothing more was to be done");
        second.on_committed(at(6).mono, since(1));
        assert_eq!(second.poll_timeout(), Some(at(8).mono));
    }

    const LIMITS: Retention = Retention { kept: 100, max: 1_000 };

    fn cut(
        own: &VersionVector,
        cut: &VersionVector,
        others: &BTreeMap<HostId, VersionVector>,
    ) -> Option<VersionVector> {
        LIMITS.next_cut(own, cut, others, 3, |_| false)
    }

    fn others(b: u64, c: u64) -> BTreeMap<HostId, VersionVector> {
        [("b", b), ("c", c)].into_iter().map(|(host, seq)| (host.parse().unwrap(), upto(seq))).collect()
    }

    #[test]
    fn entries_that_all_hosts_hold_are_cut_except_for_a_reserve() {
        assert_eq!(cut(&upto(500), &VersionVector::new(), &others(500, 450)), Some(upto(400)));
        assert_eq!(cut(&upto(500), &VersionVector::new(), &others(500, 90)), Some(upto(90)));
        assert_eq!(cut(&upto(500), &upto(395), &others(500, 500)), None, "not worth a transaction");
    }

    #[test]
    fn a_log_that_has_ended_keeps_no_reserve() {
        let cut = |held| LIMITS.next_cut(&upto(50), &upto(45), &others(50, held), 3, |_| true);
        assert_eq!([cut(50), cut(45)], [Some(upto(50)), None]);
    }

    #[test]
    fn a_host_that_is_behind_or_unknown_holds_the_log_up_to_the_limit() {
        assert_eq!(cut(&upto(900), &VersionVector::new(), &others(900, 0)), None);
        assert_eq!(cut(&upto(900), &VersionVector::new(), &BTreeMap::new()), None);
        assert_eq!(cut(&upto(1_500), &VersionVector::new(), &BTreeMap::new()), Some(upto(500)));
    }

    #[test]
    fn one_cut_is_bounded() {
        let far = limits::CUT_ENTRIES_MAX * 3;
        let cut = cut(&upto(far), &VersionVector::new(), &others(far, far));
        assert_eq!(cut, Some(upto(limits::CUT_ENTRIES_MAX)));
    }
}
