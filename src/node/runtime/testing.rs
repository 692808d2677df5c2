//! The network tasks of two processes, for tests that take the part of the driver.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use tempfile::TempDir;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::event::Event;
use super::network::inbound;
use super::network::shared::Shared;
use gaggle_base::id::ProcessId;
use gaggle_base::limits;
use gaggle_base::topology::Topology;
use gaggle_engine::wire::Versions;
use gaggle_engine::wire::peer::PeerHello;
use gaggle_net::tasks::Tracker;
use gaggle_net::{Identity, Keyring, NodeEndpoint, certs};

/// Longer than any step of a test takes.
pub(super) const PATIENCE: Duration = Duration::from_secs(20);

/// Awaits something that must happen soon.
pub(super) async fn soon<F: Future>(future: F) -> F::Output {
    timeout(PATIENCE, future).await.expect("it did not happen in time")
}

/// The network tasks of a process, and what they send to the driver.
pub(super) struct End {
    pub(super) shared: Arc<Shared>,
    pub(super) events: mpsc::Receiver<Event>,
    pub(super) client_events: mpsc::Receiver<Event>,
    pub(super) certs: Arc<TempDir>,
}

impl Drop for End {
    fn drop(&mut self) {
        self.shared.cancel.cancel();
    }
}

/// W1 and W2, two processes of one host that know each other's keys and accept connections.
pub(super) fn pair() -> [End; 2] {
    let names: [ProcessId; 2] = ["W1", "W2"].map(|name| name.parse().unwrap());
    let here = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    let endpoints = names.map(|_| NodeEndpoint::bind(here, Identity::generate().unwrap()).unwrap());
    let folder = Arc::new(TempDir::new().unwrap());
    let mut text = "cluster = \"test\"\n[[host]]\nname = \"a\"\n".to_owned();
    for (name, endpoint) in names.iter().zip(&endpoints) {
        certs::publish(folder.path(), *name, &endpoint.public_key()).unwrap();
        let addr = endpoint.local_addr().unwrap();
        text += &format!("[[host.process]]\nid = \"{name}\"\nrole = \"worker\"\naddr = \"{addr}\"\n");
    }
    let topology = Topology::parse(&text, "t.toml").unwrap();
    let mut ends = names.into_iter().zip(endpoints).map(|(me, endpoint)| end(me, endpoint, &topology, &folder));
    std::array::from_fn(|_| ends.next().unwrap())
}

fn end(me: ProcessId, endpoint: NodeEndpoint, topology: &Topology, folder: &Arc<TempDir>) -> End {
    let (events, heard) = mpsc::channel(limits::INPUTS_WAITING_MAX);
    let (client_events, client_inbox) = mpsc::channel(limits::INPUTS_WAITING_MAX);
    let cluster = topology.cluster.clone();
    let shared = Arc::new(Shared {
        endpoint,
        topology: topology.clone(),
        me,
        host: "a".parse().unwrap(),
        hello: PeerHello { versions: Versions::OURS, cluster, boot_id: 1 },
        events,
        client_events,
        tasks: Tracker::new(),
        cancel: CancellationToken::new(),
        keyring: watch::Sender::new(Keyring::load(folder.path()).unwrap()),
        numbers: AtomicU64::new(1),
        files: None,
    });
    shared.tasks.spawn(Arc::clone(&shared).watch_keys());
    shared.tasks.spawn(inbound::accept_all(Arc::clone(&shared)));
    End { shared, events: heard, client_events: client_inbox, certs: Arc::clone(folder) }
}
