//! Starts a gateway: binds its address, connects to the cluster and assembles the router.

use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use axum_server::tls_rustls::RustlsConfig;

use crate::client::v2::Client;
use crate::client::{ClientError, ClientOptions, Identity, Keyring, ServerAddr, Standby};
use crate::id::ProcessId;
use crate::topology::Topology;
use crate::web::server::listener::{bind, limited};
use crate::web::server::middleware;
use crate::web::server::state::Gateway;
use crate::web::server::tls::Certificate;
use crate::web::{api, oauth, ui};

/// The pause between attempts to reach the cluster at startup.
const CONNECT_PAUSE: Duration = Duration::from_millis(100);
/// The pause between reads of the processes' public keys: while some are missing, and once all are known.
const KEYS_PAUSE: Duration = Duration::from_millis(500);
const KEYS_PAUSE_LATER: Duration = Duration::from_secs(5);

/// Selects the process whose gateway to run.
#[derive(Debug, Clone)]
pub struct DoorOptions {
    /// The cluster's topology.
    pub topology: Topology,
    /// The path of the topology file. Paths in the topology are relative to its folder.
    pub file: PathBuf,
    /// The process that runs the gateway.
    pub id: ProcessId,
}

/// Serves the web UI and the API at `addr`, and blocks until the process exits. Returns an error if the address or the
/// certificate cannot be used.
pub fn run(options: &DoorOptions, addr: SocketAddr) -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(serve(options, addr))
}

/// Checks that a restart would not take a running gateway down: fails if `addr` is in use and the certificate cannot be
/// loaded. A gateway that is already down does not block the restart of its process.
pub fn check(options: &DoorOptions, addr: SocketAddr) -> std::io::Result<()> {
    if !TcpListener::bind(addr).is_err_and(|error| error.kind() == ErrorKind::AddrInUse) {
        return Ok(());
    }
    options.certificate().map_or(Ok(()), |files| files.load().map(drop))
}

impl DoorOptions {
    /// The folder that paths in the topology are relative to.
    fn base(&self) -> &Path {
        self.file.parent().unwrap_or(Path::new(""))
    }

    fn certificate(&self) -> Option<Certificate> {
        Certificate::of(&self.topology.web, self.base())
    }
}

async fn serve(options: &DoorOptions, addr: SocketAddr) -> std::io::Result<()> {
    // Load the certificate before binding, so that early clients are refused instead of left waiting.
    let files = options.certificate();
    let tls = files.as_ref().map(Certificate::load).transpose()?.map(RustlsConfig::from_config);
    let listener = bind(addr)?;
    let (client, servers) = connect(options).await;
    let addr = listener.local_addr()?;
    tracing::info!(%addr, "gateway is listening");
    let all = options.topology.processes().count();
    let gateway = Arc::new(Gateway::new(client, options.topology.clone(), addr));
    let tasks = gateway.tasks.clone();
    tasks.spawn(watch_keys(gateway.client(), options.file.clone(), servers, all));
    let routes = api::routes().merge(oauth::routes()).merge(ui::routes());
    let service = middleware::wrap(routes, gateway).into_make_service_with_connect_info::<SocketAddr>();
    let Some((files, config)) = files.zip(tls) else {
        let server = axum_server::from_tcp(listener)?;
        return limited(server, &options.topology.web).serve(service).await;
    };
    tasks.spawn(files.reload_on_change(config.clone()));
    let server = axum_server::from_tcp_rustls(listener, config)?;
    limited(server, &options.topology.web).serve(service).await
}

/// Retries until the cluster is reachable, because it may start after its gateways.
async fn connect(options: &DoorOptions) -> (Client, Vec<ServerAddr>) {
    loop {
        match try_connect(options).await {
            Ok(connected) => return connected,
            Err(error) => tracing::debug!(%error, "gateway is waiting for the cluster"),
        }
        tokio::time::sleep(CONNECT_PAUSE).await;
    }
}

async fn try_connect(options: &DoorOptions) -> Result<(Client, Vec<ServerAddr>), ClientError> {
    let key = Keyring::private_key(&options.base().join(&options.topology.certs), options.id);
    // The process creates its key after it has bound its own address.
    let identity = Identity::load(&key).map_err(|error| ClientError::Invalid(error.to_string()))?;
    let servers = ClientOptions::from_topology(&options.file)?;
    let known = servers.servers().to_vec();
    // Prefer the primary on this host, so that reads do not cross the network.
    let own = options.topology.process(options.id).and_then(|me| options.topology.host(me.host));
    let near = own.filter(|host| host.has_workers()).map(|host| host.id);
    Ok((Client::connect(servers.identity(identity).near(near).standby(Standby::Next)).await?, known))
}

/// Passes new public keys to the client. At a cluster's first start, a gateway may come up before every process has a key.
async fn watch_keys(client: Client, file: PathBuf, mut servers: Vec<ServerAddr>, all: usize) {
    loop {
        tokio::time::sleep(if servers.len() < all { KEYS_PAUSE } else { KEYS_PAUSE_LATER }).await;
        if let Ok(now) = ClientOptions::from_topology(&file)
            && now.servers() != servers
        {
            servers = now.servers().to_vec();
            client.set_servers(servers.iter().copied()).await;
        }
    }
}
