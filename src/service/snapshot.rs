//! Snapshots: the merged state as a stream of requests.
//!
//! A chunk holds consecutive rows of the table of requests, each with the effect of its first entry. That is the whole
//! merged state, because every other row is derived from it (see [`super::merge`]). A chunk is merged by the same function
//! as an entry, so chunks and entries may come in any order, and chunks may be read at different moments.
//!
//! A whole snapshot is sure to hold what each of its chunks held: the common part of the vectors at which they were read.
//! It does not matter who read them. A broken snapshot continues at its [`Cursor`], from any host.

use serde::{Deserialize, Serialize};

use crate::convert;
use crate::id::{RequestId, Seq, UserId, VersionVector};
use crate::limits;
use crate::service::digest::Digested;
use crate::service::entry::{Entry, HLC_MAX};
use crate::service::keys;
use crate::service::kind::Payload;
use crate::service::meta::Meta;
use crate::service::records::{self, RequestRow};
use crate::service::rows::{Rows, Table, Walk};
use crate::service::{merge, meta, trim};
use crate::time::Hlc;

/// A part of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chunk {
    /// The rows, encoded; at most `SNAPSHOT_BYTES_MAX` and one row.
    pub bytes: Vec<u8>,
    /// How many requests it tells of.
    pub rows: u64,
    /// Where the next chunk begins; none when this was the last.
    pub next: Option<Vec<u8>>,
}

/// A chunk with its place in the snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    /// Where the chunk begins; empty: at the first key, and an unfinished snapshot is forgotten.
    pub at: Vec<u8>,
    /// The rows, as in [`Chunk`].
    #[serde(with = "serde_bytes")]
    pub bytes: Vec<u8>,
    /// Where the next one begins; none: this is the last, and the host now holds what all parts held.
    pub next: Option<Vec<u8>>,
    /// What the store held in the transaction that read the chunk.
    pub vector: VersionVector,
}

/// How far a snapshot is merged in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    /// The rows below this key are merged in.
    pub at: Vec<u8>,
    /// What every store held that they were read from.
    pub vector: VersionVector,
}

impl Cursor {
    /// The vector of all parts up to this one, if it follows the cursor or is a first one.
    pub(super) fn advance(cursor: Option<&Self>, part: &Part) -> Result<VersionVector, String> {
        if part.next.as_ref().is_some_and(|next| *next <= part.at || next.len() > limits::SNAPSHOT_KEY_BYTES_MAX) {
            return Err("a part of a snapshot that leads nowhere".into());
        }
        match cursor {
            _ if part.at.is_empty() => Ok(part.vector.clone()),
            Some(cursor) if cursor.at == part.at => Ok(cursor.vector.common(&part.vector)),
            Some(_) | None => Err("a part of a snapshot that does not follow what is here".into()),
        }
    }
}

/// A chunk, decoded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct ChunkRows {
    /// Posts of an earlier time were trimmed. Without this, they would count as missing.
    trim: Hlc,
    requests: Vec<KnownRequest>,
}

/// All that is known about one request of one person.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct KnownRequest {
    user: UserId,
    request: RequestId,
    row: RequestRow,
}

/// Reads the chunk that begins at `at` (empty: the first).
pub fn read_chunk(rows: &dyn Rows, at: &[u8], bytes_max: usize) -> Chunk {
    let trim = meta::trim(rows);
    let held = meta::has_unheld(rows).then(|| meta::held(rows));
    let mut requests: Vec<KnownRequest> = Vec::new();
    let (mut bytes, mut looked) = (0, 0);
    let mut next = None;
    rows.ascend(Table::Requests, at, &[], &mut |key, value| {
        // Many rows that are left out may stand together.
        if (bytes >= bytes_max && !requests.is_empty()) || looked == limits::SWEEP_ROWS_MAX {
            next = Some(key.to_vec());
            return Walk::Stop;
        }
        looked += 1;
        if let Some(known) = read_request(rows, held.as_ref(), key, value) {
            bytes += key.len() + records::encode(&known.row).len();
            requests.push(known);
        }
        Walk::On
    });
    let count = requests.len() as u64;
    Chunk { bytes: records::encode(&ChunkRows { trim, requests }), rows: count, next }
}

