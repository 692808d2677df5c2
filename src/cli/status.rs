//! Formats the cluster's status, as complete JSON or as tables that fit a terminal.
//!
//! The JSON derives from the status types of the wire: a new field of theirs appears by itself. Only values that are not
//! plain (numbers, names, yes or no) are written down here.

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::display::escape::escape;
use crate::display::wrap::columns;
use crate::output::{Output, Paint, rfc3339, seconds_text};
use crate::table::table_within;
use gaggle_base::id::{Digest, ProcessId, VersionVector};
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::{Alarm, ClusterHealth, ClusterStatus, GatewayStatus, HostStatus, Life, ProcessStatus};
use gaggle_engine::wire::health::{DEFERRED_OVERFLOW, DEFERRED_WAITING};
use gaggle_web::floating_holders;
use gaggle_web::hosting::host_links::{Link, LinkState, Reach, links, reach};

/// Characters of a digest that people compare.
const DIGEST_CHARS: usize = 8;

/// The status for programs.
pub(crate) fn status_json(status: &ClusterStatus) -> Value {
    let hosts: Vec<Value> = status.hosts.iter().map(host_json).collect();
    json!({
        "cluster": status.cluster,
        "degraded": !status.alarms.is_empty(),
        "alarms": status.alarms,
        "hosts": hosts,
    })
}

/// [`status_json`] with the gateways, and with each process's own alarms and gauges.
pub(crate) fn health_json(status: &ClusterStatus, health: &ClusterHealth) -> Value {
    let mut value = status_json(status);
    value["gateways"] = health.gateways.iter().map(gateway_json).collect();
    value["links"] = json!(links(&status.hosts));
    value["floating_holders"] = json!(floating_holders(health));
    for (at, host) in status.hosts.iter().enumerate() {
        value["hosts"][at]["reach"] = json!(reach(host, &status.hosts));
        value["hosts"][at]["versions"] = json!(versions(host, health));
        for (index, process) in host.processes.iter().enumerate() {
            let report = health.processes.iter().filter(|report| report.process == process.id);
            let gauges = report.clone().flat_map(|report| &report.gauges);
            let fields = &mut value["hosts"][at]["processes"][index];
            fields["alarms"] = report.flat_map(|report| &report.alarms).map(alarm_json).collect();
            fields["gauges"] = gauges.map(|gauge| (gauge.name.clone(), gauge.value)).collect();
        }
    }
    value
}

/// The programs that a host runs. There are several during an upgrade.
fn versions<'a>(host: &HostStatus, health: &'a ClusterHealth) -> BTreeSet<&'a str> {
    let reports = health.processes.iter().filter(|report| host.processes.iter().any(|own| own.id == report.process));
    reports.filter_map(|report| report.version.as_deref()).collect()
}

/// A line for each version, with the hosts that run it.
fn versions_text(status: &ClusterStatus, health: &ClusterHealth) -> String {
    let all: BTreeSet<&str> = status.hosts.iter().flat_map(|host| versions(host, health)).collect();
    let line = |version| {
        let hosts = status.hosts.iter().filter(|host| versions(host, health).contains(version));
        format!(
            "\nversion {} on {}",
            escape(version),
            Vec::from_iter(hosts.map(|host| host.name.to_string())).join(", ")
        )
    };
    all.into_iter().map(line).collect()
}

fn alarm_json(alarm: &Alarm) -> Value {
    json!({"code": alarm.code, "problem": alarm.problem, "next_step": alarm.next_step})
}

fn gateway_json(gateway: &GatewayStatus) -> Value {
    json!({
        "host": gateway.host,
        "process": gateway.process,
        "ready": gateway.is_ready(),
        "problem": gateway.problem.as_ref().map(alarm_json),
        "connections": gateway.connections,
        "certificate_expires": certificate_expiry(gateway).map(rfc3339),
    })
}

fn certificate_expiry(gateway: &GatewayStatus) -> Option<Wall> {
    gateway.certificate_expires.map(|seconds| Wall(seconds.saturating_mul(1_000_000)))
}

