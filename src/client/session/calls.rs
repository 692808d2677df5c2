//! Pending calls. Each is retried, at as many servers as necessary, until it completes or its deadline passes.
//!
//! A call is in one of three states:
//!
//! - `Waiting` for a connection that suits its [`Route`]. It becomes `Sent` once there is one.
//! - `Sent` on a connection. A result or a final error completes it. It returns to `Waiting` if the session loses or
//!   leaves that connection, and becomes `Paused` after a temporary error.
//! - `Paused` for an exponential backoff, after which it is `Waiting` again.
//!
//! Every call has one deadline and completes once. A write keeps its request id, so hosts recognise a retry (P2). If a
//! write times out after an attempt that may have been stored, its error is `OutcomeUnknown`.
//!
//! An *act* is a write that a gateway makes for an app. Its *terms* say when the user acted, and whether it was sent
//! before. Apps remember a post's id, and a second entry could change that, so a host must know a resend as one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::error::ClientError;
use crate::session::connections::{CallKey, Purpose};
use crate::session::context::Context;
use crate::session::io::{Ask, ConnId, Output, Trouble, TroubleKind};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{HostId, ProcessId, SessionToken};
use gaggle_base::time::Instant;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::rejection::needs_upgrade;
use gaggle_protocol::wire::client::{Assignment, Attempt, RequestBody, Response};

/// The first pause before a request is retried. Each further pause is twice as long.
const RETRY_PAUSE: Duration = Duration::from_millis(10);
/// The pause doubles at most this many times, to 0.64 s.
const RETRY_DOUBLINGS_MAX: u32 = 6;
/// A call for a specific process fails after this many attempts to reach it.
const PROCESS_TRIES_MAX: u32 = 3;
/// How often a request is retried without a pause after a `Missing` response.
const MISSING_AT_ONCE_MAX: u32 = 3;

/// Where a request must be sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    /// Nowhere: the session responds itself, once it has an assignment.
    Session,
    /// Any process.
    Any,
    /// This process.
    Process(ProcessId),
    /// The primary that currently serves the session.
    Server,
}

impl Route {
    pub(super) fn of(body: &RequestBody) -> Self {
        match body {
            RequestBody::Assign => Self::Session,
            RequestBody::Status | RequestBody::Health => Self::Any,
            RequestBody::Drain { process } => Self::Process(*process),
            RequestBody::PreviousWrite(_)
            | RequestBody::PreviousQuery(_)
            | RequestBody::Retired(_)
            | RequestBody::Execute { .. }
            | RequestBody::Replay { .. }
            | RequestBody::Perform { .. }
            | RequestBody::Query(_)
            | RequestBody::Unsupported => Self::Server,
        }
    }
}

/// Where calls may go now.
#[derive(Debug, Clone)]
pub(super) struct Targets<'a> {
    pub(super) director: Option<ConnId>,
    pub(super) server: Option<ConnId>,
    /// The session token, which accompanies requests to the server.
    pub(super) token: &'a SessionToken,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CallState {
    Waiting,
    Paused(Instant),
    Sent(ConnId),
}

/// Whether an earlier attempt may have taken effect without our knowing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    NoEffect,
    Unknown,
}

#[derive(Debug)]
struct Call {
    ask: Ask,
    deadline: Instant,
    route: Route,
    state: CallState,
    outcome: Outcome,
    tries: u32,
    refusal: Option<Refusal>,
    /// The hosts that have rejected this call because their disk is full.
    full: Vec<HostId>,
}

impl Call {
    fn take_back(&mut self) {
        self.state = CallState::Waiting;
        self.outcome = Outcome::Unknown;
    }

    /// The error of a write that may have been stored.
    fn unknown_outcome(&self, why: &str) -> Option<ClientError> {
        let id = self.ask.body.write_id()?;
        let may_have_effect = matches!(self.state, CallState::Sent(_)) || self.outcome == Outcome::Unknown;
        may_have_effect.then(|| ClientError::OutcomeUnknown { id: id.clone(), why: why.to_owned() })
    }
}

