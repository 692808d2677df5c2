//! Finds and keeps a director: the process from which the session gets its assignment and later changes to it.
//!
//! Any process can act as one. The session starts with a [`Search`], and keeps the connection that first returns an
//! assignment. It searches again when that connection or the server fails. So there is always a director or a search.
//!
//! A director knows only the hosts that it can reach, and the client may reach others. The session therefore asks for a
//! *second opinion* in two cases:
//!
//! - Before it concludes that no host can serve a request, it asks the hosts that the director reports as down.
//! - Before a new session follows a director that reaches less than half of the cluster, it asks the other processes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use crate::session::context::Context;
use crate::session::io::ConnId;
use crate::session::search::{Scope, Search, Step};
use gaggle_base::error::Refusal;
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::time::Instant;
use gaggle_protocol::wire::client::Response;

/// A host that was asked for a second opinion is not asked again for this long, whatever it said.
const OPINION_LASTS: Duration = Duration::from_secs(2);
/// How long a new session waits for a second opinion if its director reaches only a minority. It must be short, because
/// every command pays it while most hosts are down.
const OPINION_WAIT: Duration = Duration::from_millis(150);
/// The interval between searches while no server is available. The session may have missed a pushed change.
const ASK_AGAIN: Duration = Duration::from_millis(500);

/// The search for a director, and the connection to one.
#[derive(Debug)]
pub(super) struct Directors {
    /// The order in which servers are asked.
    servers: Vec<ProcessId>,
    /// The connection whose pushed assignments the session follows.
    current: Option<ConnId>,
    /// A connection to a preferable director, which replaces the current one once it responds. It leads to the elected
    /// director, because only that one's death is announced to all clients; or to another host, if the current director
    /// would die together with the server.
    better: Option<ConnId>,
    /// The process that was the session's director last.
    last: Option<ProcessId>,
    search: Option<Search>,
    /// Hosts that were asked for a second opinion, and when.
    opinions: BTreeMap<HostId, Instant>,
    /// Until this time, the session waits for a second opinion instead of following the director.
    doubted_until: Option<Instant>,
    /// When to search again, while no server is available.
    ask_at: Option<Instant>,
}

/// Whether there is more to do at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Polled {
    Done,
    /// A round has ended. The caller must close unused connections and poll again.
    Renewed,
}

impl Directors {
    /// Starts with a search among all servers.
    pub(super) fn new(servers: Vec<ProcessId>) -> Self {
        Self {
            servers,
            current: None,
            better: None,
            last: None,
            search: Some(Search::everybody(BTreeSet::new())),
            opinions: BTreeMap::new(),
            doubted_until: None,
            ask_at: None,
        }
    }

    /// Sets the processes that later searches ask, in this order.
    pub(super) fn set_servers(&mut self, servers: Vec<ProcessId>) {
        self.servers = servers;
    }

    pub(super) fn current(&self) -> Option<ConnId> {
        self.current
    }

    /// The process that was the session's director last.
    pub(super) fn last(&self) -> Option<ProcessId> {
        self.last
    }

    /// Whether calls must wait for a second opinion.
    pub(super) fn awaits_second_opinion(&self) -> bool {
        self.doubted_until.is_some() && self.search.as_ref().is_some_and(|search| search.scope() == Scope::Wider)
    }

    pub(super) fn uses(&self, id: ConnId) -> bool {
        self.current == Some(id) || self.better == Some(id) || self.search.as_ref().is_some_and(|one| one.asks(id))
    }

    /// Searches among all servers, unless that is under way.
    pub(super) fn search(&mut self) {
        let asked = match self.search.take() {
            Some(search) if search.scope() == Scope::Everybody => return self.search = Some(search),
            Some(search) => search.into_asked(),
            None => BTreeSet::new(),
        };
        self.search = Some(Search::everybody(asked));
    }

