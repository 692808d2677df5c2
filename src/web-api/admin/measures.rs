//! Mastodon's measures of the site and of other servers, and the posts on a server's page.

use std::collections::BTreeMap;

use axum::extract::Path;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::admin::listing;
use gaggle_base::time::{DAY, Wall, micros};
use gaggle_client::v2::admin_model::{Metric, Series};
use gaggle_client::v2::{PostView, reads};
use gaggle_federation::discovery::parse_domain;
use gaggle_web::entities::{dates, status};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::Moderator;

/// The longest period. Each day is an item of the response.
const DAYS_MAX: u64 = 3_660;
/// The most keys in a request, which is more than there are measures.
const KEYS_MAX: usize = 16;

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new().post("/api/v1/admin/measures", Scope("admin:read"), measure).get(
        "/api/gaggle/admin/servers/{domain}/statuses",
        Scope("admin:read"),
        statuses,
    )
}

#[derive(Deserialize)]
struct MeasureParams {
    keys: Vec<String>,
    start_at: Option<String>,
    end_at: Option<String>,
}

/// The parameters under the name of a measure.
#[derive(Deserialize)]
struct Subject {
    domain: Option<String>,
}

impl MeasureParams {
    /// The first and the last day since 1970. The default is today.
    fn days(&self) -> ApiResult<(u64, u64)> {
        let last = self.end_at.as_deref().map_or(Some(dates::now().0 / micros(DAY)), day_of);
        let days = self.start_at.as_deref().map_or(last, day_of).zip(last);
        days.filter(|(first, last)| first <= last && last - first < DAYS_MAX).ok_or_else(|| {
            ApiError::invalid(format!("start_at and end_at must be dates in this order, within {DAYS_MAX} days"))
        })
    }
}

fn day_of(text: &str) -> Option<u64> {
    let midnight: jiff::Timestamp = format!("{}T00:00:00Z", text.get(.."2000-01-01".len())?).parse().ok()?;
    Some(u64::try_from(midnight.as_microsecond()).ok()? / micros(DAY))
}

async fn measure(
    Moderator(staff): Moderator,
    Params((params, subjects)): Params<(MeasureParams, BTreeMap<String, Subject>)>,
) -> ApiResult {
    if params.keys.len() > KEYS_MAX {
        return Err(ApiError::invalid(format!("A request can have at most {KEYS_MAX} keys")));
    }
    let days @ (first, last) = params.days()?;
    // Finding a server's accounts is the main cost, so its measures share one query.
    let mut groups: BTreeMap<Option<String>, (Vec<&String>, Vec<Metric>)> = BTreeMap::new();
    for key in &params.keys {
        // As in Mastodon, an unknown key is skipped. A server's measure with the prefix `local_` is that of this site.
        let name = key.strip_prefix("local_").map_or_else(|| key.clone(), |name| format!("instance_{name}"));
        let Ok(metric) = serde_json::from_value::<Metric>(json!(name)) else { continue };
        let domain = key.starts_with("instance_").then(|| {
            let domain = subjects.get(key).and_then(|subject| subject.domain.as_deref());
            // Published lists have rows that are no domains. Those have no accounts, and must not end a script.
            let domain = domain.map(|domain| parse_domain(domain.trim()).unwrap_or_default());
            domain.ok_or_else(|| ApiError::invalid(format!("{key}[domain] is missing")))
        });
        groups.entry(domain.transpose()?).or_default().extend([(key, metric)]);
    }
    let mut entities = BTreeMap::new();
    for (domain, (keys, metrics)) in groups {
        let mut previous = Vec::new();
        if domain.is_none() {
            let before = (first.saturating_sub(last - first + 1), first.saturating_sub(1));
            previous = staff.read(reads::admin::metrics(metrics.clone(), None, before)).await?;
        }
        let found = staff.read(reads::admin::metrics(metrics, domain, days)).await?;
        for (index, (key, series)) in keys.into_iter().zip(found).enumerate() {
            entities.insert(key, entity(key, &series, previous.get(index), days));
        }
    }
    json(&Vec::from_iter(params.keys.iter().filter_map(|key| entities.get(key))))
}

/// The `Admin::Measure` entity, whose numbers are strings.
fn entity(key: &str, series: &Series, previous: Option<&Series>, (first, last): (u64, u64)) -> Json {
    let data = Json::from_iter((first..=last).map(|day| {
        json!({"date": dates::wall_time(Wall(day * micros(DAY))), "value": series.days.get(&day).unwrap_or(&0).to_string()})
    }));
    let mut entity = json!({"key": key, "unit": null, "total": series.total.to_string(), "data": data});
    if let Some(previous) = previous {
        entity["previous_total"] = previous.total.to_string().into();
    }
    entity
}

/// A server's newest public and unlisted posts, each with the further key `removed`.
async fn statuses(Moderator(staff): Moderator, Path(domain): Path<String>) -> ApiResult {
    let page = staff.read(reads::admin::server_posts(parse_domain(&domain).ok_or_else(ApiError::not_found)?)).await?;
    let posts: Vec<&PostView> = page.found.iter().map(|(_, found)| &found.post).collect();
    let accounts = listing::accounts_of(&staff, &posts).await?;
    json(&Vec::from_iter(page.found.iter().filter_map(|(_, found)| {
        let mut status = serde_json::to_value(status::status(&found.post, &accounts, &staff.caller.base)?).ok()?;
        status["removed"] = found.is_removed.into();
        Some(status)
    })))
}
