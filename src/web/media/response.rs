//! The HTTP response for a media file: its headers, conditional requests and ranges.
//!
//! A browser must never run a file: only the types that processing writes are declared, sniffing is off, and a file
//! that is opened as a document is sandboxed.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::ops::Range;

use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, HeaderName, StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt;
use tokio::io::AsyncReadExt;
use tokio_util::io::ReaderStream;

use crate::error::{ApiError, ApiResult};
use crate::server::caller::Visitor;
use gaggle_base::convert::to_usize;
use gaggle_media::Format;
use gaggle_net::tasks::spawn_blocking;

/// The bytes of a streamed response that are read at once.
const CHUNK_BYTES: usize = 64 << 10;
const POLICY: &str = "default-src 'none'; img-src 'self'; media-src 'self'; style-src 'unsafe-inline'; sandbox";
/// Shared caches would outlive a delete, and so would a browser's if it were longer.
const CACHE: &str = "private, max-age=3600";

/// What the headers say about a file.
pub(super) struct Description {
    /// A text that changes with the content. The `ETag` is its hash.
    pub(super) version: String,
    pub(super) bytes: u64,
    pub(super) format: Option<Format>,
}

/// Responds to a request for a file. `read` gets the bytes to send, and is not called if there are none.
pub(super) async fn respond<F: Future<Output = ApiResult<Body>>>(
    headers: &HeaderMap,
    file: Description,
    read: impl FnOnce(Range<u64>) -> F,
) -> ApiResult {
    let tag = format!("\"{}\"", &blake3::hash(file.version.as_bytes()).to_hex()[..32]);
    let response = Response::builder()
        .header(header::ETAG, &tag)
        .header(header::CACHE_CONTROL, CACHE)
        .header(header::ACCEPT_RANGES, "bytes")
        .header(header::ACCESS_CONTROL_ALLOW_ORIGIN, "*")
        .header(header::CONTENT_SECURITY_POLICY, POLICY)
        .header("x-robots-tag", "noindex");
    if text(headers, &header::IF_NONE_MATCH).is_some_and(|known| known.contains(&tag)) {
        return response.status(StatusCode::NOT_MODIFIED).body(Body::empty()).map_err(ApiError::internal);
    }
    let is_current = text(headers, &header::IF_RANGE).is_none_or(|known| known == tag);
    let wanted = text(headers, &header::RANGE).filter(|_| is_current).and_then(|text| range(text, file.bytes));
    let (response, bytes) = match wanted {
        None => (response, 0..file.bytes),
        Some(bytes) if bytes.is_empty() => {
            let error = ApiError::new(StatusCode::RANGE_NOT_SATISFIABLE, "The range is outside the file");
            return Ok(([(header::CONTENT_RANGE, format!("bytes */{}", file.bytes))], error).into_response());
        }
        Some(bytes) => {
            let part = format!("bytes {}-{}/{}", bytes.start, bytes.end - 1, file.bytes);
            (response.status(StatusCode::PARTIAL_CONTENT).header(header::CONTENT_RANGE, part), bytes)
        }
    };
    let length = bytes.end - bytes.start;
    let content_type = file.format.map_or("application/octet-stream", Format::content_type);
    let response = response.header(header::CONTENT_TYPE, content_type).header(header::CONTENT_LENGTH, length);
    response.body(read(bytes).await?).map_err(ApiError::internal)
}

/// Some bytes of a file, in memory. It blocks.
pub(super) fn read(mut file: File, bytes: Range<u64>) -> std::io::Result<Bytes> {
    let mut content = vec![0; to_usize(bytes.end - bytes.start)];
    file.seek(SeekFrom::Start(bytes.start))?;
    file.read_exact(&mut content).map(|()| content.into())
}

/// Some bytes of a large file, which are read as the client takes them.
pub(super) fn stream(visitor: &Visitor, mut file: File, bytes: Range<u64>) -> ApiResult<Body> {
    file.seek(SeekFrom::Start(bytes.start)).map_err(ApiError::internal)?;
    let content = tokio::fs::File::from_std(file).take(bytes.end - bytes.start);
    let permit = visitor.gateway.upload_slots.download(visitor.addr)?;
    Ok(Body::from_stream(ReaderStream::with_capacity(content, CHUNK_BYTES).inspect(move |_| {
        let _held = &permit;
    })))
}

/// Does file I/O on a thread that may block.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> std::io::Result<T> + Send + 'static,
) -> ApiResult<T> {
    spawn_blocking(work).await.map_err(ApiError::internal)?.map_err(ApiError::internal)
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

/// The bytes that a `Range` header asks for; empty if the file has none of them. `None` for a header that HTTP lets a
/// server ignore: an invalid one, or one with several ranges.
fn range(header: &str, length: u64) -> Option<Range<u64>> {
    Some(match header.strip_prefix("bytes=")?.trim().split_once('-')? {
        ("", suffix) => length.saturating_sub(suffix.parse().ok()?)..length,
        (first, "") => first.parse().ok()?..length,
        (first, last) => {
            let first: u64 = first.parse().ok()?;
            let last: u64 = last.parse().ok()?;
            (first <= last).then_some(first..last.saturating_add(1).min(length))?
        }
    })
}
