//! The reports of processes: how they spread, and what they add to the cluster's status.
//!
//! A process sends its report to its relay. The relay sends its host's reports to the other relays, and all reports to
//! its siblings. A change is passed on at once, and everything again at each report interval, which repairs losses.
//! A report counts only while the failure detectors say that its process and its host are up.

use std::collections::BTreeMap;

use crate::mesh::monitoring::clones::CLONED;
use crate::wire::client::{ClusterStatus, HostStatus, ProcessStatus};
use crate::wire::health::{
    Alarm, ClusterHealth, FAILOVER_GAUGES, GatewayReport, GatewayStatus, Gauge, ProcessReport, RESTART_GAUGE,
    SUSPECT_ALARM, UNFILLED,
};
use crate::wire::heartbeat::Life;
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::limits::{self};
use gaggle_base::time::Instant;
use gaggle_base::topology::Topology;
use gaggle_protocol::model::cluster::alert::{ActiveAlarm, AlarmKind};
use gaggle_protocol::wire::health::VERSION_GAUGE;

/// The most alarms, and the most gauges, that are kept for one process.
const ITEMS_MAX: usize = 32;
/// The code for a gateway whose process or host is down. That has an alarm of its own.
const DOWN: &str = "down";
/// The code for a running process whose report has not arrived.
const UNREPORTED: &str = "unreported";

/// The latest report of each process.
#[derive(Debug)]
pub(crate) struct ProcessReports {
    host: HostId,
    /// This process's report. It is `None` if the shell supplies none, as in the simulator.
    own: Option<ProcessReport>,
    others: BTreeMap<ProcessId, (Instant, ProcessReport)>,
    /// The version of the store, while this process is the primary.
    store_version: Option<u16>,
    /// The alarms about cloned machines that this process has detected.
    clones: Vec<Alarm>,
}

fn gauge_in(report: &ProcessReport, name: &str) -> Option<u64> {
    report.gauges.iter().find(|gauge| gauge.name == name).map(|gauge| gauge.value)
}

/// Whether two reports agree in all that is urgent.
fn is_alike(one: &ProcessReport, other: &ProcessReport) -> bool {
    let state = |report: &ProcessReport| report.gateway.clone().map(|gateway| (gateway.problem, gateway.is_listening));
    state(one) == state(other)
        && one.alarms == other.alarms
        && one.floating_clients == other.floating_clients
        && [VERSION_GAUGE, RESTART_GAUGE, UNFILLED]
            .iter()
            .chain(&FAILOVER_GAUGES)
            .all(|name| gauge_in(one, name) == gauge_in(other, name))
}

impl ProcessReports {
    pub(crate) fn new(host: HostId) -> Self {
        Self { host, own: None, others: BTreeMap::new(), store_version: None, clones: Vec::new() }
    }

    /// Stores this process's report. Returns it if it must be passed on at once.
    pub(crate) fn set_own(&mut self, mut report: ProcessReport) -> Option<ProcessReport> {
        report.alarms.retain(|alarm| alarm.code != CLONED);
        report.alarms.extend(self.clones.iter().cloned());
        report.gauges.retain(|gauge| gauge.name != VERSION_GAUGE);
        report
            .gauges
            .extend(self.store_version.map(|version| Gauge { name: VERSION_GAUGE.into(), value: version.into() }));
        let is_news = !self.own.as_ref().is_some_and(|own| is_alike(own, &report));
        self.own = Some(report);
        if is_news { self.own.clone() } else { None }
    }

    /// Sets the store's version in this process's report. Returns the report if that has changed it.
    pub(crate) fn set_store_version(&mut self, version: Option<u16>) -> Option<ProcessReport> {
        if std::mem::replace(&mut self.store_version, version) == version {
            return None;
        }
        self.set_own(self.own.clone()?)
    }

    /// Sets the alarms about cloned machines in this process's report.
    pub(crate) fn set_clones(&mut self, clones: Vec<Alarm>) {
        self.clones = clones;
        if let Some(own) = self.own.take() {
            self.set_own(own);
        }
    }

    /// Whether any process has detected a cloned machine.
    pub(crate) fn has_clone(&self, now: Instant) -> bool {
        !self.clones.is_empty() || self.has_alarm(now, CLONED)
    }

    /// Whether any process has raised an alarm with this code.
    pub(crate) fn has_alarm(&self, now: Instant, code: &str) -> bool {
        let others = self.others.keys().filter_map(|process| self.get(now, *process));
        others.chain(&self.own).flat_map(|report| &report.alarms).any(|alarm| alarm.code == code)
    }

    /// The version that a primary has reported for its store.
    pub(crate) fn store_version(&self, now: Instant, primary: ProcessId) -> Option<u64> {
        gauge_in(self.get(now, primary)?, VERSION_GAUGE)
    }

    /// Stores another process's report. Returns whether it must be passed on at once.
    pub(crate) fn insert(&mut self, now: Instant, mut report: ProcessReport) -> bool {
        report.alarms.truncate(ITEMS_MAX);
        report.gauges.truncate(ITEMS_MAX);
        report.floating_clients.truncate(limits::FLOATING_CLIENTS_MAX);
        let is_news = !self.get(now, report.process).is_some_and(|known| is_alike(known, &report));
        self.others.insert(report.process, (now, report));
        is_news
    }

