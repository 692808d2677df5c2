//! The index of the timestamps that imported registrations, records and revisions have kept.

use crate::replica::digest::Digested;
use crate::replica::keys::{self, Timestamp};
use crate::replica::payload::{Carrier, Known};
use crate::replica::rows::{Rows, RowsMut, Table};
use gaggle_base::id::Seq;
use gaggle_protocol::model::payload::Payload;

/// The prefix of its keys in Topics. The timestamp and the entry's sequence number follow.
pub(crate) const PREFIX: &[u8] = &[91];

fn row_keys((entries, revisions): Known<'_, Payload>) -> Vec<Vec<u8>> {
    let key = |entry: &Carrier| [PREFIX, &keys::timestamp(entry.timestamp()), &entry.seq.0.to_be_bytes()].concat();
    let all = entries.iter().chain(revisions.iter().map(|known| &known.entry));
    all.filter(|entry| entry.is_backdated).map(key).collect()
}

/// Updates the index after the known entries of a request have changed.
pub(super) fn index(rows: &mut Digested<'_>, old: Known<'_, Payload>, new: Known<'_, Payload>) {
    let old = row_keys(old);
    let new = row_keys(new);
    old.iter().filter(|key| !new.contains(key)).for_each(|key| rows.delete(Table::Topics, key));
    new.iter().filter(|key| !old.contains(key)).for_each(|key| rows.put(Table::Topics, key, &[]));
}

/// Whether the registration, record or revision with this timestamp has kept it in an import.
pub(crate) fn contains(rows: &dyn Rows, at: Timestamp) -> bool {
    let prefix = [PREFIX, &keys::timestamp(at)].concat();
    rows.has_any(Table::Topics, &prefix, &keys::end(&prefix))
}

/// The timestamp and the sequence number in a key of this index.
pub(crate) fn parse(key: &[u8]) -> Option<(Timestamp, Seq)> {
    let (at, seq) = key.strip_prefix(PREFIX)?.split_last_chunk()?;
    Some((keys::parse_timestamp(at)?, Seq(u64::from_be_bytes(*seq))))
}
