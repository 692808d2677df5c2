//! The daily quota of bytes that each user may write.
//!
//! Only the commit knows for certain which account a key belongs to, so a write is charged after it is accepted. The
//! key that exceeds the quota is then blocked until the quota has refilled enough. The account's other keys still get
//! their first writes through, so that the owner can log in. Once an account has used two days' quota in that way, the
//! store rejects all its keys. Revocations are always accepted, and cost nothing.

use std::collections::BTreeMap;

use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::rate_limit::RateLimit;
use gaggle_base::time::{DAY, Instant};

/// The users' quotas at one primary. They are kept in memory, so a failover resets them.
#[derive(Debug)]
pub(crate) struct AccountQuota {
    bytes: RateLimit<UserId>,
    /// The keys that have exceeded their account's quota, and until when they are blocked.
    refused: BTreeMap<PublicKey, Instant>,
    /// The accounts that have also used the next day's quota, and until when they are blocked.
    in_debt: BTreeMap<UserId, Instant>,
}

impl AccountQuota {
    pub(crate) fn new(bytes_per_day: u64) -> Self {
        Self { bytes: RateLimit::new(bytes_per_day, DAY), refused: BTreeMap::new(), in_debt: BTreeMap::new() }
    }

    /// Returns an error if this key is blocked.
    pub(crate) fn check(&mut self, now: Instant, key: &PublicKey) -> Result<(), Refusal> {
        self.refused.retain(|_, until| *until > now);
        self.in_debt.retain(|_, until| *until > now);
        let Some(until) = self.refused.get(key) else { return Ok(()) };
        let message = format!(
            "you have used up your daily quota of writes: try again in {} s, or ask an operator for more",
            until.since(now).as_secs() + 1
        );
        Err(Refusal::new(ErrorCode::OverBudget, message))
    }

    /// Charges a stored write to its account, and blocks the key if that exceeds the quota.
    pub(crate) fn charge(&mut self, now: Instant, user: UserId, key: PublicKey, bytes: u64) {
        if let Err(wait) = self.bytes.charge(now, user, bytes) {
            self.refused.insert(key, now + wait);
            self.in_debt.extend(wait.checked_sub(DAY).map(|wait| (user, now + wait)));
        }
    }

    /// The accounts whose writes the store must reject.
    pub(crate) fn in_debt(&self) -> Box<[UserId]> {
        self.in_debt.keys().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_over_quota_is_blocked_with_every_key() {
        let mut budget = AccountQuota::new(1_000);
        let [ann, bob] = [1, 2].map(|byte| UserId([byte; 16]));
        let keys = [1, 2, 3].map(|byte| PublicKey([byte; 32]));
        let at = |seconds: u64| Instant::from_micros(seconds * 1_000_000);
        budget.charge(at(0), ann, keys[0], 900);
        assert_eq!(budget.check(at(0), &keys[0]), Ok(()));
        budget.charge(at(0), ann, keys[0], 200);
        budget.charge(at(0), ann, keys[1], 200);
        budget.charge(at(0), bob, keys[2], 900);
        // Every stored write is charged in full, even beyond the quota.
        for (key, wait) in [(keys[0], "in 8641 s"), (keys[1], "in 25921 s")] {
            let refusal = budget.check(at(0), &key).unwrap_err();
            assert!(refusal.code == ErrorCode::OverBudget && refusal.message.contains(wait), "{refusal}");
        }
        assert_eq!(budget.check(at(0), &keys[2]), Ok(()));
        assert_eq!(budget.check(at(8_641), &keys[0]), Ok(()), "a tenth of the day later there is a tenth more");
        assert_eq!(*budget.in_debt(), []);
        budget.charge(at(8_641), ann, keys[0], 1_000);
        assert_eq!(*budget.in_debt(), [ann]);
        assert!(budget.check(at(8_641 + 17_280), &keys[0]).is_err() && budget.in_debt().is_empty());
    }
}
