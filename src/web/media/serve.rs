//! Serves stored files. The random id in the URL is the only credential, because apps load media without their token.
//!
//! A browser must never run an upload: only the types that processing writes are declared, sniffing is off, and a file
//! that is opened as a document is sandboxed.

use std::io::{Read, Seek, SeekFrom};
use std::ops::Range;

use axum::body::{Body, Bytes};
use axum::extract::Path;
use axum::http::{HeaderMap, HeaderName, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use futures_util::StreamExt;
use tokio::io::AsyncReadExt;
use tokio_util::io::ReaderStream;

use crate::entities::attachment::{ORIGINAL, PREVIEW, file_name};
use crate::error::{ApiError, ApiResult};
use crate::server::caller::Visitor;
use crate::server::file_cache::CACHED_FILE_BYTES_MAX;
use crate::server::state::{Gateway, Routes};
use gaggle_base::convert::to_usize;
use gaggle_client::v2::{FileRef, MediaId};
use gaggle_media::Format;

/// The bytes of a streamed response that are read at once.
const CHUNK_BYTES: usize = 64 << 10;
const POLICY: &str = "default-src 'none'; img-src 'self'; media-src 'self'; style-src 'unsafe-inline'; sandbox";
/// Shared caches would outlive a delete, and so would a browser's if it were longer.
const CACHE: &str = "private, max-age=3600";

pub(crate) fn routes() -> Routes {
    Routes::new().route("/media/{owner}/{id}/{name}", get(serve))
}

async fn serve(visitor: Visitor, Path((owner, id, name)): Path<(String, String, String)>) -> ApiResult {
    let (Ok(owner), Ok(id)) = (owner.parse(), id.parse::<MediaId>()) else { return Err(ApiError::not_found()) };
    let files = visitor.gateway.media_files(owner, id).await?.ok_or_else(ApiError::not_found)?;
    let named = |stem, file: Option<FileRef>| file.filter(|file| file_name(stem, file) == name);
    let file = named(ORIGINAL, files.original).or(named(PREVIEW, files.preview)).ok_or_else(ApiError::not_found)?;
    let tag = format!("\"{}\"", &blake3::hash(format!("{id}{}", file.hash).as_bytes()).to_hex()[..32]);
    let response = Response::builder()
        .header(header::ETAG, &tag)
        .header(header::CACHE_CONTROL, CACHE)
        .header(header::ACCEPT_RANGES, "bytes")
        .header(header::ACCESS_CONTROL_ALLOW_ORIGIN, "*")
        .header(header::CONTENT_SECURITY_POLICY, POLICY)
        .header("x-robots-tag", "noindex");
    if text(&visitor.headers, &header::IF_NONE_MATCH).is_some_and(|known| known.contains(&tag)) {
        return response.status(StatusCode::NOT_MODIFIED).body(Body::empty()).map_err(ApiError::internal);
    }
    let is_current = text(&visitor.headers, &header::IF_RANGE).is_none_or(|known| known == tag);
    let wanted = text(&visitor.headers, &header::RANGE).filter(|_| is_current).and_then(|text| range(text, file.bytes));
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
    let body = if file.bytes <= CACHED_FILE_BYTES_MAX {
        Body::from(whole(&visitor.gateway, &file).await?.slice(to_usize(bytes.start)..to_usize(bytes.end)))
    } else {
        Box::pin(stream(&visitor, &file, bytes)).await?
    };
    let content_type = Format::of(&file.content_type).map_or("application/octet-stream", Format::content_type);
    let response = response.header(header::CONTENT_TYPE, content_type).header(header::CONTENT_LENGTH, length);
    response.body(body).map_err(ApiError::internal)
}

/// All bytes of a small file.
async fn whole(gateway: &Gateway, file: &FileRef) -> ApiResult<Bytes> {
    if let Some(content) = gateway.file_cache.get(file.hash) {
        return Ok(content);
    }
    let (mut opened, mut content) = (Box::pin(gateway.files.open(file)).await?, vec![0; to_usize(file.bytes)]);
    let read = move || opened.read_exact(&mut content).map(|()| (blake3::hash(&content), Bytes::from(content)));
    let read = tokio::task::spawn_blocking(read).await.map_err(ApiError::internal)?;
    let (hash, content) = read.map_err(ApiError::internal)?;
    // A damaged copy must not outlast its repair.
    if file.hash == hash.into() {
        gateway.file_cache.insert(file.hash, content.clone());
    }
    Ok(content)
}

/// Some bytes of a large file, which are read as the client takes them.
async fn stream(visitor: &Visitor, file: &FileRef, bytes: Range<u64>) -> ApiResult<Body> {
    let mut content = visitor.gateway.files.open(file).await?;
    content.seek(SeekFrom::Start(bytes.start)).map_err(ApiError::internal)?;
    let content = tokio::fs::File::from_std(content).take(bytes.end - bytes.start);
    let permit = visitor.gateway.upload_slots.download(visitor.addr)?;
    Ok(Body::from_stream(ReaderStream::with_capacity(content, CHUNK_BYTES).inspect(move |_| {
        let _held = &permit;
    })))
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
            let (first, last): (u64, u64) = (first.parse().ok()?, last.parse().ok()?);
            (first <= last).then_some(first..last.saturating_add(1).min(length))?
        }
    })
}
