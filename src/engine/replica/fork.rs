//! Forks: one origin has made two entries with the same sequence number, or even the same timestamp.
//!
//! A machine that is reverted or cloned together with its memory does that. The tables can hold both branches, because
//! they are keyed by request. A log holds only one, so it is truncated past the fork.

use crate::replica::digest::Digested;
use crate::replica::meta::{self, Meta};
use crate::replica::payload::{Carrier, Cause, Payload};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, Table};
use crate::replica::snapshot::{self, ChunkError};
use crate::replica::{entry, keys};
use gaggle_base::id::{RequestId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;

/// What a replica has gained from a chunk.
#[derive(Debug, Default)]
pub(super) struct Gained {
    /// The requests that have gained an entry or their payload.
    pub(super) requests: u64,
    /// Of each origin, the last gained entry that the log does not have.
    pub(super) unlogged: VersionVector,
}

/// Merges a chunk of entries that this replica should have held already.
pub(super) fn merge<P: Payload>(rows: &mut Digested<'_>, meta: &mut Meta, bytes: &[u8]) -> Result<Gained, ChunkError> {
    let read = |rows: &dyn Rows, (user, id): &(UserId, RequestId)| {
        let row = RequestRow::<P>::get(rows, *user, id).map(|row| row.with_payload(rows, *user));
        row.unwrap_or_else(|| RequestRow::of_revisions(Vec::new()))
    };
    let requests = snapshot::requests_in::<P>(bytes)?;
    let before: Vec<_> = requests.iter().map(|request| read(rows, request)).collect();
    snapshot::merge_chunk::<P>(rows, meta, bytes)?;
    let mut gained = Gained::default();
    for (request, old) in requests.iter().zip(before) {
        let new = read(rows, request);
        let added: Vec<_> = new.carriers().filter(|carrier| old.carriers().all(|known| known != *carrier)).collect();
        gained.requests += u64::from(!added.is_empty() || (old.payload.is_none() && new.payload.is_some()));
        for carrier in added.into_iter().filter(|carrier| !is_logged::<P>(rows, carrier)) {
            gained.unlogged.raise(carrier.origin, carrier.seq);
        }
    }
    Ok(gained)
}

fn is_logged<P: Payload>(rows: &dyn Rows, carrier: &Carrier) -> bool {
    let logged = rows.get(Table::Log, &keys::log(carrier.id())).and_then(|bytes| entry::parse::<P>(&bytes).ok());
    logged.is_some_and(|logged| entry::carrier(&logged) == *carrier)
}

/// Moves a request's effect to an earlier timestamp while the effect of another request has its key.
///
/// Both branches of a fork can draw the same timestamp if the hybrid clock is ahead of the machine's. The move is one
/// more carrier, so it merges like a retry, and repairs bring it to the other replicas. Imports choose their own times.
pub(super) fn avoid_collision<P: Payload>(rows: &dyn Rows, user: UserId, id: &RequestId, row: &mut RequestRow<P>) {
    let is_taken = |row: &RequestRow<P>| {
        let Some((table, key)) = row.first_effect(user).map(|effect| P::locate(&effect)) else { return false };
        let cause = rows.get(table, &key).and_then(|value| rows::decode_first::<Cause>(&value));
        cause.is_some_and(|cause| cause.request != *id)
    };
    // Two replicas may each move the other's request. With equal steps, those would collide again for ever.
    let step = |from: Hlc| 1 + u64::from(blake3::hash(&rows::encode(&(id, from))).as_bytes()[0] % 7);
    while is_taken(row)
        && meta::version(rows) >= limits::VERSION_10
        && row.payload.as_ref().and_then(P::backdated).is_none()
        && let Some(first) = row.entries.first().filter(|first| !first.is_backdated)
        && let Some(earlier) = first.hlc.0.checked_sub(step(first.hlc))
    {
        row.entries.insert(0, Carrier { hlc: Hlc(earlier), ..first.clone() });
    }
}
