//! Collects the accounts that primaries attach to the responses for one HTTP request.

use std::sync::{Mutex, MutexGuard, PoisonError};

use gaggle_base::id::UserId;
use gaggle_protocol::model::requests::accounts::Accounts;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::wire::client::Response;

/// The accounts that the responses have brought so far.
#[derive(Debug, Default)]
pub struct Attached(Mutex<Vec<Accounts>>);

impl Attached {
    fn lock(&self) -> MutexGuard<'_, Vec<Accounts>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn collect(&self, response: &mut Response) {
        let page = if let Response::Performed(_, outcome) = response {
            outcome.rendered.as_mut()
        } else if let Response::Queried(page) = response {
            Some(page)
        } else {
            None
        };
        self.lock().extend(page.and_then(QueryResponse::accounts_mut).and_then(Option::take).map(|accounts| *accounts));
    }

    /// Whether all pages were read as this account. `None` if there was no page.
    pub fn confirms(&self, user: UserId) -> Option<bool> {
        self.lock().iter().map(|accounts| accounts.reader == user).min()
    }

    /// The names and encoded profiles that have arrived since the last call.
    pub fn take_profiles(&self) -> Vec<(String, Vec<u8>)> {
        self.lock()
            .iter_mut()
            .flat_map(|page| page.profiles.drain(..))
            .map(|(name, bytes)| (name, bytes.into()))
            .collect()
    }
}
