//! How long the log is kept, and when posts are looked through for those that are too old or too many.
//!
//! The log is cut below what all hosts have, and past a limit anyway.
//! Whoever lacks what was cut takes a snapshot (see [`crate::core::replication::replication_sender`]), so a cut costs time, never data. Both
//! limits count entries of one origin. Cuts are small and follow each other, so that none holds the store's lock for
//! long. Pure; the primary asks after each commit.
//!
//! Posts are removed by an entry (see [`crate::service::trim`]) that any primary may make: doubles do no harm. So that
//! they are rare, each host looks at its own interval, which begins anew when anybody's trim comes in.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::service::trim::RetentionLimits;
use gaggle_base::convert::to_usize;
use gaggle_base::id::{HostId, Origin, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Instant, Now, Wall, micros};
use gaggle_base::topology::PostsKept;

/// What the topology says about the log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Retention {
    /// Kept although every host has them: a host that was away briefly needs no snapshot.
    pub(crate) kept: u64,
    /// Above this the log is cut although a host may lack them.
    pub(crate) max: u64,
}

impl Retention {
    /// How far each origin's log may be cut now; nothing if it is not worth a transaction. `others` holds what every
    /// other host is known to hold; a host that has not been heard of (there are `hosts` in all) holds nothing. Of a log that
    /// `has_ended` nothing is kept: no newer entries would ever take the place of what was deleted.
    pub(crate) fn next_cut(
        self,
        own: &VersionVector,
        cut: &VersionVector,
        others: &BTreeMap<HostId, VersionVector>,
        hosts: u32,
        has_ended: impl Fn(Origin) -> bool,
    ) -> Option<VersionVector> {
        let all_known = u32::try_from(others.len()).is_ok_and(|known| known + 1 >= hosts);
        let moves = own.iter().filter_map(|(origin, held)| {
            let common = if all_known { common(held, origin, others) } else { 0 };
            let (kept, step) = if has_ended(origin) { (0, 1) } else { (self.kept, self.step()) };
            let enough = common.min(held.0.saturating_sub(kept));
            let target = enough.max(held.0.saturating_sub(self.max));
            let from = cut.get(origin).0;
            (target >= from.saturating_add(step)).then(|| (origin, Seq(target.min(from + limits::CUT_ENTRIES_MAX))))
        });
        let next: VersionVector = moves.collect();
        (!next.is_empty()).then_some(next)
    }

    /// A log that is short by configuration is cut in short steps.
    fn step(self) -> u64 {
        (self.kept / 8).clamp(1, limits::CUT_ENTRIES_MAX / 8)
    }
}

/// The last seq of an origin that everybody holds.
fn common(own: Seq, origin: Origin, others: &BTreeMap<HostId, VersionVector>) -> u64 {
    others.values().map(|vector| vector.get(origin)).fold(own, Seq::min).0
}

/// Whether posts may be removed. What is removed cannot be had back, by anybody.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Agreement {
    /// Every host of the topology is up, with the same time and the same topology file.
    All,
    /// A host is down, or disagrees: nothing is removed, whether by age or by count.
    NotAll,
    /// They agree, but a host has not removed yet what was to be removed last. If more came meanwhile, each commit there would take longer than
    /// the one before.
    NotYet,
}

/// The machine's clock, while nobody sets it.
#[derive(Debug)]
pub(crate) struct SteadyClock {
    since: Instant,
    /// By how much it is ahead of the clock that nobody sets.
    ahead: i64,
}

impl SteadyClock {
    pub(crate) fn new(now: Now) -> Self {
        Self { since: now.boot, ahead: now.ahead(now.wall) }
    }

    /// For how long the clock has run without being set. A new process does not know what was before it.
    pub(crate) fn look(&mut self, now: Now) -> Duration {
        let by = now.ahead(now.wall).saturating_sub(self.ahead);
        if by.unsigned_abs() > micros(limits::TRIM_SKEW_MAX) {
            tracing::warn!(by_s = by / 1_000_000, "the clock jumped, so retention by age is paused for a day");
            *self = Self::new(now);
        }
        now.boot.since(self.since)
    }
}

/// Whether the last trim was this host's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Asked {
    No,
    Yes,
}

/// When a primary looks for posts to remove.
#[derive(Debug)]
pub(crate) struct Trimming {
    kept: PostsKept,
    every: Duration,
    next: Instant,
    trim: Hlc,
    asked: Asked,
    rows_min: usize,
}

impl Trimming {
    /// The host with this place among all looks; `trim` is how far it is trimmed.
    pub(crate) fn new(now: Instant, kept: PostsKept, place: u32, trim: Hlc) -> Self {
        let of_age = kept.max_age.map(|age| (age / 64).clamp(Duration::from_secs(1), limits::TRIM_INTERVAL_MAX));
        let of_count = kept.max_count.map(|_| limits::TRIM_INTERVAL_COUNT);
        let every = of_age.into_iter().chain(of_count).min().unwrap_or(limits::TRIM_INTERVAL_MAX) * (place + 1);
        let mut trimming = Self { kept, every, next: now, trim, asked: Asked::No, rows_min: 0 };
        trimming.rest(now);
        trimming
    }

