//! When a session moves back to its [preferred host](super::home).
//!
//! A write that is under way would be stored at both hosts, and the merge could change its timestamp. A busy gateway always
//! has one, so new calls are held back until those writes are acknowledged.

use super::Session;

impl Session {
    pub(super) fn is_home_ready(&self) -> bool {
        self.server.good(&self.cx).and(self.server.home.target(&self.cx)).is_some()
            && self.seen.lacking_with(None).is_empty()
    }

    pub(super) fn may_return(&self) -> bool {
        self.is_home_ready() && !self.calls.has_write_under_way()
    }
}
