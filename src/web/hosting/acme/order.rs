//! The conversation with the ACME server: registering an account and ordering one certificate.

use std::error::Error as StdError;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::http::{HeaderMap, Request, Response, header};
use http_body_util::{BodyExt, Full};
use instant_acme::{
    Account, AccountBuilder, AuthorizationStatus, BodyWrapper, BytesResponse, CertificateIdentifier, ChallengeType,
    Error, HttpClient, Identifier, NewAccount, NewOrder, Order, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tokio::sync::watch;
use url::Url;

use super::schedule::FailureKind;
use crate::outbound::Outbound;
use crate::server::connections::tls::unix_now;
use gaggle_base::convert::text::read_pem;
use gaggle_base::topology::Acme;
use gaggle_client::v2::acme;
use gaggle_node::files::http_client::with_causes;

/// How long one request may take.
const REQUEST_MAX: Duration = Duration::from_secs(20);
/// The most bytes of a response. A certificate chain has a few thousand.
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// How the state of an order is polled.
const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.3).timeout(Duration::from_secs(60));
/// The bytes of an error that are kept. It must fit into the record of an attempt.
const ERROR_BYTES_MAX: usize = 3_500;

/// Why an attempt produced no certificate.
#[derive(Debug)]
pub(super) struct Failure {
    pub(super) kind: FailureKind,
    pub(super) message: String,
    /// Whether the server has forgotten or deactivated the account, so that a new one is needed.
    pub(super) is_account_lost: bool,
}

impl Failure {
    pub(super) fn new(kind: FailureKind, message: impl Display) -> Self {
        let mut message = message.to_string();
        if message.len() > ERROR_BYTES_MAX {
            // A link is usually at the end.
            let half = ERROR_BYTES_MAX / 2;
            message.replace_range(
                message.floor_char_boundary(half)..message.ceil_char_boundary(message.len() - half),
                "…",
            );
        }
        Self { kind, message, is_account_lost: false }
    }
}

/// A new certificate.
pub(super) struct Issued {
    /// The certificate, then its issuers.
    pub(super) chain: Vec<CertificateDer<'static>>,
    /// The private key, as PKCS #8.
    pub(super) key: Vec<u8>,
}

/// What an error response says beyond the fields that the ACME library keeps.
#[derive(Clone, Default)]
struct ErrorHints {
    /// The time in its `Retry-After` header.
    retry_at: Option<u64>,
    link: Option<String>,
}

/// An HTTPS client that remembers the hints of its last response.
#[derive(Clone)]
struct Https {
    client: Arc<Outbound>,
    last_error: watch::Sender<ErrorHints>,
}

impl Https {
    async fn send(
        self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Result<BytesResponse, Box<dyn StdError + Send + Sync>> {
        let (parts, body) = request.into_parts();
        let url = Url::parse(&parts.uri.to_string())?;
        if url.scheme() != "https" {
            return Err(format!("{url} is not an HTTPS URL").into());
        }
        let body = body.collect().await?.to_bytes().to_vec();
        let fetched = self.client.request(parts.method, url, (parts.headers, body), RESPONSE_BYTES_MAX).await?;
        if fetched.is_truncated {
            return Err(format!("the response has more than {RESPONSE_BYTES_MAX} bytes").into());
        }
        let now = unix_now();
        let error = Some(&fetched).filter(|fetched| !fetched.status.is_success());
        self.last_error.send_replace(ErrorHints {
            retry_at: error.and_then(|error| error.retry_after(now)).map(|delay| now.saturating_add(delay)),
            link: error.and_then(|error| help_link(&error.headers, &error.body)),
        });
        let mut response = Response::new(Full::new(Bytes::from(fetched.body)));
        *response.status_mut() = fetched.status;
        *response.headers_mut() = fetched.headers;
        Ok(response.into())
    }
}

impl HttpClient for Https {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        let sent = self.clone().send(request);
        Box::pin(async move { sent.await.map_err(Error::Other) })
    }
}

/// The page about an error: the problem document's `instance`, or a `Link` to help or to new terms of service.
fn help_link(headers: &HeaderMap, body: &[u8]) -> Option<String> {
    let instance =
        serde_json::from_slice::<serde_json::Value>(body).unwrap_or_default()["instance"].as_str().map(str::to_owned);
    let links = headers.get_all(header::LINK).iter().filter_map(|value| value.to_str().ok());
    let mut links = links.flat_map(|value| value.split('<')).filter_map(|link| link.split_once('>'));
    instance
        .or_else(|| Some(links.find(|(_, rel)| rel.contains("help") || rel.contains("terms-of-service"))?.0.to_owned()))
}

/// An ACME server.
pub(super) struct Authority<'a> {
    settings: &'a Acme,
    https: Https,
}

