//! Who holds the floating address, and the alarms about it.

use std::net::IpAddr;

use super::firewall::allow_vrrp;
use gaggle_base::id::HostId;
use gaggle_client::{Alarm, ClusterHealth};

/// 1 if a gateway's machine has the floating address, else 0.
pub(crate) const HOLDER_GAUGE: &str = "floating_addresses";

/// `None` if no gateway of the host reports it.
fn holds(host: HostId, health: &ClusterHealth) -> Option<bool> {
    let is_own = |process| health.gateways.iter().any(|gateway| gateway.host == host && gateway.process == process);
    let mut gauges = health.processes.iter().filter(|report| is_own(report.process)).flat_map(|report| &report.gauges);
    gauges.find(|gauge| gauge.name == HOLDER_GAUGE).map(|gauge| gauge.value > 0)
}

/// The hosts that report that they hold the floating address.
pub fn floating_holders(health: &ClusterHealth) -> Vec<HostId> {
    health.hosts_up.iter().copied().filter(|host| holds(*host, health) == Some(true)).collect()
}

/// An alarm if several hosts hold the address, or certainly none of those that are up.
pub(super) fn alarm(floating: IpAddr, health: &ClusterHealth) -> Option<Alarm> {
    let holders: Vec<_> = floating_holders(health).iter().map(HostId::to_string).collect();
    if holders.len() > 1 {
        let problem = format!("{} each hold {floating}, so VRRP (IP protocol 112) is blocked", holders.join(" and "));
        return Some(vrrp_alarm(&problem, floating));
    }
    let mut up = health.gateways.iter().filter(|gateway| health.hosts_up.contains(&gateway.host));
    up.all(|gateway| holds(gateway.host, health) == Some(false)).then(|| {
        let next_step = "check that keepalived runs (`systemctl status gaggle-keepalived keepalived`), and that no \
                         other device has the address. If a provider routes it, set failover.command";
        Alarm::new("no_holder", format_args!("no reachable host holds the floating address {floating}"), next_step)
    })
}

/// The alarm of a host that gets ARP responses from the holder, but no advertisements.
pub(super) fn vrrp_blocked(me: HostId, floating: IpAddr) -> Alarm {
    vrrp_alarm(&format!("{me} receives no VRRP (IP protocol 112) from the holder of {floating}"), floating)
}

/// The holder cannot tell whether it would receive VRRP, so the advice is for all machines.
fn vrrp_alarm(problem: &str, floating: IpAddr) -> Alarm {
    Alarm::new("vrrp_blocked", problem, format_args!("run {} on every machine with a firewall", allow_vrrp(floating)))
}
