//! What each person may have stored in a day.
//!
//! Only the commit knows for sure whom a key speaks for, so a write is charged once it is accepted. When a person's budget is used up, the
//! key that wrote last is refused until it has grown enough for one more write. Another key of the same person gets its first
//! writes through, so that the owner can still log in. Whoever has used two days' budgets in that way is refused by the store, with every key.
//! Revocations always pass, and cost nothing.

use std::collections::BTreeMap;

use gaggle_base::budget::Budget;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::time::{DAY, Instant};

/// The budgets of a primary. They begin anew with each.
#[derive(Debug)]
pub(crate) struct PersonBudget {
    bytes: Budget<UserId>,
    /// Keys whose person has none left, and until when.
    refused: BTreeMap<PublicKey, Instant>,
    /// People who have used the next day's, too, and until when.
    in_debt: BTreeMap<UserId, Instant>,
}

impl PersonBudget {
    pub(crate) fn new(bytes_per_day: u64) -> Self {
        Self { bytes: Budget::new(bytes_per_day, DAY), refused: BTreeMap::new(), in_debt: BTreeMap::new() }
    }

    /// Refuses the next write of a key whose person has used too much.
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

    /// A write of this person, which this key asked for, was stored.
    pub(crate) fn charge(&mut self, now: Instant, (user, key): (UserId, PublicKey), bytes: u64) {
        if let Err(wait) = self.bytes.charge(now, user, bytes) {
            self.refused.insert(key, now + wait);
            self.in_debt.extend(wait.checked_sub(DAY).map(|wait| (user, now + wait)));
        }
    }

    /// Whom the store is to refuse.
    pub(crate) fn in_debt(&self) -> Box<[UserId]> {
        self.in_debt.keys().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_person_who_has_written_too_much_is_refused_with_every_key() {
        let mut budget = PersonBudget::new(1_000);
        let [ann, bob] = [1, 2].map(|byte| UserId([byte; 16]));
        let keys = [1, 2, 3].map(|byte| PublicKey([byte; 32]));
        let at = |seconds: u64| Instant::from_micros(seconds * 1_000_000);
        budget.charge(at(0), (ann, keys[0]), 900);
        assert_eq!(budget.check(at(0), &keys[0]), Ok(()));
        budget.charge(at(0), (ann, keys[0]), 200);
        budget.charge(at(0), (ann, keys[1]), 200);
        budget.charge(at(0), (bob, keys[2]), 900);
        // What was stored counts, however much came at once.
        for (key, wait) in [(keys[0], "in 8641 s"), (keys[1], "in 25921 s")] {
            let refusal = budget.check(at(0), &key).unwrap_err();
            assert!(refusal.code == ErrorCode::OverBudget && refusal.message.contains(wait), "{refusal}");
        }
        assert_eq!(budget.check(at(0), &keys[2]), Ok(()));
        assert_eq!(budget.check(at(8_641), &keys[0]), Ok(()), "a tenth of the day later there is a tenth more");
        assert_eq!(*budget.in_debt(), []);
        budget.charge(at(8_641), (ann, keys[0]), 1_000);
        assert_eq!(*budget.in_debt(), [ann]);
        assert!(budget.check(at(8_641 + 17_280), &keys[0]).is_err() && budget.in_debt().is_empty());
    }
}
