//! Processes and stores received files, and keeps the record of each upload until a post or a profile uses it.

use std::path::Path;
use std::time::Duration;

use axum::http::StatusCode;

use crate::error::{ApiError, ApiResult};
use crate::media::form::Received;
use crate::server::caller::Caller;
use crate::server::quotas::upload_slots::UploadPermit;
use gaggle_base::error::Reason;
use gaggle_base::limits;
use gaggle_client::v2::{Attachment, Collection, FileRef, MediaFiles, MediaId, Operation, Value};
use gaggle_client::{ErrorCode, random_bytes};
use gaggle_media::{Finished, MediaError, Rendition};
use gaggle_node::files::FileError;

/// The first pause before an unknown upload is looked up again.
const RETRY_PAUSE: Duration = Duration::from_millis(10);

impl From<MediaError> for ApiError {
    fn from(error: MediaError) -> Self {
        let status = match error {
            MediaError::TooLarge(_) => StatusCode::PAYLOAD_TOO_LARGE,
            MediaError::Invalid(_) => StatusCode::UNPROCESSABLE_ENTITY,
            MediaError::Failed(_) => {
                tracing::warn!(%error, "an upload failed");
                StatusCode::INTERNAL_SERVER_ERROR
            }
        };
        Self::new(status, error.to_string())
    }
}

impl From<FileError> for ApiError {
    fn from(error: FileError) -> Self {
        let status = match error {
            FileError::DiskFull => StatusCode::INSUFFICIENT_STORAGE,
            FileError::Unavailable | FileError::Bucket(_) => StatusCode::SERVICE_UNAVAILABLE,
            FileError::Io(_) => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self::new(status, error.to_string())
    }
}

/// A new, unguessable id.
pub fn new_id() -> ApiResult<MediaId> {
    Ok(MediaId::new(random_bytes().map_err(ApiError::internal)?))
}

impl Received {
    /// Whether the file is a picture, which is processed quickly.
    pub fn is_picture(&self) -> bool {
        self.job.is_picture()
    }

    /// Decodes the file.
    pub async fn process(self, caller: &Caller) -> ApiResult<Clean> {
        let _decoder = caller.gateway.upload_slots.decoder(&self.job).await?;
        Ok(Clean { finished: self.job.run().await?, _permit: self.permit })
    }
}

/// A processed file that is not stored yet.
pub struct Clean {
    finished: Finished,
    _permit: UploadPermit,
}

impl Clean {
    /// Stores the file and its preview durably. Nothing refers to them yet.
    pub async fn store(self, caller: &Caller, id: MediaId) -> ApiResult<Attachment> {
        let finished = &self.finished;
        let processed = &finished.processed;
        let output = finished.output();
        let preview = finished.preview();
        let bytes = |path: &Path| path.metadata().map_or(0, |file| file.len());
        check_quota(caller, bytes(&output) + bytes(&preview)).await?;
        let (original, preview) = tokio::try_join!(
            store_file(caller, &output, Some(processed.output)),
            store_file(caller, &preview, processed.preview)
        )?;
        let is_loop = processed.is_loop;
        Ok(Attachment {
            size: Some(processed.output.size).filter(|size| *size != (0, 0)),
            preview_size: processed.preview.map(|preview| preview.size),
            duration_ms: processed.duration_ms,
            is_loop: is_loop.then_some(true),
            blurhash: processed.blurhash.clone(),
            ..Attachment::new(MediaFiles { id, original, preview })
        })
    }
}

async fn store_file(caller: &Caller, path: &Path, rendition: Option<Rendition>) -> ApiResult<Option<FileRef>> {
    let Some(rendition) = rendition else { return Ok(None) };
    Ok(Some(caller.gateway.files.store(path, rendition.format.content_type()).await?.0))
}

async fn check_quota(caller: &Caller, bytes: u64) -> ApiResult<()> {
    let used = caller.client.media_usage().await?;
    let quota = caller.gateway.files.config().quota_bytes;
    if used.saturating_add(bytes) <= quota {
        return caller.gateway.upload_slots.store(caller.me()?.user, bytes);
    }
    Err(ApiError::unprocessable(format!(
        "{}: you use {} of {} MB. Delete some posts with attachments. \
         An app may keep their files for another day",
        Reason::StorageQuota.text(),
        used / 1_000_000,
        quota / 1_000_000
    ))
    .with_reason(Reason::StorageQuota.name()))
}

/// Writes the record of an upload.
pub async fn save(caller: &Caller, upload: &Attachment) -> ApiResult<()> {
    let op = Operation::set(Collection::Upload, upload.files.id.key(), Value::of(upload));
    caller.client.write_unless(ErrorCode::AlreadyJoined, op).await.map_err(ApiError::from)
}

/// The caller's upload with this id. Waits briefly for an unknown one, which another host may have accepted just now.
pub async fn find(caller: &Caller, id: MediaId) -> ApiResult<Option<Attachment>> {
    let mut pause = RETRY_PAUSE;
    loop {
        match caller.client.upload(id).await? {
            None if pause < limits::TOKEN_WAIT => tokio::time::sleep(pause).await,
            found => return Ok(found),
        }
        pause *= 2;
    }
}

/// The id of an upload that a request creates. A retry with the same `Idempotency-Key` gets the same.
pub fn id_for(caller: &Caller) -> ApiResult<MediaId> {
    let random = caller.random()?;
    Ok(MediaId::new(std::array::from_fn(|index| random[index])))
}
