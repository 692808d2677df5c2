//! The visibility of boosts. It is a record of its own, which precedes the boost and outlives its undo.

use crate::replica::keys::Timestamp;
use crate::replica::rows::Rows;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::RecordKey;

/// The visibility of an account's latest boost of a post; `None` if it is that of the post.
pub(crate) fn visibility(rows: &dyn Rows, by: UserId, post: &RecordKey) -> Option<Visibility> {
    visibility_before(rows, by, post, None)
}

fn visibility_before(rows: &dyn Rows, by: UserId, post: &RecordKey, at: Option<Timestamp>) -> Option<Visibility> {
    let (_, row) = View::of_all(rows).record_before(by, Collection::BoostVisibility, post, at)?;
    Visibility::of_boost(&row.record.value)
}

/// Whether an account's latest boost of a post is only for its followers.
pub(crate) fn is_restricted(rows: &dyn Rows, by: UserId, post: &RecordKey) -> bool {
    visibility(rows, by, post).is_some_and(Visibility::is_restricted)
}

/// The same for the boost that was written at this timestamp.
pub(crate) fn was_restricted(rows: &dyn Rows, by: UserId, post: &RecordKey, at: Timestamp) -> bool {
    visibility_before(rows, by, post, Some(at)).is_some_and(Visibility::is_restricted)
}
