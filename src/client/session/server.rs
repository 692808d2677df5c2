//! Chooses the session's *server*: the primary that gets its requests.
//!
//! - While the server is *good* ([`Context::is_good_server`]), the session stays with it. It may keep a *standby*
//!   connection to the likely successor.
//! - Otherwise, *candidates* race to replace it, and the first good one wins. The old connection stays open meanwhile,
//!   and the race is cancelled if it recovers.
//! - With neither a good server nor a candidate, the session is *lost*, and asks directors periodically.
//!
//! A connection becomes the server only after its `Hello`. A client stays with a responsive server unless the director
//! knows a better one, because the director itself may be isolated.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::options::Standby;
use crate::session::context::Context;
use crate::session::home::Home;
use crate::session::io::{ConnId, Notice, Output};
use gaggle_base::id::{HostId, ProcessId, SessionToken};
use gaggle_base::time::Instant;

/// The most connections that are dialled to race for the server's place.
const CANDIDATES_MAX: usize = 3;

/// Whether the application has been notified of a failover in progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LossNotice {
    Unsent,
    /// It got `Reconnecting`, and must get `Moved` once there is a server again.
    Sent,
    /// It needs no notice, because the server works and the session only moves to a better one.
    Unneeded,
}

/// The choice of the server.
#[derive(Debug)]
pub(super) struct Server {
    current: Option<ConnId>,
    /// The most recent server, which is remembered after its connection is gone.
    last: Option<(HostId, ProcessId)>,
    pub(super) home: Home,
    candidates: BTreeSet<ConnId>,
    loss: LossNotice,
    keep_standby: Standby,
    standby_after: Duration,
    standby: Option<ConnId>,
    /// The previous standby. It is kept until the new one responds, because that process may still be down.
    former_standby: Option<ConnId>,
    /// When to connect to a standby.
    standby_at: Option<Instant>,
}

impl Server {
    pub(super) fn new(near: Option<HostId>, keep_standby: Standby, standby_after: Duration) -> Self {
        Self {
            current: None,
            last: None,
            home: Home::new(near),
            candidates: BTreeSet::new(),
            loss: LossNotice::Unsent,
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

    /// Whether there is neither a good server nor a candidate.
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

    /// Looks for a replacement if the server is not good. After a switch, returns the previous server's connection.
    pub(super) fn settle(&mut self, cx: &mut Context) -> Option<ConnId> {
        if self.good(cx).is_some() {
            self.candidates.clear();
            self.notify_recovered(cx);
            return None;
        }
        // The first candidate that has answered wins, whichever is preferred by now.
        if let Some(id) = self.candidates.iter().copied().find(|id| cx.is_good_server(*id)) {
            return self.switch_to(cx, id);
        }
        let silent = self.current.and_then(|id| cx.connections.get(id)).filter(|conn| !conn.is_trusted());
        let process = cx.cluster.choose(self.last_host().or(self.home.host()), silent.map(|conn| conn.process()))?;
        if self.candidates.len() >= CANDIDATES_MAX {
            // A candidate that has sent `Hello` without winning has been replaced as primary, so free its slot.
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

    /// Advances the checks of the preferred host, while the current server is good.
    pub(super) fn settle_home(&mut self, cx: &mut Context, token: &SessionToken) {
        if let Some(present) = self.good(cx).and_then(|id| cx.host(id)) {
            self.home.settle(cx, present, token);
        }
    }

    fn switch_to(&mut self, cx: &mut Context, id: ConnId) -> Option<ConnId> {
        let process = cx.process(id)?;
        let host = cx.host(id)?;
        let left = self.current.replace(id).filter(|left| *left != id);
        let waits = self.keep_standby == Standby::Next && !self.standby_after.is_zero();
        self.former_standby = None;
        self.standby_at = waits.then(|| cx.at + self.standby_after);
        self.candidates.clear();
        let before = self.last.replace((host, process));
        let is_news = match self.loss {
            LossNotice::Unsent => before.is_some_and(|before| before != (host, process)),
            LossNotice::Sent => true,
            LossNotice::Unneeded => false,
        };
        if is_news {
            cx.out.push(Output::Notice(Notice::Moved { host, process }));
        }
        self.loss = LossNotice::Unsent;
        left
    }

    /// Emits `Moved` if a server that was reported lost has recovered.
    fn notify_recovered(&mut self, cx: &mut Context) {
        let loss = std::mem::replace(&mut self.loss, LossNotice::Unsent);
        if let (LossNotice::Sent, Some((host, process))) = (loss, self.last) {
            cx.out.push(Output::Notice(Notice::Moved { host, process }));
        }
    }

    /// Emits `Reconnecting`, once per failover.
    pub(super) fn notify_lost(&mut self, cx: &mut Context) {
        if self.loss != LossNotice::Sent {
            self.loss = LossNotice::Sent;
            cx.out.push(Output::Notice(Notice::Reconnecting));
        }
    }

    /// Suppresses the notice for a move that happens only because the server lags.
    pub(super) fn on_lacking(&mut self) {
        if self.loss == LossNotice::Unsent {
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

    /// Handles expired timers. A late candidate keeps running, but its process is avoided so that another is dialled
    /// too. Returns whether any candidate became late.
    pub(super) fn handle_timeout(&mut self, cx: &mut Context) -> bool {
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
    pub(super) fn may_open_spares(&self, cx: &Context) -> bool {
        self.keep_standby == Standby::Next && self.standby_at.is_none() && self.good(cx).is_some()
    }

    /// Keeps a connection to the server's likely successor, so that failing over needs no handshake. When a server with
    /// many clients dies, handshakes make up most of the pause.
    pub(super) fn settle_standby(&mut self, cx: &mut Context) {
        if self.may_open_spares(cx)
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
            assert!(cx.connections.get(*id).is_some(), "{id:?} is in use but has no connection");
        }
        assert!(self.current.is_none_or(|id| cx.host(id).is_some()), "the server has not greeted");
    }
}
