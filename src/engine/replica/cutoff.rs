//! Range tombstones (*cutoffs*): remove many requests, identically at every host, without remembering each id.
//!
//! A cutoff is an ordinary request with a UUIDv7 id. It makes every request *void* that is in its [`Scope`] and whose
//! id is a UUIDv7 up to its own. The highest cutoff of a scope replaces the others, so merges still commute (P5).
//!
//! A scope is a user's writes of one record or of all, one request, a set of entries, or the *forgettable* requests. Those
//! are otherwise removed by the *trim*, the timestamp before which posts have expired (see [`request_age`]). Each scope's
//! cutoffs are stored as the writes of a synthetic user, its *owner*.
//!
//! Ids are compared because all entries that carry a request have the same one. Their timestamps differ, so a retry
//! that another host accepted later could escape a cutoff by timestamp, and undo a newer write (P2).
//!
//! A [final](final_id) cutoff ends a record or a user that is never written again. It also reaches the ids that have no time.
//!
//! A cutoff of [entries](super::erasure) lists them explicitly. Its id only breaks ties between equal lists.
//!
//! The host that creates a cutoff decides whether it is safe. The merge applies it unconditionally.

use uuid::Uuid;

use crate::replica::expired_ids::each_forgotten;
pub use crate::replica::payload::Scope;
use crate::replica::payload::{Cause, EntrySet, Payload};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, Walk};
use crate::replica::{keys, request_age};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::{Hlc, Wall};

/// The highest bit of a UUIDv7's time, which no clock reaches. It marks a final cutoff, and sorts it after all others.
const FINAL: u128 = 1 << 127;

/// The id of the final cutoff of a record that ended at this time.
pub(crate) fn final_id(ended: Wall) -> Uuid {
    Uuid::from_u128(uuid::Builder::from_unix_timestamp_millis(ended.0 / 1_000, &[0; 10]).as_uuid().as_u128() | FINAL)
}

/// The inverse of [`final_id`], to the millisecond; `None` for an ordinary cutoff.
pub(crate) fn ended_at(cutoff: Uuid) -> Option<Wall> {
    request_age::made_at(&Uuid::from_u128(cutoff.as_u128().checked_sub(FINAL)?).into())
}

fn reaches(cutoff: Uuid, id: &RequestId) -> bool {
    cutoff.as_u128() >= FINAL || id.uuid().is_some_and(|id| id <= cutoff)
}

impl Scope {
    /// The user in whose name its cutoffs are written. The hash is keyed, so no account has this id.
    pub(crate) fn owner(&self) -> UserId {
        let name = match self {
            Self::Entries(set) => rows::encode(&(u8::MAX, set.origin, set.block)),
            Self::Writes(..) | Self::Forgettable | Self::User(_) | Self::Request(..) => rows::encode(self),
        };
        let hash = blake3::keyed_hash(b"gaggle: the owner of its cutoffs", &name);
        UserId(std::array::from_fn(|index| hash.as_bytes()[index]))
    }

    /// The id of its cutoff, if it has one.
    pub(crate) fn cutoff<P: Payload>(&self, rows: &dyn Rows) -> Option<Uuid> {
        let mut found = None;
        each_write::<P>(rows, &self.owner().0, |id| found = id.uuid());
        found
    }

    /// Whether its cutoff has reached an id.
    pub(crate) fn has_passed<P: Payload>(&self, rows: &dyn Rows, id: &RequestId) -> bool {
        let is_reachable = id.uuid().is_some() || !matches!(self, Self::Writes(_, subject) if !P::can_end(subject));
        is_reachable && self.cutoff::<P>(rows).is_some_and(|cutoff| reaches(cutoff, id))
    }
}

/// Whether a request is void, or is a cutoff that a higher one has replaced.
pub(super) fn is_void<P: Payload>(
    rows: &dyn Rows,
    trim: Hlc,
    user: UserId,
    id: &RequestId,
    row: &RequestRow<P>,
) -> bool {
    // Only ids in the millisecond at the trim need the lookup. Earlier ones are forgotten, and no cutoff is later.
    let is_next_to_trim = row.is_forgettable() && trim > Hlc::ZERO && last_trim_keeping(id) == Some(trim);
    if is_next_to_trim && Scope::Forgettable.has_passed::<P>(rows, id) {
        return true;
    }

    match row.payload.as_ref().and_then(P::cutoff_scope) {
        Some(Scope::Entries(set)) => {
            set.stored::<P>(rows).iter().any(|(other, stored)| replaces(other, stored, id, &set))
        }
        Some(scope) => id.uuid().is_none_or(|id| Some(id) < scope.cutoff::<P>(rows)),
        None => row.kind == P::OVERWRITING && has_removed::<P>(rows, user, &row.subject, id),
    }
}

