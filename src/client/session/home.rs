//! Returns a session to its preferred host. Otherwise every gateway would stay with the host that was ready first or
//! that survived the last failure, and more hosts would add no read capacity.
//!
//! While another host serves the session, a periodic [`Check`] connects to the preferred host's primary and sends a
//! [`Probe`] with the session token. The session moves only after that probe has passed, and when no write is pending.

use std::time::Duration;

use crate::session::connections::Purpose;
use crate::session::context::Context;
use crate::session::io::ConnId;
use gaggle_base::error::{Advice, Refusal};
use gaggle_base::id::{HostId, SessionToken};
use gaggle_base::time::Instant;
use gaggle_protocol::wire::client::{RequestBody, Response};

/// The interval between checks of the preferred host. Each return doubles it, because a host that fails again and again
/// would otherwise cause a pause every few seconds.
const INTERVAL_MIN: Duration = Duration::from_secs(1);
const INTERVAL_MAX: Duration = Duration::from_secs(64);

/// When and how the session returns.
#[derive(Debug)]
pub(super) struct Home {
    host: Option<HostId>,
    interval: Duration,
    /// After this time, the last return counts as a success and the interval is reset.
    proven_at: Instant,
    check: Check,
    /// The connection to the host's primary, until the session moves there.
    conn: Option<ConnId>,
    probe: Probe,
}

/// Whether that primary holds what the session has seen. A host can be ready and still be cut off from the present one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Probe {
    Unsent,
    Sent,
    Passed,
}

/// The timer for the next check. It is `Unplanned` while the preferred host serves the session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Check {
    Unplanned,
    At(Instant),
    Due,
}

impl Home {
    pub(super) fn new(host: Option<HostId>) -> Self {
        let check = Check::Unplanned;
        let probe = Probe::Unsent;
        Self { host, interval: INTERVAL_MIN, proven_at: Instant::default(), check, conn: None, probe }
    }

    pub(super) fn host(&self) -> Option<HostId> {
        self.host
    }

    pub(super) fn conn(&self) -> Option<ConnId> {
        self.conn
    }

    pub(super) fn next_timeout(&self) -> Option<Instant> {
        if let Check::At(at) = self.check { Some(at) } else { None }
    }

    pub(super) fn on_timeout(&mut self, now: Instant) {
        if self.next_timeout().is_some_and(|at| at <= now) {
            self.check = Check::Due;
        }
    }

    pub(super) fn on_disconnected(&mut self, id: ConnId) {
        self.conn.take_if(|conn| *conn == id);
    }

    /// Takes the response to a probe with the session's token.
    pub(super) fn on_probed(&mut self, id: ConnId, result: &Result<Response, Refusal>) {
        let has_passed = match result {
            Ok(response) => !matches!(response, Response::Missing { .. }),
            Err(refusal) => refusal.code.advice() == Advice::Never,
        };
        if self.conn == Some(id) && has_passed {
            self.probe = Probe::Passed;
        }
    }

    /// The connection to move to, once it has passed the probe.
    pub(super) fn target(&self, cx: &Context) -> Option<ConnId> {
        self.conn.filter(|conn| self.probe == Probe::Passed && cx.is_good_server(*conn))
    }

    /// Connects to the preferred host and probes it, while `present` serves well.
    pub(super) fn settle(&mut self, cx: &mut Context, present: HostId, token: &SessionToken) {
        let Some(host) = self.host.filter(|host| *host != present) else {
            self.check = Check::Unplanned;
            self.conn = None;
            return;
        };
        if cx.at >= self.proven_at {
            self.interval = INTERVAL_MIN;
        }
        let is_ready = cx.cluster.hosts().any(|one| one.host == host && one.ready);
        let primary = cx.cluster.primary_of(host).filter(|_| is_ready);
        self.conn.take_if(|conn| cx.process(*conn) != primary);
        if self.check == Check::Due {
            self.conn = primary.and_then(|primary| cx.connect(primary));
            self.probe = Probe::Unsent;
        }
        if self.next_timeout().is_none() {
            self.check = Check::At(cx.at + self.interval);
        }
        if let Some(conn) = self.conn.filter(|conn| self.probe == Probe::Unsent && cx.is_good_server(*conn)) {
            cx.send(conn, Purpose::Token, token.clone(), RequestBody::PROBE);
            self.probe = Probe::Sent;
        }
    }

    /// The session has moved to its [target](Self::target).
    pub(super) fn on_returned(&mut self, now: Instant) {
        self.check = Check::Unplanned;
        self.conn = None;
        self.interval = (self.interval * 2).min(INTERVAL_MAX);
        self.proven_at = now + INTERVAL_MAX * 2;
    }
}
