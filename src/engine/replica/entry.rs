//! Entries: one write each, with canonical bytes that never change.
//!
//! A relay forwards the bytes as they are, the log stores them as they are, and their hash identifies their content.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use crate::replica::keys::Timestamp;
use crate::replica::payload::{Carrier, MergeAction, Payload};
use gaggle_base::convert;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{EntryId, RequestId, Seq, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;

/// One write, as the primary of its origin committed it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry<P> {
    /// Its origin and sequence number.
    pub id: EntryId,
    /// Its timestamp. With the origin, this is its position in the total order.
    pub hlc: Hlc,
    /// The account in whose name it was written.
    pub user: UserId,
    /// The idempotency key of the request.
    pub request: RequestId,
    /// Its causal dependencies: the parts of its host's version vector that have grown since that host's previous
    /// entry. No host applies this entry before them (P4). They name only entries that the host really held, so two
    /// entries never wait for each other.
    pub after: VersionVector,
    /// What it does.
    pub payload: P,
    /// The earlier timestamp of its effect, as after an import. In the entry's bytes it follows the other fields.
    #[serde(skip)]
    pub backdated: Option<Hlc>,
    /// Whether it is backdated only because its request was late. If so, the byte [`LATE_ACT`] follows that timestamp.
    #[serde(skip)]
    pub is_late_act: bool,
}

/// The last byte of a late act's entry.
const LATE_ACT: u8 = 1;

/// The highest timestamp that an entry may carry (in the year 2112). Above it, timestamps could overflow.
pub const HLC_MAX: Hlc = Hlc(u64::MAX - (1 << 40));

/// Bytes that are not an entry.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EntryError {
    /// They are longer than any entry may be.
    #[error("an entry of {0} bytes is over the limit of {max}, or of {large} for a long text", max = limits::ENTRY_BYTES_MAX, large = limits::LARGE_ENTRY_BYTES_MAX)]
    TooLong(usize),
    /// They are not the canonical bytes of an entry.
    #[error("not an entry: {0}")]
    Malformed(String),
}

impl From<EntryError> for Refusal {
    fn from(error: EntryError) -> Self {
        Self::new(ErrorCode::BadRequest, error.to_string())
    }
}

impl<P> Entry<P> {
    /// Its position in the total order.
    pub fn timestamp(&self) -> Timestamp {
        Timestamp { hlc: self.hlc, origin: self.id.origin }
    }
}

/// The timestamp of an entry's effect, if that is earlier than its own.
pub(crate) fn backdated<P: Payload>(entry: &Entry<P>) -> Option<Hlc> {
    entry.backdated.or_else(|| entry.payload.backdated())
}

/// An entry for those who react to news, and ignore imports. A late act then has the timestamp of its effect.
pub(crate) fn as_news<P: Payload>(entry: &Entry<P>) -> Cow<'_, Entry<P>> {
    match entry.backdated {
        Some(hlc) if entry.is_late_act => Cow::Owned(Entry { hlc, backdated: None, ..entry.clone() }),
        Some(_) | None => Cow::Borrowed(entry),
    }
}

/// The version of the entries that may be longer than [`limits::ENTRY_BYTES_MAX`].
pub(crate) const LONG_SINCE: u16 = 16;

/// The version that introduced an entry's kind.
pub(crate) fn since<P: Payload>(entry: &Entry<P>) -> u16 {
    let by_date = match entry.backdated {
        Some(_) if entry.is_late_act => 17,
        Some(_) => 9,
        None => 0,
    };
    entry.payload.since().max(by_date)
}

/// Decodes an entry without validating it. This is enough for the host's own log.
pub fn parse<P: Payload>(bytes: &[u8]) -> Result<Entry<P>, String> {
    let (entry, rest) = postcard::take_from_bytes::<Entry<P>>(bytes).map_err(|error| error.to_string())?;
    if rest.is_empty() {
        return Ok(entry);
    }

    let (backdated, rest) = postcard::take_from_bytes::<Hlc>(rest).map_err(|error| error.to_string())?;
    match rest {
        [] | [LATE_ACT] => Ok(Entry { backdated: Some(backdated), is_late_act: !rest.is_empty(), ..entry }),
        _ => Err("bytes follow its end".into()),
    }
}

fn check_length(bytes: &[u8]) -> Result<(), EntryError> {
    if bytes.len() <= limits::LARGE_ENTRY_BYTES_MAX { Ok(()) } else { Err(EntryError::TooLong(bytes.len())) }
}

/// Decodes an entry, and rejects bytes that [`encode`] would not have written.
pub fn decode<P: Payload>(bytes: &[u8]) -> Result<Entry<P>, EntryError> {
    check_length(bytes)?;
    let entry = parse(bytes).map_err(EntryError::Malformed)?;
    if encode(&entry)? != bytes {
        return Err(EntryError::Malformed("not in canonical form".into()));
    }
    Ok(entry)
}

/// The canonical bytes of a valid entry.
pub fn encode<P: Payload>(entry: &Entry<P>) -> Result<Vec<u8>, EntryError> {
    if entry.id.seq == Seq::ZERO {
        return Err(EntryError::Malformed("seq 0".into()));
    }
    if entry.hlc > HLC_MAX {
        return Err(EntryError::Malformed("a timestamp beyond the maximum".into()));
    }
    entry.payload.check(entry.user, entry.hlc).map_err(|reason| EntryError::Malformed(reason.into()))?;

    let mut bytes = convert::encode(entry);
    if let Some(at) = entry.backdated {
        // An expiring effect has its time in its payload, and a trim has no effect of its own.
        let is_datable = entry.payload.kind() != P::EXPIRING && !matches!(entry.payload.action(), MergeAction::Trim(_));
        if !is_datable || at == Hlc::ZERO || at >= entry.hlc {
            return Err(EntryError::Malformed("an original timestamp that it cannot have".into()));
        }
        bytes.extend(convert::encode(&at));
        bytes.extend(entry.is_late_act.then_some(LATE_ACT));
    }

    // Older releases reject long entries, so only a kind that they do not know anyway may be long.
    if bytes.len() > limits::ENTRY_BYTES_MAX && since(entry) < LONG_SINCE {
        return Err(EntryError::TooLong(bytes.len()));
    }
    check_length(&bytes)?;
    Ok(bytes)
}

/// A short hash of a payload.
pub fn content<P: Payload>(payload: &P) -> [u8; 8] {
    let mut short = [0; 8];
    short.copy_from_slice(&blake3::hash(&convert::encode(payload)).as_bytes()[..8]);
    short
}

/// An entry as the carrier of its request.
pub(crate) fn carrier<P: Payload>(entry: &Entry<P>) -> Carrier {
    let hlc = backdated(entry).unwrap_or(entry.hlc);
    let is_backdated = entry.backdated.is_some();
    Carrier { hlc, origin: entry.id.origin, seq: entry.id.seq, content: content(&entry.payload), is_backdated }
}
