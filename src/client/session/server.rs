//! The server: the connection to which requests go, the attempts at others when it fails, and the one that stands by.
//!
//! A client stays with a responsive server unless the director knows a better one, because the director itself may be
//! isolated.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::options::Standby;
use crate::session::context::Context;
use crate::session::home::Home;
use crate::session::io::{ConnId, Notice, Output};
use gaggle_base::id::{HostId, ProcessId, SessionToken};
use gaggle_base::time::Instant;

/// Connections that race to become the server.
const CANDIDATES_MAX: usize = 3;

/// What people know of a change of servers that is under way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LossNotice {
    Untold,
    /// That the server is lost. They wait for news.
    Told,
    /// Nothing, and they need not know: the server works, but another one is better.
    Unneeded,
}

/// The choice of the server.
#[derive(Debug)]
pub(super) struct Server {
    current: Option<ConnId>,
    /// The last server; outlives its connection.
    last: Option<(HostId, ProcessId)>,
    pub(super) home: Home,
    candidates: BTreeSet<ConnId>,
    loss: LossNotice,
    keep_standby: Standby,
    standby_after: Duration,
    standby: Option<ConnId>,
    /// The standby before it, until the new one has answered: that may be a process that is still down.
    former_standby: Option<ConnId>,
    /// When a standby is worth its handshake.
    standby_at: Option<Instant>,
}

impl Server {
    pub(super) fn new(near: Option<HostId>, keep_standby: Standby, standby_after: Duration) -> Self {
        Self {
            current: None,
            last: None,
            home: Home::new(near),
            candidates: BTreeSet::new(),
            loss: LossNotice::Untold,
            keep_standby,
            standby_after,
            standby: None,
            former_standby: None,
            standby_at: None,
        }
    }

    pub(super) fn is(&self, id: ConnId) -> bool {
        self.current == Some(id)
    }

    pub(super) fn current(&self) -> Option<ConnId> {
        self.current
    }

    /// The host that serves now, or did last.
    pub(super) fn last_host(&self) -> Option<HostId> {
        self.last.map(|(host, _)| host)
    }

    /// The server, if requests may go there now.
    pub(super) fn good(&self, cx: &Context) -> Option<ConnId> {
        self.current.filter(|id| cx.is_good_server(*id))
    }

    /// Whether no server is known, nor tried.
    pub(super) fn is_lost(&self, cx: &Context) -> bool {
        self.good(cx).is_none() && self.candidates.is_empty()
    }

    pub(super) fn uses(&self, id: ConnId) -> bool {
        self.is(id)
            || [self.standby, self.former_standby, self.home.conn()].contains(&Some(id))
            || self.candidates.contains(&id)
    }

    pub(super) fn next_timeout(&self, cx: &Context) -> Option<Instant> {
        let late = self.candidates.iter().filter_map(|id| cx.connections.get(*id)?.late_at());
        late.chain(self.standby_at).chain(self.home.next_timeout()).min()
    }

    /// Finds a good server if the present one is not. Returns the one that was left.
    pub(super) fn settle(&mut self, cx: &mut Context) -> Option<ConnId> {
        if self.good(cx).is_some() {
            self.candidates.clear();
            self.tell_found(cx);
            return None;
        }
        // The first candidate that has answered wins, whichever is preferred by now.
        if let Some(id) = self.candidates.iter().copied().find(|id| cx.is_good_server(*id)) {
            return self.switch_to(cx, id);
        }
        let silent = self.current.and_then(|id| cx.connections.get(id)).filter(|conn| !conn.is_trusted());
        let process = cx.cluster.choose(self.last_host().or(self.home.host()), silent.map(|conn| conn.process()))?;
        if self.candidates.len() >= CANDIDATES_MAX {
            // Whoever has greeted is out of the race: another process serves in its place by now, or it would have won.
            self.candidates.retain(|id| cx.host(*id).is_none());
        }
        match cx.connections.to(process) {
            Some(id) if cx.is_good_server(id) => return self.switch_to(cx, id),
            None if self.candidates.len() >= CANDIDATES_MAX => {}
            Some(_) | None => self.candidates.extend(cx.connect(process)),
        }
        None
    }

    /// Moves to the preferred host. Returns the server that was left.
    pub(super) fn return_home(&mut self, cx: &mut Context) -> Option<ConnId> {
        let id = self.home.target(cx)?;
        self.home.on_returned(cx.at);
        self.loss = LossNotice::Unneeded;
        self.switch_to(cx, id)
    }