/// Whether a cutoff has reached a user's overwriting request with this subject.
pub(crate) fn has_removed<P: Payload>(rows: &dyn Rows, user: UserId, subject: &[u8], id: &RequestId) -> bool {
    Scope::Writes(user, subject.to_vec()).has_passed::<P>(rows, id)
        || (P::ends_with_user(subject) && Scope::User(user).has_passed::<P>(rows, id))
        || (P::may_have_text(subject) && Scope::Request(user, id.clone()).has_passed::<P>(rows, id))
}

/// The ids of the requests in the [scope of a user](Scope::User).
pub(crate) fn ending_with<P: Payload>(rows: &dyn Rows, user: UserId) -> Vec<RequestId> {
    let mut ids = Vec::new();
    rows.ascend(P::OVERWRITING_TABLE, &user.0, &keys::end(&user.0), &mut |key, row| {
        let cause = rows::decode_first::<Cause>(row).filter(|_| P::ends_with_user(&key[keys::USER..]));
        ids.extend(cause.map(|cause| cause.request));
        Walk::On
    });
    ids
}

/// Whether the first set supersedes the second: it is a superset, or is equal and has the higher id.
fn replaces(id: &RequestId, set: &EntrySet, other_id: &RequestId, other: &EntrySet) -> bool {
    set.covers(other) && (!other.covers(set) || id > other_id)
}

/// The highest trim that does not forget an id.
pub(super) fn last_trim_keeping(id: &RequestId) -> Option<Hlc> {
    request_age::forgotten_at(id).map(|at| Hlc(at.0.saturating_sub(1)))
}

/// The stored requests that a new cutoff makes void or replaces.
pub(super) fn voided_by<P: Payload>(rows: &dyn Rows, scope: &Scope, cutoff: &RequestId) -> Vec<(UserId, RequestId)> {
    let owner = scope.owner();
    let bound = cutoff.uuid();
    let is_reached = |id: &RequestId| bound.is_some_and(|bound| reaches(bound, id));
    let mut found = Vec::new();

    // The scope's earlier cutoffs. Sets of entries replace each other by their content, and all others by their ids.
    if let Scope::Entries(set) = scope {
        let replaced = set.stored::<P>(rows).into_iter().filter(|(id, old)| replaces(cutoff, set, id, old));
        found.extend(replaced.map(|(id, _)| (owner, id)));
    } else {
        each_write::<P>(rows, &owner.0, |id| {
            if id.uuid() < bound {
                found.push((owner, id));
            }
        });
    }

    // The requests in the scope. The merge erases those of a set separately.
    match scope {
        Scope::Entries(_) => {}
        Scope::Writes(user, subject) => each_write::<P>(rows, &[&user.0[..], subject].concat(), |id| {
            if is_reached(&id) {
                found.push((*user, id));
            }
        }),
        Scope::User(user) => {
            found.extend(ending_with::<P>(rows, *user).into_iter().filter(is_reached).map(|id| (*user, id)));
        }
        Scope::Request(user, id) => {
            let is_in_scope = |row: RequestRow<P>| row.kind == P::OVERWRITING && P::may_have_text(&row.subject);
            if is_reached(id) && RequestRow::get(rows, *user, id).is_some_and(is_in_scope) {
                found.push((*user, id.clone()));
            }
        }
        Scope::Forgettable => {
            let Some(trim) = last_trim_keeping(cutoff) else { return found };
            for form in RequestId::FORMS {
                each_forgotten::<P>(rows, form, trim..Hlc(trim.0 + 1), &mut |user, id, _, _| {
                    if !is_reached(&id) {
                        return Walk::Stop;
                    }
                    found.push((user, id));
                    Walk::On
                });
            }
        }
    }
    found
}

/// Visits the request ids of the overwriting effects whose keys have this prefix.
fn each_write<P: Payload>(rows: &dyn Rows, prefix: &[u8], mut visit: impl FnMut(RequestId)) {
    rows.ascend(P::OVERWRITING_TABLE, prefix, &keys::end(prefix), &mut |_, row| {
        if let Some(cause) = rows::decode_first::<Cause>(row) {
            visit(cause.request);
        }
        Walk::On
    });
}
