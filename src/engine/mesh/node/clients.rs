//! Routes client requests. Any process handles assignments, status and drains, but only the primary reads and writes.

use super::Node;
use crate::dispatch::query::{is_for_operators, reads_secrets};
use crate::mesh::io::{Output, Outputs, Rank, ReadId};
use crate::mesh::requests::feeds::NewFeed;
use crate::mesh::requests::sessions::Sessions;
use crate::mesh::requests::waiting_requests::ClientRequest;
use crate::mesh::share::Share;
use crate::social::timelines::streams::StreamStep;
use crate::wire::client::{ActTerms, FeedFrame, Request, RequestBody, Response, ServerFrame};
use crate::wire::heartbeat::Fitness;
use crate::wire::peer::PeerMessage;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{ClientId, Epoch, ProcessId, SessionToken, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Instant, Now};
use gaggle_protocol::model::record::{operator_id, operator_key};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{PostsQuery, Query};
use gaggle_protocol::model::requests::response::QueryResponse;

fn respond(client: ClientId, number: u64, result: Result<Response, Refusal>, out: &mut Outputs) {
    let frame = ServerFrame::Response { number, token: SessionToken::default(), result };
    out.push(Output::Reply { client, frame });
}

/// Drops the names that would get no response. They could occupy a megabyte while the request waits.
fn truncate_names(body: &mut RequestBody) {
    if let RequestBody::Query(Query::Profiles(names) | Query::Relationships(names)) = body {
        names.truncate(limits::ANSWER_PEOPLE_MAX);
        names.shrink_to_fit();
    }
}

/// Counts a registration, or an attempt with a password or a code, against its rate limit.
fn count_attempts(sessions: &mut Sessions, now: Instant, client: ClientId, op: &Operation) -> Result<(), Refusal> {
    if matches!(op, Operation::Register(_)) {
        sessions.register(now, client)?;
    }
    if op.presents_code() {
        sessions.count_code_attempt(now, client)?;
    }
    if let Some(password) = op.second_factor_guess() {
        sessions.count_second_factor_attempt(now, password)?;
    }
    Ok(())
}

impl Node {
    /// Handles a client's request. The timestamp in its token is ignored, or one client could advance the cluster's
    /// clock.
    pub(super) fn on_request(
        &mut self,
        now: Now,
        client: ClientId,
        request: Request,
        terms: Option<ActTerms>,
        out: &mut Outputs,
    ) {
        let number = request.number;
        let result = match &request.body {
            RequestBody::Assign => {
                let own = self.own_record(now);
                let director = self.current_director(now);
                let cluster = self.members.cluster(&self.config.topology, own, director);
                Ok(Response::Assigned(self.director.assign(now.mono, client, &cluster)))
            }
            RequestBody::Status => {
                Ok(Response::Status(Box::new(self.cluster_health(now, self.rank_of(client, &request)).0)))
            }
            RequestBody::Health => {
                let (status, mut health) = self.cluster_health(now, self.rank_of(client, &request));
                // These are users' addresses, which no client may learn.
                health.processes.iter_mut().for_each(|report| report.floating_clients.clear());
                Ok(Response::Health(Box::new(status), health))
            }
            RequestBody::Drain { process } => self.drain_process(client, *process, out),
            RequestBody::Unsupported
            | RequestBody::PreviousWrite(_)
            | RequestBody::PreviousQuery(_)
            | RequestBody::Retired(_) => Err(Refusal::new(
                ErrorCode::BadRequest,
                "this request is invalid, or is of another release of Gaggle: upgrade the server, or rebuild the client",
            )),
            RequestBody::Execute { .. }
            | RequestBody::Replay { .. }
            | RequestBody::Perform { .. }
            | RequestBody::Query(_) => match self.submit_to_primary(now, client, request, terms, out) {
                Ok(()) => return,
                Err(refusal) => Err(refusal),
            },
        };

        respond(client, number, result, out);
    }

