//! Removes *orphans*: rows of entries that no host holds any more.
//!
//! A part of a snapshot brings rows of everything that its sender held. The receiver gets the newest of those entries
//! later, from the sender's log, and hides their rows until then. If the sender loses its disk first, with the only
//! replica, the rows are orphans, and this host would differ from all others for ever (P5). So when no host holds such
//! entries, the receiver walks its requests, a few at a time, and removes what it does not hold.
//!
//! A sweep at the wrong time costs work but no data: the entries arrive again from any host that holds them.

use crate::replica::digest::Digested;
use crate::replica::meta::{Meta, Unheld};
use crate::replica::payload::Payload;
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, Table, Walk};
use crate::replica::{keys, merge};
use gaggle_base::id::{RequestId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Hlc;

/// A delete or cutoff that only an orphan carried.
pub(crate) struct LostDelete<P> {
    pub(crate) user: UserId,
    pub(crate) request: RequestId,
    pub(crate) payload: P,
}

/// Removes orphans from the next `SWEEP_ROWS_MAX` requests, so that one step takes a few milliseconds. Returns the lost
/// deletes, which the caller must create again because their targets are already gone here.
pub(crate) fn step<P: Payload>(rows: &mut Digested<'_>, meta: &mut Meta) -> Vec<LostDelete<P>> {
    let held = &meta.vector;
    let mut found = Vec::new();
    let mut scanned = 0;
    let mut next = None;

    rows.ascend(Table::Requests, &meta.unheld.swept, &[], &mut |key, value| {
        if scanned == limits::SWEEP_ROWS_MAX {
            next = Some(key.to_vec());
            return Walk::Stop;
        }
        scanned += 1;
        if let Some(row) = rows::decode::<RequestRow<P>>(value)
            && row.carriers().any(|entry| !held.holds(entry.id()))
            && let Some((user, id)) = keys::parse_request(key)
        {
            found.push((user, id, row));
        }
        Walk::On
    });

    match next {
        Some(key) => meta.unheld.swept = key,
        None => meta.unheld = Unheld::default(),
    }
    found.into_iter().filter_map(|(user, id, row)| keep_held(rows, meta.trim, held, user, id, row)).collect()
}

/// Reduces a request to its held entries.
fn keep_held<P: Payload>(
    rows: &mut Digested<'_>,
    trim: Hlc,
    held: &VersionVector,
    user: UserId,
    id: RequestId,
    row: RequestRow<P>,
) -> Option<LostDelete<P>> {
    let row = row.with_payload(rows, user);
    // If the payload of the held entries is unknown, the row stays as it is.
    let left = row.clone().held_in(rows, held).ok()?;
    merge::remove(rows, user, &id, &row);

    let Some(left) = left else {
        let cutoff = row.payload.filter(|lost| lost.cutoff_scope().is_some())?;
        return Some(LostDelete { user, request: id, payload: cutoff });
    };

    let is_still_deleted = left.is_deleted();
    merge::merge(rows, trim, user, &id, left);
    if is_still_deleted {
        return None;
    }
    let delete = row.revisions.into_iter().find(|revision| P::is_delete(&revision.change))?;
    Some(LostDelete { user, request: delete.request, payload: P::revision(user, id, delete.change) })
}
