//! When a session moves to another host: back to its [preferred one](super::home), or away from a failed server.
//!
//! A write that is under way would be stored at both hosts, and the merge could change its timestamp. A busy gateway always
//! has one, so before a return, new calls are held back until those writes are acknowledged. After a failure, the session
//! waits briefly for a successor on the same host.

use super::Session;
use super::io::ConnId;
use super::server::Writes;

impl Session {
    pub(super) fn is_home_ready(&self) -> bool {
        self.server.good(&self.cx).and(self.server.home.target(&self.cx)).is_some()
            && self.seen.lacking_with(None).is_empty()
    }

    fn may_return(&self) -> bool {
        self.is_home_ready() && !self.calls.has_write_under_way()
    }

    /// Whether a move may have become possible although no connection and no assignment has changed.
    pub(super) fn may_move(&self) -> bool {
        let may_leave = self.server.staying_until().is_some() && !self.calls.has_write_under_way();
        may_leave || self.may_return() || self.calls.may_release()
    }

    /// Returns the server that was left, if any.
    pub(super) fn choose_server(&mut self) -> Option<ConnId> {
        if self.may_return() {
            return self.server.return_home(&mut self.cx);
        }
        let writes = if self.calls.has_write_under_way() { Writes::UnderWay } else { Writes::Answered };
        self.server.settle(&mut self.cx, writes)
    }
}
