//! Moving in and out: a user imports an archive or a list, and downloads them in Mastodon's formats.

mod import;
mod lists;
mod outbox;
mod settings;

use axum::body::Body;
use axum::extract::Path;
use axum::http::header;
use axum::response::IntoResponse;

use gaggle_client::v2::reads;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::Member;

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new().post("/api/gaggle/import", Scope("write"), import::start).get(
        "/api/gaggle/export/{file}",
        Scope("read"),
        download,
    )
}

/// The files have Mastodon's names, by which an import recognises them.
async fn download(Member { caller, .. }: Member, Path(file): Path<String>) -> ApiResult {
    let mut caller = caller.detached();
    let permit = caller.gateway.upload_slots.archive(caller.me()?.user)?;
    // This fails if the account was locked since its token was cached. Later, an error could only break the download off.
    caller.client.read(reads::standing::strikes()).await?;
    // The user's records are complete, whoever is suspended or at a blocked server.
    caller.client = caller.client.for_own_data();

    let (content_type, body): (_, Body) = match lists::FILES.iter().find(|(name, _)| *name == file) {
        Some((_, kind)) => ("text/csv; charset=utf-8", lists::csv(&caller, *kind).await?.into()),
        None if file == "archive.zip" => ("application/zip", outbox::archive(caller, permit)),
        None => return Err(ApiError::not_found()),
    };
    let disposition = format!("attachment; filename=\"{file}\"");
    Ok(([(header::CONTENT_TYPE, content_type), (header::CONTENT_DISPOSITION, disposition.as_str())], body)
        .into_response())
}
