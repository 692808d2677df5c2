//! Decides whether the failures of an outside service are the site's fault, or only those of some recipients.
//!
//! Only failures since the last success count. They are the site's fault if
//!
//! - the service has refused three attempts, as after a changed password, or has not worked for a grace period, and
//! - the failures that may be due to their recipients have hit three who had no trouble before.
//!
//! Gateways take turns at the attempts of a message, so none sees them all. A failure may therefore say for how long its
//! message has been tried, which then counts instead.
//!
//! A new post goes to many servers at once, and those that are down answer last. So such a failure does not count if
//! the service has worked just before.

use std::collections::BTreeSet;
use std::time::Duration;

use gaggle_base::id::UserId;
use gaggle_base::time::{Wall, micros};

/// The refusals, and the recipients, that show a fault of the site.
const EVIDENCE: usize = 3;
/// A message has had that many attempts after this time.
const THIRD_ATTEMPT: Duration = Duration::from_secs(30);
/// The recipients whose trouble is remembered.
const TROUBLED_MAX: usize = 100_000;

/// An attempt that has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceFailure {
    /// What the service has answered. It names no recipient.
    pub answer: String,
    /// Whether waiting is unlikely to help.
    pub is_refusal: bool,
    /// Set if the recipient may be the cause.
    pub recipient: Option<UserId>,
    /// For how long any gateway has tried this message, if several do.
    pub tried_for: Option<Duration>,
}

/// The failures since the last success.
#[derive(Debug)]
struct Streak {
    began: Wall,
    last: Wall,
    answer: String,
    refusals: usize,
    /// Up to [`EVIDENCE`] recipients. `None` once a failure was none of a recipient.
    suspects: Option<BTreeSet<UserId>>,
}

/// What one gateway knows of one service.
#[derive(Debug, Default)]
pub struct ServiceWatch {
    worked_at: Option<Wall>,
    /// When nothing that had failed was being tried any more.
    idle_at: Option<Wall>,
    streak: Option<Streak>,
    /// The recipients whose last attempt has failed.
    troubled: BTreeSet<UserId>,
}

impl ServiceWatch {
    /// When an attempt has last succeeded.
    pub fn worked_at(&self) -> Option<Wall> {
        self.worked_at
    }

    /// That, or when nothing was left that fails, whichever is later.
    pub fn sound_at(&self) -> Option<Wall> {
        self.worked_at.max(self.idle_at)
    }

    /// Whether the service has refused an attempt since the last success.
    pub fn has_refusals(&self) -> bool {
        self.streak.as_ref().is_some_and(|streak| streak.refusals > 0)
    }

    /// Notes that nothing which has failed is still being tried. No success could end a fault then.
    pub fn on_idle(&mut self, now: Wall) {
        self.idle_at = Some(now);
        self.streak = None;
    }

    /// Notes a success, which may also be that of another gateway.
    pub fn on_success(&mut self, at: Wall, recipient: Option<UserId>) {
        self.worked_at = self.worked_at.max(Some(at));
        self.streak.take_if(|streak| streak.last <= at);
        if let Some(recipient) = recipient {
            self.troubled.remove(&recipient);
        }
    }

    /// Notes that a recipient had trouble before this gateway began to watch.
    pub fn on_earlier_trouble(&mut self, recipient: UserId) {
        if self.troubled.len() < TROUBLED_MAX {
            self.troubled.insert(recipient);
        }
    }

    /// Notes a failure. `grace` is as for [`Self::fault`].
    pub fn on_failure(&mut self, now: Wall, failure: ServiceFailure, grace: Duration) {
        let ServiceFailure { answer, is_refusal, recipient, tried_for } = failure;
        if let Some(recipient) = recipient {
            if self.is_own_trouble(now, recipient, grace) {
                return self.on_earlier_trouble(recipient);
            }
            self.on_earlier_trouble(recipient);
        }

        let suspects = Some(BTreeSet::new());
        let streak = self.streak.get_or_insert_with(|| Streak {
            began: now,
            last: now,
            answer: answer.clone(),
            refusals: 0,
            suspects,
        });
        streak.last = now;
        streak.refusals += usize::from(is_refusal);
        if let Some(tried_for) = tried_for {
            streak.began = Wall(now.0.saturating_sub(micros(tried_for)));
            if is_refusal && tried_for >= THIRD_ATTEMPT {
                streak.refusals = streak.refusals.max(EVIDENCE);
            }
        }
        match (recipient, &mut streak.suspects) {
            (Some(recipient), Some(suspects)) if suspects.len() < EVIDENCE => _ = suspects.insert(recipient),
            (Some(_), _) => {}
            (None, _) => {
                streak.suspects = None;
                streak.answer = answer;
            }
        }
    }

