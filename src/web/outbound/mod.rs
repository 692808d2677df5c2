//! The HTTP client for every URL that a user has chosen, and for ACME. It limits time, size and redirects, and uses no proxy.
//!
//! Each hop resolves its host once, checks the addresses, and connects only to those. So neither a redirect nor a changing
//! DNS response can lead it into a private network.

mod compression;
mod guard;
#[cfg(test)]
mod tests;

use std::error::Error;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode, header};
use http_body_util::BodyExt;
use rustls::RootCertStore;
use tokio::sync::{mpsc, oneshot};
use tokio::time::error::Elapsed;
use url::{Host, Position, Url};

use gaggle_node::files::http_client::{HttpClientBuilder, with_causes};

/// How much of a page is read.
pub(crate) const PAGE_BYTES_MAX: usize = 1 << 20;
/// The names that are reserved for examples and tests (RFC 2606), with all their subdomains.
const RESERVED: [&str; 6] = ["example", "invalid", "test", "example.com", "example.net", "example.org"];
/// How long a request may take, with all its redirects and its body.
const TIME_MAX: Duration = Duration::from_secs(10);
/// How long connecting may take. The addresses of a host share it.
const CONNECT_MAX: Duration = Duration::from_secs(6);
pub(crate) const REDIRECTS_MAX: usize = 3;
/// How much of the response to a POST is read.
const POST_RESPONSE_BYTES_MAX: usize = 4 << 10;
const USER_AGENT: &str = concat!("Gaggle/", env!("CARGO_PKG_VERSION"));

/// Why a request has no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OutboundError {
    /// The URL, or one that it redirects to, is not allowed. A retry would fail too.
    #[error("{0}")]
    Forbidden(String),
    /// The server could not be reached, or was too slow.
    #[error("{0}")]
    Failed(String),
}

fn failed(error: impl Error + 'static) -> OutboundError {
    OutboundError::Failed(with_causes(&error))
}

fn timed_out(_: Elapsed) -> OutboundError {
    OutboundError::Failed("the server does not respond in time".to_owned())
}

/// A response.
#[derive(Debug)]
pub(crate) struct Fetched {
    /// The URL of the last hop.
    pub(crate) url: Url,
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Vec<u8>,
    /// Whether the body was cut at the limit.
    pub(crate) is_truncated: bool,
}

impl Fetched {
    /// Whether the same request may succeed later.
    pub(crate) fn is_transient(&self) -> bool {
        self.status.is_server_error() || matches!(self.status.as_u16(), 408 | 429)
    }

    /// The seconds that `Retry-After` asks for, as a delay or as a date. `now` is in seconds since 1970.
    pub(crate) fn retry_after(&self, now: u64) -> Option<u64> {
        let value = self.headers.get(header::RETRY_AFTER)?.to_str().ok()?;
        let date = || u64::try_from(jiff::fmt::rfc2822::parse(value).ok()?.timestamp().as_second()).ok();
        value.parse().ok().or_else(|| Some(date()?.saturating_sub(now)))
    }

    /// Where it redirects to, if it does.
    pub(crate) fn redirect(&self) -> Option<Url> {
        redirect(&self.url, self.status, &self.headers)
    }
}

/// Where the response to a request for `url` redirects to, if it does.
pub(crate) fn redirect(url: &Url, status: StatusCode, headers: &HeaderMap) -> Option<Url> {
    let location = headers.get(header::LOCATION).filter(|_| status.is_redirection())?;
    url.join(std::str::from_utf8(location.as_bytes()).ok()?).ok()
}

/// Takes the place of the network in a simulation: gets each request, with the channel for its response.
pub type SimulatedNetwork = mpsc::Sender<(Request<Vec<u8>>, oneshot::Sender<Response<Body>>)>;

/// The client.
#[derive(Debug)]
pub struct Outbound {
    is_allowed: fn(IpAddr) -> bool,
    time_max: Duration,
    /// The root certificates. Unless they are given, the machine's are trusted.
    roots: Option<Arc<RootCertStore>>,
    pub(crate) simulated: Option<SimulatedNetwork>,
}

impl Outbound {
    /// A client that reaches only public addresses.
    pub(crate) fn public() -> Self {
        Self { is_allowed: guard::is_public, time_max: TIME_MAX, roots: None, simulated: None }
    }

    /// A client that reaches every address.
    pub(crate) fn unguarded() -> Self {
        Self { is_allowed: |_| true, ..Self::public() }
    }

    /// A client for a server that an operator has configured, which may be private. Without `roots` it trusts the machine's.
    pub(crate) fn for_configured_server(roots: Option<RootCertStore>, time_max: Duration) -> Self {
        Self { time_max, roots: roots.map(Arc::new), ..Self::unguarded() }
    }

    /// The same client with another limit on the time of a request.
    pub(crate) fn within(self, time_max: Duration) -> Self {
        Self { time_max, ..self }
    }

    /// Rejects a URL that is forbidden whatever its name resolves to.
    pub fn check(&self, url: &Url) -> Result<(), OutboundError> {
        if !matches!(url.scheme(), "http" | "https") || !url.username().is_empty() || url.password().is_some() {
            return Err(OutboundError::Forbidden(
                "only HTTP and HTTPS URLs without credentials are allowed".to_owned(),
            ));
        }
        literal(url).map_or(Ok(()), |ip| self.check_address(ip))
    }

    /// Whether it may reach private addresses.
    pub fn allows_private(&self) -> bool {
        (self.is_allowed)(std::net::Ipv4Addr::LOCALHOST.into())
    }

    /// Rejects a forbidden address.
    pub fn check_address(&self, ip: IpAddr) -> Result<(), OutboundError> {
        if (self.is_allowed)(ip) {
            Ok(())
        } else {
            Err(OutboundError::Forbidden(format!("{ip} is not a public address")))
        }
    }

