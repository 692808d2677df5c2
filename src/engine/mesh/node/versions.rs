//! Raises the cluster version as soon as every process has announced its own, so that a new cluster has all features at
//! once.
//!
//! This is a fast path for the periodic reports, which make up for any lost message. The rule is the same: a process
//! whose version is unknown counts as old.

use std::time::Duration;

use super::Node;
use crate::mesh::io::Outputs;
use crate::wire::client::ClusterStatus;
use crate::wire::heartbeat::Life;
use gaggle_base::time::Now;

/// How long after its start a process expects the version to rise: while some process is down, and while all are up.
const WAIT_PARTLY_DOWN: Duration = Duration::from_secs(2);
const WAIT_ALL_UP: Duration = Duration::from_secs(15);

impl Node {
    /// Passes new versions on to their next hop. As the primary, it also raises the store's.
    pub(super) fn spread_versions(&mut self, now: Now, out: &mut Outputs) {
        let sent = out.len();
        if self.serving.primary().is_some() {
            if self.reports.own_version(&self.members) > self.reports.reported_version(now.mono, self.host) {
                self.report_own(now);
            }
            self.reports.announce(now.mono, self.host, self.members.living(), out);
        }

        let hosts = self.config.topology.hosts.iter().map(|spec| spec.id);
        if self.relay.is_active() {
            self.reports.announce(now.mono, self.host, self.members.remote_relays(), out);
            for host in hosts.clone().filter(|host| *host != self.host) {
                self.reports.announce(now.mono, host, self.members.living(), out);
            }
        }

        if out.len() > sent {
            // A peer that lacked a version also lacks the primaries' reports of theirs.
            self.spread_reports(self.process_reports.to_repeat(now.mono), out);
        }

        if let Some(primary) = self.serving.open_primary() {
            let version = self.reports.common_version(now.mono, hosts);
            if self.reports.agree(primary.epoch(), version) {
                primary.raise_version(version, out);
            }
        }
        self.report_store_version(out);
    }

    /// Keeps the store's version in this process's report while it is the primary.
    pub(super) fn report_store_version(&mut self, out: &mut Outputs) {
        let version = self.serving.primary().map(|primary| primary.store_state().version);
        if let Some(report) = self.process_reports.set_store_version(version) {
            self.spread_reports(vec![report], out);
        }
    }

    /// Whether some primary lacks the current version, and is expected to reach it in a moment.
    pub(super) fn is_starting(&self, now: Now, status: &ClusterStatus) -> bool {
        let are_all_up =
            status.hosts.iter().all(|host| host.up && host.processes.iter().all(|one| one.life == Life::Up));
        let wait = if are_all_up { WAIT_ALL_UP } else { WAIT_PARTLY_DOWN };
        let primaries = status.hosts.iter().filter_map(|host| host.serving);
        let oldest = primaries.map(|primary| self.process_reports.store_version(now.mono, primary)).min().flatten();
        oldest < Some(self.config.versions.newest.into())
            && now.mono.since(self.reports.started()) < wait
            && !self.reports.knows_older()
    }
}
