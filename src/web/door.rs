//! A process's door: its address, its connection to the cluster, and what it remembers for some seconds.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode, header};
use axum_server::Server;
use axum_server::tls_rustls::RustlsConfig;
use socket2::SockRef;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tokio_util::task::TaskTracker;
use tower::Layer;
use tower::util::MapRequestLayer;

use crate::client::{
    Client, ClientError, ClientOptions, ErrorCode, HostStatus, Identity, Keyring, Places, Profile, Refusal, ServerAddr,
    Standby,
};
use crate::id::{ProcessId, PublicKey};
use crate::topology::{Topology, Web};
use crate::web::budgets::{Budgets, Connections, Payer};
use crate::web::certificate::Certificate;
use crate::web::error::{ApiError, ApiResult};
use crate::web::people::People;
use crate::web::routes;
use crate::web::tokens::Token;

/// Between two attempts to reach the cluster while a door starts.
const CONNECT_PAUSE: Duration = Duration::from_millis(100);
/// Between two looks at the processes' keys, while some are missing and later.
const KEYS_PAUSE: Duration = Duration::from_millis(500);
const KEYS_PAUSE_LATER: Duration = Duration::from_secs(5);
/// How long a connection may say nothing at first.
const FIRST_REQUEST: Duration = Duration::from_secs(10);
/// How long a connection may be idle. Browsers end theirs after five minutes, unless they vanish.
const IDLE_MAX: Duration = Duration::from_secs(360);
/// How long the other side may take nothing of what is sent to it.
const UNREAD_MAX: Duration = Duration::from_secs(60);
/// How long a person counts as let in by a token. A request in the person's name always asks the cluster; this only answers who
/// it is.
const KNOWN: Duration = Duration::from_secs(1);
/// How long a host that has not been heard since this one started may be the only one to know a token.
const UNHEARD_MAX: Duration = Duration::from_secs(3_600);
/// Passwords that wait to be checked, 30 ms each.
const PASSWORDS_WAITING_MAX: usize = 50;
/// Bytes of the headers of a request.
const HEADERS_MAX: usize = 32 << 10;
/// Tokens remembered; beyond, all are forgotten.
const TOKENS_MAX: usize = 10_000;

/// Which process's door to open.
#[derive(Debug, Clone)]
pub struct DoorOptions {
    /// The cluster.
    pub topology: Topology,
    /// The topology file. The folders that it names are relative to its own.
    pub file: PathBuf,
    /// The process.
    pub id: ProcessId,
}

/// What all requests of a door share.
pub(super) struct Door {
    client: Client,
    pub(super) topology: Topology,
    opened: Instant,
    /// By what addresses the door may be called.
    names: Vec<Arc<str>>,
    pub(super) people: People,
    pub(super) budgets: Budgets,
    /// They end with the process.
    pub(super) tasks: TaskTracker,
    tokens: Mutex<BTreeMap<PublicKey, (Instant, Arc<Profile>)>>,
    /// Passwords take memory and time to check, so one goes after the other.
    pub(super) passwords: Arc<Semaphore>,
    /// Places for those that wait, some for each address or person. One more is refused.
    pub(super) passwords_waiting: Arc<Places<Payer>>,
}

/// Serves browsers and apps at this address, until the process ends. Blocks. Returns if the address or the certificate cannot
/// be used.
pub fn run(options: &DoorOptions, addr: SocketAddr) -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(serve(options, addr))
}

/// Fails if a door is open at this address, and its successor could not open: the certificate cannot be used. One that is closed
/// does not keep its process from starting again.
pub fn check(options: &DoorOptions, addr: SocketAddr) -> std::io::Result<()> {
    if !TcpListener::bind(addr).is_err_and(|error| error.kind() == ErrorKind::AddrInUse) {
        return Ok(());
    }
    options.certificate().map_or(Ok(()), |files| files.load().map(drop))
}

impl DoorOptions {
    /// The folder to which the paths in the file are relative.
    fn base(&self) -> &Path {
        self.file.parent().unwrap_or(Path::new(""))
    }

    fn certificate(&self) -> Option<Certificate> {
        Certificate::of(&self.topology.web, self.base())
    }
}

