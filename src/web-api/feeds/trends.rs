//! Trends, the timeline of a trending link, and the site's activity.

use axum::http::Uri;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::common::paging::{PageParams, PageSize};
use crate::common::posts::{statuses_response, timeline_response};
use gaggle_base::time::{DAY, Wall, micros};
use gaggle_client::v2::{Activity, LinkPreview, PostSelection, Timeline, Trend, reads};
use gaggle_web::entities::{dates, preview, tag};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::params::{Number, Params};
use gaggle_web::response::{empty_if_denied, json};
use gaggle_web::server::api_routes::{ApiRoutes, Public};
use gaggle_web::server::caller::Caller;

/// For hashtags and links.
pub(crate) const NAMES: PageSize = PageSize { default: 10, max: 20 };
/// So many of the most popular links have a timeline.
const LINKS_MAX: u32 = 100;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/instance/activity", Public("read:statuses"), activity)
        .get("/api/v1/trends", Public("read:statuses"), tags)
        .get("/api/v1/trends/links", Public("read:statuses"), links)
        .get("/api/v1/trends/statuses", Public("read:statuses"), statuses)
        .get("/api/v1/trends/tags", Public("read:statuses"), tags)
        .map_responses(empty_if_denied)
        .get("/api/v1/timelines/link", Public("read:statuses"), link_timeline)
}

#[derive(Deserialize)]
pub(crate) struct Offset {
    #[serde(default)]
    offset: Number,
}

/// Reads the page of trends that the parameters ask for.
pub(crate) async fn read<T>(
    caller: &Caller,
    kind: fn(Wall, u32, u32) -> reads::Read<T>,
    (Offset { offset }, page): (Offset, PageParams),
    size: PageSize,
) -> ApiResult<T> {
    let offset = u32::try_from(offset.0.unwrap_or(0)).unwrap_or(u32::MAX);
    Ok(caller.client.read(kind(dates::now(), offset, page.limit(size))).await?)
}

/// The API has these numbers as strings.
fn seconds(time: Wall) -> String {
    (time.0 / 1_000_000).to_string()
}

/// An entity with the daily use of a trend.
pub(crate) fn with_history(mut entity: Value, trend: &Trend) -> Value {
    let day = |day: &Activity| json!({"day": seconds(day.start), "uses": day.posts.to_string(), "accounts": day.authors.to_string()});
    entity["history"] = trend.days.iter().map(day).collect();
    entity
}

async fn tags(caller: Caller, Params(params): Params<(Offset, PageParams)>) -> ApiResult {
    let found = read(&caller, reads::trends::tags, params, NAMES).await?;
    let followed = if caller.me().is_ok() { caller.client.followed_tags().await? } else { Vec::new() };
    json(&Vec::from_iter(found.iter().map(|trend| with_history(tag::tag(&trend.name, &caller.base, &followed), trend))))
}

/// The entity of a trending link.
pub(crate) fn link_card(trend: &Trend, base: &str) -> Value {
    let bare = || LinkPreview { url: trend.name.clone(), title: trend.name.clone(), ..LinkPreview::default() };
    let mut card = preview::card(&trend.preview.clone().unwrap_or_else(bare), base);
    // The official iOS app drops the whole list if one of these is null, and Ice Cubes if `image` is not a URL.
    for (key, default) in [("image", format!("{base}/header.png")), ("blurhash", String::new())] {
        if card[key].is_null() {
            card[key] = default.into();
        }
    }
    with_history(card, trend)
}

async fn links(caller: Caller, Params(params): Params<(Offset, PageParams)>) -> ApiResult {
    let card = |trend: &Trend| link_card(trend, &caller.base);
    json(&Vec::from_iter(read(&caller, reads::trends::links, params, NAMES).await?.iter().map(card)))
}

async fn statuses(caller: Caller, Params(params): Params<(Offset, PageParams)>) -> ApiResult {
    let posts = read(&caller, reads::trends::posts, params, PageSize::POSTS).await?;
    statuses_response(&caller, &posts).await
}

#[derive(Deserialize)]
struct Link {
    url: String,
}

/// The public posts of the last week whose first link is this trending one.
async fn link_timeline(caller: Caller, uri: Uri, Params((link, mut page)): Params<(Link, PageParams)>) -> ApiResult {
    let now = dates::now();
    let trending = caller.client.read(reads::trends::links(now, 0, LINKS_MAX)).await?;
    if trending.iter().all(|trend| trend.name != link.url) {
        return Err(ApiError::not_found());
    }
    let oldest =
        ids::of_timestamp(caller.client.calendar().await?.timestamp(Wall(now.0.saturating_sub(7 * micros(DAY)))))
            .parse()
            .ok();
    page.since_id.0 = page.since_id.0.max(oldest);
    page.min_id.0 = page.min_id.0.and(page.min_id.0.max(oldest));
    let selection = PostSelection { link: Some(link.url), ..PostSelection::ALL };
    timeline_response(&caller, &uri, &page, &[Timeline::Public], &selection).await
}

/// Logins are not recorded, so `logins` counts the accounts that posted.
async fn activity(caller: Caller) -> ApiResult {
    let weeks = caller.client.read(reads::trends::activity(dates::now())).await?;
    let week = |week: &Activity| {
        json!({
            "week": seconds(week.start),
            "statuses": week.posts.to_string(),
            "logins": week.authors.to_string(),
            "registrations": week.registrations.to_string(),
        })
    };
    json(&Vec::from_iter(weeks.iter().map(week)))
}
