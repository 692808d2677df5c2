//! Checks that other servers can discover a site that federates. It requests nothing but the site's own pinned URL
//! and the domain of its handles.

use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::http::{Request, header};
use serde_json::Value;

use super::finding::{Finding, bad, good};
use crate::error::Error;
use crate::federation::handle_domain;
use crate::topology_file::TopologyFile;
use gaggle_base::topology::FederationConfig;
use gaggle_client::v2::Client;
use gaggle_client::v2::federation_model::FederationSite;
use gaggle_client::v2::former::FormerAccount;
use gaggle_federation::discovery::WebFinger;
use gaggle_federation::{MEDIA_TYPE, authority, http_url, same_origin};
use gaggle_node::files::http_client::{HttpClient, HttpClientBuilder, with_causes};

const CHECK: &str = "federation";
/// How long the cluster may take to respond, and the site for each document.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
const RESPONSE_BYTES_MAX: usize = 64 << 10;

/// Finds nothing if federation is off. A practice restore is not checked either, because its pinned URL is the original's.
pub(super) async fn check(file: &TopologyFile) -> Vec<Finding> {
    let Some(config) = file.settings.federation.as_ref().filter(|_| !file.settings.is_drill) else { return Vec::new() };
    let mut findings = Vec::new();
    if config.allows_http {
        let message = "federation.allow_http is on, so posts may cross the network unencrypted";
        findings.push(bad(CHECK, message, "it is for tests; run `gaggle config unset federation.allow_http`"));
    }
    match read_pinned(file).await {
        Ok(Some(site)) if site.takeover.as_ref().is_some_and(|takeover| takeover.finished.is_none()) => {
            findings.push(good(CHECK, "skipped until the takeover has finished"));
        }
        Ok(Some(site)) => {
            let pinned = &site.url;
            if *pinned != config.url {
                let message = format!("other servers know this site as {pinned}, but web.url is {}", config.url);
                findings.push(bad(CHECK, message, format!("run `gaggle config set web.url {pinned}`")));
            }
            let hint = "check the DNS record and the certificate, and that a proxy passes on every path";
            findings.push(match discover(&site).await {
                Ok(()) => good(CHECK, format!("WebFinger, the server actor and NodeInfo respond at {pinned}")),
                Err(problem) => bad(CHECK, format!("other servers cannot discover this site: {problem}"), hint),
            });
            findings.extend(check_handles(config, &site).await);
        }
        Ok(None) => {
            let hint = "a gateway does that once most hosts are up; see `gaggle status`";
            findings.push(bad(CHECK, "the site has not created its key yet", hint));
        }
        // The other checks report why.
        Err(_) => {
            findings.push(good(CHECK, "skipped, because the cluster does not respond to this user as an operator"))
        }
    }
    findings
}

/// The site's identity.
async fn read_pinned(file: &TopologyFile) -> Result<Option<FederationSite>, Error> {
    let client = Client::connect(file.operator_options()?.timeout(RESPONSE_TIMEOUT)).await?;
    let pinned = client.values::<FederationSite>().await;
    client.close().await;
    Ok(pinned?.pop())
}

/// Finds nothing if the handles have the domain of the site's URL, as they are meant to.
async fn check_handles(config: &FederationConfig, site: &FederationSite) -> Vec<Finding> {
    let base = &site.url;
    let domain = &handle_domain(base, site.handle_domain.as_deref());
    let mut findings = Vec::new();
    if let Some(wanted) = config.handle_domain.as_ref().filter(|wanted| *wanted != domain) {
        let message = format!("other servers know the handles at {domain}, but federation.handle_domain is {wanted}");
        findings.push(bad(CHECK, message, format!("run `gaggle config set federation.handle_domain {domain}`")));
    }
    if *domain != handle_domain(base, None) {
        let hint = format!("redirect /.well-known/webfinger at {domain} to {base}, with its query");
        findings.push(match follow_handle(site, domain).await {
            Ok(()) => good(CHECK, format!("WebFinger at {domain} leads to {base}")),
            Err(problem) => bad(CHECK, format!("other servers cannot find the handles at {domain}: {problem}"), hint),
        });
    }
    findings
}