async fn serve(options: &DoorOptions, addr: SocketAddr) -> std::io::Result<()> {
    // Before the address is taken: who comes too early is refused, and does not wait in vain.
    let files = options.certificate();
    let tls = files.as_ref().map(Certificate::load).transpose()?.map(RustlsConfig::from_config);
    let listener = TcpListener::bind(addr)?;
    listener.set_nonblocking(true)?;
    // Connections inherit it.
    SockRef::from(&listener).set_tcp_user_timeout(Some(UNREAD_MAX))?;
    let (client, servers) = connect(options).await;
    let addr = listener.local_addr()?;
    tracing::info!(%addr, "serves browsers and apps");
    let all = options.topology.processes().count();
    let door = Arc::new(Door::new(client, options.topology.clone(), addr));
    let tasks = door.tasks.clone();
    tasks.spawn(watch_keys(door.client(), options.file.clone(), servers, all));
    // A layer of a router comes after its routes are chosen, so this one stands between two routers.
    let app = Router::new().fallback_service(MapRequestLayer::new(in_one_form).layer(routes::all(door)));
    let service = app.into_make_service_with_connect_info::<SocketAddr>();
    let Some((files, config)) = files.zip(tls) else {
        let server = axum_server::from_tcp(listener)?;
        return limited(server, &options.topology.web).serve(service).await;
    };
    tasks.spawn(files.renew(config.clone()));
    let server = axum_server::from_tcp_rustls(listener, config)?;
    limited(server, &options.topology.web).serve(service).await
}

/// A server that a stranger cannot fill.
fn limited<A>(server: Server<SocketAddr, A>, web: &Web) -> Server<SocketAddr, Connections<A>> {
    let mut server = server.map(|inner| Connections::new(inner, web)).first_request_timeout(FIRST_REQUEST);
    server.http_builder().http1().max_buf_size(HEADERS_MAX).header_read_timeout(IDLE_MAX);
    // One connection of HTTP/2 would have hundreds of requests under way. To turn it off would turn WebSockets off, too. So it gets
    // no request through, and ends as any that has none.
    server.http_builder().http2().max_concurrent_streams(0);
    server
}

/// The cluster may start after its doors.
async fn connect(options: &DoorOptions) -> (Client, Vec<ServerAddr>) {
    loop {
        match try_connect(options).await {
            Ok(connected) => return connected,
            Err(error) => tracing::debug!(%error, "the door waits for the cluster"),
        }
        tokio::time::sleep(CONNECT_PAUSE).await;
    }
}

async fn try_connect(options: &DoorOptions) -> Result<(Client, Vec<ServerAddr>), ClientError> {
    let key = Keyring::private_key(&options.base().join(&options.topology.certs), options.id);
    // Its process makes it, once it has its address.
    let identity = Identity::load(&key).map_err(|error| ClientError::Invalid(error.to_string()))?;
    let servers = ClientOptions::from_topology(&options.file)?;
    let known = servers.servers().to_vec();
    // What is read on this machine crosses no line.
    let own = options.topology.process(options.id).and_then(|me| options.topology.host(me.host));
    let near = own.filter(|host| host.has_workers()).map(|host| host.id);
    Ok((Client::connect(servers.identity(identity).near(near).standby(Standby::Next)).await?, known))
}

/// Tells the client the keys that are new: at the first start of a cluster, the first door opens before all processes have one.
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

/// Apps are not of one mind about slashes, least of all if the address they were given ends with one.
fn in_one_form(mut request: Request) -> Request {
    let path = request.uri().path();
    if path.len() > 1 && (path.ends_with('/') || path.contains("//")) {
        let parts = path.split('/').filter(|part| !part.is_empty());
        let path = format!("/{}", parts.collect::<Vec<_>>().join("/"));
        let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
        if let Ok(uri) = format!("{path}{query}").parse() {
            *request.uri_mut() = uri;
        }
    }
    request
}

