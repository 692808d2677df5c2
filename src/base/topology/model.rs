//! The types of a validated topology, and queries on them.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::convert;
use crate::id::{HostId, ProcessId};

/// What a process is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Directs clients to hosts.
    Master,
    /// Serves clients as its host's primary.
    Worker,
    /// Relays its host's log to the other hosts.
    Connector,
}

/// How many hosts must have a write on disk before it is acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AckLevel {
    /// Only the host that accepted the write.
    Host,
    /// The host that accepted the write, and one other.
    #[default]
    Peer,
    /// Every host.
    All,
}

impl AckLevel {
    /// The number of hosts that must hold a write at this level, in a cluster of `hosts` hosts.
    pub fn copies(self, hosts: u32) -> u32 {
        match self {
            Self::Host => 1,
            Self::Peer => hosts.min(2),
            Self::All => hosts,
        }
    }
}

/// One process of the topology.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProcessSpec {
    /// Its id, unique in the cluster.
    pub id: ProcessId,
    /// The host that it belongs to.
    pub host: HostId,
    /// What it is for.
    pub role: Role,
    /// Its UDP address.
    pub addr: SocketAddr,
    /// Where it serves browsers and apps, if it does.
    pub http: Option<SocketAddr>,
    /// Where it serves metrics and health checks to Prometheus and others, if it does.
    pub metrics: Option<SocketAddr>,
}

/// One host of the topology.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostSpec {
    /// Its name, unique in the cluster.
    pub id: HostId,
    /// Its processes, in the order of the file; never empty.
    pub processes: Vec<ProcessSpec>,
}

impl HostSpec {
    /// A host without workers is only a replica, as long as other hosts serve.
    pub fn has_workers(&self) -> bool {
        self.processes.iter().any(|process| process.role == Role::Worker)
    }
}

/// A validated topology.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topology {
    /// The cluster's name.
    pub cluster: String,
    /// Its hosts, in the order of the file; never empty.
    pub hosts: Vec<HostSpec>,
    /// The data folder, relative to the file; one folder below it for each host.
    pub data: PathBuf,
    /// The folder of public identities, relative to the file.
    pub certs: PathBuf,
    /// The acknowledgement level of writes that ask for none.
    pub ack: AckLevel,
    /// Entries of each origin that a host always keeps in its log.
    pub log_entries_kept: u64,
    /// The most entries of each origin in a host's log. Above this the oldest are removed even if another host lacks
    /// them; that host then catches up by snapshot.
    pub log_entries_max: u64,
    /// Which posts are kept.
    pub posts: PostsKept,
    /// How browsers and apps reach the cluster.
    pub web: Web,
    /// Who may register. Unless the file sets it: everybody if only this machine can reach the cluster, and otherwise
    /// users with an invite.
    pub registration: Registration,
    /// The quotas of each account and address.
    pub budgets: Budgets,
    /// Who may read. The default is chosen in the same way.
    pub readers: Readers,
}

/// The quotas of each account and address, so that nobody fills the disks or crowds out others. Each host counts
/// separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budgets {
    /// The bytes that an account may store in a day.
    pub bytes_per_day: u64,
    /// Names that may be registered from one address in an hour.
    pub registrations_per_hour: u64,
}

impl Default for Budgets {
    /// Enough for about 100,000 posts, and for a class that signs up together from one address.
    fn default() -> Self {
        Self { bytes_per_day: 64_000_000, registrations_per_hour: 300 }
    }
}

/// How browsers and apps reach the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Web {
    /// The public URL of the site; `None` uses the address of the process that receives the request.
    pub url: Option<String>,
    /// The files with the certificate and its key, relative to the topology file; none: plain HTTP.
    pub tls: Option<(PathBuf, PathBuf)>,
    /// Whether the site is behind a proxy that reports each client's address.
    pub behind_proxy: bool,
    /// The contact address of the site's operators.
    pub contact: Option<String>,
}

impl Web {
    /// The DNS name or IP address in `url`, without the port. An IPv6 address keeps its brackets.
    pub fn host(&self) -> Option<&str> {
        let (_, authority) = self.url.as_ref()?.split_once("://")?;
        Some(authority.rsplit_once(':').filter(|_| !authority.ends_with(']')).map_or(authority, |(host, _)| host))
    }
}

/// Who may register.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Registration {
    /// Everybody.
    #[default]
    Open,
    /// Users with an invite.
    Invite,
    /// Nobody.
    Closed,
}

/// Who may read posts and names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub enum Readers {
    /// Everybody.
    #[default]
    Everybody,
    /// Registered users.
    People,
}

/// Which posts are kept: all by default. If both limits are set, both apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
pub struct PostsKept {
    /// Older posts are removed.
    pub max_age: Option<Duration>,
    /// If there are more posts than this, the oldest are removed.
    pub max_count: Option<u64>,
}

impl PostsKept {
    /// Whether it may remove posts that the other keeps.
    pub fn is_below(self, other: Self) -> bool {
        self.max_age.unwrap_or(Duration::MAX) < other.max_age.unwrap_or(Duration::MAX)
            || self.max_count.unwrap_or(u64::MAX) < other.max_count.unwrap_or(u64::MAX)
    }
}

impl std::fmt::Display for Role {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(match self {
            Self::Master => "master",
            Self::Worker => "worker",
            Self::Connector => "connector",
        })
    }
}

impl std::fmt::Display for AckLevel {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(match self {
            Self::Host => "host",
            Self::Peer => "peer",
            Self::All => "all",
        })
    }
}

impl Topology {
    /// A hash of what every host must agree on. Folders may differ between machines, and the order of hosts and
    /// processes has no meaning, so neither counts.
    pub fn hash(&self) -> u32 {
        let mut processes: Vec<_> =
            self.processes().map(|process| (process.host, process.id, process.role, process.addr)).collect();
        processes.sort_unstable();
        let Self { cluster, ack, log_entries_kept, log_entries_max, posts, registration, readers, .. } = self;
        let meaning = (cluster, ack, log_entries_kept, log_entries_max, posts, registration, readers, processes);
        let [a, b, c, d, ..] = *blake3::hash(&convert::encode(&meaning)).as_bytes();
        u32::from_le_bytes([a, b, c, d])
    }

    /// The host with this name.
    pub fn host(&self, id: HostId) -> Option<&HostSpec> {
        self.hosts.iter().find(|host| host.id == id)
    }

    /// The process with this id.
    pub fn process(&self, id: ProcessId) -> Option<&ProcessSpec> {
        self.processes().find(|process| process.id == id)
    }

    /// Whether this topology renames the host of a running process. The old host would disappear, and the new one would
    /// start empty. The process is matched by its id or its address, because ids often change with the name.
    pub fn renames(
        &self,
        host: HostId,
        (id, addr): (ProcessId, Option<SocketAddr>),
        runs: impl Fn(HostId) -> bool,
    ) -> bool {
        let is_it = |process: &ProcessSpec| process.id == id || Some(process.addr) == addr;
        self.host(host).is_none() && self.processes().any(|process| is_it(process) && !runs(process.host))
    }

    /// Every process, in the order of the file.
    pub fn processes(&self) -> impl Iterator<Item = &ProcessSpec> {
        self.hosts.iter().flat_map(|host| host.processes.iter())
    }

    /// Whether any process is a master. If not, any process may direct clients.
    pub fn has_masters(&self) -> bool {
        self.processes().any(|process| process.role == Role::Master)
    }
}