/// Looks up a handle at its domain, which must pass the request on or redirect it to the site.
async fn follow_handle(site: &FederationSite, domain: &str) -> Result<(), String> {
    let base = &site.url;
    let FormerAccount { uri: actor, name, .. } = site.actor();
    let origin = format!("{}://{domain}", base.split(':').next().unwrap_or_default());
    let http = HttpClientBuilder::for_urls(&[base, &origin], RESPONSE_TIMEOUT).and_then(HttpClientBuilder::build);
    let http = http.map_err(|error| error.to_string())?;

    let mut url = format!("{origin}/.well-known/webfinger?resource=acct:{name}@{domain}");
    if let Some(location) = redirect(&http, &url).await {
        if !location.starts_with(&format!("{base}/")) {
            return Err(format!("{url} redirects to {location}"));
        }
        url = location;
    }
    check_webfinger(&http, &url, &actor).await
}

/// Where a URL redirects to, if it does.
async fn redirect(http: &HttpClient, url: &str) -> Option<String> {
    let request = Request::get(url).body(Body::empty()).ok()?;
    let response = tokio::time::timeout(RESPONSE_TIMEOUT, http.request(request)).await.ok()?.ok()?;
    let location = response.headers().get(header::LOCATION).filter(|_| response.status().is_redirection())?;
    location.to_str().ok().map(str::to_owned)
}

async fn check_webfinger(http: &HttpClient, url: &str, actor: &str) -> Result<(), String> {
    let found = WebFinger::parse(get(http, url, "application/jrd+json").await?.to_string().as_bytes());
    if found.actor == http_url(actor) { Ok(()) } else { Err(format!("{url} does not lead to {actor}")) }
}

/// Takes the steps of another server, and returns the first problem.
async fn discover(identity: &FederationSite) -> Result<(), String> {
    let base = &identity.url;
    let FormerAccount { uri: actor, name, .. } = identity.actor();
    let site = http_url(base).ok_or_else(|| format!("{base} is not a valid URL"))?;
    let http = HttpClientBuilder::for_urls(&[base], RESPONSE_TIMEOUT).and_then(HttpClientBuilder::build);
    let http = http.map_err(|error| error.to_string())?;

    let url = format!("{base}/.well-known/webfinger?resource=acct:{name}@{}", authority(&site));
    check_webfinger(&http, &url, &actor).await?;
    let document = get(&http, &actor, MEDIA_TYPE).await?;
    if document["id"] != *actor || !document["publicKey"]["publicKeyPem"].is_string() {
        return Err(format!("{actor} is not this site's actor"));
    }
    let url = format!("{base}/.well-known/nodeinfo");
    let links = get(&http, &url, "application/json").await?;
    let link = links["links"][0]["href"].as_str().and_then(http_url).filter(|link| same_origin(link, &site));
    let link = link.ok_or_else(|| format!("{url} does not lead to {base}"))?;
    if get(&http, link.as_str(), "application/json").await?["software"]["name"] != "gaggle" {
        return Err(format!("{link} does not describe this site"));
    }
    Ok(())
}

/// Fetches a JSON document, and follows no redirect.
async fn get(http: &HttpClient, url: &str, accept: &str) -> Result<Value, String> {
    let fetch = async {
        let request = Request::get(url).header(header::ACCEPT, accept).body(Body::empty());
        let response = http.request(request.map_err(|error| error.to_string())?).await;
        let (head, body) = response.map_err(|error| with_causes(&error))?.into_parts();
        if !head.status.is_success() {
            return Err(format!("it responds with {}", head.status));
        }
        let bytes = to_bytes(Body::new(body), RESPONSE_BYTES_MAX).await.map_err(|error| with_causes(&error))?;
        serde_json::from_slice(&bytes).map_err(|_| "its response is not JSON".to_owned())
    };
    let fetched =
        tokio::time::timeout(RESPONSE_TIMEOUT, fetch).await.unwrap_or_else(|_| Err("it timed out".to_owned()));
    fetched.map_err(|problem| format!("cannot read {url} ({problem})"))
}
