//! Classifies the alarms of a status that overlap with the doctor's own checks.
//!
//! The released status message carries alarms as text only, and hosts of every release send these beginnings. This is the
//! only place where the doctor reads them.

use gaggle_base::id::{HostId, ProcessId};

/// What an alarm is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Subject {
    HostDown(HostId),
    /// A gateway reports why it does not serve.
    Gateway(ProcessId),
    /// The hosts' clocks, or the dates of new posts.
    Clocks,
}

impl Subject {
    /// `None` for any other alarm.
    pub(super) fn of(alarm: &str) -> Option<Self> {
        match alarm.split(' ').collect::<Vec<_>>()[..] {
            [host, "is", "down", ..] => host.parse().ok().map(Self::HostDown),
            ["the", "gateway", process, "of", ..] => process.parse().ok().map(Self::Gateway),
            ["the", "clock" | "clocks", ..] | ["new", "posts", ..] => Some(Self::Clocks),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_alarms_are_classified() {
        for (alarm, subject) in [
            ("b is down or unreachable: run", Some(Subject::HostDown("b".parse().unwrap()))),
            ("the gateway B1 of b does not serve: why", Some(Subject::Gateway("B1".parse().unwrap()))),
            ("the clock of b is 9s ahead: check", Some(Subject::Clocks)),
            ("the clocks of a and b differ by 9s: check", Some(Subject::Clocks)),
            ("new posts are dated 3 days behind most clocks: check", Some(Subject::Clocks)),
            ("B1 of b is dead: wait", None),
        ] {
            assert_eq!(Subject::of(alarm), subject, "{alarm}");
        }
    }
}
