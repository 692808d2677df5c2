//! The node's part in removing old data.

use std::time::Duration;

use super::Node;
use crate::mesh::io::Outputs;
use crate::mesh::replication::retention::Agreement;
use crate::wire::health::SUSPECT_ALARM;
use crate::wire::heartbeat::HostView;
use gaggle_base::limits;
use gaggle_base::time::{Now, Wall};

impl Node {
    /// As the primary: removes expired posts and overwritten records, if that is due. Nothing expires in a suspect store.
    pub(super) fn trim_posts(&mut self, now: Now, out: &mut Outputs) {
        let time = self.steady_clock.read(now);
        let agreement = self.agreement(now);
        let Some(primary) = self.serving.settled_primary() else { return };
        let is_suspect = self.process_reports.has_alarm(now.mono, SUSPECT_ALARM);
        primary.trim_posts(now, if is_suspect { Agreement::NotAll } else { agreement }, time.steady_for, out);
        primary.compact(now, agreement, if is_suspect { Wall(0) } else { time.measured }, out);
    }

    /// Whether all hosts are up and agree on the time and on the topology file, which configures retention, and the
    /// local disk responds. A host must not remove data on its own, because its clock or its settings may be wrong.
    fn agreement(&self, now: Now) -> Agreement {
        let agrees = |HostView { record, up }: &HostView| {
            let offset = Duration::from_micros(record.wall.0.abs_diff(now.wall.0));
            *up && record.topology == self.config.topology_hash && offset <= limits::TRIM_SKEW_MAX
        };
        let are_all = self.members.views().count() + 1 == self.config.topology.hosts.len();
        let are_well = are_all && !self.monitor.has_hung(now.mono);
        if are_well && self.members.views().all(agrees) { Agreement::All } else { Agreement::NotAll }
    }
}
