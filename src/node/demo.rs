//! The files through which `gaggle up --demo` and its processes communicate.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;

use gaggle_base::id::HostId;
use gaggle_base::topology::Topology;

/// How often a process looks for cut links.
const POLL: Duration = Duration::from_millis(100);

/// A folder beside the topology file, which only the demo's temporary cluster has.
#[derive(Debug, Clone)]
pub struct DemoFolder(PathBuf);

impl DemoFolder {
    /// The name of the demo's cluster.
    pub const CLUSTER: &str = "demo";
    const NAME: &str = "demo-controls";

    /// Creates it in `base`, the folder of the topology file.
    pub fn create(base: &Path) -> std::io::Result<Self> {
        std::fs::create_dir(base.join(Self::NAME)).map(|()| Self(base.join(Self::NAME)))
    }

    /// The folder, if this is a demo that no other machine can reach.
    pub fn find(topology: &Topology, base: &Path) -> Option<Self> {
        let mut addrs = topology.processes().flat_map(|process| process.http.into_iter().chain([process.addr]));
        let is_local = addrs.all(|addr| addr.ip().is_loopback()) && topology.web.url.is_none();
        let path = base.join(Self::NAME);
        (topology.cluster == Self::CLUSTER && is_local && path.is_dir()).then_some(Self(path))
    }

    /// The Unix socket of the demo. A connection carries one JSON request, up to its end, and one JSON response.
    pub fn socket(&self) -> PathBuf {
        self.0.join("socket")
    }

    /// The file that exists while the link between two hosts is cut.
    pub fn cut(&self, one: HostId, other: HostId) -> PathBuf {
        self.0.join(format!("cut {} {}", one.min(other), one.max(other)))
    }

    /// The addresses that a host must not reach, which a new task in `tasks` keeps current.
    pub(crate) fn watch_cuts(
        self,
        topology: Topology,
        host: HostId,
        tasks: &mut JoinSet<()>,
    ) -> watch::Receiver<BTreeSet<SocketAddr>> {
        let read = move || -> BTreeSet<SocketAddr> {
            let cut = topology.hosts.iter().filter(|other| self.cut(host, other.id).exists());
            cut.flat_map(|other| &other.processes).map(|process| process.addr).collect()
        };
        let (sender, receiver) = watch::channel(read());
        tasks.spawn(async move {
            while sender.send(read()).is_ok() {
                tokio::time::sleep(POLL).await;
            }
        });
        receiver
    }
}
