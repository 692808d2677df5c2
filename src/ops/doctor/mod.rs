//! Diagnoses this machine and its connection to the cluster: [`keys`], [`ports`], [`storage`], the [`cluster`] itself
//! and [`federation`].
//!
//! Each problem is reported once, by the check that is closest to its cause, with the command that fixes it.

mod cluster;
mod federation;
mod finding;
mod keys;
mod ports;
mod storage;

use crate::file_alarms::RENEW;
use crate::topology_file::TopologyFile;
pub use finding::Finding;
use finding::{GatewayEvidence, bad, good};
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::topology::HostSpec;
use gaggle_client::Keyring;

/// Runs all checks that apply to this machine.
pub async fn diagnose(file: &TopologyFile) -> Vec<Finding> {
    let hosts = &file.topology.hosts;
    let local = file.hosts_here();
    let has_key = |host: &HostSpec| host.processes.iter().any(|one| file.private_key(one.id).exists());
    let has_run = hosts.iter().any(|host| has_key(host) || file.place(host.id).folder().exists());
    if !has_run && Keyring::load(&file.certs()).is_ok() && file.public_keys().is_empty() {
        return vec![ports::check_buffers(), never_run(file, &local)];
    }
    // If the cluster has run here but no host has a local address, an address is wrong.
    let is_local = |host: HostId| local.contains(&host) || (local.is_empty() && has_run);
    let mut findings = keys::check(file, is_local);
    findings.push(ports::check_buffers());
    findings.extend(file.certificate_problem().map(|problem| bad("web", problem, RENEW)));
    if hosts.iter().any(|host| local.contains(&host.id) && !has_key(host)) {
        findings.push(good("data", "skipped for hosts without a readable private key; run as root to check them"));
    }
    let mut stopped = Vec::new();
    for host in hosts.iter().filter(|host| is_local(host.id) && has_key(host)) {
        let checked = ports::check(file, host);
        stopped.extend(checked.is_stopped.then_some(host.id));
        findings.extend(checked.findings);
        findings.extend(storage::check(file, host));
    }
    let identities = file.identities().into_iter().filter(|(host, _)| is_local(*host));
    findings.extend(cluster::check(file, &stopped, identities.map(|(_, identity)| identity).collect()).await);
    findings.extend(federation::check(file).await);
    for gateway in file.topology.processes() {
        prefer_own_report(&mut findings, gateway.id);
    }
    findings
}

/// Replaces the result of connecting to a gateway with its own report, if that says why it does not serve.
fn prefer_own_report(findings: &mut Vec<Finding>, gateway: ProcessId) {
    let reported = Some(GatewayEvidence::Report(gateway));
    let probed = Some(GatewayEvidence::Probe(gateway));
    if let Some(report) = findings.iter_mut().find(|finding| finding.gateway == reported) {
        report.check = "web";
        findings.retain(|finding| finding.gateway != probed);
    }
}

/// The finding for a machine that has neither keys nor data. `local` are the hosts with this machine's addresses.
fn never_run(file: &TopologyFile, local: &[HostId]) -> Finding {
    if local.is_empty() {
        let hint = "to run a host here, fix its address (see `ip address`); otherwise copy the *.pub files here";
        return bad("keys", format!("this machine has no keys, and none of the addresses in {}", file.shown()), hint);
    }
    let hint = format!("`{}` creates its keys and starts it", file.start_command(local));
    bad("keys", format!("{} has never run here", file.topology.cluster), hint)
}
