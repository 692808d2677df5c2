//! Keeps concurrent requests at one gateway from choosing the same slot for an app or its token.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use gaggle_base::id::PublicKey;

/// The slots that requests at this gateway may be about to write, by owner.
#[derive(Debug, Default)]
pub(crate) struct Claims(Mutex<BTreeSet<PublicKey>>);

impl Claims {
    /// Returns `None` if another request has claimed the slot.
    pub(super) fn claim(&self, owner: PublicKey, secret: String) -> Option<Claim<'_>> {
        let is_new = self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(owner);
        is_new.then(|| Claim { claims: self, owner, secret })
    }
}

/// A new secret. No other request at this gateway gets its slot until this is dropped.
pub(crate) struct Claim<'a> {
    claims: &'a Claims,
    owner: PublicKey,
    pub(crate) secret: String,
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.claims.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.owner);
    }
}
