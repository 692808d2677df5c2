//! Snapshots: the merged state as a stream of requests, for a host that is too far behind for the log.
//!
//! A chunk holds consecutive rows of the table of requests, each with the effect of its first entry. That is the whole
//! merged state, because every other row is derived from it (see [`super::merge`]). A chunk is merged by the same
//! function as an entry, so chunks and entries may come in any order, and the sender needs no long transaction.
//!
//! Chunks are read at different moments, so a finished snapshot guarantees only the entries that were held at all of
//! them: the minimum of the chunks' vectors. The chunks may even come from different hosts, so an interrupted snapshot
//! can resume at its [`Cursor`] from another one.
//!
//! A row names its entries, so a snapshot for a host that has data [leaves out](read_missed) what that host holds. Deletes
//! and compaction need no special case: both are entries, which the host lacks like any other.

use serde::{Deserialize, Serialize};

use crate::replica::digest::Digested;
use crate::replica::entry::{self, HLC_MAX};
use crate::replica::meta::{self, Cursor, Meta};
use crate::replica::payload::{Lifetime, MergeAction, Payload};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, Table, Walk};
use crate::replica::{keys, merge};
use gaggle_base::convert;
use gaggle_base::id::{Origin, RequestId, Seq, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;

/// Why a chunk was rejected. Nothing of it is merged.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ChunkError {
    #[error("a part of a snapshot that leads nowhere")]
    NoProgress,
    #[error("a part of a snapshot that does not follow what is here")]
    OutOfOrder,
    #[error("{0}: no log is that long")]
    EndlessLog(Origin),
    #[error("a chunk of {0} bytes is longer than a frame")]
    TooLong(usize),
    #[error("not a chunk: {0}")]
    Malformed(String),
    #[error("request {request} of {user}: {reason}")]
    Request { user: UserId, request: RequestId, reason: &'static str },
}

/// A part of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chunk {
    /// The encoded rows. They exceed `SNAPSHOT_BYTES_MAX` by at most one row.
    pub bytes: Vec<u8>,
    /// The number of requests in it.
    pub rows: u64,
    /// Where the next chunk begins; none when this was the last.
    pub next: Option<Vec<u8>>,
}

/// A chunk with its place in the snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    /// The key at which the chunk begins. An empty key starts a new snapshot, and abandons any unfinished one.
    pub at: Vec<u8>,
    /// The rows, as in [`Chunk`].
    #[serde(with = "serde_bytes")]
    pub bytes: Vec<u8>,
    /// The key at which the next part begins, or `None` if this part completes the snapshot.
    pub next: Option<Vec<u8>>,
    /// What the store held in the transaction that read the chunk.
    pub vector: VersionVector,
}

impl Part {
    /// The minimum of the vectors of all parts up to this one. Fails unless this part is the first or continues the
    /// cursor.
    pub(crate) fn vector_after(&self, cursor: Option<&Cursor>) -> Result<VersionVector, ChunkError> {
        if self.next.as_ref().is_some_and(|next| *next <= self.at || next.len() > limits::SNAPSHOT_KEY_BYTES_MAX) {
            return Err(ChunkError::NoProgress);
        }
        match cursor {
            _ if self.at.is_empty() => Ok(self.vector.clone()),
            Some(cursor) if cursor.at == self.at => Ok(cursor.vector.common(&self.vector)),
            Some(_) | None => Err(ChunkError::OutOfOrder),
        }
    }
}

/// A chunk, decoded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct ChunkRows<P: Payload> {
    /// Expiring effects before this timestamp were trimmed. Without this, they would count as missing.
    trim: Hlc,
    requests: Vec<KnownRequest<P>>,
}

/// All that is known about one request of one user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct KnownRequest<P: Payload> {
    user: UserId,
    request: RequestId,
    pub(super) row: RequestRow<P>,
}

/// Reads the chunk that begins at `at` (empty: the first).
pub fn read_chunk<P: Payload>(rows: &dyn Rows, at: &[u8], bytes_max: usize) -> Chunk {
    let held = meta::has_unheld(rows).then(|| meta::held(rows));
    read_range::<P>(rows, at, &[], bytes_max, |key, value| read_request(rows, held.as_ref(), key, value))
}

/// [`read_chunk`] without the requests of which `receiver` holds every entry. It trusts that vector as the log does, so
/// the other branch of a fork is left to a [repair](super::repair).
pub fn read_missed<P: Payload>(rows: &dyn Rows, at: &[u8], bytes_max: usize, receiver: &VersionVector) -> Chunk {
    let held = meta::has_unheld(rows).then(|| meta::held(rows));
    read_range::<P>(rows, at, &[], bytes_max, |key, value| {
        // Before the payload is read, which is on another page.
        let is_missed = rows::decode::<RequestRow<P>>(value)?.carriers().any(|entry| !receiver.holds(entry.id()));
        if is_missed { read_request(rows, held.as_ref(), key, value) } else { None }
    })
}

