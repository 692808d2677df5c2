//! What a reader caches to merge authors' lists without opening all of them.

use std::cell::LazyCell;

use crate::replica::caching::memo::Cached;
use crate::replica::keys::{self, Timestamp};
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::tables::derived::{Derived, shortcuts};
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::topic::BY;
use crate::social::tables::view::View;
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::RecordKey;

/// An account with more stored follows and unfollows than this is read without the cache, which skips long histories.
const WRITES_MAX: usize = 4 * limits::SUBJECTS_MAX;

/// An account's follows and follow requests.
#[derive(Debug, Clone, PartialEq, Default)]
struct StoredFollows {
    /// Each account, and when the follow was requested.
    accounts: Vec<(UserId, Timestamp)>,
    /// The list is valid in every view that holds these entries.
    entries: VersionVector,
}

impl Cached for Option<StoredFollows> {
    fn heap_bytes(&self) -> usize {
        self.as_ref().map_or(0, |follows| size_of_val(&follows.accounts[..]))
    }
}

impl StoredFollows {
    fn load(rows: &dyn Rows, user: UserId) -> Option<Self> {
        let prefix = records::collection_prefix(user, Collection::Follow);
        let mut found = Self::default();
        let mut writes = 0;
        rows.ascend(Table::Settings, &prefix, &keys::end(&prefix), &mut |key, value| {
            if let Some((at, row)) = RecordRow::parse(key, value)
                && let RecordKey::Account(account) = row.record.key
            {
                found.entries.raise(at.origin, row.cause.entries.seq);
                let earlier = found.accounts.pop_if(|(last, _)| *last == account);
                found.accounts.extend(row.is_on().then_some(earlier.unwrap_or((account, at))));
            }
            writes += 1;
            if writes < WRITES_MAX { Walk::On } else { Walk::Stop }
        });
        (writes < WRITES_MAX).then_some(found)
    }
}

/// The accounts that a user has requested to follow, and when. `None` without a cache, or if the view lacks one of those
/// writes.
pub(crate) fn follows(view: View<'_>, user: UserId) -> Option<Vec<(UserId, Timestamp)>> {
    let stored = view.memo?.get(view.rows, user, |rows| StoredFollows::load(rows, user))?;
    view.upto.covers(&stored.entries).then_some(stored.accounts)
}

/// Gives each author a timestamp that none of the author's posts and boosts is after; zero only if there are none.
pub(crate) fn bounds(view: View<'_>) -> impl Fn(UserId) -> Hlc {
    let derived = LazyCell::new(move || Derived::with_shortcuts(view.rows));
    move |author| {
        let mut list = [BY; 1 + keys::USER];
        list[1..].copy_from_slice(&author.0);
        // Hundreds of authors share a page of the shortcuts, while each list has its own.
        let look_up = || match *derived {
            Some(derived) => derived.newest_of(author),
            None => shortcuts::newest_item(view.rows, author).unwrap_or_default(),
        };
        view.memo.map_or(Hlc(u64::MAX), |memo| memo.bound(view.rows, list, look_up))
    }
}
