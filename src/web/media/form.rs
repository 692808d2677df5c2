//! Reads a multipart form whose files stream to disk.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::body::Body;
use axum::extract::multipart::Field;
use axum::extract::{FromRequest, Multipart, Request};
use axum::http::{HeaderValue, StatusCode, header};
use futures_util::StreamExt;
use serde::de::DeserializeOwned;
use tokio_util::io::ReaderStream;

use crate::error::{ApiError, ApiResult};
use crate::params::Params;
use crate::server::caller::Caller;
use crate::server::middleware::{LONG_BODY_MAX, is_multipart};
use crate::server::quotas::upload_slots::UploadPermit;
use gaggle_media::{Job, Limits, Purpose};

/// The most bytes that the multipart parser may hold without yielding any. It would buffer a body without boundaries whole.
const UNPARSED_BYTES_MAX: usize = 4 << 20;

/// A file that has arrived and is not processed yet.
pub struct Received {
    pub(super) job: Job,
    pub(super) permit: UploadPermit,
}

/// Reads the parameters of a request, and the files with these names.
pub async fn read<T: DeserializeOwned, const N: usize>(
    caller: &Caller,
    request: Request,
    names: [(&str, Purpose); N],
) -> ApiResult<(T, [Option<Received>; N])> {
    let mut files = [const { None }; N];
    if !is_multipart(request.headers()) {
        return Ok((Params::<T>::from_request(request, &()).await?.0, files));
    }
    let (mut head, body) = request.into_parts();
    let declared = head.headers.get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    let unparsed = Arc::new(AtomicUsize::new(0));
    let request = Request::from_parts(head.clone(), watched(body, Arc::clone(&unparsed)));
    let mut parts = Multipart::from_request(request, &()).await.map_err(ApiError::bad_request)?;
    let mut text = Vec::new();
    let mut text_bytes = 0;
    let mut content = blake3::Hasher::new();
    while let Some(mut part) = parts.next_field().await.map_err(ApiError::bad_request)? {
        let name = part.name().unwrap_or_default().to_owned();
        text_bytes += name.len() + 1;
        if let Some(at) = names.iter().position(|(known, _)| *known == name) {
            if files[at].is_some() {
                return Err(ApiError::unprocessable(format!("A request can have only one {name}")));
            }
            files[at] =
                receive(caller, part, names[at].1, declared, &unparsed, content.update(name.as_bytes())).await?;
        } else if part.file_name().is_some_and(|name| !name.is_empty()) {
            return Err(ApiError::unprocessable(format!("The parameter {name:.50} cannot be a file")));
        } else {
            let mut value = Vec::new();
            while text_bytes <= LONG_BODY_MAX
                && let Some(chunk) = part.chunk().await.map_err(ApiError::bad_request)?
            {
                text_bytes += chunk.len();
                value.extend(chunk);
            }
            text.push((name, String::from_utf8_lossy(&value).into_owned()));
        }
        if text_bytes > LONG_BODY_MAX {
            let message = format!("The parameters besides files can have at most {LONG_BODY_MAX} bytes");
            return Err(ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, message));
        }
    }
    // The text parts get the rules of all parameters by being read as a form.
    let form = form_urlencoded::Serializer::new(String::new()).extend_pairs(text).finish();
    if let Some(act) = caller.client.act() {
        act.add_body(content.update(form.as_bytes()).finalize().as_bytes());
        caller.client.renew_expired_key().await?;
    }
    head.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
    Ok((Params::<T>::from_request(Request::from_parts(head, form.into()), &()).await?.0, files))
}

/// A body that fails when `unparsed`, to which it adds every chunk, exceeds its limit.
fn watched(body: Body, unparsed: Arc<AtomicUsize>) -> Body {
    Body::from_stream(body.into_data_stream().map(move |chunk| {
        let chunk = chunk?;
        match unparsed.fetch_add(chunk.len(), Ordering::Relaxed) > UNPARSED_BYTES_MAX {
            true => Err(axum::Error::new("the body is not multipart data")),
            false => Ok(chunk),
        }
    }))
}

/// Writes a part to disk, and adds it to `content`. `None` if it is what a form sends when no file was chosen.
async fn receive(
    caller: &Caller,
    mut part: Field<'_>,
    purpose: Purpose,
    declared: Option<u64>,
    unparsed: &AtomicUsize,
    content: &mut blake3::Hasher,
) -> ApiResult<Option<Received>> {
    let mut next = part.chunk().await.map_err(ApiError::bad_request)?;
    if next.as_ref().is_none_or(|chunk| chunk.is_empty()) && part.file_name().is_none_or(str::is_empty) {
        return Ok(None);
    }
    let Received { mut job, permit } = begin(caller, purpose, declared).await?;
    while let Some(chunk) = next {
        unparsed.store(0, Ordering::Relaxed);
        content.update(&chunk);
        job.write(&chunk).await?;
        next = part.chunk().await.map_err(ApiError::bad_request)?;
    }
    Ok(Some(Received { job, permit }))
}

/// Admits an upload of up to `declared` bytes, and creates its empty file.
async fn begin(caller: &Caller, purpose: Purpose, declared: Option<u64>) -> ApiResult<Received> {
    let config = caller.gateway.files.config();
    let picture_bytes = config.picture_bytes;
    let video_bytes = config.video_bytes;
    let limits = Limits { picture_bytes, picture_pixels: config.picture_pixels, video_bytes };
    // The input and the output are on disk at the same time.
    let space = declared.unwrap_or(u64::MAX).min(picture_bytes.max(video_bytes)).saturating_mul(2);
    let permit = caller.gateway.upload_slots.upload(caller.me()?.user, space)?;
    let job = Job::new(caller.gateway.files.scratch(permit.all_reserved())?, purpose, limits).await?;
    Ok(Received { job, permit })
}

/// Receives an upload from a file of this machine.
pub async fn from_file(caller: &Caller, path: &Path, purpose: Purpose) -> ApiResult<Received> {
    let file = tokio::fs::File::open(path).await.map_err(ApiError::internal)?;
    let bytes = file.metadata().await.map_err(ApiError::internal)?.len();
    let mut received = begin(caller, purpose, Some(bytes)).await?;
    let mut chunks = ReaderStream::with_capacity(file, 128 << 10);
    while let Some(chunk) = chunks.next().await {
        received.job.write(&chunk.map_err(ApiError::internal)?).await?;
    }
    Ok(received)
}