impl<'a> Authority<'a> {
    /// Loads the roots to trust: the file `ca`, which is relative to `base`, or else this machine's.
    pub(super) fn new(settings: &'a Acme, base: &Path) -> Result<Self, Failure> {
        let load = |file: PathBuf| {
            read_roots(&file).map_err(|error| {
                Failure::new(FailureKind::NoOrder, format_args!("cannot load {}: {error}", file.display()))
            })
        };
        let roots = settings.ca.as_ref().map(|ca| load(base.join(ca))).transpose()?;
        let client = Arc::new(Outbound::for_configured_server(roots, REQUEST_MAX));
        Ok(Self { settings, https: Https { client, last_error: watch::Sender::default() } })
    }

    /// The client for requests that need no account.
    pub(super) fn http(&self) -> &Outbound {
        &self.https.client
    }

    fn builder(&self) -> AccountBuilder {
        Account::builder_with_http(Box::new(self.https.clone()))
    }

    fn contact(&self) -> Option<String> {
        self.settings.contact.as_ref().map(|address| format!("mailto:{address}"))
    }

    /// Creates an account, and agrees to the server's terms of service.
    pub(super) async fn register(&self) -> Result<acme::Account, Failure> {
        let contact = self.contact();
        let contact = Vec::from_iter(contact.as_deref());
        let new = NewAccount { contact: &contact, terms_of_service_agreed: true, only_return_existing: false };
        let created = self.builder().create(&new, self.settings.directory.clone(), None).await;
        let (account, credentials) = created.map_err(|error| self.failure(&error, FailureKind::NoOrder))?;
        Ok(acme::Account {
            url: account.id().to_owned(),
            key: credentials.private_key().secret_pkcs8_der().to_vec(),
            thumbprint: account.key_thumbprint().to_owned(),
        })
    }

    /// Orders a certificate for a name. The server may send its challenge to any gateway.
    pub(super) async fn order(
        &self,
        account: &acme::Account,
        name: &str,
        replaces: Option<CertificateIdentifier<'static>>,
    ) -> Result<Issued, Failure> {
        let mut order = self.place(account, name, replaces).await.map_err(|error| Failure {
            is_account_lost: is_account_lost(&error),
            ..self.failure(&error, FailureKind::NoOrder)
        })?;
        complete(&mut order, name).await.map_err(|error| self.failure(&error, FailureKind::Rejected))
    }

    /// Ends an account, and with it the authorizations that would let its key order without a challenge.
    pub(super) async fn deactivate(&self, account: &acme::Account) -> Result<(), Failure> {
        match async { self.open(account).await?.deactivate().await }.await {
            Err(error) if !is_account_lost(&error) => Err(self.failure(&error, FailureKind::NoOrder)),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    async fn open(&self, account: &acme::Account) -> Result<Account, Error> {
        let url = account.url.clone();
        let directory = self.settings.directory.clone();
        self.builder().from_parts(url, account.key.as_slice().into(), directory).await
    }

    async fn place(
        &self,
        account: &acme::Account,
        name: &str,
        replaces: Option<CertificateIdentifier<'static>>,
    ) -> Result<Order, Error> {
        let account = self.open(account).await?;
        // The address may have changed since the account was created.
        if let Some(contact) = self.contact()
            && let Err(error) = account.update_contacts(&[contact.as_str()]).await
        {
            tracing::warn!(%error, "cannot update the contact of the ACME account");
        }
        let names = [Identifier::Dns(name.to_owned())];
        // Naming the old certificate exempts the order from rate limits. A server may lack ARI, or know of a replacement.
        if let Some(old) = replaces {
            match account.new_order(&NewOrder::new(&names).replaces(old)).await {
                Err(error) if self.https.last_error.borrow().retry_at.is_none() => {
                    tracing::debug!(%error, "cannot order a replacement")
                }
                result => return result,
            }
        }
        account.new_order(&NewOrder::new(&names)).await
    }

    /// Classifies an error. `otherwise` is the kind if the server has not rejected anything.
    fn failure(&self, error: &Error, otherwise: FailureKind) -> Failure {
        let ErrorHints { retry_at, link } = self.https.last_error.borrow().clone();
        let Error::Api(problem) = error else {
            let kind = if retry_at.is_some() { FailureKind::RateLimited(retry_at) } else { otherwise };
            return Failure::new(kind, with_causes(error));
        };
        let is_limited = retry_at.is_some() || is_problem(error, "rateLimited");
        let kind = if is_limited { FailureKind::RateLimited(retry_at) } else { FailureKind::Rejected };
        let text = problem.to_string();
        let link = link.filter(|link| !text.contains(link)).map(|link| format!("; see {link}")).unwrap_or_default();
        Failure::new(kind, format_args!("{}{link}", text.trim_start_matches("API error: ")))
    }
}

fn is_account_lost(error: &Error) -> bool {
    is_problem(error, "accountDoesNotExist") || is_problem(error, "unauthorized")
}

/// Whether the server has reported this error type of RFC 8555.
fn is_problem(error: &Error, name: &str) -> bool {
    let Error::Api(problem) = error else { return false };
    problem.r#type.as_deref().and_then(|kind| kind.strip_prefix("urn:ietf:params:acme:error:")) == Some(name)
}

fn read_roots(file: &Path) -> Result<RootCertStore, Box<dyn StdError>> {
    let mut roots = RootCertStore::empty();
    for root in CertificateDer::pem_slice_iter(&read_pem(file)?) {
        roots.add(root?)?;
    }
    if roots.is_empty() {
        return Err("it holds no certificate".into());
    }
    Ok(roots)
}

/// Has the challenge validated, then requests the certificate for a new key.
async fn complete(order: &mut Order, name: &str) -> Result<Issued, Error> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status == AuthorizationStatus::Pending {
            authorization.challenge(ChallengeType::Http01).ok_or(Error::Unsupported("HTTP-01"))?.set_ready().await?;
        }
    }
    match order.poll_ready(&POLLING).await {
        Ok(OrderStatus::Ready) => {}
        // Only the challenge says why validation failed.
        Ok(_) => return Err(challenge_error(order).await.unwrap_or(Error::Other("the order is invalid".into()))),
        Err(error) => return Err(challenge_error(order).await.unwrap_or(error)),
    }
    let (key, request) = signing_request(name).map_err(|error| Error::Other(error.into()))?;
    order.finalize_csr(&request).await?;
    let pem = order.poll_certificate(&POLLING).await?;
    let chain = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<_, _>>();
    Ok(Issued { chain: chain.map_err(|error| Error::Other(error.into()))?, key })
}

