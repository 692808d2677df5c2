//! The audit log.

use axum::http::Uri;
use axum::routing::get;

use crate::api::admin::listing;
use crate::api::common::paging::PageParams;
use crate::entities::admin::event;
use crate::error::ApiResult;
use crate::params::Params;
use crate::server::staff::Moderator;
use crate::server::state::Routes;
use gaggle_client::v2::admin_model::{AdminQuery, EventView, Listing};

pub(super) fn routes() -> Routes {
    Routes::new().route("/api/gaggle/admin/log", get(list))
}

async fn list(Moderator(staff): Moderator, uri: Uri, Params(params): Params<PageParams>) -> ApiResult {
    let range = listing::range(&params);
    let page: Listing<EventView> = staff.operator().admin_query(AdminQuery::Log(range)).await?;
    let calendar = staff.operator().calendar().await?;
    let events: Vec<_> = page.found.iter().map(|(at, view)| event(*at, calendar.date(*at), view)).collect();
    listing::respond(&staff, &uri, (range, &page), &events)
}
