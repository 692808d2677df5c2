//! The session's connections, their pending requests, and a failure detector for each.
//!
//! A connection goes from `Dialing` to `Greeting` when its request stream opens, and to `Open` when the server's
//! `Hello` arrives. An open connection then has one of three levels of [`Trust`]:
//!
//! - `Trusted` becomes `Probed` if a request is pending and nothing arrives for [`PROBE_AFTER`]. A probe is sent, to
//!   which a live server responds at once.
//! - `Probed` becomes `Suspect` if the silence continues, and the session looks for another server. This timeout adapts
//!   to the round-trip time, using its mean plus four deviations as in RFC 6298.
//! - Anything that arrives makes the connection `Trusted` again. Suspicion alone does not close the server's
//!   connection.
//!
//! A client that has just waited for a late response waits up to three times as long for the next one, and nine seconds
//! at most. Otherwise the handshakes of clients that fail over would add to the load. Clients that share an endpoint
//! also run only eight handshakes with a process at a time, and the endpoint empties its socket before their timeouts
//! run.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use crate::session::io::{Ask, CallId, ConnId, Output, Outputs, Trouble, TroubleKind};
use gaggle_base::id::{HostId, ProcessId, SessionToken};
use gaggle_base::limits;
use gaggle_base::time::{Estimate, Instant};
use gaggle_protocol::wire::Versions;
use gaggle_protocol::wire::client::{ClientFrame, Request};

/// The silence after which a server with a pending request is probed. A server that is only waiting for replication
/// responds to the probe, and so is not suspected.
const PROBE_AFTER: Duration = Duration::from_millis(150);
const _: () = assert!(PROBE_AFTER.as_millis() * 2 <= limits::SERVER_TIMEOUT.as_millis());
/// The silence after which a server with only feeds is probed. Without a request, its death would go unnoticed.
const FEED_PROBE: Duration = Duration::from_secs(1);
/// The shortest silence before a response that indicates overload. A server that was only waiting would have responded
/// to the probe by then.
const LAG_MIN: Duration = Duration::from_millis(200);
/// The upper bound on a remembered lag.
const LAG_MAX: Duration = Duration::from_secs(3);
/// A lag is forgotten after this multiple of its own length.
const LAG_MEMORY: u32 = 8;

/// Identifies a call. Internal calls sort first, so that a lost write is repeated before later requests are sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CallKey {
    Own(u64),
    Caller(CallId),
}

/// What a request is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Call(CallKey),
    Assign,
    /// A liveness check. Any process responds at once, whatever else it waits for.
    Probe,
    /// A check of whether the server holds all entries of the session token.
    Token,
}

#[derive(Debug, Clone, Copy)]
struct Pending {
    purpose: Purpose,
    from: Instant,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Dialing,
    /// Our `Hello` is sent.
    Greeting {
        from: Instant,
    },
    /// The server's `Hello` has come.
    Open {
        host: HostId,
        /// The newest wire version that both sides know.
        version: u16,
    },
}

/// The failure detector's view of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Trust {
    Trusted,
    /// The server is silent, and has been sent a probe.
    Probed,
    /// The server has not responded to the probe in time.
    Suspect,
}

/// Whether a connection attempt has taken so long that others should run in parallel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Attempt {
    InTime,
    Late,
}

/// One connection.
#[derive(Debug)]
pub(super) struct Connection {
    process: ProcessId,
    state: State,
    trust: Trust,
    attempt: Attempt,
    pending: BTreeMap<u64, Pending>,
    last_number: u64,
    since: Instant,
    heard: Instant,
    /// The start of the current silence, while a request is pending.
    waiting_from: Instant,
    /// The estimated time for a response that waits for nothing. The server's `Hello` gives the first sample.
    round_trip: Option<Estimate>,
    /// How long the handshake or the last response was waited for.
    last_silence: Duration,
}

impl Connection {
    fn new(process: ProcessId, at: Instant) -> Self {
        Self {
            process,
            state: State::Dialing,
            trust: Trust::Trusted,
            attempt: Attempt::InTime,
            pending: BTreeMap::new(),
            last_number: 0,
            since: at,
            heard: at,
            waiting_from: at,
            round_trip: None,
            last_silence: Duration::ZERO,
        }
    }

    pub(super) fn process(&self) -> ProcessId {
        self.process
    }

    /// The server's host, which its `Hello` names.
    pub(super) fn host(&self) -> Option<HostId> {
        match self.state {
            State::Open { host, .. } => Some(host),
            State::Dialing | State::Greeting { .. } => None,
        }
    }

    /// Whether requests can be sent.
    pub(super) fn is_connected(&self) -> bool {
        self.state != State::Dialing
    }

    /// Whether the server's `Hello` has arrived.
    pub(super) fn is_open(&self) -> bool {
        matches!(self.state, State::Open { .. })
    }

    pub(super) fn is_trusted(&self) -> bool {
        self.trust != Trust::Suspect
    }

    pub(super) fn is_idle(&self) -> bool {
        self.pending.is_empty()
    }

