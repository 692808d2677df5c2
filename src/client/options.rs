//! The servers, identity and timeout of a client.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::backend::MemoryBackend;
use crate::error::ClientError;
use gaggle_base::id::{HostId, ProcessId, PublicKey, SessionToken};
use gaggle_base::topology::shared::Layers;
use gaggle_net::{ClientEndpoint, Identity, Keyring, effective_topology, nat};

/// How long a call waits for its response by default.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A process of the cluster: its address, and the key that it must prove.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ServerAddr {
    /// The process's id in the topology.
    pub id: ProcessId,
    /// Its UDP address. If the cluster reports a newer one, the client uses that.
    pub addr: SocketAddr,
    /// Its public key. A process that proves another key is not trusted.
    pub key: PublicKey,
}

/// Whether the client keeps a second, idle connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Standby {
    /// One connection for requests.
    #[default]
    None,
    /// A second connection to the process that would take over, opened once the first is stable. A
    /// failover then needs no handshake.
    Next,
}

/// The options of [`Client::connect`](crate::v2::Client::connect). Only the servers are required.
#[derive(Debug, Clone)]
pub struct ClientOptions {
    /// The processes to ask for an assignment, in order.
    pub servers: Vec<ServerAddr>,
    /// The user's key; `None` for an anonymous client.
    pub identity: Option<Identity>,
    /// The process to ask first.
    pub director: Option<ProcessId>,
    /// The host to use instead of the assigned one.
    pub via: Option<HostId>,
    pub(crate) near: Option<HostId>,
    /// What the session has already seen.
    pub token: SessionToken,
    /// How long a call may take.
    pub timeout: Duration,
    pub(crate) standby: Standby,
    /// A socket that is shared with other clients.
    pub endpoint: Option<ClientEndpoint>,
    /// The topology file that the servers come from.
    pub topology: Option<PathBuf>,
    /// A server that is reached without QUIC.
    pub backend: Option<MemoryBackend>,
}

impl ClientOptions {
    /// Connects to these servers, which are tried in this order. One live server is enough.
    pub fn new(servers: impl IntoIterator<Item = ServerAddr>) -> Self {
        Self {
            servers: servers.into_iter().collect(),
            identity: None,
            director: None,
            via: None,
            near: None,
            token: SessionToken::default(),
            timeout: TIMEOUT,
            standby: Standby::None,
            endpoint: None,
            topology: None,
            backend: None,
        }
    }

    /// Connects to the cluster of a topology file. The servers' public keys are read from the folder `certs` that the
    /// file names; the processes write them there when they first start. See also [`Self::topology`].
    pub fn from_topology(path: impl AsRef<Path>) -> Result<Self, ClientError> {
        let path = path.as_ref();
        let layers = Layers::read(path)
            .map_err(|error| ClientError::Invalid(format!("cannot read {}: {error}", path.display())))?;
        let (topology, settings) = effective_topology(&layers, &path.to_string_lossy())
            .map_err(|error| ClientError::Invalid(error.to_string()))?;
        let base = path.parent().unwrap_or(Path::new(""));
        nat::detect_host(&topology, &settings, base);
        let certs = base.join(&topology.certs);
        let keys = Keyring::load(&certs).map_err(|error| ClientError::Invalid(error.to_string()))?;
        // Masters direct clients, so they are asked first. The sort keeps the file's order among equals.
        let mut processes: Vec<_> = topology.processes().collect();
        processes.sort_by_key(|process| process.role);
        let servers: Vec<_> = processes
            .into_iter()
            .filter_map(|process| Some(ServerAddr { id: process.id, addr: process.addr, key: keys.key(process.id)? }))
            .collect();
        if servers.is_empty() {
            let why = format!("{} holds no public key of a process of {}", certs.display(), topology.cluster);
            return Err(ClientError::Invalid(why));
        }
        Ok(Self::new(servers).topology(path.to_owned()))
    }

    /// The servers that the client tries, in order.
    pub fn servers(&self) -> &[ServerAddr] {
        &self.servers
    }

    /// The user's key. Without one, only the cluster's status can be read.
    #[must_use]
    pub fn identity(mut self, identity: Identity) -> Self {
        self.identity = Some(identity);
        self
    }

    /// The [`token`](crate::Client::token) of this user's previous session.
    /// The new session then reads nothing older.
    #[must_use]
    pub fn token(mut self, token: SessionToken) -> Self {
        self.token = token;
        self
    }

    /// How long a call waits for its response, across failovers. The default is 30 seconds.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Uses this host only, instead of the one that the cluster assigns.
    #[must_use]
    pub fn via(mut self, host: impl Into<Option<HostId>>) -> Self {
        self.via = host.into();
        self
    }

    /// Uses this host whenever it is ready, instead of the one with the fewest clients. Others serve while it is not.
    /// The client returns to it at a moment without pending writes.
    #[must_use]
    pub fn near(mut self, host: impl Into<Option<HostId>>) -> Self {
        self.near = host.into();
        self
    }

    /// Whether to keep a second connection. By default there is none.
    #[must_use]
    pub fn standby(mut self, standby: Standby) -> Self {
        self.standby = standby;
        self
    }

    /// The [`director`](crate::Client::director) of an earlier client, which is asked first.
    #[must_use]
    pub fn director(mut self, director: impl Into<Option<ProcessId>>) -> Self {
        self.director = director.into();
        self
    }

    /// While no server responds, reads this file again, because keys and addresses may have changed.
    #[must_use]
    pub fn topology(mut self, file: impl Into<Option<PathBuf>>) -> Self {
        self.topology = file.into();
        self
    }

    /// A UDP socket that many clients of one program share. By default each client opens its own.
    #[must_use]
    pub fn endpoint(mut self, endpoint: ClientEndpoint) -> Self {
        self.endpoint = Some(endpoint);
        self
    }
}
