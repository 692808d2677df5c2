//! The audit log.

use axum::http::Uri;
use axum::routing::get;

use crate::client::v2::admin_model::{AdminQuery, EventView, Listing};
use crate::web::api::admin::listing;
use crate::web::api::common::paging::PageParams;
use crate::web::entities::admin::event;
use crate::web::error::ApiResult;
use crate::web::params::Params;
use crate::web::server::staff::Moderator;
use crate::web::server::state::Routes;

pub(super) fn routes() -> Routes {
    Routes::new().route("/api/gaggle/admin/log", get(list))
}

async fn list(Moderator(staff): Moderator, uri: Uri, Params(params): Params<PageParams>) -> ApiResult {
    let range = listing::range(&params);
    let page: Listing<EventView> = staff.operator().admin_query(AdminQuery::Log(range)).await?;
    let events: Vec<_> = page.found.iter().map(|(at, view)| event(*at, view)).collect();
    listing::respond(&staff, &uri, (range, &page), &events)
}
