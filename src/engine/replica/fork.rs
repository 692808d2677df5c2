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
use gaggle_base::time::Hlc;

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
        let row = RequestRow::<P>::get(rows, self.user, &self.request)?.with_payload(rows, self.user);

        if let Some(revision) = row.revisions.into_iter().find(|known| known.entry == self.carrier) {
            let payload = P::revision(self.user, self.request.clone(), revision.change);
            return Some(self.rebuilt(revision.request, payload, self.carrier.hlc));
        }

        // Otherwise it carries the request itself, whose effect has the timestamp of the first carrier.
        if !row.entries.contains(&self.carrier) {
            return None;
        }
        let payload = row.payload?;
        let first = row.entries.first()?;
        Some(self.rebuilt(self.request.clone(), payload, first.hlc))
    }

    /// The entry with this content. The tables do not keep its dependencies.
    fn rebuilt<P>(&self, request: RequestId, payload: P, hlc: Hlc) -> Entry<P> {
        Entry {
            id: self.carrier.id(),
            hlc,
            user: self.user,
            request,
            after: VersionVector::new(),
            payload,
            backdated: self.carrier.is_backdated.then_some(hlc),
            is_late_act: false,
        }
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
    let chunk = snapshot::decode_chunk::<P>(bytes)?;

    // The merge does not say what it changes, so note the state before it, and compare afterwards.
    let requests = chunk.requests_with(|row| row.carriers().any(&is_watched));
    let prerequisites = chunk.requests_with(|row| row.payload.as_ref().is_some_and(P::is_prerequisite));
    let prerequisites = prerequisites.iter().map(|(user, id)| Prerequisite::new::<P>(rows, *user, id)).collect();
    let before: Vec<_> = requests.iter().map(|(user, id)| row_or_empty::<P>(rows, *user, id)).collect();
    let conflicts = chunk.payloads().filter_map(|(user, id, payload)| Conflict::of(user, id, payload)).collect();

    chunk.merge(rows, meta);

    let mut gained = Gained { prerequisites, conflicts, ..Gained::default() };
    for ((user, id), old) in requests.iter().zip(before) {
        gained.add_changes(rows, &meta.vector, *user, id, &old);
    }
    gained.missed.sort_by_key(|missed| missed.carrier.hlc);
    Ok(gained)
}

impl Gained {
    /// Adds what a request has gained since its row was `old`. `held` is the replica's vector.
    fn add_changes<P: Payload>(
        &mut self,
        rows: &dyn Rows,
        held: &VersionVector,
        user: UserId,
        id: &RequestId,
        old: &RequestRow<P>,
    ) {
        let new = row_or_empty::<P>(rows, user, id);
        let is_added = |carrier: &Carrier| old.carriers().all(|known| known != carrier);
        for carrier in new.carriers() {
            if is_added(carrier) && !is_logged::<P>(rows, carrier) {
                self.unlogged.raise(carrier.origin, carrier.seq);
            }
        }

        // Readers have ignored the revisions of an effect that was missing, so those are news again when it appears.
        let has_appeared = old.payload.is_none() && new.payload.is_some();
        let mut news = Vec::new();
        if has_appeared {
            news.extend(new.entries.first());
        }
        news.extend(new.revisions.iter().map(|known| &known.entry).filter(|one| has_appeared || is_added(one)));

        let has_new_entry = new.entries.iter().any(|one| old.entries.iter().all(|known| known.id() != one.id()));
        if has_new_entry || !news.is_empty() {
            self.requests += 1;
        }

        // Readers will still come to the entries beyond the vector.
        for carrier in news.into_iter().filter(|carrier| held.holds(carrier.id())) {
            self.missed.push(Missed { user, request: id.clone(), carrier: carrier.clone() });
        }
    }
}

/// The row of a request with its payload, or one without entries if the request is unknown.
fn row_or_empty<P: Payload>(rows: &dyn Rows, user: UserId, id: &RequestId) -> RequestRow<P> {
    match RequestRow::<P>::get(rows, user, id) {
        Some(row) => row.with_payload(rows, user),
        None => RequestRow::of_revisions(Vec::new()),
    }
}

fn is_logged<P: Payload>(rows: &dyn Rows, carrier: &Carrier) -> bool {
    let logged = rows.get(Table::Log, &keys::log(carrier.id())).and_then(|bytes| entry::parse::<P>(&bytes).ok());
    logged.is_some_and(|logged| entry::carrier(&logged) == *carrier)
}