/// All pending calls, with their timers.
#[derive(Debug, Default)]
pub(super) struct Calls {
    all: BTreeMap<CallKey, Call>,
    deadlines: BTreeSet<(Instant, CallKey)>,
    pauses: BTreeSet<(Instant, CallKey)>,
    last_own: u64,
    /// A server that cannot satisfy the token with which its pending calls were sent. No caller's request goes there
    /// until it has responded to all of those, so that the calls are resent in their original order.
    recalled: Option<ConnId>,
    /// Whether callers' requests for the server wait for the next [`Self::send_waiting`].
    is_holding: bool,
}

impl Calls {
    /// Allocates the key of an internal call.
    pub(super) fn own_key(&mut self) -> CallKey {
        self.last_own += 1;
        CallKey::Own(self.last_own)
    }

    pub(super) fn begin(&mut self, key: CallKey, ask: Ask, deadline: Instant) {
        let call = Call {
            route: ask.process.map_or_else(|| Route::of(&ask.body), Route::Process),
            ask,
            deadline,
            state: CallState::Waiting,
            outcome: Outcome::NoEffect,
            tries: 0,
            refusal: None,
            full: Vec::new(),
        };
        self.all.insert(key, call);
        self.deadlines.insert((deadline, key));
    }

    pub(super) fn ask(&self, key: CallKey) -> Option<&Ask> {
        self.all.get(&key).map(|call| &call.ask)
    }

    pub(super) fn asks(&self) -> impl Iterator<Item = &Ask> {
        self.all.values().map(|call| &call.ask)
    }

    /// Whether the call's current attempt is on this connection.
    pub(super) fn is_sent_to(&self, key: CallKey, id: ConnId) -> bool {
        self.all.get(&key).is_some_and(|call| call.state == CallState::Sent(id))
    }

    /// Whether an app's post has been sent again on another connection. That attempt decides the post's id, so the app must
    /// not be given the id from a late response on this one.
    pub(super) fn is_superseded(&self, key: CallKey, id: ConnId) -> bool {
        self.all.get(&key).is_some_and(|Call { ask, state, .. }| {
            let is_post = ask.terms.is_some() && matches!(ask.body.action(), Some(Action::Publish(_)));
            is_post && matches!(state, CallState::Sent(to) if *to != id)
        })
    }

    /// Whether a call needs this connection, to this process.
    pub(super) fn uses(&self, cx: &Context, id: ConnId, process: ProcessId) -> bool {
        self.all.values().any(|call| match (call.state, call.route) {
            (CallState::Sent(to), _) => to == id,
            (CallState::Waiting, Route::Any) => cx.cluster.chosen().any(|chosen| chosen == process),
            (CallState::Waiting, route) => route == Route::Process(process),
            (CallState::Paused(_), _) => false,
        })
    }

    pub(super) fn next_timeout(&self) -> Option<Instant> {
        self.deadlines.first().into_iter().chain(self.pauses.first()).map(|(at, _)| *at).min()
    }

    /// Sends a waiting call if its route has a usable connection.
    pub(super) fn send(&mut self, cx: &mut Context, key: CallKey, targets: &Targets<'_>) {
        let Some(call) = self.all.get(&key).filter(|call| call.state == CallState::Waiting) else { return };
        let Some(id) = self.connection_for(cx, key, call.route, targets) else { return };
        if !cx.connections.knows(id, call.ask.body.since()) {
            return self.finish(cx, key, Err(needs_upgrade().into()));
        }

        let Some(call) = self.all.get_mut(&key) else { return };
        call.state = CallState::Sent(id);

        let mut ask = call.ask.clone();
        if let Some(terms) = &mut ask.terms
            && terms.attempt == Attempt::First
            && call.outcome == Outcome::Unknown
        {
            terms.attempt = Attempt::Resend;
        }

        let token = if call.route == Route::Server { targets.token.clone() } else { SessionToken::default() };
        cx.send(id, Purpose::Call(key), token, ask);
    }

