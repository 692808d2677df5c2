//! Serves the files of remote posts and profiles from a cache, which it fills when a file is first requested.
//!
//! Every request asks the cluster whether the post or profile still has the file, so a delete takes effect at once.

mod cache;
mod download;
pub(crate) mod purge;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::body::Body;
use axum::extract::Path;
use axum::http::header;
use axum::response::{IntoResponse, Redirect, Response};
use tokio::time::Instant;
use url::Url;

use self::cache::{Cache, CachedFile, NewFile};
use self::download::Downloads;
pub(crate) use self::download::is_allowed;
use crate::entities::attachment::{ORIGINAL, PREVIEW};
use crate::error::{ApiError, ApiResult};
use crate::federation::site::{Site, unavailable, unless_permanent};
use crate::ids;
use crate::media::response::{self, Description, blocking};
use crate::server::caches::file_cache::{CACHED_FILE_BYTES_MAX, SharedLookups};
use crate::server::caller::Visitor;
use crate::server::routing::get;
use crate::server::state::{Gateway, Routes};
use gaggle_base::id::UserId;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::remote::RemoteActor;
use gaggle_client::v2::{PostId, reads};
use gaggle_federation::{authority, http_url};
use gaggle_media::{Purpose, Rendition};

/// How long a file that has failed is not fetched again.
const FAILURE_TTL: Duration = Duration::from_secs(60);
/// The most failures that are remembered. At the limit, all are forgotten.
const FAILURES_MAX: usize = 10_000;
/// The picture for a missing header, and for the missing preview of a video.
const BLANK: &str = "/header.png";

/// `host_folder` is the data folder of the gateway's host.
pub(crate) fn routes(host_folder: &std::path::Path) -> Routes {
    let media = Arc::new(RemoteMedia {
        cache: Arc::new(Cache::new(host_folder)),
        downloads: Downloads::new(),
        fills: SharedLookups::default(),
        failures: Mutex::default(),
    });
    let handler = move |visitor, path| serve(Arc::clone(&media), visitor, path);
    Routes::new().route("/remote-media/{owner}/{key}/{variant}", get(handler))
}

struct RemoteMedia {
    cache: Arc<Cache>,
    downloads: Downloads,
    fills: SharedLookups<UserId, ApiResult<()>>,
    failures: Mutex<BTreeMap<UserId, (Instant, ApiError)>>,
}

/// A file of a remote post or profile.
struct Source {
    url: Url,
    /// The account whose post or profile has it.
    author: UserId,
    actor: RemoteActor,
    purpose: Purpose,
    /// How the cache notes its post or profile.
    name: String,
}

impl Source {
    /// The file with this key, if its owner is visible and still has it.
    async fn find(gateway: &Gateway, owner: &str, key: UserId) -> ApiResult<Option<Self>> {
        let (owner, author) = match (PostId::from_slug(owner), owner.parse()) {
            (Some(post), _) => (Object::Post(post.clone()), post.author),
            (None, Ok(user)) => (Object::Account(user), user),
            (None, Err(_)) => return Ok(None),
        };
        let client = gateway.client();
        let is_post = matches!(owner, Object::Post(_));
        let name = purge::source_name(&owner, key);
        let url = client.read(reads::federation::media(owner, key)).await?;
        let Some((text, state)) = url.zip(client.account_state(author).await?) else { return Ok(None) };
        let purpose = match state.profile.remote {
            _ if is_post => Purpose::Attachment,
            Some(profile) if profile.avatar.as_ref() == Some(&text) => Purpose::Avatar,
            Some(profile) if profile.header.as_ref() == Some(&text) => Purpose::Header,
            Some(_) | None => Purpose::Emoji,
        };
        Ok(http_url(&text).zip(state.actor).map(|(url, actor)| Self { url, author, actor, purpose, name }))
    }

    /// The key of its entry in the cache.
    fn key(&self) -> UserId {
        Cache::key(self.purpose, &self.url)
    }

    /// Files are often on another domain than their author, and a rule for either applies.
    fn is_allowed(&self, site: &Site) -> bool {
        let of_handle = self.actor.handle.split_once('@').map(|(_, domain)| domain);
        download::is_allowed(site, &self.url)
            && http_url(&self.actor.uri).is_some_and(|uri| !download::is_rejected(site, authority(&uri)))
            && !of_handle.is_some_and(|domain| download::is_rejected(site, domain))
    }

