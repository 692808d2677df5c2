//! Checks that a local host's processes are running and listening, and that the kernel allows large UDP buffers.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use super::finding::{Finding, GatewayEvidence, bad, good};
use crate::topology_file::TopologyFile;
use gaggle_base::id::ProcessId;
use gaggle_base::limits;
use gaggle_base::topology::{HostSpec, ProcessSpec};
use gaggle_node::runtime::{LocalNode, Occupied};

/// How long a gateway may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The pattern matches both `gaggle.service` and the units of single processes.
const SEE_LOG: &str = "see `journalctl -u 'gaggle*'` or the output of `gaggle up`";

/// The state of a local host's processes.
pub(super) struct Checked {
    pub(super) findings: Vec<Finding>,
    /// Whether none of its processes can respond.
    pub(super) is_stopped: bool,
}

/// Checks the processes and gateways of a host on this machine.
pub(super) fn check(file: &TopologyFile, host: &HostSpec) -> Checked {
    let found = file.occupied(host.id);
    let paused = paused(file, host);
    let (mut findings, is_stopped) = match &found {
        Ok(Some(Occupied::Running(running))) if paused.len() < running.len() => (check_gateways(host, &paused), false),
        // The other program may be this host under another name. Its status then reveals that.
        Ok(Some(Occupied::InUse(_, addr)))
            if host.processes.iter().any(|process| file.settings.listen(process) == *addr) =>
        {
            (Vec::new(), false)
        }
        Ok(None | Some(Occupied::Running(_) | Occupied::InUse(..))) => (Vec::new(), true),
        Ok(Some(Occupied::Elsewhere(..))) | Err(_) => (Vec::new(), false),
    };
    findings.push(check_paused(host, &paused).unwrap_or_else(|| check_running(file, host, found)));
    Checked { findings, is_stopped }
}

/// Checks the kernel's limit on the size of a socket's receive buffer.
pub(super) fn check_buffers() -> Finding {
    let setting = std::fs::read_to_string("/proc/sys/net/core/rmem_max").unwrap_or_default();
    match setting.trim().parse::<usize>() {
        // The kernel doubles the requested size.
        Ok(max) if max.saturating_mul(2) < limits::SOCKET_BUFFER_BYTES => {
            let hint = format!(
                "run `sysctl -w net.core.rmem_max={}`, add the setting to /etc/sysctl.d, then run `gaggle restart`",
                limits::SOCKET_BUFFER_BYTES
            );
            bad("buffers", format!("UDP buffers are limited to {max} bytes, so packets may be lost under load"), hint)
        }
        Ok(_) | Err(_) => good("buffers", "UDP buffers are large enough"),
    }
}

fn check_running(file: &TopologyFile, host: &HostSpec, found: std::io::Result<Option<Occupied>>) -> Finding {
    let check = "ports";
    let name = host.id;
    if let Some(ProcessSpec { id, addr, .. }) = host.processes.iter().find(|process| file.is_elsewhere(process)) {
        let hint = format!("compare `ip address` with {}", file.shown());
        return bad(check, format!("{addr} of {id} is not an address of this machine"), hint);
    }
    match found {
        Ok(Some(Occupied::Running(running))) if running.len() < host.processes.len() => {
            let missing = host.processes.iter().filter(|one| running.iter().all(|(id, _)| *id != one.id));
            let missing: Vec<String> = missing.map(|process| process.id.to_string()).collect();
            bad(check, format!("{name} is running without {}", missing.join(" and ")), SEE_LOG)
        }
        Ok(Some(Occupied::Running(_))) => good(check, format!("all processes of {name} are running")),
        Ok(Some(Occupied::InUse(id, addr))) => {
            bad(check, format!("another program uses {addr}, the address of {id}"), "find it with `ss -ltunp`")
        }
        Ok(None | Some(Occupied::Elsewhere(..))) => {
            let hint = file.start_failure().unwrap_or_else(|| format!("run `{}`", file.start_command(&[name])));
            bad(check, format!("no process of {name} is running"), hint)
        }
        Err(error) => bad(
            check,
            format!("cannot list the running processes: {error}"),
            "run this command as the user that runs the processes",
        ),
    }
}

/// The processes of a host that a signal has paused, with their pids. Their ports stay open.
fn paused(file: &TopologyFile, host: &HostSpec) -> BTreeMap<ProcessId, u32> {
    let nodes = LocalNode::all(&file.topology, &file.base()).unwrap_or_default();
    let nodes = nodes.iter().filter(|node| host.processes.iter().any(|process| process.id == node.id));
    nodes.filter_map(|node| Some((node.id, node.stopped()?))).collect()
}

fn check_paused(host: &HostSpec, paused: &BTreeMap<ProcessId, u32>) -> Option<Finding> {
    let (ids, pids): (Vec<_>, Vec<_>) = paused.iter().map(|(id, pid)| (id.to_string(), pid.to_string())).unzip();
    let message = format!("a signal has paused {} of {}", ids.join(", "), host.id);
    (!paused.is_empty()).then(|| bad("ports", message, format!("run `kill -CONT {}`", pids.join(" "))))
}

/// Where this machine reaches a listener. Both wildcards accept IPv4, and IPv6 may be turned off.
fn reachable(addr: SocketAddr) -> SocketAddr {
    if addr.ip().is_unspecified() { (Ipv4Addr::LOCALHOST, addr.port()).into() } else { addr }
}

/// Connects to each gateway, because a process keeps running when it cannot serve HTTP.
fn check_gateways(host: &HostSpec, paused: &BTreeMap<ProcessId, u32>) -> Vec<Finding> {
    let running = host.processes.iter().filter(|process| !paused.contains_key(&process.id));
    let gateways = running.filter_map(|process| Some((process.id, process.http?)));
    let probe = |id, addr| match TcpStream::connect_timeout(&reachable(addr), CONNECT_TIMEOUT) {
        Ok(_) => good("web", format!("gateway {id} is listening on {addr}")),
        Err(error) => bad("web", format!("gateway {id} is not listening on {addr} ({error})"), SEE_LOG),
    };
    gateways.map(|(id, addr)| Finding { gateway: Some(GatewayEvidence::Probe(id)), ..probe(id, addr) }).collect()
}
