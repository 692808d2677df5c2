//! The last known owners of tokens. They grant nothing by themselves: the cluster confirms each use.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::time::Instant;

use gaggle_base::id::{PublicKey, UserId};

/// The most tokens whose owners a gateway remembers, in about 8 MB.
const OWNERS_MAX: usize = 100_000;

/// Whose each token was when it was last accepted.
#[derive(Default)]
pub(super) struct Owners(Mutex<Known>);

#[derive(Default)]
struct Known {
    accepted: BTreeMap<PublicKey, (UserId, Instant)>,
    /// When this gateway has last changed an account or revoked a token. It believes no earlier confirmation.
    doubted: Option<Instant>,
}

impl Owners {
    fn lock(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes that the cluster has accepted a key at some time after this one.
    pub(super) fn accept(&self, key: PublicKey, user: UserId, at: Instant) {
        let accepted = &mut self.lock().accepted;
        if accepted.len() >= OWNERS_MAX {
            accepted.clear();
        }
        accepted.insert(key, (user, at));
    }

    /// The owner of a key, and when that was confirmed, unless it is in doubt.
    pub(super) fn get(&self, key: &PublicKey) -> Option<(UserId, Option<Instant>)> {
        let known = self.lock();
        let &(user, at) = known.accepted.get(key)?;
        Some((user, Some(at).filter(|at| Some(*at) > known.doubted)))
    }

    pub(super) fn forget(&self, key: &PublicKey) {
        self.lock().accepted.remove(key);
    }

    pub(super) fn doubt_all(&self) {
        self.lock().doubted = Some(Instant::now());
    }
}
