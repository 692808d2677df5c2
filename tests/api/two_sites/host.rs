//! A host with its engine and its gateway, on a paused runtime that runs only when it is stepped.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes, to_bytes};
use axum::http::{Request, Response, header};
use quinn::AsyncUdpSocket;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{oneshot, watch};
use tokio::task::LocalSet;
use tokio::time::{Instant, sleep_until};

use gaggle_base::time::Wall;
use gaggle_base::topology;
use gaggle_client::{ClientOptions, LocalStatus};
use gaggle_net::{ClientEndpoint, NodeEndpoint, severable};
use gaggle_testkit::memory::{Clock, Engine};
use gaggle_web::{EmbeddedGateway, GatewayOptions, SimulatedNetwork};

pub(super) const DOMAINS: [&str; 2] = ["a.example", "b.example"];
const ANY_PORT: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 0);

pub(super) struct Host {
    pub(super) name: String,
    pub(super) site: usize,
    pub(super) gateway: EmbeddedGateway,
    /// The hosts that its datagrams do not reach.
    pub(super) cut: watch::Sender<BTreeSet<SocketAddr>>,
    socket: Arc<dyn AsyncUdpSocket>,
    /// Reserves the address that the topology has for its gateway. Requests go straight to the router.
    http: TcpListener,
    /// What its gateway starts with.
    setup: Option<(GatewayOptions, ClientOptions)>,
    status: &'static LocalStatus,
    start: Instant,
    tasks: LocalSet,
    runtime: Runtime,
}

/// Starts the engines of one site, whose files are in a folder.
pub(super) fn start_engines(hosts: &mut [Host], folder: &Path, clock: Clock, date: Wall) {
    let mut text = format!("cluster = 'lenss'\n{}[federation]\nenabled = true\n", crate::site::OPEN);
    writeln!(text, "[web]\nurl = 'https://{}'\nbehind_proxy = true", DOMAINS[hosts[0].site]).unwrap();
    for (number, host) in (1..).zip(&*hosts) {
        let addr = host.addr();
        let http = host.http.local_addr().unwrap();
        let process = format!("id = 'W{number}', role = 'worker', addr = '{addr}', http = '{http}'");
        writeln!(text, "[[host]]\nname = '{}'\nprocess = [{{ {process} }}]", host.name).unwrap();
    }
    let file = folder.join("topology.toml");
    std::fs::write(&file, &text).unwrap();
    let (topology, _) = topology::load(&file).unwrap_or_else(|| panic!("invalid topology: {text}"));
    let engines = Vec::from_iter(topology.processes().map(|process| Engine::new(&file, process.id, clock)));
    hosts.iter_mut().zip(engines).for_each(|(host, engine)| host.start_engine(engine, file.clone(), date));
}

impl Host {
    pub(super) fn new(site: usize, number: usize, network: SimulatedNetwork) -> Self {
        let runtime = Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        let cut = watch::Sender::new(BTreeSet::new());
        let bind = || gaggle_net::bind(ANY_PORT.into()).unwrap();
        // A partition also separates a gateway from the other hosts' primaries.
        let endpoint = runtime.block_on(async { ClientEndpoint::over(severable(bind(), cut.subscribe())).unwrap() });
        let (socket, start) = runtime.block_on(async { (bind(), Instant::now()) });
        Self {
            name: format!("{}{number}", &DOMAINS[site][..1]),
            site,
            gateway: EmbeddedGateway::simulated(ANY_PORT.into(), network, endpoint),
            cut,
            socket,
            http: TcpListener::bind(ANY_PORT).unwrap(),
            setup: None,
            status: Box::leak(Box::default()),
            start,
            tasks: LocalSet::new(),
            runtime,
        }
    }

    pub(super) fn addr(&self) -> SocketAddr {
        self.socket.local_addr().unwrap()
    }

    fn start_engine(&mut self, engine: Engine, file: PathBuf, date: Wall) {
        let mut client = ClientOptions::from_topology(&file).unwrap().identity(engine.identity.clone());
        client.backend = Some(engine.backend.clone());
        let options = GatewayOptions { topology: engine.options.topology.clone(), file, id: engine.options.id };
        self.setup = Some((options, client));
        let socket = severable(Arc::clone(&self.socket), self.cut.subscribe());
        self.spawn(async move {
            let endpoint = NodeEndpoint::over(socket, engine.identity.clone()).unwrap();
            engine.run_at(endpoint, Some(date)).await;
        });
    }

    /// How to connect as an operator.
    pub(super) fn client_options(&self) -> ClientOptions {
        self.setup.as_ref().unwrap().1.clone()
    }

    pub(super) fn start_gateway(&self) {
        let (options, client) = self.setup.clone().unwrap();
        let (_, settings) = topology::load(&options.file).unwrap();
        let serving = self.gateway.clone().run(options, settings, client.backend.unwrap(), gaggle_web_api::routes);
        self.spawn(async move { serving.await.unwrap() });
    }

    /// Starts a task, which runs in the next steps.
    pub(super) fn spawn<T: 'static>(&self, task: impl Future<Output = T> + 'static) -> oneshot::Receiver<T> {
        let (sender, result) = oneshot::channel();
        self.tasks.spawn_local(Box::pin(async move { drop(sender.send(task.await)) }));
        result
    }

    /// Starts a request to its gateway.
    pub(super) fn request(&self, mut request: Request<Vec<u8>>) -> oneshot::Receiver<Response<Bytes>> {
        let gateway = self.gateway.clone();
        let length = request.body().len();
        *request.uri_mut() = request.uri().path_and_query().unwrap().as_str().parse().unwrap();
        request.headers_mut().insert(header::HOST, DOMAINS[self.site].parse().unwrap());
        request.headers_mut().insert(header::CONTENT_LENGTH, length.into());
        self.spawn(async move {
            let (parts, body) = gateway.call(request.map(Body::from)).await.into_parts();
            Response::from_parts(parts, to_bytes(body, usize::MAX).await.unwrap())
        })
    }

    /// Runs until a virtual time.
    pub(super) fn step(&self, until_ms: usize) {
        self.status.attach_thread();
        let until = self.start + Duration::from_millis(until_ms as u64);
        self.tasks.block_on(&self.runtime, async { sleep_until(until).await });
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        let _context = self.runtime.enter();
        drop(std::mem::take(&mut self.tasks));
    }
}
