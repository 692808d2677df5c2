//! Fetches documents from other servers, through the guarded client and within the limits of one activity or search.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use axum::http::{HeaderValue, Method, StatusCode, header};
use tokio::time::{Instant, timeout_at};
use url::Url;

use super::site::{Site, unavailable};
use crate::error::{ApiError, ApiResult};
use crate::outbound::{Fetched, OutboundError};
use crate::server::federation::Work;
use gaggle_federation::discovery::{Handle, WebFinger};
use gaggle_federation::limits::DOCUMENT_BYTES_MAX;
use gaggle_federation::{Collection, Document, Reference, authority, is_activity_type, same_origin};
use gaggle_net::tasks::spawn_blocking;

/// The bounds on the fetches for one cause.
#[derive(Clone, Copy)]
pub(super) struct Bounds {
    requests: u32,
    seconds: u64,
    /// The missing ancestors that are fetched for a post. Further ones follow when a user opens the thread.
    pub(super) ancestors: usize,
    /// Whether the requests use the slots, and count against the limit per domain, of background work.
    is_background: bool,
}

impl Bounds {
    /// Mastodon waits ten seconds for an inbox, and retries.
    const ACTIVITY: Self = Self { requests: 30, seconds: 25, ancestors: 8, is_background: false };
    pub(super) const SEARCH: Self = Self { requests: 150, ancestors: 40, ..Self::ACTIVITY };
    /// One post or account in the background.
    pub(super) const SINGLE: Self = Self { is_background: true, ..Self::ACTIVITY };
    pub(super) const PROFILE: Self = Self { requests: 300, seconds: 120, ..Self::SINGLE };
    pub(super) const THREAD: Self = Self { requests: 2_500, seconds: 600, ..Self::SINGLE };
}

const REDIRECTS_MAX: usize = 3;
const ACCEPT: &str =
    "application/activity+json, application/ld+json; profile=\"https://www.w3.org/ns/activitystreams\"";

/// Fetches for one cause. Its clones share its bounds.
#[derive(Clone)]
pub(crate) struct Fetcher<'a> {
    pub(super) site: &'a Site,
    pub(super) bounds: Bounds,
    /// The URL of this site to which a fetch has led, and at which it has ended.
    pub(super) local_target: Option<Url>,
    used: Arc<AtomicU32>,
    deadline: Instant,
}

impl<'a> Fetcher<'a> {
    pub(super) fn new(site: &'a Site) -> Self {
        Self::within(site, Bounds::ACTIVITY)
    }

    pub(super) fn within(site: &'a Site, bounds: Bounds) -> Self {
        Self {
            site,
            bounds,
            local_target: None,
            used: Arc::default(),
            deadline: Instant::now() + Duration::from_secs(bounds.seconds),
        }
    }

    /// A clone for something optional, which gives up sooner.
    pub(super) fn hurried(&self, time: Duration) -> Self {
        Self { deadline: self.deadline.min(Instant::now() + time), ..self.clone() }
    }

    pub(super) fn is_exhausted(&self) -> bool {
        self.used.load(Ordering::Relaxed) >= self.bounds.requests || Instant::now() >= self.deadline
    }

    /// A collection or a page that the server of `origin` has named. One from elsewhere could embed forged posts of that.
    pub(super) async fn page(&mut self, page: &Reference, origin: &Url) -> ApiResult<Collection> {
        if page.id().is_some_and(|id| !same_origin(id, origin)) {
            return Err(foreign());
        }
        let Document::Collection(page) = self.follow(page, origin).await? else { return Err(foreign()) };
        Ok(page)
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
            Document::Key(_) | Document::Stamp(_) | Document::Tombstone(_) if document.is_from(&source) => {
                return Ok(document);
            }
            Document::Collection(_) | Document::Key(_) | Document::Stamp(_) | Document::Tombstone(_) => {
                return Err(foreign());
            }
        };
        if *id == source {
            return Ok(document);
        }
        let (again, source) = self.parse(id).await?;
        let is_stored_kind = matches!(again, Document::Actor(_) | Document::Object(_));
        if is_stored_kind && again.id() == Some(id) && again.is_from(&source) { Ok(again) } else { Err(foreign()) }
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

