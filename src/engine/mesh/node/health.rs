//! The node's part in spreading process reports, and the status that includes them.

use super::Node;
use crate::mesh::io::{Output, Outputs, Rank};
use crate::mesh::monitoring::process_reports::redact;
use crate::mesh::monitoring::status::{cluster_status, without_machine_details};
use crate::wire::client::ClusterStatus;
use crate::wire::health::{ClusterHealth, ProcessReport, UNFILLED};
use crate::wire::heartbeat::Duty;
use crate::wire::peer::PeerMessage;
use gaggle_base::id::ProcessId;
use gaggle_base::time::Now;
use gaggle_protocol::model::cluster::alert::AlarmKind;

impl Node {
    /// The whole cluster as this process knows it.
    pub fn cluster_status(&mut self, now: Now) -> ClusterStatus {
        self.cluster_health(now, Rank::Operator).0
    }

    /// The status and the process reports, as a client of this rank may see them.
    pub fn cluster_health(&mut self, now: Now, rank: Rank) -> (ClusterStatus, ClusterHealth) {
        self.report_own(now);
        let own = self.own_record(now);
        let director = self.current_director(now);
        let cluster = self.members.cluster(&self.config.topology, own, director);

        let (mut status, mut of_hosts) = cluster_status(now.mono, &cluster, &self.reports);
        let mut health = self.process_reports.health(now.mono, &self.config.topology, &status);
        health.starting = self.is_starting(now, &status).then_some(true);
        health.steady = self.steady_clock.read(now);

        if health.is_suspect() {
            // A host without a source is not catching up, and the operator must not wait for that.
            let is_waiting = |host| {
                let reports = health.processes.iter().filter(|report| self.host_of(report.process) == host);
                reports.flat_map(|report| &report.gauges).any(|gauge| gauge.name == UNFILLED)
            };
            of_hosts.retain(|alarm| !matches!(alarm.kind, Some(AlarmKind::Lag(host)) if is_waiting(Some(host))));
            status.alarms = of_hosts.iter().map(|alarm| alarm.text.clone()).collect();
        }

        if rank != Rank::Operator {
            redact(&mut health);
            status = without_machine_details(status);
        }

        let alarms = self.process_reports.alarms(&status, &health);
        status.alarms.extend(alarms.iter().map(|alarm| alarm.text.clone()));
        health.alarms = [of_hosts, alarms].concat();
        (status, health)
    }

    pub(super) fn on_own_report(&mut self, report: ProcessReport, out: &mut Outputs) {
        if let Some(report) = self.process_reports.set_own(report) {
            self.spread_reports(vec![report], out);
        }
    }

    pub(super) fn on_process_reports(
        &mut self,
        now: Now,
        from: ProcessId,
        mut reports: Vec<ProcessReport>,
        out: &mut Outputs,
    ) {
        reports.retain(|report| {
            self.may_report_on(from, report.process) && self.process_reports.insert(now.mono, report.clone())
        });
        self.spread_reports(reports, out);
    }

    /// Whether to accept a report about `process` from `from`. A process may report on itself, a remote process on its
    /// own host, and the local relay on any process.
    fn may_report_on(&self, from: ProcessId, process: ProcessId) -> bool {
        if process == self.config.me {
            return false;
        }
        let Some(host) = self.host_of(process) else { return false };
        let is_of_remote_host = host != self.host && self.host_of(from) == Some(host);
        from == process || is_of_remote_host || self.duties.leader(Duty::Relay) == Some(from)
    }

    /// Forwards reports. A process sends its own to the relay. The relay sends this host's to the other relays, and all
    /// of them to its siblings.
    pub(super) fn spread_reports(&self, reports: Vec<ProcessReport>, out: &mut Outputs) {
        let mut send = |to: ProcessId, wanted: &dyn Fn(ProcessId) -> bool| {
            let reports: Vec<_> = reports.iter().filter(|report| wanted(report.process)).cloned().collect();
            if !reports.is_empty() && to != self.config.me {
                out.push(Output::Send { to, message: PeerMessage::ProcessReports(reports) });
            }
        };
        if self.relay.is_active() {
            self.members.remote_relays().for_each(|to| send(to, &|process| self.host_of(process) == Some(self.host)));
            self.members.living().for_each(|to| send(to, &|process| process != to));
        } else if let Some(relay) = self.duties.leader(Duty::Relay) {
            send(relay, &|process| process == self.config.me);
        }
    }
}
