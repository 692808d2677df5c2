//! The client's routing, retry and failover logic, as a pure state machine without clocks, sockets or async.
//!
//! The driver passes in one [`Input`] at a time, performs the [`Output`]s in order, and calls
//! [`Session::handle_timeout`] at the time that [`Session::poll_timeout`] returns.
//!
//! A session asks a *director* for an *assignment*, which lists each host's primary. It makes one primary its *server*,
//! and sends calls and *feeds* (live streams) there. If the server fails, it picks another and resends what is pending.
//!
//! | module | responsibility |
//! |---|---|
//! | `connections` | handshakes, request numbers, and detection of silent processes |
//! | `cluster` | addresses, each host's primary, and backoff from failed processes |
//! | `directors`, `search` | finding a director |
//! | `server`, `home` | choosing the server, and returning to the preferred host |
//! | `calls`, `feeds` | keeping requests and streams alive across failovers |
//! | `seen` | the session token, and writes that may need to be repeated |
//!
//! They share `connections` and `cluster` through `context`. This file dispatches inputs and coordinates the rest.
//!
//! Invariants, tested by the scripts in `session/tests.rs` and against random servers in `session/tests/chaos.rs`:
//! - Every call completes exactly once, and a write keeps its request id across servers.
//! - A server that is merely silent is kept until another one has responded.
//! - Only [`Session::settle`] chooses the server, from the state after an input, so the order of events does not
//!   matter.

mod calls;
mod cluster;
mod connections;
mod context;
mod directors;
mod feeds;
mod home;
mod io;
mod returning;
mod search;
mod seen;
mod server;
#[cfg(test)]
mod tests;

use std::time::Duration;

use crate::error::ClientError;
use crate::session::calls::{Calls, Route, Targets, is_answer};
use crate::session::cluster::Cluster;
use crate::session::connections::{CallKey, Purpose, Silence};
use crate::session::context::Context;
use crate::session::directors::{Directors, Polled};
use crate::session::feeds::Feeds;
use crate::session::seen::{Gaps, Seen};
use crate::session::server::Server;
use gaggle_base::error::{Advice, ErrorCode, Refusal};
use gaggle_base::id::{EntryId, HostId, ProcessId, SessionToken};
use gaggle_base::time::{Instant, Now};
use gaggle_protocol::wire::client::{Assignment, FeedFrame, RequestBody, Response, ServerFrame};
use gaggle_protocol::wire::previous;

pub use io::Notice;
pub(crate) use io::Output;
pub(crate) use io::{
    Ask, CallId, ConnId, FeedKey, Input, Login, Outputs, SessionConfig, StreamId, Trouble, TroubleKind,
};

/// The timeout of an internal call, such as the repetition of a lost write.
const OWN_CALL_WAIT: Duration = Duration::from_secs(30);

/// The state of one client.
#[derive(Debug)]
pub(crate) struct Session {
    login: Login,
    cx: Context,
    directors: Directors,
    server: Server,
    calls: Calls,
    feeds: Feeds,
    seen: Seen,
    /// The last connection failure, for error messages.
    trouble: Option<(ProcessId, Trouble)>,
    /// The last process that did not prove its key.
    wrong_key: Option<ProcessId>,
}

/// Where to retry a request after a `Missing` response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AskNext {
    Here,
    Elsewhere,
    /// Retry after a pause, because a search for further hosts is under way.
    Later,
}

impl Session {
    /// Creates an idle session. [`Input::Start`] starts it.
    pub(crate) fn new(config: SessionConfig) -> Self {
        let servers = config.director.into_iter().chain(config.servers.iter().map(|(process, _)| *process)).collect();
        Self {
            login: config.login,
            cx: Context::new(Cluster::new(&config.servers, config.via)),
            directors: Directors::new(servers),
            server: Server::new(config.near, config.standby, config.standby_after),
            calls: Calls::default(),
            feeds: Feeds::default(),
            seen: Seen::new(config.token),
            trouble: None,
            wrong_key: None,
        }
    }