/// Reads the first chunk of a range of keys. `read` decodes a row, or leaves it out.
pub(super) fn read_range<P: Payload>(
    rows: &dyn Rows,
    from: &[u8],
    to: &[u8],
    bytes_max: usize,
    read: impl Fn(&[u8], &[u8]) -> Option<KnownRequest<P>>,
) -> Chunk {
    let trim = meta::trim(rows);
    let mut requests: Vec<KnownRequest<P>> = Vec::new();
    let mut bytes = 0;
    let mut scanned = 0;
    let mut next = None;

    rows.ascend(Table::Requests, from, to, &mut |key, value| {
        // Limit the scanned rows too, since `read` may skip a long run of them.
        if (bytes >= bytes_max && !requests.is_empty()) || scanned == limits::SWEEP_ROWS_MAX {
            next = Some(key.to_vec());
            return Walk::Stop;
        }
        scanned += 1;
        if let Some(known) = read(key, value) {
            bytes += key.len() + rows::encode(&known.row).len();
            requests.push(known);
        }
        Walk::On
    });

    let count = requests.len() as u64;
    Chunk { bytes: rows::encode(&ChunkRows { trim, requests }), rows: count, next }
}

/// Decodes a request with its payload. If `held` is given, entries beyond that vector are left out.
pub(super) fn read_request<P: Payload>(
    rows: &dyn Rows,
    held: Option<&VersionVector>,
    key: &[u8],
    value: &[u8],
) -> Option<KnownRequest<P>> {
    let (user, request) = keys::parse_request(key)?;
    // After a fork, another request may have taken the key of a deleted effect.
    let row = rows::decode::<RequestRow<P>>(value)?.with_payload(rows, user).without_gone(Hlc::ZERO);
    let row = match held {
        Some(held) => row.held_in(rows, held).ok()??,
        None => row,
    };
    Some(KnownRequest { user, request, row })
}

impl<P: Payload> ChunkRows<P> {
    pub(crate) fn merge(self, rows: &mut Digested<'_>, meta: &mut Meta) {
        merge::raise_trim::<P>(rows, &mut meta.trim, self.trim);
        meta.hlc = meta.hlc.max(self.trim);
        for KnownRequest { user, request, row } in self.requests {
            for entry in row.carriers() {
                meta.hlc = meta.hlc.max(entry.hlc);
            }
            meta.version = meta.version.max(row.payload.as_ref().map_or(0, P::since));
            merge::merge(rows, meta.trim, user, &request, row);
        }
    }

    /// The requests that have a payload.
    pub(super) fn payloads(&self) -> impl Iterator<Item = (UserId, &RequestId, &P)> {
        self.requests.iter().filter_map(|known| Some((known.user, &known.request, known.row.payload.as_ref()?)))
    }

    /// The keys of the requests whose rows match.
    pub(super) fn requests_with(&self, is_wanted: impl Fn(&RequestRow<P>) -> bool) -> Vec<(UserId, RequestId)> {
        let wanted = self.requests.iter().filter(|known| is_wanted(&known.row));
        wanted.map(|known| (known.user, known.request.clone())).collect()
    }
}

/// Decodes a chunk, and validates every request in it.
pub(crate) fn decode_chunk<P: Payload>(bytes: &[u8]) -> Result<ChunkRows<P>, ChunkError> {
    if bytes.len() > limits::FRAME_BYTES_MAX {
        return Err(ChunkError::TooLong(bytes.len()));
    }

    let chunk: ChunkRows<P> = convert::decode(bytes).map_err(ChunkError::Malformed)?;
    if rows::encode(&chunk) != bytes {
        return Err(ChunkError::Malformed("not in canonical form".into()));
    }
    if chunk.trim > HLC_MAX {
        return Err(ChunkError::Malformed("a trim of the future".into()));
    }

    chunk.requests.iter().try_for_each(|known| {
        check(known).map_err(|reason| ChunkError::Request { user: known.user, request: known.request.clone(), reason })
    })?;
    Ok(chunk)
}

/// Rejects a request that no set of valid entries could produce.
pub(super) fn check<P: Payload>(known: &KnownRequest<P>) -> Result<(), &'static str> {
    let KnownRequest { user, row, .. } = known;
    if !row.entries.is_sorted_by(|one, next| one < next) || !row.revisions.is_sorted_by(|one, next| one < next) {
        return Err("entries out of order");
    }
    if row.carriers().any(|entry| entry.seq == Seq::ZERO || entry.hlc > HLC_MAX) {
        return Err("a sequence number or clock that no entry has");
    }

    // A payload may be absent only if the request's entry has not arrived, or its effect can expire.
    let (first, payload) = match (row.entries.first(), &row.payload) {
        (Some(first), Some(payload)) => (first, payload),
        (None, None) if !row.revisions.is_empty() => return Ok(()),
        (Some(_), None) if row.lifetime() == Lifetime::Expiring => return Ok(()),
        (_, None) => return Err("no entry, or nothing that it does"),
        (None, Some(_)) => return Err("what no entry does"),
    };

    if first.content != entry::content(payload) || row.kind != payload.kind() || row.subject != payload.subject() {
        return Err("not what its first entry does");
    }
    if !matches!(payload.action(), MergeAction::Effect) {
        return Err("an entry that has no request of its own");
    }
    payload.check(*user, first.hlc)
}
