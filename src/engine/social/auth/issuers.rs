//! Invites and reset links end with the authority of the moderator or admin who created them.
//!
//! The audit log names that user: a command's event is stored under the request id of its first write. The rule is
//! evaluated at each use, so it also covers an invite that was created on the other side of a partition.

use crate::replica::keys::Timestamp;
use crate::replica::rows::Rows;
use crate::social::model::admin::{Event, Role};
use crate::social::model::collection::Collection;
use crate::social::model::record::{RecordKey, key_of, operator_id};
use crate::social::moderation;
use crate::social::tables::records;
use gaggle_base::id::UserId;

/// Whether the staff member who created the invite with this hash has been demoted since, or is suspended.
pub(super) fn is_invite_void(rows: &dyn Rows, hash: UserId) -> bool {
    is_void(rows, Collection::InviteTerms, hash, Role::Moderator)
}

/// The same for the reset link that came with the last lockout of an account.
pub(super) fn is_reset_link_void(rows: &dyn Rows, user: UserId) -> bool {
    is_void(rows, Collection::Invite, user, Role::Admin)
}

fn is_void(rows: &dyn Rows, collection: Collection, key: UserId, needed: Role) -> bool {
    let Some((issuer, issued)) = issuer(rows, collection, key) else { return false };
    let grant = records::last(rows, operator_id(), Collection::Role, &RecordKey::Account(issuer));
    let is_authorized = grant.is_some_and(|(granted, row)| {
        let role = row.record.value.get::<Role>();
        // A later grant of the same role follows a demotion, and must not revive what that has ended.
        role > Some(needed) || (role == Some(needed) && granted < issued)
    });
    !is_authorized || moderation::is_suspended(rows, issuer)
}

/// The staff member whose command began with this record, and when. `None` for an operator.
fn issuer(rows: &dyn Rows, collection: Collection, key: UserId) -> Option<(UserId, Timestamp)> {
    let last = |collection, key| records::last(rows, operator_id(), collection, &RecordKey::Id(key));
    let (at, row) = last(collection, key)?;
    let (_, event) = last(Collection::AuditLog, key_of(row.cause.request.as_str()))?;
    Some((event.record.value.get::<Event>()?.by?, at))
}
