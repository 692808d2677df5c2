//! The decisions of the checks, for three hosts as `a` sees them.

use gaggle_base::id::HostId;

use super::firewall::{Port, Service};
use super::probe::Outcome::{self, Dropped, Open, Refused, Unknown};
use super::*;
use gaggle_engine::wire::health::{Alarm, ClusterHealth, GatewayStatus, Gauge, ProcessReport};

fn host(name: &str) -> HostId {
    name.parse().unwrap()
}

/// The hosts that are up, each with the value of `gauge` if it reports that.
fn health(gauge: &str, up: &[(&str, Option<u64>)]) -> ClusterHealth {
    let mut health = ClusterHealth::default();
    for (name, value) in up {
        let process: ProcessId = format!("{name}1").parse().unwrap();
        let gauges = Vec::from_iter(value.map(|value| Gauge { name: gauge.to_owned(), value }));
        health.hosts_up.push(host(name));
        health.processes.push(ProcessReport { gauges, ..ProcessReport::from_parts(process) });
        health.gateways.push(GatewayStatus { is_listening: true, ..GatewayStatus::from_parts(process, host(name), 0) });
    }
    health
}

/// The alarms if the TCP and the UDP ports of `b` give these results.
fn alarms(web: &str, health: &ClusterHealth, tcp: Outcome, udp: Outcome) -> Vec<Alarm> {
    let mut text = format!("cluster = 'c'\n[web]\nurl = 'https://c.example'\n{web}\n");
    for (name, last) in [("a", 1), ("b", 2)] {
        text += &format!("[[host]]\nname = '{name}'\n[[host.process]]\nid = '{name}1'\nrole = 'worker'\n");
        text += &format!("addr = '192.0.2.{last}:6101'\nhttp = '192.0.2.{last}:443'\n");
    }
    let (topology, settings) = Topology::parse_with_settings(&text, "").unwrap();
    let targets = ports::targets(&topology, &settings, host("a"));
    let results = targets.iter().map(|one| (one.clone(), if one.port.service == Service::Quic { udp } else { tcp }));
    ports::alarms(host("a"), &ports::blocked(&Vec::from_iter(results), health))
}

#[test]
fn blocked_ports_are_named_with_their_rules() {
    let up = health("", &[("a", None), ("b", None)]);
    let problem = "b cannot be reached from a on TCP 80,443 and UDP 6101";
    let next_step = "if it has a firewall, run `ufw allow 80,443/tcp && ufw allow 6101/udp` or `nft insert rule inet filter \
                     input tcp dport '{80,443}' accept && nft insert rule inet filter input udp dport '{6101}' accept` there";
    for outcome in [Dropped, Refused] {
        let kind = Some(gaggle_protocol::model::cluster::alert::AlarmKind::GatewayBlocked(host("b")));
        let alarm = Alarm { kind, ..Alarm::new("gateway_blocked", problem, next_step) };
        assert_eq!(alarms("[acme]", &up, outcome, outcome), [alarm]);
    }
    let looks_down = alarms("[acme]", &health("", &[("a", None)]), Open, Dropped);
    assert_eq!(looks_down[0].problem, "b cannot be reached from a on UDP 6101");
}

#[test]
fn other_failures_are_not_blamed_on_a_firewall() {
    let mut up = health("", &[("a", None), ("b", None)]);
    assert_eq!(alarms("[acme]", &up, Unknown, Unknown), []);
    assert_eq!(alarms("behind_proxy = true", &up, Dropped, Open), []);
    up.gateways[1].is_listening = false;
    assert_eq!(alarms("[acme]", &up, Refused, Refused), []);
    assert_eq!(alarms("[acme]", &health("", &[("a", None)]), Dropped, Dropped), []);
}

#[test]
fn a_gateway_is_unreachable_if_all_who_check_say_so() {
    let mut health = health(ports::BLOCKED_GAUGE, &[("a", Some(1)), ("b", Some(0)), ("c", Some(1)), ("old", None)]);
    let blames_b = |me, service| ports::alarms(host(me), &[(host("b"), Port { service, number: 443 })]);
    health.processes[0].alarms = blames_b("a", Service::Gateway);
    health.processes[2].alarms = blames_b("c", Service::Acme);
    assert!(!is_unreachable(host("b"), &health));
    health.processes[2].alarms = blames_b("c", Service::Gateway);
    assert!(is_unreachable(host("b"), &health) && !is_unreachable(host("old"), &health));
    health.processes.retain(|report| report.alarms.is_empty());
    assert!(!is_unreachable(host("b"), &health), "a last survivor");
}

#[test]
fn exactly_one_host_must_hold_the_address() {
    let code = |a, b| {
        holders::alarm([192, 0, 2, 100].into(), &health(HOLDER_GAUGE, &[("a", a), ("b", b)])).map(|alarm| alarm.code)
    };
    assert_eq!([code(Some(0), Some(1)), code(Some(0), None)], [None, None]);
    assert_eq!(code(Some(1), Some(1)).unwrap(), "vrrp_blocked");
    assert_eq!(code(Some(0), Some(0)).unwrap(), "no_holder");
}

#[test]
fn a_problem_counts_from_its_third_round_until_it_is_gone() {
    let mut streaks = Streaks(BTreeMap::new());
    let rounds = ["ab", "ab", "a", "ab", "b", "ab"].map(|seen| String::from_iter(streaks.confirm(seen.chars())));
    assert_eq!(rounds, ["", "", "a", "a", "", "b"]);
}

#[tokio::test]
async fn a_closed_udp_port_differs_from_a_silent_one() {
    let silent = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    let addr = silent.local_addr().unwrap();
    let port = Port { service: Service::Quic, number: addr.port() };
    assert_eq!(probe::any(&[addr.ip()], port).await, Dropped);
    // This closes the port to others, and keeps it from being reused.
    silent.connect(addr).unwrap();
    assert_eq!(probe::any(&[addr.ip()], port).await, Refused);
}