/// Reads what is known of a request. `held` is given if there may be rows of entries that are not held: these are left out.
fn read_request(rows: &dyn Rows, held: Option<&VersionVector>, key: &[u8], value: &[u8]) -> Option<KnownRequest> {
    let (user, request) = keys::parse_request(key)?;
    let row = records::decode::<RequestRow>(value)?.with_payload(rows, user);
    let row = match held {
        Some(held) => row.held_in(rows, held).ok()??,
        None => row,
    };
    Some(KnownRequest { user, request, row })
}

/// Merges a chunk and returns the highest clock in it. Refuses bytes that are not a chunk, and then changes nothing.
pub(super) fn merge_chunk(rows: &mut Digested<'_>, meta: &mut Meta, bytes: &[u8]) -> Result<Hlc, String> {
    let chunk = decode_chunk(bytes)?;
    trim::raise(rows, &mut meta.trim, chunk.trim);
    let mut highest = chunk.trim;
    for KnownRequest { user, request, row } in chunk.requests {
        let revisions = row.revisions.iter().map(|revision| &revision.entry);
        highest = row.entries.iter().chain(revisions).map(|entry| entry.hlc).fold(highest, Hlc::max);
        meta.version = meta.version.max(row.payload.as_ref().map_or(row.kind.since(), Payload::since));
        merge::merge(rows, meta.trim, user, &request, row);
    }
    Ok(highest)
}

/// Reads a chunk and checks all of it.
fn decode_chunk(bytes: &[u8]) -> Result<ChunkRows, String> {
    if bytes.len() > limits::FRAME_BYTES_MAX {
        return Err(format!("a chunk of {} bytes is longer than a frame", bytes.len()));
    }
    let chunk: ChunkRows = convert::decode(bytes).map_err(|error| format!("not a chunk: {error}"))?;
    if records::encode(&chunk) != bytes {
        return Err("not a chunk: not in canonical form".into());
    }
    if chunk.trim > HLC_MAX {
        return Err("not a chunk: a trim of what is to come".into());
    }
    chunk.requests.iter().try_for_each(|known| {
        check(known).map_err(|reason| format!("request {} of {}: {reason}", known.request, known.user))
    })?;
    Ok(chunk)
}

fn check(known: &KnownRequest) -> Result<(), &'static str> {
    let KnownRequest { user, request, row } = known;
    if !row.entries.is_sorted_by(|one, next| one < next) || !row.revisions.is_sorted_by(|one, next| one < next) {
        return Err("entries out of order");
    }
    let revisions = row.revisions.iter().map(|revision| &revision.entry);
    if row.entries.iter().chain(revisions).any(|entry| entry.seq == Seq::ZERO || entry.hlc > HLC_MAX) {
        return Err("a sequence number or clock that no entry has");
    }
    let (first, payload) = match (row.entries.first(), &row.payload) {
        (Some(first), Some(payload)) => (first, payload),
        (None, None) if !row.revisions.is_empty() => return Ok(()),
        (Some(_), None) if row.kind.expires() => return Ok(()),
        (_, None) => return Err("no entry, or nothing that it does"),
        (None, Some(_)) => return Err("what no entry does"),
    };
    if first.content != records::content(payload) || row.kind != payload.kind() || row.subject != payload.subject() {
        return Err("not what its first entry does");
    }
    if matches!(payload, Payload::Trim(_) | Payload::Revision(_)) {
        return Err("an entry that has no request of its own");
    }
    payload.check(&Entry {
        id: first.id(),
        hlc: first.hlc,
        user: *user,
        request: request.clone(),
        after: VersionVector::new(),
        payload: payload.clone(),
    })
}
