//! Fetches documents from other servers, through the guarded client and within the limits of one activity or search.

use std::time::Duration;

use axum::http::{HeaderValue, Method, StatusCode, header};
use tokio::time::{Instant, timeout_at};
use url::Url;

use super::site::{Site, unavailable};
use crate::error::{ApiError, ApiResult};
use crate::outbound::{Fetched, OutboundError};
use gaggle_federation::discovery::{Handle, WebFinger};
use gaggle_federation::limits::DOCUMENT_BYTES_MAX;
use gaggle_federation::{Document, Reference};

/// The requests and the time that one activity or search may use. Mastodon waits ten seconds for an inbox, and retries.
const REQUESTS_MAX: u32 = 30;
const TIME_MAX: Duration = Duration::from_secs(25);
const REDIRECTS_MAX: usize = 3;
const ACCEPT: &str =
    "application/activity+json, application/ld+json; profile=\"https://www.w3.org/ns/activitystreams\"";

/// Fetches for one cause.
pub(crate) struct Fetcher<'a> {
    pub(super) site: &'a Site,
    left: u32,
    deadline: Instant,
}

impl<'a> Fetcher<'a> {
    pub(super) fn new(site: &'a Site) -> Self {
        Self { site, left: REQUESTS_MAX, deadline: Instant::now() + TIME_MAX }
    }

    /// The document at a URL. One with another id, such as the post behind a web page's URL, is read again from there.
    pub(super) async fn document(&mut self, url: &Url) -> ApiResult<Document> {
        let (document, source) = self.parse(url).await?;
        let id = match &document {
            Document::Actor(actor) => &actor.id,
            Document::Object(note) => &note.id,
            // Nothing is stored from these alone.
            Document::Activity(_) | Document::Unsupported(_) => return Ok(document),
            // Its items are trusted as those of the server that was asked, so a redirect must not leave that server.
            Document::Collection(_) if source.origin() == url.origin() => return Ok(document),
            Document::Key(_) | Document::Tombstone(_) if document.is_from(&source) => return Ok(document),
            Document::Collection(_) | Document::Key(_) | Document::Tombstone(_) => return Err(foreign()),
        };
        if *id == source {
            return Ok(document);
        }
        let (again, source) = self.parse(id).await?;
        if again.id() == Some(id) && again.is_from(&source) { Ok(again) } else { Err(foreign()) }
    }

    /// The document of a reference in what `source` has served.
    pub(super) async fn follow(&mut self, reference: &Reference, source: &Url) -> ApiResult<Document> {
        match (reference.embedded(), reference.id()) {
            (Some(document @ Document::Collection(_)), _) => Ok(document.clone()),
            (Some(document), _) if document.is_from(source) => Ok(document.clone()),
            (_, Some(id)) => self.document(id).await,
            (_, None) => Err(foreign()),
        }
    }

    /// What a domain says about a handle.
    pub(super) async fn webfinger(&mut self, handle: &Handle) -> ApiResult<WebFinger> {
        let allows_http = self.site.federation.config.allows_http;
        let url = |scheme| handle.webfinger_url(scheme).filter(|_| allows_http || !handle.has_port());
        let url =
            |scheme| url(scheme).ok_or_else(|| ApiError::unprocessable(format!("{handle} is not a valid handle")));
        let response = match self.get(&url("https")?, "application/jrd+json").await {
            Err(_) if allows_http => self.get(&url("http")?, "application/jrd+json").await,
            response => response,
        };
        Ok(WebFinger::parse(&response?.body))
    }

    async fn parse(&mut self, url: &Url) -> ApiResult<(Document, Url)> {
        let response = self.get(url, ACCEPT).await?;
        // Otherwise a file that a user has uploaded there could pass for a document of that server.
        let kind = response.headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
        if !is_activity_type(kind) {
            return Err(ApiError::unprocessable(format!("{url} is not an ActivityPub document")));
        }
        Ok((gaggle_federation::parse(&response.body).map_err(ApiError::invalid)?, response.url))
    }

    /// Follows redirects itself, because each hop has a signature and a domain of its own.
    async fn get(&mut self, url: &Url, accept: &'static str) -> ApiResult<Fetched> {
        let (site, mut url) = (self.site, url.clone());
        for _ in 0..=REDIRECTS_MAX {
            url.set_fragment(None);
            site.check(&url)?;
            self.left =
                self.left.checked_sub(1).ok_or_else(|| ApiError::unprocessable("This needs too many fetches"))?;
            let mut headers = site.sign(&site.server_actor(), "GET", &url, None)?;
            headers.insert(header::ACCEPT, HeaderValue::from_static(accept));
            let request = async {
                let _permit = site.federation.fetches.acquire().await;
                site.gateway.outbound.request(Method::GET, url.clone(), (headers, Vec::new()), DOCUMENT_BYTES_MAX).await
            };
            let response = match timeout_at(self.deadline, request).await {
                Ok(Ok(response)) => response,
                Ok(Err(OutboundError::Forbidden(reason))) => return Err(ApiError::unprocessable(reason)),
                Ok(Err(OutboundError::Failed(reason))) => {
                    return Err(unavailable(format!("Cannot fetch {url}: {reason}")));
                }
                Err(_) => return Err(unavailable(format!("Cannot fetch {url} in time"))),
            };
            match response.redirect() {
                Some(next) => url = next,
                None => return checked(response),
            }
        }
        Err(ApiError::unprocessable(format!("{url} redirects more than {REDIRECTS_MAX} times")))
    }
}

fn checked(response: Fetched) -> ApiResult<Fetched> {
    let Fetched { url, status, .. } = &response;
    match *status {
        _ if response.is_transient() => Err(unavailable(format!("{url} responds with {status}"))),
        StatusCode::NOT_FOUND | StatusCode::GONE => Err(ApiError::not_found()),
        _ if !status.is_success() => Err(ApiError::unprocessable(format!("{url} responds with {status}"))),
        _ if response.is_truncated => Err(ApiError::unprocessable(format!("{url} is too large"))),
        _ => Ok(response),
    }
}

/// Whether a `Content-Type` or `Accept` header names ActivityPub.
pub(super) fn is_activity_type(header: &str) -> bool {
    let names = header.split(',').map(|one| one.split(';').next().unwrap_or_default().trim().to_ascii_lowercase());
    names.into_iter().any(|name| name == gaggle_federation::MEDIA_TYPE || name == "application/ld+json")
}

fn foreign() -> ApiError {
    ApiError::unprocessable("A server has sent a document that is not its own")
}