    pub(super) fn is_late(&self) -> bool {
        self.attempt == Attempt::Late
    }

    /// Whether the server appears responsive. A pending probe does not count against a server that is too far away to
    /// have responded yet.
    pub(super) fn is_responsive(&self) -> bool {
        match self.trust {
            Trust::Trusted => true,
            Trust::Probed => self.response_time() > PROBE_AFTER,
            Trust::Suspect => false,
        }
    }

    /// When this attempt to connect becomes late.
    pub(super) fn late_at(&self) -> Option<Instant> {
        (!self.is_open() && self.attempt == Attempt::InTime).then(|| self.since + limits::SERVER_TIMEOUT)
    }

    /// When continued silence will cause a probe or suspicion.
    fn next_check(&self, id: ConnId, feeds_on: Option<ConnId>) -> Option<Instant> {
        if !self.is_open() {
            return None;
        }
        match self.trust {
            Trust::Suspect => None,
            Trust::Trusted if self.is_idle() => (feeds_on == Some(id)).then(|| self.heard + FEED_PROBE),
            Trust::Trusted => Some(self.waiting_from + PROBE_AFTER),
            Trust::Probed => Some(self.waiting_from + self.suspect_after()),
        }
    }

    /// The time within which a response should arrive: the mean round trip plus four deviations, as in RFC 6298.
    fn response_time(&self) -> Duration {
        self.round_trip.map_or(Duration::ZERO, |round_trip| round_trip.above(4))
    }

    /// The silence after which the server is suspected. With a fixed value, distant clients would fail over on every
    /// request.
    fn suspect_after(&self) -> Duration {
        let usual = (PROBE_AFTER + self.response_time()).clamp(limits::SERVER_TIMEOUT, limits::SERVER_TIMEOUT_MAX);
        usual.max(3 * self.lag(self.waiting_from))
    }

    /// How slow the server has just been, or zero. Clients must not leave an overloaded server at the usual pace: their
    /// handshakes would add to the load, until no request is served at all.
    fn lag(&self, at: Instant) -> Duration {
        let lag = self.last_silence.min(LAG_MAX);
        if lag >= LAG_MIN && at <= self.heard + LAG_MEMORY * lag { lag } else { Duration::ZERO }
    }

    fn measure(&mut self, took: Duration) {
        match &mut self.round_trip {
            Some(round_trip) => round_trip.measure(took),
            None => self.round_trip = Some(Estimate::new(took)),
        }
    }
}

/// All connections, and the attempts at some.
#[derive(Debug, Default)]
pub(super) struct Connections {
    all: BTreeMap<ConnId, Connection>,
    last: u64,
    changed: bool,
}

impl Connections {
    pub(super) fn get(&self, id: ConnId) -> Option<&Connection> {
        self.all.get(&id)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (ConnId, &Connection)> {
        self.all.iter().map(|(id, conn)| (*id, conn))
    }

    /// Whether the server of this connection understands a wire version.
    pub(super) fn knows(&self, id: ConnId, since: u16) -> bool {
        self.version(id) >= Some(since)
    }

    /// The wire version of an open connection.
    pub(super) fn version(&self, id: ConnId) -> Option<u16> {
        if let State::Open { version, .. } = self.get(id)?.state { Some(version) } else { None }
    }

    /// The best connection to this process: one that is open, else an attempt.
    pub(super) fn to(&self, process: ProcessId) -> Option<ConnId> {
        let trusted = || self.iter().filter(|(_, conn)| conn.process == process && conn.is_trusted());
        trusted().find(|(_, conn)| conn.is_open()).or_else(|| trusted().next()).map(|(id, _)| id)
    }

    /// How long a search waits for one process before it asks the next.
    pub(super) fn stagger(&self, at: Instant) -> Duration {
        self.all.values().map(|conn| 3 * conn.lag(at)).fold(limits::DIRECTOR_STAGGER, Duration::max)
    }

    /// Whether a connection was opened, lost, suspected or trusted again since this was last asked.
    pub(super) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }

    pub(super) fn dial(&mut self, at: Instant, process: ProcessId, addr: SocketAddr, out: &mut Outputs) -> ConnId {
        self.last += 1;
        let conn = ConnId(self.last);
        self.all.insert(conn, Connection::new(process, at));
        out.push(Output::Dial { conn, process, addr });
        conn
    }

    pub(super) fn remove(&mut self, id: ConnId) -> Option<Connection> {
        self.changed = true;
        self.all.remove(&id)
    }

    pub(super) fn send(
        &mut self,
        at: Instant,
        id: ConnId,
        purpose: Purpose,
        token: SessionToken,
        ask: Ask,
        out: &mut Outputs,
    ) {
        let Some(conn) = self.all.get_mut(&id) else { return };
        if conn.is_idle() {
            conn.waiting_from = at;
        }
        conn.last_number += 1;
        conn.pending.insert(conn.last_number, Pending { purpose, from: at });
        let Ask { key, body, terms, .. } = ask;
        let request = Request { number: conn.last_number, token, key, body };
        let frame = match terms {
            Some(terms) => ClientFrame::Act(request, terms),
            None => ClientFrame::Request(request),
        };
        out.push(Output::Send { conn: id, frame });
    }

