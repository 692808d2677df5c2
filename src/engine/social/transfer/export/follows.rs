//! Whether an exported follow is in effect.
//!
//! That follows from records which a mirror does not get. So a follow says whether it is pending as of the export's cursor, and
//! is exported again when an approval, a lock or a block changes that.

use crate::replica::rows::Rows;
use crate::social::tables::follows::Follows;
use crate::social::tables::item::Item;
use crate::social::tables::scan::Ids;
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use gaggle_base::id::{RequestId, UserId, VersionVector};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::export::ExportCursor;

/// The most follows that are repeated on the page of the entry that decides them.
const REPEATED_MAX: usize = 100;

/// The account that an entry follows.
fn followee(payload: &Payload) -> Option<UserId> {
    let Payload::Record(Record {
        collection: Collection::Follow, key: RecordKey::Account(user), value: Value::On, ..
    }) = payload
    else {
        return None;
    };
    Some(*user)
}

/// Whether a follow exists among these entries, but is not in effect.
fn is_pending_in(rows: &dyn Rows, entries: &VersionVector, follower: UserId, followee: UserId) -> bool {
    let follows = Follows::new(View::new(rows, entries));
    follows.requested_at(follower, followee).is_some() && !follows.is_following(follower, followee)
}

/// Whether an entry is a follow that is not in effect for a reader who has reached this cursor.
pub(super) fn is_pending(rows: &dyn Rows, cursor: &ExportCursor, follower: UserId, payload: &Payload) -> bool {
    let entries = cursor.tables.as_ref().map_or(&cursor.held, |place| &place.upto);
    followee(payload).is_some_and(|followee| is_pending_in(rows, entries, follower, followee))
}

/// Whether a delivered entry is the last write of a follow, which the later entries of a view have decided.
pub(super) fn is_decided(view: View<'_>, delivered: &VersionVector, follow: &Item, payload: &Payload) -> bool {
    let Some(followee) = followee(payload) else { return false };
    let last = view.record(follow.user, Collection::Follow, &RecordKey::Account(followee));
    last.is_some_and(|(at, _)| at == follow.timestamp)
        && is_pending_in(view.rows, delivered, follow.user, followee)
            != is_pending_in(view.rows, view.upto, follow.user, followee)
}

/// The follows that an entry decides, which leads from the vector `before` to `after`. `None` if they are too many.
pub(super) fn decided_by(
    rows: &dyn Rows,
    entry: &Entry,
    before: &VersionVector,
    after: &VersionVector,
) -> Option<Vec<(Item, (RequestId, Payload))>> {
    let Payload::Record(Record { collection, key, .. }) = &entry.payload else { return Some(Vec::new()) };
    let followee = RecordKey::Account(entry.user);
    let candidates = match (collection, key) {
        (Collection::FollowApproval | Collection::Block, RecordKey::Account(follower)) => vec![*follower],
        (Collection::Locked, _) => Ids::owners_of(rows, Collection::Follow, &followee).descending(None).collect(),
        (_, _) => return Some(Vec::new()),
    };

    let view = View::new(rows, after);
    let last_write = |follower| {
        let (at, row) = view.record(follower, Collection::Follow, &followee)?;
        let entry = (row.cause.request.clone(), Payload::Record(row.record.clone()));
        Some((Item::of_record(follower, at, row), entry))
    };
    let follows = candidates.into_iter().filter_map(last_write);
    let decided = follows.filter(|(follow, (_, payload))| is_decided(view, before, follow, payload));
    Some(Vec::from_iter(decided.take(REPEATED_MAX + 1))).filter(|all| all.len() <= REPEATED_MAX)
}
