//! Converts the early layout, which commit 262ff237 wrote to stores and backups under the same format number as today's.
//!
//! Its state is a table of requests. Each row names the entries that carry the request, and the effect of the first is a
//! row in another table. A snapshot has the same shape, so the conversion encodes the rows as chunks of a released
//! snapshot and commits these to an empty store. Keys, request ids, timestamps and version vectors stay as they were. The
//! log is not converted, and the host starts a new incarnation. All types here are frozen.
//!
//! Hosts that were in the same state get the same rows. Others might not converge by themselves: a request row holds a
//! hash of its payload, which cannot be computed again for a post that retention has removed at one host only. So the
//! version vector gains a [`marker`] for the converted state. No log has that entry, so hosts with different markers
//! exchange snapshots, and each ends with the union of their rows.

use std::error::Error;

use serde::{Deserialize, Serialize};

use super::interface::Store;
use gaggle_base::convert::{decode, encode};
use gaggle_base::id::{
    EntryId, Epoch, InvalidName, Origin, PostText, PublicKey, RequestId, Seq, UserId, UserName, VersionVector,
};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_engine::replica::meta::StoreState;
use gaggle_engine::replica::rows::{Rows, Table, Walk};
use gaggle_engine::replica::snapshot::Part;
use gaggle_engine::service;
use gaggle_engine::service::{Write, WriteId, WriteOutcome};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Post, PostExtension};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::users::account::Register;

/// The early table of follows had the number that this one has now.
const EDGES: Table = Table::Topics;

/// An entry that carries a request. The same in both layouts, except for what `content` is a hash of.
#[derive(Serialize, Deserialize)]
struct Carrier {
    hlc: Hlc,
    origin: Origin,
    seq: Seq,
    content: [u8; 8],
}

/// The table that has the effect of an early request.
#[derive(Clone, Copy, Deserialize)]
enum Kind {
    Register,
    Edge { followed: UserId },
    Post,
}

/// The value of an early edge.
#[derive(Deserialize)]
enum Edge {
    Follow,
    Unfollow,
}

/// The start of every early effect row: the first entry's sequence number, the request id and the other entries.
type Cause = (Seq, RequestId, Vec<EntryId>);

/// A request in a chunk of a released snapshot.
#[derive(Serialize)]
struct ChunkRow {
    user: UserId,
    request: RequestId,
    /// The number of the payload's variant.
    kind: u8,
    subject: Vec<u8>,
    entries: Vec<Carrier>,
    /// Always empty: posts could not be edited.
    revisions: Vec<()>,
    /// None for a post that retention has removed.
    payload: Option<Payload>,
}

/// Whether any account is stored in the early layout.
pub(super) fn has_rows(rows: &dyn Rows) -> bool {
    let mut found = false;
    rows.ascend(Table::Users, &[], &[], &mut |key, value| {
        let row = decode::<(Cause, PublicKey, UserName)>(value);
        found = row.is_ok_and(|(_, public, _)| key.starts_with(&UserId::of(&public).0));
        if found { Walk::Stop } else { Walk::On }
    });
    found
}

/// Fills an empty store from early rows. `current` has the rows that a later version added to the same store, if any.
pub(super) fn convert(early: &dyn Rows, current: Option<&dyn Rows>, target: &dyn Store) -> Result<(), Box<dyn Error>> {
    let old = service::store_state(current.unwrap_or(early));
    let mut next = Some(Vec::new());
    while let Some(at) = next.take() {
        let mut requests = Vec::new();
        let mut bytes = 0;
        early.ascend(Table::Requests, &at, &[], &mut |key, value| {
            if bytes >= limits::SNAPSHOT_BYTES_MAX {
                next = Some(key.to_vec());
                return Walk::Stop;
            }
            let request = match parse_request(key, value) {
                Some(request) => convert_request(early, &old, request),
                None if current.is_some() => Ok(None),
                None => Err("a row of the table of requests cannot be decoded".to_owned()),
            };
            bytes += encode(&request).len();
            requests.extend(request.transpose());
            Walk::On
        });
        let requests: Vec<ChunkRow> = requests.into_iter().collect::<Result<_, _>>()?;
        merge(target, encode(&(old.trim, requests)), VersionVector::new())?;
    }
    let mut next = Some(Vec::new());
    while let Some((rows, at)) = current.zip(next) {
        let chunk = service::read_chunk(rows, &at, limits::SNAPSHOT_BYTES_MAX);
        merge(target, chunk.bytes, VersionVector::new())?;
        next = chunk.next;
    }
    let empty_chunk = || encode(&(old.trim, Vec::<ChunkRow>::new()));
    let converted = merge(target, empty_chunk(), old.vector.clone())?;
    if !converted.vector.is_empty() {
        merge(target, empty_chunk(), [(marker(&converted)?, Seq(1))].into_iter().collect())?;
    }
    Ok(())
}

