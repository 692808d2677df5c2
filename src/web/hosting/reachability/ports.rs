//! Which ports to probe, and which failures mean that a port is blocked. A dead host or process has an alarm of its own.

use std::net::IpAddr;

use super::firewall::{self, Port, Service};
use super::probe::Outcome;
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::topology::{Settings, Topology};
use gaggle_client::{Alarm, ClusterHealth};
use gaggle_protocol::model::cluster::alert::AlarmKind;
use gaggle_protocol::wire::previous;

/// How many ports of other hosts a gateway finds blocked. Releases that check none do not report it.
pub(super) const BLOCKED_GAUGE: &str = "blocked_ports";
/// The alarm's code if the gateway's own port is among the blocked ones, and if it is not.
const GATEWAY_BLOCKED: &str = "gateway_blocked";
const PORT_BLOCKED: &str = "port_blocked";

/// A port that must be open at one of `ips`. Behind NAT, the public address may not work from inside.
#[derive(Debug, Clone)]
pub(super) struct Target {
    pub(super) host: HostId,
    pub(super) process: ProcessId,
    pub(super) ips: Vec<IpAddr>,
    pub(super) port: Port,
}

/// The ports of all hosts but `me`.
pub(super) fn targets(topology: &Topology, settings: &Settings, me: HostId) -> Vec<Target> {
    let mut targets = Vec::new();
    for process in topology.processes().filter(|process| process.host != me) {
        let mut add = |service, number, ips: &[IpAddr]| {
            let mut ips: Vec<_> = ips.iter().copied().filter(|ip| !ip.is_loopback() && !ip.is_unspecified()).collect();
            ips.dedup();
            targets.push(Target { host: process.host, process: process.id, ips, port: Port { service, number } });
        };
        add(Service::Quic, process.addr.port(), &[process.addr.ip()]);
        let Some(http) = process.http else { continue };
        let ips = [settings.public_ip(process), process.addr.ip()];
        // A gateway behind a proxy should be closed to everybody else.
        if !http.ip().is_loopback() && (!topology.web.behind_proxy || settings.floating_address.is_some()) {
            add(Service::Gateway, http.port(), &ips);
            if let Some(acme) = &settings.acme {
                add(Service::Acme, acme.http, &ips);
            }
        }
        if let Some(dns) = settings.dns {
            add(Service::DnsTcp, dns.port, &ips);
            add(Service::DnsUdp, dns.port, &ips);
        }
    }
    targets
}

/// The ports that failed although something should respond there.
pub(super) fn blocked(results: &[(Target, Outcome)], health: &ClusterHealth) -> Vec<(HostId, Port)> {
    let is_blocked = |(target, outcome): &&(Target, Outcome)| {
        // Blocked UDP ports make a running host look down.
        let is_alive = health.hosts_up.contains(&target.host)
            || results.iter().any(|(other, outcome)| other.host == target.host && *outcome == Outcome::Open);
        let listens = health.gateways.iter().any(|gateway| gateway.process == target.process && gateway.is_listening);
        match outcome {
            Outcome::Open | Outcome::Unknown => false,
            Outcome::Refused => listens,
            Outcome::Dropped => is_alive,
        }
    };
    results.iter().filter(is_blocked).map(|(target, _)| (target.host, target.port)).collect()
}

/// One alarm for each host in `blocked`, which is sorted.
pub(super) fn alarms(me: HostId, blocked: &[(HostId, Port)]) -> Vec<Alarm> {
    let alarm = |of_host: &[(HostId, Port)]| {
        let host = of_host.first()?.0;
        let ports = Vec::from_iter(of_host.iter().map(|(_, port)| *port));
        let has_gateway = ports.iter().any(|port| port.service == Service::Gateway);
        let code = if has_gateway { GATEWAY_BLOCKED } else { PORT_BLOCKED };
        let problem = format!("{}{me} on {}", previous::blocked_host(host), firewall::names(&ports));
        let alarm =
            Alarm::new(code, problem, format_args!("if it has a firewall, run {} there", firewall::allow(&ports)));
        Some(Alarm { kind: has_gateway.then_some(AlarmKind::GatewayBlocked(host)), ..alarm })
    };
    blocked.chunk_by(|one, next| one.0 == next.0).filter_map(alarm).collect()
}

/// Whether all other hosts that check `host`'s gateway find it blocked. If only some do, the fault may be theirs.
pub(crate) fn is_unreachable(host: HostId, health: &ClusterHealth) -> bool {
    let is_about_host = |alarm: &Alarm| {
        alarm.kind == Some(AlarmKind::GatewayBlocked(host))
            || (alarm.code == GATEWAY_BLOCKED && alarm.problem.starts_with(&previous::blocked_host(host)))
    };
    let mut checkers = (health.processes.iter())
        .filter(|report| health.gateways.iter().any(|other| other.process == report.process && other.host != host))
        .filter(|report| report.gauges.iter().any(|gauge| gauge.name == BLOCKED_GAUGE))
        .peekable();
    checkers.peek().is_some() && checkers.all(|report| report.alarms.iter().any(is_about_host))
}
