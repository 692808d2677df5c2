//! Locked accounts: suspended ones in which nobody can log in, appeal, export or delete.
//!
//! A thief has Ann's password, so staff suspend her account. If it stayed open, the thief could download her messages and
//! delete it. An account is therefore open only if its suspension has a strike, and staff have not locked it. Releases before
//! cluster version 14 wrote no strikes, so their suspensions stay as complete as they were.

use crate::replica::keys::Timestamp;
use crate::replica::rows::Rows;
use crate::social::tables::scan::Ids;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::users::strike::{Measure, Strike};

/// Whether an account is locked. With `before`, it judges the suspension that held just before that timestamp.
pub(crate) fn is_locked(rows: &dyn Rows, user: UserId, before: Option<Timestamp>) -> bool {
    let (view, account) = (View::of_all(rows), RecordKey::Account(user));
    let Some((since, _)) = view.turned_on_before(operator_id(), Collection::Suspend, &account, before) else {
        return false;
    };
    let current = |of, key| view.record(operator_id(), of, &key).filter(|(at, _)| at.hlc >= since.hlc);
    let strike = |key| current(Collection::Strike, RecordKey::Id(key))?.1.record.value.get::<Strike>();
    let mut strikes = strike_keys(rows, Collection::Strike, user).filter_map(strike);
    current(Collection::SuspensionLock, account).is_some_and(|(_, row)| row.is_on())
        || !strikes.any(|strike| strike.account == user && strike.measure == Measure::Suspend)
}

/// The keys of an account's strikes or appeals. They [start](Strike::key) with the first half of its id.
pub(crate) fn strike_keys(rows: &dyn Rows, of: Collection, user: UserId) -> impl Iterator<Item = UserId> {
    let mut end = user;
    end.0[8..].fill(u8::MAX);
    Ids::keys_of(rows, operator_id(), of).descending(Some(end)).take_while(move |key| key.0[..8] == user.0[..8])
}
