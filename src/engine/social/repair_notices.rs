//! Repair notices: how readers of the log learn of repaired writes.
//!
//! Cursors have passed the id of such a write. So each host that gains it logs a notice, which streams, jobs and exports
//! read as that write. A notice has no content: a later delete still holds, and nothing changes in the merge.
//! Delivery is at least once, because no cursor says which branch of a fork its reader has seen.

use crate::replica::commit::Commit;
use crate::replica::fork::Missed;
use crate::replica::rows::{self, Rows};
use crate::social::model::collection::Collection;
use crate::social::model::payload::{Entry, Payload};
use crate::social::model::record::{Record, RecordKey, Value, key_of, operator_id};

/// Logs a notice of each write, except of notices.
pub(crate) fn create(commit: &mut Commit<'_, Payload>, missed: &[Missed]) {
    for missed in missed {
        if missed.entry(&commit.rows).is_none_or(|entry| decode(&entry.payload).is_some()) {
            continue;
        }
        // Each has a key of its own, so that compaction leaves it for a reader that was away.
        // An export reads them by key, so that starts with the timestamp.
        let mut key = key_of(rows::encode(&(commit.next_id(), missed)));
        key.0[..8].copy_from_slice(&missed.carrier.hlc.0.to_be_bytes());
        let (request, value) =
            (uuid::Builder::from_random_bytes(key.0).into_uuid(), Value::Typed(rows::encode(missed)));
        let notice = Record { collection: Collection::RepairNotice, key: RecordKey::Id(key), value };
        if let Err(error) = commit.create_own(operator_id(), request.into(), Payload::Record(notice)) {
            tracing::warn!(error, "cannot log the notice of a repaired write");
        }
    }
}

fn decode(payload: &Payload) -> Option<Missed> {
    let Payload::Record(Record { collection: Collection::RepairNotice, value: Value::Typed(bytes), .. }) = payload
    else {
        return None;
    };
    rows::decode(bytes)
}

/// The entry that a notice refers to. A host that does not have it yet logs a notice of its own when it arrives.
pub(super) fn resolve(rows: &dyn Rows, payload: &Payload) -> Option<Entry> {
    decode(payload)?.entry(rows).filter(|entry| decode(&entry.payload).is_none())
}
