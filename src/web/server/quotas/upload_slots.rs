//! Limits on the uploads and downloads of one gateway.

use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

use crate::error::{ApiError, ApiResult};
use gaggle_base::id::UserId;
use gaggle_base::rate_limit::RateLimit;
use gaggle_base::topology::MediaConfig;
use gaggle_client::{Place, Places};
use gaggle_media::Job;
use gaggle_node::machine::memory_bytes;

/// The most uploads in progress, in total and per user. Each has a file on disk.
const UPLOADS_MAX: usize = 64;
const USER_UPLOADS_MAX: usize = 6;
/// The most child processes for pictures, and for videos. They are separate, because a conversion can take minutes.
const DECODERS_MAX: usize = 2;
/// A decoder can take hundreds of megabytes, so a machine with less memory than this runs one of each kind.
const SMALL_MACHINE_BYTES: u64 = 1_500_000_000;
/// The most streamed downloads, in total and per address. Each holds a file descriptor and a few chunks.
const DOWNLOADS_MAX: usize = 1_024;
const ADDRESS_DOWNLOADS_MAX: usize = 64;
/// The most imports and downloads of archives, in total and per user. Each can take hours, and tens of megabytes.
const ARCHIVES_MAX: usize = 16;
const USER_ARCHIVES_MAX: usize = 2;
/// A user may store this fraction of the quota in an hour. Deleted files leave the quota at once, and the disk only later.
const QUOTA_SHARE: u64 = 5;
/// The most pictures of linked pages that are fetched at once. Each is held in memory.
const LINK_IMAGES_MAX: usize = 4;
/// The bytes of such pictures that one user's links may store in a day. They count against no quota.
const LINK_IMAGE_DAILY_BYTES_MAX: u64 = 10_000_000;

/// The free capacity for uploads and downloads.
pub struct UploadSlots {
    uploads: Arc<Places<UserId>>,
    /// The disk space that the uploads in progress may need.
    reserved: Arc<AtomicU64>,
    pictures: Semaphore,
    videos: Semaphore,
    start: Instant,
    stored: Mutex<RateLimit<UserId>>,
    link_images: Semaphore,
    link_image_bytes: Mutex<RateLimit<UserId>>,
    downloads: Arc<Places<IpAddr>>,
    archives: Arc<Places<UserId>>,
}

/// An upload in progress. It counts until it is dropped.
pub struct UploadPermit {
    _place: Place<UserId>,
    reserved: Arc<AtomicU64>,
    bytes: u64,
}

impl UploadPermit {
    /// The disk space that all uploads in progress may need, this one included.
    pub fn all_reserved(&self) -> u64 {
        self.reserved.load(Ordering::Relaxed)
    }
}

impl Drop for UploadPermit {
    fn drop(&mut self) {
        self.reserved.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

impl UploadSlots {
    pub(crate) fn new(config: &MediaConfig) -> Self {
        let hourly = (config.quota_bytes / QUOTA_SHARE).max(2 * config.video_bytes.max(config.picture_bytes));
        let decoders = if memory_bytes() < SMALL_MACHINE_BYTES { 1 } else { DECODERS_MAX };
        Self {
            uploads: Places::new(UPLOADS_MAX, USER_UPLOADS_MAX),
            reserved: Arc::default(),
            pictures: Semaphore::new(decoders),
            videos: Semaphore::new(decoders),
            start: Instant::now(),
            stored: Mutex::new(RateLimit::new(hourly, Duration::from_secs(3_600))),
            link_images: Semaphore::new(LINK_IMAGES_MAX),
            link_image_bytes: Mutex::new(RateLimit::new(LINK_IMAGE_DAILY_BYTES_MAX, gaggle_base::time::DAY)),
            downloads: Places::new(DOWNLOADS_MAX, ADDRESS_DOWNLOADS_MAX),
            archives: Places::new(ARCHIVES_MAX, USER_ARCHIVES_MAX),
        }
    }

    /// Admits an upload that may need so many bytes of temporary space.
    pub fn upload(&self, user: UserId, bytes: u64) -> ApiResult<UploadPermit> {
        let _place = self.uploads.take(user).ok_or_else(|| ApiError::rate_limited(2))?;
        self.reserved.fetch_add(bytes, Ordering::Relaxed);
        Ok(UploadPermit { _place, reserved: Arc::clone(&self.reserved), bytes })
    }

    /// Waits until a child process may decode this job's file.
    pub(crate) async fn decoder(&self, job: &Job) -> ApiResult<SemaphorePermit<'_>> {
        let slots = if job.is_picture() { &self.pictures } else { &self.videos };
        slots.acquire().await.map_err(ApiError::internal)
    }

    /// Counts bytes that are about to be stored against the user's hourly limit.
    pub(crate) fn store(&self, user: UserId, bytes: u64) -> ApiResult<()> {
        let now = gaggle_base::time::Instant::default() + self.start.elapsed();
        let taken = self.stored.lock().unwrap_or_else(PoisonError::into_inner).take(now, user, bytes);
        taken.map_err(|wait| ApiError::rate_limited(wait.as_secs() + 1))
    }

    /// Waits until the picture of a linked page may be fetched.
    pub(crate) async fn link_image(&self) -> ApiResult<SemaphorePermit<'_>> {
        self.link_images.acquire().await.map_err(ApiError::internal)
    }

    /// Counts such a picture against the daily limit of the user who posted the link, if it fits.
    pub(crate) fn may_store_link_image(&self, user: UserId, bytes: u64) -> bool {
        let now = gaggle_base::time::Instant::default() + self.start.elapsed();
        self.link_image_bytes.lock().unwrap_or_else(PoisonError::into_inner).take(now, user, bytes).is_ok()
    }

    /// Admits the import or download of an archive, which counts until the permit is dropped.
    pub fn archive(&self, user: UserId) -> ApiResult<Place<UserId>> {
        self.archives.take(user).ok_or_else(|| ApiError::rate_limited(60))
    }

    /// Admits a streamed download, which counts until the permit is dropped.
    pub(crate) fn download(&self, addr: IpAddr) -> ApiResult<Place<IpAddr>> {
        self.downloads.take(addr).ok_or_else(|| ApiError::rate_limited(2))
    }
}