    /// Prepares the way to the preferred host, while the present server is good.
    pub(super) fn settle_home(&mut self, cx: &mut Context, token: &SessionToken) {
        if let Some(present) = self.good(cx).and_then(|id| cx.host(id)) {
            self.home.settle(cx, present, token);
        }
    }

    fn switch_to(&mut self, cx: &mut Context, id: ConnId) -> Option<ConnId> {
        let (process, host) = (cx.process(id)?, cx.host(id)?);
        let left = self.current.replace(id).filter(|left| *left != id);
        let waits = self.keep_standby == Standby::Next && !self.standby_after.is_zero();
        self.former_standby = None;
        self.standby_at = waits.then(|| cx.at + self.standby_after);
        self.candidates.clear();
        let before = self.last.replace((host, process));
        let is_news = match self.loss {
            LossNotice::Untold => before.is_some_and(|before| before != (host, process)),
            LossNotice::Told => true,
            LossNotice::Unneeded => false,
        };
        if is_news {
            cx.out.push(Output::Notice(Notice::Moved { host, process }));
        }
        self.loss = LossNotice::Untold;
        left
    }

    /// A server that was silent has answered after all.
    fn tell_found(&mut self, cx: &mut Context) {
        let loss = std::mem::replace(&mut self.loss, LossNotice::Untold);
        if let (LossNotice::Told, Some((host, process))) = (loss, self.last) {
            cx.out.push(Output::Notice(Notice::Moved { host, process }));
        }
    }

    /// The server is silent or gone: tells people, once.
    pub(super) fn tell_lost(&mut self, cx: &mut Context) {
        if self.loss != LossNotice::Told {
            self.loss = LossNotice::Told;
            cx.out.push(Output::Notice(Notice::Reconnecting));
        }
    }

    /// The server will be left because it lacks something.
    pub(super) fn on_lacking(&mut self) {
        if self.loss == LossNotice::Untold {
            self.loss = LossNotice::Unneeded;
        }
    }

    pub(super) fn on_disconnected(&mut self, id: ConnId) {
        self.candidates.remove(&id);
        self.home.on_disconnected(id);
        self.current.take_if(|current| *current == id);
        self.standby.take_if(|standby| *standby == id);
        self.former_standby.take_if(|standby| *standby == id);
    }

    /// Attempts that take long are not waited for alone. Says whether there are any.
    pub(super) fn end_patience(&mut self, cx: &mut Context) -> bool {
        self.standby_at.take_if(|at| *at <= cx.at);
        self.home.on_timeout(cx.at);
        let is_late =
            |id: &ConnId| cx.connections.get(*id).and_then(|conn| conn.late_at()).is_some_and(|at| at <= cx.at);
        let late: Vec<_> = self.candidates.iter().copied().filter(is_late).collect();
        for id in &late {
            cx.connections.note_late(*id);
            if let Some(process) = cx.process(*id) {
                cx.cluster.avoid(cx.at, process);
            }
        }
        !late.is_empty()
    }

    /// Whether more connections are worth their handshakes: the server has been good for a while.
    pub(super) fn may_keep_more(&self, cx: &Context) -> bool {
        self.keep_standby == Standby::Next && self.standby_at.is_none() && self.good(cx).is_some()
    }

    /// Keeps a connection to whoever would take over: moving there needs no handshake. When the server of a crowd dies,
    /// handshakes are most of the pause.
    pub(super) fn settle_standby(&mut self, cx: &mut Context) {
        if self.may_keep_more(cx)
            && let Some(next) = self.last.and_then(|last| cx.cluster.next_in_line(last))
            && self.standby.and_then(|id| cx.process(id)) != Some(next)
        {
            let before = std::mem::replace(&mut self.standby, cx.connect(next));
            let is_other = |id: &ConnId| !self.is(*id) && cx.host(*id).is_some();
            self.former_standby = before.filter(is_other).or(self.former_standby);
        }
        if self.standby.and_then(|id| cx.host(id)).is_some() {
            self.former_standby = None;
        }
    }

    #[cfg(test)]
    pub(super) fn check_invariants(&self, cx: &Context) {
        for id in self.standby.iter().chain(&self.former_standby).chain(&self.candidates).chain(&self.home.conn()) {
            assert!(cx.connections.get(*id).is_some(), "{id:?} is used and not there");
        }
        assert!(self.current.is_none_or(|id| cx.host(id).is_some()), "the server has not greeted");
    }
}