    /// Asks for a second opinion from the hosts that the director reports as down, except those in `refusing`. Returns
    /// whether a search is under way. If none is, the director's view must be accepted.
    pub(super) fn ask_hosts_reported_down(&mut self, cx: &Context, refusing: &[HostId]) -> bool {
        if self.search.is_some() {
            return true;
        }
        self.opinions.retain(|_, asked| cx.at < *asked + OPINION_LASTS);
        let mut queue = VecDeque::new();
        for one in cx.cluster.hosts().filter(|one| one.serving.is_none() && !refusing.contains(&one.host)) {
            if self.opinions.contains_key(&one.host) {
                continue;
            }
            self.opinions.insert(one.host, cx.at);
            queue.extend(one.processes.iter().map(|process| process.id).filter(|id| cx.cluster.addr(*id).is_some()));
        }
        if queue.is_empty() {
            return false;
        }
        self.search = Some(Search::once(Scope::Down, cx.at, queue));
        true
    }

    pub(super) fn next_timeout(&self) -> Option<Instant> {
        self.search.as_ref().map(Search::next_at).into_iter().chain(self.ask_at).chain(self.doubted_until).min()
    }

    /// Advances the search, and sends the requests that are due.
    pub(super) fn poll(&mut self, cx: &mut Context) -> Polled {
        self.doubted_until.take_if(|until| *until <= cx.at);
        if self.ask_at.take_if(|ask_at| *ask_at <= cx.at).is_some() && !self.ask_hosts_reported_down(cx, &[]) {
            self.search();
        }
        while let Some(search) = &mut self.search {
            match search.step(cx.at) {
                Step::Wait => return Polled::Done,
                Step::Renew => {
                    self.search.take_if(|search| search.scope() != Scope::Everybody);
                    return Polled::Renewed;
                }
                Step::Begin => self.begin_round(cx),
                Step::Ask(process) => {
                    if let Some(id) = cx.connect(process)
                        && search.note_asked(id, cx.at + cx.connections.stagger(cx.at))
                        && cx.connections.get(id).is_some_and(|conn| conn.is_connected())
                    {
                        cx.ask_assignment(id);
                    }
                }
            }
        }
        Polled::Done
    }

    /// Starts a round. It asks the current director first, then the elected one, the previous one, and all others.
    fn begin_round(&mut self, cx: &mut Context) {
        let Some(search) = &mut self.search else { return };
        let mut order = VecDeque::new();
        for process in cx.cluster.director().into_iter().chain(self.last).chain(self.servers.iter().copied()) {
            if cx.cluster.addr(process).is_some() && !order.contains(&process) {
                order.push_back(process);
            }
        }
        search.begin(cx.at, order);
        let is_trusted = |id: &ConnId| cx.connections.get(*id).is_some_and(|conn| conn.is_trusted());
        if let Some(id) = self.current.filter(is_trusted) {
            search.note_asked(id, cx.at + cx.connections.stagger(cx.at));
            cx.ask_assignment(id);
        }
    }

    /// Requests an assignment without waiting for the server's `Hello`, which saves a round trip.
    pub(super) fn on_connected(&self, cx: &mut Context, id: ConnId) {
        if self.better == Some(id) || self.search.as_ref().is_some_and(|search| search.asks(id)) {
            cx.ask_assignment(id);
        }
    }

