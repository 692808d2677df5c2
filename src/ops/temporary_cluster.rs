//! A temporary cluster, for `drill`, `bench` and the demo: a copy of a topology in a folder of its own, on free
//! ports of 127.0.0.1.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Write as _;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;
use tokio::sync::mpsc;

use crate::clock::now;
use crate::error::{Cause, Error};
use crate::reporter::Reporter;
use crate::topology_file::TopologyFile;
use gaggle_base::id::ProcessId;
use gaggle_base::topology::Topology;
use gaggle_client::{Client, ClientOptions, ClusterStatus, HostStatus, Life, Standby};
use gaggle_node::demo::DemoFolder;
use gaggle_node::runtime::supervise::{ChildEvent, Supervisor, UpOptions};

/// Below the kernel's ephemeral range, so that no client takes the port of a process that was just killed.
const PORTS: std::ops::Range<u16> = 20_000..30_000;
/// How long the cluster may take to become healthy. A process that has died several times restarts after 5 s.
const HEALTHY_TIMEOUT: Duration = Duration::from_secs(60);
/// How often the status is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long one status query may take.
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

/// Starts a copy of `model`, waits until it is healthy, runs `work` on it, and stops it.
///
/// `interrupt` cancels the work. It must already be listening, so that no signal can leave a process behind. The cluster's
/// folder is kept for inspection if the work fails or `is_good` rejects its result.
pub async fn run<T, E: From<Error>>(
    model: &Topology,
    interrupt: impl Future<Output = ()>,
    reporter: &dyn Reporter,
    work: impl AsyncFnOnce(&mut Cluster) -> Result<T, E>,
    is_good: impl FnOnce(&T) -> bool,
) -> Result<T, E> {
    let mut cluster = Cluster::start(model, Purpose::Measurement)?;
    let working = async {
        cluster.wait_healthy().await?;
        work(&mut cluster).await
    };
    let finished = tokio::select! {
        result = working => Some(result),
        () = interrupt => None,
    };
    let folder = cluster.stop().await;
    let result = finished.ok_or_else(|| Error::new(Cause::Interrupted, "interrupted"))?;
    if !result.as_ref().is_ok_and(is_good) {
        let message = format!("the temporary cluster's data and log are kept in {}", folder.keep().display());
        reporter.notice("cluster-kept", &message);
    }
    result
}

/// What a temporary cluster is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// It has no gateways.
    Measurement,
    /// It has the model's gateways, and a [`DemoFolder`].
    Demo,
}

/// A running temporary cluster.
pub struct Cluster {
    supervisor: Supervisor,
    events: mpsc::Receiver<ChildEvent>,
    /// The processes that are ready, with their pids.
    ready: BTreeMap<ProcessId, u32>,
    started: BTreeMap<ProcessId, u32>,
    file: TopologyFile,
    folder: TempDir,
    log: std::fs::File,
    /// The connection for status queries.
    client: Option<Client>,
    /// TCP listeners that reserve the UDP ports of the same numbers against other temporary clusters.
    _ports: Vec<TcpListener>,
    /// UDP sockets that reserve the TCP ports of gateways in the same way.
    _gateway_ports: Vec<UdpSocket>,
}

impl Cluster {
    /// Starts the processes without waiting for them.
    pub(super) fn start(model: &Topology, purpose: Purpose) -> Result<Self, Error> {
        let failed = |error: std::io::Error| Error::failed(format!("cannot start a temporary cluster: {error}"));
        let folder = tempfile::Builder::new()
            .prefix("gaggle-temporary-")
            .permissions(PermissionsExt::from_mode(0o700))
            .tempdir()
            .map_err(failed)?;
        let (ports, addrs) = free_ports(model.processes().count())?;
        let mut gateway_ports = Vec::new();
        let mut gateways = Vec::new();
        if purpose == Purpose::Demo {
            DemoFolder::create(folder.path()).map_err(failed)?;
            let (_reserved, addrs) = free_ports(model.processes().filter(|process| process.http.is_some()).count())?;
            gateway_ports = addrs.iter().map(UdpSocket::bind).collect::<Result<_, _>>().map_err(failed)?;
            gateways = addrs;
        }
        let path = folder.path().join("topology.toml");
        std::fs::write(&path, topology_text(model, purpose, &addrs, &gateways)).map_err(failed)?;
        let log = std::fs::File::create(folder.path().join("processes.log")).map_err(failed)?;
        let file = TopologyFile::read(&path)?;
        let topology = file.topology.clone();
        let options = UpOptions { topology_path: path, topology, hosts: Vec::new(), log: None };
        let (supervisor, events) = Supervisor::start(options).map_err(failed)?;
        let ready = BTreeMap::new();
        let started = BTreeMap::new();
        Ok(Self {
            supervisor,
            events,
            ready,
            started,
            file,
            folder,
            log,
            client: None,
            _ports: ports,
            _gateway_ports: gateway_ports,
        })
    }

