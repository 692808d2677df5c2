//! Decides whether a host that lacks entries may serve clients.
//!
//! Under load every host lags a little, so a host compares itself with a fixed goal: what the others held when it started,
//! or when it saw them again after a long absence. Until it holds that, it serves nobody beside a complete host, however
//! long that takes. Alone it serves what it has, and session tokens keep its clients from seeing older data than before.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::mesh::cluster::membership::Membership;
use crate::replica::meta::StoreState;
use crate::wire::heartbeat::HostView;
use gaggle_base::id::{HostId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Instant;

/// Without a complete host to send clients to, a host counts as ready after this time, unless it is nearly empty.
pub(super) const CATCH_UP_MAX: Duration = Duration::from_secs(30);
/// A shorter partition sets no goal: its clients would change hosts for less than the move costs them.
pub(super) const LONG_ABSENCE: Duration = Duration::from_secs(30);

/// A primary's progress towards its goal.
#[derive(Debug)]
pub(super) struct CatchUp {
    /// The entries that this host must hold to count as caught up.
    pub(super) wanted: VersionVector,
    ready_by: Instant,
    /// When the vector of each other host was last known.
    seen: BTreeMap<HostId, Instant>,
    /// Whether the last comparison has found a reason not to be ready even after `ready_by`.
    is_far_behind: bool,
}

/// Whether a host holds so much more that accounts would be unknown here, and their names would seem free.
fn has_far_more(view: &HostView, own: &StoreState) -> bool {
    // Leave a margin: under load, even a healthy host lags by about a second of writes.
    let most = (own.entries.max(limits::FEW_ENTRIES) * 2).min(own.entries + own.entries / 8 + limits::LAG_ALARM);
    view.serving().is_some() && view.record.entries > most
}

impl CatchUp {
    pub(super) fn new(now: Instant) -> Self {
        Self { wanted: VersionVector::new(), ready_by: now + CATCH_UP_MAX, seen: BTreeMap::new(), is_far_behind: false }
    }

    /// Raises the goal to what the reachable hosts hold now.
    pub(super) fn begin(&mut self, now: Instant, members: &Membership) {
        members.views().filter(|view| view.up).for_each(|view| self.wanted.merge(&view.record.vector));
        self.ready_by = now + CATCH_UP_MAX;
    }

    /// Notes that the goal already accounts for a host.
    pub(super) fn on_seen(&mut self, now: Instant, host: HostId) {
        self.seen.insert(host, now);
    }

    /// Compares the store with the other hosts. Call it regularly.
    pub(super) fn compare(&mut self, now: Instant, own: &StoreState, members: &Membership) {
        for HostView { record, .. } in members.views().filter(|view| view.serving().is_some()) {
            let was_away = self.seen.insert(record.host, now).is_none_or(|seen| now >= seen + LONG_ABSENCE);
            if was_away && record.entries > own.entries {
                self.wanted.merge(&record.vector);
            }
        }
        self.is_far_behind = members.views().any(|view| has_far_more(view, own) || self.yields_to(view, own));
    }

    /// Whether clients must use that host instead. Of two hosts that lack each other's entries, only the one with fewer
    /// yields, so one always serves.
    pub(super) fn yields_to(&self, view: &HostView, own: &StoreState) -> bool {
        let lacks_goal =
            || self.wanted.iter().any(|(origin, seq)| own.vector.get(origin) < seq.min(view.record.vector.get(origin)));
        view.is_ready()
            && view.record.entries > own.entries
            && (own.snapshot.is_some() || has_far_more(view, own) || lacks_goal())
    }

    /// Whether the goal is not reached, and there is still time for it.
    pub(super) fn is_pending(&self, now: Instant, own: &StoreState) -> bool {
        now < self.ready_by && (own.snapshot.is_some() || !own.vector.covers(&self.wanted))
    }

    /// Whether the host has enough data to attract clients.
    pub(super) fn is_ready(&self, now: Instant, own: &StoreState) -> bool {
        !self.is_far_behind && !self.is_pending(now, own)
    }
}
