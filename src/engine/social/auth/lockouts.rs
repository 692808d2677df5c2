//! Lockouts, with which operators revoke all credentials of an account.

use crate::replica::rows::Rows;
use crate::social::tables::records;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, operator_id};

/// When operators last revoked all credentials of an account, or zero if they never did. A lockout is stored as an
/// invite under the account's id, which cannot collide with the hash of a real invite.
pub(crate) fn last_lockout(rows: &dyn Rows, user: UserId) -> Hlc {
    records::last(rows, operator_id(), Collection::Invite, &RecordKey::Id(user)).map_or(Hlc::ZERO, |(at, _)| at.hlc)
}
