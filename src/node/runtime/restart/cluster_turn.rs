//! Keeps two hosts from being out of service for a restart at the same time.
//!
//! A process needs the cluster's turn if no sibling can replace it: it has a gateway, or is its host's only worker. It
//! claims the turn by setting a gauge in its status report, waits for that to spread, and restarts if no other host
//! claims it. If two claim it at once, the higher id withdraws. The successor keeps the claim until its gateway serves.
//!
//! This is not strict mutual exclusion. The turn only spares users a pause, and no data depends on it. So every wait
//! has a limit, and a host that cannot reach the others restarts without them.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use crate::runtime::system::clock::Clock;
use gaggle_base::id::ProcessId;
use gaggle_base::topology::{HostSpec, Role, Topology};
use gaggle_engine::wire::health::{ProcessReport, RESTART_GAUGE};
use gaggle_net::LocalStatus;

/// How long a claim has to reach the other hosts.
const SPREAD: Duration = Duration::from_millis(300);
/// How long a claim counts after its process has stopped reporting, as it does while it restarts.
const CLAIM_MEMORY: Duration = Duration::from_secs(10);
/// How long a process that was already silent at the first check is assumed to be restarting. It is more likely down.
const SILENCE_WAIT: Duration = Duration::from_secs(3);
/// How long a successor keeps the claim while its gateway does not serve.
const READY_WAIT: Duration = Duration::from_secs(5);
/// The longest wait for the turn.
const WAIT_MAX: Duration = Duration::from_secs(120);
/// The pause between two checks of the gateway.
const POLL: Duration = Duration::from_millis(100);

/// One process's part in the turn.
#[derive(Debug)]
pub(super) struct ClusterTurn {
    me: ProcessId,
    /// The processes of other hosts that need the turn. Empty if this one does not.
    peers: Vec<ProcessId>,
    /// The peers that have the turn or claim it, and until when that is assumed.
    rivals: BTreeMap<ProcessId, Instant>,
    waiting_since: Option<Instant>,
    is_claimed: bool,
}

/// The processes that a host cannot serve without.
fn essential(host: &HostSpec) -> impl Iterator<Item = ProcessId> {
    let has_one_worker = host.processes.iter().filter(|process| process.role == Role::Worker).count() == 1;
    let all = host.processes.iter();
    all.filter(move |one| one.http.is_some() || (has_one_worker && one.role == Role::Worker)).map(|one| one.id)
}

impl ClusterTurn {
    pub(super) fn new(topology: &Topology, me: ProcessId) -> Self {
        let own = topology.hosts.iter().find(|host| essential(host).any(|id| id == me));
        let others = topology.hosts.iter().filter(|host| own.is_some_and(|own| own.id != host.id));
        let peers = others.flat_map(essential).collect();
        Self { me, peers, rivals: BTreeMap::new(), waiting_since: None, is_claimed: false }
    }

    /// Returns whether this process may restart now. Otherwise, call it again later, or [`Self::release`].
    pub(super) async fn try_take(&mut self) -> bool {
        if self.peers.is_empty() {
            return true;
        }
        self.read_claims().await;
        if !self.is_claimed && self.rivals.is_empty() {
            self.claim();
            sleep(SPREAD).await;
            self.read_claims().await;
        }
        if self.rivals.keys().any(|rival| *rival < self.me) {
            self.withdraw();
        }
        self.rivals.is_empty() || self.waiting_since.is_some_and(|since| since.elapsed() > WAIT_MAX)
    }

    /// Gives the turn up, and stops waiting for it.
    pub(super) fn release(&mut self) {
        self.withdraw();
        self.waiting_since = None;
    }

    /// Continues the claim of this process's predecessor until the gateway serves, and for at least `settle`.
    pub(super) async fn finish(&mut self, settle: Duration) {
        if !self.peers.is_empty() {
            self.claim();
        }
        let serves = async {
            while self.is_claimed && !is_serving(self.me).await {
                sleep(POLL).await;
            }
        };
        // A gateway that cannot serve has an alarm of its own.
        let _ = tokio::join!(sleep(settle), timeout(READY_WAIT, serves));
        self.release();
    }

    fn claim(&mut self) {
        self.is_claimed = true;
        LocalStatus::get().set_gauge(RESTART_GAUGE, 1);
    }

    fn withdraw(&mut self) {
        if std::mem::take(&mut self.is_claimed) {
            LocalStatus::get().set_gauge(RESTART_GAUGE, 0);
        }
    }

    async fn read_claims(&mut self) {
        let reports = LocalStatus::get().cluster().await.unwrap_or_default().processes;
        self.observe(Clock::start().tokio_now(), &reports);
    }

    fn observe(&mut self, now: Instant, reports: &[ProcessReport]) {
        let is_first = self.waiting_since.is_none();
        self.waiting_since.get_or_insert(now);
        for peer in &self.peers {
            let report = reports.iter().find(|report| report.process == *peer);
            let claim = report.and_then(|report| report.gauges.iter().find(|gauge| gauge.name == RESTART_GAUGE));
            match claim.map(|gauge| gauge.value) {
                Some(0) => self.rivals.remove(peer),
                Some(_) => self.rivals.insert(*peer, now + CLAIM_MEMORY),
                None if is_first && report.is_none() => self.rivals.insert(*peer, now + SILENCE_WAIT),
                None => None,
            };
        }
        self.rivals.retain(|_, until| now < *until);
    }
}

/// Whether a process has no gateway, or one that serves.
async fn is_serving(me: ProcessId) -> bool {
    let health = LocalStatus::get().cluster().await;
    health.is_some_and(|health| health.gateways.iter().all(|gateway| gateway.process != me || gateway.is_ready()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_engine::mesh::testing::TWO_HOSTS;
    use gaggle_engine::wire::health::Gauge;

    #[test]
    fn a_claim_counts_through_the_restart_until_it_is_released_or_expires() {
        let [me, peer] = ["W1", "W2"].map(|id| id.parse().unwrap());
        let mut turn = ClusterTurn::new(&Topology::parse(TWO_HOSTS, "").unwrap(), me);
        let start = Clock::start().tokio_now();
        // `None` is a silent peer, and an empty list one that has never claimed the turn.
        let mut is_free = |seconds, claims: Option<&[u64]>| {
            let report = claims.map(|claims| {
                let mut report = ProcessReport::from_parts(peer);
                report
                    .gauges
                    .extend(claims.iter().map(|claim| Gauge { name: RESTART_GAUGE.to_owned(), value: *claim }));
                report
            });
            turn.observe(start + Duration::from_secs(seconds), report.as_slice());
            turn.rivals.is_empty()
        };
        assert!(!is_free(0, None) && is_free(3, None), "it may be restarting, or down");
        assert!(is_free(4, Some(&[])));
        assert!(!is_free(5, Some(&[1])) && !is_free(9, None) && !is_free(10, Some(&[])) && is_free(11, Some(&[0])));
        assert!(!is_free(20, Some(&[1])) && is_free(30, None), "its successor has failed");
    }
}
