//! The first stage of a client's request: the primary rejects it, queues it until its
//! session token is covered, or passes it to the store.

use super::{AtStore, Primary};
use crate::dispatch::admission::OperationRequest;
use crate::dispatch::commands::stored::CommandRequest;
use crate::dispatch::query::QueryRequest;
use crate::mesh::io::{Output, Outputs};
use crate::mesh::requests::waiting_requests::ClientRequest;
use crate::service::Write;
use crate::social::context::Intent;
use crate::social::context::{AdmissionRules, Source};
use crate::wire::client::{Request, RequestBody};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::limits;
use gaggle_base::time::Now;
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::record::operator_key;
use gaggle_protocol::model::remote::is_remote_key;
use gaggle_protocol::model::requests::act::ActTerms;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::tagged;

/// Whether a request counts against its account's quota.
fn is_counted(body: &RequestBody) -> bool {
    !body.is_import() && body.operation().is_some_and(|op| !op.revokes() && !op.is_exempt_from_quota())
        || body.action().is_some_and(|action| !action.is_exempt_from_quota())
}

/// The key whose quota a request counts against. Staff use that of the operators.
fn quota_key(body: &RequestBody, key: PublicKey) -> PublicKey {
    if matches!(body.action(), Some(Action::Moderate(..))) { operator_key() } else { key }
}

/// Whether a write frees disk space, or `None` if the request is not a write.
fn frees_space(body: &RequestBody) -> Option<bool> {
    body.operation().map(|op| op.frees_space()).or(body.action().map(Action::frees_space))
}

/// How many copies a write asks for, if it does not leave that to the cluster.
fn requested_level(body: &RequestBody) -> Option<AckLevel> {
    if let RequestBody::Execute { ack, .. } | RequestBody::Perform { ack, .. } = body {
        return *ack;
    }
    None
}

fn wants_accounts(terms: Option<ActTerms>) -> bool {
    terms.is_some_and(|terms| terms.with_accounts == Some(true))
}

impl Primary {
    /// Rejects, queues or starts a client's read or write.
    pub(crate) fn handle_request(&mut self, now: Now, mut request: ClientRequest, out: &mut Outputs) {
        let client = request.client;
        let number = request.request.number;
        if let Err(refusal) = self.check_limits(now, &request) {
            return self.refuse(client, number, refusal, out);
        }

        let is_write = request.request.body.write_id().is_some();
        let is_probe = request.request.body == RequestBody::PROBE && request.request.token.vector.is_empty();
        if !is_write && !is_probe {
            // A new primary's high watermark is almost empty until the other hosts report. Make the read wait, or the
            // site would look empty.
            request.request.token.vector.merge(&self.inherited);
        }

        let is_visible = self.progress.high_watermark().covers(&request.request.token.vector);
        let is_open = self.is_origin_committed() && !(is_write && self.is_holding_writes);
        // A probe skips the queue. Otherwise the client would take this server for dead.
        let is_next = is_probe || !self.waiting.has_any_of(client);
        if is_visible && is_open && is_next {
            return self.perform(request, out);
        }

        if !self.waiting.has_room(request.share) {
            let message = "too many requests are waiting at this host: try again in a moment";
            return self.refuse(client, number, Refusal::new(ErrorCode::Busy, message), out);
        }
        self.waiting.push(now.mono, request);
    }

    /// Checks a request against the account's quota and the free space.
    fn check_limits(&mut self, now: Now, request: &ClientRequest) -> Result<(), Refusal> {
        let body = &request.request.body;
        if is_counted(body) {
            self.budget.check(now.mono, &quota_key(body, request.key))?;
        }

        if !self.is_writable() && self.needs_space(body) {
            return Err(self.disk_full());
        }
        if self.is_unaffordable(request) {
            // `DiskFull` would move the gateway's session, which local users share.
            let message = "this site is short of disk space, and stores nothing more from other servers for now";
            return Err(Refusal::new(ErrorCode::OverBudget, message));
        }
        Ok(())
    }

    /// Whether this is a write that must be rejected while space is short. Only writes that free space may use the
    /// reserve.
    fn needs_space(&self, body: &RequestBody) -> bool {
        frees_space(body)
            .is_some_and(|frees_space| !frees_space || !self.space.is_in_reserve() || !self.is_origin_committed())
    }

