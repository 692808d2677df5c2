//! `gaggle up --demo`: a temporary cluster in which [`bots`] post, and whose status page injects [`faults`].
//!
//! Gateways pass the page's requests to this process over a Unix socket. `tests/it/browser/demo.rs` tests it.

mod bots;
mod faults;
mod partition;

use std::time::Duration;

use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::error::Error;
use crate::temporary_cluster::{Cluster, Purpose};
use crate::topology_file::TopologyFile;
use bots::Bots;
use faults::Faults;
use gaggle_base::topology::Topology;
use gaggle_client::v2::{Client, Operation, Role};
use gaggle_client::{AckLevel, HostId, HostStatus, Identity};
use gaggle_node::demo::DemoFolder;

/// The name of the visitor's account, which is an admin.
pub const GUEST: &str = "guest";
/// How long its login code is valid.
const CODE_LIFETIME: Duration = Duration::from_secs(600);
/// The pause between reads of the status, which is the resolution of the time to recover.
const POLL: Duration = Duration::from_millis(100);
/// The limits of a request. Its gateway may be stopped while it sends it.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(500);
const REQUEST_BYTES_MAX: u64 = 64 << 10;

/// Runs a copy of `model` until `interrupt`, and then deletes it. Calls `on_ready` once [`GUEST`] can log in with `code`.
pub async fn run<E: From<Error>>(
    model: &Topology,
    code: &str,
    interrupt: impl Future<Output = ()>,
    on_ready: impl FnOnce(&TopologyFile) -> Result<(), E>,
) -> Result<(), E> {
    let mut cluster = Cluster::start(model, Purpose::Demo)?;
    let work = async {
        let demo = Demo::prepare(&mut cluster, code).await?;
        on_ready(cluster.file())?;
        demo.serve(&mut cluster).await.map_err(E::from)
    };
    let result = tokio::select! {
        result = work => result,
        () = interrupt => Ok(()),
    };
    drop(cluster.stop().await);
    result
}

struct Demo {
    listener: UnixListener,
    /// A client at each host. Behind a cut link, only the host itself knows its state.
    observers: Vec<(HostId, Client)>,
    faults: Faults,
}

impl Demo {
    async fn prepare(cluster: &mut Cluster, code: &str) -> Result<Self, Error> {
        let status = cluster.wait_healthy().await?;
        let file = cluster.file();
        let options = cluster.client_options()?;
        let found = DemoFolder::find(&file.topology, &file.base()).zip(file.identities().pop());
        let (folder, (_, identity)) = found.ok_or_else(|| Error::failed("the demo's folder has been removed"))?;
        let listener = UnixListener::bind(folder.socket()).map_err(|error| {
            Error::failed(format!("cannot create the demo's socket: {error}")).hint("set TMPDIR to a short path")
        })?;
        let operator = Client::connect(options.clone().identity(identity.clone())).await?;
        let mut observers = Vec::new();
        for host in &file.topology.hosts {
            observers.push((host.id, Client::connect(options.clone().identity(identity.clone()).via(host.id)).await?));
        }
        let bots = Bots::start(&options, &file.topology).await?;
        let partition = partition::Partition::prepare(&options, &file.topology).await?;
        let guest = Client::connect(options.identity(Identity::generate().map_err(Error::failed)?)).await?;
        guest.login(GUEST).ack(AckLevel::All).await?;
        for (name, _) in bots::TALKERS {
            guest.follow(name).await?;
        }
        let (event, grant) = Role::change(guest.profile(None).await?.user, Some(Role::Admin));
        operator.moderate(vec![event], vec![grant]).await?;
        let offer = Operation::offer_code(code, guest.time_in(CODE_LIFETIME)).map_err(Error::failed)?;
        guest.write(offer).ack(AckLevel::All).await?;
        guest.close().await;
        operator.close().await;
        Ok(Self { listener, observers, faults: Faults::new(folder, bots, partition, status.hosts) })
    }

    async fn serve(mut self, cluster: &mut Cluster) -> Result<(), Error> {
        let (sender, mut statuses) = mpsc::channel(1);
        let mut tasks = JoinSet::new();
        for (host, client) in self.observers.drain(..) {
            tasks.spawn(poll(host, client, sender.clone()));
        }
        loop {
            tokio::select! {
                Some(status) = statuses.recv() => self.faults.observe(cluster, status).await?,
                accepted = self.listener.accept() => self.respond(cluster, accepted.map_err(Error::failed)?.0).await,
            }
        }
    }

    /// Performs the request on a connection, if it is not `null`, and returns the state or the error.
    async fn respond(&mut self, cluster: &mut Cluster, stream: UnixStream) {
        let mut stream = stream.take(REQUEST_BYTES_MAX);
        let mut request = Vec::new();
        let Ok(Ok(_)) = timeout(REQUEST_TIMEOUT, stream.read_to_end(&mut request)).await else { return };
        let result = match serde_json::from_slice(&request) {
            Ok(Some(request)) => self.faults.perform(cluster, request).await,
            Ok(None) => Ok(()),
            Err(error) => Err(Error::invalid(error)),
        };
        let response = result.map_or_else(|error| json!({"error": error.message}), |()| self.faults.state());
        // The request may have killed its own gateway.
        let _ = timeout(REQUEST_TIMEOUT, stream.get_mut().write_all(response.to_string().as_bytes())).await;
    }
}

/// Reads a host's own status in a task of its own, because a fault can delay it.
async fn poll(host: HostId, client: Client, statuses: mpsc::Sender<HostStatus>) {
    loop {
        if let Ok(status) = client.status().await
            && let Some(own) = status.hosts.into_iter().find(|one| one.name == host)
            && statuses.send(own).await.is_err()
        {
            return;
        }
        sleep(POLL).await;
    }
}
