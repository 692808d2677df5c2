//! Checks the cluster from this machine: which processes respond, whether they accept its keys, clocks, versions and alarms.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::task::JoinSet;

use super::finding::{Finding, GatewayEvidence, bad, good};
use crate::clock::unix_time;
use crate::topology_file::TopologyFile;
use gaggle_base::id::HostId;
use gaggle_base::limits;
use gaggle_base::time::micros;
use gaggle_client::{
    Client, ClientError, ClientOptions, ClusterStatus, HostReport, HostStatus, Identity, Life, ServerAddr,
};
use gaggle_protocol::model::cluster::alert::{ActiveAlarm, AlarmKind};

/// How long a process may take to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);
/// The largest accepted difference from the cluster's time. A response may be a few seconds old.
const CLOCK_OFFSET_MAX: Duration = Duration::from_secs(5);

/// Queries each process separately, except those of `stopped` hosts, and evaluates one of the statuses.
///
/// `identities` are the keys of this machine's processes. The queries use them in turn, to check that the others know them.
pub(super) async fn check(file: &TopologyFile, stopped: &[HostId], identities: Vec<Identity>) -> Vec<Finding> {
    let servers = match ClientOptions::from_topology(&file.path) {
        Ok(options) => options.servers().to_vec(),
        Err(error) => return vec![bad("network", error.to_string(), "copy the public keys of all processes here")],
    };
    let host_of = |server: &ServerAddr| file.topology.process(server.id).map(|process| process.host);
    let mut queries = JoinSet::new();
    let may_run = |server: &ServerAddr| host_of(server).is_some_and(|host| !stopped.contains(&host));
    for (index, server) in servers.into_iter().filter(may_run).enumerate() {
        let identity = identities.get(index % identities.len().max(1)).cloned();
        queries.spawn(async move { (server, query(server, identity).await) });
    }
    let mut status = None;
    let mut rejecting = BTreeSet::new();
    let mut incompatible = BTreeSet::new();
    let mut failed = BTreeMap::<_, BTreeSet<String>>::new();
    while let Some(joined) = queries.join_next().await {
        match joined {
            Ok((server, Ok((mut found, typed, offset)))) => {
                found.alarms.extend(file.mismatch(&found));
                if !identities.is_empty() && is_anonymous_view(&found) {
                    rejecting.extend(host_of(&server));
                }
                status = Some((found, typed, offset));
            }
            Ok((_, Err(ClientError::Protocol(why)))) => {
                incompatible.insert(why);
            }
            Ok((server, Err(error))) => {
                let has_other_key = matches!(error, ClientError::Identity { .. });
                let processes = failed.entry((host_of(&server), has_other_key)).or_default();
                processes.insert(format!("{} at {}", server.id, server.addr));
            }
            Err(_) => {}
        }
    }
    let failures = failed.into_iter().map(|((_, has_other_key), processes)| {
        let processes = Vec::from_iter(processes).join(", ");
        if has_other_key { wrong_key(&processes) } else { no_response(&processes) }
    });
    let mut findings: Vec<Finding> = failures.chain(rejecting.into_iter().map(rejected_by)).collect();
    findings.extend(incompatible.into_iter().map(|why| bad("versions", why, "use the program that the hosts run")));
    findings.sort_by(|one, other| one.message.cmp(&other.message));
    let Some((status, typed, offset)) = status else { return findings };
    if findings.is_empty() {
        let message =
            if stopped.is_empty() { "every process with a known key responds" } else { "the other hosts respond" };
        findings.push(good("network", message));
    }

    let kind_of = |text: &String| typed.iter().find(|alarm| alarm.text == *text).and_then(|alarm| alarm.kind);
    let mut alarms = Vec::from_iter(status.alarms.iter().map(|text| (text, kind_of(text))));
    // The port checks have already explained these.
    alarms.retain(|(_, kind)| !matches!(kind, Some(AlarmKind::HostDown(host)) if stopped.contains(host)));

    findings.extend(check_clock(&alarms, offset));
    findings.push(check_versions(&status));
    findings.extend(alarms.into_iter().map(|(text, kind)| of_alarm(text, kind)));
    findings
}

