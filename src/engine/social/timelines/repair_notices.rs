//! Repair notices: how readers of the log learn of repaired writes.
//!
//! Cursors have passed the id of such a write. So each host that gains it logs a notice, which streams, jobs and exports
//! read as that write. A notice has no content: a later delete still holds, and nothing changes in the merge.
//! Delivery is at least once, because no cursor says which branch of a fork its reader has seen.

use std::collections::BTreeMap;

use crate::replica::commit::Commit;
use crate::replica::entry;
use crate::replica::fork::Missed;
use crate::replica::log::{self, LogReader};
use crate::replica::rows::{self, Rows};
use crate::social::tables::records;
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use gaggle_base::convert::to_usize;
use gaggle_base::id::{EntryId, UserId, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of, operator_id};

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
        let request = uuid::Builder::from_random_bytes(key.0).into_uuid();
        let value = Value::Typed(rows::encode(missed));
        let notice = Record { collection: Collection::RepairNotice, key: RecordKey::Id(key), value };
        if let Err(error) = commit.create_own(operator_id(), request.into(), Payload::Record(notice)) {
            tracing::warn!(%error, "cannot log the notice of a repaired write");
        }
    }
}

/// The first notice of each repaired write between a cursor and the end of a view, by the write's timestamp and account.
pub(crate) fn after(view: View<'_>, since: &VersionVector) -> BTreeMap<(Hlc, UserId), EntryId> {
    let rows = view.rows;
    let mut found = BTreeMap::new();
    let behind = to_usize(view.upto.iter().map(|(origin, seq)| seq.0.saturating_sub(since.get(origin).0)).sum::<u64>());
    let mut add = |notice: EntryId, payload: &Payload| {
        if !since.holds(notice)
            && view.upto.holds(notice)
            && let Some(entry) = resolve(rows, payload)
        {
            found.entry((entry.hlc, entry.user)).or_insert(notice);
        }
    };
    // The log and the collection both have the answer, so read the shorter.
    let stored = view.count_keys(operator_id(), Collection::RepairNotice, behind.saturating_add(1));
    if stored > behind && log::is_whole(rows, since, view.upto) {
        let entries = LogReader::between(rows, since, view.upto).filter_map(|one| entry::parse(&one.bytes).ok());
        entries.for_each(|entry: Entry| add(entry.id, &entry.payload));
    } else if stored > 0 {
        records::each_write(rows, operator_id(), Collection::RepairNotice, &mut |at, row| {
            add(EntryId { origin: at.origin, seq: row.cause.entries.seq }, &Payload::Record(row.record));
        });
    }
    found
}

/// A timestamp before which a cursor holds every entry. Without the log, the search for it needs timestamps that rise with
/// sequence numbers, and those of a fork do not.
pub(crate) fn first_clock_after(view: View<'_>, since: &VersionVector) -> Hlc {
    let has_notices = view.has_written(operator_id(), Collection::RepairNotice);
    if has_notices && !log::is_whole(view.rows, since, view.upto) && !after(view, since).is_empty() {
        return Hlc::ZERO;
    }
    log::first_clock_after::<Payload>(view.rows, since)
}

fn decode(payload: &Payload) -> Option<Missed> {
    let Payload::Record(Record { collection: Collection::RepairNotice, value: Value::Typed(bytes), .. }) = payload
    else {
        return None;
    };
    rows::decode(bytes)
}

/// The entry that a notice refers to. A host that does not have it yet logs a notice of its own when it arrives.
pub(crate) fn resolve(rows: &dyn Rows, payload: &Payload) -> Option<Entry> {
    decode(payload)?.entry(rows).filter(|entry| decode(&entry.payload).is_none())
}