    /// The default picture that stands in for it.
    fn fallback(&self) -> Option<Response> {
        let avatar = (self.purpose == Purpose::Avatar).then(|| format!("/avatars/{}.png", ids::short(self.author)));
        avatar.as_deref().or((self.purpose == Purpose::Header).then_some(BLANK)).map(redirect)
    }
}

fn redirect(path: &str) -> Response {
    ([(header::ACCESS_CONTROL_ALLOW_ORIGIN, "*")], Redirect::temporary(path)).into_response()
}

async fn serve(
    media: Arc<RemoteMedia>,
    visitor: Visitor,
    Path((owner, key, variant)): Path<(String, String, String)>,
) -> ApiResult {
    let (Ok(key), Some(variant)) = (key.parse(), [ORIGINAL, PREVIEW].into_iter().find(|name| *name == variant)) else {
        return Err(ApiError::not_found());
    };
    let source = unless_permanent(Source::find(&visitor.gateway, &owner, key).await)?;
    let source = source.flatten().ok_or_else(ApiError::not_found)?;
    let cached = match media.get(&visitor.gateway, &source, variant).await {
        Ok(cached) => cached,
        Err(error) => return source.fallback().ok_or(error),
    };
    // A small picture is its own preview.
    if !cached.is_exact && !cached.format.content_type().starts_with("image/") {
        return Ok(redirect(BLANK));
    }
    let version = format!("{} {variant} {}", source.key(), cached.bytes);
    let description = Description { version, bytes: cached.bytes, format: Some(cached.format) };
    response::respond(&visitor.headers, description, |bytes| body(&visitor, cached, bytes)).await
}

async fn body(visitor: &Visitor, cached: CachedFile, bytes: Range<u64>) -> ApiResult<Body> {
    if cached.bytes > CACHED_FILE_BYTES_MAX {
        return response::stream(visitor, cached.file, bytes);
    }
    blocking(move || response::read(cached.file, bytes)).await.map(Body::from)
}

impl RemoteMedia {
    /// Opens a file, which is fetched if necessary. While federation is off, only the cache is read.
    async fn get(&self, gateway: &Arc<Gateway>, source: &Source, variant: &'static str) -> ApiResult<CachedFile> {
        let site = Site::when_ready(gateway).await;
        let key = source.key();
        if site.as_ref().is_some_and(|site| !source.is_allowed(site)) {
            return Err(ApiError::not_found());
        }
        if let Some(cached) = self.open(key, variant).await? {
            return Ok(cached);
        }
        let site = site.ok_or_else(ApiError::not_found)?;
        self.fills.get(key, Box::pin(self.fill(&site, source))).await?;
        self.open(key, variant).await?.ok_or_else(|| unavailable("The cache of remote media is full. Try again later"))
    }

    async fn open(&self, key: UserId, variant: &'static str) -> ApiResult<Option<CachedFile>> {
        let cache = Arc::clone(&self.cache);
        blocking(move || cache.open(key, variant)).await
    }

    fn failures(&self) -> MutexGuard<'_, BTreeMap<UserId, (Instant, ApiError)>> {
        self.failures.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Fetches a file, unless an earlier request has just done that or has failed.
    async fn fill(&self, site: &Site, source: &Source) -> ApiResult<()> {
        let key = source.key();
        if self.open(key, ORIGINAL).await?.is_some() {
            return Ok(());
        }
        if let Some((_, error)) = self.failures().get(&key).filter(|(at, _)| at.elapsed() < FAILURE_TTL) {
            return Err(error.clone());
        }
        self.store(site, source).await.inspect_err(|error| {
            let mut failures = self.failures();
            if failures.len() >= FAILURES_MAX {
                failures.clear();
            }
            failures.extend((!error.is_rate_limited()).then(|| (key, (Instant::now(), error.clone()))));
        })
    }

    async fn store(&self, site: &Site, source: &Source) -> ApiResult<()> {
        let finished = self.downloads.run(site, &source.url, source.purpose).await?;
        let file = |variant, path, rendition: Rendition| NewFile { variant, format: rendition.format, path };
        let mut files = vec![file(ORIGINAL, finished.output(), finished.processed.output)];
        files.extend(finished.processed.preview.map(|preview| file(PREVIEW, finished.preview(), preview)));
        let cache = Arc::clone(&self.cache);
        let key = source.key();
        let bytes_max = site.federation.config.media_cache_bytes;
        let name = source.name.clone();
        blocking(move || cache.insert(key, &name, &files, bytes_max)).await
    }
}
