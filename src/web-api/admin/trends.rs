//! Removing a hashtag, link or post from trends. Trends need no review, so approving one only undoes its rejection.

use axum::extract::Path;
use serde_json::Value as Json;

use crate::admin::listing;
use crate::common::paging::{PageParams, PageSize};
use crate::feeds::trends::{NAMES, Offset, link_card, read, with_history};
use gaggle_base::id::{Hashtag, UserId};
use gaggle_base::time::Wall;
use gaggle_client::text::trend_name;
use gaggle_client::v2::reads::{self, Read};
use gaggle_client::v2::{Collection, Operation, PostView, RecordKey, Trend, TrendKind, Value, key_of};
use gaggle_web::entities::{dates, status, tag};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Event, Moderator, Staff};

/// The id of a link is a hash, which is looked up among so many of the most popular ones.
const LINKS_MAX: u32 = 100;

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/admin/trends/links", Scope("admin:read"), links)
        .get("/api/v1/admin/trends/statuses", Scope("admin:read"), statuses)
        .get("/api/v1/admin/trends/tags", Scope("admin:read"), tags)
        .post("/api/v1/admin/trends/{kind}/{id}/approve", Scope("admin:write"), approve)
        .post("/api/v1/admin/trends/{kind}/{id}/reject", Scope("admin:write"), reject)
}

/// Something that can trend.
struct Item {
    hash: UserId,
    /// What the audit log calls it.
    name: String,
    entity: Json,
}

impl Item {
    fn of_tag(staff: &Staff, trend: &Trend) -> Self {
        let mut entity = with_history(tag::tag(&trend.name, &staff.caller.base, &[]), trend);
        entity["usable"] = true.into();
        entity["listable"] = true.into();
        Self { hash: key_of(trend_name(&trend.name)), name: format!("#{}", trend.name), entity }
    }

    fn of_link(staff: &Staff, trend: &Trend) -> Self {
        let hash = key_of(&trend.name);
        let mut entity = link_card(trend, &staff.caller.base);
        entity["id"] = hash.to_string().into();
        Self { hash, name: trend.name.clone(), entity }
    }

    async fn of_posts(staff: &Staff, posts: &[PostView]) -> ApiResult<Vec<Self>> {
        let posts = Vec::from_iter(posts.iter().filter(|post| !post.visibility().is_restricted()));
        let accounts = listing::accounts_of(staff, &posts).await?;
        let item = |post: &PostView| {
            let entity = serde_json::to_value(status::status(post, &accounts, &staff.caller.base)?).ok()?;
            Some(Self {
                hash: key_of(post.post_id().key()),
                name: entity["url"].as_str().unwrap_or_default().to_owned(),
                entity,
            })
        };
        Ok(posts.into_iter().filter_map(item).collect())
    }

    fn render(mut self, rejected: &[UserId]) -> Json {
        self.entity["trendable"] = (!rejected.contains(&self.hash)).into();
        self.entity["requires_review"] = false.into();
        self.entity
    }
}

async fn respond(staff: &Staff, items: Vec<Item>) -> ApiResult {
    let query = reads::trends::rejected(items.iter().map(|item| item.hash).collect());
    let rejected = staff.read(query).await?;
    json(&Vec::from_iter(items.into_iter().map(|item| item.render(&rejected))))
}

fn all_tags(now: Wall, offset: u32, limit: u32) -> Read<Vec<Trend>> {
    reads::trends::all_names(TrendKind::Tags, now, offset, limit)
}

fn all_links(now: Wall, offset: u32, limit: u32) -> Read<Vec<Trend>> {
    reads::trends::all_names(TrendKind::Links, now, offset, limit)
}

async fn tags(Moderator(staff): Moderator, Params(params): Params<(Offset, PageParams)>) -> ApiResult {
    let items =
        read(&staff.caller, all_tags, params, NAMES).await?.iter().map(|one| Item::of_tag(&staff, one)).collect();
    respond(&staff, items).await
}

async fn links(Moderator(staff): Moderator, Params(params): Params<(Offset, PageParams)>) -> ApiResult {
    let items =
        read(&staff.caller, all_links, params, NAMES).await?.iter().map(|one| Item::of_link(&staff, one)).collect();
    respond(&staff, items).await
}

async fn statuses(Moderator(staff): Moderator, Params(params): Params<(Offset, PageParams)>) -> ApiResult {
    let posts = read(&staff.caller, reads::trends::all_posts, params, PageSize::POSTS).await?;
    respond(&staff, Item::of_posts(&staff, &posts).await?).await
}

async fn approve(Moderator(staff): Moderator, Path((kind, id)): Path<(String, String)>) -> ApiResult {
    set_rejection(&staff, find(&staff, &kind, &id).await?, Value::Off).await
}

async fn reject(Moderator(staff): Moderator, Path((kind, id)): Path<(String, String)>) -> ApiResult {
    set_rejection(&staff, find(&staff, &kind, &id).await?, Value::On).await
}

/// A hashtag or a post need not be trending yet.
async fn find(staff: &Staff, kind: &str, id: &str) -> ApiResult<Item> {
    let found = match kind {
        "tags" => id
            .parse::<Hashtag>()
            .ok()
            .map(|tag| Item::of_tag(staff, &Trend::from_parts(tag.as_str().to_owned(), Vec::new()))),
        "links" => {
            let all = staff.read(all_links(dates::now(), 0, LINKS_MAX)).await?;
            all.iter().find(|link| key_of(&link.name).to_string() == id).map(|link| Item::of_link(staff, link))
        }
        "statuses" => {
            let post = staff.read(reads::admin::post(staff.user, listing::timestamp(id)?)).await?.post;
            Item::of_posts(staff, &[post]).await?.pop()
        }
        _ => None,
    };
    found.ok_or_else(ApiError::not_found)
}

async fn set_rejection(staff: &Staff, item: Item, value: Value) -> ApiResult {
    let rejected = (value == Value::On).then_some(item.hash);
    let event = Event::new(if rejected.is_some() { "reject_trend" } else { "approve_trend" }).detail(&item.name);
    staff.act(event, Operation::set(Collection::TrendRejection, RecordKey::Id(item.hash), value)).await?;
    json(&item.render(rejected.as_slice()))
}