    /// Authenticates and rate-limits a read or write, and passes it to the primary.
    fn submit_to_primary(
        &mut self,
        now: Now,
        client: ClientId,
        mut request: Request,
        terms: Option<ActTerms>,
        out: &mut Outputs,
    ) -> Result<(), Refusal> {
        self.check_has_data(now.mono)?;
        self.check_length(&request.token.vector)?;
        truncate_names(&mut request.body);

        let query = request.body.query();
        let is_import = request.body.is_import();
        let op = if is_import { None } else { request.body.operation() };
        if let Some(Query::Posts(PostsQuery { since: Some(since), .. })) = query {
            self.check_length(since)?;
        }

        let is_operator = self.sessions.is_operator(client);
        // Attached profiles have their preferences, which only gateways may read.
        if !is_operator && terms.is_some_and(|terms| terms.with_accounts.is_some()) {
            let message = "only processes of the cluster may send requests for another user";
            return Err(Refusal::new(ErrorCode::NotOperator, message));
        }
        if !is_operator && (is_import || query.is_some_and(is_for_operators)) {
            let message =
                "only operators may import, export, and read secret records: run it on a machine of the cluster";
            return Err(Refusal::new(ErrorCode::NotOperator, message));
        }

        // Processes poll in their own name. That opens no session, or the host would never be idle.
        let (key, share) = if is_operator && query.is_some() && request.key.is_none() {
            (operator_key(), Share::Key(operator_id()))
        } else {
            self.sessions.log_in(now.mono, client, request.key)?
        };

        // Some requests are unsafe on a lagging host. A name that seems free may be taken, a key or password may have
        // been revoked, and a recipient or a default visibility may be unknown.
        let needs_all = op.is_some_and(|op| !op.tolerates_lag())
            || request.body.action().is_some_and(|action| !action.tolerates_lag())
            || query.is_some_and(reads_secrets);
        if needs_all && let Some(behind) = self.behind(now.mono) {
            return Err(behind);
        }

        let is_cut_off = self.members.views().filter(|view| view.up).count() + 1 < self.config.topology.hosts.len();
        // The only host has every act that a late one could conflict with, so it need not backdate that.
        let is_alone = self.config.topology.hosts.len() == 1;
        let terms = terms.map(|terms| if is_alone { ActTerms { effect_at: None, ..terms } } else { terms });
        let Some(primary) = self.serving.open_primary() else { return Err(self.not_serving()) };

        // Attempts count only now, so that a client loses none to a failover.
        if let Some(op) = op {
            count_attempts(&mut self.sessions, now.mono, client, op)?;
        }
        primary.handle_request(now, ClientRequest { client, key, share, is_cut_off, request, terms }, out);
        Ok(())
    }

    /// Rejects a token or cursor that is far longer than any vector of this cluster.
    fn check_length(&self, vector: &VersionVector) -> Result<(), Refusal> {
        let length = vector.len();
        if length <= limits::TOKEN_ORIGINS_MAX {
            return Ok(());
        }

        let Some(primary) = self.serving.primary() else { return Err(self.not_serving()) };
        // A host that is being refilled has few origins yet.
        let others = self.config.topology.hosts.iter().filter_map(|host| primary.held_by(host.id));
        let known = others.chain([&primary.store_state().vector]).map(VersionVector::len).max().unwrap_or(0);
        let max = limits::TOKEN_ORIGINS_MAX.max(known + limits::TOKEN_ORIGINS_MAX / 2);

        let message = format!("a token or cursor names {length} origins, more than {max}");
        if length <= max { Ok(()) } else { Err(Refusal::new(ErrorCode::BadRequest, message)) }
    }

    fn not_serving(&self) -> Refusal {
        let message = format!("{} is not the primary of {} now: try another process", self.config.me, self.host);
        Refusal::new(ErrorCode::NotServing, message)
    }

    /// The error that sends a client to another host while this one lags.
    ///
    /// It is returned only if some host is fully caught up. If all hosts lag, the client gets the local result, so that
    /// it does not bounce between them.
    fn behind(&self, now: Instant) -> Option<Refusal> {
        let lacks = |host| self.reports.last(now, host).is_some_and(|report| report.health.missing > 0);
        let is_behind = match self.serving.fitness(now)? {
            Fitness::CatchingUp => true,
            Fitness::Ready => lacks(self.host),
            // A client that uses a full host has no better one to go to.
            Fitness::DiskFull => false,
        };
        let has_other = is_behind && self.members.views().any(|view| view.is_ready() && !lacks(view.record.host));
        let message = || format!("{} is still catching up: try another host", self.host);
        has_other.then(|| Refusal::new(ErrorCode::Behind, message()))
    }

