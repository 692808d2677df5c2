//! Starts a gateway: binds its address, connects to the cluster and assembles the router.

mod certificate;
pub(crate) mod embedded;

use std::convert::Infallible;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use axum::http::Request;
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::{Router, ServiceExt as _};
use axum_server::Handle;
use futures_util::TryFutureExt as _;
use socket2::SockRef;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tower::Service;

use crate::entities::dates;
use crate::hosting::acme::{self, AcmeService};
use crate::hosting::readiness::{Readiness, no_primary};
use crate::hosting::{alerts, dns, floating_address, reachability};
use crate::outbound::SimulatedNetwork;
use crate::server::act_queue::ActQueues;
use crate::server::connections::listener::{Port, bind, bind_problem, limited};
use crate::server::connections::restart::{Connections, close_if_draining};
use crate::server::connections::tls::CurrentCertificate;
use crate::server::middleware;
use crate::server::samples::Samples;
use crate::server::state::{Gateway, Routes};
use crate::worker::Worker;
use crate::{federation, jobs, media, oauth, ui};
use gaggle_base::id::ProcessId;
use gaggle_base::topology::shared::Layers;
use gaggle_base::topology::{Settings, Topology, Web};
use gaggle_client::v2::Client;
use gaggle_client::{
    Alarm, ClientError, ClientOptions, GatewayReport, Handover, Identity, Keyring, LocalStatus, MemoryBackend,
    ServerAddr, Standby,
};
use gaggle_net::ClientEndpoint;
use gaggle_node::certificate::Certificate;
use gaggle_node::demo::DemoFolder;
use gaggle_node::files::Files;
use gaggle_node::runtime::system::cores;
use gaggle_node::settings::live;

/// The pause between attempts to bind the address and to load the certificate.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// The pause between attempts to reach the cluster at startup.
const CONNECT_PAUSE: Duration = Duration::from_millis(100);
/// The pause between reads of the processes' public keys: while some are missing, and once all are known.
const KEYS_PAUSE: Duration = Duration::from_millis(500);
const KEYS_PAUSE_LATER: Duration = Duration::from_secs(5);

/// Builds the routes of the client API.
pub type Api = fn() -> Routes;

/// Selects the process whose gateway to run.
#[derive(Debug, Clone)]
pub struct GatewayOptions {
    /// The cluster's topology.
    pub topology: Topology,
    /// The path of the topology file. Paths in the topology are relative to its folder.
    pub file: PathBuf,
    /// The process that runs the gateway.
    pub id: ProcessId,
}

/// Serves the web UI and the API at `addr`, and blocks until the process exits. Returns an error if the address or the
/// certificate cannot be used.
pub fn run(options: &GatewayOptions, addr: SocketAddr, api: Api) -> std::io::Result<()> {
    // The caller may have built the topology without this file.
    let settings = gaggle_base::topology::load(&options.file).map(|(_, settings)| settings).unwrap_or_default();
    let opened = open(options, &settings, addr).map_err(|(error, _)| error)?;
    runtime()?.block_on(serve(options, &settings, opened, api))
}