    /// Whether this is a write of another server for which there is too little space.
    fn is_unaffordable(&self, ClientRequest { key, request, .. }: &ClientRequest) -> bool {
        is_remote_key(key) && !self.space.takes_remote_writes() && frees_space(&request.body) == Some(false)
    }

    /// Hands a request whose token is satisfied to the store.
    pub(super) fn perform(&mut self, request: ClientRequest, out: &mut Outputs) {
        if request.request.body.write_id().is_some() { self.write(request, out) } else { self.read(request, out) }
    }

    fn read(&mut self, ClientRequest { client, key, share, request, terms, .. }: ClientRequest, out: &mut Outputs) {
        let Request { number, body, .. } = request;
        let RequestBody::Query(query) = body else { return debug_assert!(false, "answered by the node") };
        let length = match self.reads.add((client, number), share, &query) {
            Ok(length) => length,
            Err(refusal) => return self.refuse(client, number, refusal, out),
        };

        let high_watermark = self.progress.high_watermark().clone();
        let mut request = QueryRequest::new(UserId::of(&key), query, self.settings.readers, high_watermark);
        request.settings = self.settings.site.settings;
        request.with_accounts = wants_accounts(terms);
        if request.query.opens_inbox() {
            request.stable = self.stability.advance(self.store_state.hlc, &self.progress);
        }
        out.push(Output::Evaluate { client, number, request, length });
    }

    /// Passes a write to the store, and remembers who waits for its outcome.
    fn write(&mut self, request: ClientRequest, out: &mut Outputs) {
        let ClientRequest { client, key, share, is_cut_off, request, terms } = request;
        let Request { number, key: named, body, .. } = request;
        let is_full = self.at_store.len() + self.pending.len() >= limits::WRITES_WAITING_MAX;
        if is_full || (self.writers.of(&share) >= limits::ACCOUNT_REQUESTS_MAX && !body.is_import()) {
            let refusal =
                Refusal::new(ErrorCode::Busy, "too many writes are waiting at this host: try again in a moment");
            return self.refuse(client, number, refusal, out);
        }

        let rules = if body.is_import() {
            AdmissionRules::of_import()
        } else {
            let source = if named.is_some() { Source::Gateway } else { Source::User };
            AdmissionRules { source, is_cut_off, in_debt: self.budget.in_debt(), ..self.settings.admission.clone() }
        };
        let level = requested_level(&body).unwrap_or(self.settings.level);
        let is_counted = is_counted(&body);
        let charged = quota_key(&body, key);
        let Some((size, write)) = self.store_write(key, body, rules, terms) else { return };
        let level = if let Write::Operation(request) = &write { request.op.ack_level(level) } else { level };

        let request = AtStore {
            client,
            number,
            level,
            key: charged,
            share,
            bytes: is_counted.then_some(size as u64),
            is_act: terms.is_some(),
            with_accounts: wants_accounts(terms),
        };
        self.at_store.insert(self.writer.persist(write, out), request);
        self.writers.add(share);
    }

    /// The size of a write, and its form for the store. `None` if the request is no write.
    fn store_write(
        &self,
        key: PublicKey,
        body: RequestBody,
        rules: AdmissionRules,
        terms: Option<ActTerms>,
    ) -> Option<(usize, Write)> {
        let readers = self.settings.readers;
        let site = if body.is_import() { Default::default() } else { self.settings.site };
        Some(match body {
            RequestBody::Perform { id, command, .. } => (
                tagged::encode(&command).len(),
                Write::Command(CommandRequest { key, id, command, rules, terms, site }),
            ),
            RequestBody::Execute { id, op, .. } | RequestBody::Replay { id, op } => (
                tagged::encode(&op).len(),
                Write::Operation(OperationRequest {
                    key,
                    id,
                    op,
                    rules,
                    readers,
                    terms,
                    intent: Intent::of(terms),
                    site,
                }),
            ),
            RequestBody::Assign
            | RequestBody::Status
            | RequestBody::Health
            | RequestBody::Drain { .. }
            | RequestBody::PreviousWrite(_)
            | RequestBody::PreviousQuery(_)
            | RequestBody::Retired(_)
            | RequestBody::Query(_)
            | RequestBody::Unsupported => return None,
        })
    }
}