    /// Handles the response to an assignment request, and returns whether the assignment was adopted. The first
    /// response of a search wins. Later ones are ignored, because the winner pushes any changes.
    pub(super) fn on_answer(
        &mut self,
        cx: &mut Context,
        id: ConnId,
        result: Result<Response, Refusal>,
        present: Option<HostId>,
    ) -> bool {
        let Ok(Response::Assigned(assignment)) = result else {
            self.on_failed(cx, id);
            return false;
        };
        let is_opinion = self.search.as_ref().is_some_and(|one| one.scope() == Scope::Wider && one.asks(id));
        if is_opinion && !cx.cluster.is_wider(&assignment) {
            self.on_failed(cx, id);
            return false;
        }
        let search = self.search.take();
        if search.is_none() && self.better != Some(id) {
            return false;
        }
        self.current = Some(id);
        self.last = cx.process(id);
        let elected = assignment.director.filter(|elected| self.last != Some(*elected));
        cx.cluster.adopt_from(self.last, assignment);
        let scope = search.as_ref().map(Search::scope);
        let asked = search.map(Search::into_asked).unwrap_or_default();
        self.better = asked.into_iter().find(|id| elected.is_some() && cx.process(*id) == elected);
        if scope == Some(Scope::Down) && cx.cluster.primary_elsewhere(present).is_some() {
            // The second opinion helped, so allow another at once if the session follows an isolated director again.
            self.opinions.clear();
        }
        // A session that has had a server stays with that host, which holds all that it has seen.
        let is_new = scope == Some(Scope::Everybody) && present.is_none() && cx.cluster.via().is_none();
        let others: VecDeque<_> = self.servers.iter().copied().filter(|one| Some(*one) != self.last).collect();
        if is_new && !others.is_empty() && cx.cluster.reaches_minority() {
            self.search = Some(Search::once(Scope::Wider, cx.at, others));
            self.doubted_until = Some(cx.at + OPINION_WAIT);
        }
        true
    }

    /// Records that a connection gave no usable assignment, so that the search moves on without waiting.
    pub(super) fn on_failed(&mut self, cx: &Context, id: ConnId) {
        self.better.take_if(|better| *better == id);
        if let Some(search) = &mut self.search {
            search.on_failed(cx.at, id);
        }
    }

    /// Handles a lost connection, and starts a search if it was the director's.
    pub(super) fn on_disconnected(&mut self, cx: &Context, id: ConnId) {
        if self.current.take_if(|current| *current == id).is_some() {
            self.search();
        }
        self.on_failed(cx, id);
    }

    /// Gives up the attempt at a better director if it is this connection.
    pub(super) fn give_up(&mut self, id: ConnId) {
        self.better.take_if(|better| *better == id);
    }

    /// Handles another process's report of the elected director. If that replaces the session's director, the latter
    /// has probably died. Its idle connection would not reveal that, so a new search starts.
    pub(super) fn on_other_director(&mut self, cx: &mut Context, director: Option<ProcessId>) {
        let Some(director) = director.filter(|named| cx.cluster.addr(*named).is_some()) else { return };
        let before = cx.cluster.replace_director(director).filter(|before| *before != director);
        if before.is_some() && self.current.and_then(|id| cx.process(id)) == before {
            self.current = None;
            self.search();
        }
    }

    /// Moves the director off the server's host. If both died together, no process would notify the client. Another
    /// host's primary learns of that failure as soon as any process does, and failing over to it needs no handshake.
    pub(super) fn settle_better(&mut self, cx: &mut Context, server_host: Option<HostId>) {
        let host = self.current.and_then(|id| cx.host(id));
        let is_needed = host.is_some() && host == server_host && cx.cluster.via().is_none();
        if !is_needed || self.search.is_some() || self.better.is_some() {
            return;
        }
        let Some(elsewhere) = cx.cluster.primary_elsewhere(host) else { return };
        self.better = cx.connect(elsewhere);
        if let Some(id) = self.better.filter(|id| cx.connections.get(*id).is_some_and(|conn| conn.is_connected())) {
            cx.ask_assignment(id);
        }
    }

    /// Cancels the periodic search, because there is a server or a candidate.
    pub(super) fn on_found(&mut self) {
        self.ask_at = None;
    }

    /// Schedules another search, because there is neither a server nor a candidate.
    pub(super) fn on_lost(&mut self, at: Instant) {
        self.ask_at.get_or_insert(at + ASK_AGAIN);
    }

    #[cfg(test)]
    pub(super) fn check_invariants(&self, cx: &Context) {
        for id in self.current.into_iter().chain(self.better) {
            assert!(cx.connections.get(id).is_some(), "{id:?} is a director without a connection");
        }
        assert!(self.search.is_some() || self.current.is_some(), "there is neither a director nor a search");
    }
}
