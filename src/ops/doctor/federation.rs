//! Checks that other servers can discover a site that federates. It requests nothing but the site's own pinned URL.

use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::http::{Request, header};
use serde_json::Value;

use super::finding::{Finding, bad, good};
use crate::error::Error;
use crate::federation::pinned_url;
use crate::topology_file::TopologyFile;
use gaggle_client::v2::Client;
use gaggle_federation::discovery::WebFinger;
use gaggle_federation::{MEDIA_TYPE, authority, http_url, same_origin};
use gaggle_node::files::http_client::{HttpClient, HttpClientBuilder, with_causes};

const CHECK: &str = "federation";
/// The name of the actor that signs the site's fetches.
const SERVER_ACTOR: &str = "gaggle.site";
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
    match read_pinned_url(file).await {
        Ok(Some(pinned)) => {
            if pinned != config.url {
                let message = format!("other servers know this site as {pinned}, but web.url is {}", config.url);
                findings.push(bad(CHECK, message, format!("run `gaggle config set web.url {pinned}`")));
            }
            let hint = "check the DNS record and the certificate, and that a proxy passes on every path";
            findings.push(match discover(&pinned).await {
                Ok(()) => good(CHECK, format!("WebFinger, the server actor and NodeInfo respond at {pinned}")),
                Err(problem) => bad(CHECK, format!("other servers cannot discover this site: {problem}"), hint),
            });
        }
        Ok(None) => {
            let hint = "a gateway does that once most hosts are up and all are upgraded; see `gaggle status`";
            findings.push(bad(CHECK, "the site has not created its key yet", hint));
        }
        // The other checks report why.
        Err(_) => {
            findings.push(good(CHECK, "skipped, because the cluster does not respond to this user as an operator"))
        }
    }
    findings
}

async fn read_pinned_url(file: &TopologyFile) -> Result<Option<String>, Error> {
    let client = Client::connect(file.operator_options()?.timeout(RESPONSE_TIMEOUT)).await?;
    let url = pinned_url(&client).await;
    client.close().await;
    url
}

/// Takes the steps of another server, and returns the first problem.
async fn discover(base: &str) -> Result<(), String> {
    let site = http_url(base).ok_or_else(|| format!("{base} is not a valid URL"))?;
    let http = HttpClientBuilder::for_urls(&[base], RESPONSE_TIMEOUT).and_then(HttpClientBuilder::build);
    let http = http.map_err(|error| error.to_string())?;
    let actor = format!("{base}/actor");

    let url = format!("{base}/.well-known/webfinger?resource=acct:{SERVER_ACTOR}@{}", authority(&site));
    let found = WebFinger::parse(get(&http, &url, "application/jrd+json").await?.to_string().as_bytes());
    if found.actor != http_url(&actor) {
        return Err(format!("{url} does not lead to {actor}"));
    }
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