impl Door {
    fn new(client: Client, topology: Topology, addr: SocketAddr) -> Self {
        let scheme = if topology.web.tls.is_some() { "https" } else { "http" };
        let mut names = vec![format!("{scheme}://{addr}").into()];
        if addr.ip().is_loopback() {
            names.push(format!("{scheme}://localhost:{}", addr.port()).into());
        }
        names.extend(topology.web.url.as_deref().map(Into::into));
        Self {
            client,
            tasks: TaskTracker::new(),
            budgets: Budgets::new(topology.budgets.registrations_per_hour),
            topology,
            opened: Instant::now(),
            names,
            people: People::default(),
            tokens: Mutex::default(),
            passwords: Arc::new(Semaphore::new(1)),
            passwords_waiting: Places::new(PASSWORDS_WAITING_MAX, PASSWORDS_WAITING_MAX / 5),
        }
    }

    /// The name of the service with this host. Some apps leave the port out.
    pub(super) fn called(&self, host: &str) -> Option<&Arc<str>> {
        let is_host = |name: &str| name.eq_ignore_ascii_case(host) || without_port(name).eq_ignore_ascii_case(host);
        self.names.iter().find(|name| name.split_once("://").is_some_and(|(_, name)| is_host(name)))
    }

    /// Asks the cluster in the process's own name.
    pub(super) fn client(&self) -> Client {
        self.client.clone()
    }

    /// The address by which the service was called. Any other name is refused: a page elsewhere could have its name point here.
    pub(super) fn base(&self, headers: &HeaderMap) -> ApiResult<Arc<str>> {
        // Many proxies put another name into the header.
        if self.topology.web.behind_proxy
            && let Some(url) = &self.topology.web.url
        {
            return Ok(url.as_str().into());
        }
        let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
        self.called(host).cloned().ok_or_else(|| {
            let message = match &self.topology.web.url {
                Some(url) => format!("this service is at {url}, not at {host}"),
                None => format!("this service is not called {host}: [web] url in the topology may say so"),
            };
            ApiError::new(StatusCode::MISDIRECTED_REQUEST, message)
        })
    }

    /// The answer to a token that lets nobody in. Guesses are counted.
    pub(super) fn refuse_token(&self, addr: IpAddr) -> ApiError {
        self.budgets.request(Payer::Address(addr)).err().unwrap_or_else(ApiError::unauthorized)
    }

    /// The same if the cluster has said so. Apps forget a token that is invalid, so that is not said by a host that is new or cut off, and
    /// lacks what others know.
    pub(super) async fn refuse_unknown_token(&self, addr: IpAddr) -> ApiError {
        let refusal = self.refuse_token(addr);
        if !refusal.is_unauthorized() {
            return refusal;
        }
        let hosts = self.client.status().await.map(|status| status.hosts).unwrap_or_default();
        if know_all_tokens(&hosts, self.opened.elapsed()) {
            return refusal;
        }
        let message = "this host does not know the access token, and cannot ask most other hosts: try again later";
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }

    /// The person whom a token lets in.
    pub(super) async fn person_of(&self, client: &Client, token: &Token) -> ApiResult<Arc<Profile>> {
        let key = token.key();
        let known = |tokens: &BTreeMap<PublicKey, (Instant, Arc<Profile>)>| {
            tokens.get(&key).filter(|(at, _)| at.elapsed() < KNOWN).map(|(_, person)| Arc::clone(person))
        };
        let tokens = || self.tokens.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(person) = known(&tokens()) {
            return Ok(person);
        }
        let person = Arc::new(client.profile(None).await.map_err(|error| self.with_contact(error))?);
        let mut tokens = tokens();
        if tokens.len() >= TOKENS_MAX {
            tokens.clear();
        }
        tokens.insert(key, (Instant::now(), Arc::clone(&person)));
        Ok(person)
    }

    /// Tells whoever is suspended whom to ask.
    pub(super) fn with_contact(&self, error: ClientError) -> ClientError {
        match (error, &self.topology.web.contact) {
            (ClientError::Refused(refusal), Some(contact)) if refusal.code == ErrorCode::Suspended => {
                ClientError::Refused(Refusal::new(refusal.code, format!("{} ({contact})", refusal.message)))
            }
            (error, _) => error,
        }
    }

