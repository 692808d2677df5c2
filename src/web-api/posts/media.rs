//! Uploads that are not yet in a post. Their records are replicated, so any gateway can continue what another began.

use std::time::Duration;

use axum::extract::{Path, Request};
use axum::http::StatusCode;
use axum::response::IntoResponse;
use futures_util::future::OptionFuture;

use crate::common::attachments::Details;
use gaggle_client::v2::{Attachment, MediaFiles, Processing};
use gaggle_media::Purpose;
use gaggle_web::entities::attachment::attachment;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::media::form::{self, Received};
use gaggle_web::media::uploads::{self, Clean};
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

/// How long version 2 waits for a video before it responds, so that most bad files get their error at once.
const QUICK: Duration = Duration::from_secs(5);
/// How often the deadline in the record is renewed during processing, and how many times at most. The wait for a turn counts.
const RENEWAL: Duration = Duration::from_secs(60);
const RENEWALS_MAX: usize = 15;
/// An upload whose deadline is not renewed for this long has lost its gateway.
const LEASE: Duration = Duration::from_secs(90);
/// The pause after which a finished upload is checked once more. A concurrent `PUT` may have written the older state back.
const RECHECK: Duration = Duration::from_secs(3);
const TOO_SLOW: &str = "Converting the file took too long. Export it as H.264 with AAC and upload that";
/// The web UI recognises this message, and uploads the file again.
const INTERRUPTED: &str = "Processing was interrupted. Upload the file again";

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .post("/api/v1/media", Scope("write:media"), create)
        .without_body_limit()
        .post("/api/v2/media", Scope("write:media"), create_in_background)
        .without_body_limit()
        .get("/api/v1/media/{id}", Scope("write:media read"), read)
        .put("/api/v1/media/{id}", Scope("write:media"), update)
        .without_body_limit()
        .patch("/api/v1/media/{id}", Scope("write:media"), update)
        .without_body_limit()
        .delete("/api/v1/media/{id}", Scope("write:media"), destroy)
}

/// An upload that has arrived.
struct NewUpload {
    /// The id and the details, without files.
    draft: Attachment,
    file: Received,
    thumbnail: Option<Received>,
}

impl NewUpload {
    async fn read(caller: &Caller, request: Request) -> ApiResult<Self> {
        let names = [("file", Purpose::Attachment), ("thumbnail", Purpose::Thumbnail)];
        let (details, [file, thumbnail]) = form::read::<Details, 2>(caller, request, names).await?;
        let file = file.ok_or_else(|| ApiError::invalid("file is missing. Send it as multipart/form-data"))?;
        let mut draft = Attachment::new(MediaFiles { id: uploads::id_for(caller)?, original: None, preview: None });
        details.apply(&mut draft)?;
        if file.is_picture() && thumbnail.is_some() {
            return Err(no_thumbnail());
        }
        Ok(Self { draft, file, thumbnail })
    }

    /// What an earlier attempt with the same `Idempotency-Key` has stored.
    async fn earlier(&self, caller: &Caller) -> ApiResult<Option<Attachment>> {
        Ok(if caller.client.is_retry().await? { caller.client.upload(self.draft.files.id).await? } else { None })
    }

    /// Processes and stores the files.
    async fn store(self, caller: Caller) -> ApiResult<Attachment> {
        // A bad thumbnail must be rejected before anything is stored.
        let thumbnail = OptionFuture::from(self.thumbnail.map(|file| file.process(&caller))).await.transpose()?;
        let stored = self.file.process(&caller).await?.store(&caller, self.draft.files.id).await?;
        let mut upload = with_details(stored, self.draft);
        if let Some(thumbnail) = thumbnail {
            set_thumbnail(&caller, &mut upload, thumbnail).await?;
        }
        Ok(upload)
    }
}

fn no_thumbnail() -> ApiError {
    ApiError::invalid("Only a video or audio file that has been processed can get a thumbnail")
}

fn with_details(upload: Attachment, from: Attachment) -> Attachment {
    Attachment { description: from.description, focus: from.focus, ..upload }
}

async fn set_thumbnail(caller: &Caller, upload: &mut Attachment, thumbnail: Clean) -> ApiResult<()> {
    let picture = thumbnail.store(caller, upload.files.id).await?;
    upload.files.preview = picture.files.original;
    upload.preview_size = picture.size;
    upload.blurhash = picture.blurhash;
    Ok(())
}

fn respond(caller: &Caller, status: StatusCode, upload: &Attachment) -> ApiResult {
    Ok((status, json(&attachment(upload, caller.me()?.user, &caller.base))?).into_response())
}

async fn finish(caller: &Caller, upload: &Attachment) -> ApiResult {
    uploads::save(caller, upload).await?;
    respond(caller, StatusCode::OK, upload)
}

async fn create(User(caller): User, request: Request) -> ApiResult {
    let new = NewUpload::read(&caller, request).await?;
    match new.earlier(&caller).await? {
        Some(upload) if upload.files.original.is_some() => respond(&caller, StatusCode::OK, &upload),
        Some(_) | None => finish(&caller, &new.store(caller.clone()).await?).await,
    }
}

