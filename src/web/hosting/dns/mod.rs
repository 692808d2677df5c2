//! An authoritative DNS server for the cluster's own name, in every gateway.
//!
//! The name resolves to the gateways that this host knows to be ready. A host that is cut off therefore lists only
//! itself, which suits the resolvers that can still reach it. The server never recurses.

mod responder;
mod sockets;
#[cfg(test)]
mod testing;
mod zone;

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Mutex;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use gaggle_base::id::ProcessId;
use gaggle_base::topology::{ProcessSpec, Settings, Topology};
use gaggle_client::{Alarm, ClusterHealth, GatewayStatus, LocalStatus};
use responder::Responder;
use sockets::{Sockets, lock};
use zone::{Candidate, Readiness, Zone};

/// The pause between reads of the gateways' readiness.
const REFRESH_PAUSE: Duration = Duration::from_millis(250);
/// For this long after its start, a server that knows no gateway lists its own. All gateways restart when hosts change, and
/// resolvers would cache the failure for longer than the restart takes.
const START_GRACE: Duration = Duration::from_secs(10);
/// The pause between attempts to bind the port.
const BIND_PAUSE: Duration = Duration::from_secs(1);

/// The NS and glue records that delegate the name to the cluster, in zone file syntax. Empty without `[dns]`.
pub fn delegation(topology: &Topology, settings: &Settings) -> Vec<String> {
    zone_of(topology, settings).map(|zone| zone.delegation()).unwrap_or_default()
}

/// Runs the server of process `id` until the future is dropped. Returns at once without `[dns]`.
pub(crate) async fn run(topology: Topology, settings: Settings, id: ProcessId) {
    let (Some(dns), Some(me)) = (&settings.dns, topology.process(id)) else { return };
    let Some(zone) = zone_of(&topology, &settings) else {
        let alarm = Alarm::new("dns_name", "the name in `url` cannot be a DNS zone", "choose a shorter, ASCII name");
        return LocalStatus::get().set_alarms("dns", vec![alarm]);
    };
    let sockets = loop {
        match bind(me, &settings, dns.port) {
            Ok(sockets) => break sockets,
            Err(error) => LocalStatus::get().set_alarms("dns", vec![bind_alarm(id, dns.port, &error)]),
        }
        sleep(BIND_PAUSE).await;
    };
    LocalStatus::get().set_alarms("dns", Vec::new());
    let responder = Mutex::new(Responder::new(zone));
    lock(&responder).gateways.extend(public_ip(me, &settings));
    let started = Instant::now();
    let refresh = async {
        loop {
            LocalStatus::get().set_ipv6(own_ipv6(me, &settings));
            let health = LocalStatus::get().cluster().await.unwrap_or_default();
            let mut listed = zone::listed(candidates(&health, &topology, &settings));
            if listed.is_empty() && started.elapsed() < START_GRACE {
                listed.extend(public_ip(me, &settings));
            }
            lock(&responder).gateways = listed;
            sleep(REFRESH_PAUSE).await;
        }
    };
    tokio::select! {
        () = refresh => {}
        () = sockets.serve(&responder) => {}
    }
}

fn zone_of(topology: &Topology, settings: &Settings) -> Option<Zone> {
    let gateways = topology.processes().filter(|process| process.http.is_some());
    let hosts = gateways.filter_map(|process| Some((process.host, public_ip(process, settings)?)));
    Zone::new(topology.web.host()?, settings.dns.as_ref()?.ttl, hosts)
}

/// None while the process's host name does not resolve.
fn public_ip(process: &ProcessSpec, settings: &Settings) -> Option<IpAddr> {
    Some(settings.public_ip(process)).filter(|address| !address.is_unspecified())
}

/// A global IPv6 address of this machine, if the gateway accepts clients there and is not listed with one already.
fn own_ipv6(me: &ProcessSpec, settings: &Settings) -> Option<Ipv6Addr> {
    let public = settings.public_ip(me);
    if !settings.has_ipv6 || me.http?.ip() != Ipv6Addr::UNSPECIFIED || public.is_ipv6() {
        return None;
    }
    let all = if_addrs::get_if_addrs().ok()?;
    // Another interface may be a tunnel or a bridge for containers.
    let uplink = [public, me.addr.ip()].into_iter().find_map(|ip| all.iter().find(|one| one.ip() == ip));
    let near = all.iter().filter(|one| uplink.is_none_or(|uplink| uplink.index == one.index));
    let global = near.map(if_addrs::Interface::ip).filter(|ip| Some(*ip) != settings.floating_address);
    global
        .filter_map(|ip| if let IpAddr::V6(ip) = ip { Some(ip) } else { None })
        .filter(|ip| ip.octets()[0] >> 5 == 1)
        .min()
}

/// Every gateway that may be listed, once for each of its addresses.
fn candidates(health: &ClusterHealth, topology: &Topology, settings: &Settings) -> Vec<Candidate> {
    let mut all = Vec::new();
    for gateway in &health.gateways {
        let Some(first) = candidate(gateway, topology, settings) else { continue };
        let reports = health.processes.iter().filter(|report| report.process == gateway.process);
        all.push(first);
        all.extend(reports.filter_map(|report| Some(Candidate { address: report.ipv6?.into(), ..first })));
    }
    all
}

fn candidate(gateway: &GatewayStatus, topology: &Topology, settings: &Settings) -> Option<Candidate> {
    let readiness = if gateway.is_ready() {
        Readiness::Ready
    } else if gateway.is_listening && settings.acme.is_some() {
        Readiness::Listening
    } else {
        return None;
    };
    let address = public_ip(topology.process(gateway.process)?, settings)?;
    Some(Candidate { readiness, load: gateway.connections, address })
}

/// Binds the public address, or behind NAT the process's own. The wildcard would collide with a local stub resolver.
fn bind(me: &ProcessSpec, settings: &Settings, port: u16) -> io::Result<Sockets> {
    match Sockets::bind(SocketAddr::new(settings.public_ip(me), port)) {
        Err(error) if error.kind() == ErrorKind::AddrNotAvailable => {
            Sockets::bind(SocketAddr::new(settings.listen(me).ip(), port))
        }
        bound => bound,
    }
}

fn bind_alarm(id: ProcessId, port: u16, error: &io::Error) -> Alarm {
    let next_step = if error.kind() == ErrorKind::PermissionDenied {
        "give the process CAP_NET_BIND_SERVICE, as the packaged unit does"
    } else {
        "stop the program that uses the port, or correct the process's `listen` address"
    };
    Alarm::new("dns_bind", format!("{id} cannot serve DNS on port {port}: {error}"), next_step)
}