fn of_alarm(text: &str, kind: Option<AlarmKind>) -> Finding {
    let (message, hint) = text.split_once(": ").unwrap_or((text, "see `gaggle status`"));
    let gateway =
        if let Some(AlarmKind::Gateway(process)) = kind { Some(GatewayEvidence::Report(process)) } else { None };
    Finding { gateway, ..bad("cluster", message, hint) }
}

/// The status, its alarms with their kinds, and the difference between the process's time and this machine's clock.
async fn query(
    server: ServerAddr,
    identity: Option<Identity>,
) -> Result<(ClusterStatus, Vec<ActiveAlarm>, Duration), ClientError> {
    let options = ClientOptions::new([server]).timeout(RESPONSE_TIMEOUT);
    let client = Client::connect(identity.into_iter().fold(options, ClientOptions::identity)).await?;
    let (status, health) = client.health().await?;
    Ok((status, health.alarms, unix_time().abs_diff(Duration::from_micros(client.time_in(Duration::ZERO).0))))
}

/// Whether the server treated the client as anonymous: only operators get the addresses of the processes.
fn is_anonymous_view(status: &ClusterStatus) -> bool {
    status.hosts.iter().flat_map(|host| &host.processes).all(|process| process.addr.is_none())
}

fn wrong_key(processes: &str) -> Finding {
    let hint = "copy that machine's current *.pub files here, or fix the address in the topology file";
    bad("keys", format!("this machine's public key does not match the key presented by {processes}"), hint)
}

fn no_response(processes: &str) -> Finding {
    let hint = "check that they are running, that the addresses in the topology file are correct, that the UDP ports are \
                open, and that the MTU is at least 1,280 bytes (see `ip link`)";
    bad("network", format!("no response from {processes}"), hint)
}

fn rejected_by(host: HostId) -> Finding {
    let message = format!("{host} does not have this machine's current public keys, and rejects its processes");
    bad("keys", message, format!("copy the *.pub files of this machine's processes to the machine of {host}"))
}

/// The time of the newest report from a host that is up, in microseconds since the Unix epoch.
fn cluster_time(status: &ClusterStatus) -> Option<u64> {
    status.hosts.iter().filter(|host| host.up).filter_map(|host| Some(host.report.as_ref()?.at.wall().0)).max()
}

/// Compares this machine's clock with the cluster's time, unless an alarm already explains the difference.
fn check_clock(alarms: &[(&String, Option<AlarmKind>)], offset: Duration) -> Option<Finding> {
    if offset <= CLOCK_OFFSET_MAX {
        return Some(good("clock", "in sync with the cluster"));
    }
    let is_about_clocks = |(_, kind): &(_, _)| *kind == Some(AlarmKind::Clocks);
    let message = format!("the cluster's time and this machine's clock differ by {} s", offset.as_secs());
    let hint = "run `timedatectl` on each machine";
    (!alarms.iter().any(is_about_clocks)).then(|| bad("clock", message, hint))
}

/// Compares the protocol versions of the hosts. It skips a host whose report is stale or that has a process down, because
/// that host's version is unknown.
fn check_versions(status: &ClusterStatus) -> Finding {
    let newest = cluster_time(status);
    let is_recent =
        |report: &&HostReport| newest < Some(report.at.wall().0.saturating_add(micros(limits::REPORT_MEMORY)));
    let is_complete = |host: &&HostStatus| host.up && host.processes.iter().all(|process| process.life == Life::Up);
    let reports = status.hosts.iter().filter(is_complete).filter_map(|host| host.report.as_ref());
    let versions: BTreeSet<_> = reports.filter(is_recent).map(|report| report.wire).collect();
    if versions.len() <= 1 {
        return good("versions", "all hosts run compatible versions");
    }
    bad("versions", "some hosts run an older version", "upgrade them (see docs/how-to/upgrade.md)")
}