    /// The connection that a call can take now. This dials the processes that its route needs.
    fn connection_for(&self, cx: &mut Context, key: CallKey, route: Route, targets: &Targets<'_>) -> Option<ConnId> {
        let is_good =
            |cx: &Context, id: ConnId| cx.connections.get(id).is_some_and(|conn| conn.is_open() && conn.is_trusted());
        match route {
            Route::Session => None,
            // The caller chose a host. Its processes are known once an assignment has arrived.
            Route::Any if cx.cluster.via().is_some() => {
                let processes: Vec<_> = cx.cluster.chosen().filter(|one| !cx.cluster.is_avoided(*one)).collect();
                let found: Vec<ConnId> = processes.into_iter().filter_map(|process| cx.connect(process)).collect();
                found.into_iter().find(|id| is_good(cx, *id))
            }
            Route::Any => {
                let first = targets.director.into_iter().chain(targets.server).find(|id| is_good(cx, *id));
                first.or_else(|| cx.connections.iter().map(|(id, _)| id).find(|id| is_good(cx, *id)))
            }
            Route::Process(process) => {
                cx.connect(process).filter(|id| cx.connections.get(*id).is_some_and(|conn| conn.is_open()))
            }
            Route::Server if self.is_holding && matches!(key, CallKey::Caller(_)) => None,
            Route::Server => targets.server.filter(|id| self.recalled != Some(*id) || matches!(key, CallKey::Own(_))),
        }
    }

    /// Tries to send all waiting calls in order, including those that were held back.
    pub(super) fn send_waiting(&mut self, cx: &mut Context, targets: &Targets<'_>) {
        self.is_holding = false;
        let waiting = self.all.iter().filter(|(_, call)| call.state == CallState::Waiting).map(|(key, _)| *key);
        for key in waiting.collect::<Vec<_>>() {
            self.send(cx, key, targets);
        }
    }

    /// Whether any write has been sent and has not completed.
    pub(super) fn has_write_under_way(&self) -> bool {
        let was_sent = |call: &&Call| call.state != CallState::Waiting || call.outcome == Outcome::Unknown;
        self.all.values().filter(was_sent).any(|call| call.ask.body.write_id().is_some())
    }

    /// Holds back further calls if a server is working on a write.
    pub(super) fn hold_back(&mut self) {
        self.is_holding |= self.has_write_at_server();
    }

    /// Whether calls are still held back although no write is at a server any more.
    pub(super) fn may_release(&self) -> bool {
        self.is_holding && !self.has_write_at_server()
    }

    fn has_write_at_server(&self) -> bool {
        self.all.values().any(|call| matches!(call.state, CallState::Sent(_)) && call.ask.body.write_id().is_some())
    }

    /// Stops sending callers' requests to this server until it has responded to those that it has.
    pub(super) fn recall(&mut self, id: ConnId) {
        self.recalled = Some(id);
    }

    pub(super) fn is_recalled(&self, id: ConnId) -> bool {
        self.recalled == Some(id)
    }

    /// Ends a recall if all affected calls are ready to be resent. Returns whether it did.
    pub(super) fn end_recall(&mut self) -> bool {
        let holds_up = |id: ConnId, (key, call): (&CallKey, &Call)| match call.state {
            CallState::Sent(to) => to == id && matches!(key, CallKey::Caller(_)),
            CallState::Paused(_) => call.route == Route::Server,
            CallState::Waiting => false,
        };
        self.recalled.take_if(|id| !self.all.iter().any(|call| holds_up(*id, call))).is_some()
    }

    /// Makes a call wait to be sent again, after an attempt that had no effect.
    pub(super) fn wait(&mut self, key: CallKey) {
        if let Some(call) = self.all.get_mut(&key) {
            call.state = CallState::Waiting;
        }
    }

    /// Makes a call wait to be sent again, after an attempt that may have taken effect.
    pub(super) fn take_back(&mut self, key: CallKey) {
        self.all.get_mut(&key).into_iter().for_each(Call::take_back);
    }

    /// Retries a call after its next backoff.
    pub(super) fn pause(&mut self, at: Instant, key: CallKey) {
        let Some(call) = self.all.get_mut(&key) else { return };
        let until = at + RETRY_PAUSE * (1 << call.tries.min(RETRY_DOUBLINGS_MAX));
        call.tries += 1;
        call.state = CallState::Paused(until);
        self.pauses.insert((until, key));
    }