/// Like [`run`], but reports why the gateway cannot start and retries: another program may have the address, and the
/// certificate may be still to come.
pub fn run_forever(options: &GatewayOptions, settings: &Settings, addr: SocketAddr, api: Api) -> std::io::Result<()> {
    runtime()?.block_on(async {
        // Services that run in the gateway even while it cannot serve HTTP start here.
        let mut services = JoinSet::new();
        services.spawn(dns::run(options.topology.clone(), settings.clone(), options.id));
        services.spawn(reachability::run(options.topology.clone(), settings.clone(), options.file.clone(), options.id));
        let certs = options.file.with_file_name("").join(&options.topology.certs);
        services.spawn(floating_address::run(
            options.topology.clone(),
            settings.clone(),
            certs,
            options.id,
            addr.port(),
        ));
        let mut logged = None;
        loop {
            let problem = match open(options, settings, addr) {
                Ok(opened) => return serve(options, settings, opened, api).await,
                Err((_, problem)) => problem,
            };
            if logged.replace(problem.clone()).as_ref() != Some(&problem) {
                tracing::warn!(%addr, error = %problem, "the gateway cannot start: retrying");
            }
            LocalStatus::get().set_gateway(GatewayReport::closed(problem));
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    })
}

fn runtime() -> std::io::Result<Runtime> {
    build_runtime(if cores::has_spare() { Builder::new_multi_thread() } else { Builder::new_current_thread() })
}

/// The runtime's threads share the calling thread's status, and a new clock.
fn build_runtime(mut builder: Builder) -> std::io::Result<Runtime> {
    let status = LocalStatus::get();
    let clock = dates::Clock::default();
    dates::attach_thread(&clock);
    builder.on_thread_start(move || {
        status.attach_thread();
        dates::attach_thread(&clock);
    });
    builder.worker_threads(cores::count()).thread_name("web").enable_all().build()
}

/// Checks that a restart would not take a running gateway down: fails if `addr` is in use and the certificate cannot be
/// loaded. A gateway that is already down does not block the restart of its process.
pub fn check(options: &GatewayOptions, addr: SocketAddr) -> std::io::Result<()> {
    if !TcpListener::bind(addr).is_err_and(|error| error.kind() == ErrorKind::AddrInUse) {
        return Ok(());
    }
    options.certificate().map_or(Ok(()), |files| files.load().map(drop))
}

impl GatewayOptions {
    /// The folder that paths in the topology are relative to.
    fn base(&self) -> &Path {
        self.file.parent().unwrap_or(Path::new(""))
    }

    fn certificate(&self) -> Option<Certificate> {
        Certificate::of(&self.topology.web, self.base())
    }
}

/// A gateway that has its address and, unless ACME provides it, its certificate.
struct Opened {
    listener: TcpListener,
    /// `None` for plain HTTP.
    certificate: Option<Arc<CurrentCertificate>>,
    /// Set if it reaches its own engine without QUIC.
    backend: Option<MemoryBackend>,
    /// In a simulation, how it reaches other servers and the other hosts.
    network: Option<(SimulatedNetwork, ClientEndpoint)>,
    current: CurrentGateway,
}

fn open(options: &GatewayOptions, settings: &Settings, addr: SocketAddr) -> Result<Opened, (std::io::Error, Alarm)> {
    let inherited = Handover::get().take();
    // Load the certificate before binding, so that early clients are refused instead of left waiting.
    let web = &options.topology.web;
    let certificate = match options.certificate() {
        Some(files) => {
            let unusable = |error| {
                let problem = Alarm::new("no_certificate", &error, files.next_step());
                (error, problem)
            };
            Some(CurrentCertificate::new(web, Some(files.load().map_err(unusable)?), files.next_step()))
        }
        None => settings.acme.as_ref().map(|_| acme::no_certificate(web)),
    };
    let listener = inherited.map_or_else(|| bind(addr, Port::Exclusive), Ok).map_err(|error| {
        let problem = bind_problem(addr, &error);
        (error, problem)
    })?;
    Handover::get().keep(&listener);
    Ok(Opened { listener, certificate, backend: None, network: None, current: CurrentGateway::default() })
}

async fn serve(options: &GatewayOptions, settings: &Settings, opened: Opened, api: Api) -> std::io::Result<()> {
    let Opened { listener, certificate, backend, network, current } = opened;
    // `floating` sends from this port. Allowing that only after the bind keeps a second gateway from sharing it.
    SockRef::from(&listener).set_reuse_port(settings.floating_address.is_some())?;
    let (network, endpoint) = network.unzip();
    let (client, servers) = connect(options, backend, endpoint).await;
    let addr = listener.local_addr()?;
    tracing::info!(%addr, "gateway is listening");
    let files = Files::new(&options.topology, options.base(), options.id, settings);
    let files = files.ok_or_else(|| std::io::Error::other("the topology lacks the gateway's process"))?;
    let demo = DemoFolder::find(&options.topology, options.base());
    let samples = Samples::default();
    let queues = ActQueues::default();
    let watches = Arc::default();
    let build = |topology, settings: &Settings| {
        let mut gateway = Gateway::new(client.clone(), topology, settings, options.file.clone(), files.clone(), addr);
        gateway.demo = demo.clone();
        gateway.process = Some(options.id);
        gateway.samples = samples.clone();
        gateway.watches = Arc::clone(&watches);
        gateway.act_queues = queues.clone();
        gateway.outbound.simulated.clone_from(&network);
        Arc::new(gateway)
    };
    // What starts here reads no setting that can change without a restart.
    let first = build(options.topology.clone(), settings);
    dates::set_clock(client.clone());
    let host = options.topology.process(options.id).map(|process| process.host);
    let tasks = &first.tasks;
    let readiness = Readiness::new(host);
    let connections = Connections::default();
    tasks.spawn(watch_keys(first.client(), options.clone(), servers));
    tasks.spawn(samples.clone().collect(first.client(), files.events().samples_file(options.id)));
    let mut workers = JoinSet::new();
    if let Some((files, current)) = options.certificate().zip(certificate.clone()) {
        workers.spawn(certificate::worker(files, current).run(&first));
    }
    if let Some((settings, current)) = settings.acme.as_ref().zip(certificate.clone()) {
        let service = AcmeService { settings, base: options.base(), me: options.id, ip: addr.ip(), current };
        service.start(&first, readiness.routes());
    }
    let host_folder = host.map(|host| options.base().join(&options.topology.data).join(host.to_string()));
    if let Some(folder) = &host_folder {
        workers.spawn(media::remote::purge::worker(folder).run(&first));
    }
    let remote_media = host_folder.as_deref().map(media::remote::routes).unwrap_or_default();
    let routes =
        api().merge(oauth::routes()).merge(crate::sso::routes()).merge(federation::routes()).merge(remote_media);
    let follow_settings = live::follow((options.topology.clone(), settings.clone()), |topology, settings| {
        let is_unchanged = topology == first.topology && settings == first.settings && current.is_unset();
        let gateway = if is_unchanged { Arc::clone(&first) } else { build(topology, &settings) };
        current.set(&gateway, routes.clone(), readiness.routes());
        run_services(gateway, options.id, certificate.clone())
    });
    let hand_over = async {
        if let Some(floating) = settings.floating_address.zip(host).filter(|_| settings.failover.is_none()) {
            floating_address::hand_over(&listener, floating, &readiness, async || connections.drained().await).await;
        }
    };
    let server = |handle| accept(&listener, &options.topology.web, certificate.clone(), &current, handle);
    let load = || connections.count() + current.open_sockets();
    tokio::select! {
        // The first sets the router before a connection is accepted.
        biased;
        never = follow_settings => match never {},
        result = connections.serve_until_restart(server, hand_over, certificate.as_deref()) => result,
        () = readiness.monitor(first.client(), certificate.clone(), load) => Ok(()),
    }
}

/// The paths that a gateway serves besides the API and files. `tests/api` looks for leaks in all of them.
pub fn page_routes() -> Routes {
    oauth::routes().merge(crate::sso::routes()).merge(federation::routes()).merge(ui::routes(&Web::default()))
}

/// The state and the router for the current settings. A change replaces both, and open connections use the new ones for
/// their next request.
#[derive(Clone, Default)]
struct CurrentGateway {
    router: watch::Sender<Router>,
    /// The current state, and earlier ones that streams still use.
    states: watch::Sender<Vec<Weak<Gateway>>>,
}

impl CurrentGateway {
    fn is_unset(&self) -> bool {
        self.states.borrow().is_empty()
    }

    /// `health` bypasses the middleware.
    fn set(&self, gateway: &Arc<Gateway>, routes: Routes, health: Router) {
        let negotiate = from_fn_with_state(Arc::clone(gateway), federation::serve::negotiate);
        let routes = routes.merge(ui::routes(&gateway.topology.web).layer(negotiate));
        let router = middleware::wrap(routes, Arc::clone(gateway)).merge(health).with_state(());
        drop(self.router.send_replace(router));
        self.states.send_modify(|states| {
            states.retain(|state| state.strong_count() > 0);
            states.push(Arc::downgrade(gateway));
        });
    }

    fn open_sockets(&self) -> usize {
        self.states.borrow().iter().filter_map(Weak::upgrade).map(|state| state.rate_limits.open_sockets()).sum()
    }
}

/// Runs the background work that depends on the settings, until it is dropped.
async fn run_services(gateway: Arc<Gateway>, me: ProcessId, certificate: Option<Arc<CurrentCertificate>>) {
    let mut services = JoinSet::new();
    let former = Arc::clone(&gateway.former);
    let client = gateway.client();
    services.spawn(async move { former.load_once(&client).await });
    services.spawn(jobs::waves::worker(me).run(&gateway));
    services.spawn(jobs::worker(&gateway, me).run(&gateway));
    services.spawn(jobs::auto_delete::Clocks::default().run(&gateway));
    services.spawn(oauth::sign_up_guards::Defences::default().run(&gateway));
    services.spawn(crate::sso::checks::Checks(me).run(&gateway));
    services.spawn(federation::blocklists::Refresh(me).run(&gateway));
    services.spawn(federation::upkeep::run(Arc::clone(&gateway), me));
    services.spawn(alerts::run(gateway, me, certificate));
    while services.join_next().await.is_some() {}
}

/// Accepts connections until it is dropped or fails.
async fn accept(
    listener: &TcpListener,
    web: &Web,
    certificate: Option<Arc<CurrentCertificate>>,
    current: &CurrentGateway,
    handle: Handle<SocketAddr>,
) -> std::io::Result<()> {
    let listener = listener.try_clone()?;
    let routers = current.router.subscribe();
    let service = tower::service_fn(move |request| respond(routers.borrow().clone(), request));
    let service = service.into_make_service_with_connect_info::<SocketAddr>();
    match certificate.map(CurrentCertificate::config) {
        Some(tls) => limited(axum_server::from_tcp_rustls(listener, tls)?, web).handle(handle).serve(service).await,
        None => limited(axum_server::from_tcp(listener)?, web).handle(handle).serve(service).await,
    }
}

fn respond<B>(mut router: Router, request: Request<B>) -> impl Future<Output = Result<Response, Infallible>>
where
    Router: Service<Request<B>, Response = Response, Error = Infallible>,
{
    router.call(request).map_ok(close_if_draining)
}

/// Retries until the cluster is reachable, because it may start after its gateways.
async fn connect(
    options: &GatewayOptions,
    backend: Option<MemoryBackend>,
    endpoint: Option<ClientEndpoint>,
) -> (Client, Vec<ServerAddr>) {
    let mut connecting = pin!(async {
        loop {
            match try_connect(options, backend.clone(), endpoint.clone()).await {
                Ok(connected) => return connected,
                Err(error) => tracing::debug!(%error, "gateway is waiting for the cluster"),
            }
            tokio::time::sleep(CONNECT_PAUSE).await;
        }
    });
    loop {
        LocalStatus::get().set_gateway(GatewayReport::closed(no_primary()));
        if let Ok(connected) = tokio::time::timeout(RETRY_PAUSE, &mut connecting).await {
            return connected;
        }
    }
}

async fn try_connect(
    options: &GatewayOptions,
    backend: Option<MemoryBackend>,
    endpoint: Option<ClientEndpoint>,
) -> Result<(Client, Vec<ServerAddr>), ClientError> {
    let key = Keyring::private_key(&options.base().join(&options.topology.certs), options.id);
    // The process creates its key after it has bound its own address.
    let identity = Identity::load(&key).map_err(|error| ClientError::Invalid(error.to_string()))?;
    let mut servers = ClientOptions::from_topology(&options.file)?;
    servers.backend = backend;
    servers.endpoint = endpoint;
    let known = servers.servers().to_vec();
    // Prefer the primary on this host, so that reads do not cross the network.
    let own = options.topology.process(options.id).and_then(|me| options.topology.host(me.host));
    let near = own.filter(|host| host.has_workers()).map(|host| host.id);
    let client = gaggle_client::Client::connect(servers.identity(identity).near(near).standby(Standby::Next)).await?;
    Ok((client.of_process(), known))
}

/// Passes new public keys to the client. At a cluster's first start, a gateway may come up before every process has a key.
async fn watch_keys(client: Client, options: GatewayOptions, mut servers: Vec<ServerAddr>) {
    let all = options.topology.processes().count();
    let certs = options.base().join(&options.topology.certs);
    let mut sources = None::<(Layers, Keyring)>;
    loop {
        tokio::time::sleep(if servers.len() < all { KEYS_PAUSE } else { KEYS_PAUSE_LATER }).await;
        // Parsing the topology is much of an idle gateway's work. Without a primary, a DNS name may have moved.
        let is_unchanged = sources.as_mut().is_some_and(|(layers, keys)| layers.is_current() && !keys.refresh());
        if is_unchanged && servers.len() == all && client.served_by().is_some() {
            continue;
        }
        let read = Layers::read(&options.file).ok().zip(Keyring::load(&certs).ok());
        let now = ClientOptions::from_topology(&options.file);
        sources = read.filter(|_| now.is_ok());
        if let Ok(now) = now
            && now.servers() != servers
        {
            servers = now.servers().to_vec();
            client.set_servers(servers.iter().copied()).await;
        }
    }
}