    /// Replaces "not found" errors with `Behind` if a host that is more up to date may have the data.
    pub(super) fn redirect_not_found(&self, now: Instant, outputs: &mut [Output]) {
        for output in outputs {
            if let Output::Reply { frame: ServerFrame::Response { result: Err(refusal), .. }, .. }
            | Output::Feed { frame: FeedFrame::Ended(refusal), .. } = output
                && refusal.code.is_of_unknown()
                && let Some(behind) = self.behind(now)
            {
                *refusal = behind;
            }
        }
    }

    /// A gateway that acts for a user has that user's rank.
    fn rank_of(&self, client: ClientId, request: &Request) -> Rank {
        if self.sessions.is_operator(client) && request.key.is_none() { Rank::Operator } else { Rank::User }
    }

    fn drain_process(&self, client: ClientId, process: ProcessId, out: &mut Outputs) -> Result<Response, Refusal> {
        if !self.sessions.is_operator(client) {
            let message = "only operators may drain a process: run it on a machine of the cluster";
            return Err(Refusal::new(ErrorCode::NotOperator, message));
        }
        if process != self.config.me && !self.members.is_sibling(process) {
            let message = format!("{process} is not a process of {}: use a process of its own host", self.host);
            return Err(Refusal::new(ErrorCode::UnknownProcess, message));
        }
        out.push(Output::Send { to: process, message: PeerMessage::Drain });
        Ok(Response::Draining)
    }

    /// Responds to a query that the store has evaluated. `epoch` is the store's epoch at the time of the read.
    pub(super) fn on_query_done(
        &mut self,
        now: Now,
        client: ClientId,
        number: u64,
        epoch: Epoch,
        mut result: Result<QueryResponse, Refusal>,
        out: &mut Outputs,
    ) {
        if self.serving.is_deposed_by(epoch) {
            // Another primary has taken over, so the result may be newer than this process's high watermark.
            self.on_deposed(now, epoch, out);
        }

        // A read that began in an earlier epoch may have been for a command, whose response this primary does not have.
        let primary =
            self.serving.primary_mut().filter(|primary| result.is_err() || primary.is_reading(client, number));
        let Some(primary) = primary else {
            return respond(client, number, Err(self.not_serving()), out);
        };

        // Preferences are private, and only a gateway knows whom it may show them.
        if !self.sessions.is_operator(client)
            && let Ok(QueryResponse::Profiles { profiles, .. }) = &mut result
        {
            profiles.iter_mut().for_each(|profile| profile.preferences.clear());
        }

        let result = primary.response_with(client, number, result);
        let token = primary.on_query_done(client, number);
        let frame = ServerFrame::Response { number, token, result };
        out.push(Output::Reply { client, frame });
    }

    /// Delivers the events that were read for streams, unless the store's `epoch` shows that this process is deposed.
    pub(super) fn on_streams_read(
        &mut self,
        now: Now,
        read: ReadId,
        epoch: Epoch,
        result: Result<(Vec<StreamStep>, VersionVector), Refusal>,
        out: &mut Outputs,
    ) {
        if self.serving.is_deposed_by(epoch) {
            self.on_deposed(now, epoch, out);
        } else if let Some(primary) = self.serving.primary_mut() {
            primary.on_feeds_read(now.mono, read, result, out);
        }
    }

    /// Opens a stream at the primary, or ends it at once with an error.
    pub(super) fn on_feed(&mut self, now: Now, new: NewFeed, out: &mut Outputs) {
        let feed = new.id;
        if let Err(refusal) = self.try_open_feed(now.mono, new, out) {
            out.push(Output::Feed { feed, frame: FeedFrame::Ended(refusal) });
        }
    }

    fn try_open_feed(&mut self, now: Instant, new: NewFeed, out: &mut Outputs) -> Result<(), Refusal> {
        self.check_length(&new.seen)?;
        self.check_length(&new.since)?;
        self.check_has_data(now)?;
        let (key, share) = self.sessions.log_in(now, new.client, new.request.key)?;

        let Some(primary) = self.serving.open_primary() else { return Err(self.not_serving()) };
        primary.open_feed(now, new, key, share, out);
        Ok(())
    }

    /// Drops the state of a client that has disconnected.
    pub(super) fn on_client_closed(&mut self, client: ClientId) {
        self.sessions.close(client);
        self.director.on_client_closed(client);
        if let Some(primary) = self.serving.primary_mut() {
            primary.on_client_closed(client);
        }
    }
}

#[cfg(test)]
mod tests;
