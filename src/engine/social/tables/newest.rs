//! What a reader caches to merge authors' lists without opening all of them.

use std::cell::RefCell;
use std::collections::BTreeMap;

use crate::replica::keys::{self, Timestamp};
use crate::replica::memo::{Cached, Memo};
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::tables::item::Item;
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::topic::{BY, Topic};
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::RecordKey;

/// The memory for an author's newest timestamp, and the number of those that are kept.
const AUTHOR_BYTES: usize = 48;
const AUTHORS_MAX: usize = limits::CACHE_BYTES_MAX / 64;
/// An account with more stored follows and unfollows than this is read without the cache, which skips long histories.
const WRITES_MAX: usize = 4 * limits::SUBJECTS_MAX;

/// The newest items of authors, and whom accounts follow.
#[derive(Debug, Default)]
pub(crate) struct NewestCache {
    /// The newest items of each author.
    pub(super) items: Memo<UserId, Vec<Item>>,
    follows: Memo<UserId, Option<StoredFollows>>,
    /// No item of an author is later than this. A new item raises it, so posting causes no cache miss. The ids are
    /// numbers, which compare faster than bytes.
    bounds: RefCell<BTreeMap<u128, Hlc>>,
}

/// An account's follows and follow requests.
#[derive(Debug, Clone, PartialEq, Default)]
struct StoredFollows {
    /// Each account, and when the follow was requested.
    accounts: Vec<(UserId, Timestamp)>,
    /// The list is valid in every view that holds these entries.
    entries: VersionVector,
}

impl Cached for Option<StoredFollows> {
    fn text_bytes(&self) -> usize {
        self.as_ref().map_or(0, |follows| size_of_val(&follows.accounts[..]))
    }
}

impl StoredFollows {
    fn load(rows: &dyn Rows, user: UserId) -> Option<Self> {
        let (prefix, mut found, mut writes) =
            (records::collection_prefix(user, Collection::Follow), Self::default(), 0);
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

impl NewestCache {
    /// Takes note of a row that was written or removed.
    pub(crate) fn invalidate(&mut self, table: Table, key: &[u8]) {
        self.items.invalidate(table, key);
        self.follows.invalidate(table, key);
        if table == Table::Topics
            && key.starts_with(&[BY])
            && let Some((at, author)) = keys::parse_listed(key)
            && let Some(bound) = self.bounds.get_mut().get_mut(&u128::from_be_bytes(author.0))
        {
            *bound = at.hlc.max(*bound);
        }
    }

    /// The memory that it takes, approximately.
    pub(crate) fn bytes(&self) -> usize {
        self.items.bytes() + self.follows.bytes() + self.bounds.borrow().len() * AUTHOR_BYTES
    }

    /// Frees some memory. The bounds go last: each saves a lookup, and takes far less than a list.
    pub(crate) fn evict(&mut self) {
        let (items, follows) = (self.items.bytes(), self.follows.bytes());
        if 4 * (items + follows) < self.bytes() {
            // Ids are hashes, so this drops an arbitrary quarter.
            let bounds = self.bounds.get_mut();
            (0..=bounds.len() / 4).for_each(|_| _ = bounds.pop_last());
        } else if items > follows {
            self.items.evict();
        } else {
            self.follows.evict();
        }
    }

    /// Starts a new query.
    pub(crate) fn reset_hits(&mut self) {
        self.items.reset_hits();
        self.follows.reset_hits();
    }

    /// The accounts that a user has requested to follow, and when; `None` if `upto` lacks one of those writes.
    pub(crate) fn follows(
        &self,
        rows: &dyn Rows,
        user: UserId,
        upto: &VersionVector,
    ) -> Option<Vec<(UserId, Timestamp)>> {
        let stored = self.follows.get(rows, user, |rows| StoredFollows::load(rows, user))?;
        upto.covers(&stored.entries).then_some(stored.accounts)
    }

    /// A timestamp that none of an author's posts and boosts is after; zero if there are none.
    pub(crate) fn bound(&self, rows: &dyn Rows, author: UserId) -> Hlc {
        let (mut bounds, id) = (self.bounds.borrow_mut(), u128::from_be_bytes(author.0));
        if let Some(bound) = bounds.get(&id) {
            return *bound;
        }
        let (list, mut bound) = (Topic::By(author).key(), Hlc::ZERO);
        rows.descend(Table::Topics, &list, &keys::end(&list), &mut |key, _| {
            bound = keys::clock(&key[list.len()..]).unwrap_or_default().max(Hlc(1));
            Walk::Stop
        });
        if bounds.len() >= AUTHORS_MAX {
            bounds.clear();
        }
        // Without a version, the row may have been withheld.
        bounds.extend(rows.version().map(|_| (id, bound)));
        bound
    }
}