/// Responds to a video or audio file with 202. The app then polls [`read`].
async fn create_in_background(User(caller): User, request: Request) -> ApiResult {
    let new = NewUpload::read(&caller, request).await?;
    if let Some(upload) = new.earlier(&caller).await? {
        return respond(&caller, if new.file.is_picture() { StatusCode::OK } else { StatusCode::ACCEPTED }, &upload);
    }
    if new.file.is_picture() {
        return finish(&caller, &new.store(caller.clone()).await?).await;
    }
    let draft = new.draft.clone();
    let owner = caller.clone().detached();
    let mut storing = Box::pin(new.store(owner.clone()));
    if let Ok(upload) = tokio::time::timeout(QUICK, &mut storing).await {
        let upload = upload?;
        uploads::save(&caller, &upload).await?;
        let mut entity = attachment(&upload, caller.me()?.user, &caller.base);
        // Apps wait for the URL to appear.
        entity["url"].take();
        return Ok((StatusCode::ACCEPTED, json(&entity)?).into_response());
    }
    let pending = with_lease(&caller, &draft);
    uploads::save(&caller, &pending).await?;
    caller.gateway.tasks.spawn(async move {
        let renewing = async {
            for _ in 0..RENEWALS_MAX {
                tokio::time::sleep(RENEWAL).await;
                record_state(&owner, &with_lease(&owner, &draft)).await;
            }
        };
        let stored = tokio::select! {
            stored = storing => stored,
            () = renewing => Err(ApiError::unprocessable(TOO_SLOW)),
        };
        let outcome = stored.unwrap_or_else(|error| {
            let failure = Some(error.message().chars().take(300).collect());
            Attachment { processing: Some(Processing { deadline: 0, failure }), ..draft }
        });
        record_state(&owner, &outcome).await;
        tokio::time::sleep(RECHECK).await;
        record_state(&owner, &outcome).await;
    });
    respond(&caller, StatusCode::ACCEPTED, &pending)
}

fn with_lease(caller: &Caller, draft: &Attachment) -> Attachment {
    let processing = Processing { deadline: caller.client.time_in(LEASE).0, failure: None };
    Attachment { processing: Some(processing), ..draft.clone() }
}

/// Replaces the record of an upload that is still being processed. It keeps details that have changed meanwhile.
async fn record_state(caller: &Caller, new: &Attachment) {
    let is_pending = |upload: &Attachment| upload.processing.as_ref().is_some_and(|state| state.failure.is_none());
    let result = match caller.client.upload(new.files.id).await {
        Ok(Some(current)) if is_pending(&current) => uploads::save(caller, &with_details(new.clone(), current)).await,
        other => other.map(drop).map_err(ApiError::from),
    };
    if let Err(error) = result {
        tracing::warn!(error = error.message(), "cannot record the state of an upload");
    }
}

/// The caller's upload. It is an error if its processing has failed.
async fn find(caller: &Caller, id: &str) -> ApiResult<Attachment> {
    let id = id.parse().map_err(|_| ApiError::not_found())?;
    let upload = uploads::find(caller, id).await?.ok_or_else(ApiError::not_found)?;
    match &upload.processing {
        Some(state) if state.deadline < caller.client.time_in(Duration::ZERO).0 => Err(match &state.failure {
            Some(failure) => ApiError::unprocessable(failure),
            None => ApiError::unprocessable(INTERRUPTED).with_reason("interrupted"),
        }),
        Some(_) | None => Ok(upload),
    }
}

async fn read(User(caller): User, Path(id): Path<String>) -> ApiResult {
    let upload = find(&caller, &id).await?;
    respond(&caller, if upload.processing.is_some() { StatusCode::PARTIAL_CONTENT } else { StatusCode::OK }, &upload)
}

async fn update(User(caller): User, Path(id): Path<String>, request: Request) -> ApiResult {
    let (details, [thumbnail]) =
        form::read::<Details, 1>(&caller, request, [("thumbnail", Purpose::Thumbnail)]).await?;
    let before = find(&caller, &id).await?;
    let mut upload = before.clone();
    details.apply(&mut upload)?;
    if let Some(thumbnail) = thumbnail {
        if !matches!(upload.kind(), "video" | "audio") {
            return Err(no_thumbnail());
        }
        set_thumbnail(&caller, &mut upload, thumbnail.process(&caller).await?).await?;
    }
    if upload == before { respond(&caller, StatusCode::OK, &upload) } else { finish(&caller, &upload).await }
}

async fn destroy(User(caller): User, Path(id): Path<String>) -> ApiResult {
    let id = id.parse().map_err(|_| ApiError::not_found())?;
    let upload = uploads::find(&caller, id).await?.ok_or_else(ApiError::not_found)?;
    caller.client.end_upload(upload.files.id).await?;
    Ok(empty_object())
}