    /// Retries a call at once for the first few attempts, and with a backoff after that.
    pub(super) fn repeat(&mut self, at: Instant, key: CallKey) {
        match self.all.get_mut(&key) {
            Some(call) if call.tries < MISSING_AT_ONCE_MAX => {
                call.tries += 1;
                call.state = CallState::Waiting;
            }
            Some(_) => self.pause(at, key),
            None => {}
        }
    }

    pub(super) fn end_pauses(&mut self, at: Instant) {
        while let Some((until, key)) = self.pauses.first().copied().filter(|(until, _)| *until <= at) {
            self.pauses.remove(&(until, key));
            self.wait(key);
        }
    }

    /// Remembers why a call was rejected, for the error that it gets if it times out.
    pub(super) fn note_refusal(&mut self, key: CallKey, refusal: &Refusal) {
        if let Some(call) = self.all.get_mut(&key) {
            call.refusal = Some(refusal.clone());
        }
    }

    /// Records that a host's disk is full. Returns all hosts that have rejected this call for that reason.
    pub(super) fn note_full(&mut self, key: CallKey, host: Option<HostId>) -> Vec<HostId> {
        let Some(call) = self.all.get_mut(&key) else { return Vec::new() };
        call.full.extend(host);
        call.full.clone()
    }

    /// Removes a call and passes its result to the caller.
    pub(super) fn finish(&mut self, cx: &mut Context, key: CallKey, result: Result<Response, ClientError>) {
        let Some(call) = self.all.remove(&key) else { return };
        self.deadlines.remove(&(call.deadline, key));
        if let CallState::Paused(until) = call.state {
            self.pauses.remove(&(until, key));
        }
        match key {
            CallKey::Caller(call) => cx.out.push(Output::Answer { call, result }),
            CallKey::Own(number) => tracing::debug!(number, ok = result.is_ok(), "internal call finished"),
        }
    }

    /// Fails a call with a final error. A host that rejects it for a full disk or a quota has not checked whether an
    /// earlier attempt was stored, so the outcome may remain unknown.
    pub(super) fn refuse(&mut self, cx: &mut Context, key: CallKey, refusal: Refusal) {
        self.wait(key);
        let has_not_looked = matches!(refusal.code, ErrorCode::DiskFull | ErrorCode::OverBudget);
        let unknown =
            self.all.get(&key).filter(|_| has_not_looked).and_then(|call| call.unknown_outcome(&refusal.message));
        self.finish(cx, key, Err(unknown.unwrap_or_else(|| refusal.into())));
    }

    /// Completes the calls that wait for an assignment.
    pub(super) fn on_assignment(&mut self, cx: &mut Context, assignment: &Assignment) {
        let waiting = self.all.iter().filter(|(_, call)| call.route == Route::Session).map(|(key, _)| *key);
        for key in waiting.collect::<Vec<_>>() {
            self.finish(cx, key, Ok(Response::Assigned(assignment.clone())));
        }
    }

    /// Makes the calls on a lost connection wait for another.
    pub(super) fn on_disconnected(&mut self, id: ConnId) {
        self.all.values_mut().filter(|call| call.state == CallState::Sent(id)).for_each(Call::take_back);
    }

    /// Makes the calls at the previous server wait for the next. A late result counts until that connection is closed.
    ///
    /// The session leaves a server that is silent or no longer serves, once a [candidate](super::server) has responded.
    pub(super) fn on_server_left(&mut self, id: ConnId) {
        let of_server = |call: &&mut Call| call.state == CallState::Sent(id) && call.route == Route::Server;
        self.all.values_mut().filter(of_server).for_each(Call::take_back);
    }

    /// Takes calls that any process can handle away from suspect connections.
    pub(super) fn take_back_from_silent(&mut self, cx: &Context) {
        for call in self.all.values_mut().filter(|call| call.route == Route::Any) {
            if let CallState::Sent(id) = call.state
                && !cx.connections.get(id).is_some_and(|conn| conn.is_trusted())
            {
                call.state = CallState::Waiting;
            }
        }
    }

