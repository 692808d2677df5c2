//! The released type of an entry, and its conversions.

use serde::{Deserialize, Serialize};

use crate::replica::entry::{self, EntryError};
use crate::replica::keys::Timestamp;
use crate::social::tables::schema;
use gaggle_base::convert;
use gaggle_base::id::{EntryId, RequestId, UserId, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_protocol::wire::v1::write::Payload;

/// An entry whose payload version 1 can express.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its origin and sequence number.
    pub id: EntryId,
    /// Its timestamp.
    pub hlc: Hlc,
    /// The account in whose name it was written.
    pub user: UserId,
    /// The idempotency key of the request.
    pub request: RequestId,
    /// The entries of other origins that a host must apply first (causal order, guarantee P4).
    pub after: VersionVector,
    /// What it does.
    pub payload: Payload,
}

impl Entry {
    /// Its position in the total order.
    pub fn timestamp(&self) -> Timestamp {
        Timestamp { hlc: self.hlc, origin: self.id.origin }
    }

    /// Its canonical bytes.
    pub fn encode(&self) -> Vec<u8> {
        convert::encode(self)
    }
}

impl From<Entry> for entry::Entry<gaggle_protocol::model::payload::Payload> {
    fn from(Entry { id, hlc, user, request, after, payload }: Entry) -> Self {
        Self { id, hlc, user, request, after, payload: payload.into(), backdated: None, is_late_act: false }
    }
}

impl schema::Entry {
    /// The entry in the types of protocol 1, if those can express it.
    pub fn into_v1(self) -> Option<Entry> {
        let Self { id, hlc, user, request, after, payload, backdated, .. } = self;
        let payload = payload.into_v1().filter(|_| backdated.is_none())?;
        Some(Entry { id, hlc, user, request, after, payload })
    }
}

impl Entry {
    /// The inverse of [`Self::encode`]. It rejects other bytes, and entries that version 1 cannot express.
    pub fn decode(bytes: &[u8]) -> Result<Self, EntryError> {
        let entry: schema::Entry = entry::decode(bytes)?;
        entry.into_v1().ok_or_else(|| EntryError::Malformed("it is of a newer version".into()))
    }
}