    /// Handles one input, and appends the resulting actions to `out`.
    pub(crate) fn handle_input(&mut self, now: Now, input: Input, out: &mut Outputs) {
        self.cx.at = now.mono;
        match input {
            Input::Start => {}
            Input::Connected { conn } => {
                self.cx.connections.on_connected(self.cx.at, conn, &mut self.cx.out);
                self.directors.on_connected(&mut self.cx, conn);
            }
            Input::ConnectFailed { conn, trouble } => self.on_connect_failed(conn, trouble),
            Input::Frame { conn, frame } => self.on_frame(conn, frame),
            Input::Receiving { conn } => self.cx.connections.on_heard(self.cx.at, conn),
            Input::Disconnected { conn, trouble } => self.on_disconnected(conn, trouble),
            Input::Servers { servers } => {
                self.cx.cluster.set_servers(&servers);
                self.directors.set_servers(servers.into_iter().map(|(process, _)| process).collect());
            }
            Input::Call { call, ask, deadline } => self.on_call(call, ask, deadline),
            Input::FeedWant { feed, list, since } => {
                self.feeds.begin(feed, list, since);
                self.open_feeds();
            }
            Input::FeedFrame { feed, stream, frame } => self.on_feed_frame(feed, stream, frame),
            Input::FeedBroken { feed, stream } => {
                if self.feeds.conn_of(feed, stream).is_some() {
                    self.feeds.pause(self.cx.at, feed);
                }
            }
            Input::FeedDropped { feed } => self.feeds.end(feed, &mut self.cx.out),
        }
        let changed = self.cx.connections.take_changed() | self.cx.cluster.take_changed() | self.calls.end_recall();
        let may_move = self.may_return() || self.calls.may_release();
        if changed || may_move || self.directors.next_timeout().is_some_and(|due| due <= self.cx.at) {
            self.settle();
        }
        self.close_unused();
        out.append(&mut self.cx.out);
    }

    /// Handles all timers that have expired.
    pub(crate) fn handle_timeout(&mut self, now: Now, out: &mut Outputs) {
        let at = now.mono;
        self.cx.at = at;
        self.calls.expire(&mut self.cx, self.trouble.as_ref());
        self.watch_connections();
        if self.server.handle_timeout(&mut self.cx) {
            self.directors.search();
        }
        self.calls.end_pauses(at);
        self.calls.end_recall();
        self.feeds.end_pauses(at);
        self.cx.cluster.end_avoidance(at);
        self.settle();
        self.close_unused();
        out.append(&mut self.cx.out);
    }

