//! The audit log.

use axum::http::Uri;
use serde::Deserialize;

use crate::admin::listing;
use crate::common::paging::PageParams;
use gaggle_client::v2::reads;
use gaggle_web::entities::admin::event;
use gaggle_web::error::ApiResult;
use gaggle_web::params::Params;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::Moderator;

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new().get("/api/gaggle/admin/log", Scope("admin:read"), list)
}

#[derive(Deserialize)]
struct Filter {
    /// Only the history of this account, including its part in bulk actions.
    account_id: Option<String>,
}

async fn list(
    Moderator(staff): Moderator,
    uri: Uri,
    Params((params, filter)): Params<(PageParams, Filter)>,
) -> ApiResult {
    let range = listing::range(&params);
    let read = match &filter.account_id {
        Some(id) => reads::admin::history(listing::find_account(&staff, id).await?.profile.user, range),
        None => reads::admin::log(range),
    };
    let page = staff.read(read).await?;
    let calendar = staff.operator().calendar().await?;
    let events: Vec<_> = page.found.iter().map(|(at, view)| event(*at, calendar.date(*at), view)).collect();
    listing::respond(&staff, &uri, range, &page, &events)
}
