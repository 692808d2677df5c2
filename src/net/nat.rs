//! Reaches this machine's own processes directly when it is behind NAT.
//!
//! Many routers do not send a machine's packets for its public address back to it. Topologies, statuses and assignments
//! keep that address, because other machines need it, so it is translated only where a connection is opened. The table
//! describes the machine, so all endpoints of a program share it. Keys are pinned, so a wrong row cannot misdirect data.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::Path;
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::topology::{ProcessSpec, Settings, Topology};

/// How long only the local address is tried.
const LOCAL_HEAD_START: Duration = Duration::from_millis(100);

/// The translated processes of this machine.
static ROUTES: RwLock<BTreeMap<ProcessId, Route>> = RwLock::new(BTreeMap::new());

struct Route {
    advertised: SocketAddr,
    local: SocketAddr,
}

/// The address at which this machine reaches the process that advertises `addr`.
fn translate(addr: SocketAddr) -> SocketAddr {
    let routes = ROUTES.read().unwrap_or_else(PoisonError::into_inner);
    routes.values().find(|route| route.advertised == addr).map_or(addr, |route| route.local)
}

/// The addresses at which this machine may reach the process that advertises `addr`.
pub fn candidates(addr: SocketAddr) -> impl Iterator<Item = SocketAddr> {
    Some(translate(addr)).filter(|local| *local != addr).into_iter().chain([addr])
}

/// Connects to the process that advertises `addr`. A container that shares the host's volume but not its network reaches it
/// only there, so that address is tried too.
pub(crate) async fn dial<T, E, F: Future<Output = Result<T, E>>>(
    addr: SocketAddr,
    connect: impl Fn(SocketAddr) -> F,
) -> Result<T, E> {
    let local = translate(addr);
    let advertised = async {
        tokio::time::sleep(LOCAL_HEAD_START).await;
        connect(addr).await
    };
    tokio::select! {
        biased;
        result = connect(local) => result,
        Ok(connection) = advertised, if local != addr => Ok(connection),
    }
}

/// Records that a host runs on this machine.
pub fn add_host(topology: &Topology, settings: &Settings, host: HostId) {
    let Some(host) = topology.host(host) else { return };
    // Processes with addresses of their own may be in separate containers.
    let has_one_address = host.processes.windows(2).all(|pair| pair[0].addr.ip() == pair[1].addr.ip());
    let mut routes = ROUTES.write().unwrap_or_else(PoisonError::into_inner);
    for process in &host.processes {
        match route(process, settings.listen(process)).filter(|_| has_one_address) {
            Some(route) => routes.insert(process.id, route),
            None => routes.remove(&process.id),
        };
    }
}

/// Like [`add_host`], for a client that has read a topology file in the folder `base`.
pub fn detect_host(topology: &Topology, settings: &Settings, base: &Path) {
    if let Some(host) = local_host(topology, settings, base) {
        add_host(topology, settings, host);
    }
}

/// Remote users have a copy of the file, `this_host` included, but no data folder.
fn local_host(topology: &Topology, settings: &Settings, base: &Path) -> Option<HostId> {
    let data = base.join(&topology.data);
    let mut with_data = topology.hosts.iter().map(|host| host.id).filter(|host| data.join(host.to_string()).is_dir());
    settings.this_host.filter(|_| data.is_dir()).or_else(|| with_data.next().filter(|_| with_data.next().is_none()))
}

fn route(process: &ProcessSpec, listen: SocketAddr) -> Option<Route> {
    let advertised = process.addr;
    let loopback: IpAddr = if advertised.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() };
    let local = if listen.ip().is_unspecified() { SocketAddr::new(loopback, listen.port()) } else { listen };
    (listen != advertised && is_foreign(advertised.ip())).then_some(Route { advertised, local })
}

/// Whether an IP address belongs to another machine.
pub fn is_foreign(ip: IpAddr) -> bool {
    UdpSocket::bind((ip, 0)).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_the_host_whose_data_is_here_is_translated() {
        let hosts = "cluster = 'c'\ndata = 'data'\nhost = [
            { name = 'a', process = [{ id = 'A', role = 'worker', addr = '203.0.113.1:1', listen = '0.0.0.0:7' }] },
            { name = 'b', process = [{ id = 'B', role = 'worker', addr = '203.0.113.2:1', listen = '10.0.0.2:1' }] }]";
        let folder = tempfile::tempdir().unwrap();
        let translated = |this_host: &str| {
            let (topology, settings) = Topology::parse_with_settings(&format!("{this_host}\n{hosts}"), "").unwrap();
            ROUTES.write().unwrap().clear();
            detect_host(&topology, &settings, folder.path());
            Vec::from_iter(topology.processes().map(|process| translate(process.addr).to_string()))
        };
        assert_eq!(translated("this_host = 'a'"), ["203.0.113.1:1", "203.0.113.2:1"], "a remote user's copy");
        std::fs::create_dir_all(folder.path().join("data/a")).unwrap();
        assert_eq!(translated(""), ["127.0.0.1:7", "203.0.113.2:1"]);
        std::fs::create_dir_all(folder.path().join("data/b")).unwrap();
        assert_eq!(translated(""), ["203.0.113.1:1", "203.0.113.2:1"], "containers that share a volume");
        assert_eq!(translated("this_host = 'b'"), ["203.0.113.1:1", "10.0.0.2:1"]);
        for reachable in ["10.0.0.2:1", "203.0.113.2:1"] {
            let connect = |to: SocketAddr| async move {
                if to.to_string() == reachable { Ok::<_, ()>(to.to_string()) } else { std::future::pending().await }
            };
            assert_eq!(dial("203.0.113.2:1".parse().unwrap(), connect).await.unwrap(), reachable);
        }
    }
}
