//! The home timeline.
//!
//! Ids are timestamps, so a post from the other side of a partition can arrive below the newest id that an app has, where
//! `min_id` and `since_id` never look. The only part of a poll that the server controls is the `prev` link. That also names
//! the entries that the page reflects, so an app that follows it gets every post that has arrived since, whatever its id.

use std::cmp::Reverse;

use axum::http::Uri;
use serde::Deserialize;

use crate::common::paging::{Links, PageParams, PageSize, with_links};
use crate::common::posts::{self, statuses_response};
use gaggle_base::id::VersionVector;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_base::{convert, limits};
use gaggle_client::v2::{PostSelection, Timeline};
use gaggle_web::error::ApiResult;
use gaggle_web::ids;
use gaggle_web::params::Params;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new().get("/api/v1/timelines/home", Scope("read:statuses"), home).in_one_call()
}

#[derive(Deserialize)]
struct Arrived {
    /// The link's `min_id`, a dot and a cursor.
    arrived: Option<String>,
}

impl Arrived {
    /// The link's `min_id` and cursor, unless the app has changed the page.
    fn of(&self, page: &PageParams) -> Option<(Hlc, VersionVector)> {
        let (id, cursor) = self.arrived.as_deref()?.split_once('.')?;
        let id = id.parse().ok().filter(|id| page.min_id.0 == Some(*id) && page.max_id.0.is_none())?;
        Some((Hlc(id), convert::from_text(cursor)?))
    }
}

async fn home(User(caller): User, uri: Uri, Params((params, arrived)): Params<(PageParams, Arrived)>) -> ApiResult {
    if let Some((newest, cursor)) = arrived.of(&params) {
        return arrived_since(&caller, &uri, newest, cursor, params.limit(PageSize::POSTS)).await;
    }
    let page = params.dated_page(&caller.client, PageSize::POSTS).await?;
    let found = posts::page(&caller, &page, &[Timeline::HomeWithHistory], &PostSelection::ALL).await?;
    let mut links = posts::links(&found);
    if let Some(newest) = found.first().filter(|_| page.before().is_none() && !page.is_upwards()) {
        links.arrived = Some(position(newest.timestamp.hlc, &newest.cursor));
    }
    Ok(with_links(statuses_response(&caller, &found).await?, &caller, &uri, links))
}

/// The posts that have arrived after a cursor. Those of an import are omitted, unless they are as recent as a late post.
async fn arrived_since(caller: &Caller, uri: &Uri, newest: Hlc, cursor: VersionVector, limit: u32) -> ApiResult {
    let oldest = Wall(newest.wall().min(caller.client.cluster_time()).0.saturating_sub(micros(limits::REQUEST_MEMORY)));
    let request = caller.client.timeline().posts(Timeline::HomeWithHistory);
    let mut page = request.since(cursor).not_before(oldest).limit(limit).await?;
    page.posts.sort_by_cached_key(|post| Reverse(post.timestamp.hlc));
    let newest = page.posts.first().map(|post| post.timestamp.hlc.max(newest));
    let mut links = Links::of_timestamps(newest, page.posts.last().map(|post| post.timestamp.hlc));
    links.arrived = newest.map(|newest| position(newest, &page.cursor));
    Ok(with_links(statuses_response(caller, &page.posts).await?, caller, uri, links))
}

fn position(newest: Hlc, cursor: &VersionVector) -> String {
    format!("{}.{}", ids::of_timestamp(newest), convert::to_text(cursor))
}
