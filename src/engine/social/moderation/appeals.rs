//! Whether a strike is still in force, and whether an appeal against it waits for a decision.

use super::causes::{self, History};
use crate::replica::rows::Rows;
use crate::social::dates;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::users::strike::{Appeal, Decision, Measure, Strike};

/// The strike, the appeal or the decision under the key of a strike.
pub(crate) fn stored<T>(view: View<'_>, of: Collection, key: UserId) -> Option<(Hlc, T)>
where
    T: for<'a> minicbor::Decode<'a, ()>,
{
    let (at, row) = view.record(operator_id(), of, &RecordKey::Id(key))?;
    Some((at.hlc, row.record.value.get()?))
}

/// The strike with a key. Release 822c9c7a also stored appeals against suspensions without one, under a key that ends with
/// the suspension's timestamp.
pub(crate) fn strike(view: View<'_>, account: UserId, key: UserId) -> (Hlc, Strike) {
    let since = Hlc(key.0.last_chunk().copied().map_or(0, u64::from_be_bytes));
    stored(view, Collection::Strike, key).unwrap_or_else(|| (since, Strike::new(account, Measure::Suspend, "")))
}

/// Whether the appeal against a strike was approved; `None` without a decision.
pub(crate) fn is_approved(view: View<'_>, key: UserId) -> Option<bool> {
    stored::<Decision>(view, Collection::AppealDecision, key).map(|(_, decision)| decision.is_approved)
}

/// Whether the sanction of a strike has held since that was written. A warning has none, and always holds.
pub(crate) fn sanction_holds(view: View<'_>, at: Hlc, strike: &Strike) -> bool {
    strike.sanction(strike.account).is_none_or(|(collection, key)| {
        if collection == Collection::Remove {
            return view.on_since(operator_id(), collection, &key).is_some_and(|since| since.hlc <= at);
        }
        let history = History::load(view.rows, collection, strike.account);
        history.explained_by(at).is_some_and(|write| history.causes().iter().any(|cause| cause.key == write.key))
    })
}

/// Whether an appeal that an account has filed before a time still waits for a decision.
pub(crate) fn is_pending_from_before(rows: &dyn Rows, account: UserId, time: Wall) -> bool {
    let view = View::of_all(rows);
    let is_pending = |key| {
        let Some((filed, appeal)) = stored::<Appeal>(view, Collection::Appeal, key) else { return false };
        let (at, strike) = strike(view, account, key);
        let is_in_time = appeal.account == account && dates::of(rows, filed) < time;
        is_in_time && is_approved(view, key).is_none() && sanction_holds(view, at, &strike)
    };
    causes::strike_keys(rows, Collection::Appeal, account).any(is_pending)
}
