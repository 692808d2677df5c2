//! Locked accounts: suspended ones in which nobody can log in, appeal, export or delete.
//!
//! A thief has Ann's password, so staff suspend her account. If it stayed open, the thief could download her messages and
//! delete it. An account is therefore open only if its suspension has a strike, and staff have not locked it. Releases before
//! cluster version 14 wrote no strikes, so their suspensions stay as complete as they were.

use super::causes::{History, Write};
use crate::replica::rows::Rows;
use crate::social::tables::records;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, operator_id};

/// Whether an account is locked.
pub(crate) fn is_locked(rows: &dyn Rows, user: UserId) -> bool {
    let account = RecordKey::Account(user);
    if !records::is_on(rows, operator_id(), Collection::Suspend, &account) {
        return false;
    }
    let history = History::load(rows, Collection::Suspend, user);
    is_set(rows, user, &history) || !history.is_explained(rows)
}

/// Whether staff have locked an account during the suspension with this history.
pub(crate) fn is_set(rows: &dyn Rows, user: UserId, history: &History) -> bool {
    let lock = records::last(rows, operator_id(), Collection::SuspensionLock, &RecordKey::Account(user));
    lock.is_some_and(|(at, row)| row.is_on() && Some(at.hlc) >= history.by_staff_since())
}

/// The decision that was the newest when staff unlocked an account, if they have.
pub(crate) fn unlocked(rows: &dyn Rows, user: UserId, history: &History) -> Option<Write> {
    let (at, row) = records::last(rows, operator_id(), Collection::SuspensionLock, &RecordKey::Account(user))?;
    history.explained_by(at.hlc).filter(|_| !row.is_on())
}