    /// A process's report, unless it has expired.
    fn get(&self, now: Instant, process: ProcessId) -> Option<&ProcessReport> {
        let other = self.others.get(&process).filter(|(at, _)| now.since(*at) <= limits::REPORT_MEMORY);
        self.own.as_ref().filter(|own| own.process == process).or(other.map(|(_, report)| report))
    }

    /// The reports to repeat at an interval. An empty one says no more than an expired one.
    pub(crate) fn to_repeat(&self, now: Instant) -> Vec<ProcessReport> {
        let others = self.others.keys().filter_map(|process| self.get(now, *process));
        let has_content = |report: &&ProcessReport| {
            report.gateway.is_some() || !report.alarms.is_empty() || !report.gauges.is_empty()
        };
        self.own.iter().chain(others).filter(has_content).cloned().collect()
    }

    /// Combines the reports with what the failure detectors know.
    pub(crate) fn health(&self, now: Instant, topology: &Topology, status: &ClusterStatus) -> ClusterHealth {
        let hosts_up = status.hosts.iter().filter(|host| host.up).map(|host| host.name).collect();
        let mut health = ClusterHealth { hosts_up, ..ClusterHealth::default() };
        if self.own.is_none() {
            return health;
        }

        for (host, process) in status.hosts.iter().flat_map(|host| host.processes.iter().map(move |one| (host, one))) {
            let report = if host.up && process.life == Life::Up { self.get(now, process.id) } else { None };
            health.processes.extend(report.cloned());

            if topology.process(process.id).is_none_or(|spec| spec.http.is_none()) {
                continue;
            }
            let reported = report.and_then(|report| report.gateway.clone());
            let gateway = reported.unwrap_or_else(|| GatewayReport::closed(silence(host, process)));
            health.gateways.push(GatewayStatus {
                process: process.id,
                host: host.name,
                problem: gateway.problem,
                is_listening: gateway.is_listening,
                connections: gateway.connections,
                certificate_expires: gateway.certificate_expires,
            });
        }
        health
    }

    /// Whether the hosts through which a report from `from` travels have both stated their versions, and so are in contact.
    fn is_in_contact(&self, status: &ClusterStatus, from: HostId) -> bool {
        let mut ends = status.hosts.iter().filter(|host| [self.host, from].contains(&host.name));
        ends.all(|host| host.report.as_ref().is_some_and(|report| report.wire != super::reports::UNKNOWN))
    }

    /// The lines that the reports add to the alarms of a status.
    pub(crate) fn alarms(&self, status: &ClusterStatus, health: &ClusterHealth) -> Vec<ActiveAlarm> {
        let gateways = health.gateways.iter().filter_map(|gateway| {
            let has_own_alarm = |code: &str| code == DOWN || (code == UNFILLED && health.is_suspect());
            let problem = gateway.problem.as_ref().filter(|problem| !has_own_alarm(&problem.code))?;
            let is_due = problem.code != UNREPORTED || self.is_in_contact(status, gateway.host);
            let text = format!("the gateway {} of {} does not serve: {problem}", gateway.process, gateway.host);
            let kind = Some(AlarmKind::Gateway(gateway.process));
            is_due.then(|| ActiveAlarm {
                key: format!("gateway {}", problem.code),
                host: Some(gateway.host),
                text,
                kind,
            })
        });

        // An alarm that several hosts raise is listed once, without a host.
        let mut others: BTreeMap<&Alarm, Option<HostId>> = BTreeMap::new();
        let mut suspicion = None;
        for report in &health.processes {
            let host = status.hosts.iter().find(|host| host.processes.iter().any(|one| one.id == report.process));
            let host = host.map(|host| host.name);
            for alarm in &report.alarms {
                // Hosts find different signs of one mishap.
                let alarm = if alarm.code == SUSPECT_ALARM { *suspicion.get_or_insert(alarm) } else { alarm };
                others.entry(alarm).or_insert(host).take_if(|first| Some(*first) != host);
            }
        }

        let active = |(alarm, host): (&Alarm, _)| ActiveAlarm {
            key: alarm.code.clone(),
            host,
            text: alarm.to_string(),
            kind: alarm.kind,
        };
        gateways.chain(others.into_iter().map(active)).collect()
    }
}

/// Replaces the texts of problems, which name files and addresses, for a client that is not an operator.
pub(crate) fn redact(health: &mut ClusterHealth) {
    let hide = |alarm: &mut Alarm| {
        *alarm =
            Alarm::new(&alarm.code, alarm.code.replace('_', " "), "run `gaggle status` on a machine of the cluster");
    };
    health.gateways.iter_mut().flat_map(|gateway| &mut gateway.problem).for_each(hide);
    for report in &mut health.processes {
        report.gateway.iter_mut().flat_map(|gateway| &mut gateway.problem).chain(&mut report.alarms).for_each(hide);
    }
}

/// Why a gateway has no report.
fn silence(host: &HostStatus, process: &ProcessStatus) -> Alarm {
    if !host.up {
        return Alarm::new(DOWN, format_args!("{} is down", host.name), "check its machine and network");
    }
    if process.life != Life::Up {
        return Alarm::new(DOWN, format_args!("{} is not running", process.id), "start it");
    }
    Alarm::new(UNREPORTED, "it has not reported its state", "if this lasts, read its log")
}