    /// The ActivityPub document that a web page names as its alternate, in a `Link` header or in its HTML.
    pub(super) async fn alternate(&mut self, page: &Url) -> Option<Url> {
        let Fetched { url, headers, body, .. } = self.get(page, "text/html").await.ok()?;
        let in_header = headers.get_all(header::LINK).iter().find_map(|value| alternate_in(value.to_str().ok()?));
        let in_page = move || gaggle_federation::html::alternate(&String::from_utf8_lossy(&body), is_activity_type);
        let target = spawn_blocking(move || in_header.or_else(in_page)).await.ok()??;
        url.join(&target).ok()
    }

    /// What a domain says about a handle.
    pub(super) async fn webfinger(&mut self, handle: &Handle) -> ApiResult<WebFinger> {
        let allows_http = self.site.federation.config.allows_http;
        let url = |scheme| handle.webfinger_url(scheme).filter(|_| allows_http || !handle.has_port());
        let url =
            |scheme| url(scheme).ok_or_else(|| ApiError::unprocessable(format!("{handle} is not a valid handle")));
        let response = match self.discover(handle, url("https")?).await {
            Err(_) if allows_http => self.discover(handle, url("http")?).await,
            response => response,
        };
        Ok(WebFinger::parse(&response?.body))
    }

    /// A domain without WebFinger may name another server's in its host-meta document.
    async fn discover(&mut self, handle: &Handle, url: Url) -> ApiResult<Fetched> {
        const JRD: &str = "application/jrd+json";
        match self.get(&url, JRD).await {
            Err(error) if error.is_not_found() => {
                let document =
                    self.get(&url.join("host-meta").map_err(ApiError::internal)?, "application/xrd+xml").await;
                let delegated = document.ok().and_then(|document| handle.url_by_host_meta(&document.body));
                self.get(&delegated.filter(|other| *other != url).ok_or(error)?, JRD).await
            }
            response => response,
        }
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
    pub(super) async fn get(&mut self, url: &Url, accept: &'static str) -> ApiResult<Fetched> {
        let site = self.site;
        let mut url = url.clone();
        for _ in 0..=REDIRECTS_MAX {
            url.set_fragment(None);
            self.local_target = site.is_local(&url).then(|| url.clone());
            site.check(&url)?;
            if self.used.fetch_add(1, Ordering::Relaxed) >= self.bounds.requests {
                return Err(ApiError::unprocessable("This needs too many fetches"));
            }
            let slots = if self.bounds.is_background {
                site.federation
                    .take(Work::BackgroundFetch, authority(&url))
                    .map_err(|wait| ApiError::rate_limited(wait.as_secs() + 1))?;
                &site.federation.background_fetches
            } else {
                &site.federation.fetches
            };
            let mut headers = site.sign(&site.server_key(), "GET", &url, None, None)?;
            headers.insert(header::ACCEPT, HeaderValue::from_static(accept));
            let request = async {
                let _permit = slots.acquire().await;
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

fn alternate_in(header: &str) -> Option<String> {
    header.split('<').filter_map(|link| link.split_once('>')).find_map(|(target, parameters)| {
        let value = |name: &str| {
            let found = parameters.split(';').find_map(|parameter| parameter.trim().strip_prefix(name))?;
            Some(found.trim_matches(['"', ',']))
        };
        let is_alternate = value("rel=")?.split(' ').any(|relation| relation == "alternate");
        (is_alternate && is_activity_type(value("type=")?)).then(|| target.to_owned())
    })
}

fn checked(response: Fetched) -> ApiResult<Fetched> {
    let Fetched { url, status, .. } = &response;
    match *status {
        _ if response.is_transient() => Err(unavailable(format!("{url} responds with {status}"))),
        StatusCode::NOT_FOUND => Err(ApiError::not_found()),
        StatusCode::GONE => Err(ApiError::gone()),
        _ if !status.is_success() => Err(ApiError::unprocessable(format!("{url} responds with {status}"))),
        _ if response.is_truncated => Err(ApiError::unprocessable(format!("{url} is too large"))),
        _ => Ok(response),
    }
}

fn foreign() -> ApiError {
    ApiError::unprocessable("A server has sent a document that is not its own")
}
