//! Forks: one origin (one log of one host) has made two entries with the same sequence number.
//!
//! A machine that is reverted or cloned together with its memory does that. The tables can hold both branches, because
//! they are keyed by request. A log holds only one, so it is truncated past the fork.
//!
//! Streams and jobs follow the log, so they would miss the other branch. This module merges a chunk of rows and reports
//! what it has added ([`Gained`]), so that the caller can deliver that to them.
//!
//! A *chunk* is a part of another host's tables. It has a row for each *request*, which is one write of a user. The row
//! lists the request's *carriers*, the entries that contain it: a retry at another host adds one. It also lists the
//! *revisions*, which edit or delete the request's *effect*, such as a post.

use serde::{Deserialize, Serialize};

use crate::replica::digest::Digested;
use crate::replica::entry::Entry;
use crate::replica::keys::Timestamp;
use crate::replica::meta::Meta;
use crate::replica::payload::{Carrier, Payload};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{Rows, Table};
use crate::replica::snapshot::{self, ChunkError};
use crate::replica::{entry, keys};
use gaggle_base::id::{RequestId, UserId, VersionVector};

/// An entry that has reached the tables after the vector had passed its id, so that readers of the log have missed it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Missed {
    /// With `request`, the key of the request row that has the entry.
    pub(crate) user: UserId,
    pub(crate) request: RequestId,
    pub(crate) carrier: Carrier,
}

impl Missed {
    /// Rebuilds the entry, unless its content has not arrived here, or is gone.
    pub(crate) fn entry<P: Payload>(&self, rows: &dyn Rows) -> Option<Entry<P>> {
        let Self { user, request, carrier } = self.clone();
        let row = RequestRow::<P>::get(rows, user, &request)?.with_payload(rows, user);
        let (request, payload, hlc) = match row.revisions.into_iter().find(|known| known.entry == carrier) {
            Some(known) => (known.request, P::revision(user, request, known.change), carrier.hlc),
            None => (request, row.payload.filter(|_| row.entries.contains(&carrier))?, row.entries.first()?.hlc),
        };
        let backdated = carrier.is_backdated.then_some(hlc);
        Some(Entry {
            id: carrier.id(),
            hlc,
            user,
            request,
            after: VersionVector::new(),
            payload,
            backdated,
            is_late_act: false,
        })
    }
}

/// A [prerequisite](Payload::is_prerequisite) that has arrived from another host.
#[derive(Debug)]
pub(crate) struct Prerequisite {
    pub(crate) user: UserId,
    pub(crate) request: RequestId,
    /// The timestamp that it had here until then, if another entry had carried it.
    pub(crate) known_at: Option<Timestamp>,
}

impl Prerequisite {
    /// Call this before the request is merged.
    pub(super) fn new<P: Payload>(rows: &dyn Rows, user: UserId, request: &RequestId) -> Self {
        let known_at = RequestRow::<P>::get(rows, user, request).and_then(|row| Some(row.entries.first()?.timestamp()));
        Self { user, request: request.clone(), known_at }
    }
}

/// A write that [may conflict](Payload::may_conflict) with concurrent ones.
#[derive(Debug)]
pub(crate) struct Conflict {
    pub(crate) user: UserId,
    pub(crate) request: RequestId,
    pub(crate) subject: Vec<u8>,
}

impl Conflict {
    pub(crate) fn of<P: Payload>(user: UserId, request: &RequestId, payload: &P) -> Option<Self> {
        payload.may_conflict(request).then(|| Self { user, request: request.clone(), subject: payload.subject() })
    }
}

/// What a replica has gained from a chunk or a batch.
#[derive(Debug, Default)]
pub(crate) struct Gained {
    /// The number of requests that have gained an entry or their payload. A [move](super::collision) does not count.
    pub(crate) requests: u64,
    /// The entries that readers of the log have missed, ordered by timestamp.
    pub(crate) missed: Vec<Missed>,
    pub(crate) prerequisites: Vec<Prerequisite>,
    pub(crate) conflicts: Vec<Conflict>,
    /// Of each origin, the last gained entry that the log does not have.
    pub(super) unlogged: VersionVector,
}

/// Merges a chunk, and returns what has changed. Only requests with a carrier that `is_watched` are checked for missed
/// entries.
pub(super) fn merge<P: Payload>(
    rows: &mut Digested<'_>,
    meta: &mut Meta,
    bytes: &[u8],
    is_watched: impl Fn(&Carrier) -> bool,
) -> Result<Gained, ChunkError> {
    let read = |rows: &dyn Rows, (user, id): &(UserId, RequestId)| {
        let row = RequestRow::<P>::get(rows, *user, id).map(|row| row.with_payload(rows, *user));
        row.unwrap_or_else(|| RequestRow::of_revisions(Vec::new()))
    };
    let chunk = snapshot::decode_chunk::<P>(bytes)?;
    let requests = chunk.requests_with(|row| row.carriers().any(&is_watched));
    let prerequisites = chunk.requests_with(|row| row.payload.as_ref().is_some_and(P::is_prerequisite));
    let prerequisites = prerequisites.iter().map(|(user, id)| Prerequisite::new::<P>(rows, *user, id)).collect();
    let before: Vec<_> = requests.iter().map(|request| read(rows, request)).collect();
    let conflicts = chunk.payloads().filter_map(|(user, id, payload)| Conflict::of(user, id, payload)).collect();
    chunk.merge(rows, meta);
    let mut gained = Gained { prerequisites, conflicts, ..Gained::default() };
    for (request, old) in requests.iter().zip(before) {
        let new = read(rows, request);
        let is_added = |carrier: &&Carrier| old.carriers().all(|known| known != *carrier);
        for carrier in new.carriers().filter(is_added).filter(|carrier| !is_logged::<P>(rows, carrier)) {
            gained.unlogged.raise(carrier.origin, carrier.seq);
        }
        // Readers have ignored the revisions of an effect that was missing.
        let has_appeared = old.payload.is_none() && new.payload.is_some();
        let revisions = new.revisions.iter().map(|known| &known.entry).filter(|one| has_appeared || is_added(one));
        let news: Vec<_> = new.entries.first().filter(|_| has_appeared).into_iter().chain(revisions).collect();
        let has_new_entry = new.entries.iter().any(|one| old.entries.iter().all(|known| known.id() != one.id()));
        gained.requests += u64::from(has_new_entry || !news.is_empty());
        let missed =
            |carrier: &Carrier| Missed { user: request.0, request: request.1.clone(), carrier: carrier.clone() };
        gained.missed.extend(news.into_iter().filter(|carrier| meta.vector.holds(carrier.id())).map(missed));
    }
    gained.missed.sort_by_key(|missed| missed.carrier.hlc);
    Ok(gained)
}

fn is_logged<P: Payload>(rows: &dyn Rows, carrier: &Carrier) -> bool {
    let logged = rows.get(Table::Log, &keys::log(carrier.id())).and_then(|bytes| entry::parse::<P>(&bytes).ok());
    logged.is_some_and(|logged| entry::carrier(&logged) == *carrier)
}