/// Merges a snapshot of one chunk, after which the store holds the entries of `vector`.
fn merge(target: &dyn Store, bytes: Vec<u8>, vector: VersionVector) -> Result<StoreState, Box<dyn Error>> {
    let write = Write::Snapshot(Part { at: Vec::new(), bytes, next: None, vector });
    let committed = target.commit(Epoch::ZERO, Wall(0), vec![(WriteId(0), write)])?;
    match committed.outcomes.as_slice() {
        [(_, WriteOutcome::Done)] => Ok(committed.store_state),
        other => Err(format!("converted rows were rejected: {other:?}").into()),
    }
}

/// An origin that identifies a converted state.
fn marker(state: &StoreState) -> Result<Origin, InvalidName> {
    let [a, b, c, d, ..] = *blake3::hash(&encode(&(state.digest, &state.vector))).as_bytes();
    Ok(Origin { host: "migration".parse()?, incarnation: u32::from_be_bytes([a, b, c, d]) })
}

/// A row of the early table of requests.
struct Request {
    user: UserId,
    id: RequestId,
    kind: Kind,
    /// Ordered by timestamp.
    entries: Vec<Carrier>,
}

fn parse_request(key: &[u8], value: &[u8]) -> Option<Request> {
    let (user, id) = key.split_first_chunk()?;
    let (kind, entries) = decode(value).ok()?;
    Some(Request { user: UserId(*user), id: std::str::from_utf8(id).ok()?.parse().ok()?, kind, entries })
}

/// None if only an unfinished snapshot brought the request: the host that holds its entry sends it again.
fn convert_request(early: &dyn Rows, old: &StoreState, request: Request) -> Result<Option<ChunkRow>, String> {
    let Request { user, id, kind, mut entries } = request;
    let is_held = |entry: &Carrier| old.vector.holds(EntryId { origin: entry.origin, seq: entry.seq });
    let Some(first) = entries.first().filter(|_| entries.iter().any(is_held)) else { return Ok(None) };
    let payload = effect(early, user, kind, first);
    if payload.is_none() && !(matches!(kind, Kind::Post) && first.hlc < old.trim) {
        return Err(format!("the row that request {id} of user {user} wrote is missing"));
    }
    if let Some(payload) = &payload {
        let before = first.content;
        let hash = blake3::hash(&encode(payload));
        for entry in entries.iter_mut().filter(|entry| entry.content == before) {
            entry.content.copy_from_slice(&hash.as_bytes()[..before.len()]);
        }
    }
    let (kind, subject) = match kind {
        Kind::Register => (0, Vec::new()),
        Kind::Post => (1, Vec::new()),
        Kind::Edge { followed } => (2, [&[Collection::Follow as u8][..], &followed.0].concat()),
    };
    Ok(Some(ChunkRow { user, request: id, kind, subject, entries, revisions: Vec::new(), payload }))
}

/// Reads the effect of a request's first entry.
fn effect(early: &dyn Rows, user: UserId, kind: Kind, first: &Carrier) -> Option<Payload> {
    let hlc = first.hlc.0.to_be_bytes();
    let Origin { host, incarnation } = first.origin;
    let timestamp = [&hlc[..], &host.to_bytes(), &incarnation.to_be_bytes()].concat();
    let row = |table, subject: &[u8]| early.get(table, &[&user.0, subject, &timestamp].concat());
    Some(match kind {
        Kind::Register => {
            let (_, key, name): (Cause, _, _) = decode(&row(Table::Users, &[])?).ok()?;
            Payload::Register(Register { key, name })
        }
        Kind::Edge { followed } => {
            let value = match decode::<(Cause, Edge)>(&row(EDGES, &followed.0)?).ok()? {
                (_, Edge::Follow) => Value::On,
                (_, Edge::Unfollow) => Value::Off,
            };
            Payload::Record(Record { collection: Collection::Follow, key: RecordKey::Account(followed), value })
        }
        Kind::Post => {
            let (_, text): (Cause, PostText) = decode(&row(Table::Posts, &[])?).ok()?;
            Payload::Post(Post { text, reply_to: None, presentation: None, extension: PostExtension::default() })
        }
    })
}