/// The fields of a status type, in their order.
#[expect(clippy::expect_used, reason = "numbers of up to 64 bits, texts and lists of them always have a JSON form")]
fn plain_fields(status: &impl Serialize) -> Value {
    serde_json::to_value(status).expect("a status without maps")
}

fn host_json(host: &HostStatus) -> Value {
    let vector = VersionVector::new();
    let digest = Digest::default();
    let processes = Vec::new();
    let mut value = plain_fields(&HostStatus { vector, digest, processes, report: None, ..host.clone() });
    value.as_object_mut().map(|fields| fields.shift_remove("report"));
    let vector: Map<String, Value> =
        host.vector.iter().map(|(origin, seq)| (origin.to_string(), json!(seq.0))).collect();
    value["vector"] = Value::Object(vector);
    value["digest"] = json!(host.digest.to_string());
    let report = host.report.as_ref();
    value["disk_free"] = json!(host.health().map(|health| health.disk_free));
    value["commit_us"] = json!(host.health().map(|health| health.commit_us));
    value["wire"] = json!(report.map(|report| report.wire));
    let trim = report.map(|report| report.trimmed_before).filter(|trim| *trim > Hlc::ZERO);
    value["trimmed_before"] = json!(trim.map(|trim| rfc3339(trim.wall())));
    value["processes"] = host.processes.iter().map(process_json).collect();
    value
}

fn process_json(process: &ProcessStatus) -> Value {
    let mut value = plain_fields(process);
    value["up"] = json!(process.life == Life::Up);
    value["duties"] = json!(process.duties);
    value
}

/// What the columns of the tables say, for `--help`.
pub(crate) const LEGEND: &str = "\
SERVES      the host's primary, which serves its clients; 'unreachable' if only other hosts hear it, 'no contact' if none does
RELAYS      the process that replicates the host's writes to the other hosts
DIRECTS     the process that routes clients to hosts
CLIENTS     connected clients
ENTRIES     log entries that the host has applied
LAG         entries from other hosts that it does not have yet
DISK        the size of its store
DIGEST      a checksum of its state; equal on hosts that have the same entries
Values may be a second old. A narrow terminal shows fewer columns; --json shows everything.";

/// The status for people. `source` names the cluster, and by which file it is known.
pub(crate) fn status_text(output: Output, source: &str, status: &ClusterStatus) -> String {
    text_within(columns(), output, source, status)
}

/// [`status_text`] with tables of the media files and the gateways.
pub(crate) fn health_text(output: Output, source: &str, status: &ClusterStatus, health: &ClusterHealth) -> String {
    let mut text = status_text(output, source, status);
    let versions = versions_text(status, health);
    if !versions.is_empty() {
        text += &format!("\n{versions}");
    }
    let media: Vec<Value> = status.hosts.iter().filter_map(|host| media_row(host, health)).collect();
    if !media.is_empty() {
        text += &format!("\n\n{}", table_within(media, columns(), &[]));
    }
    if health.gateways.is_empty() {
        return text;
    }
    let rows = health.gateways.iter().map(|gateway| gateway_row(gateway, &status.hosts)).collect();
    text += &format!("\n\n{}", table_within(rows, columns(), &["connections", "certificate_until"]));
    let holders: Vec<_> = floating_holders(health).iter().map(ToString::to_string).collect();
    if !holders.is_empty() {
        text += &format!("\n\nthe floating address is on {}", holders.join(" and "));
    }
    if let Some(waiting @ 1..) = health.gauge(DEFERRED_WAITING).max() {
        text += &format!("\n\nactivities of other servers that wait for a host: {waiting}");
        if let overflow @ 1.. = health.gauge(DEFERRED_OVERFLOW).sum::<u64>() {
            text += &format!(" ({overflow} more did not fit)");
        }
    }
    text
}

/// What the process that maintains a host's media reports. A site without media has no such process.
fn media_row(host: &HostStatus, health: &ClusterHealth) -> Option<Value> {
    let reports = health.processes.iter().filter(|report| host.processes.iter().any(|own| own.id == report.process));
    let gauges = reports.flat_map(|report| &report.gauges);
    let gauge = |name: &str| gauges.clone().find(|gauge| gauge.name == name).map(|gauge| gauge.value);
    let mut row = json!({
        "host": host.name.to_string(),
        "media_bytes": gauge("media_bytes")?,
        "files": gauge("media_files"),
        "missing": gauge("media_missing_files"),
    });
    // All rows of a table have the same columns.
    if health.gauge("media_cache_bytes").next().is_some() {
        row["cache_bytes"] = json!(gauge("media_cache_bytes"));
        row["bucket_bytes"] = json!(gauge("media_bucket_bytes"));
    }
    Some(row)
}