    /// Somebody's profile has changed, or a token has ended.
    pub(super) fn forget(&self, name: &str) {
        self.people.forget(name);
        self.tokens.lock().unwrap_or_else(PoisonError::into_inner).retain(|_, (_, person)| person.name != name);
    }
}

/// Whether a token is invalid that these hosts do not know, by a door that has been open for so long.
fn know_all_tokens(hosts: &[HostStatus], open_for: Duration) -> bool {
    let (reached, down): (Vec<&HostStatus>, Vec<&HostStatus>) = hosts.iter().partition(|host| host.up);
    let are_heard = |hosts: &[&HostStatus]| hosts.iter().all(|host| host.entries > 0);
    let are_most = match reached.len().cmp(&down.len()) {
        Ordering::Less => false,
        // Of two hosts, one may be down for days. If this one was down before, the other has let in people of whom it has not told.
        Ordering::Equal => are_heard(&reached) && (are_heard(&down) || open_for > UNHEARD_MAX),
        // Before a restored host is up, the others are empty.
        Ordering::Greater => down.is_empty() || are_heard(&reached),
    };
    // Any of them may have answered.
    !hosts.is_empty() && are_most && reached.iter().all(|host| host.lag <= host.entries / 8)
}

fn without_port(name: &str) -> &str {
    name.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map_or(name, |(name, _)| name)
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;
    use tokio::time::timeout;

    use super::*;
    use crate::id::{Digest, Epoch, VersionVector};

    /// A host that is up, holds so much, and lacks so much.
    fn host(entries: u64, lag: u64) -> HostStatus {
        HostStatus {
            name: "a".parse().unwrap(),
            up: true,
            serving: None,
            relaying: None,
            directing: None,
            epoch: Epoch::ZERO,
            sessions: 0,
            vector: VersionVector::new(),
            digest: Digest::default(),
            entries,
            lag,
            disk_bytes: 0,
            report: None,
            processes: Vec::new(),
        }
    }

    /// An app forgets a token that is called invalid.
    #[test]
    fn a_token_is_invalid_only_if_nobody_else_may_know_it() {
        let (soon, later) = (Duration::from_secs(60), UNHEARD_MAX * 2);
        let is_down = |host| HostStatus { up: false, ..host };
        let (whole, down, unheard) = (host(80, 0), is_down(host(80, 0)), is_down(host(0, 80)));
        let knows = |hosts: &[&HostStatus], open_for| {
            know_all_tokens(&hosts.iter().copied().cloned().collect::<Vec<_>>(), open_for)
        };
        assert!(knows(&[&whole, &whole, &whole], soon));
        assert!(knows(&[&whole, &whole, &unheard], soon));
        assert!(!knows(&[&whole, &down, &down], later));
        assert!(!knows(&[&whole, &host(70, 10)], later), "it lacks an eighth");
        assert!(knows(&[&whole, &down], soon), "this one has told what it held");
        assert!(!knows(&[&whole, &unheard], soon), "this one let people in while the other was down");
        assert!(knows(&[&whole, &unheard], later), "and may never come back");
        assert!(!knows(&[], soon), "nobody says how the hosts are");
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_connection_gives_its_place_back() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap();
        let server = limited(axum_server::from_tcp(listener).unwrap(), &Web::default());
        let tasks = TaskTracker::new();
        tasks.spawn(server.serve(Router::new().into_make_service()));
        let mut client = TcpStream::connect(addr).await.unwrap();
        client.write_all(b"GET / HTTP/1.1\r\nhost: a\r\n\r\n").await.unwrap();
        let mut answer = Vec::new();
        timeout(IDLE_MAX * 2, client.read_to_end(&mut answer)).await.expect("the end of the connection").unwrap();
        assert!(answer.starts_with(b"HTTP/1.1 404"), "it is answered before");
    }

    #[test]
    fn slashes_too_many_change_nothing() {
        for uri in ["/api/v1/apps?x=1", "//api/v1/apps/?x=1"] {
            let request = in_one_form(Request::get(uri).body(Body::empty()).unwrap());
            assert_eq!(request.uri(), "/api/v1/apps?x=1");
        }
    }
}
