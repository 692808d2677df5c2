//! Builds the responses to writes. A command's response includes its result, such as the new post, which is read once
//! the command's entries are visible.

use super::{AtStore, Primary, Rendering};
use crate::dispatch::commands::stored::Performed;
use crate::dispatch::query::QueryRequest;
use crate::mesh::io::{Output, Outputs};
use crate::mesh::requests::pending_acks::{PendingAck, PendingResult};
use crate::service::WriteOutcome;
use crate::wire::client::{Response, ServerFrame, Written};
use gaggle_base::error::Refusal;
use gaggle_base::id::{ClientId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Instant;
use gaggle_protocol::model::requests::response::QueryResponse;

impl Primary {
    /// Handles a request that the store has committed or rejected. A committed one is charged to its quota, and
    /// acknowledged once it has enough copies. `before` is the store's vector before the commit.
    pub(super) fn on_admission(
        &mut self,
        now: Instant,
        request: AtStore,
        outcome: &WriteOutcome,
        before: &VersionVector,
        out: &mut Outputs,
    ) {
        let AtStore { client, number, level, key, share, bytes, is_act, with_accounts } = request;
        let (accepted, created, result) = match outcome.clone() {
            WriteOutcome::Request(Ok(accepted)) => {
                let created = u64::from(!before.holds(accepted.entry));
                (accepted, created, None)
            }
            WriteOutcome::Command(Ok(Performed { accepted, created, outcome })) => {
                let result = PendingResult { reader: UserId::of(&key), share, with_accounts, outcome };
                let Some(accepted) = accepted else { return self.render(client, number, None, result, out) };
                (accepted, created, Some(result))
            }
            WriteOutcome::Request(Err(error)) | WriteOutcome::Command(Err(error)) => {
                return self.refuse(client, number, error, out);
            }
            WriteOutcome::Done
            | WriteOutcome::ClockCorrected(_)
            | WriteOutcome::Waits { .. }
            | WriteOutcome::Refused(_)
            | WriteOutcome::Repaired(_)
            | WriteOutcome::Compacting(_) => {
                return;
            }
        };

        // A retry was charged already.
        if let Some(bytes) = bytes
            && created > 0
        {
            self.budget.charge(now, accepted.user, key, bytes + created * limits::ENTRY_COST);
        }

        let is_acknowledged = self.progress.is_acknowledged(accepted.entry, level);
        let ack = PendingAck { client, number, accepted, level, is_act, result };
        if is_acknowledged { self.acknowledge(ack, out) } else { self.pending.insert(ack) }
    }

    /// Acknowledges a write with the number of copies that it has now.
    pub(super) fn acknowledge(&mut self, ack: PendingAck, out: &mut Outputs) {
        let PendingAck { client, number, accepted, level, result, .. } = ack;
        debug_assert!(self.progress.own().holds(accepted.entry), "a write is acknowledged before it is durable");
        let copies = self.progress.count(accepted.entry);
        let written = Written { accepted, copies, ack: level, host: self.settings.host };
        match result {
            Some(result) => self.render(client, number, Some(written), result, out),
            None => self.respond(client, number, Response::Written(written), out),
        }
    }

    /// Reads what a command returns. If that would have to wait, the client is acknowledged now and sends the query
    /// itself.
    fn render(
        &mut self,
        client: ClientId,
        number: u64,
        written: Option<Written>,
        result: PendingResult,
        out: &mut Outputs,
    ) {
        let PendingResult { reader, share, with_accounts, outcome } = result;
        let shown = self.progress.high_watermark();
        let is_shown =
            shown.covers(&self.inherited) && written.iter().all(|written| shown.holds(written.accepted.entry));

        if is_shown
            && let Some(query) = outcome.query.clone()
            && let Ok(length) = self.reads.add((client, number), share, &query)
        {
            let readers = self.settings.readers;
            let high_watermark = shown.clone();
            let request = QueryRequest { with_accounts, ..QueryRequest::new(reader, query, readers, high_watermark) };
            self.rendering.insert((client, number), Rendering { written, outcome });
            return out.push(Output::Evaluate { client, number, request, length });
        }

        self.respond(client, number, Response::Performed(written, outcome), out);
    }

    /// Whether this primary has begun the read for a request.
    pub(crate) fn is_reading(&self, client: ClientId, number: u64) -> bool {
        self.reads.has((client, number))
    }

    /// The response to the request that a query was evaluated for. A command has taken effect even if its query has
    /// failed.
    pub(crate) fn response_with(
        &mut self,
        client: ClientId,
        number: u64,
        result: Result<QueryResponse, Refusal>,
    ) -> Result<Response, Refusal> {
        let Some(Rendering { written, mut outcome }) = self.rendering.remove(&(client, number)) else {
            return result.map(Response::Queried);
        };
        outcome.rendered = result.ok();
        Ok(Response::Performed(written, outcome))
    }

    /// Sends a response whose token includes the write, so that the client's later reads see it on any host.
    fn respond(&self, client: ClientId, number: u64, response: Response, out: &mut Outputs) {
        let mut token = self.token();
        if let Some(Written { accepted, .. }) = response.written() {
            token.vector.raise(accepted.entry.origin, accepted.entry.seq);
        }
        out.push(Output::Reply { client, frame: ServerFrame::Response { number, token, result: Ok(response) } });
    }
}
