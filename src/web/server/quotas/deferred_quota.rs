//! Shares the queue of deferred activities among their senders, so that none can crowd out another.

use std::collections::BTreeMap;
use std::time::Duration;

use gaggle_base::limits;

/// What even the smallest activity counts, which bounds their number.
const BYTES_MIN: usize = 1 << 10;
/// The second half of the queue is only for the servers that have less than this in it.
const SMALL_SERVER_BYTES: usize = 64 << 10;

/// The space that the waiting activities take.
#[derive(Debug, Default)]
pub(crate) struct Usage {
    /// By the URI of an account, and by the name of a server.
    senders: BTreeMap<String, usize>,
    total: usize,
}

/// Whether an activity adds something or takes something back.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Intent {
    Add,
    /// It may exceed each limit by a quarter, so that a like does not outlast its `Undo`.
    Retract,
}

fn server_of(account: &str) -> &str {
    account.split('/').nth(2).unwrap_or_default()
}

impl Usage {
    pub(crate) fn add(&mut self, account: &str, bytes: usize) {
        for sender in [account, server_of(account)] {
            *self.senders.entry(sender.to_owned()).or_default() += bytes.max(BYTES_MIN);
        }
        self.total += bytes.max(BYTES_MIN);
    }

    pub(crate) fn has_space(&self, account: &str, bytes: usize, intent: Intent) -> bool {
        let fits = |used: usize, max: usize| {
            used + bytes.max(BYTES_MIN) <= max + if matches!(intent, Intent::Retract) { max / 4 } else { 0 }
        };
        let [own, server] = [account, server_of(account)].map(|sender| self.senders.get(sender).copied().unwrap_or(0));
        fits(own, limits::DEFERRED_ACCOUNT_BYTES_MAX)
            && fits(server, limits::DEFERRED_SERVER_BYTES_MAX)
            && fits(self.total, limits::DEFERRED_BYTES_MAX)
            && (fits(self.total, limits::DEFERRED_BYTES_MAX / 2) || fits(server, SMALL_SERVER_BYTES))
    }

    /// The time before the queue is read again. It grows with the queue, so that reading takes a constant share of it.
    pub(crate) fn lifetime(&self) -> Duration {
        Duration::from_secs(5 + (self.total >> 17) as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds likes until there is no space, and counts them.
    fn flood(usage: &mut Usage, server: usize, account: usize, intent: Intent) -> usize {
        let uri = format!("https://{server}.example/{account}");
        std::iter::from_fn(|| usage.has_space(&uri, 300, intent).then(|| usage.add(&uri, 300))).count()
    }

    #[test]
    fn a_flood_leaves_space_for_other_accounts_and_servers() {
        let usage = &mut Usage::default();
        for server in 0..4 {
            assert_eq!(
                [0, 1, 2, 3, 4].map(|account| flood(usage, server, account, Intent::Add)),
                [1_024, 1_024, 1_024, 1_024, 0]
            );
        }
        assert_eq!(flood(usage, 0, 0, Intent::Retract), 256);
        assert!((4..256).all(|server| flood(usage, server, 0, Intent::Add) == 64));
        assert_eq!((flood(usage, 256, 0, Intent::Add), usage.total), (0, limits::DEFERRED_BYTES_MAX));
    }
}
