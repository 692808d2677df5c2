//! Which entries belong to a boost for followers only, and so are left out of a public export.

use crate::replica::keys::Timestamp;
use crate::social::tables::boosts;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::{Record, Value};

/// Whether the entry with this timestamp is such a boost, its visibility or its undo.
///
/// The undo of a boost that was public is not, because a mirror may have that boost.
pub(super) fn is_private(view: View<'_>, at: Hlc, user: UserId, payload: &Payload) -> bool {
    let Payload::Record(Record { collection, key, value, .. }) = payload else { return false };
    let Some(at) = Timestamp::first_of(at) else { return false };
    let was_restricted = |at| boosts::was_restricted(view.rows, user, key, at);
    match (collection, value) {
        (Collection::BoostVisibility, Value::Off) => was_restricted(at),
        (Collection::BoostVisibility, _) => Visibility::of_boost(value).is_some_and(Visibility::is_restricted),
        (Collection::Boost, Value::Off) => {
            let undone = view.turned_on_before(user, Collection::Boost, key, Some(at));
            was_restricted(undone.map_or(at, |(start, _)| start))
        }
        (Collection::Boost, _) => was_restricted(at) || boosts::is_restricted(view.rows, user, key),
        (_, _) => false,
    }
}
