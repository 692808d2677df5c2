//! Forks: one origin has made two entries with the same sequence number.
//!
//! A machine that is reverted or cloned together with its memory does that. The tables can hold both branches, because
//! they are keyed by request. A log holds only one, so it is truncated past the fork.

use crate::replica::digest::Digested;
use crate::replica::meta::Meta;
use crate::replica::payload::{Carrier, Payload};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{Rows, Table};
use crate::replica::snapshot::{self, ChunkError};
use crate::replica::{entry, keys};
use gaggle_base::id::{RequestId, UserId, VersionVector};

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
