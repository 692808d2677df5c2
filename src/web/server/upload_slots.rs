//! Limits on the uploads that one gateway receives and processes at once.

use std::sync::Arc;

use tokio::sync::{Semaphore, SemaphorePermit};

use crate::client::{Place, Places};
use crate::id::UserId;
use crate::web::error::{ApiError, ApiResult};

/// The most uploads in progress, in total and per user. Each has a file on disk.
const UPLOADS_MAX: usize = 64;
const USER_UPLOADS_MAX: usize = 6;
/// The most child processes for pictures, and for videos. They are separate, because a conversion can take minutes.
const DECODERS_MAX: usize = 2;

/// The free capacity for uploads.
pub(crate) struct UploadSlots {
    uploads: Arc<Places<UserId>>,
    pictures: Semaphore,
    videos: Semaphore,
}

impl UploadSlots {
    pub(crate) fn new() -> Self {
        Self {
            uploads: Places::new(UPLOADS_MAX, USER_UPLOADS_MAX),
            pictures: Semaphore::new(DECODERS_MAX),
            videos: Semaphore::new(DECODERS_MAX),
        }
    }

    /// Admits an upload, which counts until the permit is dropped.
    pub(crate) fn upload(&self, user: UserId) -> ApiResult<Place<UserId>> {
        self.uploads.take(user).ok_or_else(|| ApiError::rate_limited(2))
    }

    /// Waits until a child process may decode this job's file.
    pub(crate) async fn decoder(&self, job: &crate::media::Job) -> ApiResult<SemaphorePermit<'_>> {
        let slots = if job.is_picture() { &self.pictures } else { &self.videos };
        slots.acquire().await.map_err(ApiError::internal)
    }
}
