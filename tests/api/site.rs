//! A whole site in this process: for each host, a thread with an engine in memory and a gateway.

use std::fmt::Write as _;
use std::ops::Deref;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use gaggle_base::topology::{self, Settings};
use gaggle_client::v2::Client;
use gaggle_client::{Identity, LocalStatus};
use gaggle_node::store::MemoryStore;
use gaggle_testkit::http::direct::Registration;
use gaggle_testkit::http::posts::eventually;
use gaggle_testkit::memory::{Clock, Engine};
use gaggle_testkit::processes::cli::{self, Ended};
use gaggle_testkit::processes::site::NAME;
use gaggle_testkit::processes::{App, Cluster, Ups};
use gaggle_web::{EmbeddedGateway, GatewayOptions};

/// Anyone may sign up and read, and write without a quota.
pub(crate) const OPEN: &str = "[people]\nmegabytes_per_day = 1_000_000\nregistration = 'open'\npublic = true\n";
/// The hosts, and the number of each one's process.
const HOSTS: [(&str, u16); 3] = [("lenss3", 5), ("lenss4", 8), ("lenss1", 1)];
/// As for a main thread.
const STACK_BYTES: usize = 8 << 20;

/// It dereferences to a [`Cluster`] without processes, which has its folder and ports and runs commands against it.
pub(crate) struct Site {
    cluster: Cluster,
    /// The store of the first host.
    pub(crate) store: Arc<MemoryStore>,
    clock: Clock,
    stop: CancellationToken,
    threads: Vec<JoinHandle<()>>,
}

impl Site {
    /// One host with the settings [`OPEN`].
    pub(crate) fn start() -> Self {
        Self::with(OPEN)
    }

    /// One host. `settings` are tables of a topology file.
    pub(crate) fn with(settings: &str) -> Self {
        Self::of_hosts(&HOSTS[..1], settings)
    }

    /// One host behind a declared proxy, so that its base URL is HTTPS and it trusts `X-Forwarded-For`.
    pub(crate) fn behind_proxy(settings: &str) -> Self {
        Self::with(&format!("[web]\nurl = 'https://{NAME}'\nbehind_proxy = true\n{settings}"))
    }

    /// Three hosts.
    pub(crate) fn replicated(settings: &str) -> Self {
        Self::of_hosts(&HOSTS, settings)
    }

    fn of_hosts(hosts: &[(&str, u16)], settings: &str) -> Self {
        gaggle_media::set_program(cli::binary());
        let cluster = Cluster::prepare(Ups::One);
        let mut text = format!("cluster = 'lenss'\n{settings}\n");
        for ((host, number), http) in hosts.iter().zip(cluster.gateways()) {
            let process =
                format!("id = 'W{number}', role = 'worker', addr = '{}', http = '{http}'", cluster.addr(*number));
            writeln!(text, "[[host]]\nname = '{host}'\nprocess = [{{ {process} }}]").unwrap();
        }
        let file = cluster.topology();
        let clock = Clock::default();
        let stop = CancellationToken::new();
        std::fs::write(&file, &text).unwrap();
        let (topology, settings) = topology::load(&file).unwrap_or_else(|| panic!("invalid topology: {text}"));
        // All keys must exist before the first host starts.
        let engines = Vec::from_iter(topology.processes().map(|process| Engine::new(&file, process.id, clock)));
        let store = Arc::clone(&engines[0].store);
        let threads = Vec::from_iter(engines.into_iter().map(|engine| {
            let file = file.clone();
            let settings = settings.clone();
            let stop = stop.clone();
            thread::Builder::new()
                .stack_size(STACK_BYTES)
                .spawn(move || run_host(engine, file, settings, &stop))
                .unwrap()
        }));
        let site = Self { cluster, store, clock, stop, threads };
        for gateway in site.running_gateways() {
            let readyz = || site.anonymous().send(&gateway, "GET", "/readyz", "", "").ok();
            eventually("a gateway", || readyz().filter(|(status, _)| *status == 200));
        }
        site
    }

    fn running_gateways(&self) -> impl Iterator<Item = String> {
        self.cluster.gateways().into_iter().take(self.threads.len())
    }

    /// The address of the first host's gateway.
    pub(crate) fn gateway(&self) -> String {
        self.cluster.gateways()[0].clone()
    }

    /// An app without a token.
    pub(crate) fn anonymous(&self) -> App {
        App::at(vec![self.gateway()], "")
    }

    /// Signs users up.
    pub(crate) fn users<const N: usize>(&self, names: [&str; N]) -> [App; N] {
        names.map(|name| App::register(self.running_gateways().collect(), name))
    }

    /// Advances the clock of all hosts. A gateway learns the time with its engine's next response.
    pub(crate) fn advance(&self, span: Duration) {
        self.clock.advance(span);
    }

    /// Connects the client library.
    pub(crate) async fn client(&self, identity: Identity) -> Client {
        Client::connect(self.options().identity(identity)).await.unwrap()
    }

    /// Connects with the key of a process.
    pub(crate) async fn operator(&self) -> Client {
        self.client(Identity::load(&self.path("certs/private/W5.key")).unwrap()).await
    }

    /// Runs a command with this standard input.
    pub(crate) async fn gaggle_with(&self, arguments: &[&str], input: &[u8]) -> Ended {
        cli::run_with_bytes(&mut self.command(arguments), input).await
    }
}

fn run_host(engine: Engine, file: PathBuf, settings: Settings, stop: &CancellationToken) {
    Box::leak(Box::<LocalStatus>::default()).attach_thread();
    let options = GatewayOptions { topology: engine.options.topology.clone(), file, id: engine.options.id };
    let addr = options.topology.process(options.id).unwrap().http.unwrap();
    let gateway = EmbeddedGateway::new(addr);
    let runtime = EmbeddedGateway::runtime().unwrap();
    let serving = gateway.clone().run(options, settings, engine.backend.clone(), gaggle_web_api::routes);
    let router = Arc::new(move |request| gateway.call(request));
    let _registration = Registration::new(addr.to_string(), runtime.handle().clone(), router);
    runtime.block_on(async {
        tokio::select! {
            biased;
            () = stop.cancelled() => {}
            () = engine.run() => panic!("the engine has stopped"),
            result = serving => panic!("the gateway has stopped: {result:?}"),
        }
    });
}

impl Deref for Site {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        self.stop.cancel();
        for host in self.threads.drain(..) {
            assert!(host.join().is_ok() || thread::panicking(), "a host has panicked");
        }
    }
}
