//! Who tells the session where to go.
//!
//! Every process can direct, but only the connection to one of them is kept, and told of changes. A director knows the
//! hosts that it reaches, which need not be those that the client reaches: one that is cut off with its host knows no other.
//! So before "nowhere to go" is believed, the hosts that it calls down are asked as well; and before a new session follows one
//! that reaches only few.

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
/// A new session waits this long for a second opinion when the first is of a director that reaches only few hosts. When most
/// hosts are down, each command waits for that.
const OPINION_WAIT: Duration = Duration::from_millis(150);
/// While there is nowhere to go, somebody is asked anew this often: a change may have been told to nobody.
const ASK_AGAIN: Duration = Duration::from_millis(500);

/// The search for a director, and the connection to one.
#[derive(Debug)]
pub(super) struct Directors {
    /// The order in which servers are asked.
    servers: Vec<ProcessId>,
    /// The connection on which changes of the assignment are told.
    current: Option<ConnId>,
    /// An attempt at a process that is a better director, and replaces the current one once it has answered: the elected
    /// director, because only its death is told to everybody; or, if it would die together with the server, a process of
    /// another host.
    better: Option<ConnId>,
    /// Who answered as director last.
    last: Option<ProcessId>,
    search: Option<Search>,
    /// Hosts that were asked for a second opinion, and when.
    opinions: BTreeMap<HostId, Instant>,
    /// Until when the director is not followed while others are asked who may reach more hosts.
    doubted_until: Option<Instant>,
    /// When to ask anew, while there is nowhere to go.
    ask_at: Option<Instant>,
}

/// Whether there is more to do at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Polled {
    Done,
    /// Close the connections that nobody uses any more, then poll again.
    Renewed,
}

impl Directors {
    /// Begins with a search.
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

    /// Asks these from now on, in this order.
    pub(super) fn set_servers(&mut self, servers: Vec<ProcessId>) {
        self.servers = servers;
    }

    pub(super) fn current(&self) -> Option<ConnId> {
        self.current
    }

    /// Who answered as director last.
    pub(super) fn last(&self) -> Option<ProcessId> {
        self.last
    }

    /// Whether a second opinion is awaited before anything is asked of anybody.
    pub(super) fn is_doubted(&self) -> bool {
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

    /// Asks hosts that the director calls down, those that refuse left out, whether they know where to go. Says whether an
    /// answer is awaited: if not, the director is right.
    pub(super) fn ask_called_down(&mut self, cx: &Context, refusing: &[HostId]) -> bool {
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

    /// Asks whoever is due.
    pub(super) fn poll(&mut self, cx: &mut Context) -> Polled {
        self.doubted_until.take_if(|until| *until <= cx.at);
        if self.ask_at.take_if(|ask_at| *ask_at <= cx.at).is_some() && !self.ask_called_down(cx, &[]) {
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

    /// The current director is asked first, then who directs as far as known, who answered last, and all servers.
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

    /// Asks without waiting for the server's greeting: that saves a round trip.
    pub(super) fn on_connected(&self, cx: &mut Context, id: ConnId) {
        if self.better == Some(id) || self.search.as_ref().is_some_and(|search| search.asks(id)) {
            cx.ask_assignment(id);
        }
    }

    /// Takes in the answer of somebody who was asked where to go. Says whether there is a new assignment. The first answer
    /// wins; later ones are worth less than the changes that the winner will tell.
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
            // Worth asking again, should somebody who is cut off be believed once more.
            self.opinions.clear();
        }
        // Who is served already stays where all that was seen is.
        let is_new = scope == Some(Scope::Everybody) && present.is_none() && cx.cluster.via().is_none();
        let others: VecDeque<_> = self.servers.iter().copied().filter(|one| Some(*one) != self.last).collect();
        if is_new && !others.is_empty() && cx.cluster.reaches_few() {
            self.search = Some(Search::once(Scope::Wider, cx.at, others));
            self.doubted_until = Some(cx.at + OPINION_WAIT);
        }
        true
    }

    /// This process was asked in vain, or the connection to it is gone: the next one need not wait.
    pub(super) fn on_failed(&mut self, cx: &Context, id: ConnId) {
        self.better.take_if(|better| *better == id);
        if let Some(search) = &mut self.search {
            search.on_failed(cx.at, id);
        }
    }

    /// A connection is gone. Without a director, another one is searched.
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

    /// Somebody else tells who directs. The director that we are connected to has lost the duty then, and most likely its
    /// life; nobody would notice, because nothing is asked of it.
    pub(super) fn on_other_director(&mut self, cx: &mut Context, director: Option<ProcessId>) {
        let Some(director) = director.filter(|told| cx.cluster.addr(*told).is_some()) else { return };
        let before = cx.cluster.replace_director(director).filter(|before| *before != director);
        if before.is_some() && self.current.and_then(|id| cx.process(id)) == before {
            self.current = None;
            self.search();
        }
    }

    /// If a host dies together with its director, nobody tells its clients. So a client of that host asks another host's
    /// primary to direct it: that one learns of each host's death as soon as any process does, and moving there needs no
    /// handshake.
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

    /// There is somewhere to go.
    pub(super) fn on_found(&mut self) {
        self.ask_at = None;
    }

    /// There is nowhere to go: asks anew after a while.
    pub(super) fn on_lost(&mut self, at: Instant) {
        self.ask_at.get_or_insert(at + ASK_AGAIN);
    }

    #[cfg(test)]
    pub(super) fn check_invariants(&self, cx: &Context) {
        for id in self.current.into_iter().chain(self.better) {
            assert!(cx.connections.get(id).is_some(), "{id:?} directs and is not there");
        }
        assert!(self.search.is_some() || self.current.is_some(), "nobody is asked where to go");
    }
}
