//! Serves stored files. The random id in the URL is the only credential, because apps load media without their token.

use std::ops::Range;

use axum::body::{Body, Bytes};
use axum::extract::Path;

use crate::entities::attachment::{ORIGINAL, PREVIEW, file_name};
use crate::error::{ApiError, ApiResult};
use crate::media::response::{self, Description, blocking};
use crate::server::caches::file_cache::CACHED_FILE_BYTES_MAX;
use crate::server::caller::Visitor;
use crate::server::routing::get;
use crate::server::state::{Gateway, Routes};
use gaggle_base::convert::to_usize;
use gaggle_client::v2::{FileRef, MediaId};
use gaggle_media::Format;

pub fn routes() -> Routes {
    Routes::new().route("/media/{owner}/{id}/{name}", get(serve))
}

async fn serve(visitor: Visitor, Path((owner, id, name)): Path<(String, String, String)>) -> ApiResult {
    let (Ok(owner), Ok(id)) = (owner.parse(), id.parse::<MediaId>()) else { return Err(ApiError::not_found()) };
    let files = visitor.gateway.media_files(owner, id).await?.ok_or_else(ApiError::not_found)?;
    let named = |stem, file: Option<FileRef>| file.filter(|file| file_name(stem, file) == name);
    let file = named(ORIGINAL, files.original).or(named(PREVIEW, files.preview)).ok_or_else(ApiError::not_found)?;
    let version = format!("{id}{}", file.hash);
    let format = Format::of(&file.content_type);
    let description = Description { version, bytes: file.bytes, format };
    response::respond(&visitor.headers, description, |bytes| body(&visitor, &file, bytes)).await
}

async fn body(visitor: &Visitor, file: &FileRef, bytes: Range<u64>) -> ApiResult<Body> {
    if file.bytes <= CACHED_FILE_BYTES_MAX {
        return Ok(whole(&visitor.gateway, file).await?.slice(to_usize(bytes.start)..to_usize(bytes.end)).into());
    }
    response::stream(visitor, Box::pin(visitor.gateway.files.open(file)).await?, bytes)
}

/// All bytes of a small file.
async fn whole(gateway: &Gateway, file: &FileRef) -> ApiResult<Bytes> {
    if let Some(content) = gateway.file_cache.get(file.hash) {
        return Ok(content);
    }
    let opened = Box::pin(gateway.files.open(file)).await?;
    let all = 0..file.bytes;
    let (hash, content) =
        blocking(move || response::read(opened, all).map(|content| (blake3::hash(&content), content))).await?;
    // A damaged copy must not outlast its repair.
    if file.hash == hash.into() {
        gateway.file_cache.insert(file.hash, content.clone());
    }
    Ok(content)
}
