//! What one person or address may use, so that nobody's haste costs others their share.
//!
//! A [`RateLimit`] is the generic cell rate algorithm. Of everybody who has used something it keeps a single time: when all of it will be
//! refilled.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::time::Instant;

/// Those whose budgets are full again are forgotten when there are more than this, and more than twice as many as were left
/// the last time.
const USERS_MIN: usize = 1_024;

/// An amount for each user. All of it may be used at once; it is refilled steadily, once in each period.
#[derive(Debug)]
pub struct RateLimit<K> {
    amount: u64,
    period: Duration,
    refilled: BTreeMap<K, Instant>,
    tidy_above: usize,
}

impl<K: Ord> RateLimit<K> {
    /// This much for each user, in each period.
    pub fn new(amount: u64, period: Duration) -> Self {
        Self { amount: amount.max(1), period, refilled: BTreeMap::new(), tidy_above: USERS_MIN }
    }

    /// Uses some of it, or says how long to wait until there is enough.
    pub fn take(&mut self, now: Instant, user: K, used: u64) -> Result<(), Duration> {
        let refilled = self.refilled_after(now, &user, used);
        self.check(now, refilled)?;
        self.keep(now, user, refilled);
        Ok(())
    }

    /// Counts what was used already, though there was not enough. Then it says how long to wait until that is refilled.
    pub fn charge(&mut self, now: Instant, user: K, used: u64) -> Result<(), Duration> {
        let refilled = self.refilled_after(now, &user, used);
        self.keep(now, user, refilled);
        self.check(now, refilled)
    }

    /// The whole amount, how much of it this user has left, and the time until all of it is refilled.
    pub fn level(&self, now: Instant, user: &K) -> (u64, u64, Duration) {
        let refill = self.refilled_after(now, user, 0).since(now);
        let used = (refill.as_nanos() * u128::from(self.amount)).div_ceil(self.period.as_nanos().max(1));
        (self.amount, self.amount.saturating_sub(u64::try_from(used).unwrap_or(u64::MAX)), refill)
    }

    fn refilled_after(&self, now: Instant, user: &K, used: u64) -> Instant {
        let cost = self.period.as_nanos() * u128::from(used) / u128::from(self.amount);
        let begin = self.refilled.get(user).map_or(now, |refilled| now.max(*refilled));
        begin + Duration::from_nanos(u64::try_from(cost).unwrap_or(u64::MAX))
    }

    fn check(&self, now: Instant, refilled: Instant) -> Result<(), Duration> {
        let missing = refilled.since(now).saturating_sub(self.period);
        if missing.is_zero() { Ok(()) } else { Err(missing) }
    }

    fn keep(&mut self, now: Instant, user: K, refilled: Instant) {
        if self.refilled.len() >= self.tidy_above {
            self.refilled.retain(|_, refilled| *refilled > now);
            self.tidy_above = USERS_MIN.max(2 * self.refilled.len());
        }
        self.refilled.insert(user, refilled);
    }
}

/// How many of something each one has. Who has none takes no room.
#[derive(Debug)]
pub struct Counts<K> {
    each: BTreeMap<K, usize>,
    total: usize,
}

impl<K> Default for Counts<K> {
    fn default() -> Self {
        Self { each: BTreeMap::new(), total: 0 }
    }
}

impl<K: Ord> Counts<K> {
    /// The count of a key.
    pub fn of(&self, key: &K) -> usize {
        self.each.get(key).copied().unwrap_or_default()
    }

    /// The sum of all counts.
    pub fn total(&self) -> usize {
        self.total
    }

    /// Counts a key once more.
    pub fn add(&mut self, key: K) {
        *self.each.entry(key).or_default() += 1;
        self.total += 1;
    }

    /// Takes one [`Self::add`] back.
    pub fn remove(&mut self, key: &K) {
        match self.each.get_mut(key) {
            Some(1) => drop(self.each.remove(key)),
            Some(count) => *count -= 1,
            None => return debug_assert!(false, "removed more often than added"),
        }
        self.total -= 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_has_none_takes_no_room() {
        let mut counts = Counts::default();
        ["ann", "ann", "bob"].into_iter().for_each(|user| counts.add(user));
        ["ann", "bob"].iter().for_each(|user| counts.remove(user));
        assert_eq!((counts.total(), counts.each), (1, BTreeMap::from([("ann", 1)])));
    }

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn all_can_be_used_at_once_and_comes_back_steadily() {
        let mut budget = RateLimit::new(10, SECOND * 10);
        let at = |seconds: u64| Instant::from_micros(seconds * 1_000_000);
        assert_eq!(budget.take(at(5), "ann", 7), Ok(()));
        assert_eq!(
            [budget.level(at(5), &"ann"), budget.level(at(7), &"ann")],
            [(10, 3, SECOND * 7), (10, 5, SECOND * 5)]
        );
        assert_eq!(budget.take(at(5), "ann", 3), Ok(()));
        assert_eq!(budget.take(at(5), "ann", 1), Err(SECOND));
        assert_eq!(budget.take(at(5), "bob", 10), Ok(()), "each has an own budget");
        assert_eq!(budget.take(at(5), "bob", 4), Err(SECOND * 4));
        assert_eq!(budget.take(at(6), "ann", 1), Ok(()));
        assert_eq!(budget.take(at(6), "ann", 1), Err(SECOND), "a refusal uses nothing");
        assert_eq!(budget.take(at(100), "ann", 10), Ok(()), "no more than one budget is saved up");
        assert_eq!(budget.take(at(100), "ann", 1), Err(SECOND));
        assert_eq!(budget.charge(at(100), "ann", 3), Err(SECOND * 3), "what was used counts");
        assert_eq!(budget.take(at(102), "ann", 1), Err(SECOND * 2));
    }

    #[test]
    fn who_uses_nothing_is_forgotten() {
        let mut budget = RateLimit::new(1, SECOND);
        for user in 0..10_000_u64 {
            assert_eq!(budget.take(Instant::from_micros(user * 10_000), user, 1), Ok(()));
        }
        assert!(budget.refilled.len() <= USERS_MIN + 1, "{}", budget.refilled.len());
    }
}