    /// Looks again after the whole interval.
    fn rest(&mut self, now: Instant) {
        self.next = now + self.every;
        self.asked = Asked::No;
        // A share of what is kept, so that steady posting makes few trims.
        let share = self.kept.max_count.filter(|_| self.kept.max_age.is_none()).unwrap_or(0) / 1_024;
        self.rows_min = to_usize(share).clamp(1, limits::TRIM_ROWS_MAX);
    }

    /// The store is trimmed this far. Says whether that is new.
    pub(crate) fn on_committed(&mut self, now: Instant, trim: Hlc) -> bool {
        if trim <= self.trim {
            return false;
        }
        self.trim = trim;
        tracing::info!(before = ?trim.wall(), "trimmed old posts");
        match self.asked {
            Asked::No => self.rest(now),
            // Perhaps there is more than one trim takes.
            Asked::Yes => {
                self.rest(now);
                (self.next, self.rows_min) = (now + limits::TRIM_PAUSE, limits::TRIM_ROWS_MAX);
            }
        }
        true
    }

    /// When the next look is due.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        (self.kept != PostsKept::default()).then_some(self.next)
    }

    /// Whether a look is due.
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        self.poll_timeout().is_some_and(|next| now >= next)
    }

    /// What is to be kept, if a look is due. The machine's clock has been steady for so long.
    pub(crate) fn on_timeout(&mut self, now: Now, agreement: Agreement, steady: Duration) -> Option<RetentionLimits> {
        if !self.is_due(now.mono) {
            return None;
        }
        if agreement == Agreement::NotYet {
            self.next = now.mono + limits::TRIM_PAUSE;
            return None;
        }
        let rows_min = self.rows_min;
        self.rest(now.mono);
        let since = |age: Duration| Hlc::at(Wall(now.wall.0.saturating_sub(micros(age))));
        if agreement == Agreement::NotAll {
            return None;
        }
        let age = self.kept.max_age.filter(|age| steady >= limits::TRIM_CLOCK_STEADY.min(*age));
        let since = age.map_or(Hlc::ZERO, since);
        self.asked = Asked::Yes;
        Some(RetentionLimits { since, posts: self.kept.max_count, rows_min })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::core::testing::upto;

    const HOUR: Duration = Duration::from_secs(3_600);

    fn at(seconds: u64) -> Now {
        let micros = seconds * 1_000_000;
        Now { mono: Instant::from_micros(micros), wall: Wall((1 << 50) + micros), ..Now::default() }
    }

    fn since(seconds: u64) -> Hlc {
        Hlc::at(Wall((1 << 50) + seconds * 1_000_000))
    }

    #[test]
    fn by_default_nothing_is_looked_through() {
        let mut trimming = Trimming::new(at(0).mono, PostsKept::default(), 0, Hlc::ZERO);
        assert_eq!(trimming.poll_timeout(), None);
        assert_eq!(trimming.on_timeout(at(9_000_000), Agreement::All, HOUR), None);
    }

    #[test]
    fn posts_go_by_age_or_count_only_while_all_hosts_agree() {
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
    fn a_clock_that_was_set_removes_nothing_by_age_for_a_while() {
        let kept = PostsKept { max_age: Some(10 * HOUR), max_count: Some(5) };
        let mut clock = SteadyClock::new(at(0));
        let mut looks = |seconds: u64, set_s: u64| {
            let now = at(seconds);
            let now = Now { boot: now.mono, wall: Wall(now.wall.0 + set_s * 1_000_000), ..now };
            let steady = clock.look(now);
            let keep = Trimming::new(at(0).mono, kept, 0, Hlc::ZERO).on_timeout(now, Agreement::All, steady);
            keep.is_some_and(|keep| keep.posts == Some(5) && keep.since > Hlc::ZERO)
        };
        assert_eq!([looks(35_999, 0), looks(36_000, 0)], [false, true]);
        assert_eq!([looks(36_001, 9_000_000), looks(36_004, 0)], [false; 2], "for three seconds, it was wrong");
        assert_eq!([looks(72_003, 1), looks(72_004, 2)], [false, true]);
    }

    #[test]
    fn who_trimmed_looks_again_soon_and_the_others_begin_their_wait_anew() {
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
    fn what_everybody_has_is_cut_but_for_what_is_kept() {
        assert_eq!(cut(&upto(500), &VersionVector::new(), &others(500, 450)), Some(upto(400)));
        assert_eq!(cut(&upto(500), &VersionVector::new(), &others(500, 90)), Some(upto(90)));
        assert_eq!(cut(&upto(500), &upto(395), &others(500, 500)), None, "not worth a transaction");
    }

    #[test]
    fn of_a_log_that_has_ended_nothing_is_kept() {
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
