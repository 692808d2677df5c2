//! Builds every HTTP client: the bucket's, the gateway's and the command line's.
//!
//! A client uses no proxy and follows no redirect, so it reaches only the server that a request names.

use std::error::Error;
use std::future::ready;
use std::io;
use std::iter::successors;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::Request;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::dns::{GaiResolver, Name};
use hyper_util::client::legacy::{Client, ResponseFuture};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use rustls::{ClientConfig, RootCertStore};
use tower::util::{BoxCloneSyncService, MapResponse};
use tower::{ServiceExt, service_fn};

use super::roots::{self, MachineRoots};

/// How long an idle connection is kept. Amazon closes one after about 20 seconds.
const IDLE_MAX: Duration = Duration::from_secs(15);
/// A silent connection is probed after the first, and fails if the peer acknowledges nothing for the second.
const KEEPALIVE: Duration = Duration::from_secs(5);
const UNACKNOWLEDGED_MAX: Duration = Duration::from_secs(30);

/// The bytes that may wait in the kernel to be sent. Its default of megabytes would hide an upload's progress.
const UNSENT_BYTES_MAX: u32 = 64 << 10;

type Stream = TokioIo<tokio::net::TcpStream>;
type TcpConnector = MapResponse<HttpConnector<Resolver>, fn(Stream) -> Stream>;

fn limit_unsent(stream: Stream) -> Stream {
    // The connection works without it.
    let _ = socket2::SockRef::from(stream.inner()).set_tcp_notsent_lowat(UNSENT_BYTES_MAX);
    stream
}

/// Finds the addresses of a name.
type Resolver = BoxCloneSyncService<Name, std::vec::IntoIter<SocketAddr>, io::Error>;

/// A pool of connections. They run on the runtime that opens them.
///
/// It has no type parameters, so that hyper's client is compiled once, and not again in every crate that sends a request.
#[derive(Debug, Clone)]
pub struct HttpClient(Client<HttpsConnector<TcpConnector>, Body>);

impl HttpClient {
    /// Sends a request, and waits for the head of the response.
    #[inline(never)]
    pub fn request(&self, request: Request<Body>) -> ResponseFuture {
        self.0.request(request)
    }
}

/// The settings in which clients differ.
#[derive(Debug)]
pub struct HttpClientBuilder {
    roots: Option<Arc<RootCertStore>>,
    connect_max: Duration,
}

impl HttpClientBuilder {
    /// A client that trusts these roots, or else the machine's. The addresses of a host share `connect_max`.
    pub fn new(roots: Option<Arc<RootCertStore>>, connect_max: Duration) -> Self {
        Self { roots, connect_max }
    }

    /// A client for these URLs. It needs the machine's roots only if one of them uses HTTPS.
    pub fn for_urls(urls: &[impl AsRef<str>], connect_max: Duration) -> io::Result<Self> {
        if urls.iter().any(|url| url.as_ref().starts_with("https:")) && roots::read().is_empty() {
            return Err(io::Error::other("this machine has no root certificates: install ca-certificates"));
        }
        Ok(Self::new(None, connect_max))
    }

    /// Builds it with the system's resolver.
    pub fn build(self) -> io::Result<HttpClient> {
        let resolver = GaiResolver::new().map_response(|addrs| Vec::from_iter(addrs).into_iter());
        self.build_with_resolver(Resolver::new(resolver))
    }

    /// Builds a client that resolves every name to these addresses.
    pub fn build_for_addresses(self, addrs: Vec<SocketAddr>) -> io::Result<HttpClient> {
        self.build_with_resolver(Resolver::new(service_fn(move |_| ready(Ok(addrs.clone().into_iter())))))
    }

    fn build_with_resolver(self, resolver: Resolver) -> io::Result<HttpClient> {
        let provider = rustls::crypto::ring::default_provider();
        let machine = MachineRoots(provider.signature_verification_algorithms);
        let tls = ClientConfig::builder_with_provider(provider.into()).with_safe_default_protocol_versions();
        let tls = tls.map_err(io::Error::other)?;
        let tls = match self.roots {
            Some(roots) => tls.with_root_certificates(roots),
            None => tls.dangerous().with_custom_certificate_verifier(Arc::new(machine)),
        };

        let mut tcp = HttpConnector::new_with_resolver(resolver);
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(self.connect_max));
        tcp.set_keepalive(Some(KEEPALIVE));
        tcp.set_tcp_user_timeout(Some(UNACKNOWLEDGED_MAX));
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls.with_no_client_auth())
            .https_or_http()
            .enable_http1()
            .wrap_connector(tcp.map_response(limit_unsent as fn(Stream) -> Stream));
        let mut client = Client::builder(TokioExecutor::new());
        Ok(HttpClient(client.pool_timer(TokioTimer::new()).pool_idle_timeout(IDLE_MAX).build(connector)))
    }
}

/// An error with its causes, which hyper does not print.
pub fn with_causes(error: &(dyn Error + 'static)) -> String {
    successors(Some(error), |error| (*error).source()).map(ToString::to_string).collect::<Vec<_>>().join(": ")
}