    /// Fetches up to `bytes_max` of a resource, and follows redirects.
    pub(crate) async fn get(
        &self,
        url: &Url,
        accept: &'static str,
        bytes_max: usize,
    ) -> Result<Fetched, OutboundError> {
        let hops = async {
            let mut url = url.clone();
            for _ in 0..=REDIRECTS_MAX {
                let headers = HeaderMap::from_iter([
                    (header::ACCEPT, HeaderValue::from_static(accept)),
                    (header::ACCEPT_ENCODING, HeaderValue::from_static(compression::ACCEPTED)),
                ]);
                let fetched = self.send(Method::GET, url, (headers, Vec::new()), bytes_max).await?;
                let Some(next) = fetched.redirect() else { return Ok(fetched) };
                url = next;
            }
            Err(OutboundError::Forbidden(format!("it redirects more than {REDIRECTS_MAX} times")))
        };
        tokio::time::timeout(self.time_max, hops).await.map_err(timed_out)?
    }

    /// Sends a body. It follows no redirect.
    pub(crate) async fn post(&self, url: &Url, headers: HeaderMap, body: Vec<u8>) -> Result<Fetched, OutboundError> {
        self.request(Method::POST, url.clone(), (headers, body), POST_RESPONSE_BYTES_MAX).await
    }

    /// Sends one request, and reads up to `bytes_max` of the response. It follows no redirect.
    pub(crate) async fn request(
        &self,
        method: Method,
        url: Url,
        content: (HeaderMap, Vec<u8>),
        bytes_max: usize,
    ) -> Result<Fetched, OutboundError> {
        tokio::time::timeout(self.time_max, self.send(method, url, content, bytes_max)).await.map_err(timed_out)?
    }

    /// Starts a download. It follows no redirect, and the caller must limit the size and the time of the body.
    pub(crate) async fn open(&self, url: &Url) -> Result<Response<Body>, OutboundError> {
        let headers = HeaderMap::from_iter([(header::ACCEPT, HeaderValue::from_static("*/*"))]);
        tokio::time::timeout(self.time_max, self.begin(Method::GET, url, (headers, Vec::new())))
            .await
            .map_err(timed_out)?
    }

    /// The addresses of a URL's host. One forbidden address rejects all.
    async fn resolve(&self, url: &Url) -> Result<Vec<SocketAddr>, OutboundError> {
        let port = url.port_or_known_default().unwrap_or_default();
        match literal(url) {
            Some(ip) => Ok(vec![SocketAddr::new(ip, port)]),
            None => self.addresses(url.host_str().unwrap_or_default(), port).await,
        }
    }

    /// The addresses of a name or an IP address, for a caller that connects by itself. One forbidden address rejects all.
    pub(crate) async fn addresses(&self, host: &str, port: u16) -> Result<Vec<SocketAddr>, OutboundError> {
        let addrs: Vec<SocketAddr> = tokio::net::lookup_host((host, port)).await.map_err(failed)?.collect();
        addrs.iter().try_for_each(|addr| self.check_address(addr.ip()))?;
        Ok(addrs)
    }

    /// Sends a request on its own connection, and waits for the head of the response.
    async fn begin(
        &self,
        method: Method,
        url: &Url,
        (mut headers, body): (HeaderMap, Vec<u8>),
    ) -> Result<Response<Body>, OutboundError> {
        self.check(url)?;
        let request = Request::builder().method(method).uri(&url[..Position::AfterQuery]).body(body);
        let mut request = request.map_err(|error| OutboundError::Forbidden(error.to_string()))?;
        headers.insert(header::USER_AGENT, HeaderValue::from_static(USER_AGENT));
        *request.headers_mut() = headers;
        if let Some(network) = &self.simulated {
            let (responder, response) = oneshot::channel();
            network.send((request, responder)).await.map_err(failed)?;
            return response.await.map_err(failed);
        }
        let addrs = self.resolve(url).await?;
        let client =
            HttpClientBuilder::new(self.roots.clone(), CONNECT_MAX).build_for_addresses(addrs).map_err(failed)?;
        Ok(client.request(request.map(Body::from)).await.map_err(failed)?.map(Body::new))
    }

    /// One hop, with up to `bytes_max` of its body.
    async fn send(
        &self,
        method: Method,
        url: Url,
        content: (HeaderMap, Vec<u8>),
        bytes_max: usize,
    ) -> Result<Fetched, OutboundError> {
        let (parts, mut incoming) = self.begin(method, &url, content).await?.into_parts();
        let mut body = Vec::new();
        while body.len() <= bytes_max && !parts.status.is_redirection() {
            let Some(frame) = incoming.frame().await else { break };
            body.extend_from_slice(&frame.map_err(failed)?.into_data().unwrap_or_default());
        }
        let is_cut = body.len() > bytes_max;
        let mut body = compression::decode(&parts.headers, body, bytes_max.saturating_add(1));
        let is_truncated = is_cut || body.len() > bytes_max;
        body.truncate(bytes_max);
        Ok(Fetched { url, status: parts.status, headers: parts.headers, body, is_truncated })
    }
}

/// The address in a URL, in whatever notation it was written.
fn literal(url: &Url) -> Option<IpAddr> {
    match url.host()? {
        Host::Ipv4(ip) => Some(ip.into()),
        Host::Ipv6(ip) => Some(ip.into()),
        Host::Domain(_) => None,
    }
}

pub(crate) fn is_reserved(url: &Url) -> bool {
    let host = url.domain().unwrap_or_default().trim_end_matches('.');
    RESERVED.iter().any(|name| host.strip_suffix(name).is_some_and(|rest| rest.is_empty() || rest.ends_with('.')))
}