    /// Whether a failure of this recipient says nothing about the service.
    fn is_own_trouble(&self, now: Wall, recipient: UserId, grace: Duration) -> bool {
        let suspects = self.streak.as_ref().and_then(|streak| streak.suspects.as_ref());
        if suspects.is_some_and(|suspects| suspects.contains(&recipient)) {
            return false;
        }
        let has_just_worked = self.worked_at.is_some_and(|at| now.0.abs_diff(at.0) < micros(grace / 10));
        has_just_worked || self.troubled.contains(&recipient)
    }

    /// The time of the last failure and the service's answer, if the fault is the site's. An outage must outlast `grace`.
    pub fn fault(&self, grace: Duration) -> Option<(Wall, &str)> {
        let Streak { began, last, answer, refusals, suspects } = self.streak.as_ref()?;
        let is_lasting = *refusals >= EVIDENCE || last.0.saturating_sub(began.0) >= micros(grace);
        let is_general = suspects.as_ref().is_none_or(|suspects| suspects.len() >= EVIDENCE);
        (is_lasting && is_general).then_some((*last, answer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GRACE: Duration = Duration::from_secs(600);

    /// Plays attempts, each as its second, a sign and a recipient's letter. `+` succeeds, `!` is refused, and `?` has no
    /// answer. Returns whether the site is at fault.
    fn is_at_fault(attempts: &str) -> bool {
        let mut watch = ServiceWatch::default();
        for attempt in attempts.split(' ') {
            let (second, rest) = attempt.split_at(attempt.find(['+', '!', '?']).unwrap());
            let now = Wall(second.parse::<u64>().unwrap() * 1_000_000);
            let recipient = rest.as_bytes().get(1).map(|letter| UserId([*letter; 16]));
            if rest.starts_with('+') {
                watch.on_success(now, recipient);
            } else {
                let failure = ServiceFailure {
                    answer: "no".into(),
                    is_refusal: rest.starts_with('!'),
                    recipient,
                    tried_for: None,
                };
                watch.on_failure(now, failure, GRACE);
            }
        }
        watch.fault(GRACE).is_some()
    }

    #[test]
    fn only_a_lasting_and_general_failure_is_a_fault_of_the_site() {
        for (what, attempts, expected) in [
            ("a wrong password", "0+ 1! 11! 31!", true),
            ("two refusals", "1! 11!", false),
            ("a success ends it", "1! 11! 31! 71+", false),
            ("a short outage", "0? 1? 2? 10? 599?", false),
            ("a long outage", "0? 600?", true),
            ("a dead recipient", "0!a 10!a 30!a 9000!a", false),
            ("two dead recipients", "0?a 0?b 9000?a 9000?b", false),
            ("nobody is reached", "0+a 100?a 100?b 100?c 700?a", true),
            ("nobody is reached for a while", "0+a 100?a 100?b 100?c 699?a", false),
            ("everybody refuses", "0!a 0!b 0!c", true),
            ("three dead neighbours on a quiet night", "0+d 10?a 10?b 10?c 3600?a 3600?b 3600?c 7200?a", false),
            ("three that were dead before the last success", "0?a 0?b 0?c 5+d 3600?a 3600?b 3600?c 7200?a", false),
            ("three that had recovered", "0?a 0?b 0?c 5+a 5+b 5+c 3600?a 3600?b 3600?c 7200?a", true),
        ] {
            assert_eq!(is_at_fault(attempts), expected, "{what}");
        }
    }

    #[test]
    fn the_age_of_a_message_counts_whichever_gateway_has_tried_it() {
        let is_at_fault = |attempts: &[(u64, bool, u64)]| {
            let mut watch = ServiceWatch::default();
            for &(second, is_refusal, age) in attempts {
                let tried_for = Some(Duration::from_secs(age));
                let failure = ServiceFailure { answer: "no".into(), is_refusal, recipient: None, tried_for };
                watch.on_failure(Wall(second * 1_000_000), failure, GRACE);
            }
            watch.fault(GRACE).is_some()
        };
        assert!(!is_at_fault(&[(1_000, false, 0), (90_000, false, 0)]), "another gateway has sent the first one");
        assert!(!is_at_fault(&[(1_000, true, 10)]));
        assert!(is_at_fault(&[(1_000, true, 30)]));
        assert!(!is_at_fault(&[(1_000, false, 599)]));
        assert!(is_at_fault(&[(1_000, false, 600)]));
    }
}
