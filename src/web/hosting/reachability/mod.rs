//! Checks the other hosts' ports from outside, and that exactly one machine holds the floating address.
//!
//! A stateful firewall lets the cluster's own connections through, because both ends send. Only a new connection shows
//! what users get. [`probe`] makes those, and [`ports`] and [`holders`] decide what the results mean. Loopback addresses
//! are never checked. `tests/outage` runs this behind real firewalls.

mod firewall;
mod holders;
mod ports;
mod probe;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;

use gaggle_base::id::ProcessId;
use gaggle_base::topology::shared::Layers;
use gaggle_base::topology::{Settings, Topology};
use gaggle_client::LocalStatus;
use gaggle_node::runtime::effective_topology;
use gaggle_node::veto::{is_vetoed, veto_file};
pub(crate) use holders::HOLDER_GAUGE;
pub use holders::floating_holders;
pub(crate) use ports::is_unreachable;

/// The pause between rounds: while all is well, and while something is not.
const PAUSE: Duration = Duration::from_secs(3);
const PAUSE_SUSPICIOUS: Duration = Duration::from_secs(1);
/// A problem counts once it was seen in this many consecutive rounds. Reports lag behind restarts and deaths.
const ROUNDS: u8 = 3;

/// Runs the checks of the gateway `id` until the future is dropped. `file` is the topology's.
pub(crate) async fn run(mut topology: Topology, settings: Settings, file: PathBuf, id: ProcessId) {
    let process = topology.process(id).filter(|process| !settings.listen(process).ip().is_loopback());
    let Some(me) = process.map(|process| process.host) else { return };
    let status = LocalStatus::get();
    let mut blocked = Streaks(BTreeMap::new());
    let mut problems = Streaks(BTreeMap::new());
    loop {
        sleep(if blocked.0.is_empty() && problems.0.is_empty() { PAUSE } else { PAUSE_SUSPICIOUS }).await;
        if settings.has_names() {
            let parsed = Layers::read(&file).ok().and_then(|layers| effective_topology(&layers, "").ok());
            topology = parsed.map_or(topology, |(resolved, _)| resolved);
        }
        let targets = ports::targets(&topology, &settings, me);
        let outcomes = join_all(targets.iter().map(|target| probe::any(&target.ips, target.port))).await;
        let Some(health) = status.cluster().await else { continue };
        let results: Vec<_> = targets.into_iter().zip(outcomes).collect();
        let lasting = blocked.confirm(ports::blocked(&results, &health));
        let mut alarms = ports::alarms(me, &lasting);
        // A failover command has an alarm of its own.
        if let Some(floating) = settings.floating_address.filter(|_| settings.failover.is_none()) {
            let vrrp = is_vetoed(&veto_file(me, floating)).then(|| holders::vrrp_blocked(me, floating));
            alarms.extend(problems.confirm(vrrp.into_iter().chain(holders::alarm(floating, &health))));
        }
        status.set_alarms("reachability", alarms);
        // The gauge gives this gateway a vote in `is_unreachable`. After a restart, it must first make up its mind.
        if lasting.len() == blocked.0.len() {
            status.set_gauge(ports::BLOCKED_GAUGE, lasting.len() as u64);
        }
    }
}

/// In how many consecutive rounds each current problem was seen.
struct Streaks<T>(BTreeMap<T, u8>);

impl<T: Ord + Clone> Streaks<T> {
    /// Takes one round's problems, and returns those that have lasted, in order.
    fn confirm(&mut self, seen: impl IntoIterator<Item = T>) -> Vec<T> {
        let before = std::mem::take(&mut self.0);
        for problem in seen {
            let rounds = before.get(&problem).map_or(1, |rounds| rounds.saturating_add(1));
            self.0.insert(problem, rounds);
        }
        self.0.iter().filter(|(_, rounds)| **rounds >= ROUNDS).map(|(problem, _)| problem.clone()).collect()
    }
}

#[cfg(test)]
mod tests;
