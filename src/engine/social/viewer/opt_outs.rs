//! What accounts have chosen to hide: their follows, and their posts in search. An opt-out counts as soon as the host
//! stores it.

use super::access::Viewer;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::RecordKey;

impl Viewer<'_> {
    /// Whether the viewer may know that one of these accounts follows the other. Either can hide it, because a hidden
    /// list could otherwise be rebuilt from all other accounts' lists.
    pub(crate) fn may_know_follow(&self, accounts: [UserId; 2]) -> bool {
        accounts.contains(&self.user)
            || !accounts.iter().any(|user| self.has_opted_out(*user, Collection::HiddenFollows))
    }

    /// Whether a search finds an author's public posts even if the viewer has not interacted with them.
    pub(crate) fn may_search(&self, author: UserId) -> bool {
        !self.has_opted_out(author, Collection::SearchOptOut)
    }

    fn has_opted_out(&self, user: UserId, collection: Collection) -> bool {
        [self.view, self.view.unbounded()].iter().any(|view| view.is_on(user, collection, &RecordKey::Own))
    }
}
