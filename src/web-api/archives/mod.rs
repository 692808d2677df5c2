//! Moving in and out: a user imports an archive or a list, and downloads them in Mastodon's formats.

mod import;
mod lists;
mod outbox;

use axum::body::Body;
use axum::extract::Path;
use axum::http::header;
use axum::response::IntoResponse;

use gaggle_archive::ListKind;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::User;

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new().post("/api/gaggle/import", Scope("write"), import::start).get(
        "/api/gaggle/export/{file}",
        Scope("read"),
        download,
    )
}

/// The files have Mastodon's names, by which an import recognises them.
async fn download(User(caller): User, Path(file): Path<String>) -> ApiResult {
    let (caller, csv) = (caller.detached(), "text/csv; charset=utf-8");
    let permit = caller.gateway.upload_slots.archive(caller.me()?.user)?;
    let (content_type, body): (_, Body) = match file.as_str() {
        "archive.zip" => ("application/zip", outbox::archive(caller, permit)),
        "following_accounts.csv" => (csv, lists::csv(&caller, ListKind::Follows).await?.into()),
        "blocked_accounts.csv" => (csv, lists::csv(&caller, ListKind::Blocks).await?.into()),
        "muted_accounts.csv" => (csv, lists::csv(&caller, ListKind::Mutes).await?.into()),
        "lists.csv" => (csv, lists::csv(&caller, ListKind::Lists).await?.into()),
        "bookmarks.csv" => (csv, lists::csv(&caller, ListKind::Bookmarks).await?.into()),
        _ => return Err(ApiError::not_found()),
    };
    let disposition = format!("attachment; filename=\"{file}\"");
    Ok(([(header::CONTENT_TYPE, content_type), (header::CONTENT_DISPOSITION, disposition.as_str())], body)
        .into_response())
}
