//! Downloads a file of another server. It is as untrusted as an upload, so a child process encodes it again.

use std::time::Duration;

use axum::body::{Body, HttpBody};
use axum::http::StatusCode;
use futures_util::StreamExt;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use url::Url;

use crate::error::{ApiError, ApiResult};
use crate::federation::site::Site;
use crate::outbound::{REDIRECTS_MAX, redirect};
use gaggle_client::v2::key_of;
use gaggle_federation::authority;
use gaggle_media::{Finished, Job, Limits, Purpose};

/// The number of download queues. Servers are hashed to lanes, so a slow server delays only those in its own lane.
const LANES: usize = 8;
/// The most files in progress in one lane. Each is a file on disk.
const LANE_FILES_MAX: usize = 4;
/// How long a request waits for its lane.
const LANE_WAIT: Duration = Duration::from_secs(30);
/// How long a download may take, and how long it may stall.
const TIME_MAX: Duration = Duration::from_secs(120);
const STALL_MAX: Duration = Duration::from_secs(10);

/// The free capacity for downloads.
pub(super) struct Downloads {
    lanes: [Semaphore; LANES],
    /// One picture and one video are decoded at a time, which leaves a decoder of each kind for uploads.
    pictures: Semaphore,
    videos: Semaphore,
}

/// The error for any failure of the other server. Anonymous clients can see it, so the reason is only logged.
fn failed(reason: impl std::fmt::Display) -> ApiError {
    tracing::debug!(%reason, "cannot load a file of another server");
    ApiError::new(StatusCode::BAD_GATEWAY, "The file cannot be loaded from its server")
}

/// Whether the rule for a domain rejects its media.
pub(super) fn is_rejected(site: &Site, domain: &str) -> bool {
    site.rules.of(domain).is_some_and(|rule| rule.rejects_media)
}

/// Whether the rules allow a file at this URL.
pub(crate) fn is_allowed(site: &Site, url: &Url) -> bool {
    site.check(url).is_ok() && !is_rejected(site, authority(url))
}

impl Downloads {
    pub(super) fn new() -> Self {
        let lanes = std::array::from_fn(|_| Semaphore::new(LANE_FILES_MAX));
        Self { lanes, pictures: Semaphore::new(1), videos: Semaphore::new(1) }
    }

    /// Downloads and processes a file. Fails with 429 if too many others are in progress.
    pub(super) async fn run(&self, site: &Site, url: &Url, purpose: Purpose) -> ApiResult<Finished> {
        let lane = &self.lanes[usize::from(key_of(authority(url)).0[0]) % LANES];
        let _place = timeout(LANE_WAIT, lane.acquire()).await.map_err(|_| ApiError::rate_limited(5))?;
        let job = timeout(TIME_MAX, receive(site, url, purpose)).await.map_err(failed)??;
        let _turn = if job.is_picture() { &self.pictures } else { &self.videos }.acquire().await;
        let _decoder = site.gateway.upload_slots.decoder(&job).await?;
        job.run().await.map_err(failed)
    }
}

/// Writes a file to disk as it arrives, within the limits for uploads.
async fn receive(site: &Site, url: &Url, purpose: Purpose) -> ApiResult<Job> {
    let files = &site.gateway.files;
    let body = open(site, url.clone()).await?;
    let config = files.config();
    let picture_bytes = config.picture_bytes;
    let video_bytes = config.video_bytes;
    let declared = body.size_hint().exact();
    let bytes_max = picture_bytes.max(video_bytes);
    if declared > Some(bytes_max) {
        return Err(failed("the file is too large"));
    }
    // The input and the output are on disk at the same time.
    let scratch = files.scratch(declared.unwrap_or(bytes_max).saturating_mul(2))?;
    let limits = Limits { picture_bytes, picture_pixels: config.picture_pixels, video_bytes };
    let mut job = Job::new(scratch, purpose, limits).await?;
    let mut chunks = body.into_data_stream();
    while let Some(chunk) = timeout(STALL_MAX, chunks.next()).await.map_err(failed)? {
        job.write(&chunk.map_err(failed)?).await.map_err(failed)?;
    }
    Ok(job)
}

/// Starts a download. Redirects are followed here, so that the domain rules are checked at each hop.
async fn open(site: &Site, mut url: Url) -> ApiResult<Body> {
    for _ in 0..=REDIRECTS_MAX {
        if !is_allowed(site, &url) {
            return Err(failed("it redirects to a domain that is not allowed"));
        }
        let response = site.gateway.outbound.open(&url).await.map_err(failed)?;
        match redirect(&url, response.status(), response.headers()) {
            Some(next) => url = next,
            None if response.status() == StatusCode::OK => return Ok(response.into_body()),
            None => return Err(failed(response.status())),
        }
    }
    Err(failed("it redirects too often"))
}