    /// When the next timer expires. Calling `handle_timeout` earlier is harmless.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let due = [
            self.cx.connections.next_timeout(self.feeds_on()),
            self.cx.cluster.next_timeout(),
            self.directors.next_timeout(),
            self.server.next_timeout(&self.cx),
            self.calls.next_timeout(),
            self.feeds.next_timeout(),
        ];
        due.into_iter().flatten().min()
    }

    /// The session token, which covers all responses so far. A later session can continue from it.
    pub(crate) fn token(&self) -> &SessionToken {
        self.seen.token()
    }

    /// The director that a later session should ask first.
    pub(crate) fn director(&self) -> Option<ProcessId> {
        self.cx.cluster.director().or(self.directors.last())
    }

    /// The current server and its host.
    pub(crate) fn served_by(&self) -> Option<(HostId, ProcessId)> {
        let id = self.server.current()?;
        Some((self.cx.host(id)?, self.cx.process(id)?))
    }

    /// The wire version of the connection to the primary.
    pub(crate) fn wire_version(&self) -> Option<u16> {
        self.cx.connections.version(self.server.current()?)
    }

    /// Chooses the director, the server and the standby from the current state, then sends waiting calls and feeds.
    fn settle(&mut self) {
        while self.directors.poll(&mut self.cx) == Polled::Renewed {
            self.close_unused();
        }
        if self.directors.awaits_second_opinion() {
            return;
        }
        if self.login == Login::User {
            let may_return = self.may_return();
            let left =
                if may_return { self.server.return_home(&mut self.cx) } else { self.server.settle(&mut self.cx) };
            self.server.settle_home(&mut self.cx, self.seen.token());
            if let Some(left) = left {
                self.calls.on_server_left(left);
                self.feeds.leave(left, &mut self.cx.out);
            }
            // The previous server's connection may be dead, so close it before it can be chosen as the standby.
            self.close_unused();
            self.server.settle_standby(&mut self.cx);
            if self.server.may_open_spares(&self.cx) {
                self.directors.settle_better(&mut self.cx, self.server.last_host());
            }
            match self.server.is_lost(&self.cx) {
                true => self.directors.on_lost(self.cx.at),
                false => self.directors.on_found(),
            }
        }
        let targets = targets(&self.cx, &self.directors, &self.server, &self.seen);
        self.calls.send_waiting(&mut self.cx, &targets);
        self.open_feeds();
        // Changes made here must not trigger another call of `settle`.
        self.cx.connections.take_changed();
        self.cx.cluster.take_changed();
    }

    fn open_feeds(&mut self) {
        if !self.feeds.is_empty()
            && let Some(server) = self.server.good(&self.cx)
        {
            self.feeds.open_waiting(&mut self.cx, server, self.seen.token());
            // A feed silently skips seen entries that no host holds. Only a request reports them, so send one.
            if self.feeds.move_to(server) && !self.calls.asks().any(|ask| Route::of(&ask.body) == Route::Server) {
                self.begin_own(RequestBody::PROBE.into());
            }
        }
    }

    /// Starts an internal call, for which no caller waits.
    fn begin_own(&mut self, ask: Ask) {
        let key = self.calls.own_key();
        self.calls.begin(key, ask, self.cx.at + OWN_CALL_WAIT);
        self.send(key);
    }

    /// The connection on which feeds depend.
    fn feeds_on(&self) -> Option<ConnId> {
        self.server.current().filter(|_| !self.feeds.is_empty())
    }

    fn uses(&self, id: ConnId) -> bool {
        let by_calls = || self.cx.process(id).is_some_and(|process| self.calls.uses(&self.cx, id, process));
        self.server.uses(id) || self.directors.uses(id) || by_calls()
    }

    fn close_unused(&mut self) {
        let unused: Vec<_> = self.cx.connections.iter().map(|(id, _)| id).filter(|id| !self.uses(*id)).collect();
        for id in unused {
            self.cx.close(id);
        }
    }

    fn on_connect_failed(&mut self, id: ConnId, trouble: Trouble) {
        if let Some(process) = self.cx.process(id) {
            self.cx.cluster.on_unreachable(process);
            self.on_disconnected(id, trouble);
        }
    }

    fn on_disconnected(&mut self, id: ConnId, trouble: Trouble) {
        let Some(process) = self.cx.process(id) else { return };
        tracing::debug!(%process, why = %trouble.why, "a connection ended");
        // A process with too many clients disconnects after the handshake. Redialling at once would add to its load.
        if self.cx.host(id).is_none() {
            self.cx.cluster.avoid(self.cx.at, process);
            self.calls.on_unreachable(&mut self.cx, process, &trouble);
        }
        self.note_trouble(process, trouble);
        if self.server.is(id) {
            // The process has died or is leaving. If it becomes primary again, its newer epoch ends the backoff.
            self.cx.cluster.avoid(self.cx.at, process);
            self.server.notify_lost(&mut self.cx);
            self.directors.search();
        }
        self.cx.connections.remove(id);
        self.server.on_disconnected(id);
        self.directors.on_disconnected(&self.cx, id);
        self.calls.on_disconnected(id);
        self.feeds.leave(id, &mut self.cx.out);
    }

    /// Records a failure. It also mentions another process's wrong key, which a later timeout would otherwise hide.
    fn note_trouble(&mut self, process: ProcessId, mut trouble: Trouble) {
        self.wrong_key.take_if(|of| *of == process);
        if trouble.kind == TroubleKind::Identity {
            self.wrong_key = Some(process);
        } else if let Some(other) = self.wrong_key {
            trouble.why += &format!(", and {other} does not have the key that this machine has for it ({other}.pub)");
        }
        self.trouble = Some((process, trouble));
    }

    /// Probes connections that have become silent, and starts a search if one that is in use stays silent.
    fn watch_connections(&mut self) {
        for (id, silence) in self.cx.connections.watch(self.cx.at, self.feeds_on()) {
            let Silence::Suspicious(silent) = silence else {
                self.cx.probe(id);
                continue;
            };
            if let Some(process) = self.cx.process(id) {
                let why = format!("silent for {} ms", silent.as_millis());
                self.note_trouble(process, Trouble { kind: TroubleKind::Network, why });
            }
            if self.server.is(id) {
                self.server.notify_lost(&mut self.cx);
            }
            self.directors.give_up(id);
            // The silence of an unused connection is no reason to search.
            if self.uses(id) {
                self.directors.search();
            }
        }
    }

    fn on_frame(&mut self, id: ConnId, mut frame: ServerFrame) {
        if self.cx.is_previous(id) {
            previous::add_reason(&mut frame);
        }

        let at = self.cx.at;
        let Some(process) = self.cx.process(id) else { return };
        self.cx.connections.on_heard(at, id);
        self.wrong_key.take_if(|of| *of == process);
        match frame {
            ServerFrame::Hello { versions, process: named, host } => {
                match self.cx.connections.on_hello(at, id, versions, named, host) {
                    Ok(()) if self.cx.connections.get(id).is_some_and(|conn| conn.is_late()) => {
                        self.cx.cluster.clear_failures(process);
                    }
                    Ok(()) => {}
                    Err(trouble) => {
                        self.cx.out.push(Output::Close { conn: id });
                        self.on_disconnected(id, trouble);
                    }
                }
            }
            ServerFrame::Response { number, token, result } => match self.cx.connections.on_answered(at, id, number) {
                Some(Purpose::Call(key)) => self.on_answer(id, key, token, result),
                Some(Purpose::Assign) => {
                    if self.directors.on_answer(&mut self.cx, id, result, self.server.last_host()) {
                        self.on_assignment();
                        self.calls.take_back_from_silent(&self.cx);
                    }
                }
                Some(Purpose::Token) if self.server.is(id) => {
                    if let Ok(Response::Missing { gaps }) = result {
                        self.on_missing(id, gaps);
                    }
                }
                Some(Purpose::Token) => self.server.home.on_probed(id, &result),
                Some(Purpose::Probe) | None => {}
            },
            ServerFrame::Assigned(assignment) => self.on_assigned(id, assignment),
            ServerFrame::Serving { serving, epoch } => {
                let Some(host) = self.cx.host(id) else { return };
                if serving {
                    return self.cx.cluster.on_serving(host, process, epoch);
                }
                self.cx.cluster.on_not_serving(host, process, epoch);
                if self.server.is(id) {
                    self.cx.cluster.avoid(at, process);
                    self.directors.search();
                }
            }
        }
    }

    /// Handles a pushed assignment. Only the current director's is adopted; others may reveal a new director.
    fn on_assigned(&mut self, id: ConnId, assignment: Assignment) {
        if self.directors.current() == Some(id) {
            self.cx.cluster.adopt_from(self.cx.process(id), assignment);
            self.on_assignment();
        } else {
            self.directors.on_other_director(&mut self.cx, assignment.director);
        }
    }

    /// Reacts to a new assignment. If it reports the host of the feeds' server as down, an idle server is probed now.
    /// Otherwise its death would go unnoticed for another second.
    fn on_assignment(&mut self) {
        let Some(assignment) = self.cx.cluster.assignment().cloned() else { return };
        if let Some(id) = self.feeds_on()
            && self.cx.connections.get(id).is_some_and(|conn| conn.is_idle())
            && assignment.hosts.iter().any(|one| one.serving.is_none() && Some(one.host) == self.cx.host(id))
        {
            self.cx.probe(id);
        }
        self.calls.on_assignment(&mut self.cx, &assignment);
    }

    fn on_call(&mut self, call: CallId, ask: Ask, deadline: Instant) {
        let route = Route::of(&ask.body);
        let refusal = match route {
            Route::Process(process) if self.cx.cluster.addr(process).is_none() => {
                Some((ErrorCode::UnknownProcess, format!("the address of {process} is not known")))
            }
            Route::Server if self.login == Login::Anonymous => {
                Some((ErrorCode::NotLoggedIn, "this client has no identity".to_owned()))
            }
            Route::Session | Route::Any | Route::Process(_) | Route::Server => None,
        };
        if let Some((code, message)) = refusal {
            let result = Err(Refusal::new(code, message).into());
            return self.cx.out.push(Output::Answer { call, result });
        }
        self.calls.begin(CallKey::Caller(call), ask, deadline);
        self.send(CallKey::Caller(call));
        if route == Route::Session
            && let Some(assignment) = self.cx.cluster.assignment().cloned()
        {
            self.calls.on_assignment(&mut self.cx, &assignment);
        }
    }

    fn send(&mut self, key: CallKey) {
        if self.directors.awaits_second_opinion() {
            return;
        }
        if self.is_home_ready() {
            self.calls.hold_back();
        }
        let targets = targets(&self.cx, &self.directors, &self.server, &self.seen);
        self.calls.send(&mut self.cx, key, &targets);
    }

    /// Handles the response to a call. A server that was left may still complete it, but its errors are ignored.
    fn on_answer(&mut self, id: ConnId, key: CallKey, token: SessionToken, result: Result<Response, Refusal>) {
        let (Some(ask), Some(process)) = (self.calls.ask(key), self.cx.process(id)) else { return };
        let asked_here = self.calls.is_sent_to(key, id);
        match result {
            Ok(Response::Missing { .. }) if !asked_here => {}
            Ok(_) if self.calls.is_superseded(key, id) => {}
            Ok(Response::Missing { .. }) if self.calls.is_recalled(id) => self.calls.wait(key),
            Ok(Response::Missing { gaps }) => {
                match self.on_missing(id, gaps) {
                    AskNext::Elsewhere => return self.calls.wait(key),
                    AskNext::Here => self.calls.repeat(self.cx.at, key),
                    AskNext::Later => self.calls.pause(self.cx.at, key),
                }
                self.calls.recall(id);
            }
            Ok(response) if is_answer(&ask.body, &response) => {
                self.seen.note_written(ask, &response, &token.vector);
                self.seen.merge(&token);
                self.seen.on_satisfied();
                self.cx.cluster.clear_failures(process);
                self.calls.finish(&mut self.cx, key, Ok(response));
            }
            Ok(_) => {
                let why = format!("{process} responded to another request");
                self.calls.finish(&mut self.cx, key, Err(ClientError::Protocol(why)));
            }
            Err(refusal) => {
                self.seen.merge(&token);
                if asked_here {
                    self.on_refusal(id, key, process, refusal);
                }
            }
        }
    }

    fn on_refusal(&mut self, id: ConnId, key: CallKey, process: ProcessId, refusal: Refusal) {
        let at = self.cx.at;
        let host = self.cx.host(id);
        let is_for_server = self.calls.ask(key).is_some_and(|ask| Route::of(&ask.body) == Route::Server);
        self.calls.note_refusal(key, &refusal);
        match refusal.code.advice() {
            Advice::Never => return self.calls.refuse(&mut self.cx, key, refusal),
            Advice::Retry => return self.calls.pause(at, key),
            Advice::Elsewhere if !is_for_server => return self.calls.pause(at, key),
            Advice::Elsewhere => {}
        }
        if refusal.code == ErrorCode::DiskFull {
            let full = self.calls.note_full(key, host);
            if !self.cx.cluster.has_other_host(&full) {
                if self.directors.ask_hosts_reported_down(&self.cx, &full) {
                    return self.calls.pause(at, key);
                }
                return self.calls.refuse(&mut self.cx, key, refusal);
            }
        }
        if refusal.code == ErrorCode::NotServing {
            self.cx.cluster.avoid(at, process);
            self.directors.search();
            // A primary that stepped down may already have passed the write to its store.
            return self.calls.take_back(key);
        } else if self.cx.cluster.has_other_host(host.as_slice()) {
            if refusal.code == ErrorCode::Behind {
                self.server.on_lacking();
            }
            self.cx.cluster.avoid_host_of(at, process);
        } else {
            return self.calls.pause(at, key);
        }
        self.calls.wait(key);
    }

    /// The server lacks entries of the session token, and knows no host that has them. A host that it cannot reach may,
    /// so try the others. Give the entries up only when the last host lacks them, or one host reports them twice.
    fn on_missing(&mut self, id: ConnId, gaps: Vec<(EntryId, EntryId)>) -> AskNext {
        let Some(process) = self.cx.process(id).filter(|process| !self.cx.cluster.is_avoided(*process)) else {
            // The session is already leaving this server.
            return AskNext::Elsewhere;
        };
        let host = self.cx.host(id);
        let lacking = self.seen.lacking_with(host);
        let has_other = self.cx.cluster.has_other_host(&lacking);
        if !has_other && self.directors.ask_hosts_reported_down(&self.cx, &lacking) {
            return AskNext::Later;
        }
        if host.is_some_and(|host| self.seen.note_lacking(host)) && has_other {
            self.server.on_lacking();
            self.cx.cluster.avoid_host_of(self.cx.at, process);
            return AskNext::Elsewhere;
        }
        self.give_up_entries(gaps);
        AskNext::Here
    }

    /// Removes entries that no reachable host holds from the token, and repeats this client's own writes among them.
    fn give_up_entries(&mut self, gaps: Vec<(EntryId, EntryId)>) {
        let news = self.seen.forget(&gaps);
        for lost in self.seen.doubtful_in(&gaps) {
            let is_same = |ask: &Ask| ask.key == lost.key && ask.body.write_id() == Some(&lost.id);
            if !self.calls.asks().any(is_same) {
                self.begin_own(Ask { key: lost.key, body: lost.body, terms: lost.terms, process: None });
            }
        }
        if news == Gaps::New {
            self.cx.out.push(Output::Notice(Notice::Missing { gaps }));
        }
    }

    fn on_feed_frame(&mut self, key: FeedKey, stream: StreamId, frame: FeedFrame) {
        let Some(id) = self.feeds.conn_of(key, stream) else { return };
        self.cx.connections.on_heard(self.cx.at, id);
        let (events, cursor, token) = match frame {
            FeedFrame::Events { events, cursor, token } => (events, cursor, token),
            FeedFrame::Retired(never) => match never {},
            FeedFrame::Ended(refusal) => return self.on_feed_ended(key, id, refusal),
        };
        self.seen.merge(&token);
        self.seen.note_deletes(&events);
        self.feeds.on_items(&mut self.cx, key, events, &cursor);
    }

    fn on_feed_ended(&mut self, key: FeedKey, id: ConnId, refusal: Refusal) {
        let Some(process) = self.cx.process(id) else { return };
        match refusal.code.advice() {
            Advice::Never => {
                self.feeds.end(key, &mut self.cx.out);
                return self.cx.out.push(Output::FeedRefused { feed: key, error: refusal.into() });
            }
            Advice::Retry if self.feeds.needs_notice(key) => {
                self.cx.out.push(Output::Notice(Notice::FeedWaits { why: refusal.message }));
            }
            Advice::Retry => {}
            Advice::Elsewhere if refusal.code == ErrorCode::Behind => {
                // A feed can only wait, so send a request to learn whether entries are missing.
                self.cx.send(id, Purpose::Token, self.seen.token().clone(), RequestBody::PROBE);
                if self.cx.cluster.has_other_host(self.cx.host(id).as_slice()) {
                    self.server.on_lacking();
                    self.cx.cluster.avoid_host_of(self.cx.at, process);
                }
            }
            Advice::Elsewhere => {
                self.cx.cluster.avoid(self.cx.at, process);
                self.directors.search();
            }
        }
        self.feeds.pause(self.cx.at, key);
    }

    /// Panics if the session's state is inconsistent.
    #[cfg(test)]
    fn check_invariants(&self) {
        self.directors.check_invariants(&self.cx);
        self.server.check_invariants(&self.cx);
        self.calls.check_invariants(&self.cx);
    }
}

/// Where calls may be sent now. This is not a method, because the result must not borrow the session's calls.
fn targets<'a>(cx: &Context, directors: &Directors, server: &Server, seen: &'a Seen) -> Targets<'a> {
    Targets { director: directors.current(), server: server.good(cx), token: seen.token() }
}