    /// Backs off the calls for an unreachable process, or fails those that have used up their attempts.
    pub(super) fn on_unreachable(&mut self, cx: &mut Context, process: ProcessId, trouble: &Trouble) {
        let to_it = |call: &Call| call.route == Route::Process(process) && call.state == CallState::Waiting;
        let waiting: Vec<_> =
            self.all.iter().filter(|(_, call)| to_it(call)).map(|(key, call)| (*key, call.tries)).collect();
        for (key, tries) in waiting {
            if tries + 1 < PROCESS_TRIES_MAX {
                self.pause(cx.at, key);
            } else {
                let why = format!("{process}: {}", trouble.why);
                self.finish(cx, key, Err(ClientError::Unreachable { why }));
            }
        }
    }

    /// Fails the calls whose deadline has passed.
    pub(super) fn expire(&mut self, cx: &mut Context, trouble: Option<&(ProcessId, Trouble)>) {
        while let Some((_, key)) = self.deadlines.first().copied().filter(|(deadline, _)| *deadline <= cx.at) {
            let Some(call) = self.all.get(&key) else { return };
            let error = why_expired(call, trouble, cx.cluster.via());
            self.finish(cx, key, Err(error));
        }
    }

    #[cfg(test)]
    pub(super) fn check_invariants(&self, cx: &Context) {
        assert_eq!(self.deadlines.len(), self.all.len(), "each call has one deadline");
        for (key, call) in &self.all {
            match call.state {
                CallState::Waiting => {}
                CallState::Paused(until) => assert!(self.pauses.contains(&(until, *key)), "{key:?} pauses for ever"),
                CallState::Sent(id) => assert!(cx.connections.is_pending(id, *key), "{key:?} is not pending on {id:?}"),
            }
        }
    }
}

/// Chooses the most informative error for a call that has timed out.
fn why_expired(call: &Call, trouble: Option<&(ProcessId, Trouble)>, via: Option<HostId>) -> ClientError {
    let refused = call.refusal.as_ref().map(|refusal| refusal.message.clone());
    let failed = || trouble.map(|(process, trouble)| format!("{process}: {}", trouble.why));
    let why = refused.or_else(failed).unwrap_or_else(|| match (call.state, via) {
        (CallState::Sent(_), _) => "a host has the request, and may need more time".to_owned(),
        _ if let Route::Process(process) = call.route => format!("{process} does not respond"),
        (_, Some(host)) => {
            format!("{host} has no primary, or the copies of its keys (*.pub) on this machine are outdated")
        }
        (_, None) => "no host has a primary".to_owned(),
    });
    if let Some(unknown) = call.unknown_outcome(&why) {
        return unknown;
    }
    match (&call.refusal, trouble) {
        // The server stored nothing and gave a reason: its disk or a queue is full.
        (Some(refusal), _) if matches!(refusal.code, ErrorCode::DiskFull | ErrorCode::Busy) => {
            ClientError::Refused(refusal.clone())
        }
        (None, Some((process, Trouble { kind: TroubleKind::Identity, why }))) => {
            ClientError::Identity { process: *process, why: why.clone() }
        }
        (None, Some((_, Trouble { kind: TroubleKind::Protocol, .. }))) => ClientError::Protocol(why),
        (_, _) => ClientError::Unreachable { why },
    }
}

/// Whether a response has the type that the request expects.
pub(super) fn is_answer(body: &RequestBody, response: &Response) -> bool {
    match response {
        Response::Assigned(_) => matches!(body, RequestBody::Assign),
        Response::Status(_) => matches!(body, RequestBody::Status),
        Response::Health(..) => matches!(body, RequestBody::Health),
        Response::Draining => matches!(body, RequestBody::Drain { .. }),
        Response::Written(_) => body.write_id().is_some(),
        Response::Performed(..) => body.action().is_some(),
        Response::Previous(_) => false,
        Response::Queried(_) => matches!(body, RequestBody::Query(_)),
        Response::Missing { .. } => false,
    }
}