async fn challenge_error(order: &mut Order) -> Option<Error> {
    let mut authorizations = order.authorizations();
    let mut authorization = authorizations.next().await?.ok()?;
    authorization.refresh().await.ok()?.challenges.iter().find_map(|challenge| challenge.error.clone()).map(Error::Api)
}

/// A new private key, and a certificate signing request for it.
fn signing_request(name: &str) -> Result<(Vec<u8>, Vec<u8>), rcgen::Error> {
    let key = KeyPair::generate()?;
    let mut params = CertificateParams::new([name.to_owned()])?;
    params.distinguished_name = DistinguishedName::new();
    Ok((key.serialize_der(), params.serialize_request(&key)?.der().to_vec()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_errors_link_is_in_its_body_or_in_a_header() {
        let links = "<https://ca.test/dir>;rel=\"index\", <https://ca.test/limits>;rel=\"help\"";
        let headers = HeaderMap::from_iter([(header::LINK, links.parse().unwrap())]);
        assert_eq!(help_link(&headers, b"{}").unwrap(), "https://ca.test/limits");
        assert_eq!(help_link(&headers, br#"{"instance": "https://ca.test/agree"}"#).unwrap(), "https://ca.test/agree");
    }

    #[tokio::test]
    async fn only_the_servers_own_errors_count_against_its_limits() {
        let folder = tempfile::tempdir().unwrap();
        let root = CertificateParams::default().self_signed(&KeyPair::generate().unwrap()).unwrap();
        std::fs::write(folder.path().join("ca.pem"), root.pem()).unwrap();
        let directory = "https://127.0.0.1:1/dir".to_owned();
        let settings = Acme { directory, ca: Some("ca.pem".into()), contact: None, http: 80 };
        let authority = Authority::new(&settings, folder.path()).unwrap();
        let detail = "why ".repeat(200);
        let problem = |name: &str| {
            let json = serde_json::json!({"type": format!("urn:ietf:params:acme:error:{name}"), "detail": detail});
            Error::Api(serde_json::from_value(json).unwrap())
        };
        let kind = |error| authority.failure(&error, FailureKind::NoOrder).kind;
        assert_eq!(kind(Error::Other("no route".into())), FailureKind::NoOrder);
        assert_eq!(kind(problem("rejectedIdentifier")), FailureKind::Rejected);
        assert_eq!(kind(problem("rateLimited")), FailureKind::RateLimited(None));
        let link = Some("https://ca.test/limits".to_owned());
        authority.https.last_error.send_replace(ErrorHints { retry_at: Some(500), link });
        let message = authority.failure(&problem("rateLimited"), FailureKind::NoOrder).message;
        assert!(message.starts_with(&detail) && message.ends_with("; see https://ca.test/limits"), "{message}");
        assert_eq!(kind(problem("rateLimited")), FailureKind::RateLimited(Some(500)));
    }
}