    /// The cluster's topology file.
    pub fn file(&self) -> &TopologyFile {
        &self.file
    }

    /// Options for a client of this cluster, without an identity.
    pub(super) fn client_options(&self) -> Result<ClientOptions, Error> {
        Ok(ClientOptions::from_topology(&self.file.path)?.standby(Standby::Next))
    }

    /// Waits until the status shows no alarm and every process as up.
    pub(super) async fn wait_healthy(&mut self) -> Result<ClusterStatus, Error> {
        self.wait(|_| true).await
    }

    /// Waits until the cluster is healthy and some host reports clients.
    pub(super) async fn wait_busy(&mut self) -> Result<ClusterStatus, Error> {
        self.wait(|status| status.hosts.iter().any(|host| host.sessions > 0)).await
    }

    async fn wait(&mut self, condition: impl Fn(&ClusterStatus) -> bool) -> Result<ClusterStatus, Error> {
        let deadline = now() + HEALTHY_TIMEOUT;
        loop {
            self.take_events()?;
            let status = if self.ready.len() == self.file.topology.processes().count() {
                tokio::time::timeout(STATUS_TIMEOUT, self.status()).await.ok().flatten()
            } else {
                None
            };
            if let Some(status) = status.as_ref().filter(|status| self.is_healthy(status) && condition(status)) {
                return Ok(status.clone());
            }
            if now() > deadline {
                let why = status.map_or_else(|| "no process responds".to_owned(), |status| status.alarms.join(", "));
                let message = format!("the cluster is not healthy after {} s: {why}", HEALTHY_TIMEOUT.as_secs());
                return Err(Error::new(Cause::Degraded, message));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Queries the status as an operator. The connection is reused until a query fails.
    async fn status(&mut self) -> Option<ClusterStatus> {
        let client = match self.client.take() {
            Some(client) => client,
            None => {
                let (_, identity) = self.file.identities().into_iter().next()?;
                Client::connect(self.client_options().ok()?.identity(identity)).await.ok()?
            }
        };
        let status = client.status().await.ok()?;
        self.client = Some(client);
        Some(status)
    }

    fn is_healthy(&self, status: &ClusterStatus) -> bool {
        status.alarms.is_empty() && status.hosts.iter().all(|host| self.is_running(host))
    }

    /// Whether a host has all its processes and duties. Compares the pids, so that a status from before a fault does not count.
    pub(super) fn is_running(&self, host: &HostStatus) -> bool {
        host.serving.is_some()
            && host.relaying.is_some()
            && host.processes.iter().all(|one| one.life == Life::Up && self.ready.get(&one.id) == Some(&one.pid))
    }

    /// Handles and logs the supervisor's pending events.
    pub(super) fn take_events(&mut self) -> Result<(), Error> {
        while let Ok(event) = self.events.try_recv() {
            let line = match event {
                ChildEvent::Started { id, pid } => {
                    self.started.insert(id, pid);
                    format!("{id} started as pid {pid}")
                }
                ChildEvent::Ready { id } => {
                    self.ready.extend(self.started.get(&id).map(|pid| (id, *pid)));
                    format!("{id} is ready")
                }
                ChildEvent::Died { id, how } => {
                    self.ready.remove(&id);
                    format!("{id} exited: {how}")
                }
                ChildEvent::Restarting { id, after } => format!("{id} restarts in {} ms", after.as_millis()),
                ChildEvent::Line { id, text } => format!("{id} | {text}"),
                ChildEvent::Failed { id, message, .. } => {
                    let why = message.lines().last().unwrap_or_default();
                    return Err(Error::failed(format!("{id} cannot start: {why}")));
                }
            };
            // The log is only a debugging aid, so a failed write is ignored.
            let _ = writeln!(self.log, "{line}");
        }
        Ok(())
    }

    pub(super) fn supervisor(&self) -> &Supervisor {
        &self.supervisor
    }

    /// Sends a signal to some processes.
    pub(super) async fn signal(&mut self, ids: &[ProcessId], signal: Signal) -> Result<(), Error> {
        if signal == Signal::KILL {
            self.ready.retain(|id, _| !ids.contains(id));
        }
        let sent = self.supervisor.signal(ids.to_vec(), signal).await;
        sent.map_err(|error| Error::failed(format!("cannot send a signal: {error}")))
    }

    /// Stops every process and waits for it to exit. Returns the folder with their data and log.
    pub(super) async fn stop(mut self) -> TempDir {
        self.supervisor.stop().await;
        while let Ok(event) = self.events.try_recv() {
            let _ = writeln!(self.log, "{event:?}");
        }
        self.folder
    }
}

/// Finds free ports. Returns the listeners that reserve them, and their addresses.
fn free_ports(count: usize) -> Result<(Vec<TcpListener>, Vec<SocketAddr>), Error> {
    let mut reserved = Vec::new();
    let mut addrs = Vec::new();
    for port in PORTS {
        if addrs.len() == count {
            return Ok((reserved, addrs));
        }
        let addr = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        if let Ok(listener) = TcpListener::bind(addr)
            && UdpSocket::bind(addr).is_ok()
        {
            reserved.push(listener);
            addrs.push(addr);
        }
    }
    Err(Error::failed("there are not enough free ports on 127.0.0.1")
        .hint("stop the programs that use ports 20000 to 29999"))
}

/// A topology with the model's hosts and processes at other addresses. Its cluster name matches no user's profile.
fn topology_text(model: &Topology, purpose: Purpose, addrs: &[SocketAddr], gateways: &[SocketAddr]) -> String {
    let name = if purpose == Purpose::Demo { DemoFolder::CLUSTER } else { "temporary" };
    let mut text = format!("cluster = \"{name}\"\ndata = \"data\"\ncerts = \"certs\"\nack = \"{}\"\n", model.ack);
    // A few accounts generate all the load, so their quota is raised.
    text += "[people]\nmegabytes_per_day = 1_000_000\n";
    if purpose == Purpose::Demo {
        text += "[alerts]\nafter = \"10s\"\n";
    }
    let mut addrs = addrs.iter();
    let mut gateways = gateways.iter();
    for host in &model.hosts {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "[[host]]\nname = \"{}\"", host.id);
        for (process, addr) in host.processes.iter().zip(&mut addrs) {
            let id = process.id;
            let role = process.role;
            let _ = writeln!(text, "[[host.process]]\nid = \"{id}\"\nrole = \"{role}\"\naddr = \"{addr}\"");
            text.extend(process.http.and_then(|_| gateways.next()).map(|addr| format!("http = \"{addr}\"\n")));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_copy_has_the_same_processes_on_ports_that_no_other_cluster_takes() {
        let model = Topology::parse(include_str!("../../topology/lenss.toml"), "lenss.toml").unwrap();
        let (_reserved, addrs) = free_ports(10).unwrap();
        let (_others, other_addrs) = free_ports(10).unwrap();
        assert!(addrs.iter().all(|addr| !other_addrs.contains(addr)));
        let copy = Topology::parse(&topology_text(&model, Purpose::Measurement, &addrs, &[]), "topology.toml").unwrap();
        assert_eq!(copy.processes().map(|process| process.addr).collect::<Vec<_>>(), addrs);
        let processes = |topology: &Topology| {
            let rows = topology.processes().map(|process| (process.host, process.id, process.role));
            rows.collect::<Vec<_>>()
        };
        assert_eq!((processes(&copy), copy.ack), (processes(&model), model.ack));
    }
}