fn gateway_row(gateway: &GatewayStatus, hosts: &[HostStatus]) -> Value {
    // A host that is silent here may be serving the other side of a partition.
    let is_silent = hosts.iter().any(|host| host.name == gateway.host && !host.up);
    let code = gateway.problem.as_ref().map_or("ready", |problem| if is_silent { "unknown" } else { &problem.code });
    json!({
        "host": gateway.host.to_string(),
        "gateway": gateway.process.to_string(),
        "state": escape(&code.replace('_', " ")).to_string(),
        "connections": gateway.is_listening.then_some(gateway.connections),
        "certificate_until": certificate_expiry(gateway).map(seconds_text),
    })
}

fn text_within(columns: Option<usize>, output: Output, source: &str, status: &ClusterStatus) -> String {
    let alarms = &status.alarms;
    let state =
        if alarms.is_empty() { output.paint(Paint::Good, "healthy") } else { output.paint(Paint::Bad, "degraded") };
    let mut text = format!("{}: {state}\n", escape(source));
    for alarm in alarms {
        text.push_str(&format!("  {} {}\n", output.paint(Paint::Bad, "!"), escape(alarm)));
    }
    let hosts = status.hosts.iter().map(|host| host_row(host, &status.hosts)).collect();
    let processes =
        status.hosts.iter().flat_map(|host| host.processes.iter().map(|process| process_row(host, process)));
    let hosts = table_within(hosts, columns, &["digest", "disk_bytes", "clients", "directs"]);
    let processes = table_within(processes.collect(), columns, &["address", "role", "pid"]);
    let cut: String = links(&status.hosts).iter().filter(|link| link.state == LinkState::Cut).map(link_text).collect();
    text.push_str(&format!("\n{hosts}{cut}\n\n{processes}"));
    let trims = status.hosts.iter().filter_map(|host| host.report.as_ref()).map(|report| report.trimmed_before);
    if let Some(trim) = trims.max().filter(|trim| *trim > Hlc::ZERO) {
        text.push_str(&format!("\n\nposts before {} have expired", seconds_text(trim.wall())));
    }
    text
}

fn link_text(Link { hosts: [one, other], via, .. }: &Link) -> String {
    let via = Vec::from_iter(via.iter().map(ToString::to_string)).join(" or ");
    let forwarded = if via.is_empty() { via } else { format!("; {via} forwards between them") };
    format!("\n\nthe link between {one} and {other} is cut{forwarded}")
}

fn host_row(host: &HostStatus, all: &[HostStatus]) -> Value {
    let id = |id: Option<ProcessId>| json!(id.map(|id| id.to_string()));
    // A host has no figures if it has never reported, or has had no primary since it started.
    // The last figures of an unreachable host are outdated, because it keeps replicating through the others.
    let is_known = (host.serving.is_some() || host.entries > 0) && reach(host, all) != Reach::Indirect;
    let known = |value: Value| if is_known { value } else { Value::Null };
    json!({
        "host": host.name.to_string(),
        "serves": match reach(host, all) {
            Reach::Direct => id(host.serving),
            Reach::Indirect => json!("unreachable"),
            Reach::None => json!("no contact"),
        },
        "relays": id(host.relaying),
        "directs": id(host.directing),
        "clients": host.sessions,
        "entries": known(host.entries.into()),
        "lag": known(host.lag.into()),
        "disk_bytes": known(host.disk_bytes.into()),
        "digest": known(host.digest.to_string()[..DIGEST_CHARS].into()),
    })
}

