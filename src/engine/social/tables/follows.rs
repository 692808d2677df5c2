//! Which follows are in effect.
//!
//! A follow is one toggle of the follower. It is a *request* if the other account was locked at the follow's timestamp,
//! until that account approves it or unlocks. This is derived from the records whenever it is read. So if one side of a
//! partition locks an account and the other side accepts a follow later, that follow becomes a request in the merge.

#[cfg(test)]
mod tests;

use crate::replica::keys::{self, Timestamp};
use crate::replica::rows::Table;
use crate::social::tables::records;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::users::account::FollowState;

/// The follows in a view.
#[derive(Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "each saves a lookup")]
pub(crate) struct Follows<'a> {
    view: View<'a>,
    /// Whether any account was ever locked.
    has_locks: bool,
    /// Whether any follow is a request because its follower was silenced.
    has_screened: bool,
}

impl<'a> Follows<'a> {
    pub(crate) fn new(view: View<'a>) -> Self {
        let locks = Topic::Locks.key();
        let has_locks = view.rows.has_any(Table::Topics, &locks, &keys::end(&locks));
        Self { view, has_locks, has_screened: records::is_in_use(view.rows, Collection::ScreenedFollow) }
    }

    /// When a follow that was requested at `requested` took effect; `None` while it is pending. Blocks are ignored.
    pub(crate) fn approved_at(&self, follower: UserId, followee: UserId, requested: Timestamp) -> Option<Timestamp> {
        let lock = || self.view.record_before(followee, Collection::Locked, &RecordKey::Own, Some(requested));
        let is_locked = self.has_locks && lock().is_some_and(|(_, row)| row.is_on());
        let is_screened = self.has_screened
            && records::is_on(self.view.rows, follower, Collection::ScreenedFollow, &RecordKey::Account(followee));
        if !is_locked && !is_screened {
            return Some(requested);
        }
        let approval =
            Record { collection: Collection::FollowApproval, key: RecordKey::Account(follower), value: Value::On };
        let unlock = Record { collection: Collection::Locked, key: RecordKey::Own, value: Value::Off };
        [approval, unlock].iter().filter_map(|record| self.view.first_write_after(followee, record, requested)).min()
    }

    /// When the current follow was requested, whether or not it is in effect.
    pub(crate) fn requested_at(&self, follower: UserId, followee: UserId) -> Option<Timestamp> {
        self.view.on_since(follower, Collection::Follow, &RecordKey::Account(followee))
    }

    /// Since when a follow is approved. Blocks are ignored.
    pub(crate) fn since(&self, follower: UserId, followee: UserId) -> Option<Timestamp> {
        self.approved_at(follower, followee, self.requested_at(follower, followee)?)
    }

    /// Whether a follow waits for approval. Blocks are ignored.
    pub(crate) fn is_pending(&self, follower: UserId, followee: UserId) -> bool {
        (self.has_screened || (self.has_locks && self.view.has_written(followee, Collection::Locked)))
            && self
                .requested_at(follower, followee)
                .is_some_and(|at| self.approved_at(follower, followee, at).is_none())
    }

    /// The state of a follow. It is suspended while the followee blocks the follower.
    pub(crate) fn state(&self, follower: UserId, followee: UserId) -> FollowState {
        if !self.view.is_on(follower, Collection::Follow, &RecordKey::Account(followee))
            || self.view.is_on(followee, Collection::Block, &RecordKey::Account(follower))
        {
            return FollowState::None;
        }
        if self.is_pending(follower, followee) { FollowState::Requested } else { FollowState::Following }
    }

    /// Whether a follow is in effect.
    pub(crate) fn is_following(&self, follower: UserId, followee: UserId) -> bool {
        self.state(follower, followee) == FollowState::Following
    }

    /// The accounts that an account follows with their approval, each with the timestamp since when. Blocks are ignored.
    pub(crate) fn followees(&self, follower: UserId) -> impl Iterator<Item = (UserId, Timestamp)> {
        let requested = self.view.accounts_on(follower, Collection::Follow).into_iter();
        requested.filter_map(move |(followee, at)| Some((followee, self.approved_at(follower, followee, at)?)))
    }
}
