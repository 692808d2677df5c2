//! The way back to the preferred host. Without it, every gateway would stay with the host that was ready first or that
//! survived the last failure, and more hosts would add no read capacity.

use std::time::Duration;

use crate::client::session::context::Context;
use crate::client::session::io::ConnId;
use crate::id::HostId;
use crate::time::Instant;

/// The interval between checks of the preferred host. Each return doubles it, because a host that fails again and again
/// would otherwise cause a pause every few seconds.
const INTERVAL_MIN: Duration = Duration::from_secs(1);
const INTERVAL_MAX: Duration = Duration::from_secs(64);

/// When and how the session returns.
#[derive(Debug)]
pub(super) struct Home {
    host: Option<HostId>,
    interval: Duration,
    /// From then on, the last return counts as a success and the interval is reset.
    proven_at: Instant,
    check: Check,
    /// The connection to the host's primary, until the session moves there.
    conn: Option<ConnId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Check {
    Unplanned,
    At(Instant),
    Due,
}

impl Home {
    pub(super) fn new(host: Option<HostId>) -> Self {
        Self { host, interval: INTERVAL_MIN, proven_at: Instant::default(), check: Check::Unplanned, conn: None }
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

    /// While `present` serves well: the connection to move to, if the preferred host is ready and has greeted.
    pub(super) fn settle(&mut self, cx: &mut Context, present: HostId) -> Option<ConnId> {
        let Some(host) = self.host.filter(|host| *host != present) else {
            (self.check, self.conn) = (Check::Unplanned, None);
            return None;
        };
        if cx.at >= self.proven_at {
            self.interval = INTERVAL_MIN;
        }
        let is_ready = cx.cluster.hosts().any(|one| one.host == host && one.ready);
        let primary = cx.cluster.primary_of(host).filter(|_| is_ready);
        self.conn.take_if(|conn| cx.process(*conn) != primary);
        if self.check == Check::Due {
            self.conn = primary.and_then(|primary| cx.connect(primary));
        }
        if self.next_timeout().is_none() {
            self.check = Check::At(cx.at + self.interval);
        }
        self.conn.filter(|conn| cx.is_good_server(*conn))
    }

    /// The session has moved to the connection that [`Self::settle`] returned.
    pub(super) fn on_returned(&mut self, now: Instant) {
        (self.check, self.conn) = (Check::Unplanned, None);
        self.interval = (self.interval * 2).min(INTERVAL_MAX);
        self.proven_at = now + INTERVAL_MAX * 2;
    }
}