fn process_row(host: &HostStatus, process: &ProcessStatus) -> Value {
    json!({
        "host": host.name.to_string(),
        "process": process.id.to_string(),
        "role": process.role,
        "address": process.addr.map(|addr| addr.to_string()),
        "state": if host.up { json!(process.life) } else { json!("unknown") },
        "pid": (process.pid > 0).then_some(process.pid),
        "duties": process.duties,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::id::{Epoch, Origin, ProcessId, Seq};
    use gaggle_base::topology::Role;
    use gaggle_client::{Duty, HostHealth, HostReport};
    use gaggle_engine::wire::report::HeardHost;

    fn host(name: &str, process: &str) -> HostStatus {
        let origin = Origin { host: "a".parse().unwrap(), incarnation: 1 };
        let id: ProcessId = process.parse().unwrap();
        HostStatus {
            name: name.parse().unwrap(),
            up: true,
            serving: Some(id),
            relaying: Some(id),
            directing: Some(id),
            epoch: Epoch(3),
            sessions: 2,
            vector: [(origin, Seq(7))].into_iter().collect(),
            digest: Digest(u128::MAX),
            entries: 7,
            lag: 0,
            disk_bytes: 3 << 19,
            report: None,
            processes: vec![ProcessStatus {
                id,
                role: Role::Worker,
                addr: Some("127.0.0.1:7001".parse().unwrap()),
                life: Life::Up,
                pid: 42,
                duties: vec![Duty::Serve, Duty::Relay],
            }],
        }
    }

    fn cluster() -> ClusterStatus {
        ClusterStatus { cluster: "c".into(), alarms: vec![], hosts: vec![host("a", "A1"), host("b", "B1")] }
    }

    fn text(status: &ClusterStatus) -> String {
        text_within(None, Output::plain(), "c (c.toml)", status)
    }

    #[test]
    fn the_json_has_the_shape_of_the_contract() {
        let mut status = cluster();
        status.hosts.truncate(1);
        let trimmed_before = Hlc::at(gaggle_base::time::Wall(1_700_000_000_000_000));
        let host = status.hosts[0].name;
        let health = HostHealth { disk_free: 9, commit_us: 800, ..HostHealth::default() };
        let report = HostReport { host, at: Hlc(1), wire: 2, trimmed_before, differing: vec![], health };
        status.hosts[0].report = Some(report);
        assert_eq!(
            status_json(&status),
            json!({"cluster": "c", "degraded": false, "alarms": [], "hosts": [{
                "name": "a", "up": true, "serving": "A1", "relaying": "A1", "directing": "A1", "epoch": 3,
                "sessions": 2, "vector": {"a.00000001": 7}, "digest": "ffffffffffffffffffffffffffffffff",
                "entries": 7, "lag": 0, "disk_bytes": 1_572_864, "disk_free": 9, "commit_us": 800, "trimmed_before": "2023-11-14T22:13:20.000000Z",
                "wire": 2, "processes": [{
                    "id": "A1", "role": "worker", "addr": "127.0.0.1:7001", "up": true, "life": "up", "pid": 42,
                    "duties": ["serve", "relay"]}]}]})
        );
    }

    #[test]
    fn gateways_and_reports_add_keys_and_a_table() {
        let status = cluster();
        let process = status.hosts[1].processes[0].id;
        let host = status.hosts[1].name;
        let alarm = Alarm::new("a_b", "p", "n");
        let problem = Some(alarm.clone());
        let certificate_expires = Some(1_700_000_000);
        let gateway = GatewayStatus {
            problem,
            is_listening: true,
            certificate_expires,
            ..GatewayStatus::from_parts(process, host, 3)
        };
        let mut health = ClusterHealth { gateways: vec![gateway], ..ClusterHealth::default() };
        let alarm_json = json!({"code": "a_b", "problem": "p", "next_step": "n"});
        let json = health_json(&status, &health);
        assert_eq!(
            json["gateways"],
            json!([{"host": "b", "process": "B1", "ready": false, "problem": alarm_json, "connections": 3,
                "certificate_expires": "2023-11-14T22:13:20.000000Z"}])
        );
        let process = &json["hosts"][1]["processes"][0];
        assert_eq!([&process["id"], &process["alarms"], &process["gauges"]], [&json!("B1"), &json!([]), &json!({})]);
        let silent = HostStatus { up: false, ..status.hosts[1].clone() };
        assert_eq!(gateway_row(&health.gateways[0], &[silent])["state"], "unknown");
        health.gateways[0].problem = None;
        let text = health_text(Output::plain(), "c", &status, &health);
        assert_eq!(text.lines().last().unwrap().split_whitespace().take(3).collect::<Vec<_>>(), ["b", "B1", "ready"]);
    }

    #[test]
    fn a_host_that_another_reaches_is_unreachable_and_not_down() {
        let hearing = |name: &str, lost: [(&str, u8); 2]| {
            let heard =
                lost.map(|(other, lost_percent)| HeardHost { host: other.parse().unwrap(), clock_us: 0, lost_percent });
            let own = host(name, "P");
            let health = HostHealth { heard: heard.into(), ..HostHealth::default() };
            let report = HostReport {
                host: own.name,
                at: Hlc(1),
                wire: 2,
                trimmed_before: Hlc::ZERO,
                differing: vec![],
                health,
            };
            HostStatus { report: Some(report), ..own }
        };
        let shown = |lost_at_c| {
            let silent = HostStatus { up: false, ..host("b", "B1") };
            let hosts = vec![hearing("a", [("b", 100), ("c", 0)]), silent, hearing("c", [("a", 0), ("b", lost_at_c)])];
            let status = ClusterStatus { hosts, ..cluster() };
            (text(&status), health_json(&status, &ClusterHealth::default()))
        };
        let (text, json) = shown(0);
        assert!(text.contains("unreachable") && text.contains("a and b is cut; c forwards") && !text.contains("down"));
        assert_eq!(json["links"][0], json!({"hosts": ["a", "b"], "state": "cut", "via": ["c"]}));
        assert_eq!([&json["hosts"][1]["reach"], &json["links"][2]["state"]], ["indirect", "up"]);
        let (text, json) = shown(100);
        assert!(text.contains("no contact") && !text.contains("down") && !text.contains("cut"), "{text}");
        assert_eq!([&json["hosts"][1]["reach"], &json["links"][0]["state"]], ["none", "unknown"]);
    }

    #[test]
    fn an_alarm_degrades() {
        let mut status = cluster();
        assert_eq!(status_json(&status)["degraded"], false);
        status.alarms.push("the disk of a is full: free some \u{1b}space".into());
        assert_eq!(status_json(&status)["degraded"], true);
        assert_eq!(status_json(&status)["hosts"][0]["wire"], Value::Null, "not reported");
        let text = text(&status);
        assert!(
            text.starts_with("c (c.toml): degraded\n  ! the disk of a is full: free some \\u{1b}space\n"),
            "{text}"
        );
    }

    #[test]
    fn unknown_figures_of_a_host_are_not_shown_as_zero() {
        let starts = HostStatus { serving: None, entries: 0, ..host("a", "A1") };
        let row = host_row(&starts, &[]);
        assert_eq!([&row["entries"], &row["disk_bytes"], &row["digest"]], [&Value::Null; 3]);
        assert_eq!(host_row(&HostStatus { entries: 0, ..host("a", "A1") }, &[])["entries"], 0, "its disk is new");
    }

    #[test]
    fn tables_fit_an_ordinary_terminal() {
        let mut status = cluster();
        status.hosts[1].up = false;
        let text = text(&status);
        let titles = |number: usize| text.lines().nth(number).unwrap().split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(titles(2), "HOST SERVES RELAYS DIRECTS CLIENTS ENTRIES LAG DISK DIGEST");
        assert_eq!(titles(4), "b no contact A1 A1 2 7 0 1.5 MiB ffffffff".replace("A1", "B1"));
        assert_eq!(titles(6), "HOST PROCESS ROLE ADDRESS STATE PID DUTIES");
        assert_eq!(titles(7), "a A1 worker 127.0.0.1:7001 up 42 serve relay");
        assert!(text.lines().all(|line| line.len() <= 80), "{text}");
        // LEGEND explains each heading of the first table that is not obvious.
        for title in titles(2).split(' ').filter(|title| !["HOST", "DISK"].contains(title)) {
            assert!(LEGEND.lines().any(|line| line.starts_with(title)), "{title}");
        }
    }
}
