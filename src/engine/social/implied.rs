//! The writes that an admitted request implies: the evidence of a report, the uploads that a delete keeps, the
//! withdrawal of a scheduled post, and the exclusions that a restricted post names.
//!
//! Each is an entry of its own, in the request's transaction. They precede the request's entry, so its acknowledgement covers
//! them, and no host sees a file released before it sees the new reference.

use crate::replica::rows;
use crate::social::context::Context;
use crate::social::model::collection::Collection;
use crate::social::model::operation::Operation;
use crate::social::model::payload::Payload;
use crate::social::model::post::{Change, Revision};
use crate::social::model::record::{key_of, operator_id};
use crate::social::posts::exclusion_tree;
use crate::social::uploads::redraft;
use crate::social::{evidence, withdrawal};
use gaggle_base::id::{EntryId, RequestId, UserId};
use gaggle_base::limits;

/// What the primary writes along with a request.
pub(crate) struct Implied {
    pub(crate) owner: UserId,
    /// A UUIDv7, if retention is to remove the record.
    pub(crate) request: RequestId,
    pub(crate) payload: Payload,
}

/// The records that an operation implies, if it was admitted as `payload` when the log's next entry was `next`.
pub(super) fn records(cx: Context<'_>, next: EntryId, op: &Operation, payload: &Payload) -> Vec<Implied> {
    let of_records = |records: Vec<_>| records.into_iter().map(Payload::Record).collect();
    let (owner, payloads) = match (op, payload) {
        (Operation::Revision(Revision { post, change: Change { text: None, redraft: Some(seed), .. } }), _) => {
            (cx.user, of_records(redraft::keep(cx, post, *seed)))
        }
        (_, Payload::Record(report)) if report.collection == Collection::Report && cx.version >= limits::VERSION_9 => {
            (operator_id(), of_records(evidence::capture(cx, report)))
        }
        (_, Payload::Record(record)) => (cx.user, withdrawal::implied(cx, record)),
        (_, _) => return Vec::new(),
    };
    let implied = |(index, payload): (usize, Payload)| {
        let [unique @ .., _, _, _, _, _, _] = key_of(rows::encode(&(next, index))).0;
        let request = uuid::Builder::from_unix_timestamp_millis(cx.wall.0 / 1_000, &unique).into_uuid().into();
        let fixed = withdrawal::REQUEST.parse().ok().filter(|_| matches!(payload, Payload::Revision(_)));
        Implied { owner, request: fixed.unwrap_or(request), payload }
    };
    payloads.into_iter().enumerate().map(implied).collect()
}

/// Ties a restricted post or edit to its author's exclusions. Returns the records that this needs.
pub(super) fn exclusions(cx: Context<'_>, payload: &mut Payload) -> Vec<Implied> {
    let implied = |(request, node)| Implied { owner: operator_id(), request, payload: Payload::Record(node) };
    exclusion_tree::attach(cx, payload).into_iter().map(implied).collect()
}
