//! Whom a request is counted for. Keys cost nothing, so a limit for each key would be none.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crate::id::UserId;

/// Who may have only so many reads, writes and feeds at a primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Share {
    /// A person, with all devices.
    Person(UserId),
    /// The operators, or one key that they name: a front door has its own budgets for people.
    Key(UserId),
    /// All keys without a name that come from one address.
    Address(IpAddr),
}

/// How many of something each one has. Who has none takes no room.
#[derive(Debug)]
pub(crate) struct Counts<K>(BTreeMap<K, usize>);

impl<K> Default for Counts<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord> Counts<K> {
    pub(crate) fn of(&self, key: &K) -> usize {
        self.0.get(key).copied().unwrap_or_default()
    }

    pub(crate) fn total(&self) -> usize {
        self.0.values().sum()
    }

    pub(crate) fn add(&mut self, key: K) {
        *self.0.entry(key).or_default() += 1;
    }

    pub(crate) fn remove(&mut self, key: &K) {
        match self.0.get_mut(key) {
            Some(1) => drop(self.0.remove(key)),
            Some(count) => *count -= 1,
            None => debug_assert!(false, "removed more often than added"),
        }
    }
}
