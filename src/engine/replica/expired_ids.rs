//! Finds the requests that a trim *forgets*: their ids are too old to be retried, so their rows can be removed.
//!
//! Ann posts on Monday, with a UUIDv7 as the request id. A row under that id makes her retries harmless, even after retention
//! has removed the post. But hosts reject an id that is older than `REQUEST_MEMORY`. Once the trim has passed Monday by that
//! time and a margin for clocks, no retry can be accepted, and the row can go.
//!
//! The invariant is that this depends only on the id and the replicated trim, never on a host's clock. So all hosts remove the
//! same rows, however many steps their trim has taken. Ids without a time and permanent requests are never forgotten.

use uuid::Uuid;

use crate::replica::payload::Payload;
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, Table, Walk};
use crate::replica::{keys, request_age};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Hlc;

/// Visits the requests that are forgotten when the trim rises from `trims.start` to `trims.end`, each with the smallest
/// trim that forgets it. `form` selects one spelling of UUIDs as ids. Those start with their time, so they are one
/// range of keys.
pub(crate) fn each_forgotten<P: Payload>(
    rows: &dyn Rows,
    form: fn(Uuid) -> RequestId,
    trims: std::ops::Range<Hlc>,
    visit: &mut dyn FnMut(UserId, RequestId, RequestRow<P>, Hlc) -> Walk,
) {
    let millis = |trim: Hlc| request_age::horizon(trim.wall()).0 / 1_000;
    // A UUIDv7 starts with its millisecond.
    let first_of = |millis: u64| form(Uuid::from_u128(u128::from(millis) << 80));
    let first = first_of(millis(trims.start));
    let end = first_of(millis(trims.end) + 1);

    rows.ascend(Table::Requests, first.as_str().as_bytes(), end.as_str().as_bytes(), &mut |key, value| {
        let row = rows::decode::<RequestRow<P>>(value).filter(RequestRow::is_forgettable);
        if let Some(((user, id), row)) = keys::parse_request(key).zip(row)
            && id.as_str().len() == first.as_str().len()
            && let Some(at) = request_age::forgotten_at(&id).filter(|at| *at > trims.start && *at <= trims.end)
        {
            return visit(user, id, row, at);
        }
        Walk::On
    });
}
