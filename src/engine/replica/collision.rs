//! Separates two requests of one account that have the same timestamp.
//!
//! A host's hybrid clock is ahead of its machine's, so it only counts up. Ann posts "a" at 1001. The host is rolled back to a
//! snapshot from before that, and she posts "b", again at 1001. A post's key is its timestamp and its author, so when a repair
//! brings "a" back, it would overwrite "b". Instead, "a" moves a few ticks back, to a free key.
//!
//! The invariant is that the effect of one request never replaces that of another. A request's earliest timestamp wins every
//! merge, so the replicas agree on the moves too.

use crate::replica::payload::{Carrier, Cause, Payload};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Hlc;

/// Moves a request's effect to an earlier timestamp while the effect of another request has its key.
///
/// Both branches of a fork can draw the same timestamp if the hybrid clock is ahead of the machine's. The move is one
/// more carrier, so it merges like a retry, and repairs bring it to the other replicas. Imports choose their own times.
pub(super) fn avoid<P: Payload>(rows: &dyn Rows, user: UserId, id: &RequestId, row: &mut RequestRow<P>) {
    while row.payload.as_ref().and_then(P::backdated).is_none()
        && let Some(first) = row.entries.first()
        && !first.is_backdated
        && is_key_taken(rows, user, id, row)
        && let Some(earlier) = first.hlc.0.checked_sub(ticks_back(id, first.hlc))
    {
        row.entries.insert(0, Carrier { hlc: Hlc(earlier), ..first.clone() });
    }
}

/// Whether the effect of another request has the key that this one's would get.
fn is_key_taken<P: Payload>(rows: &dyn Rows, user: UserId, id: &RequestId, row: &RequestRow<P>) -> bool {
    let Some((table, key)) = row.first_effect(user).map(|effect| P::locate(&effect)) else { return false };
    let cause = rows.get(table, &key).and_then(|value| rows::decode_first::<Cause>(&value));
    cause.is_some_and(|cause| cause.request != *id)
}

/// How far a request moves. Two replicas may each move the other's request, and with equal steps those would collide
/// again for ever.
fn ticks_back(id: &RequestId, from: Hlc) -> u64 {
    1 + u64::from(blake3::hash(&rows::encode(&(id, from))).as_bytes()[0] % 7)
}
