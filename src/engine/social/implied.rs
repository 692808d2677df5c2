//! The records that an admitted request implies: the evidence of a report, and the uploads that a delete keeps.
//!
//! Each is an entry of its own, in the request's transaction. They precede the request's entry, so its acknowledgement covers
//! them, and no host sees a file released before it sees the new reference.

use crate::replica::rows;
use crate::social::context::Context;
use crate::social::evidence;
use crate::social::model::collection::Collection;
use crate::social::model::operation::Operation;
use crate::social::model::payload::Payload;
use crate::social::model::post::{Change, Revision};
use crate::social::model::record::{Record, key_of, operator_id};
use crate::social::uploads::redraft;
use gaggle_base::id::{EntryId, RequestId, UserId};
use gaggle_base::limits;

/// A record that the primary writes along with a request.
pub(crate) struct Implied {
    pub(crate) owner: UserId,
    /// A UUIDv7, so that retention removes the record.
    pub(crate) request: RequestId,
    pub(crate) record: Record,
}

/// The records that an operation implies, if it was admitted as `payload` when the log's next entry was `next`.
pub(super) fn records(cx: Context<'_>, next: EntryId, op: &Operation, payload: &Payload) -> Vec<Implied> {
    let (owner, records) = match (op, payload) {
        (Operation::Revision(Revision { post, change: Change { text: None, redraft: Some(seed), .. } }), _) => {
            (cx.user, redraft::keep(cx, post, *seed))
        }
        (_, Payload::Record(report)) if report.collection == Collection::Report && cx.version >= limits::VERSION_9 => {
            (operator_id(), evidence::capture(cx, report))
        }
        (_, _) => return Vec::new(),
    };
    let implied = |(index, record): (usize, Record)| {
        let [unique @ .., _, _, _, _, _, _] = key_of(rows::encode(&(next, index))).0;
        let request = uuid::Builder::from_unix_timestamp_millis(cx.wall.0 / 1_000, &unique).into_uuid().into();
        Implied { owner, request, record }
    };
    records.into_iter().enumerate().map(implied).collect()
}
