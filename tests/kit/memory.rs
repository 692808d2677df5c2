//! The real engine on a store in memory, with a clock that a test can advance.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use gaggle_base::id::ProcessId;
use gaggle_base::time::{Wall, micros};
use gaggle_base::topology;
use gaggle_client::MemoryBackend;
use gaggle_net::{Identity, Keyring, NodeEndpoint, certs};
use gaggle_node::files::Files;
use gaggle_node::runtime::NodeOptions;
use gaggle_node::runtime::embedded::{GatewayResources, Resources, run_embedded_with};
use gaggle_node::store::MemoryStore;

/// A wall clock that runs with the machine's, and can skip ahead. Copies share the time.
#[derive(Debug, Clone, Copy)]
pub struct Clock(&'static AtomicU64);

impl Default for Clock {
    fn default() -> Self {
        Self(Box::leak(Box::default()))
    }
}

impl Clock {
    pub fn advance(self, span: Duration) {
        self.0.fetch_add(micros(span), Ordering::Relaxed);
    }
}

/// One process of a topology, which is alone on its host. Only its keys and media are on disk.
pub struct Engine {
    /// For its gateway. Other hosts and the command line connect over QUIC.
    pub backend: MemoryBackend,
    pub store: Arc<MemoryStore>,
    pub options: NodeOptions,
    pub identity: Identity,
    gateway: GatewayResources,
}

impl Engine {
    /// Creates its keys.
    pub fn new(file: &Path, id: ProcessId, clock: Clock) -> Self {
        let (topology, settings) = topology::load(file).unwrap();
        let base = file.parent().unwrap().to_owned();
        let keys = base.join(&topology.certs);
        let identity = Identity::load_or_make(&Keyring::private_key(&keys, id)).unwrap();
        certs::publish(&keys, id, &identity.public_key()).unwrap();
        std::fs::create_dir_all(base.join(&topology.data).join(topology.process(id).unwrap().host.to_string()))
            .unwrap();
        let (backend, connections) = MemoryBackend::new(id);
        let files = Files::new(&topology, &base, id, &settings).unwrap();
        let gateway = GatewayResources { connections, files, skipped_us: clock.0, virtual_start: None };
        Self { backend, store: Arc::default(), options: NodeOptions { topology, base, id }, identity, gateway }
    }

    /// Runs until it is dropped.
    pub async fn run(self) {
        let addr = self.options.topology.process(self.options.id).unwrap().addr;
        let endpoint = NodeEndpoint::bind(addr, self.identity.clone()).unwrap();
        self.run_at(endpoint, None).await;
    }

    /// [`Self::run`] at an endpoint with its identity. A paused runtime needs the date at which its time starts.
    pub async fn run_at(mut self, endpoint: NodeEndpoint, virtual_start: Option<Wall>) {
        self.gateway.virtual_start = virtual_start;
        let NodeOptions { topology, base, .. } = &self.options;
        let keyring = Keyring::load(&base.join(&topology.certs)).unwrap();
        let resources = Resources { endpoint, store: self.store, keyring };
        run_embedded_with(&self.options, resources, Some(self.gateway)).await.unwrap();
    }
}