    /// Sends `Hello` on a newly opened request stream. Requests need not wait for the server's `Hello`.
    pub(super) fn on_connected(&mut self, at: Instant, id: ConnId, out: &mut Outputs) {
        let Some(conn) = self.all.get_mut(&id) else { return };
        conn.state = State::Greeting { from: at };
        conn.heard = at;
        out.push(Output::Send { conn: id, frame: ClientFrame::Hello { versions: Versions::OURS } });
    }

    /// Handles the server's `Hello`. Fails if the server is not the expected process or has no version in common.
    pub(super) fn on_hello(
        &mut self,
        at: Instant,
        id: ConnId,
        versions: Versions,
        process: ProcessId,
        host: HostId,
    ) -> Result<(), Trouble> {
        let Some(conn) = self.all.get_mut(&id) else { return Ok(()) };
        let Some(version) = versions.common(Versions::OURS) else {
            let why = Versions::OURS.mismatch(versions);
            return Err(Trouble { kind: TroubleKind::Protocol, why });
        };
        if conn.process != process {
            let why = format!("the process at its address identifies as {process}");
            return Err(Trouble { kind: TroubleKind::Identity, why });
        }
        if let State::Greeting { from } = conn.state {
            conn.measure(at.since(from));
        }
        conn.state = State::Open { host, version };
        self.changed = true;
        Ok(())
    }

    /// Records that data has arrived from the server, which clears any suspicion.
    pub(super) fn on_heard(&mut self, at: Instant, id: ConnId) {
        let Some(conn) = self.all.get_mut(&id) else { return };
        let silence = match conn.state {
            State::Open { .. } if conn.is_idle() => Duration::ZERO,
            State::Open { .. } => at.since(conn.waiting_from),
            State::Dialing | State::Greeting { .. } => at.since(conn.since),
        };
        // Halve the old value instead of replacing it: the probe's response arrives right after the late response.
        conn.last_silence = silence.max(conn.lag(at) / 2);
        conn.heard = at;
        conn.waiting_from = at;
        self.changed |= conn.trust != Trust::Trusted;
        conn.trust = Trust::Trusted;
    }

    /// Removes a pending request, updates the round-trip estimate, and returns the request's purpose.
    ///
    /// A call may have waited for replication, so its duration is only an upper bound on the round trip. It is still
    /// used, because one slow sample would otherwise persist until the next probe.
    pub(super) fn on_answered(&mut self, at: Instant, id: ConnId, number: u64) -> Option<Purpose> {
        let conn = self.all.get_mut(&id)?;
        let Pending { purpose, from } = conn.pending.remove(&number)?;
        let took = at.since(from);
        match (purpose, &mut conn.round_trip) {
            (Purpose::Assign | Purpose::Probe, _) => conn.measure(took),
            (Purpose::Call(_) | Purpose::Token, Some(round_trip)) => round_trip.bound(took),
            (Purpose::Call(_) | Purpose::Token, None) => {}
        }
        Some(purpose)
    }

    /// Marks a connection attempt as late.
    pub(super) fn note_late(&mut self, id: ConnId) {
        if let Some(conn) = self.all.get_mut(&id) {
            conn.attempt = Attempt::Late;
        }
    }

    /// Advances the failure detectors. Returns the connections to probe and those that have become suspect.
    pub(super) fn watch(&mut self, at: Instant, feeds_on: Option<ConnId>) -> Vec<(ConnId, Silence)> {
        let mut silent = Vec::new();
        for (id, conn) in &mut self.all {
            if conn.next_check(*id, feeds_on).is_none_or(|due| due > at) {
                continue;
            }
            if conn.trust == Trust::Probed {
                silent.push((*id, Silence::Suspicious(conn.suspect_after())));
                conn.trust = Trust::Suspect;
                self.changed = true;
            } else {
                silent.push((*id, Silence::Probe));
                // On an idle connection, the wait only starts with this probe, so it stays trusted for now.
                if !conn.is_idle() {
                    conn.trust = Trust::Probed;
                    self.changed = true;
                }
            }
        }
        silent
    }

    /// When [`Self::watch`] must run next.
    pub(super) fn next_timeout(&self, feeds_on: Option<ConnId>) -> Option<Instant> {
        self.iter().filter_map(|(id, conn)| conn.next_check(id, feeds_on)).min()
    }

    /// Whether this call is pending on this connection.
    #[cfg(test)]
    pub(super) fn is_pending(&self, id: ConnId, key: CallKey) -> bool {
        self.get(id).is_some_and(|conn| conn.pending.values().any(|one| one.purpose == Purpose::Call(key)))
    }
}

/// What to do about a silent server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Silence {
    Probe,
    Suspicious(Duration),
}
